# SPDX-License-Identifier: Apache-2.0
"""Standbys with `whilePassive=closed` vote as those with open ports do."""

import re
import signal
import subprocess
import time

import pytest

from support.broker import ACTIVE
from support.loopback_cluster import BACKUP, PRIMARY, SINGLE, group, launch, wait, wait_in_sync, while_passive, witnesses
from support.paths import TLS_SAMPLES

CLOSED = while_passive("closed")

pytestmark = pytest.mark.hind_only


def wait_closed(active, standby):
    wait_in_sync(active, standby)
    wait(lambda: not standby.accepts("core"), "the standby closes its port")


def wait_all_vote(cluster, pairs):
    everybody = {member.address for member in cluster.members}
    for active, standby in pairs:
        wait(lambda active=active: active.voters() == everybody, "all brokers vote")
        wait_closed(active, standby)


def fail_over(active, standby, *also_lost, by=signal.SIGKILL):
    active.send("kept", "before")
    began = time.monotonic()
    for member in [active, *also_lost]:
        member.process.send_signal(by)
    wait(standby.serves, "the standby takes over")
    print(f"failover by {by.name} after {time.monotonic() - began:.2f} s")
    assert standby.receive("kept") == "before"


def fail_back(primary, backup):
    primary.end()
    primary.launch()
    wait_closed(primary, backup)


def test_a_pair_and_one_node_survive_the_loss_of_any_broker(cluster_of):
    cluster = cluster_of("a", "b", "node")
    primary, backup = cluster.create("a", PRIMARY, CLOSED), cluster.create("b", BACKUP, CLOSED)
    node = cluster.create("node", SINGLE)
    launch(cluster.members)
    wait_all_vote(cluster, [(primary, backup)])
    fail_over(primary, backup)
    fail_back(primary, backup)

    # Without the node, the majority consists of the two brokers of the pair.
    node.kill9()
    assert backup.stop() == 0
    backup.launch()
    wait_closed(primary, backup)
    node.launch()
    wait(node.serves, "the node serves")

    backup.kill9()
    wait(lambda: primary.health().get("replica") == "absent" and primary.serves(), "the primary serves alone")
    primary.send("kept", "alone")


def test_three_pairs_survive_the_loss_of_a_host_with_an_active_broker_and_a_standby(cluster_of):
    """Four of six must vote, and only two of the four that remain listen. A backup's connectors name only its primary."""
    names = ["north", "east", "south"]
    cluster = cluster_of(*names, *(f"{name}-backup" for name in names))
    pairs = [(cluster.create(name, PRIMARY, CLOSED, group(name), knows=[*names, f"{name}-backup"]),
              cluster.create(f"{name}-backup", BACKUP, CLOSED, group(name), knows=[name])) for name in names]
    north, east, south = pairs
    launch(cluster.members)
    wait_all_vote(cluster, pairs)
    listed = subprocess.run([south[1].instance / "bin" / "artemis", "activation", "list", "--remote"],
                            capture_output=True, text=True, timeout=60, check=False)
    assert listed.returncode == 0, listed.stdout + listed.stderr

    # To the others, a stopped process is as silent as a dead host.
    for by in [signal.SIGKILL, signal.SIGSTOP]:
        fail_over(*north, east[1], by=by)
        east[0].send("alone", "acknowledged")
        assert not south[1].accepts("core")
        for member in [north[0], east[1]]:
            member.end()
            member.launch()
        for pair in pairs:
            wait_closed(*pair)

    assert south[0].stop() == 0
    wait(south[1].serves, "the hand-over")


def secured(xml):
    """A change of broker.xml: the connectors and the Core acceptor have TLS."""
    trust = f"sslEnabled=true;trustStorePath={TLS_SAMPLES / 'server-certificate.pem'}"
    key = f"sslEnabled=true;keyStorePath={TLS_SAMPLES / 'server.p12'};keyStorePassword=store-secret"
    xml = re.sub(r"(<connector [^>]*>tcp://)127.0.0.1(:\d+)", rf"\1localhost\2?{trust}", xml)
    return xml.replace("protocols=CORE", f"{key};protocols=CORE", 1)


def test_a_standby_offers_its_vote_under_tls(cluster_of):
    cluster = cluster_of("a", "b", "node")
    primary, backup = cluster.create("a", PRIMARY, CLOSED, secured), cluster.create("b", BACKUP, CLOSED, secured)
    node = cluster.create("node", SINGLE, secured)
    launch([primary, backup])
    wait_closed(primary, backup)
    node.launch()
    wait(lambda: len(primary.voters()) == 3, "all brokers vote")
    wait_closed(primary, backup)
    fail_over(primary, backup)


def test_brokers_on_one_address_do_not_vote_and_fail_over_by_the_votes_of_others(cluster_of):
    cluster = cluster_of("a", "first", "second")
    cluster.offsets["b"] = cluster.offsets["a"]
    primary = cluster.create("a", PRIMARY, CLOSED, knows=["first", "second"])
    backup = cluster.create("b", BACKUP, CLOSED, knows=["a"])
    nodes = [cluster.create(name, SINGLE, knows=["a"]) for name in ["first", "second"]]
    launch([primary, *nodes])
    wait(lambda: len(primary.voters()) == 3, "the primary and the nodes vote")
    bootstrap = backup.instance / "etc" / "bootstrap.xml"
    bootstrap.write_text(re.sub("<web .*</web>", "", bootstrap.read_text(), flags=re.DOTALL))
    backup.launch()
    wait(lambda: "AMQ221024" in backup.log_text() and primary.health().get("replica") == "in-sync", "the backup is in sync")
    primary.kill9()
    wait(lambda: ACTIVE in backup.log_text(), "the backup takes over")
    assert all("does not vote" in member.log_text() for member in [primary, backup])
    assert not list(backup.instance.rglob("votes.state"))


@pytest.mark.step("witness")
@pytest.mark.parametrize("own_witnesses", [["a", "b"], []], ids=["one of three", "the only one"])
def test_the_closed_standby_of_another_pair_is_a_witness(cluster_of, own_witnesses):
    cluster = cluster_of("a", "b", "other", "other-backup")
    arbiter = witnesses(*map(cluster.address, [*own_witnesses, "other-backup"]))
    primary, backup = (cluster.create(name, role, CLOSED, group("one"), arbiter) for name, role in [("a", PRIMARY), ("b", BACKUP)])
    other = [cluster.create(name, role, CLOSED, group("two")) for name, role in [("other", PRIMARY), ("other-backup", BACKUP)]]
    launch(cluster.members)
    wait_closed(primary, backup)
    wait_all_vote(cluster, [other])
    fail_over(primary, backup)
    assert not other[1].accepts("core")
