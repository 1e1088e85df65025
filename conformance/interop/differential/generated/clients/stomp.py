# SPDX-License-Identifier: Apache-2.0
"""STOMP 1.2 on a bare socket."""

from contextlib import suppress
from typing import Any

from differential.generated.clients.client import SUBSCRIPTION, TIMEOUT_SECONDS, WORDS, Client, Refused, bytes_of, text_properties
from differential.generated.history import Step
from differential.messages.cell import now_ms
from differential.messages.stomp import describe, frame
from differential.part import Answer
from support.raw_stomp import RawStomp, login

ESCAPES = str.maketrans({"\\": "\\\\", ":": "\\c", "\n": "\\n"})
HEADERS = {"priority": "priority", "delay": "AMQ_SCHEDULED_DELAY", "group": "JMSXGroupID", "correlation": "correlation-id", "type": "type",
           "reply": "reply-to"}


class Stomp(Client):
    def connect(self) -> None:
        self.arrived: list[Answer] = []
        self.held: list[str] = []
        self.wire = RawStomp(self.port, TIMEOUT_SECONDS)
        self.wire.send(login(*[f"client-id:{self.client_id}"] * ("anonymous" not in self.step), password=self.password))
        self.expect("CONNECTED")

    def expect(self, command: str) -> None:
        while (received := self.wire.frame()) is not None and received.command == "MESSAGE":
            self.held.append(received.headers.get("ack", ""))
            self.arrived.append(describe(WORDS, received))
        if received is None or received.command != command:
            self.wire.close()
            raise Refused(received.command if received else "disconnected")

    def request(self, command: str, headers: dict[str, Any], body: bytes = b"") -> None:
        escaped: dict[str, object] = {name: str(value).translate(ESCAPES) for name, value in headers.items() if value is not None}
        with suppress(ConnectionError):
            self.wire.send(frame(command, escaped | {"receipt": "done"}, body))
        self.expect("RECEIPT")

    @property
    def routing_type(self) -> str | None:
        return {"queue": "ANYCAST", "topic": "MULTICAST"}.get(self.step.get("kind", ""))

    def send(self) -> None:
        transaction = {"transaction": f"{self.prefix}-t"} if "transaction" in self.step else {}
        if transaction:
            self.request("BEGIN", transaction)
        for message in self.step["messages"]:
            destination = {"destination": self.step["name"], "destination-type": self.routing_type}
            self.request("SEND", destination | transaction | headers_of(message), bytes_of(message))
        if transaction:
            self.request("COMMIT" if self.step["transaction"] == "commit" else "ABORT", transaction)

    def subscribe(self) -> None:
        self.request("SUBSCRIBE", {
            "id": "s", "destination": self.step["name"], "subscription-type": self.routing_type, "selector": self.step.get("selector"),
            "ack": "client-individual" if self.mode == "individual" else self.mode,
            "durable-subscription-name": SUBSCRIPTION if self.step.get("durable") or self.step.get("named") else None})

    def receive(self) -> list[Answer]:
        # An empty transaction is the only request without an effect.
        with suppress(ConnectionError):
            self.wire.send(frame("BEGIN", {"transaction": self.client_id}))
        self.request("ABORT", {"transaction": self.client_id})
        arrived, self.arrived = self.arrived, []
        return arrived

    def settle(self, how: str) -> None:
        first = 0 if how == "all" else -1
        chosen, self.held = self.held[first:], self.held[:0 if self.mode == "client" else first]
        for delivery in chosen:
            self.request("NACK" if how == "fail" else "ACK", {"id": delivery})

    def leave(self, unsubscribe: bool) -> None:
        self.request("UNSUBSCRIBE", {"id": "s", "durable-subscription-name": SUBSCRIPTION if unsubscribe else None})

    def close(self) -> None:
        with suppress(OSError, Refused):
            self.request("DISCONNECT", {})
        self.wire.close()


def headers_of(message: Step) -> dict[str, Any]:
    return {name: message.get(member) for member, name in HEADERS.items()} | text_properties(message) | {
        "persistent": str(message.get("durable", True)).lower(), "expires": now_ms() + message["ttl"] if "ttl" in message else None,
        "a_string": message.get("properties", {}).get("string"), "content-length": len(bytes_of(message)) if "binary" in message else None}
