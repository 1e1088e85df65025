# SPDX-License-Identifier: Apache-2.0
"""python-qpid-proton by hand: links, deliveries and bytes as they are, each wait over when its condition holds."""

import itertools
import json
import uuid
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, Self

from proton import UNDESCRIBED, Array, ConnectionException, Data, Delivery, Described, Endpoint, Link, Message, Terminus, symbol, ulong
from proton.reactor import LinkOption
from proton.utils import BlockingConnection, ConnectionClosed, LinkDetached

from support.broker import Broker

WAIT = 15
DECLARE, DISCHARGE, DECLARED, TRANSACTIONAL = 0x31, 0x32, 0x33, 0x34
tags = itertools.count(1)


class Capability(LinkOption):
    """Asks that the node be a `queue`, a `topic`, `shared` …"""

    def __init__(self, *names: str) -> None:
        self.names = names

    def apply(self, link: Any) -> None:
        terminus = link.source if link.is_receiver else link.target
        undescribed: Any = UNDESCRIBED  # proton's annotation of `Array` leaves it out
        terminus.capabilities.put_object(Array(undescribed, Data.SYMBOL, *map(symbol, self.names)))


class Shape(LinkOption):
    """Whatever else is to be set on a link before it is opened."""

    def __init__(self, change: Callable[[Any], object]) -> None:
        self.change = change

    def apply(self, link: Any) -> None:
        self.change(link)


@dataclass
class Outcome:
    """What became of a message that was sent."""

    state: int
    condition: str | None = None
    data: list[Any] = field(default_factory=list)


class Events(BlockingConnection):
    """Keeps the names of links that the broker has detached without closing them."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        self.detached = set[str]()
        super().__init__(*arguments, **options)

    def on_link_remote_detach(self, event: Any) -> None:
        self.detached.add(event.link.name)


class Client:
    """One connection with one session; `with Client(broker) as client`."""

    def __init__(
        self, broker: Broker, container_id: str | None = None, window: int | None = None, port: int | None = None, **options: Any
    ) -> None:
        """`window`: how many bytes the session lets the broker send ahead; `port`: another than AMQP's own; `options` are those of
        proton's `connect`, with `ssl_domain` for TLS."""
        options = {"user": "a", "password": "a", "allowed_mechs": "PLAIN"} | options
        scheme = "amqps" if "ssl_domain" in options else "amqp"
        self.blocking = Events(f"{scheme}://{broker.host}:{port or broker.port('amqp')}", timeout=WAIT,
                               container_id=container_id or f"proton-{uuid.uuid4().hex[:8]}", **options)
        assert self.blocking.conn
        self.connection = self.blocking.conn
        self.session = self.connection.session()
        if window:
            self.session.incoming_capacity = window
        self.session.open()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.blocking.close()

    def forget(self) -> None:
        """Its broker was killed: there is nobody to say goodbye to."""
        self.blocking.closing = True

    def wait(self, condition: Callable[[], object], what: str) -> None:
        self.blocking.wait(lambda: bool(condition()), msg=what)

    def sender(self, address: str | None, *options: Any, name: str | None = None) -> Sender:
        return Sender(self, self.session.sender(name or f"sender-{next(tags)}"), address, options)

    def receiver(self, address: str | None, *options: Any, name: str | None = None, credit: int = 100) -> Receiver:
        receiver = Receiver(self, self.session.receiver(name or f"receiver-{next(tags)}"), address, options)
        receiver.link.flow(credit)
        return receiver

    def send(self, address: str | None, *messages: Any, options: Iterable[Any] = ()) -> None:
        """Sends texts or messages, each accepted."""
        sender = self.sender(address, *options)
        for message in messages:
            outcome = sender.send(message)
            assert outcome.state == Delivery.ACCEPTED, f"expected {message} to be accepted, came {outcome}"
        sender.close()

    def take(self, address: str | None, *options: Any) -> list[Any]:
        """The bodies of all that a consumer of this queue finds, up to a sentinel sent last."""
        self.send(address, "sentinel", options=[Capability("queue")])
        receiver = self.receiver(address, Capability("queue"), *options)
        found = []
        while (received := receiver.accept()).body != "sentinel":
            found.append(received.body)
        receiver.close()
        return found

    def manage(self, resource: str, operation: str, *parameters: object) -> Any:
        """The result of an operation, asked of the management node."""
        answers = self.receiver(None, Shape(dynamic))
        request = Message(body=json.dumps(parameters), reply_to=answers.address, correlation_id="asked",
                          properties={"_AMQ_ResourceName": resource, "_AMQ_OperationName": operation})
        self.send("activemq.management", request)
        answer = answers.accept().message
        answers.close()
        assert answer.properties["_AMQ_OperationSucceeded"] is True, f"{operation} {parameters}: {answer.body}"
        assert answer.correlation_id == "asked", answer.correlation_id
        return json.loads(answer.body)[0] if answer.body else None


