# SPDX-License-Identifier: Apache-2.0
"""AMQP 1.0 by python-qpid-proton, which knows all brokers, and looks for the one that serves by itself."""

import os
import sys
import threading
from collections.abc import Iterator
from typing import Any, NoReturn, Self

from proton import Message
from proton.handlers import MessagingHandler
from proton.reactor import ApplicationEvent, Backoff, Container, EventInjector

from ha.link import HEART_BEAT_SECONDS, Broken, Link, OnMessage
from support.qpid_proton import Capability

PORT = 5672
PAUSE_SECONDS_MAX = 1
LOST = "lost"  # instead of a message's number: it may have arrived or not


class AmqpLink(Link):
    """One connection for as long as the program runs. If proton gives it up, the program ends with status 3."""

    def __init__(self, hosts: str, _stream: str, on_message: OnMessage | None = None, port: int = PORT) -> None:
        super().__init__("?", on_message=on_message)
        self.numbers, self.port = 0, port
        self.injector = EventInjector()
        container = Container(Dialogue(self, hosts.split(",")))
        container.selectable(self.injector)
        threading.Thread(target=container.run, daemon=True).start()

    def ask(self, what: str, *subject: object) -> None:
        self.injector.trigger(ApplicationEvent(what, subject=subject))

    def send(self, stream: str, body: str) -> None:
        self.numbers += 1
        self.ask("post", self.numbers, stream, body)
        try:
            while (answer := self.answer()) != self.numbers:
                if answer == LOST:
                    raise Broken("the connection ended")
        except TimeoutError as silence:
            raise Broken(str(silence)) from silence

    def subscribe(self, stream: str) -> None:
        self.ask("consume", stream)

    def left(self) -> Self:
        """Everything: proton is looking for a broker."""
        return self

    def close(self) -> None:
        self.ask("leave")


class Pauses:
    """Between rounds over the brokers; anew after each connection that came about."""

    def __iter__(self) -> Iterator[float]:
        return iter(Backoff(max_delay=PAUSE_SECONDS_MAX))


class Dialogue(MessagingHandler):
    """What happens on proton's own thread. One message is under way at a time."""

    def __init__(self, link: AmqpLink, hosts: list[str]) -> None:
        super().__init__()
        self.link, self.hosts = link, hosts
        self.container: Any = None
        self.connection: Any = None
        self.sender: Any = None
        self.post: Any = None
        self.under_way: Any = None

    def on_start(self, event: Any) -> None:
        self.container = event.container
        urls = [f"amqp://{host}:{self.link.port}" for host in self.hosts]
        self.connection = self.container.connect(urls=urls, user="a", password="a", allowed_mechs="PLAIN",
                                                 heartbeat=HEART_BEAT_SECONDS, reconnect=Pauses())

    def on_connection_opened(self, event: Any) -> None:
        self.link.host = event.connection.url.host

    def on_post(self, event: Any) -> None:
        self.post = event.subject
        if self.sender is None:
            self.sender = self.container.create_sender(self.connection, self.post[1], options=Capability("queue"))
        self.send()

    def on_sendable(self, event: Any) -> None:
        self.send()

    def send(self) -> None:
        """Once there is credit."""
        if self.post and self.sender.credit:
            number, _, body = self.post
            self.under_way = self.sender.send(Message(body, durable=True)), number
            self.post = None

    def on_accepted(self, event: Any) -> None:
        # Whatever proton had not sent yet when the connection broke it sends with the next one.
        if self.under_way and self.under_way[0] == event.delivery:
            self.settled(self.under_way[1])

    def on_rejected(self, event: Any) -> None:
        self.settled(LOST)

    on_released = on_disconnected = on_rejected

    def settled(self, answer: object) -> None:
        if self.under_way:
            self.link.answers.put(answer)
            self.under_way = None

    def on_consume(self, event: Any) -> None:
        self.container.create_receiver(self.connection, event.subject[0], options=Capability("queue"))

    def on_message(self, event: Any) -> None:
        self.link.on_message(self.link.host, event.message.body)

    def on_connection_error(self, event: Any) -> None:
        give_up(event.connection)

    def on_session_error(self, event: Any) -> None:
        give_up(event.session)

    def on_link_error(self, event: Any) -> None:
        give_up(event.link)

    def on_leave(self, event: Any) -> None:
        self.link.injector.close()
        if self.connection:
            self.connection.close()


def give_up(endpoint: Any) -> NoReturn:
    print(f"proton does not come back from {endpoint.remote_condition}", file=sys.stderr, flush=True)
    os._exit(3)
