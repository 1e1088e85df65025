# SPDX-License-Identifier: Apache-2.0
"""Artemis's JMS client over Core, and ActiveMQ Classic's over OpenWire."""

import itertools
import time
from contextlib import suppress
from threading import Timer
from typing import Any

from jpype import JException, JObject, JString

from differential.generated.clients.client import SUBSCRIPTION, TIMEOUT_SECONDS, WORDS, Client, bytes_of, text_of, text_properties
from differential.generated.history import Step
from differential.jvm import factory, java_class
from differential.messages.cell import OPENWIRE_ID
from differential.messages.core import describe
from differential.part import Answer
from support.broker import USER

MODES = {"transacted": 0, "auto": 1, "client": 2, "dups-ok": 3, "pre": 100, "individual": 101}
START_SCAN, SUCCESS, READ_ONLY = 0x1000000, 0x4000000, 3
BRANCHES = itertools.count()


def condition(error: Any) -> str:
    """What a program can tell from a Java exception without reading its text."""
    name = str(error.getClass().getSimpleName())
    return f"XAException {error.errorCode}" if name.endswith("XAException") else name


class Core(Client):
    modes = MODES
    connection: Any = None
    branch: Any = None

    def java(self, name: str) -> Any:
        return java_class(self.run.jars, f"org.apache.activemq.{name}")

    def factory(self) -> Any:
        # Otherwise the client keeps the acknowledgements of a transaction until its end.
        batch = "&transactionBatchSize=0" * self.step.get("unbatched", 0)
        return factory(self.run.jars, f"tcp://{self.run.broker.host}:{self.port}?useTopologyForLoadBalancing=false"
                                      f"&blockOnNonDurableSend=true&callTimeout={TIMEOUT_SECONDS * 1000}{batch}")

    def connect(self) -> None:
        if transaction := self.step.get("transaction"):
            self.mode = "xa" if transaction.startswith("xa") else "transacted"
        self.held: list[Any] = []
        self.connection = getattr(self.factory(), "createXAConnection" if self.mode == "xa" else "createConnection")(USER, self.password)
        if self.step.get("durable") and not self.step.get("shared"):
            self.connection.setClientID(self.client_id)
        if self.mode == "xa":
            self.session = self.connection.createXASession()
        else:
            self.session = self.connection.createSession(self.mode == "transacted", self.modes[self.mode])

    def destination(self) -> Any:
        return (self.session.createTopic if self.step.get("kind") == "topic" else self.session.createQueue)(self.step["name"])

    def begin(self) -> None:
        if self.mode == "xa":
            self.branch = self.java("artemis.core.transaction.impl.XidImpl")(b"%09d" % next(BRANCHES), 1, self.prefix.encode())
            self.session.getXAResource().start(self.branch, 0)

    def end(self, how: str) -> str | None:
        if not how.startswith("xa"):
            getattr(self.session, how)()
            return None
        resource, branch, self.branch = self.session.getXAResource(), self.branch, None
        resource.end(branch, SUCCESS)
        if how == "xa-rollback":
            resource.rollback(branch)
        elif how != "xa-one-phase" and resource.prepare(branch) == READ_ONLY:
            return "read-only"
        elif how != "xa-prepare":
            resource.commit(branch, how == "xa-one-phase")
        return None

    def decide(self, how: str) -> int:
        """Recovers the history's prepared branches, and commits them or rolls them back. The result is their number."""
        resource = self.session.getXAResource()
        branches = [it for it in resource.recover(START_SCAN) if bytes(it.getGlobalTransactionId()) == self.prefix.encode()]
        for branch in sorted(branches, key=lambda it: bytes(it.getBranchQualifier())):
            if how == "commit":
                resource.commit(branch, False)
            else:
                resource.rollback(branch)
        return len(branches)

    def send(self) -> str | None:
        self.begin()
        producer = self.session.createProducer(self.destination())
        for drawn in self.step["messages"]:
            message = self.message(drawn)
            self.delay(producer, message, drawn.get("delay", 0))
            producer.send(message, 2 if drawn.get("durable", True) else 1, drawn.get("priority", 4), drawn.get("ttl", 0))
        return self.end(self.step["transaction"]) if "transaction" in self.step else None

    def delay(self, producer: Any, _message: Any, delay_ms: int) -> None:
        producer.setDeliveryDelay(delay_ms)

    def message(self, drawn: Step) -> Any:
        if drawn.get("binary"):
            message = self.session.createBytesMessage()
            message.writeBytes(bytes_of(drawn))
        else:
            message = self.session.createTextMessage(text_of(drawn))
        for name, value in text_properties(drawn).items():
            message.setStringProperty(name, value)
        for kind, value in drawn.get("properties", {}).items():
            setter = getattr(message, f"set{'String' if kind == 'null' else kind.title()}Property")
            setter(f"a_{kind}", float(value) if kind in ("float", "double") else value)
        headers = {"correlation": message.setJMSCorrelationID, "type": message.setJMSType,
                   "reply": lambda it: message.setJMSReplyTo(self.session.createQueue(it)),
                   "group": lambda it: message.setStringProperty("JMSXGroupID", it),
                   "sequence": lambda it: message.setIntProperty("JMSXGroupSeq", it)}
        for name in headers.keys() & drawn.keys():
            headers[name](drawn[name])
        return message

    @property
    def subscription(self) -> str:
        return f"{self.prefix}-{SUBSCRIPTION}" if self.step.get("shared") else SUBSCRIPTION

    def subscribe(self) -> None:
        step, session, selector = self.step, self.session, JObject(self.step.get("selector"), JString)
        self.begin()
        if step["do"] == "browse":
            self.consumer = session.createBrowser(self.destination(), selector)
            self.browsed = self.consumer.getEnumeration()
        elif step.get("shared"):
            create = session.createSharedDurableConsumer if step.get("durable") else session.createSharedConsumer
            self.consumer = create(self.destination(), self.subscription, selector)
        elif step.get("durable"):
            self.consumer = session.createDurableSubscriber(self.destination(), self.subscription, selector, False)
        else:
            self.consumer = session.createConsumer(self.destination(), selector)
        self.connection.start()

    def next_message(self) -> Any:
        if self.step["do"] == "browse":
            return self.browsed.nextElement() if self.browsed.hasMoreElements() else None
        return self.consumer.receiveNoWait()

    def receive(self) -> list[Answer]:
        answers: list[Answer] = []
        # Core's `receiveNoWait` waits for the broker's answer without a limit, and Artemis has left one unanswered.
        began, watchdog = time.monotonic(), Timer(3 * TIMEOUT_SECONDS, self.consumer.close)
        watchdog.start()
        try:
            # The limit ends a delivery that repeats for ever.
            while len(answers) < 100 and (message := self.next_message()) is not None:
                answers.append(describe(WORDS, message))
                self.held.append(message)
            if time.monotonic() - began > watchdog.interval:
                raise TimeoutError
        finally:
            watchdog.cancel()
        return answers

    def settle(self, how: str) -> str | None:
        if how in ("all", "last"):
            for message in self.held[-1 if how == "last" else 0:]:
                message.acknowledge()
            self.held = self.held[:-1 if how == "last" else 0]
            return None
        self.held = []
        try:
            return self.end(how)
        finally:
            self.begin()

    def leave(self, unsubscribe: bool) -> None:
        self.consumer.close()
        if self.branch is not None:
            self.end("xa-rollback")
        if unsubscribe:
            self.session.unsubscribe(self.subscription)

    def close(self) -> None:
        # A closed session has no XA resource.
        if self.branch is not None and self.session.getXAResource() is not None:
            with suppress(JException):
                self.end("xa-rollback")
        if self.connection is not None:
            with suppress(JException):
                self.connection.close()


