# SPDX-License-Identifier: Apache-2.0
"""The requests by which the upgrade tests and the golden data get cluster state and large transactions into a store."""

import json
import uuid
from contextlib import closing
from typing import Any

from support import raw_core
from support.broker import PASSWORD, USER, wait_until
from support.raw_mqtt import PUBACK, PUBLISH, RawMqtt
from support.raw_stomp import RawStomp, encode

SECONDS = 60
# A transaction is stored in parts if its messages may reach more than 4,096 queues in all, and a part covers 2,048.
WIDTH = 128
MESSAGES_PER_PART = 2048 // WIDTH


class Stomp(RawStomp):
    """A connection whose commands wait for their receipts."""

    def __init__(self, port: int) -> None:
        super().__init__(port, SECONDS)
        self.port = port
        self.connect()
        self.messages: list[tuple[dict[str, str], bytes]] = []
        self.answers = ""

    def command(self, name: str, headers: dict[str, str], body: str = "") -> None:
        lines = "".join(f"{header}:{value}\n" for header, value in headers.items())
        self.send(f"{name}\n{lines}receipt:1\n\n{body}\0")
        while (frame := self.frame()) and frame.command == "MESSAGE":
            self.messages.append(frame[1:])
        assert frame and frame.command == "RECEIPT", frame

    def put(self, queue: str, body: str, headers: dict[str, str] | None = None) -> None:
        self.command("SEND", {"destination": queue, "destination-type": "ANYCAST", "persistent": "true"} | (headers or {}), body)

    def subscribe(self, queue: str, ack: str = "client-individual") -> None:
        self.command("SUBSCRIBE", {"id": queue, "destination": queue, "subscription-type": "ANYCAST", "ack": ack})

    def message(self) -> tuple[dict[str, str], bytes]:
        return self.messages.pop(0) if self.messages else self.expect("MESSAGE")[1:]

    def manage(self, resource: str, operation: str, *parameters: object) -> Any:
        if not self.answers:
            # A cluster would spread the answers over all queues of one name.
            self.answers = f"answers.{uuid.uuid4().hex[:8]}"
            self.subscribe(self.answers, "auto")
        request = {"destination": "activemq.management", "reply-to": self.answers}
        self.command("SEND", request | {"_AMQ_ResourceName": resource, "_AMQ_OperationName": operation}, json.dumps(parameters))
        headers, body = self.message()
        assert headers["_AMQ_OperationSucceeded"] == "true", (operation, body)
        return json.loads(body)[0] if body else None

    def create_queue(self, name: str, **options: object) -> None:
        self.manage("broker", "createQueue", json.dumps({"name": name, "routing-type": "ANYCAST", "durable": True} | options))

    def create_subscription(self, name: str, address: str, **options: object) -> None:
        self.create_queue(name, **{"address": address, "routing-type": "MULTICAST"} | options)

    def count(self, queue: str) -> int:
        return int(self.manage(f"queue.{queue}", "getMessageCount"))

    def wait_for_binding(self, address: str, name: str, is_bound: bool = True) -> None:
        """Waits until this node knows, or has forgotten, another node's queue on an address that exists here."""
        def is_known() -> bool:
            return any(name in it for it in self.manage(f"address.{address}", "getRemoteQueueNames"))
        wait_until(lambda: is_known() == is_bound, SECONDS, f"the binding of {name}", pause=0.05)

    def create_bridge(self, name: str) -> None:
        """Stores a connector and a bridge of this name. Nothing listens at the connector's port."""
        self.create_queue(name)
        self.manage("broker", "addConnector", name, "tcp://127.0.0.1:1")
        bridge = {"name": name, "queue-name": name, "static-connectors": [name], "retry-interval": 600_000}
        self.manage("broker", "createBridge", json.dumps(bridge))

    def create_wide_address(self, address: str) -> None:
        """An address on which few messages make a large transaction. Only the queue of its own name takes them."""
        self.create_subscription(address, address)
        for number in range(1, WIDTH):
            self.create_subscription(f"{address}.{number}", address, **{"durable": False, "filter-string": "never = 1"})

    def begin_large_commit(self, address: str, parts: int) -> list[str]:
        """Sends a transaction and its COMMIT, whose receipt is the next frame. Returns the bodies."""
        bodies = [uuid.uuid4().hex for _ in range(parts * MESSAGES_PER_PART)]
        headers = [f"destination:{address}", "destination-type:MULTICAST", "persistent:true", "transaction:t"]
        self.command("BEGIN", {"transaction": "t"})
        self.send(b"".join(encode("SEND", *headers, body=body.encode()) for body in bodies))
        self.send(encode("COMMIT", "transaction:t", "receipt:commit"))
        return bodies

    def read_stream(self, stream: str, count: int) -> list[dict[str, str]]:
        """Reads and acknowledges some messages of a stream on a connection of its own. Returns their headers."""
        with Stomp(self.port) as reader:
            reader.subscribe(stream)
            taken = [reader.message()[0] for _ in range(count)]
            for headers in taken:
                reader.command("ACK", {"id": headers["ack"]})
            reader.command("UNSUBSCRIBE", {"id": stream})
        return taken

    def take_all(self, address: str, queue: str) -> list[str]:
        """Consumes the messages that a subscription holds now."""
        count = self.count(queue)
        self.command("SUBSCRIBE", {"id": queue, "destination": f"{address}::{queue}", "subscription-type": "MULTICAST", "ack": "auto"})
        bodies = [self.message()[1].decode() for _ in range(count)]
        self.command("UNSUBSCRIBE", {"id": queue})
        return bodies


def xid(name: str) -> bytes:
    return raw_core.xid(7, name.encode(), b"branch")


def prepare_large_branch(port: int, name: str, address: str, takes_from: str | None = None) -> list[str]:
    """Prepares an XA branch of three parts that sends to a wide address. Returns the bodies."""
    bodies = [f"{name} {number}" for number in range(2 * MESSAGES_PER_PART + 1)]
    with closing(raw_core.XaSession(port, USER, PASSWORD)) as session:
        session.start(xid(name))
        for body in bodies:
            session.send(address, body)
        if takes_from:
            session.consume_one(takes_from)
        session.prepare(xid(name))
    return bodies


def commit_branch(port: int, name: str) -> None:
    with closing(raw_core.XaSession(port, USER, PASSWORD)) as session:
        session.commit(xid(name))


def retain(port: int, topic: str, payload: str) -> None:
    """Sets the retained message of a topic; an empty payload deletes it."""
    with RawMqtt(port, 4, SECONDS) as client:
        client.connect(uuid.uuid4().hex[:16])
        client.publish(topic, payload, retain=True)
        client.expect(PUBACK)


def is_retained(port: int, topic: str) -> bool:
    with RawMqtt(port, 4, SECONDS) as client:
        name = uuid.uuid4().hex[:16]
        client.connect(name)
        client.subscribe(topic, 0)
        # The retained message precedes anything that is published later.
        client.publish(topic, name, 0)
        return bool(client.expect(PUBLISH).payload != name.encode())
