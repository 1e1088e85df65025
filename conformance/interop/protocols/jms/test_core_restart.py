# SPDX-License-Identifier: Apache-2.0
"""Artemis's Core client, whose broker is killed at a chosen call."""

from contextlib import closing, suppress

import jpype
import pytest

from differential.jvm import java_class
from support.broker import PASSWORD, USER, wait_until
from support.stomp_py import Client, text

pytestmark = pytest.mark.needs("java")

SUCCESS = 0x04000000
BATCH = 500


@pytest.fixture
def find(artemis):
    return lambda name: java_class(artemis.parents[1] / "lib", f"org.apache.activemq.artemis.{name}")


@pytest.mark.parametrize("call", ["commit", "rollback"])
def test_a_call_without_transacted_work_returns_when_the_earlier_sends_are_stored(start_broker, find, call):
    broker = start_broker()
    for restarts in range(3):
        url = f"tcp://127.0.0.1:{broker.port('core')}?blockOnDurableSend=false"
        with closing(find("api.core.client.ActiveMQClient").createServerLocator(url)) as locator:
            session = locator.createSessionFactory().createSession(USER, PASSWORD, False, True, True, False, 0)
            assert session.queueQuery(find("api.core.SimpleString").of("DLQ")).getMessageCount() == restarts * BATCH
            producer, batch = session.createProducer("DLQ"), [session.createMessage(True) for _ in range(BATCH)]
            for message in batch:
                message.getBodyBuffer().writeBytes(bytes(1000))
            for message in batch if restarts < 2 else []:
                producer.send(message)
            getattr(session, call)()
            broker.kill9()
        broker.start()


def test_the_rollback_of_a_branch_that_was_open_during_a_reconnect_returns_its_message(start_broker, find):
    broker = start_broker()
    factory = find("jms.client.ActiveMQXAConnectionFactory")(f"tcp://127.0.0.1:{broker.port('core')}?reconnectAttempts=-1&retryInterval=100")
    with closing(factory.createXAConnection(USER, PASSWORD)) as connection:
        connection.start()
        session = connection.createXASession()
        resource, consumer = session.getXAResource(), session.createConsumer(session.createQueue("DLQ"))
        branch = find("core.transaction.impl.XidImpl")(b"branch", 1, b"global")
        resource.start(branch, 0)
        broker.kill9()
        broker.start()
        wait_until(session.getCoreSession().isRollbackOnly, 30, "the reconnect")
        with Client(broker.port("stomp")) as other:
            other.send("DLQ", "work", routing="ANYCAST", persistent="true")
            assert consumer.receive(30_000) is not None
            consumer.close()
            with suppress(jpype.JException):  # the client fails the call itself
                resource.end(branch, SUCCESS)
            resource.rollback(branch)
            other.subscribe("DLQ", ack="auto", routing="ANYCAST")
            assert text(other.message(30)) == "work"
