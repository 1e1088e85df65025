# SPDX-License-Identifier: Apache-2.0
"""A broker whose journal is on a frozen file system does what `critical-analyzer-policy` says. Needs root."""

import contextlib
import threading

import pytest

from support.broker import ACTIVE, Broker, core_settings, wait_until
from support.disk import file_system, frozen
from support.stomp_py import Client, text

# Any status but 0 makes the systemd unit restart the broker.
STATUS = {"SHUTDOWN": 1, "HALT": 70}
SAID = {"LOG": "AMQ224081", "SHUTDOWN": "AMQ224080", "HALT": "AMQ224079"}


def send(port, body):
    """Sends a message whose receipt may never come."""
    with contextlib.suppress(Exception), Client(port) as client:
        client.send("kept", body, persistent="true")


@pytest.fixture
def mounted():
    with file_system() as folder:
        yield folder


def analyzer(policy):
    """SHUTDOWN halts the broker if the disk is still frozen at the next check, so that check comes late."""
    period = 2000 if policy == "SHUTDOWN" else 200
    return core_settings(critical_analyzer_timeout=400, critical_analyzer_check_period=period, critical_analyzer_policy=policy)


def stall(mounted, broker, policy):
    """Freezes the disk under a send until the analyzer acts. Returns the sending thread."""
    with Client(broker.port("stomp")) as client:
        client.send("kept", "before", persistent="true")
    with frozen(mounted):
        late = threading.Thread(target=send, args=[broker.port("stomp"), "late"])
        late.start()
        wait_until(lambda: SAID[policy] in broker.log_text(), 20, f"{policy} is followed")
    return late


def assert_kept(broker):
    with Client(broker.port("stomp")) as client:
        client.subscribe("kept")
        assert text(client.message()) == "before"


@pytest.mark.parametrize("policy", SAID)
def test_the_policy_is_followed_and_nothing_is_lost(mounted, start_broker, policy):
    broker = start_broker(create_flags=["--data", str(mounted / "data")], configure=analyzer(policy))
    late = stall(mounted, broker, policy)
    if policy == "LOG":
        broker.assert_alive()
    else:
        assert broker.process.wait(60) == STATUS[policy]
        broker.start()
    late.join()
    assert_kept(broker)


@pytest.mark.hind_only
def test_a_shutdown_leaves_a_shared_store_to_the_backup_without_failover_on_shutdown(mounted, start_broker):
    class Waiting(Broker):
        ready = "AMQ221031"

    flags = ["--shared-store", "--cluster-user", "pair", "--cluster-password", "secret", "--data", str(mounted / "data")]
    primary = start_broker(create_flags=flags, configure=analyzer("SHUTDOWN"))
    backup = start_broker(Waiting, create_flags=[*flags, "--backup"])
    stall(mounted, primary, "SHUTDOWN").join()
    assert primary.process.wait(60) == STATUS["SHUTDOWN"]
    wait_until(lambda: ACTIVE in backup.log_text(), 60, "the failover")
    assert_kept(backup)
