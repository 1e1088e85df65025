# SPDX-License-Identifier: Apache-2.0
"""A socket whose end or silence is a result."""

import socket
from contextlib import suppress

# How long a broker may take for an answer.
SECONDS = 5


class Ended(Exception):
    """The broker has closed the connection, or says nothing. The argument tells which."""


class Wire:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), SECONDS)
        self.input = b""

    def send(self, data: bytes) -> None:
        # The next read reports the closed connection.
        with suppress(ConnectionError):
            self.socket.sendall(data)

    def fill(self) -> None:
        try:
            more = self.socket.recv(1 << 16)
        except TimeoutError:
            raise Ended("silence") from None
        except ConnectionError:
            more = b""
        if not more:
            raise Ended("closed")
        self.input += more

    def take(self, count: int) -> bytes:
        while len(self.input) < count:
            self.fill()
        taken, self.input = self.input[:count], self.input[count:]
        return taken

    def until(self, end: bytes) -> bytes:
        while end not in self.input:
            self.fill()
        taken, _, self.input = self.input.partition(end)
        return taken

    def close(self) -> None:
        self.socket.close()
