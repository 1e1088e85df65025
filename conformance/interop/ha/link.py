# SPDX-License-Identifier: Apache-2.0
"""A client's connection to a broker, whatever its protocol."""

import queue
import socket
import threading

CONNECT_SECONDS = 3
ANSWER_SECONDS = 30  # as long as a Core client waits
HEART_BEAT_SECONDS = 4  # a broker that is silent for longer than this and some grace is given up


class Broken(Exception):
    """There is no connection, or no more; what was sent last may have arrived or not."""


class Link:
    """What the protocols share: the library's threads put answers into a queue, `None` being the connection's end.

    They call `on_message(host, body)` before they acknowledge a message. Messages can arrive before the answer to a connect or
    subscribe, and in a queue they would be lost with a link that breaks then.

    A protocol adds `send(stream, body)`, which returns when the broker has taken responsibility, `subscribe(stream)`, and `close()`.
    """

    def __init__(self, host, port=None, on_message=None):
        """Without a port the library finds a broker that serves by itself."""
        self.host, self.on_message = host, on_message
        self.answers, self.has_ended = queue.Queue(), threading.Event()
        if port is None:
            return
        # The libraries pause after a refusal; whoever has two addresses does not want to.
        try:
            socket.create_connection((host, port), CONNECT_SECONDS).close()
        except OSError as refusal:
            raise Broken(f"{host}:{port}: {refusal}") from refusal

    def left(self):
        """What is there to go on with after `Broken`: a link, or None."""
        self.close()

    def ended(self):
        self.answers.put(None)
        self.has_ended.set()

    def answer(self, seconds=ANSWER_SECONDS):
        """The next answer to something that was asked."""
        try:
            one = self.answers.get(timeout=seconds)
        except queue.Empty as silence:
            raise TimeoutError(f"an answer did not come within {seconds} s") from silence
        if one is None:
            self.answers.put(None)
            raise Broken("the connection ended")
        return one

    def wait_for_end(self, seconds):
        """Raises `Broken` if the connection ends within this time."""
        if self.has_ended.wait(seconds):
            raise Broken("the connection ended")
