# SPDX-License-Identifier: Apache-2.0
"""A replicated set of three without an arbiter, in which two brokers restart while the third is absent."""

import subprocess
from contextlib import ExitStack

import pytest

from support.broker import ACTIVE, Broker, free_offsets, wait_until
from support.replicated_pair import CREDENTIALS, IN_SYNC, log_end, wait_for_log
from upgrade.clients import Stomp

pytestmark = pytest.mark.hind_only

KEPT = "$.artemis.internal.split-brain"
SECONDS = 60


@pytest.fixture
def brokers(hind):
    """The spare has replaced the first backup. All three are killed."""
    with ExitStack() as stack:
        offsets, made = free_offsets(3), []
        for offset, line in zip(offsets, [ACTIVE, IN_SYNC, "Waiting as a spare"], strict=True):
            others = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in offsets if other != offset)
            flags = ["--replicated", "--no-autotune", *CREDENTIALS, "--static-cluster", others, *(["--backup"] if made else [])]
            made.append(broker := Broker(hind, flags, offset=offset))
            stack.callback(broker.__exit__, None, None, None)
            stack.callback(broker.print_log)
            broker.create()
            wait_for_log(broker, broker.launch(), line)
        primary, backup, spare = made
        backup.kill9()
        wait_for_log(spare, 0, IN_SYNC)
        wait_for_log(primary, 0, IN_SYNC, IN_SYNC)
        with Stomp(primary.port("stomp")) as client:
            client.manage("broker", "createAddress", "news", "MULTICAST")
        spare.kill9()
        primary.kill9()
        yield made


def command(broker, *words):
    subprocess.run([broker.instance / "bin/artemis", *words], check=True, capture_output=True, timeout=SECONDS)


def start_and_publish(primary, spare):
    mark = log_end(primary)
    primary.launch()
    spare.launch()
    wait_for_log(primary, mark, IN_SYNC)
    with Stomp(primary.port("stomp")) as client:
        client.put("news", "confirmed", {"destination-type": "MULTICAST"})


def keeps_publications(broker):
    with Stomp(broker.port("stomp")) as client:
        return KEPT in client.manage("broker", "getQueueNames")


def test_a_subscription_at_the_absent_broker_gets_what_the_restarted_ones_confirmed(brokers):
    primary, backup, spare = brokers
    node_id = next(line for line in primary.log_text().splitlines() if "nodeID=" in line).partition("nodeID=")[2][:36]
    wait_for_log(backup, mark := backup.launch(), "waiting for the other broker")
    command(backup, "activation", "force", "--node-id", node_id)
    wait_for_log(backup, mark, ACTIVE)
    with Stomp(backup.port("stomp")) as client:
        client.create_subscription("late", "news")
    backup.kill9()
    start_and_publish(primary, spare)
    backup.launch()

    def has_arrived():
        for broker in brokers:
            try:
                with Stomp(broker.port("stomp")) as client:
                    if "late" in client.manage("broker", "getQueueNames") and client.count("late") == 1:
                        return True
            except (OSError, EOFError, AssertionError):
                continue  # It is passive, or has just yielded.
        return False

    wait_until(has_arrived, SECONDS, "the publication on the subscription", pause=0.2)


def test_a_forgotten_backup_needs_no_publications_after_a_restart(brokers):
    primary, _, spare = brokers
    start_and_publish(primary, spare)
    assert keeps_publications(primary)
    command(primary, "manage", "broker", "forgetAbsentBrokers")
    wait_until(lambda: not keeps_publications(primary), SECONDS, "the deletion of the kept publications", pause=0.05)
    spare.kill9()
    primary.kill9()
    start_and_publish(primary, spare)
    wait_until(lambda: not keeps_publications(primary), SECONDS, "the deletion of the kept publications", pause=0.05)
