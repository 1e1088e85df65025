# SPDX-License-Identifier: Apache-2.0
"""Producers of every protocol and a consumer that follow a pair through its restarts, and record what was acknowledged."""

import itertools
import struct
import threading
import uuid
from collections.abc import Callable, Iterator
from contextlib import closing, suppress

from support import raw_amqp, raw_core, raw_mqtt
from support.broker import PASSWORD, USER, Broker, address_setting, changes, core_settings, wait_until
from support.raw_stomp import RawStomp

# Small segments and pages, so that both are filled, compacted and released during an upgrade.
CONFIGURE = changes(core_settings(journal_file_size="256K"), address_setting("paged", max_size_messages=10, page_size_bytes=4096))
CONSUMED = "consumed"
# The queues of the STOMP producers, with the number of bytes that follow the id in each message.
PADDING = {CONSUMED: 20_000, "paged": 200, "large": 140_000}
MQTT_QUEUE = "mqtt::recorder.mqtt"
# How the raw clients report a connection that was refused, redirected or lost.
BROKEN = (OSError, AssertionError, struct.error)
PAUSE_SECONDS = 0.02
# Sends one message for each step of the iteration, and yields its id when the broker has acknowledged it.
Producer = Callable[[Broker], Iterator[str]]


def new_ids() -> Iterator[str]:
    while True:
        yield uuid.uuid4().hex


def stomp_producer(queue: str) -> Producer:
    padding = PADDING.get(queue, 0)

    def produce(broker: Broker) -> Iterator[str]:
        with RawStomp(broker.port("stomp")) as client:
            client.connect()
            for name in new_ids():
                client.send(f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\npersistent:true\nreceipt:1\n"
                            f"content-length:{len(name) + padding}\n\n{name}{'.' * padding}\0")
                client.expect("RECEIPT")
                yield name
    return produce


def amqp_producer(broker: Broker) -> Iterator[str]:
    for name in new_ids():
        with raw_amqp.RawAmqp(broker.port("amqp"), seconds=60).log_in() as link:
            link.send_body("amqp", [name.encode()], len(name))
        yield name


def mqtt_producer(broker: Broker) -> Iterator[str]:
    with raw_mqtt.RawMqtt(broker.port("mqtt")) as client:
        # `drain` sends beside the load's producer, and with one client id they would disconnect each other.
        assert client.connect(f"producer-{threading.get_native_id()}", will=("state/producer", "offline")).reason == 0
        for name in new_ids():
            client.publish("mqtt", name)
            assert client.expect(raw_mqtt.PUBACK).reason == 0
            yield name


def xa_producer(broker: Broker) -> Iterator[str]:
    with closing(raw_core.XaSession(broker.port("core"), USER, PASSWORD)) as session:
        for name in new_ids():
            branch = raw_core.xid(1, name.encode(), b"1")
            session.start(branch)
            session.send("core", name)
            session.prepare(branch)
            session.commit(branch)
            yield name


PRODUCERS = {queue: stomp_producer(queue) for queue in PADDING} | {"amqp": amqp_producer, MQTT_QUEUE: mqtt_producer, "core": xa_producer}


def subscribe(client: RawStomp, queue: str) -> None:
    client.connect()
    routing = "MULTICAST" if queue == MQTT_QUEUE else "ANYCAST"
    client.send(f"SUBSCRIBE\nid:1\ndestination:{queue}\nsubscription-type:{routing}\nack:client-individual\n\n\0")


def consume(broker: Broker, queue: str = CONSUMED, seconds: int = 2) -> Iterator[str]:
    """Yields the id of each message that arrives whole, and then acknowledges it."""
    with RawStomp(broker.port("stomp"), seconds) as client:
        subscribe(client, queue)
        while True:
            _, headers, body = client.expect("MESSAGE")
            name = body.decode().rstrip(".")
            if len(body) == len(name) + PADDING.get(queue, 0):
                yield name
            client.send(f"ACK\nid:{headers['ack']}\n\n\0")


class Load:
    """Runs from its creation until `stop`. The first broker must be active at the start; more may be added to `brokers`."""

    def __init__(self, brokers: list[Broker]) -> None:
        with raw_mqtt.RawMqtt(brokers[0].port("mqtt"), 4) as recorder:
            if not recorder.connect("recorder", clean=False).present:
                recorder.subscribe("mqtt")
        # A Core producer does not create its queue.
        next(stomp_producer("core")(brokers[0]))
        self.brokers = brokers
        self.stopped = threading.Event()
        self.acknowledged: dict[str, list[str]] = {queue: [] for queue in PRODUCERS}
        self.consumed: list[str] = []
        work = [(PRODUCERS[queue], names, PAUSE_SECONDS) for queue, names in self.acknowledged.items()] + [(consume, self.consumed, 0)]
        self.threads = [threading.Thread(target=self.run, args=arguments, daemon=True) for arguments in work]
        for thread in self.threads:
            thread.start()

    def run(self, client: Producer, names: list[str], pause: float) -> None:
        for attempt in itertools.count():
            try:
                for name in client(self.brokers[attempt % len(self.brokers)]):
                    names.append(name)
                    if self.stopped.wait(pause):
                        return
            except BROKEN:
                if self.stopped.wait(PAUSE_SECONDS):
                    return

    def make_progress(self, count: int = 20) -> None:
        """Waits until every producer and the consumer have handled this many more messages."""
        lists = self.acknowledged | {"the consumer": self.consumed}
        goals = {name: len(names) + count for name, names in lists.items()}

        def behind() -> list[str]:
            return [name for name, names in lists.items() if len(names) < goals[name]]

        with suppress(AssertionError):
            wait_until(lambda: not behind(), 60, pause=PAUSE_SECONDS)
        assert not behind(), f"no progress: {behind()}"

    def stop(self) -> None:
        self.stopped.set()
        for thread in self.threads:
            thread.join()

    def drain(self, broker: Broker) -> None:
        """Consumes all that the active broker holds now, so that it deletes pages, large bodies and segments."""
        for queue, producer in PRODUCERS.items():
            if queue != CONSUMED or self.stopped.is_set():
                last = next(producer(broker))
                for name in consume(broker, queue, 60):
                    self.consumed.append(name)
                    if name == last:
                        break

    def lost(self, broker: Broker) -> dict[str, set[str]]:
        """Stops the load and drains the active broker. Returns the acknowledged messages that never arrived, by queue."""
        self.stop()
        self.drain(broker)
        missing = {queue: set(names) - set(self.consumed) for queue, names in self.acknowledged.items()}
        return {queue: names for queue, names in missing.items() if names}
