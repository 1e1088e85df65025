# SPDX-License-Identifier: Apache-2.0
"""stomp.py with its answers in queues, so that a test reads as a sequence of commands."""

import contextlib
import itertools
import json
import queue
import ssl
from collections.abc import Mapping
from typing import Any, Self

import stomp
from stomp.adapter.ws import WSStompConnection
from stomp.utils import Frame

from support.broker import PASSWORD, USER

VERSIONS = {"1.0": stomp.StompConnection10, "1.1": stomp.StompConnection11, "1.2": stomp.StompConnection12}


class Refused(Exception):
    """The broker answered with an ERROR frame."""


class Broken(Exception):
    """The connection has ended."""


class Inbox(stomp.ConnectionListener):  # type: ignore[misc]
    """Sorts what arrives; an ERROR wakes whoever waits."""

    def __init__(self) -> None:
        self.messages: queue.Queue[Frame | None] = queue.Queue()
        self.receipts: queue.Queue[str | None] = queue.Queue()
        self.errors: queue.Queue[Frame | str] = queue.Queue()
        self.heart_beats = 0
        self.disconnected = False

    def on_message(self, frame: Frame) -> None:
        self.messages.put(frame)

    def on_receipt(self, frame: Frame) -> None:
        self.receipts.put(frame.headers["receipt-id"])

    def on_error(self, frame: Frame) -> None:
        self.errors.put(frame)
        self.receipts.put(None)
        self.messages.put(None)

    def on_heartbeat(self) -> None:
        self.heart_beats += 1

    def on_heartbeat_timeout(self) -> None:
        self.errors.put("heart-beat timeout")

    def on_disconnected(self) -> None:
        self.disconnected = True


def notice_end_of_tls(transport: Any) -> None:
    """stomp.py 9.0.0 takes the end of a TLS connection for a lack of data, and reads again for ever. In its blocking mode it notices the end."""
    def receive() -> bytes:
        try:
            data = bytes(transport.socket.recv(1 << 16))
        except ssl.SSLWantReadError, ssl.SSLWantWriteError:
            raise
        except OSError:
            data = b""
        if not data:
            transport.blocking = True
        return data

    transport.receive = receive


