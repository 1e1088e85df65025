# SPDX-License-Identifier: Apache-2.0
"""Non-durable shared subscriptions of real clients keep their messages when a node with a member goes down.

OpenWire has no shared subscriptions."""

from contextlib import ExitStack, closing, suppress

import pytest

from clustering.members import await_remote_queues, backlog
from clustering.protocols import SECONDS, Jms, Mqtt
from support import paho
from support.broker import wait_until
from support.jolokia import address, read

pytestmark = pytest.mark.hind_only

TOPICS = ["core", "amqp", "mqtt"]
JOBS = [str(it) for it in range(10)]


@pytest.mark.parametrize("ending", ["kill9", "stop"])
def test_the_backlog_of_a_node_reaches_the_member_on_another_and_the_subscription_ends_with_that(start_mesh, artemis, ending):
    failing, staying = start_mesh(None, None)
    jars = artemis.parents[1] / "lib"
    with ExitStack() as stack:
        slow = [Jms(jars, it, failing) for it in TOPICS[:2]]
        for client in slow:
            client.subscribe(client.protocol, "shared")
        stack.enter_context(paho.Mqtt(failing.port("mqtt"), "slow", manual=True)).subscribe("$share/all/mqtt")
        clients = {it: stack.enter_context(closing(Mqtt(staying) if it == "mqtt" else Jms(jars, it, staying))) for it in TOPICS}
        receivers = {topic: client.subscribe(topic, "shared") for topic, client in clients.items()}
        for topic, client in clients.items():
            await_remote_queues(staying, topic)
            for job in JOBS:
                client.publish(topic, job)
        wait_until(lambda: len(backlog(failing)) == len(TOPICS), SECONDS, "a backlog of each subscription")
        getattr(failing, ending)()
        for client in slow:
            with suppress(Exception):
                client.close()
        failing.start()
        assert {topic: sorted(receive(SECONDS) for _ in JOBS) for topic, receive in receivers.items()} == dict.fromkeys(TOPICS, JOBS)
    failing.wait_for_web()
    requests = [(node, read(address(topic), "QueueNames")) for node in (failing, staying) for topic in TOPICS]
    wait_until(lambda: not any(node.ask(it).get("value") for node, it in requests), 30, "the end of the subscriptions")
