# SPDX-License-Identifier: Apache-2.0
"""STOMP 1.2 by stomp.py: receipts for what is sent, an ACK for each message."""

import logging

import stomp

from .link import CONNECT_SECONDS, HEART_BEAT_SECONDS, Broken, Link

PORT = 61613
logging.getLogger("stomp.py").setLevel(logging.CRITICAL)  # a link that breaks under stomp.py is what this is about
logging.disable(logging.ERROR)


class StompLink(Link):
    SENT = {"destination-type": "ANYCAST", "persistent": "true"}

    def __init__(self, host, stream, heart_beats=True, port=PORT, on_message=None):
        super().__init__(host, port, on_message)
        beat = HEART_BEAT_SECONDS * 1000 if heart_beats else 0
        self.numbers = 0
        self.connection = stomp.StompConnection12([(host, port)], reconnect_attempts_max=1, heartbeats=(beat, beat))
        self.connection.set_listener(stream, Inbox(self))
        try:
            self.connection.connect("a", "a", wait=False)
            self.answer(CONNECT_SECONDS)
        except (stomp.exception.StompException, OSError, TimeoutError) as failure:
            self.close()
            raise Broken(str(failure)) from failure

    def post(self, name, stream, body="", **headers):
        """Sends a command without waiting; the answer will be the receipt that is returned."""
        self.numbers += 1
        receipt = str(self.numbers)
        try:
            self.connection.send_frame(name, {"destination": stream, "receipt": receipt, **headers}, body)
        except (stomp.exception.StompException, OSError, AttributeError) as failure:
            raise Broken(str(failure)) from failure
        return receipt

    def command(self, name, stream, body="", **headers):
        receipt = self.post(name, stream, body, **headers)
        try:
            while self.answer() != receipt:
                pass
        except TimeoutError as silence:
            raise Broken(str(silence)) from silence

    def send(self, stream, body):
        self.command("SEND", stream, body, **self.SENT)

    def reserve(self, _stream):
        """A queue keeps what nobody consumes."""

    def subscribe(self, stream):
        self.command("SUBSCRIBE", stream, id="1", ack="client-individual", **{"subscription-type": "ANYCAST"})

    def close(self):
        try:
            self.connection.transport.disconnect_socket()
        except (stomp.exception.StompException, OSError):
            pass


class Inbox(stomp.ConnectionListener):
    def __init__(self, link):
        self.link = link

    def on_connected(self, _frame):
        self.link.answers.put("connected")

    def on_receipt(self, frame):
        self.link.answers.put(frame.headers["receipt-id"])

    def on_message(self, frame):
        self.link.on_message(self.link.host, frame.body)
        try:
            self.link.connection.ack(frame.headers["ack"])
        except (stomp.exception.StompException, OSError):
            self.link.ended()

    def on_error(self, _frame):
        self.link.ended()

    def on_disconnected(self):
        self.link.ended()

    def on_heartbeat_timeout(self):
        self.link.ended()
