# SPDX-License-Identifier: Apache-2.0
"""Termini and the nodes they name: queues, topics, dynamic ones, none at all, and the management node."""

import json

from proton import Delivery, Message, ProtonException, symbol
from proton.reactor import Copy, Filter, Selector

from amqp_proton import fresh, scenario
from amqp_proton.client import Capability, Client, Shape, dynamic, refused
from support.broker import wait_until

QUEUE, TOPIC = Capability("queue"), Capability("topic")


@scenario("open → names the product and offers what clients look for")
def opened(broker):
    with Client(broker) as client:
        offered = set(client.connection.remote_offered_capabilities)
        wanted = {"sole-connection-for-container", "DELAYED_DELIVERY", "SHARED-SUBS", "ANONYMOUS-RELAY"}
        assert offered >= wanted, f"expected {wanted}, came {offered}"
        assert {"product", "version"} <= set(client.connection.remote_properties), client.connection.remote_properties
        assert client.connection.remote_container, "no container-id"


@scenario("a wrong password → is refused as such")
def wrong_password(broker):
    try:
        Client(broker, password="wrong").blocking.close()
    except ProtonException as refusal:
        assert "auth" in str(refusal).lower(), refusal
        return
    raise AssertionError("expected a refusal, came a connection")


@scenario("no password, with ANONYMOUS or without SASL → is refused, too")
def no_password(broker):
    for way in ({"allowed_mechs": "ANONYMOUS", "user": None, "password": None}, {"sasl_enabled": False}):
        try:
            Client(broker, **way).blocking.close()
        except ProtonException:
            continue
        raise AssertionError(f"{way}: expected a refusal, came a connection")


@scenario("a container that is to have one connection only → the second is refused")
def sole_connection(broker):
    name = fresh("sole")
    sole = {"container_id": name, "desired_capabilities": [symbol("sole-connection-for-container")]}
    with Client(broker, **sole):
        condition = refused(lambda: Client(broker, **sole).receiver(fresh("sole")))
        assert condition == "amqp:invalid-field", f"expected amqp:invalid-field, came {condition}"
    with Client(broker, **sole):
        pass


@scenario("an idle connection with heart-beats → stays open")
def heart_beats(broker):
    with Client(broker, heartbeat=1) as client:
        transport = client.connection.transport
        before = transport.frames_input
        client.wait(lambda: transport.frames_input >= before + 3, "three empty frames")
        client.send(fresh("idle"), "still here")


@scenario("topic and queue → every subscriber has the message, one consumer has it")
def capabilities(broker):
    with Client(broker) as client:
        for capability, expected in ((TOPIC, ["one", "one"]), (QUEUE, ["one", "two"])):
            address = fresh(f"capability-{capability.names[0]}")
            receivers = [client.receiver(address, capability) for _ in range(2)]
            client.send(address, "one", "two", options=[capability])
            found = [receiver.accept().body for receiver in receivers]
            assert found == expected, f"{capability.names[0]}: expected {expected}, came {found}"


@scenario("a queue asked for as a topic, and the other way round → is refused")
def mismatch(broker):
    with Client(broker) as client:
        for made, asked in ((QUEUE, TOPIC), (TOPIC, QUEUE)):
            address = fresh(f"mismatch-{made.names[0]}")
            client.receiver(address, made)
            condition = refused(lambda: client.receiver(address, asked))  # noqa: B023
            assert condition == "amqp:illegal-state", f"{made.names[0]}: expected amqp:illegal-state, came {condition}"


@scenario("nothing may be made → a missing address is not found, by consumer, producer and anonymous relay")
def missing(broker):
    with Client(broker) as client:
        closed = fresh("closed")
        client.manage("broker", "addAddressSettings", closed, json.dumps({"autoCreateAddresses": False, "autoCreateQueues": False}))
        for attach in (client.receiver, client.sender):
            condition = refused(lambda: attach(closed))  # noqa: B023
            assert condition == "amqp:not-found", f"{attach.__name__}: expected amqp:not-found, came {condition}"
        outcome = client.sender(None).send(Message(address=closed, body="lost?"))
        assert outcome.state == Delivery.REJECTED, f"expected rejected, came {outcome}"


@scenario("a queue that is not there and cannot be made → its producer is refused, not told that all is accepted")
def without_queue(broker):
    with Client(broker) as client:
        closed, taken = fresh("no-queues"), fresh("taken")
        client.manage("broker", "addAddressSettings", closed, json.dumps({"autoCreateAddresses": True, "autoCreateQueues": False}))
        client.receiver(f"{taken}::{taken}", TOPIC)
        for address in (closed, taken):
            condition = refused(lambda: client.sender(address, QUEUE))  # noqa: B023
            assert condition == "amqp:not-found", f"{address}: expected amqp:not-found, came {condition}"


@scenario("a dynamic source → a node of one's own, which others reach while its owner is there")
def dynamic_source(broker):
    with Client(broker) as owner, Client(broker) as other:
        answers = owner.receiver(None, Shape(dynamic))
        assert answers.address, "no address"
        other.send(answers.address, "answer")
        assert answers.accept().body == "answer"
        owner.blocking.close()
        assert answers.address not in other.manage("broker", "getQueueNames"), "still there without its owner"


