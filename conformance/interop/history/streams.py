# SPDX-License-Identifier: Apache-2.0
"""Real clients of all five protocols that read a history as a stream, behind one interface."""

import itertools
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

from jpype import JException
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.subscribeoptions import SubscribeOptions
from proton import Described, symbol, timestamp
from proton.reactor import Filter
from proton.utils import LinkDetached

from bodies.jms import body_of
from differential.jvm import java_class
from migration.clients import CLIENT, FACTORIES, receive
from support import qpid_proton, stomp_py
from support.broker import USER, Broker
from support.paho import Mqtt, properties, user_properties

OFFSET, CONSUMER, FILTER_VALUE = "x-stream-offset", "x-stream-consumer", "x-stream-filter-value"
OFFSET_SPEC, GAP = "rabbitmq:stream-offset-spec", "x-stream-gap"
numbers = itertools.count()


class Refused(Exception):
    """The broker has refused a consumer, with this text."""


class Wanted(NamedTuple):
    """How an address is read. `start` is a word, an offset, or a time in seconds. `kind` selects by the property of that name."""

    address: str
    start: str | int | float = "first"
    name: str | None = None
    kind: str | None = None
    user: str = USER

    @property
    def options(self) -> dict[str, str]:
        start = f"timestamp={self.start:.3f}" if isinstance(self.start, float) else str(self.start)
        return {OFFSET: start} | ({CONSUMER: self.name} if self.name else {})

    @property
    def destination(self) -> str:
        return self.address + "".join(f";{name}={value}" for name, value in self.options.items())

    @property
    def selector(self) -> str | None:
        return self.kind and f"kind = '{self.kind}'"


class Read(NamedTuple):
    offset: int
    body: str


def text(body: Any) -> str:
    return body if isinstance(body, str) else bytes(body).decode()


def jms_session(jars: Path, broker: Broker, protocol: str, mode: int, stack: ExitStack, user: str = USER, url: str | None = None) -> Any:
    """A session of a started connection, which `stack` closes even if the broker is dead by then."""
    factory, usual = FACTORIES[protocol]
    if protocol == "amqp":
        # Qpid JMS would refuse the hyphens in the name of the offset's property.
        usual += "&jms.validatePropertyNames=false"
    connection = java_class(jars, factory)((url or usual).format(f"{broker.host}:{broker.port('core')}")).createConnection(user, user)
    stack.enter_context(suppress(JException))
    stack.callback(connection.close)
    connection.setClientID(f"reader-{next(numbers)}")
    connection.start()
    return connection.createSession(mode == 0, mode)


def of_jms(message: Any) -> Read:
    return Read(int(message.getLongProperty(OFFSET)), text(body_of(message).value))


class Reader:
    """A consumer that acknowledges only when told to."""

    def read(self) -> Read:
        raise NotImplementedError

    def acknowledge(self) -> None:
        """Acknowledges all that was read."""
        raise NotImplementedError

    def gap(self) -> int:
        """The number of messages that it has missed before the last one."""
        raise NotImplementedError

    def take(self, count: int) -> list[Read]:
        return [self.read() for _ in range(count)]


class JmsReader(Reader):
    def __init__(self, session: Any, wanted: Wanted) -> None:
        try:
            self.consumer = session.createConsumer(session.createQueue(wanted.destination), *filter(None, [wanted.selector]))
        except JException as error:
            raise Refused(str(error)) from None
        self.last: Any = None

    def read(self) -> Read:
        self.last = receive(self.consumer)
        return of_jms(self.last)

    def acknowledge(self) -> None:
        self.last.acknowledge()

    def gap(self) -> int:
        return int(self.last.getLongProperty(GAP))


