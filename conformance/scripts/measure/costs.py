# SPDX-License-Identifier: Apache-2.0
"""Work whose cost must not grow with what else the broker holds. Each function prepares N items, and returns one piece of work."""

import json
import time
from collections.abc import Callable

from measure.subject import QUEUE, Subject
from measure.wire import Stomp, message, subscription
from support.raw_stomp import encode

Work = Callable[[int], object]
# The addresses below these names have their settings from `fresh`.
PAGED, FULL = "paged.work", "full"


def volatile(address: str, *headers: str, kind: str = "ANYCAST", size: int = 100) -> bytes:
    return encode("SEND", f"destination:{address}", f"destination-type:{kind}", "persistent:false", *headers, body=b"m" * size)


def subscribers(subject: Subject, count: int, frame: Callable[[int], bytes]) -> list[Stomp]:
    """The connection of each subscription."""
    links: list[Stomp] = []
    for first in range(0, count, 500):
        numbers = range(first, min(first + 500, count))
        links += [subject.stomp()] * len(numbers)
        links[-1].pipeline(map(frame, numbers))
    return links


def selected(kind: str, selector: str) -> Callable[[Subject, int], Work]:
    def prepare(subject: Subject, count: int) -> Work:
        links = subscribers(subject, count, lambda it: subscription(QUEUE, f"selector:{selector.format(it)}", kind=kind, name=str(it)))

        def send(number: int) -> None:
            subject.admin.socket.sendall(volatile(QUEUE, f"k:<{number * 7919 % count}>", kind=kind))
            links[number * 7919 % count].read(b"MESSAGE")

        return send

    return prepare


def reply(queue: str, size: int) -> Callable[[Subject, int], Work]:
    def prepare(subject: Subject, count: int) -> Work:
        link = subject.stomp()
        link.pipeline(volatile(queue, f"correlation-id:old-{number}", size=size) for number in range(count))

        def request(number: int) -> None:
            selector = f"selector:JMSCorrelationID = 'new-{number}'"
            link.socket.sendall(subscription(queue, selector) + volatile(queue, f"correlation-id:new-{number}"))
            link.read(b"MESSAGE")
            link.pipeline([encode("UNSUBSCRIBE", f"id:{queue}")])

        return request

    return prepare


def round_trip(subject: Subject, frame: Callable[[int], bytes], link: Stomp | None = None) -> Work:
    consumer = link or subject.stomp()
    if not link:
        consumer.pipeline([subscription(QUEUE)])

    def send(number: int) -> None:
        subject.admin.socket.sendall(frame(number))
        consumer.read(b"MESSAGE")

    return send


def groups(subject: Subject, count: int) -> Work:
    link = subject.stomp()
    link.pipeline(subscription(QUEUE, name=str(number)) for number in range(count))
    return round_trip(subject, lambda number: volatile(QUEUE, f"JMSXGroupID:{number % 50}"), link)


def group_backlog(subject: Subject, count: int) -> Work:
    """The owner of one group does not acknowledge. Each measured message closes a group of its own."""
    stuck = subject.stomp()
    stuck.pipeline([subscription(QUEUE, "ack:client", "consumer-window-size:1")])
    subject.admin.pipeline(volatile(QUEUE, "JMSXGroupID:stuck") for _ in range(count))
    return round_trip(subject, lambda number: volatile(QUEUE, f"JMSXGroupID:{number}", "JMSXGroupSeq:-1"))


def blocked(subject: Subject, count: int) -> Work:
    for number in range(count):
        subject.stomp().socket.sendall(volatile(f"{FULL}.{number}") * 3)
    return round_trip(subject, lambda _: volatile(QUEUE))


def expiry(subject: Subject, count: int) -> Work:
    """One paged message expires every 20 ms."""
    subject.admin.pipeline(volatile(PAGED, size=10_000) for _ in range(110))
    start = int(1000 * time.time()) + 2000 + count // 10
    subject.admin.pipeline(volatile(PAGED, f"expires:{start + 20 * number}") for number in range(count))
    link = subject.stomp()
    link.pipeline([subscription("ExpiryQueue")])
    return lambda _: link.read(b"MESSAGE")


def removal(subject: Subject, count: int) -> Work:
    """It examines every message, so its cost is in proportion to them."""
    subject.admin.pipeline(message(PAGED, f"k:{number % 100}") for number in range(count))
    return lambda number: subject.admin.manage(f"queue.{PAGED}", "removeMessages", f"k = '{number}'")


def last_values(subject: Subject, count: int) -> Work:
    config = {"name": PAGED, "address": PAGED, "routing-type": "ANYCAST", "last-value-key": "k", "non-destructive": True}
    subject.admin.manage("broker", "createQueue", json.dumps(config))
    subject.admin.pipeline(message(PAGED, f"k:{number}") for number in range(count))
    return lambda number: subject.admin.pipeline([message(PAGED, f"k:{number}")])


# Name, title, 10 N, how often the work is measured, preparation.
COSTS: list[tuple[str, str, int, int, Callable[[Subject, int], Work]]] = [
    ("cost-consumers", "A message, among N consumers with `k = …`", 10_000, 500, selected("ANYCAST", "k = '<{}>'")),
    ("cost-subscriptions", "A message, among N subscriptions with `k = …`", 10_000, 500, selected("MULTICAST", "k = '<{}>'")),
    ("cost-like", "A message, among N consumers with `k LIKE …`", 20_000, 50, selected("ANYCAST", "k LIKE '%<{}>%'")),
    ("cost-reply", "A request by `JMSCorrelationID`, behind N messages", 100_000, 300, reply(QUEUE, 100)),
    ("cost-reply-paged", "A request by `JMSCorrelationID`, behind N paged messages", 300_000, 300, reply(PAGED, 1000)),
    ("cost-groups", "A message of a group, among N consumers", 5000, 500, groups),
    ("cost-group-backlog", "A message of a group, behind N of another", 100_000, 500, group_backlog),
    ("cost-blocked", "A message, beside N blocked addresses", 8000, 500, blocked),
    ("cost-expiry", "A message that expires in a page, before N others", 15_000, 100, expiry),
    ("cost-last-value", "A new value, among N paged last-value keys", 100_000, 300, last_values),
    ("cost-remove", "`removeMessages` with a filter, over N paged messages", 200_000, 3, removal),
]
