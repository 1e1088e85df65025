# SPDX-License-Identifier: Apache-2.0
"""A broker whose journal is on a frozen file system does what `critical-analyzer-policy` says. Needs root."""

import contextlib
import threading

import pytest

from support.broker import core_settings, wait_until
from support.disk import file_system, frozen
from support.stomp_py import Client, text

HALTED = 70
SAID = {"LOG": "AMQ224081", "SHUTDOWN": "AMQ224080", "HALT": "AMQ224079"}


def send(port, body):
    """Sends a message whose receipt may never come."""
    with contextlib.suppress(Exception), Client(port) as client:
        client.send("kept", body, persistent="true")


@pytest.fixture
def mounted():
    with file_system() as folder:
        yield folder


@pytest.mark.parametrize("policy", SAID)
def test_the_policy_is_followed_and_nothing_is_lost(mounted, start_broker, policy):
    analyzer = core_settings(critical_analyzer_timeout=400, critical_analyzer_check_period=200, critical_analyzer_policy=policy)
    broker = start_broker(create_flags=["--data", str(mounted / "data")], configure=analyzer)
    with Client(broker.port("stomp")) as client:
        client.send("kept", "before", persistent="true")
    with frozen(mounted):
        late = threading.Thread(target=send, args=[broker.port("stomp"), "late"])
        late.start()
        wait_until(lambda: SAID[policy] in broker.log_text(), 20, f"{policy} is followed")
    if policy == "LOG":
        broker.assert_alive()
    else:
        status = broker.process.wait(60)
        assert policy != "HALT" or status == HALTED
        broker.start()
    late.join()
    with Client(broker.port("stomp")) as client:
        client.subscribe("kept")
        assert text(client.message()) == "before"
