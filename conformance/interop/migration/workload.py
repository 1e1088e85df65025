# SPDX-License-Identifier: Apache-2.0
"""What one seed does to a broker. All its names begin with the seed's prefix, so that several seeds can share a broker.

A queue's name ends with the protocol that fills and drains it; `mixed` is filled by all of them.
"""

import json
from collections.abc import Callable
from contextlib import closing
from random import Random
from typing import Any

from migration import messages
from migration.clients import CLIENT, JMS_PROTOCOLS, PROTOCOLS, TRANSACTED, Clients, Refused, receive, stomp_request
from migration.messages import COLORS, Draft
from migration.mqtt import Sessions

QUEUE_PROTOCOLS = (*JMS_PROTOCOLS, "stomp")
ATTRIBUTES: dict[str, dict[str, object]] = {
    "filtered": {"filter-string": "color <> 'red'"},
    "last-value": {"last-value": True, "last-value-key": "color"},
    "ring": {"ring-size": 4},
    "exclusive": {"exclusive": True, "max-consumers": 3},
    "grouped": {"group-rebalance": True, "group-buckets": 16, "group-first-key": "first"},
    "waiting": {"consumers-before-dispatch": 1, "delay-before-dispatch": 5000},
}
# Prefetched messages would be cancelled in an order that differs between protocols.
NO_PREFETCH = {"core": "&consumerWindowSize=0", "amqp": "&jms.prefetchPolicy.all=0", "openwire": "&jms.prefetchPolicy.all=0"}
DUPLICATE_IDS = 6
TM_SUCCESS = 0x04000000


