# SPDX-License-Identifier: Apache-2.0
"""JMS over AMQP with Qpid's clients for javax and jakarta. Most scenarios are those that Artemis's own clients run."""

import subprocess

import pytest

from support.jms import QPID, qpid

pytestmark = pytest.mark.needs("mvn", "java")


@pytest.mark.parametrize("client", QPID)
def test_scenarios(start_broker, against, setting, client):
    """`--set only=TEXT` runs the scenarios that have this text in their name or title."""
    broker = start_broker(anonymous=False)
    properties = [f"-Dhind.host={broker.host}", f"-Dhind.artemis={str(against == 'artemis').lower()}"]
    command = [*qpid(QPID[client]), *properties, "hind.interop.Run", str(broker.port("amqp")), setting("only", "")]
    subprocess.run(command, check=True, timeout=900, stdin=subprocess.DEVNULL)
    broker.assert_alive()