def dynamic(link: Any) -> None:
    terminus = link.source if link.is_receiver else link.target
    terminus.dynamic = True


class Attached:
    """A link that the broker has attached, too; refused, it raises `LinkDetached`."""

    def __init__(self, client: Client, link: Any, address: str | None, options: Any) -> None:
        self.client, self.link = client, link
        own = link.source if link.is_receiver else link.target
        own.address = address
        for option in options:
            option.apply(link)
        link.open()
        client.wait(lambda: not link.state & Endpoint.REMOTE_UNINIT, f"attach of {address}")
        # An attach without terminus announces the detach that says why.
        if self.remote.type == Terminus.UNSPECIFIED:
            client.wait(lambda: False, f"the detach of {address}")

    @property
    def remote(self) -> Any:
        return self.link.remote_source if self.link.is_receiver else self.link.remote_target

    @property
    def address(self) -> Any:
        return self.remote.address

    @property
    def filters(self) -> Any:
        """What the broker says it filters by: name → described value."""
        return value(self.link.remote_source.filter) or {}

    @property
    def capabilities(self) -> list[Any]:
        found = value(self.remote.capabilities)
        return list(found.elements) if isinstance(found, Array) else [found]

    def close(self) -> None:
        """Detaches for good, and waits for the answer, so that all before it is done."""
        self.link.close()
        self.client.wait(lambda: self.link.state & Endpoint.REMOTE_CLOSED, "the answer to detach")

    def detach(self) -> None:
        """Leaves, and means to come back."""
        self.client.blocking.detached.discard(self.link.name)
        self.link.detach()
        self.client.wait(lambda: self.link.name in self.client.blocking.detached, "the answer to detach")
        self.link.free()


class Sender(Attached):
    def send(self, message: Any, transaction: bytes | None = None) -> Outcome:
        """Sends a text, a message or encoded sections, and returns what became of it."""
        delivery = self.start(encoded(message), transaction)
        return self.finish(delivery)

    def finish(self, delivery: Any, encoded_bytes: bytes = b"") -> Outcome:
        """Sends the rest of a delivery, and returns what became of it."""
        self.link.stream(encoded_bytes)
        self.link.advance()
        if self.link.snd_settle_mode == Link.SND_SETTLED:
            delivery.settle()
            return Outcome(Delivery.ACCEPTED)
        self.client.wait(lambda: delivery.settled or delivery.remote_state, "an outcome")
        condition = delivery.remote.condition
        outcome = Outcome(delivery.remote_state, condition and condition.name, delivery.remote.data)
        delivery.settle()
        return outcome

    def start(self, encoded_bytes: bytes, transaction: bytes | None = None) -> Any:
        """A delivery with its first bytes, not complete yet."""
        delivery = self.link.delivery(f"{next(tags)}")
        if transaction:
            delivery.local.data = [transaction]
            delivery.update(TRANSACTIONAL)
        self.link.stream(encoded_bytes)
        return delivery