class AmqpReader(Reader):
    def __init__(self, broker: Broker, wanted: Wanted, stack: ExitStack) -> None:
        client = qpid_proton.Client(broker, user=wanted.user, password=wanted.user)
        stack.callback(lambda: client.blocking.close() if broker.runs() and broker.process is process else client.forget())
        process = broker.process
        start = timestamp(round(wanted.start * 1000)) if isinstance(wanted.start, float) else wanted.start
        filters = {OFFSET_SPEC: start, CONSUMER: wanted.name, "apache.org:selector-filter:string": wanted.selector}
        described = {symbol(name): Described(symbol(name), value) for name, value in filters.items() if value is not None}
        try:
            self.receiver = client.receiver(wanted.address, Filter(described))
        except LinkDetached as error:
            raise Refused(str(error)) from None
        self.client, self.unsettled = client, list[qpid_proton.Received]()

    def read(self) -> Read:
        self.unsettled.append(received := self.receiver.message())
        self.receiver.link.flow(1)
        message = received.message
        return Read(message.annotations[OFFSET], text(message.body))

    def acknowledge(self) -> None:
        while self.unsettled:
            self.unsettled.pop(0).settle()
        transport: Any = self.client.connection.transport
        self.client.wait(lambda: transport.pending() == 0, "the dispositions")

    def gap(self) -> int:
        return int(self.unsettled[-1].message.annotations[GAP])


class StompReader(Reader):
    def __init__(self, broker: Broker, wanted: Wanted, stack: ExitStack) -> None:
        self.client = stack.enter_context(stomp_py.Client(broker.port("stomp"), login=wanted.user, passcode=wanted.user))
        headers: dict[str, Any] = wanted.options | {"prefetch-count": "1000"} | ({"selector": wanted.selector} if wanted.selector else {})
        try:
            self.client.subscribe(f"/amq/queue/{wanted.address}", ack="client", **headers)
        except stomp_py.Refused as error:
            raise Refused(str(error)) from None
        self.last: Any = None

    def read(self) -> Read:
        self.last = self.client.message()
        return Read(int(self.last.headers[OFFSET]), text(self.last.body))

    def acknowledge(self) -> None:
        self.client.settle(self.last)

    def gap(self) -> int:
        return int(self.last.headers[GAP])


def subscribe(client: Mqtt, topic: str, options: Mapping[str, str], qos: int = 1, **flags: Any) -> None:
    """Subscribes in MQTT 5 with these user properties."""
    texts = []

    def answered(_client: object, _data: object, mid: int, reasons: Any, given: Any) -> None:
        texts.append(getattr(given, "ReasonString", reasons[0]))
        client.acks.put((mid, reasons))

    client.client.on_subscribe = answered
    given = properties(PacketTypes.SUBSCRIBE, {"UserProperty": list(options.items())})
    if client.ack(client.client.subscribe(topic, options=SubscribeOptions(qos, **flags), properties=given)[1]) != qos:
        raise Refused(str(texts[0]))


def of_mqtt(message: Any) -> Read:
    [offset] = [value for name, value in user_properties(message) if name == OFFSET]
    return Read(int(offset), text(message.payload))


class MqttReader(Reader):
    """MQTT has no selectors, so it selects by filter value."""

    def __init__(self, broker: Broker, wanted: Wanted, stack: ExitStack) -> None:
        self.client = Mqtt(broker.port("mqtt"), manual=True, user=wanted.user, password=wanted.user, ReceiveMaximum=1000)
        stack.callback(self.client.close)
        subscribe(self.client, wanted.address.replace(".", "/"), wanted.options | ({"x-stream-filter": wanted.kind} if wanted.kind else {}))
        self.unsettled = list[Any]()

    def read(self) -> Read:
        self.unsettled.append(message := self.client.message())
        return of_mqtt(message)

    def acknowledge(self) -> None:
        while self.unsettled:
            self.client.settle(self.unsettled.pop(0))

    def gap(self) -> int:
        return int(dict(user_properties(self.unsettled[-1]))[GAP])


@contextmanager
def readers(artemis: Path) -> Iterator[Callable[[Broker, str, Wanted], Reader]]:
    """A function that opens a consumer of a protocol, which is closed at the end. A user's password is the user's name."""
    with ExitStack() as stack:

        def reader(broker: Broker, protocol: str, wanted: Wanted) -> Reader:
            if protocol == "amqp":
                return AmqpReader(broker, wanted, stack)
            if protocol in FACTORIES:
                return JmsReader(jms_session(artemis.parents[1] / "lib", broker, protocol, CLIENT, stack, wanted.user), wanted)
            return StompReader(broker, wanted, stack) if protocol == "stomp" else MqttReader(broker, wanted, stack)

        yield reader
