# SPDX-License-Identifier: Apache-2.0
"""Subscriptions: those that end with their link, those that stay, and those that are shared."""

from proton import Described, Message, Terminus, symbol
from proton.reactor import DurableSubscription, Filter, Selector

from support.qpid_proton import Capability, Client, Shape, refused

TOPIC = Capability("topic")


def no_source(link):
    link.source.type = Terminus.UNSPECIFIED


def test_durable(broker):
    """a durable subscriber detaches → what is sent meanwhile waits for it"""
    topic, container = "durable", "container"
    with Client(broker, container) as client:
        client.receiver(topic, TOPIC, DurableSubscription(), name="mine").detach()
    with Client(broker) as publisher:
        publisher.send(topic, "a", "b", options=[TOPIC])
    with Client(broker, container) as client:
        receiver = client.receiver(topic, TOPIC, DurableSubscription(), name="mine")
        assert receiver.bodies(2) == ["a", "b"]
        receiver.close()
    with Client(broker) as publisher:
        assert f"{container}.mine" not in publisher.manage("broker", "getQueueNames"), "closed, the subscription should be gone"


def test_looked_up(broker):
    """an attach without source → finds the subscription and describes it; closed, it is gone"""
    topic, container = "looked-up", "container-looked-up"
    with Client(broker, container) as client:
        client.receiver(topic, TOPIC, DurableSubscription(), Selector("colour = 'red'"), name="mine").detach()
        found = client.receiver(None, Shape(no_source), name="mine", credit=0)
        source = found.link.remote_source
        assert source.address == f"{container}.mine", f"expected the name of its queue, came {source.address}"
        assert source.durability and source.expiry_policy, (source.durability, source.expiry_policy)
        assert "topic" in found.capabilities, found.capabilities
        assert [described.value for described in found.filters.values()] == ["colour = 'red'"], found.filters
        found.close()
        condition = refused(lambda: client.receiver(None, Shape(no_source), name="mine", credit=0))
        assert condition == "amqp:not-found", f"expected amqp:not-found, came {condition}"


def test_changed(broker):
    """a durable subscriber comes back with another selector → a new subscription"""
    topic = "changed"
    with Client(broker, "container-changed") as client:
        client.receiver(topic, TOPIC, DurableSubscription(), Selector("colour = 'red'"), name="mine").detach()
        receiver = client.receiver(topic, TOPIC, DurableSubscription(), Selector("colour = 'blue'"), name="mine")
        for colour in ("red", "blue"):
            client.send(topic, Message(body=colour, properties={"colour": colour}), options=[TOPIC])
        assert receiver.accept().body == "blue"
        receiver.close()


def test_shared(broker):
    """shared subscriptions → each message to one member, durable or not, of one container or of all"""
    for durability in ((), (DurableSubscription(),)):
        for scope in (("shared",), ("shared", "global")):
            topic = f"{'-'.join(scope)}-{len(durability)}"
            container = None if "global" in scope else "container-shared"
            with Client(broker, container) as one, Client(broker, container) as two:
                members = [client.receiver(topic, Capability("topic", *scope), *durability, name="ours", credit=2) for client in (one, two)]
                one.send(topic, *"abcd", options=[TOPIC])
                found = [body for member in members for body in member.bodies(2)]
                assert sorted(found) == ["a", "b", "c", "d"], f"{scope} {durability}: {found}"


def test_no_local(broker):
    """no-local → a subscriber has only what others send"""
    only_others = Filter({symbol("no-local"): Described(symbol("apache.org:no-local-filter:list"), [])})
    with Client(broker) as client, Client(broker) as other:
        topic = "no-local"
        receiver = client.receiver(topic, TOPIC, only_others)
        client.send(topic, "mine", options=[TOPIC])
        other.send(topic, "theirs", options=[TOPIC])
        assert receiver.accept().body == "theirs"


def test_wildcards(broker):
    """wildcards → a subscriber has what is sent to every matching address"""
    with Client(broker) as client:
        branch = "tree"
        receivers = [client.receiver(f"{branch}.{pattern}", TOPIC) for pattern in ("*.leaf", "#")]
        for address in ("a.leaf", "b.stone"):
            client.send(f"{branch}.{address}", address, options=[TOPIC])
        assert receivers[0].accept().body == "a.leaf"
        assert receivers[1].bodies(2) == ["a.leaf", "b.stone"]

