# SPDX-License-Identifier: Apache-2.0
"""Permissions, asked for over every protocol that can, on an address and on a queue by its FQQN: who has it may, who lacks just it may not.

stomp.py, paho-mqtt, proton and Qpid's JMS client, and for Core the command line of the broker itself.

`deleteAddress` has no row: of Artemis's protocols only OpenWire lets a client ask for it. Nor has `deleteNonDurableQueue`: such queues go
with their connection, whether their user may delete them or not.
"""

import itertools
import subprocess

import pytest
from proton import Delivery, Message, Terminus
from proton.reactor import Copy, DurableSubscription
from proton.utils import LinkDetached

from support.broker import Broker
from support.jms import Attempts
from support.paho import Mqtt, user_properties
from support.qpid_proton import Capability, Shape
from support.qpid_proton import Client as Amqp
from support.stomp_py import Client, Refused, text

ALL = ["send", "consume", "createAddress", "deleteAddress", "createDurableQueue", "deleteDurableQueue", "createNonDurableQueue",
       "deleteNonDurableQueue", "manage", "browse", "view", "edit"]
# All have a role of their own name; only the first one has the permission in question. The third one may send to management.
MAY, MAY_NOT, MANAGER = "may", "may-not", "manager"
METHODS = {"view": "getMessageCount", "edit": "removeAllMessages"}
NOT_AUTHORIZED = 0x87
NUMBERS = itertools.count()


def setting(match, lacking):
    """Everything for all, but one permission for the first alone."""
    few = f"{MAY},{MANAGER}" if lacking == "manage" else MAY
    every = f"{MAY},{MAY_NOT},{MANAGER}"
    granted = "".join(f'<permission type="{kind}" roles="{few if kind == lacking else every}"/>' for kind in ALL)
    return f'<security-setting match="{match}">{granted}</security-setting>'


def address(name, routing, queue=None):
    inside = f'<queue name="{queue}"/>' if queue else ""
    return f'<address name="{name}"><{routing}>{inside}</{routing}></address>'


