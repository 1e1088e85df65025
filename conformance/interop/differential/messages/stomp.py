# SPDX-License-Identifier: Apache-2.0
"""STOMP 1.2 on a bare socket."""

from contextlib import suppress

from differential.messages.cell import WAIT_SECONDS, Cell, now_ms
from differential.part import Answer, Run
from support.raw_stomp import Frame, RawStomp

BODIES = ("text", "bytes", "bare")


class Stomp:
    def __init__(self, run: Run) -> None:
        self.run, self.connection = run, connect(run)

    def send(self, cell: Cell) -> None:
        headers: dict[str, object] = {"destination": cell.source, "destination-type": routing_type(cell), "receipt": "sent"}
        if cell.body != "bare":
            headers |= {"persistent": "true", "priority": 6, "expires": now_ms() + cell.ttl_ms, "correlation-id": "order-7",
                        "type": "invoice", "reply-to": "replies", "JMSXGroupID": "group", "string": "grün"}
        if cell.delay_ms:
            headers["AMQ_SCHEDULED_DELAY"] = cell.delay_ms
        if cell.body == "bytes":
            headers |= {"content-type": "image/png", "content-length": len(cell.binary)}
        self.connection.send(frame("SEND", headers, cell.binary if cell.body == "bytes" else cell.text.encode()))
        self.connection.expect("RECEIPT")

    def subscribe(self, cell: Cell) -> Subscriber:
        return Subscriber(self.run, cell)

    def close(self) -> None:
        disconnect(self.connection)


class Subscriber:
    def __init__(self, run: Run, cell: Cell) -> None:
        self.cell, self.connection = cell, connect(run)
        headers = {"destination": cell.target, "subscription-type": routing_type(cell), "id": "s", "receipt": "subscribed"}
        self.connection.send(frame("SUBSCRIBE", dict(headers)))
        self.connection.expect("RECEIPT")

    def receive(self, seconds: int) -> Answer:
        try:
            received = self.connection.frame(seconds)
        except TimeoutError:
            return {"failure": "no message"}
        if received is None:
            return {"failure": "the connection is closed"}
        return describe(self.cell, received)

    def close(self) -> None:
        disconnect(self.connection)


def describe(cell: Cell, received: Frame) -> Answer:
    command, headers, body = received
    if command != "MESSAGE":
        return {"failure": command}
    # The length says only whether the body is binary; the frame could not have been read with a wrong one.
    kind = "with content-length" if headers.pop("content-length", None) else "without content-length"
    return {f"header {name}": value for name, value in headers.items()} | {"kind": kind, "body": cell.describe(body)}


def connect(run: Run) -> RawStomp:
    connection = RawStomp(run.broker.port("stomp"), WAIT_SECONDS)
    connection.connect()
    return connection


def disconnect(connection: RawStomp) -> None:
    with suppress(OSError):
        connection.send(frame("DISCONNECT", {}))
    connection.close()


def routing_type(cell: Cell) -> str:
    return "MULTICAST" if cell.is_topic else "ANYCAST"


def frame(command: str, headers: dict[str, object], body: bytes = b"") -> bytes:
    lines = "".join(f"{name}:{value}\n" for name, value in headers.items())
    return f"{command}\n{lines}\n".encode() + body + b"\0"
