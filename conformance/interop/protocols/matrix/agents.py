# SPDX-License-Identifier: Apache-2.0
"""The eight clients behind one interface. Those of Python run in this process, the others in a program of their own.

A program reads one JSON request from each line and writes one reply. A request has `op` (a method of `Agent`), `address`, and that
method's other arguments. The reply has `error` if the request failed, and `msg` after `recv`.
"""

import json
import queue
import subprocess
import threading
from abc import ABC, abstractmethod
from collections.abc import Mapping
from pathlib import Path
from typing import Any, ClassVar

from proton import Message, Timeout, int32
from proton.reactor import Selector

from support.broker import PASSWORD, USER, Broker, die_with_parent
from support.maven import JAVA, class_path, sources
from support.paho import Mqtt, user_properties
from support.paths import INTEROP
from support.qpid_proton import Capability, Client, Receiver
from support.stomp_py import Client as Stomp

FOLDER = Path(__file__).parent
REPLY_SECONDS = 60
PROPERTIES = {"p_str": "värde", "p_int": int32(7), "p_long": 1 << 40, "p_bool": True, "p_dbl": 2.5}
MAP = {"s": "värde", "i": int32(42), "l": 1 << 40, "d": 1.5, "b": True, "by": bytes([1, 2, 3])}
# A received message: `body` and each of `props` as [type, value]; `durable`, `corr`, `type` and `redelivered`.
Described = dict[str, Any]


class Unsupported(Exception):
    """The client or its protocol cannot express the request."""


def body_of(kind: str, id: str) -> Any:
    return {"text": f"héllo ✓ {id}", "bytes": bytes(range(256)), "map": MAP}[kind]


def typed(value: Any) -> list[Any]:
    if isinstance(value, bytes | memoryview):
        return ["bytes", bytes(value).hex()]
    for kind in (bool, int, float, str):
        if isinstance(value, kind):
            return [kind.__name__, kind(value)]
    return ["null", None] if value is None else [type(value).__name__, str(value)]


def typed_body(body: object) -> list[Any]:
    if isinstance(body, dict):
        return ["map", {str(name): typed(value) for name, value in body.items()}]
    return ["text", body] if isinstance(body, str) else typed(body)


def describe(body: object, properties: Mapping[str, object], **headers: object) -> Described:
    return {"body": typed_body(body), "props": {name: typed(value) for name, value in properties.items() if name.startswith("p_")}, **headers}


def as_texts(id: str) -> dict[str, str]:
    """The properties for a protocol that has only strings."""
    return {name: value if isinstance(value, str) else json.dumps(value) for name, value in (PROPERTIES | {"p_id": id}).items()}


def unsupported_if(condition: object) -> None:
    if condition:
        raise Unsupported


class Agent(ABC):
    """`domain` is `queue` or `topic`. An agent has at most one subscription to an address."""

    @abstractmethod
    def send(self, address: str, domain: str, kind: str, id: str, tx: str | None = None) -> None:
        """`tx`: in a transaction that ends by `commit` or `rollback`."""

    @abstractmethod
    def sub(self, address: str, domain: str, selector: str | None = None, tx: str | None = None) -> None:
        """With any `tx`, messages are acknowledged in a transaction."""

    @abstractmethod
    def recv(self, address: str, timeout_ms: int) -> Described | None: ...

    def end(self, address: str, tx: str) -> None:
        """Ends the transaction of a subscription by `commit` or `rollback`."""
        raise Unsupported

    @abstractmethod
    def unsub(self, address: str) -> None:
        """Does nothing if there is no subscription."""

    @abstractmethod
    def close(self) -> None: ...


