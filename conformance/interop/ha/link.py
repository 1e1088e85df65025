# SPDX-License-Identifier: Apache-2.0
"""A client's connection to a broker, whatever its protocol."""

import queue
import socket
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable
from typing import Any, Self

CONNECT_SECONDS = 3
PAUSE_SECONDS = 0.02  # between rounds in which no address served
ANSWER_SECONDS = 30  # as long as a Core client waits
HEART_BEAT_SECONDS = 4  # a broker that is silent for longer than this and some grace is given up

# Takes the broker's address and the body.
OnMessage = Callable[[str, str], None]


class Broken(Exception):
    """There is no connection, or no more; what was sent last may have arrived or not."""


class Link(ABC):
    """What the protocols share: the library's threads put answers into a queue, `None` being the connection's end.

    They call `on_message(host, body)` before they acknowledge a message. Messages can arrive before the answer to a connect or
    subscribe, and in a queue they would be lost with a link that breaks then.
    """

    def __init__(self, host: str, port: int | None = None, on_message: OnMessage | None = None) -> None:
        """Without a port the library finds a broker that serves by itself."""
        self.host, self.on_message = host, on_message or (lambda _host, _body: None)
        self.answers, self.has_ended = queue.Queue[Any](), threading.Event()
        if port is None:
            return
        # The libraries pause after a refusal; whoever has two addresses does not want to.
        try:
            socket.create_connection((host, port), CONNECT_SECONDS).close()
        except OSError as refusal:
            raise Broken(f"{host}:{port}: {refusal}") from refusal

    @abstractmethod
    def send(self, stream: str, body: str) -> None:
        """Returns when the broker has taken responsibility."""

    def reserve(self, stream: str) -> None:  # noqa: B027 - a queue keeps what nobody consumes
        """Makes the broker keep the stream until a consumer comes."""

    @abstractmethod
    def subscribe(self, stream: str) -> None: ...

    @abstractmethod
    def close(self) -> None: ...

    def left(self) -> Self | None:
        """What is there to go on with after `Broken`: a link, or None."""
        self.close()
        return None

    def ended(self) -> None:
        self.answers.put(None)
        self.has_ended.set()

    def answer(self, seconds: float = ANSWER_SECONDS) -> Any:
        """The next answer to something that was asked."""
        try:
            one = self.answers.get(timeout=seconds)
        except queue.Empty as silence:
            raise TimeoutError(f"an answer did not come within {seconds} s") from silence
        if one is None:
            self.answers.put(None)
            raise Broken("the connection ended")
        return one

    def wait_for_end(self, seconds: float) -> None:
        """Raises `Broken` if the connection ends within this time."""
        if self.has_ended.wait(seconds):
            raise Broken("the connection ended")


class Route[L: Link]:
    """The addresses a client knows, tried in turn from the one that served last."""

    def __init__(self, link: Callable[..., L], hosts: Iterable[str], stop: threading.Event) -> None:
        self.link, self.hosts, self.stop = link, list(hosts), stop

    def connect(self, stream: str, **options: object) -> L | None:
        """A link to the first that serves; None when the program is to end."""
        while not self.stop.is_set():
            for host in list(self.hosts):
                try:
                    made = self.link(host, stream, **options)
                except Broken:
                    self.hosts.append(self.hosts.pop(0))
                    continue
                return made
            self.stop.wait(PAUSE_SECONDS)
        return None
