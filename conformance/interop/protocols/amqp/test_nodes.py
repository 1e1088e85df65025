# SPDX-License-Identifier: Apache-2.0
"""Termini and the nodes they name: queues, topics, dynamic ones, none at all, and the management node."""

import json

from proton import Delivery, Message, ProtonException, symbol
from proton.reactor import Copy, Filter, Selector

from support.broker import wait_until
from support.qpid_proton import Capability, Client, Shape, dynamic, refused

QUEUE, TOPIC = Capability("queue"), Capability("topic")


def test_opened(broker):
    """open → names the product and offers what clients look for"""
    with Client(broker) as client:
        offered = set(client.connection.remote_offered_capabilities)
        wanted = {"sole-connection-for-container", "DELAYED_DELIVERY", "SHARED-SUBS", "ANONYMOUS-RELAY"}
        assert offered >= wanted, f"expected {wanted}, came {offered}"
        assert {"product", "version"} <= set(client.connection.remote_properties), client.connection.remote_properties
        assert client.connection.remote_container, "no container-id"


def test_wrong_password(broker):
    """a wrong password → is refused as such"""
    try:
        Client(broker, password="wrong").blocking.close()
    except ProtonException as refusal:
        assert "auth" in str(refusal).lower(), refusal
        return
    raise AssertionError("expected a refusal, came a connection")


def test_no_password(broker):
    """no password, with ANONYMOUS or without SASL → is refused, too"""
    for way in ({"allowed_mechs": "ANONYMOUS", "user": None, "password": None}, {"sasl_enabled": False}):
        try:
            Client(broker, **way).blocking.close()
        except ProtonException:
            continue
        raise AssertionError(f"{way}: expected a refusal, came a connection")


def test_sole_connection(broker):
    """a container that is to have one connection only → the second is refused"""
    name = "sole"
    sole = {"container_id": name, "desired_capabilities": [symbol("sole-connection-for-container")]}
    with Client(broker, **sole):
        condition = refused(lambda: Client(broker, **sole).receiver("sole"))
        assert condition == "amqp:invalid-field", f"expected amqp:invalid-field, came {condition}"
    with Client(broker, **sole):
        pass


def test_heart_beats(broker):
    """an idle connection with heart-beats → stays open"""
    with Client(broker, heartbeat=1) as client:
        transport = client.connection.transport
        before = transport.frames_input
        client.wait(lambda: transport.frames_input >= before + 3, "three empty frames")
        client.send("idle", "still here")


def test_capabilities(broker):
    """topic and queue → every subscriber has the message, one consumer has it"""
    with Client(broker) as client:
        for capability, expected in ((TOPIC, ["one", "one"]), (QUEUE, ["one", "two"])):
            address = f"capability-{capability.names[0]}"
            receivers = [client.receiver(address, capability) for _ in range(2)]
            client.send(address, "one", "two", options=[capability])
            found = [receiver.accept().body for receiver in receivers]
            assert found == expected, f"{capability.names[0]}: expected {expected}, came {found}"


def test_mismatch(broker):
    """a queue asked for as a topic, and the other way round → is refused"""
    with Client(broker) as client:
        for made, asked in ((QUEUE, TOPIC), (TOPIC, QUEUE)):
            address = f"mismatch-{made.names[0]}"
            client.receiver(address, made)
            condition = refused(lambda: client.receiver(address, asked))  # noqa: B023
            assert condition == "amqp:illegal-state", f"{made.names[0]}: expected amqp:illegal-state, came {condition}"


def test_missing(broker):
    """nothing may be made → a missing address is not found, by consumer, producer and anonymous relay"""
    with Client(broker) as client:
        closed = "closed"
        client.manage("broker", "addAddressSettings", closed, json.dumps({"autoCreateAddresses": False, "autoCreateQueues": False}))
        for attach in (client.receiver, client.sender):
            condition = refused(lambda: attach(closed))  # noqa: B023
            assert condition == "amqp:not-found", f"{attach.__name__}: expected amqp:not-found, came {condition}"
        outcome = client.sender(None).send(Message(address=closed, body="lost?"))
        assert outcome.state == Delivery.REJECTED, f"expected rejected, came {outcome}"


def test_without_queue(broker):
    """a queue that is not there and cannot be made → its producer is refused, not told that all is accepted"""
    with Client(broker) as client:
        closed, taken = "no-queues", "taken"
        client.manage("broker", "addAddressSettings", closed, json.dumps({"autoCreateAddresses": True, "autoCreateQueues": False}))
        client.receiver(f"{taken}::{taken}", TOPIC)
        for address in (closed, taken):
            condition = refused(lambda: client.sender(address, QUEUE))  # noqa: B023
            assert condition == "amqp:not-found", f"{address}: expected amqp:not-found, came {condition}"


def test_dynamic_source(broker):
    """a dynamic source → a node of one's own, which others reach while its owner is there"""
    with Client(broker) as owner, Client(broker) as other:
        answers = owner.receiver(None, Shape(dynamic))
        assert answers.address, "no address"
        other.send(answers.address, "answer")
        assert answers.accept().body == "answer"
        owner.blocking.close()
        assert answers.address not in other.manage("broker", "getQueueNames"), "still there without its owner"