class Receiver(Attached):
    def message(self) -> Received:
        """The next message, not settled. An aborted delivery is none."""
        def whole() -> Any:
            while (current := self.link.current) and current.aborted:
                current.settle()
            return current and current.readable and not current.partial
        self.client.wait(whole, "a message")
        delivery = self.link.current
        encoded_bytes = self.link.recv(delivery.pending) or b""
        self.link.advance()
        return Received(delivery, encoded_bytes)

    def accept(self) -> Received:
        """The next message, accepted."""
        received = self.message()
        received.settle()
        return received

    def bodies(self, count: int) -> list[Any]:
        return [self.accept().body for _ in range(count)]

    def drain(self, credit: int = 0) -> None:
        """Asks for whatever is there, and returns when the broker says that this was all."""
        self.link.drain(credit)
        self.client.wait(lambda: not self.link.draining(), "the end of the drain")


class Received:
    """A message that came, with the bytes it came in."""

    def __init__(self, delivery: Any, encoded_bytes: bytes) -> None:
        self.delivery, self.encoded = delivery, encoded_bytes
        self.presettled = delivery.settled

    @property
    def message(self) -> Any:
        message = Message()
        message.decode(self.encoded)
        return message

    @property
    def body(self) -> Any:
        return self.message.body

    def settle(self, state: int = Delivery.ACCEPTED, transaction: bytes | None = None, **fields: Any) -> None:
        """`fields`: of `modified`, `failed`, `undeliverable` and `annotations`."""
        if transaction:
            self.delivery.local.data = [transaction, Described(ulong(state), [])]
            state = TRANSACTIONAL
        for name, value in fields.items():
            setattr(self.delivery.local, name, value)
        self.delivery.update(state)
        self.delivery.settle()


class Coordinator(Sender):
    """The link on which transactions are declared and discharged."""

    def __init__(self, client: Client) -> None:
        link = client.session.sender(f"coordinator-{next(tags)}")
        super().__init__(client, link, None, [Shape(coordinator)])

    def declare(self) -> Any:
        outcome = self.send(Message(body=Described(ulong(DECLARE), [None])))
        assert outcome.state == DECLARED, f"expected a transaction, came {outcome}"
        return outcome.data[0]

    def discharge(self, transaction: bytes, fail: bool = False) -> Outcome:
        return self.send(Message(body=Described(ulong(DISCHARGE), [transaction, fail])))

    def commit(self, transaction: bytes) -> None:
        outcome = self.discharge(transaction)
        assert outcome.state == Delivery.ACCEPTED, f"expected a commit, came {outcome}"

    def roll_back(self, transaction: bytes) -> None:
        outcome = self.discharge(transaction, fail=True)
        assert outcome.state == Delivery.ACCEPTED, f"expected a roll-back, came {outcome}"


def coordinator(link: Any) -> None:
    link.target.type = Terminus.COORDINATOR
    link.target.capabilities.put_object(symbol("amqp:local-transactions"))


def value(data: Any) -> Any:
    """The one value that proton keeps in this; nothing if there is none."""
    data.rewind()
    return data.get_object() if data.next() else None


def encoded(message: Any) -> bytes:
    if isinstance(message, bytes):
        return message
    return bytes((Message(body=message, durable=True) if isinstance(message, str) else message).encode())


def is_let_in(broker: Broker, **options: Any) -> bool:
    """Whether a client with these options of `Client` may open a connection."""
    try:
        Client(broker, **options).blocking.close()
    except ConnectionException:
        return False
    return True


def refused(action: Callable[[], object]) -> Any:
    """The condition with which the broker ends the link or connection that `action` opens or uses."""
    try:
        action()
    except (LinkDetached, ConnectionClosed) as refusal:
        return refusal.condition
    raise AssertionError("expected a refusal, came none")