class Workload:
    def __init__(self, clients: Clients, seed: int, rounds: int) -> None:
        self.clients, self.rounds = clients, rounds
        self.random, self.prefix, self.sent = Random(seed), f"s{seed}", 0
        self.sessions = {protocol: clients.session(protocol) for protocol in JMS_PROTOCOLS}
        self.producers = {protocol: session.createProducer(None) for protocol, session in self.sessions.items()}
        self.pulling = {protocol: clients.connect(protocol, parameters=NO_PREFETCH[protocol]) for protocol in JMS_PROTOCOLS}
        self.stomp = clients.stomp()
        self.mqtt = Sessions(clients, self.random, self.prefix, self.draft)

    def run(self) -> None:
        """Leaves transactions and deliveries open."""
        self.define()
        self.subscribe()
        self.mqtt.subscribe()
        steps: list[Callable[[], None]] = [
            self.fill_queues, self.fill_attributed, self.publish, self.page, self.consume, self.roll_back, self.transact, self.schedule,
            self.send_duplicates, self.dead_letter, self.divert, self.operate, self.churn, self.mqtt.publish, self.mqtt.retain]
        for _ in range(self.rounds):
            for step in self.random.sample(steps, len(steps)):
                step()
        # Every seed has an AMQP message that is large for Hind too, so that `--control` sees one.
        self.send("amqp", self.name("plain.mixed"), self.draft(150_000, body="bytes"))
        self.pause()
        self.prepare_branches()
        self.leave_open()
        self.mqtt.leave_in_flight()

    def name(self, *words: str) -> str:
        return ".".join([self.prefix, *words])

    def draft(self, size: int | None = None, **wanted: Any) -> Draft:
        self.sent += 1
        return Draft(f"{self.prefix}-{self.sent}", messages.random_size(self.random) if size is None else size, **wanted)

    def send(self, protocol: str, address: str, draft: Draft, is_topic: bool = False) -> None:
        if protocol == "mqtt":
            messages.send_mqtt(self.random, self.mqtt.publisher(), address, draft)
        elif protocol == "stomp":
            messages.send_stomp(self.random, self.stomp, address, "MULTICAST" if is_topic else "ANYCAST", draft)
        else:
            session = self.sessions[protocol]
            destination = session.createTopic(address) if is_topic else session.createQueue(address)
            messages.send_jms(self.random, session, self.producers[protocol], destination, draft)

    def send_in(self, session: Any, queue: str, count: int) -> None:
        with closing(session.createProducer(None)) as producer:
            for _ in range(count):
                messages.send_jms(self.random, session, producer, session.createQueue(queue), self.draft())

    def create(self, queue: str, **attributes: object) -> None:
        definition = {"name": queue, "address": queue, "routing-type": "ANYCAST", "durable": True} | attributes
        self.clients.call("broker", "createQueue", json.dumps(definition))

    def define(self) -> None:
        call = self.clients.call
        for protocol in (*QUEUE_PROTOCOLS, "mixed"):
            self.create(self.name("plain", protocol))
        for protocol in JMS_PROTOCOLS:
            self.create(self.name("retried", protocol))
        for kind in "scheduled", "unique", "failing", "dead", "expired", "moved", "source", "copies", "paused", "held", "churn", "doomed":
            self.create(self.name(kind, "mixed"))
        for kind in "xa", "paged.xa", "paged.queue", "flow", "paged.flow":
            self.create(self.name(kind, "mixed"))
        for kind, attributes in ATTRIBUTES.items():
            self.create(self.name(kind, "mixed"), **attributes)
        for queue, selector in ("all.mixed", {}), ("slow.mixed", {}), ("green.mixed", {"filter-string": "color = 'green'"}):
            self.create(self.name("paged", queue), address=self.name("paged.topic"), **{"routing-type": "MULTICAST"}, **selector)
        self.create(self.name("paged.mqtt.mixed"), address=self.name("paged.mqtt"), **{"routing-type": "MULTICAST"})
        call("broker", "createAddress", self.name("unused"), "ANYCAST,MULTICAST")
        self.add_settings(self.name("failing.#"), self.name("dead.mixed"), self.name("expired.mixed"))
        call("broker", "addSecuritySettings", self.name("plain.#"), *["amq,clerks"] * 2, *["amq"] * 8)
        for kind in "kept", "removed":
            call("broker", "addUser", f"{self.prefix}-{kind}", "secret", "clerks,auditors", False)
            call("broker", "createDivert", self.name(kind), self.name(kind), self.name("source.mixed"), self.name("copies.mixed"),
                 self.random.random() < 0.5, "color <> 'blue'", None)
        call("broker", "removeUser", f"{self.prefix}-removed")
        call("broker", "destroyDivert", self.name("removed"))

    def add_settings(self, match: str, dead: str, expired: str) -> None:
        settings = {"deadLetterAddress": dead, "expiryAddress": expired, "maxDeliveryAttempts": 2}
        try:
            self.clients.call("broker", "addAddressSettings", match, json.dumps(settings))
        except Refused:
            # Older versions have only the positional form.
            self.clients.call("broker", "addAddressSettings", match, dead, expired, -1, False, 2, -1, 10_485_760, 5, 0, 1.0, 0, -1, False,
                              "PAGE", -1, 5, "NOTIFY", True, False, True, False)

    def subscribe(self) -> None:
        topic = self.name("topic")
        self.clients.call("broker", "createAddress", topic, "MULTICAST")
        for protocol in JMS_PROTOCOLS:
            with closing(self.clients.connect(protocol, f"{self.prefix}-{protocol}")) as connection:
                session = connection.createSession(False, CLIENT)
                destination = session.createTopic(topic)
                session.createDurableSubscriber(destination, "all").close()
                session.createDurableSubscriber(destination, "some", f"color = '{self.random.choice(COLORS)}'", False).close()
                session.createDurableSubscriber(destination, "ended").close()
                session.unsubscribe("ended")
            if protocol != "openwire":
                self.sessions[protocol].createSharedDurableConsumer(destination, f"{self.prefix}-shared-{protocol}").close()
        client = self.clients.stomp(f"{self.prefix}-stomp")
        subscription = {"id": "1", "destination": topic, "subscription-type": "MULTICAST", "durable-subscription-name": "all"}
        stomp_request(client, "SUBSCRIBE", subscription)
        stomp_request(client, "DISCONNECT", {})

    def fill_queues(self) -> None:
        for protocol in QUEUE_PROTOCOLS:
            for kind in [protocol] * self.random.randint(2, 4) + ["mixed"]:
                draft = self.draft(priority=self.random.choice([4, 4, self.random.randrange(10)]), is_durable=self.random.random() < 0.9)
                self.send(protocol, self.name("plain", kind), draft)
        # Artemis 2.19 does not answer when a recent Core client creates a queue.
        self.send(self.random.choice(QUEUE_PROTOCOLS[self.clients.is_oldest:]), self.name("automatic.mixed"), self.draft())

    def fill_attributed(self) -> None:
        for kind in ATTRIBUTES:
            for protocol in self.random.sample(QUEUE_PROTOCOLS, 2):
                headers = {"JMSXGroupID": self.random.choice(COLORS)} if kind == "grouped" else {}
                self.send(protocol, self.name(kind, "mixed"), self.draft(headers=headers))

    def publish(self) -> None:
        for protocol in PROTOCOLS:
            self.send(protocol, self.name("topic"), self.draft(), is_topic=True)

    def page(self) -> None:
        """All of one priority: among paged messages, priorities apply to whatever happens to be in memory."""
        for protocol in QUEUE_PROTOCOLS * 2:
            self.send(protocol, self.name("paged.topic"), self.draft(self.random.choice([None, 900])), is_topic=True)
            self.send("mqtt", self.name("paged.mqtt"), self.draft(self.random.choice([None, 2500])))
            self.send(protocol, self.name("paged.queue.mixed"), self.draft(self.random.choice([None, 900])))
        with closing(self.clients.session(self.random.choice(JMS_PROTOCOLS), TRANSACTED)) as session:
            for finish in session.commit, session.rollback:
                self.send_in(session, self.name("paged.queue.mixed"), 2)
                finish()
        self.take("core", f"{self.name('paged.topic')}::{self.name('paged.all.mixed')}", self.random.randint(3, 8))
        self.take("core", self.name("paged.queue.mixed"), self.random.randint(1, 6))
        # Leaves holes in the pages.
        self.clients.call(f"queue.{self.name('paged.slow.mixed')}", "removeMessages", "color = 'blue'")

    def take(self, protocol: str, queue: str, count: int, is_committed: bool = True) -> None:
        with closing(self.pulling[protocol].createSession(True, TRANSACTED)) as session:
            consumer = session.createConsumer(session.createQueue(queue))
            for _ in range(count):
                receive(consumer)
            (session.commit if is_committed else session.rollback)()

    def consume(self) -> None:
        for protocol in JMS_PROTOCOLS:
            self.send(protocol, self.name("plain", protocol), self.draft())
            self.take(protocol, self.name("plain", protocol), 1)
        self.send("core", self.name("topic"), self.draft(), is_topic=True)
        self.take("core", f"{self.name('topic')}::{self.prefix}-shared-core", 1)

    def roll_back(self) -> None:
        for protocol in JMS_PROTOCOLS:
            queue = self.name("retried", protocol)
            for _ in range(2):
                # Artemis 2.31 does not tell an AMQP consumer the delivery count of a large message.
                self.send(protocol, queue, self.draft(200 if protocol == "amqp" else None))
            self.take(protocol, queue, self.random.randint(1, 2), is_committed=False)

    def transact(self) -> None:
        for protocol in JMS_PROTOCOLS:
            with closing(self.clients.session(protocol, TRANSACTED)) as session:
                for finish in self.random.sample([session.commit, session.rollback], 2):
                    self.send_in(session, self.name("plain", protocol), self.random.randint(1, 2))
                    finish()

    def schedule(self) -> None:
        for protocol in self.random.sample(QUEUE_PROTOCOLS, 3):
            self.send(protocol, self.name("scheduled.mixed"), self.draft(is_scheduled=True))

    def send_duplicates(self) -> None:
        for protocol in "core", "amqp", "stomp":
            headers = {"_AMQ_DUPL_ID": f"id-{self.random.randrange(DUPLICATE_IDS)}"}
            self.send(protocol, self.name("unique.mixed"), self.draft(100, headers=headers))

    def dead_letter(self) -> None:
        queue = self.name("failing.mixed")
        self.send(self.random.choice(QUEUE_PROTOCOLS), queue, self.draft())
        for _ in range(2):
            self.take("core", queue, 1, is_committed=False)
        for operation, *arguments in ("sendMessagesToDeadLetterAddress",), ("expireMessages",), ("moveMessages", self.name("moved.mixed")):
            self.send(self.random.choice(QUEUE_PROTOCOLS), queue, self.draft())
            self.clients.call(f"queue.{queue}", operation, "", *arguments)

    def divert(self) -> None:
        for protocol in self.random.sample(QUEUE_PROTOCOLS, 3):
            self.send(protocol, self.name("source.mixed"), self.draft())

    def operate(self) -> None:
        """Changes by management, and a queue that is deleted with its messages and made again."""
        doomed = self.name("doomed.mixed")
        self.send(self.random.choice(QUEUE_PROTOCOLS), doomed, self.draft())
        self.clients.call("broker", "destroyQueue", doomed, True, False)
        self.create(doomed)
        self.send(self.random.choice(QUEUE_PROTOCOLS), doomed, self.draft())
        update = {"name": self.name("exclusive.mixed"), "max-consumers": self.random.randint(2, 9)}
        self.clients.call("broker", "updateQueue", json.dumps(update))

    def churn(self) -> None:
        """Dead records, which make Artemis recycle and compact its files."""
        queue, count = self.name("churn.mixed"), self.random.randint(15, 30)
        with closing(self.clients.session("core", TRANSACTED)) as session:
            producer = session.createProducer(session.createQueue(queue))
            for _ in range(count):
                producer.send(session.createTextMessage("churn " * 250))
            session.commit()
        self.clients.call(f"queue.{queue}", "removeAllMessages")

    def pause(self) -> None:
        for kind, resource in ("paused", "queue"), ("held", "address"):
            self.send(self.random.choice(QUEUE_PROTOCOLS), self.name(kind, "mixed"), self.draft())
            self.clients.call(f"{resource}.{self.name(kind, 'mixed')}", "pause", True)

    def prepare_branches(self) -> None:
        """Each branch sends and acknowledges. The drain ends a prepared one as its qualifier says."""
        xid_class = self.clients.java("org.apache.activemq.artemis.core.transaction.impl.XidImpl")
        for kind, size in ("xa", None), ("paged.xa", 1500):
            queue = self.name(kind, "mixed")
            for _ in range(8):
                self.send(self.random.choice(QUEUE_PROTOCOLS), queue, self.draft(size))
            for fate in self.random.sample(["commit", "rollback", "committed", "unprepared"], 4):
                session = self.clients.xa_session(NO_PREFETCH["core"])
                resource, xid = session.getXAResource(), xid_class(fate.encode(), 38, queue.encode())
                resource.start(xid, 0)
                with closing(session.createConsumer(session.createQueue(queue))) as consumer:
                    receive(consumer)
                self.send_in(session, queue, 2)
                resource.end(xid, TM_SUCCESS)
                if fate != "unprepared":
                    resource.prepare(xid)
                if fate == "committed":
                    resource.commit(xid, False)

    def leave_open(self) -> None:
        for protocol in JMS_PROTOCOLS:
            queue = self.name("plain", protocol)
            for mode in TRANSACTED, CLIENT:
                self.send(protocol, queue, self.draft())
                session = self.pulling[protocol].createSession(mode == TRANSACTED, mode)
                receive(session.createConsumer(session.createQueue(queue)))
            session = self.clients.session(protocol, TRANSACTED)
            self.send_in(session, queue, 1)
            self.send_in(session, self.name("paged.queue.mixed"), 1)