class Client:
    """One connection of stomp.py that waits for a receipt after each command."""

    def __init__(self, port: int, version: str = "1.2", heart_beats: tuple[int, int] = (0, 0), websocket: bool = False,
                 login: str | None = USER, passcode: str | None = PASSWORD, tls: Mapping[str, Any] | None = None, host: str = "127.0.0.1",
                 listener: stomp.ConnectionListener | None = None, wait: bool = True, **headers: Any) -> None:
        """`tls` has stomp.py's `ca_certs`, `cert_file` and `key_file`. A `listener` gets all frames instead of the inbox: use `post` with it."""
        address = [(host, port)]
        options: dict[str, Any] = {"reconnect_attempts_max": 1}
        if version != "1.0":
            options["heartbeats"] = heart_beats
        if websocket:
            self.connection = WSStompConnection(address, ws_path="/stomp", **options)
        else:
            self.connection = VERSIONS[version](address, auto_decode=False, **options)
        if tls is not None:
            self.connection.set_ssl(address, verify="ca_certs" in tls, **tls)
            if not websocket:
                notice_end_of_tls(self.connection.transport)
        self.version = version
        self.inbox = Inbox()
        self.numbers = itertools.count(1)
        self.connection.set_listener("inbox", listener or self.inbox)
        self.connection.connect(login, passcode, wait=wait, headers=headers)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """DISCONNECT, and wait for its receipt so that what the broker undoes for us is undone.

        After an ERROR the broker closes the connection, which stomp.py may notice only as it writes."""
        if self.connection.is_connected():
            with contextlib.suppress(stomp.exception.StompException, OSError):
                self.connection.disconnect(receipt="bye")

    def drop(self) -> None:
        """Ends the connection without DISCONNECT."""
        with contextlib.suppress(stomp.exception.StompException, OSError):
            self.connection.transport.disconnect_socket()

    def post(self, command: str, headers: Mapping[str, str], body: str | bytes = "") -> None:
        """Sends a frame and waits for nothing."""
        try:
            self.connection.send_frame(command, headers, body)
        # stomp.py's receiver thread sets the socket to None when the broker dies, also in the middle of a send.
        except (stomp.exception.StompException, OSError, AttributeError) as failure:
            raise Broken(str(failure)) from failure

    def receipt(self) -> str:
        return f"r{next(self.numbers)}"

    def wait(self, receipt: str, seconds: float = 10) -> None:
        """Waits for this receipt; an ERROR instead is raised."""
        while True:
            arrived = self.inbox.receipts.get(timeout=seconds)
            if arrived is None:
                raise Refused(describe(self.inbox.errors.get_nowait()))
            if arrived == receipt:
                return

    def send(self, destination: str, body: str | bytes, transaction: str | None = None, routing: str = "ANYCAST", **headers: Any) -> None:
        headers = {name.replace("__", "-"): value for name, value in headers.items()}
        receipt = self.receipt()
        headers |= {"destination-type": routing, "receipt": receipt}
        if transaction:
            headers["transaction"] = transaction
        self.connection.send(destination, body, headers=headers)
        self.wait(receipt)

    def subscribe(self, destination: str, identity: str = "1", ack: str = "client-individual", routing: str = "ANYCAST",
                  **headers: Any) -> None:
        headers = {name.replace("__", "-"): value for name, value in headers.items()}
        receipt = self.receipt()
        headers |= {"subscription-type": routing, "receipt": receipt}
        self.connection.subscribe(destination, id=identity, ack=ack, headers=headers)
        self.wait(receipt)

    def unsubscribe(self, identity: str = "1", **headers: Any) -> None:
        headers = {name.replace("__", "-"): value for name, value in headers.items()}
        receipt = self.receipt()
        self.connection.unsubscribe(id=identity, headers=headers | {"receipt": receipt})
        self.wait(receipt)

    def message(self, seconds: float = 10) -> Frame:
        """The next message; raises `queue.Empty` when none comes."""
        frame = self.inbox.messages.get(timeout=seconds)
        if frame is None:
            raise Refused(describe(self.inbox.errors.get_nowait()))
        return frame

    def bodies(self, count: int) -> list[str]:
        return [text(self.message()) for _ in range(count)]

    def settle(self, frame: Frame, positive: bool = True, transaction: str | None = None) -> None:
        """ACK or NACK as this version names a message, with a receipt."""
        receipt = self.receipt()
        if self.version == "1.2":
            headers = {"id": frame.headers["ack"]}
        else:
            headers = {"message-id": frame.headers["message-id"]}
            if self.version == "1.1":
                headers["subscription"] = frame.headers["subscription"]
        if transaction:
            headers["transaction"] = transaction
        self.connection.send_frame("ACK" if positive else "NACK", headers | {"receipt": receipt})
        self.wait(receipt)

    def begin(self, transaction: str) -> None:
        self.conclude("BEGIN", transaction)

    def commit(self, transaction: str) -> None:
        self.conclude("COMMIT", transaction)

    def abort(self, transaction: str) -> None:
        self.conclude("ABORT", transaction)

    def conclude(self, command: str, transaction: str) -> None:
        receipt = self.receipt()
        self.connection.send_frame(command, {"transaction": transaction, "receipt": receipt})
        self.wait(receipt)


def text(frame: Frame) -> str:
    body: str | bytes = frame.body
    return body if isinstance(body, str) else body.decode()


def describe(error: Frame | str) -> str:
    return error if isinstance(error, str) else f"{error.headers} {error.body!r}"


def over_stomp(client: Client, resource: str, **asked: Any) -> tuple[bool, Any]:
    """The answer to a management request, which needs a subscription to `answers`: its success and result."""
    client.send("activemq.management", json.dumps(asked.pop("parameters", [])), reply__to="answers", _AMQ_ResourceName=resource,
                correlation__id=resource, **asked)
    frame = client.message()
    assert frame.headers.get("correlation-id") == resource, frame.headers
    body = text(frame)
    return frame.headers["_AMQ_OperationSucceeded"] == "true", json.loads(body)[0] if body else None
