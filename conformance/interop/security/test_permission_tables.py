# SPDX-License-Identifier: Apache-2.0
"""The tables of docs/reference/permissions.md: with a row's permissions a real client succeeds, and without any one of them it does not."""

import itertools
import json
import re
import subprocess
from contextlib import contextmanager

import pytest
from proton.reactor import Copy, DurableSubscription
from proton.utils import LinkDetached

from support import paho, qpid_proton, stomp_py
from support.broker import Broker, core_settings, wait_until
from support.maven import JAVA, class_path, sources
from support.paths import REPOSITORY
from upgrade.clients import Stomp

pytestmark = pytest.mark.hind_only
PERMISSIONS = ["send", "consume", "browse", "createAddress", "deleteAddress", "createDurableQueue", "deleteDurableQueue",
               "createNonDurableQueue", "deleteNonDurableQueue"]
NAMES = (f"name{number}" for number in itertools.count())


def table(heading):
    """The permissions of each row, by its other cells. An empty first cell repeats that of the row above."""
    text = (REPOSITORY / "docs/reference/permissions.md").read_text(encoding="utf-8")
    lines = [it for it in text.split(f"\n## {heading}\n")[1].split("\n## ")[0].splitlines() if it.startswith("|")]
    rows, first = {}, ""
    for line in lines[2:]:
        *cells, needed = [it.strip() for it in line.split("|")[1:-1]]
        first = cells[0] or first
        rows[first, *cells[1:]] = frozenset(re.findall(r"`(\w+)`", needed)) & frozenset(PERMISSIONS)
    return rows


GENERAL, BY_PROTOCOL = {key[0]: it for key, it in table("Sending and receiving").items()}, table("By protocol")


def user(permissions):
    return "-".join(["user", *sorted(permissions)])


EVERYTHING = user(PERMISSIONS)


