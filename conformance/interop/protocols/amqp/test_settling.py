# SPDX-License-Identifier: Apache-2.0
"""Outcomes, settlement and credit: who has a message, and what becomes of it."""

import pytest
from proton import Delivery, Link, Message
from proton.reactor import AtMostOnce

from support.qpid_proton import Capability, Client, Shape

QUEUE = Capability("queue")


def again(client, queue, state, **fields):
    """Settles the only message of a queue this way; then the count with which it comes again."""
    client.send(queue, "one", options=[QUEUE])
    receiver = client.receiver(queue, QUEUE)
    receiver.message().settle(state, **fields)
    second = receiver.accept().message
    receiver.close()
    assert second.body == "one", second
    return second


def test_accepted(broker):
    """accepted → the message is gone"""
    with Client(broker) as client:
        queue = "accepted"
        client.send(queue, "one", "two", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        assert receiver.bodies(2) == ["one", "two"]
        receiver.close()
        assert client.take(queue) == []


def test_released(broker):
    """released → comes again, its delivery count unchanged"""
    with Client(broker) as client:
        count = again(client, "released", Delivery.RELEASED).delivery_count
        assert count == 0, f"expected 0, came {count}"


def test_no_outcome(broker):
    """settled without an outcome → comes again"""
    with Client(broker) as client:
        queue = "no-outcome"
        client.send(queue, "one", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        receiver.message().delivery.settle()
        receiver.close()
        assert client.take(queue) == ["one"]


def test_modified(broker):
    """modified → comes again, counted only if the delivery failed"""
    with Client(broker) as client:
        for failed in (False, True):
            count = again(client, f"modified-{failed}", Delivery.MODIFIED, failed=failed).delivery_count
            assert count == failed, f"delivery-failed={failed}: expected {int(failed)}, came {count}"


def test_undeliverable(broker):
    """modified as undeliverable here → goes to another consumer only"""
    with Client(broker) as client, Client(broker) as other:
        queue = "undeliverable"
        client.send(queue, "one", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        receiver.message().settle(Delivery.MODIFIED, failed=True, undeliverable=True)
        client.send(queue, "two", options=[QUEUE])
        assert receiver.accept().body == "two"
        assert other.receiver(queue, QUEUE).accept().body == "one"


def test_rejected(broker):
    """rejected → in the dead-letter queue at once, saying where it was"""
    with Client(broker) as client:
        queue = "rejected"
        client.send(queue, Message(body="bad", id="bad-one", durable=True), options=[QUEUE])
        client.receiver(queue, QUEUE).message().settle(Delivery.REJECTED)
        check_dead(client, queue, "bad")


def test_ten_attempts(broker):
    """failed ten times → in the dead-letter queue"""
    with Client(broker) as client:
        queue = "ten-attempts"
        client.send(queue, "unlucky", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        for attempt in range(10):
            received = receiver.message()
            assert received.message.delivery_count == attempt, f"expected {attempt}, came {received.message.delivery_count}"
            received.settle(Delivery.MODIFIED, failed=True)
        check_dead(client, queue, "unlucky")


def check_dead(client, queue, body):
    dead = client.receiver("DLQ", QUEUE)
    while (found := dead.accept().message).annotations.get("x-opt-ORIG-QUEUE") != queue:
        pass
    assert found.body == body and found.annotations["x-opt-ORIG-ADDRESS"] == queue, found


def test_unsettled(broker):
    """a consumer leaves with unsettled messages → the next has them, in order"""
    with Client(broker) as client:
        queue = "unsettled"
        client.send(queue, *"abcd", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE)
        taken = [receiver.message() for _ in range(4)]
        taken[1].settle()
        receiver.close()
        assert client.take(queue) == ["a", "c", "d"]


def test_presettled(broker):
    """sent settled → arrives; received settled → is gone without an answer"""
    with Client(broker) as client:
        queue = "presettled"
        sender = client.sender(queue, QUEUE, AtMostOnce())
        sender.send("one")
        sender.close()
        receiver = client.receiver(queue, QUEUE, AtMostOnce())
        received = receiver.message()
        assert received.presettled and received.body == "one", received.message
        receiver.close()
        assert client.take(queue) == []


@pytest.mark.hind_only
def test_second(broker):
    """rcv-settle-mode second → granted, and the message is the receiver's until the broker has settled"""
    def settle_second(link):
        link.rcv_settle_mode = Link.RCV_SECOND

    with Client(broker) as client:
        queue = "second"
        client.send(queue, "one", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE, Shape(settle_second))
        mode = receiver.link.remote_rcv_settle_mode
        assert mode == Link.RCV_SECOND, f"expected second, came {mode}"
        delivery = receiver.message().delivery
        delivery.update(Delivery.ACCEPTED)
        client.wait(lambda: delivery.settled, "the broker's settlement")
        delivery.settle()
        receiver.close()
        assert client.take(queue) == []


def test_credit(broker):
    """credit of three → three messages, and the fourth with the next credit"""
    with Client(broker) as client:
        queue = "credit"
        client.send(queue, *"abcd", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE, credit=3)
        client.wait(lambda: receiver.link.queued == 3, "three messages")
        assert client.take(queue) == ["d"], "more than three were sent"
        assert receiver.bodies(3) == ["a", "b", "c"]
        client.send(queue, "e", options=[QUEUE])
        receiver.link.flow(1)
        assert receiver.accept().body == "e"


def test_drain_empty(broker):
    """drain of an empty queue → the credit is used up"""
    with Client(broker) as client:
        queue = "drain-empty"
        receiver = client.receiver(queue, QUEUE, credit=0)
        receiver.drain(50)
        assert (receiver.link.credit, receiver.link.queued) == (0, 0), (receiver.link.credit, receiver.link.queued)
        client.send(queue, "later", options=[QUEUE])
        assert client.take(queue) == ["later"]


@pytest.mark.hind_only
def test_drain(broker):
    """drain with messages there → they come first, then the credit is used up"""
    with Client(broker) as client:
        queue = "drain"
        client.send(queue, *"abc", options=[QUEUE])
        receiver = client.receiver(queue, QUEUE, credit=0)
        receiver.drain(50)
        assert receiver.link.queued == 3, f"expected 3 messages before the end of the drain, came {receiver.link.queued}"
        assert receiver.bodies(3) == ["a", "b", "c"]


@pytest.mark.hind_only
def test_drain_again(broker):
    """credit given while a drain goes on → counts, too: what is there comes"""
    with Client(broker) as client:
        queue = "drain-again"
        client.send(queue, *map(str, range(40)), options=[QUEUE])
        receiver = client.receiver(queue, QUEUE, credit=0)
        for number in range(0, 40, 2):
            receiver.link.drain(1)
            client.connection.transport.pending()  # encodes that flow, so that the next is one of its own right behind it
            receiver.drain(1)
            assert receiver.link.queued == 2, f"expected two of the {40 - number} messages, came {receiver.link.queued}"
            receiver.bodies(2)


def test_sender_credit(broker):
    """a sender has credit when it is attached, and goes on having it"""
    with Client(broker) as client:
        sender = client.sender("sender-credit", QUEUE, AtMostOnce())
        client.wait(lambda: sender.link.credit > 0, "credit")
        granted = sender.link.credit
        for number in range(granted):
            sender.send(str(number))
        client.wait(lambda: sender.link.credit > 0, f"credit after {granted} messages")


def test_small_window(broker):
    """a session that lets little be sent ahead → everything comes as it is read"""
    with Client(broker, window=8192, max_frame_size=1024) as client:
        queue = "small-window"
        bodies = [f"{number} " + "x" * 3000 for number in range(50)]
        client.send(queue, *bodies, options=[QUEUE])
        assert client.receiver(queue, QUEUE).bodies(50) == bodies
