# SPDX-License-Identifier: Apache-2.0
"""STOMP 1.2 by stomp.py: receipts for what is sent, an ACK for each message."""

import logging
from typing import Any, ClassVar

import stomp

from ha.link import CONNECT_SECONDS, HEART_BEAT_SECONDS, Broken, Link, OnMessage
from support import stomp_py

PORT = 61613
logging.getLogger("stomp.py").setLevel(logging.CRITICAL)  # a link that breaks under stomp.py is what this is about
logging.disable(logging.ERROR)


class StompLink(Link):
    SENT: ClassVar = {"destination-type": "ANYCAST", "persistent": "true"}

    def __init__(self, host: str, stream: str, heart_beats: bool = True, port: int = PORT, on_message: OnMessage | None = None) -> None:
        super().__init__(host, port, on_message)
        beat = HEART_BEAT_SECONDS * 1000 if heart_beats else 0
        self.client: Any = None
        try:
            self.client = stomp_py.Client(port, heart_beats=(beat, beat), host=host, listener=Inbox(self), wait=False)
            self.answer(CONNECT_SECONDS)
        except (stomp.exception.StompException, OSError, TimeoutError) as failure:
            self.close()
            raise Broken(str(failure)) from failure

    def post(self, name: str, stream: str, body: str = "", **headers: str) -> str:
        """Sends a command without waiting; the answer will be the receipt that is returned."""
        receipt: str = self.client.receipt()
        try:
            self.client.post(name, {"destination": stream, "receipt": receipt, **headers}, body)
        except stomp_py.Broken as failure:
            raise Broken(str(failure)) from failure
        return receipt

    def command(self, name: str, stream: str, body: str = "", **headers: str) -> None:
        receipt = self.post(name, stream, body, **headers)
        try:
            while self.answer() != receipt:
                pass
        except TimeoutError as silence:
            raise Broken(str(silence)) from silence

    def send(self, stream: str, body: str) -> None:
        self.command("SEND", stream, body, **self.SENT)

    def arrived(self, frame: Any) -> None:
        self.on_message(self.host, stomp_py.text(frame))

    def subscribe(self, stream: str) -> None:
        self.command("SUBSCRIBE", stream, id="1", ack="client-individual", **{"subscription-type": "ANYCAST"})

    def close(self) -> None:
        if self.client:
            self.client.drop()


class Inbox(stomp.ConnectionListener):  # type: ignore[misc]
    def __init__(self, link: StompLink) -> None:
        self.link = link

    def on_connected(self, _frame: Any) -> None:
        self.link.answers.put("connected")

    def on_receipt(self, frame: Any) -> None:
        self.link.answers.put(frame.headers["receipt-id"])

    def on_message(self, frame: Any) -> None:
        self.link.arrived(frame)
        try:
            self.link.client.connection.ack(frame.headers["ack"])
        except (stomp.exception.StompException, OSError):
            self.link.ended()

    def on_error(self, _frame: Any) -> None:
        self.link.ended()

    def on_disconnected(self) -> None:
        self.link.ended()

    def on_heartbeat_timeout(self) -> None:
        self.link.ended()