class Users(Broker):
    """A role for each permission, and a user for each set of up to three of them."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        sets = [it for size in (0, 1, 2, 3, len(PERMISSIONS)) for it in itertools.combinations(PERMISSIONS, size)]
        with (etc / "artemis-users.properties").open("a", encoding="utf-8") as file:
            file.writelines(f"\n{user(it)}={user(it)}" for it in sets)
        with (etc / "artemis-roles.properties").open("a", encoding="utf-8") as file:
            file.writelines(f"\n{role}={','.join(user(it) for it in sets if role in it)}" for role in PERMISSIONS)
        xml = (etc / "broker.xml").read_text(encoding="utf-8")
        for role in PERMISSIONS:
            xml = xml.replace(f'type="{role}" roles="amq"', f'type="{role}" roles="amq,{role}"', 1)
        (etc / "broker.xml").write_text(core_settings(ownership_policy="none")(xml), encoding="utf-8")


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Users)


def manage(broker, *call):
    with Stomp(broker.port("stomp")) as client:
        return client.manage(*call)


def fresh(broker, kind):
    """The name of a new `queue` or `topic`, of an `anycast` address without a queue, or of `nothing`."""
    name = next(NAMES)
    if kind == "queue":
        manage(broker, "broker", "createQueue", json.dumps({"name": name, "routing-type": "ANYCAST"}))
    elif kind != "nothing":
        manage(broker, "broker", "createAddress", name, "MULTICAST" if kind == "topic" else "ANYCAST")
    return name


def queues(broker, address):
    return manage(broker, f"address.{address}", "getQueueNames")


def mistakes(row, needed, attempt):
    """`attempt` takes a user, and returns whether the action had its effect."""
    found = [] if attempt(user(needed)) else [f"{row}: {sorted(needed)} are not enough"]
    return found + [f"{row}: {it} is not needed" for it in needed if attempt(user(needed - {it}))]


# The profile, the factory and the URL of each client.
JMS_CLIENTS = {
    "Core": ("artemis", "org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory", "tcp://127.0.0.1:{}"),
    "OpenWire": ("openwire-5.19", "org.apache.activemq.ActiveMQConnectionFactory", "tcp://127.0.0.1:{}"),
    "AMQP": ("qpid-javax", "org.apache.qpid.jms.JmsConnectionFactory", "amqp://127.0.0.1:{}"),
}
# By row: the act of Permitted.java, and its destination.
JMS = {
    "`send`": ("send", "queue"),
    "`createConsumer` on a queue": ("consume", "queue"),
    "`createBrowser`": ("browse", "queue"),
    "`createConsumer` on a topic": ("subscribe", "topic"),
    "`createSharedConsumer`": ("share", "topic"),
    "`createDurableSubscriber`, the first time": ("keep", "topic"),
    "`unsubscribe`": ("unsubscribe", "topic"),
    "`createTemporaryQueue`": ("temporary", "nothing"),
    "`TemporaryQueue.delete`, after its creation": ("delete-temporary", "nothing"),
    "Remove a topic": ("remove-topic", "topic"),
}


@contextmanager
def jms(broker, client):
    profile, factory, url = JMS_CLIENTS[client]
    command = [*JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", class_path("permissions", profile, sources("permissions")),
               "hind.interop.Permitted", factory, url.format(broker.port("core"))]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def run(*words):
            print(*words, file=process.stdin, flush=True)
            answer = process.stdout.readline().strip()
            print(*words, answer)
            return answer == "done"

        def attempt(act, kind, who):
            name = fresh(broker, kind)
            if act != "unsubscribe":
                return run(who, act, name)
            assert run(EVERYTHING, "keep", name)
            return run(who, act, name) and not queues(broker, name)
        yield attempt


@pytest.mark.needs("mvn", "java")
@pytest.mark.parametrize("client", JMS_CLIENTS)
def test_jms(broker, client):
    rows = {action: it for (clients, action), it in BY_PROTOCOL.items() if clients.startswith("JMS") and client in clients}
    with jms(broker, client) as attempt:
        found = [it for row, needed in rows.items() for it in mistakes(row, needed, lambda who, row=row: attempt(*JMS[row], who))]
    assert len(rows) > 7 and found == []


@pytest.mark.needs("mvn", "java")
def test_the_general_rules(broker):
    # The act, its destination, and what a row that says "Also" adds to.
    acts = {
        "Send or publish": ("publish", "topic"),
        "Consume from a queue, or resume a durable subscription": ("consume", "queue"),
        "Browse a queue, or read a [history](../guides/history.md) as a stream": ("browse", "queue"),
        "Subscribe to a topic without durability": ("subscribe", "topic"),
        "Create a durable subscription": ("keep", "topic"),
        "Delete a durable subscription or queue": ("unsubscribe", "topic"),
        "Create a temporary queue, as for replies": ("temporary", "nothing"),
        "Delete a temporary queue explicitly": ("delete-temporary", "nothing", "createAddress", "createNonDurableQueue"),
        "Use an address that does not exist yet, or add a routing type to an address": ("publish", "nothing", "send"),
        "Send to or consume from a queue that does not exist yet": ("send", "anycast", "send"),
        "Acknowledge; commit or roll back the user's own transaction": ("commit", "nothing"),
        "Disconnect, which deletes temporary queues and non-durable subscriptions": ("subscribe", "topic", "consume", "createNonDurableQueue"),
    }
    found = []
    with jms(broker, "Core") as attempt:
        for row, needed in GENERAL.items():
            act, kind, *base = acts[row]
            found += mistakes(row, needed | set(base), lambda who, act=act, kind=kind: attempt(act, kind, who))
    assert found == []


def over_amqp(broker, who, act):
    with qpid_proton.Client(broker, "container", user=who, password=who) as client:
        try:
            act(client)
        except LinkDetached as detached:
            assert detached.condition == "amqp:unauthorized-access"
            return False
        return True


def closes_subscription(broker, who):
    name, options = fresh(broker, "topic"), [qpid_proton.Capability("topic"), DurableSubscription()]
    assert over_amqp(broker, EVERYTHING, lambda it: it.receiver(name, *options, name=name).detach())
    return over_amqp(broker, who, lambda it: it.receiver(name, *options, name=name).close()) and not queues(broker, name)


DYNAMIC = qpid_proton.Shape(qpid_proton.dynamic)
AMQP = {
    "Receive with the distribution mode `copy` from a queue":
        lambda broker, who: over_amqp(broker, who, lambda it: it.receiver(fresh(broker, "queue"), Copy())),
    "Attach a sender to a dynamic node": lambda broker, who: over_amqp(broker, who, lambda it: it.sender(None, DYNAMIC)),
    "Attach a receiver to a dynamic node": lambda broker, who: over_amqp(broker, who, lambda it: it.receiver(None, DYNAMIC)),
    "Resume a durable subscription and close its link": closes_subscription,
}


def mqtt(broker, who, name, **options):
    return paho.Mqtt(broker.port("mqtt"), name, user=who, password=who, **options)


def publishes(broker, who):
    name = fresh(broker, "topic")
    with mqtt(broker, who, name) as client:
        return client.publish(name, "x", retain=True) < 0x80


def leaves_will(broker, who):
    name = fresh(broker, "queue")
    mqtt(broker, who, name, will=paho.Will(name, "x", 1)).drop()
    wait_until(lambda: name not in manage(broker, "broker", "listMqttSessions", "", 1, 1000), what="the end of the session")
    return manage(broker, f"queue.{name}", "getMessageCount") == 1


def subscribes(**options):
    def attempt(broker, who):
        name = fresh(broker, "topic")
        with mqtt(broker, who, name, **options) as client:
            return client.subscribe(name) < 0x80
    return attempt


def unsubscribes(broker, who):
    name = fresh(broker, "topic")
    with mqtt(broker, EVERYTHING, name, session=60) as client:
        client.subscribe(name)
    with mqtt(broker, who, name, clean=False, session=60) as client:
        return client.unsubscribe(name) < 0x80 and not queues(broker, name)


MQTT = {
    "`PUBLISH`, also of a retained message": publishes,
    "Leave a will": leaves_will,
    "`SUBSCRIBE` in MQTT 3 with a clean session": subscribes(version="3.1.1"),
    "`SUBSCRIBE` in MQTT 3 with a persistent session": subscribes(version="3.1.1", clean=False),
    "`SUBSCRIBE` in MQTT 5, **even with a clean session**": subscribes(),
    "Resume a session with a subscription, and `UNSUBSCRIBE`": unsubscribes,
}
KEPT = {"durable-subscription-name": "kept"}


def over_stomp(kind, act, prepare=None):
    def attempt(broker, who):
        name = fresh(broker, kind)
        for login, step in [(EVERYTHING, prepare), (who, act)][not prepare:]:
            with stomp_py.Client(broker.port("stomp"), login=login, passcode=login, **{"client-id": name}) as client:
                try:
                    step(client, name)
                except stomp_py.Refused as refusal:
                    assert login != EVERYTHING and "AMQ229" in str(refusal)
                    return False
        return True
    return attempt


def keeps(client, name):
    client.subscribe(name, routing="MULTICAST", **KEPT)


STOMP = {
    "`SEND`": over_stomp("queue", lambda it, name: it.send(name, "x")),
    "`SUBSCRIBE` to a queue": over_stomp("queue", lambda it, name: it.subscribe(name)),
    "`SUBSCRIBE` to a topic": over_stomp("topic", lambda it, name: it.subscribe(name, routing="MULTICAST")),
    "`SUBSCRIBE` with a new `durable-subscription-name`": over_stomp("topic", keeps),
    "`UNSUBSCRIBE` with `durable-subscription-name`": over_stomp("topic", lambda it, _: it.unsubscribe(**KEPT), keeps),
    "`SUBSCRIBE` to a topic, and `UNSUBSCRIBE`": over_stomp("topic", lambda it, name: (it.subscribe(name, routing="MULTICAST"), it.unsubscribe())),
}


def test_the_other_protocols(broker):
    acts = {"AMQP": AMQP, "MQTT": MQTT, "STOMP": STOMP}
    rows = {key: it for key, it in BY_PROTOCOL.items() if not key[0].startswith("JMS")}
    found = [it for key, needed in rows.items() for it in mistakes(key, needed, lambda who, key=key: acts[key[0]][key[1]](broker, who))]
    assert len(rows) == sum(map(len, acts.values())) and found == []
