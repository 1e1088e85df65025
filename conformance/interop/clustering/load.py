# SPDX-License-Identifier: Apache-2.0
"""The client program of a cluster: `python -m clustering.load RECORDS STREAMS`, where STREAMS is a JSON list of `Stream`.

It prints "ready" when a probe has crossed the cluster on each stream. On a line of standard input the producers stop,
everything is consumed, and the program ends. The last field of a `got` record is the broker's id of the message.
"""

import itertools
import json
import sys
import threading
import time
from collections.abc import Callable
from typing import Any, NamedTuple

from ha.amqp_link import AmqpLink
from ha.link import Broken, Route
from ha.mqtt_link import MqttLink
from ha.records import Records
from ha.stomp_link import StompLink

SILENCE_SECONDS = 45
PROBE = -1


class Stream(NamedTuple):
    """One producer and one consumer, each with the brokers that it knows. The consumer speaks STOMP."""

    name: str
    protocol: str  # of the producer; an MQTT stream is a topic with the durable subscription `subscription(name)`
    producer_hosts: list[str]
    consumer_hosts: list[str]
    size: int = 256
    rate: float = 25
    is_held: bool = False  # consumed only at the end, so its messages have to be redistributed


def subscription(topic: str) -> str:
    return f"{topic}.subscription"


class Consumer(StompLink):
    """Delivers each body together with the broker's id of its message."""

    def arrived(self, frame: Any) -> None:
        self.on_message(self.host, f"{frame.headers['message-id']} {frame.body[:100].decode()}")

    def open(self, stream: Stream) -> None:
        is_topic = stream.protocol == "mqtt"
        destination = f"{stream.name}::{subscription(stream.name)}" if is_topic else stream.name
        kind = {"subscription-type": "MULTICAST" if is_topic else "ANYCAST"}
        self.command("SUBSCRIBE", destination, id="1", ack="client-individual", **kind)


class Load:
    def __init__(self, records: Records) -> None:
        self.records = records
        self.produced, self.consumed = threading.Event(), threading.Event()

    def route(self, stream: Stream) -> Route[Any]:
        if stream.protocol == "amqp":
            return Route(AmqpLink, [",".join(stream.producer_hosts)], self.produced)
        return Route(MqttLink if stream.protocol == "mqtt" else StompLink, stream.producer_hosts, self.produced)

    def produce(self, stream: Stream, crossed: threading.Event) -> None:
        """Sends probes until one has arrived, then numbered messages. A send that was not answered is not repeated."""
        route, link, numbers = self.route(stream), None, itertools.count()
        while not self.produced.wait(1 / stream.rate):
            link = link or route.connect(stream.name)
            if link is None:
                return
            number, sent_at = next(numbers) if crossed.is_set() else PROBE, time.monotonic()
            try:
                link.send(stream.name, f"{stream.name} {number} ".ljust(stream.size, "."))
            except Broken:
                link = link.left()
                continue
            if number != PROBE:
                self.records.answered(stream.name, number, sent_at, link.host)

    def consume(self, stream: Stream, crossed: threading.Event) -> None:
        def record(_host: str, received: str) -> None:
            message_id, name, number, _ = received.split(" ", 3)
            crossed.set()
            if int(number) != PROBE:
                self.records.got(name, int(number), message_id)

        route = Route(Consumer, stream.consumer_hosts, self.consumed)
        link: Any = None
        while not self.consumed.is_set():
            try:
                if link is None:
                    link = route.connect(stream.name, on_message=record)
                    link.open(stream)
                link.wait_for_end(0.5)
            except Broken:
                link = link and link.left()


def start(work: Callable[[Stream, threading.Event], None], stream: Stream, crossed: threading.Event) -> threading.Thread:
    thread = threading.Thread(target=work, args=(stream, crossed), daemon=True)
    thread.start()
    return thread


def main() -> None:
    load = Load(Records(sys.argv[1]))
    streams = [(Stream(*fields), threading.Event()) for fields in json.loads(sys.argv[2])]
    for stream, crossed in streams:
        if stream.is_held:
            crossed.set()
        else:
            start(load.consume, stream, crossed)
    producers = [start(load.produce, stream, crossed) for stream, crossed in streams]
    for _, crossed in streams:
        crossed.wait()
    print("ready", flush=True)
    sys.stdin.readline()
    load.produced.set()
    for producer in producers:
        producer.join()
    for stream, crossed in streams:
        if stream.is_held:
            start(load.consume, stream, crossed)
    load.records.wait_for_all(SILENCE_SECONDS)


if __name__ == "__main__":
    main()