class Matrix(Broker):
    """For each permission an anycast address with a queue, a multicast address, names that nobody has made, and an FQQN."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        for name, line in (("users", "{0}={0}\n"), ("roles", "{0}={0}\n")):
            with (etc / f"artemis-{name}.properties").open("a", encoding="utf-8") as file:
                file.write("\n" + "".join(line.format(user) for user in (MAY, MAY_NOT, MANAGER)))
        settings, addresses = "", ""
        for kind in ALL:
            settings += "".join(setting(match, kind) for match in (f"any.{kind}", f"top.{kind}.#", f"new.{kind}.#", f"fq.{kind}::q.{kind}"))
            settings += setting(f"fq.{kind}", None)
            addresses += address(f"any.{kind}", "anycast", f"any.{kind}") + address(f"top.{kind}", "multicast")
            addresses += address(f"fq.{kind}", "anycast", f"q.{kind}")
        settings += setting("activemq.management", "manage") + setting("activemq.management.#", None) + setting("answers.#", None)
        # Every method of management has an address of its own, on which one has to view or edit.
        settings += setting("mops.#", None) + "".join(setting(f"mops.queue.any.{kind}.#", kind) for kind in METHODS)
        xml = etc / "broker.xml"
        rbac = "<management-message-rbac>true</management-message-rbac>"
        written = xml.read_text(encoding="utf-8").replace("<security-settings>", f"{rbac}<security-settings>{settings}", 1)
        xml.write_text(written.replace("<addresses>", f"<addresses>{addresses}", 1), encoding="utf-8")


def over(broker, user, act):
    """Whether that user may do it over STOMP."""
    with Client(broker.port("stomp"), login=user, passcode=user, **{"client-id": user}) as client:
        try:
            act(client)
        except Refused as refusal:
            assert "AMQ229032" in str(refusal) or "AMQ229213" in str(refusal), refusal
            return False
        return True


def subscribed_then_left(kind):
    """A durable subscription, made and given up."""
    def act(client):
        client.subscribe(f"top.{kind}", routing="MULTICAST", durable__subscription__name="kept")
        client.unsubscribe(**{"durable-subscription-name": "kept"})
    return act


def called(kind):
    """A method of management that needs the permission."""
    def act(client):
        answers = f"answers.{next(NUMBERS)}"
        client.subscribe(answers, routing="ANYCAST", ack="auto")
        client.send("activemq.management", "[]", reply__to=answers, _AMQ_ResourceName=f"queue.any.{kind}", _AMQ_OperationName=METHODS[kind])
        answer = client.message()
        if answer.headers["_AMQ_OperationSucceeded"] != "true":
            raise Refused(text(answer))
    return act


STOMP = {
    "view": called("view"),
    "edit": called("edit"),
    "send": lambda client: client.send("any.send", "x"),
    "send, FQQN": lambda client: client.send("fq.send::q.send", "x"),
    "consume": lambda client: client.subscribe("any.consume"),
    "consume, FQQN": lambda client: client.subscribe("fq.consume::q.consume"),
    "createAddress": lambda client: client.send(f"new.createAddress.stomp{next(NUMBERS)}", "x"),
    "createDurableQueue": subscribed_then_left("createDurableQueue"),
    "deleteDurableQueue": subscribed_then_left("deleteDurableQueue"),
    "createNonDurableQueue": lambda client: client.subscribe("top.createNonDurableQueue", routing="MULTICAST", ack="auto"),
    "manage": lambda client: client.send("activemq.management", "[]", _AMQ_ResourceName="broker", _AMQ_Attribute="Started"),
}


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Matrix, anonymous=False)


def test_stomp(broker):
    check("STOMP", STOMP, lambda user, act: over(broker, user, act))


def let_in(broker, user, act):
    """Whether that user may do it over MQTT 5.0: the answer is a reason code, and the connection goes on."""
    do, seconds = act
    with Mqtt(broker.port("mqtt"), f"{user}-{seconds}", user=user, password=user, session=seconds) as client:
        reason = do(client)
        assert reason < 0x80 or reason == NOT_AUTHORIZED, hex(reason)
        return reason < 0x80


def called_by_mqtt(kind):
    """The same, whose answer is read as a reason code."""
    def act(client):
        client.subscribe("answers/mqtt", 1)
        asked = [("_AMQ_ResourceName", f"queue.any.{kind}"), ("_AMQ_OperationName", METHODS[kind])]
        client.publish("activemq/management", "[]", 1, ResponseTopic="answers/mqtt", UserProperty=asked)
        answer = client.message()
        done = dict(user_properties(answer))["_AMQ_OperationSucceeded"] == "true"
        assert done or b"AMQ229032" in answer.payload, answer.payload
        return 0 if done else NOT_AUTHORIZED
    return act


# What is done, and how many seconds the session outlives its connection.
MQTT = {
    "view": (called_by_mqtt("view"), 0),
    "edit": (called_by_mqtt("edit"), 0),
    "send": (lambda client: client.publish("any/send", b"x"), 0),
    "consume": (lambda client: client.subscribe("top/consume"), 0),
    "createAddress": (lambda client: client.publish(f"new/createAddress/mqtt{next(NUMBERS)}", b"x"), 0),
    "createDurableQueue": (lambda client: client.subscribe("top/createDurableQueue"), 60),
    # As in Artemis, where all queues of MQTT 5.0 are durable.
    "createDurableQueue, short": (lambda client: client.subscribe("top/createDurableQueue"), 0),
}


def test_mqtt(broker):
    check("MQTT", MQTT, lambda user, act: let_in(broker, user, act))


QUEUE, TOPIC = Capability("queue"), Capability("topic")
SHARED = Capability("topic", "shared")


def permitted(broker, user, act):
    """Whether that user may do it over AMQP: a link or a message is refused, and the connection goes on."""
    with Amqp(broker, user, user=user, password=user) as client:
        try:
            condition = act(client)
        except LinkDetached as detached:
            condition = detached.condition
        assert condition in (None, "amqp:unauthorized-access"), condition
        return condition is None


def sent(address, *options, body="x", **properties):
    """A message is sent, and refused by its outcome if not by the link's end."""
    def act(client):
        message = Message(body=body, properties=properties)
        outcome = client.sender(address.format(next(NUMBERS)), *options).send(message)
        assert outcome.condition or outcome.state == Delivery.ACCEPTED, outcome
        return outcome.condition
    return act


def received(address, *options):
    """A link to receive on; it is closed again, and with it what was made for it."""
    return lambda client: client.receiver(address, *options, credit=0).close()


def unsubscribed(kind):
    """A durable subscription is made and closed. Whoever may not delete its queue hears nothing of that, but it is still there."""
    def act(client):
        client.receiver(f"top.{kind}", TOPIC, DurableSubscription(), name="kept", credit=0).close()
        try:
            client.receiver(None, Shape(no_source), name="kept", credit=0)
        except LinkDetached as detached:
            assert detached.condition == "amqp:not-found", detached.condition
            return None
        return "amqp:unauthorized-access"
    return act


def no_source(link):
    link.source.type = Terminus.UNSPECIFIED


