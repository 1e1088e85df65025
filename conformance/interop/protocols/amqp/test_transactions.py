# SPDX-License-Identifier: Apache-2.0
"""Transactions through the coordinator: what is sent and what is settled in them."""

import pytest
from proton import Delivery

from support.qpid_proton import TRANSACTIONAL, Capability, Client, Coordinator

QUEUE = Capability("queue")


def test_sent(broker):
    """messages sent in a transaction → there after the commit, never after a roll-back"""
    with Client(broker) as client:
        queue = "tx-sent"
        transactions, sender = Coordinator(client), client.sender(queue, QUEUE)
        for end, expected in ((transactions.roll_back, []), (transactions.commit, ["a", "b"])):
            transaction = transactions.declare()
            for body in "ab":
                outcome = sender.send(body, transaction)
                assert outcome.state == TRANSACTIONAL, f"expected a transactional state, came {outcome}"
            assert client.take(queue) == [], "there before the end"
            end(transaction)
            assert client.take(queue) == expected, end.__name__


def test_received(broker):
    """messages accepted in a transaction → gone after the commit, again there after a roll-back"""
    with Client(broker) as client:
        queue = "tx-received"
        client.send(queue, "a", "b", options=[QUEUE])
        transactions = Coordinator(client)
        for end, left in ((transactions.roll_back, ["a", "b"]), (transactions.commit, [])):
            transaction = transactions.declare()
            receiver = client.receiver(queue, QUEUE)
            for body in "ab":
                message = receiver.message()
                assert message.body == body, message.body
                message.settle(transaction=transaction)
            end(transaction)
            receiver.close()
            seen = client.receiver(queue, QUEUE)
            seen.drain()
            assert seen.link.queued == len(left), f"{end.__name__}: expected {left}, came {seen.link.queued} messages"
            seen.close()


def test_abandoned(broker):
    """the connection ends in a transaction → it is rolled back"""
    queue = "tx-abandoned"
    with Client(broker) as client:
        client.send(queue, "kept", options=[QUEUE])
        transaction = Coordinator(client).declare()
        client.sender(queue, QUEUE).send("lost", transaction)
        client.receiver(queue, QUEUE).message().settle(transaction=transaction)
    with Client(broker) as client:
        assert client.take(queue) == ["kept"]


def test_released(broker):
    """a message released in a transaction → comes again after the commit"""
    with Client(broker) as client:
        queue = "tx-released"
        client.send(queue, "one", options=[QUEUE])
        transactions = Coordinator(client)
        transaction = transactions.declare()
        receiver = client.receiver(queue, QUEUE)
        receiver.message().settle(Delivery.RELEASED, transaction=transaction)
        transactions.commit(transaction)
        receiver.close()
        assert client.take(queue) == ["one"]


@pytest.mark.hind_only
def test_unknown(broker):
    """an unknown transaction → amqp:transaction:unknown-id, and nothing is sent in it"""
    with Client(broker) as client:
        queue = "tx-unknown"
        outcome = Coordinator(client).discharge(b"no such")
        assert outcome.condition == "amqp:transaction:unknown-id", f"expected amqp:transaction:unknown-id, came {outcome}"
        outcome = client.sender(queue, QUEUE).send("one", b"no such")
        assert outcome.condition == "amqp:transaction:unknown-id", f"expected amqp:transaction:unknown-id, came {outcome}"
        assert client.take(queue) == []


def test_two(broker):
    """two transactions of one session → each ends as it is told"""
    with Client(broker) as client:
        queue = "tx-two"
        transactions, sender = Coordinator(client), client.sender(queue, QUEUE)
        first, second = transactions.declare(), transactions.declare()
        sender.send("first", first)
        sender.send("second", second)
        transactions.roll_back(first)
        transactions.commit(second)
        assert client.take(queue) == ["second"]
