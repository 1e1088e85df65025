# SPDX-License-Identifier: Apache-2.0
"""A client program: producers and a consumer that live through whatever happens to the brokers.

`python -m ha.load PROTOCOL RECORDS RATE HOST…`. Streams:

    PROTOCOL.flow   produced and consumed all the time
    PROTOCOL.hold   produced only; consumed at the end
    stomp.only-N    sent to host N alone, whether it is active or not (watcher.py)

On a line of standard input the producers stop, everything is consumed, and the program ends.
"""

import itertools
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

from ha.link import Broken, Link, Route
from ha.records import Records
from ha.stomp_link import StompLink
from ha.watcher import watch

BODY_BYTES = 256
SILENCE_SECONDS = 15  # at the end: nothing more will come after this


def produce(route: Route[Any], stream: str, records: Records, rate: float, first: int = 0, step: int = 1) -> None:
    """One message at a time, each with a number of its own: what was not answered is not sent again."""
    link: Any = None
    due = time.monotonic()
    for number in itertools.count(first, step):
        due = max(due + 1 / rate, time.monotonic())
        link = link or route.connect(stream)
        if link is None or route.stop.wait(due - time.monotonic()):
            return
        sent_at = time.monotonic()
        try:
            link.send(stream, f"{stream} {number} ".ljust(BODY_BYTES, "."))
        except Broken:
            records.failed(stream, number, sent_at, link.host)
            link = link.left()
        else:
            records.answered(stream, number, sent_at, link.host)


def consume(route: Route[Any], stream: str, records: Records, options: dict[str, object]) -> None:
    def record(host: str, body: str) -> None:
        named, number, _ = body.split(" ", 2)
        records.got(named, int(number), host)

    link: Any = None
    while not route.stop.is_set():
        try:
            if link is None:
                link = route.connect(stream, on_message=record, **options)
                if link is None:
                    return
                link.subscribe(stream)
            link.wait_for_end(0.5)
        except Broken:
            link = link.left()


def protocol(name: str, hosts: list[str]) -> tuple[Callable[..., Link], list[str], dict[str, object]]:
    """Its link, the addresses to try it with, and what a consumer's link needs beside."""
    if name == "stomp":
        return StompLink, hosts, {}
    if name == "amqp":
        from ha.amqp_link import AmqpLink
        return AmqpLink, [",".join(hosts)], {}
    from ha.mqtt_link import MqttLink
    return MqttLink, hosts, {"session": True}


def main() -> None:
    name, path, rate, *hosts = sys.argv[1:]
    link, hosts, consumer_options = protocol(name, hosts)
    records = Records(path)
    produced, consumed = threading.Event(), threading.Event()
    streams = [f"{name}.flow", f"{name}.hold"]
    watched = {f"{name}.only-{number}": host for number, host in enumerate(hosts)} if name == "stomp" else {}

    def start(work: Callable[..., None], *arguments: object) -> threading.Thread:
        thread = threading.Thread(target=work, args=arguments, daemon=True)
        thread.start()
        return thread

    first = Route(link, hosts, produced).connect(f"{name}.first")
    assert first
    for stream in [*streams, *watched]:
        first.reserve(stream)
    first.close()
    start(consume, Route(link, hosts, consumed), f"{name}.flow", records, consumer_options)
    producers = [start(produce, Route(link, hosts, produced), stream, records, float(rate)) for stream in streams]
    producers += [start(watch, Route(link, [host], produced), stream, records) for stream, host in watched.items()]
    sys.stdin.readline()
    produced.set()
    for producer in producers:
        producer.join()
    for stream in [*streams[1:], *watched]:
        start(consume, Route(link, hosts, consumed), stream, records, consumer_options)
    missing = records.wait_for_all(SILENCE_SECONDS)
    print(f"{name}: {records.acknowledged} acknowledged, {missing} missing", flush=True)


if __name__ == "__main__":
    main()