def called_by_amqp(kind):
    """The same method of management, asked for over AMQP."""
    def act(client):
        answers = client.receiver(f"answers.amqp{next(NUMBERS)}", QUEUE)
        asked = {"_AMQ_ResourceName": f"queue.any.{kind}", "_AMQ_OperationName": METHODS[kind]}
        client.send("activemq.management", Message("[]", reply_to=answers.address, properties=asked))
        answer = answers.accept().message
        done = answer.properties["_AMQ_OperationSucceeded"]
        assert done or "AMQ229032" in answer.body, answer.body
        return None if done else "amqp:unauthorized-access"
    return act


AMQP = {
    "view": called_by_amqp("view"),
    "edit": called_by_amqp("edit"),
    "send": sent("any.send", QUEUE),
    "send, FQQN": sent("fq.send::q.send", QUEUE),
    "send, link to anywhere": lambda client: client.sender(None).send(Message("x", address="any.send")).condition,
    "consume": received("any.consume", QUEUE),
    "consume, FQQN": received("fq.consume::q.consume", QUEUE),
    "browse": received("any.browse", QUEUE, Copy()),
    "browse, FQQN": received("fq.browse::q.browse", QUEUE, Copy()),
    "createAddress": sent("new.createAddress.amqp{}", QUEUE),
    "createDurableQueue": sent("new.createDurableQueue.amqp{}", QUEUE),
    "createDurableQueue, topic": received("top.createDurableQueue", TOPIC, DurableSubscription()),
    "deleteDurableQueue": unsubscribed("deleteDurableQueue"),
    "createNonDurableQueue": received("top.createNonDurableQueue", TOPIC),
    "createNonDurableQueue, shared": received("top.createNonDurableQueue", SHARED),
    "manage": sent("activemq.management", body="[]", _AMQ_ResourceName="broker", _AMQ_Attribute="Started"),
}


def test_amqp(broker):
    check("AMQP", AMQP, lambda user, act: permitted(broker, user, act))


# What Qpid's client does with a name.
JMS = {
    "send": ("send", "any.send"),
    "consume": ("consume", "any.consume"),
    "browse": ("browse", "any.browse"),
    "createAddress": ("send", "new.createAddress.jms{}"),
    "createDurableQueue": ("subscribe", "top.createDurableQueue"),
    "manage": ("send", "activemq.management"),
}


@pytest.mark.needs("mvn", "java")
def test_jms(broker):
    """JMS over AMQP: who may not gets a JMSSecurityException."""
    with Attempts() as attempt:
        def may(user, act):
            what, name = act
            found = attempt(f"amqp://127.0.0.1:{broker.port('amqp')}", what, name.format(next(NUMBERS)), user, user)
            assert found == "done" or found.startswith("refused"), found
            return found == "done"
        check("JMS", JMS, may)


CORE = {
    "send": "producer --destination queue://any.send --message-count 1",
    "send, FQQN": "producer --destination fqqn://fq.send::q.send --message-count 1",
    "consume": "consumer --destination queue://any.consume --message-count 1 --receive-timeout 50 --break-on-null",
    "consume, FQQN": "consumer --destination fqqn://fq.consume::q.consume --message-count 1 --receive-timeout 50 --break-on-null",
    "browse": "browser --destination queue://any.browse",
    "createAddress": "producer --destination queue://new.createAddress.{} --message-count 1",
    "createDurableQueue": "producer --destination queue://new.createDurableQueue.{} --message-count 1",
    "createNonDurableQueue": "consumer --destination topic://top.createNonDurableQueue --message-count 1 --receive-timeout 50 --break-on-null",
    "manage": "queue stat",
}


def test_core(broker):
    def may(user, words):
        command = [broker.program, *words.format(next(NUMBERS)).split(), "--url", f"tcp://127.0.0.1:{broker.port('core')}",
                   "--user", user, "--password", user]
        done = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
        said = done.stdout + done.stderr
        refused = "AMQ229032" in said or "AMQ229213" in said
        assert refused or done.returncode == 0 or "consumer" in words or "browser" in words, said
        return not refused
    check("Core", CORE, may)


def check(protocol, acts, may):
    """Prints a row for each; all of them are looked at before one fails."""
    wrong = []
    for kind, act in acts.items():
        found = may(MAY, act), may(MANAGER if kind in METHODS else MAY_NOT, act)
        print(f"        {protocol:6} {kind:29} {'allowed' if found[0] else 'REFUSED'}, {'ALLOWED' if found[1] else 'refused'}")
        if found != (True, False):
            wrong.append(kind)
    assert not wrong, f"{protocol}: {', '.join(wrong)}"