class Program(Agent):
    def __init__(self, command: list[str], broker: Broker, acceptor: str) -> None:
        self.process = subprocess.Popen([*command, broker.host, str(broker.port(acceptor)), USER, PASSWORD], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, encoding="utf-8", preexec_fn=die_with_parent)

    def call(self, op: str, address: str, **arguments: object) -> Any:
        assert self.process.stdin and self.process.stdout
        limit = threading.Timer(REPLY_SECONDS, self.process.kill)
        limit.start()
        try:
            print(json.dumps({"op": op, "address": address, **arguments}), file=self.process.stdin, flush=True)
            line = self.process.stdout.readline()
        finally:
            limit.cancel()
        assert line, f"the agent ended, or did not answer {op} within {REPLY_SECONDS} s"
        reply = json.loads(line)
        unsupported_if(reply.get("error", "").startswith("unsupported"))
        assert "error" not in reply, f"{op}: {reply['error']}"
        return reply.get("msg")

    def send(self, address: str, domain: str, kind: str, id: str, tx: str | None = None) -> None:
        self.call("send", address, domain=domain, kind=kind, id=id, tx=tx)

    def sub(self, address: str, domain: str, selector: str | None = None, tx: str | None = None) -> None:
        self.call("sub", address, domain=domain, selector=selector, tx=tx)

    def recv(self, address: str, timeout_ms: int) -> Described | None:
        message: Described | None = self.call("recv", address, timeout_ms=timeout_ms)
        return message

    def end(self, address: str, tx: str) -> None:
        self.call("end", address, tx=tx)

    def unsub(self, address: str) -> None:
        self.call("unsub", address)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()


class Proton(Agent):
    def __init__(self, broker: Broker) -> None:
        self.client = Client(broker)
        self.receivers: dict[str, Receiver] = {}

    def send(self, address: str, domain: str, kind: str, id: str, tx: str | None = None) -> None:
        unsupported_if(tx)
        message = Message(body_of(kind, id), durable=True, correlation_id=f"corr-{id}", subject=f"kind-{kind}", inferred=kind == "bytes",
                          properties=PROPERTIES | {"p_id": id})
        self.client.send(address, message, options=[Capability(domain)])

    def sub(self, address: str, domain: str, selector: str | None = None, tx: str | None = None) -> None:
        unsupported_if(tx)
        self.receivers[address] = self.client.receiver(address, Capability(domain), *[Selector(selector)] if selector else [], credit=10)

    def recv(self, address: str, timeout_ms: int) -> Described | None:
        receiver = self.receivers[address]
        try:
            self.client.blocking.wait(lambda: bool(receiver.link.queued), timeout_ms / 1000)
        except Timeout:
            return None
        message = receiver.accept().message
        correlation = None if message.correlation_id is None else str(message.correlation_id)
        return describe(message.body, message.properties or {}, durable=message.durable, corr=correlation, type=message.subject,
                        redelivered=message.delivery_count > 0)

    def unsub(self, address: str) -> None:
        if receiver := self.receivers.pop(address, None):
            receiver.close()

    def close(self) -> None:
        self.client.blocking.close()


class StompPy(Agent):
    """A body with `content-length` is bytes. The agent has one subscription at a time."""

    ROUTING: ClassVar = {"queue": "ANYCAST", "topic": "MULTICAST"}

    def __init__(self, broker: Broker) -> None:
        self.client = Stomp(broker.port("stomp"))
        self.subscribed: str | None = None
        self.transaction: str | None = None  # of the subscription

    def begin(self) -> str:
        transaction: str = self.client.receipt()
        self.client.begin(transaction)
        return transaction

    def conclude(self, transaction: str, tx: str) -> None:
        (self.client.commit if tx == "commit" else self.client.abort)(transaction)

    def send(self, address: str, domain: str, kind: str, id: str, tx: str | None = None) -> None:
        unsupported_if(kind == "map")
        headers = as_texts(id) | {"persistent": "true", "correlation-id": f"corr-{id}", "type": f"kind-{kind}"}
        self.client.connection.auto_content_length = kind == "bytes"
        transaction = self.begin() if tx else None
        self.client.send(address, body_of(kind, id), transaction, self.ROUTING[domain], **headers)
        if transaction and tx:
            self.conclude(transaction, tx)

    def sub(self, address: str, domain: str, selector: str | None = None, tx: str | None = None) -> None:
        self.subscribed, self.transaction = address, self.begin() if tx else None
        self.client.subscribe(address, address, "client-individual", self.ROUTING[domain], **{"selector": selector} if selector else {})

    def recv(self, address: str, timeout_ms: int) -> Described | None:
        try:
            frame = self.client.message(timeout_ms / 1000)
        except queue.Empty:
            return None
        headers = frame.headers
        assert headers["subscription"] == address, headers
        self.client.settle(frame, transaction=self.transaction)
        return describe(frame.body if "content-length" in headers else frame.body.decode(), headers, type=headers.get("type"),
                        durable=headers.get("persistent") == "true", corr=headers.get("correlation-id"),
                        redelivered=headers.get("redelivered") == "true")

    def end(self, address: str, tx: str) -> None:
        assert self.transaction
        self.conclude(self.transaction, tx)
        if tx == "rollback":
            # STOMP redelivers only to a new subscription.
            self.unsub(address)
            self.sub(address, "queue", tx="begin")

    def unsub(self, address: str) -> None:
        if self.subscribed == address:
            self.subscribed = None
            self.client.unsubscribe(address)
            while not self.client.inbox.messages.empty():
                self.client.inbox.messages.get()

    def close(self) -> None:
        self.client.close()