class OpenWire(Core):
    modes = MODES | {"individual": 4}

    def factory(self) -> Any:
        url = f"tcp://{self.run.broker.host}:{self.port}?useInactivityMonitor=false&wireFormat.maxInactivityDuration=0&tcpNoDelay=true"
        made = self.java("ActiveMQXAConnectionFactory" if self.mode == "xa" else "ActiveMQConnectionFactory")(url)
        made.setClientIDPrefix(f"ID:{OPENWIRE_ID}")
        made.setConnectionIDPrefix(f"ID:{OPENWIRE_ID}")
        made.setAlwaysSyncSend(True)
        made.setSendTimeout(TIMEOUT_SECONDS * 1000)
        made.setWatchTopicAdvisories(False)
        # The client's own threads and timers would deliver a message after the round trip.
        made.setAlwaysSessionAsync(False)
        made.getRedeliveryPolicy().setInitialRedeliveryDelay(0)
        made.getRedeliveryPolicy().setRedeliveryDelay(0)
        return made

    def delay(self, _producer: Any, message: Any, delay_ms: int) -> None:
        if delay_ms:
            message.setLongProperty("AMQ_SCHEDULED_DELAY", delay_ms)

    def receive(self) -> list[Answer]:
        self.connection.syncSendPacket(self.java("command.ConnectionControl")(), TIMEOUT_SECONDS * 1000)
        return super().receive()