def test_dynamic_target(broker):
    """a dynamic target → messages go to a node that is made for them"""
    with Client(broker) as client:
        sender = client.sender(None, Shape(dynamic))
        receiver = client.receiver(sender.address)
        sender.send("one")
        assert receiver.accept().body == "one"


def test_anonymous_relay(broker):
    """a sender without target → each message goes where its `to` says"""
    with Client(broker) as client:
        sender = client.sender(None)
        places = ["relay-a", "relay-b"]
        receivers = [client.receiver(place, QUEUE) for place in places]
        for place in places:
            sender.send(Message(address=place, body=place))
        assert [receiver.accept().body for receiver in receivers] == places


def test_queue_of_address(broker):
    """`address::queue` → that queue of the address"""
    with Client(broker) as client:
        address = "qualified"
        for queue in ("a", "b"):
            client.manage("broker", "createQueue", json.dumps({"name": f"{address}.{queue}", "address": address, "routing-type": "MULTICAST"}), False)
        client.send(address, "one", options=[TOPIC])
        for queue in ("a", "b"):
            receiver = client.receiver(f"{address}::{address}.{queue}")
            assert receiver.accept().body == "one", queue


def test_copy(broker):
    """distribution mode copy → all are seen, none is taken"""
    with Client(broker) as client:
        queue = "copy"
        client.send(queue, *"abc", options=[QUEUE])
        browser = client.receiver(queue, QUEUE, Copy())
        assert browser.bodies(3) == ["a", "b", "c"]
        browser.close()
        assert client.take(queue) == ["a", "b", "c"]


def test_selector(broker):
    """a selector → is echoed, and selects by properties, headers and annotations"""
    with Client(broker) as client:
        queue = "selector"
        expressions = {"colour": "colour = 'red'", "priority": "JMSPriority > 6", "annotation": '"m.x-opt-place" = \'north\''}
        receivers = {name: client.receiver(queue, QUEUE, Selector(text)) for name, text in expressions.items()}
        echoed = receivers["colour"].filters
        assert [described.value for described in echoed.values()] == ["colour = 'red'"], f"expected the selector, came {echoed}"
        client.send(queue, Message(body="annotation", annotations={"x-opt-place": "north"}), Message(body="priority", priority=7),
                    Message(body="colour", properties={"colour": "red"}), Message(body="none"), options=[QUEUE])
        for name, receiver in receivers.items():
            assert receiver.accept().body == name
        assert client.take(queue) == ["none"]


def test_unknown_filter(broker):
    """an unknown filter → is not echoed, the link works without it"""
    with Client(broker) as client:
        queue = "unknown-filter"
        receiver = client.receiver(queue, QUEUE, Filter({symbol("odd"): "filter"}))
        assert receiver.filters == {}, f"expected none, came {receiver.filters}"
        client.send(queue, "one", options=[QUEUE])
        assert receiver.accept().body == "one"


def test_bad_selector(broker):
    """a selector that is none → amqp:invalid-field"""
    with Client(broker) as client:
        condition = refused(lambda: client.receiver("bad-selector", QUEUE, Selector("colour = ")))
        assert condition == "amqp:invalid-field", f"expected amqp:invalid-field, came {condition}"


def test_consumer_priority(broker):
    """a consumer of higher priority → has the messages as long as it has credit"""
    def prefer(link):
        link.properties = {symbol("priority"): 10}

    with Client(broker) as client:
        queue = "priority"
        low = client.receiver(queue, QUEUE)
        high = client.receiver(queue, QUEUE, Shape(prefer), credit=3)
        client.send(queue, *"abcd", options=[QUEUE])
        assert (high.bodies(3), low.accept().body) == (["a", "b", "c"], "d")


def test_full(broker):
    """an address that is full and refuses → resource-limit-exceeded, and there is room again when it was emptied"""
    with Client(broker) as client:
        queue = "full"
        small = {"maxSizeBytes": 100_000, "pageSizeBytes": 50_000, "addressFullMessagePolicy": "FAIL"}
        client.manage("broker", "addAddressSettings", queue, json.dumps(small))
        sender = client.sender(queue, QUEUE)
        sent = 0
        while (outcome := sender.send("x" * 10_000)).state == Delivery.ACCEPTED:
            sent += 1
            assert sent < 100, "expected a refusal, everything was accepted"
        assert outcome.condition == "amqp:resource-limit-exceeded", f"came {outcome}"
        assert len(client.receiver(queue, QUEUE).bodies(sent)) == sent
        wait_until(lambda: sender.send("again").state == Delivery.ACCEPTED, what="room after the address was emptied")


def test_management(broker):
    """the management node → reads attributes and says why it does not do something"""
    with Client(broker) as client:
        queue = "managed"
        client.send(queue, "one", "two", options=[QUEUE])
        assert client.manage(f"queue.{queue}", "countMessages", "") == 2
        answers = client.receiver(None, Shape(dynamic))
        for asked, succeeds, body in (({"_AMQ_Attribute": "MessageCount"}, True, "[2]"), ({"_AMQ_OperationName": "noSuchThing"}, False, None)):
            properties = {"_AMQ_ResourceName": f"queue.{queue}"} | asked
            client.send("activemq.management", Message(body="[]", reply_to=answers.address, properties=properties))
            answer = answers.accept().message
            assert answer.properties["_AMQ_OperationSucceeded"] is succeeds, (asked, answer)
            assert body in (None, answer.body), f"{asked}: expected {body}, came {answer.body}"