class Paho(Agent):
    """MQTT 5 with QoS 1. The agent has one subscription at a time."""

    def __init__(self, broker: Broker) -> None:
        self.client = Mqtt(broker.port("mqtt"), "matrix")

    def send(self, address: str, domain: str, kind: str, id: str, tx: str | None = None) -> None:
        unsupported_if(tx or domain == "queue" or kind == "map")
        form: dict[str, Any] = {"PayloadFormatIndicator": 1, "ContentType": "text/plain"} if kind == "text" else {"PayloadFormatIndicator": 0}
        self.client.publish(address.replace(".", "/"), body_of(kind, id), 1, CorrelationData=f"corr-{id}".encode(),
                            UserProperty=list(as_texts(id).items()), **form)

    def sub(self, address: str, domain: str, selector: str | None = None, tx: str | None = None) -> None:
        unsupported_if(tx or domain == "queue" or selector)
        assert self.client.subscribe(address.replace(".", "/"), 1) == 1

    def recv(self, address: str, timeout_ms: int) -> Described | None:
        try:
            message = self.client.message(timeout_ms / 1000)
        except queue.Empty:
            return None
        assert message.topic == address.replace(".", "/")
        is_text = getattr(message.properties, "PayloadFormatIndicator", 0) == 1
        correlation = getattr(message.properties, "CorrelationData", None)
        return describe(message.payload.decode() if is_text else message.payload, dict(user_properties(message)), durable=message.qos == 1,
                        corr=correlation.decode("utf-8", "replace") if correlation else None, type=None, redelivered=bool(message.dup))

    def unsub(self, address: str) -> None:
        self.client.unsubscribe(address.replace(".", "/"))

    def close(self) -> None:
        self.client.close()


def start(name: str, broker: Broker, scratch: Path) -> Agent:
    """Builds the agent if it is a program, and connects it."""
    if name == "goamqp":
        # The module of go-amqp's scenarios provides the library.
        build = ["go", "build", "-mod=readonly", "-o", str(scratch / "agent"), str(FOLDER / "agent.go")]
        subprocess.run(build, cwd=INTEROP / "protocols" / "amqp" / "go_amqp", check=True, timeout=600)
        return Program([str(scratch / "agent")], broker, "amqp")
    if name == "rhea":
        return Program(["node", str(FOLDER / "agent.js")], broker, "amqp")
    if protocol := {"core": "core", "amqpjms": "amqp", "openwire": "openwire"}.get(name):
        java = [*JAVA, "-Xmx128m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", class_path("agent", "matrix", sources("matrix"))]
        return Program([*java, "hind.interop.Agent", protocol], broker, "amqp" if protocol == "amqp" else "core")
    return Proton(broker) if name == "proton" else StompPy(broker) if name == "stomp" else Paho(broker)
