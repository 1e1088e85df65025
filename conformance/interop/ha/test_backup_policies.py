# SPDX-License-Identifier: Apache-2.0
"""The settings of a backup with real brokers: `scale-down` and `max-saved-replicated-journals-size`."""

import re
import subprocess
from contextlib import ExitStack

import pytest

from support.broker import ACTIVE, Broker, address_setting, changes, free_offsets
from support.replicated_pair import IN_SYNC, PASSIVE, ReplicatedPair, log_end, wait_for_log
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

ANNOUNCED, SCALED_DOWN, WAITS_FOR_PEER = "AMQ221031", "AMQ221078", "HIND5001"
SET_ASIDE, REMOVED = "AMQ222162", "AMQ221055"


class Announced(Broker):
    ready = ANNOUNCED


def put(broker, bodies):
    with Client(broker.port("stomp")) as client:
        for body in bodies:
            client.send("q", body, persistent="true")


def take_all(broker):
    put(broker, ["end"])
    with Client(broker.port("stomp")) as client:
        client.subscribe("q", ack="auto")
        return list(iter(lambda: client.bodies(1)[0], "end"))


@pytest.mark.parametrize("policy", ["shared-store", "replication"])
def test_a_backup_scales_down_at_each_failover_and_its_primary_returns_empty(start_broker, tmp_path, policy):
    third, first, second = offsets = free_offsets(3)
    pair = ["--shared-store", "--data", str(tmp_path)] if policy == "shared-store" else ["--replicated"]
    paging = address_setting("q", max_size_messages=10)

    def member(offset):
        others = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in offsets if other != offset)
        return ["--no-autotune", "--clustered", "--cluster-user", "cluster", "--cluster-password", "secret", "--static-cluster", others,
                "--message-load-balancing", "OFF"]

    def scaling_down(xml):
        backup = "<backup><scale-down><connectors><connector-ref>node0</connector-ref></connectors></scale-down></backup>"
        return re.sub("<ha-policy>.*</ha-policy>", f"<ha-policy><{policy}>{backup}</{policy}></ha-policy>", xml, flags=re.DOTALL)

    target = start_broker(create_flags=member(third), offset=third)
    primary = start_broker(create_flags=[*pair, *member(first)], offset=first, configure=paging)
    backup = start_broker(Announced, create_flags=[*pair, "--backup", *member(second)], offset=second, configure=changes(paging, scaling_down))
    sent = []
    for turn in "ab":
        bodies = [f"{turn}{number}" for number in range(30)] + [turn * 300_000]
        put(primary, bodies)
        sent += bodies
        mark = log_end(backup)
        primary.kill9()
        wait_for_log(backup, mark, f"{SCALED_DOWN}: Scaled down {len(bodies)} messages")
        primary.start()
        wait_for_log(backup, mark, SCALED_DOWN, PASSIVE, ANNOUNCED)
    assert ACTIVE not in backup.log_text()
    assert take_all(primary) == []
    assert take_all(target) == sent


def force(broker):
    """Starts a broker that waits for its peer, and makes it active."""
    mark = broker.launch()
    wait_for_log(broker, mark, WAITS_FOR_PEER)
    node_id = re.findall(r"nodeID=([0-9a-f-]{36})", broker.log_text())[-1]
    subprocess.run([broker.instance / "bin" / "artemis", "activation", "force", "--node-id", node_id], check=True, timeout=60)
    wait_for_log(broker, mark, ACTIVE)


@pytest.mark.parametrize("limit", [0, 2, -1])
def test_a_rejoining_broker_keeps_only_the_newest_saved_journals(hind, limit):
    def limited(xml):
        setting = f"<max-saved-replicated-journals-size>{limit}</max-saved-replicated-journals-size>"
        xml = re.sub(r"<(primary|backup)\s*/>", r"<\1></\1>", xml)
        xml, count = re.subn(r"</(primary|backup)>", rf"{setting}\g<0>", xml)
        assert count == 1
        return xml

    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, limited)
        primary, backup = both = pair.primary, pair.backup
        for turn in "012":
            pair.fail_over(kill=False)
            put(backup, [f"backup {turn}"])
            pair.end(backup, kill=False)
            force(primary)
            put(primary, [f"primary {turn}"])
            mark = log_end(primary)
            wait_for_log(backup, backup.launch(), IN_SYNC)
            wait_for_log(primary, mark, IN_SYNC)
        assert sorted(take_all(primary)) == [f"{name} {turn}" for name in ["backup", "primary"] for turn in "012"]
        saved = {it: re.findall(rf"{SET_ASIDE}.*?(oldreplica\.\d+)", it.log_text()) for it in both}
        assert sum(map(len, saved.values())) == 3
        for broker, names in saved.items():
            removed = 0 if limit < 0 else max(0, len(names) - limit)
            assert {it.name for it in broker.instance.glob("data/journal/hind-aside/oldreplica.*")} == set(names[removed:])
            assert broker.log_text().count(REMOVED) == removed