@scenario("a dynamic target → messages go to a node that is made for them")
def dynamic_target(broker):
    with Client(broker) as client:
        sender = client.sender(None, Shape(dynamic))
        receiver = client.receiver(sender.address)
        sender.send("one")
        assert receiver.accept().body == "one"


@scenario("a sender without target → each message goes where its `to` says")
def anonymous_relay(broker):
    with Client(broker) as client:
        sender = client.sender(None)
        places = [fresh("relay-a"), fresh("relay-b")]
        receivers = [client.receiver(place, QUEUE) for place in places]
        for place in places:
            sender.send(Message(address=place, body=place))
        assert [receiver.accept().body for receiver in receivers] == places


@scenario("`address::queue` → that queue of the address")
def queue_of_address(broker):
    with Client(broker) as client:
        address = fresh("qualified")
        for queue in ("a", "b"):
            client.manage("broker", "createQueue", json.dumps({"name": f"{address}.{queue}", "address": address, "routing-type": "MULTICAST"}), False)
        client.send(address, "one", options=[TOPIC])
        for queue in ("a", "b"):
            receiver = client.receiver(f"{address}::{address}.{queue}")
            assert receiver.accept().body == "one", queue


@scenario("distribution mode copy → all are seen, none is taken")
def copy(broker):
    with Client(broker) as client:
        queue = fresh("copy")
        client.send(queue, *"abc", options=[QUEUE])
        browser = client.receiver(queue, QUEUE, Copy())
        assert browser.bodies(3) == ["a", "b", "c"]
        browser.close()
        assert client.take(queue) == ["a", "b", "c"]


@scenario("a selector → is echoed, and selects by properties, headers and annotations")
def selector(broker):
    with Client(broker) as client:
        queue = fresh("selector")
        expressions = {"colour": "colour = 'red'", "priority": "JMSPriority > 6", "annotation": '"m.x-opt-place" = \'north\''}
        receivers = {name: client.receiver(queue, QUEUE, Selector(text)) for name, text in expressions.items()}
        echoed = receivers["colour"].filters
        assert [described.value for described in echoed.values()] == ["colour = 'red'"], f"expected the selector, came {echoed}"
        client.send(queue, Message(body="annotation", annotations={"x-opt-place": "north"}), Message(body="priority", priority=7),
                    Message(body="colour", properties={"colour": "red"}), Message(body="none"), options=[QUEUE])
        for name, receiver in receivers.items():
            assert receiver.accept().body == name
        assert client.take(queue) == ["none"]


@scenario("an unknown filter → is not echoed, the link works without it")
def unknown_filter(broker):
    with Client(broker) as client:
        queue = fresh("unknown-filter")
        receiver = client.receiver(queue, QUEUE, Filter({symbol("odd"): "filter"}))
        assert receiver.filters == {}, f"expected none, came {receiver.filters}"
        client.send(queue, "one", options=[QUEUE])
        assert receiver.accept().body == "one"


@scenario("a selector that is none → amqp:invalid-field")
def bad_selector(broker):
    with Client(broker) as client:
        condition = refused(lambda: client.receiver(fresh("bad-selector"), QUEUE, Selector("colour = ")))
        assert condition == "amqp:invalid-field", f"expected amqp:invalid-field, came {condition}"


@scenario("a consumer of higher priority → has the messages as long as it has credit")
def consumer_priority(broker):
    def prefer(link):
        link.properties = {symbol("priority"): 10}

    with Client(broker) as client:
        queue = fresh("priority")
        low = client.receiver(queue, QUEUE)
        high = client.receiver(queue, QUEUE, Shape(prefer), credit=3)
        client.send(queue, *"abcd", options=[QUEUE])
        assert (high.bodies(3), low.accept().body) == (["a", "b", "c"], "d")


@scenario("an address that is full and refuses → resource-limit-exceeded, and there is room again when it was emptied")
def full(broker):
    with Client(broker) as client:
        queue = fresh("full")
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


@scenario("the management node → reads attributes and says why it does not do something")
def management(broker):
    with Client(broker) as client:
        queue = fresh("managed")
        client.send(queue, "one", "two", options=[QUEUE])
        assert client.manage(f"queue.{queue}", "countMessages", "") == 2
        answers = client.receiver(None, Shape(dynamic))
        for asked, succeeds, body in (({"_AMQ_Attribute": "MessageCount"}, True, "[2]"), ({"_AMQ_OperationName": "noSuchThing"}, False, None)):
            properties = {"_AMQ_ResourceName": f"queue.{queue}"} | asked
            client.send("activemq.management", Message(body="[]", reply_to=answers.address, properties=properties))
            answer = answers.accept().message
            assert answer.properties["_AMQ_OperationSucceeded"] is succeeds, (asked, answer)
            assert body in (None, answer.body), f"{asked}: expected {body}, came {answer.body}"
