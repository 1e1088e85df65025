# SPDX-License-Identifier: Apache-2.0
"""What is there after `kill -9`."""

from proton import Message
from proton.reactor import DurableSubscription

from support.qpid_proton import Capability, Client, Coordinator

QUEUE, TOPIC = Capability("queue"), Capability("topic")


def test_killed(broker):
    """killed → durable messages that were accepted are there, others and what was acknowledged are not"""
    queue, topic, container = "killed", "killed-topic", "killed-container"
    with Client(broker, container) as client:
        client.receiver(topic, TOPIC, DurableSubscription(), name="mine").detach()
        client.send(topic, "to the topic", options=[TOPIC])
        client.send(queue, "acknowledged", "committed", "kept", Message(body="not durable"), options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        receiver.accept()
        transactions = Coordinator(client)
        transaction = transactions.declare()
        receiver.message().settle(transaction=transaction)
        client.sender(queue, QUEUE).send("sent in a transaction", transaction)
        transactions.commit(transaction)
        client.sender(queue, QUEUE).send("never committed", transactions.declare())
        receiver.close()
        broker.kill9()
        client.forget()
    broker.start()
    with Client(broker, container) as client:
        assert client.take(queue) == ["kept", "sent in a transaction"]
        assert client.receiver(topic, TOPIC, DurableSubscription(), name="mine").accept().body == "to the topic"
