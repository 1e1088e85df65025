# SPDX-License-Identifier: Apache-2.0
"""Operations whose work grows with the data. Each function prepares a broker and returns the operation to be measured."""

import json
import re
import time
from collections.abc import Callable, Iterator

from measure.subject import QUEUE, SHARED_TOPIC, Subject
from measure.wire import message, subscription
from support.raw_stomp import encode

Operation = Callable[[], object]


def expired(subject: Subject, count: int) -> Operation:
    due = 0.0

    def short_lived() -> Iterator[bytes]:
        nonlocal due
        for first in range(0, count, 1000):
            due = time.time() + 1
            yield from [message(QUEUE, f"expires:{int(due * 1000)}")] * min(1000, count - first)

    subject.admin.pipeline(short_lived())
    subject.add_messages(1)
    consumer = subject.stomp()
    subject.wait("the last message has expired", lambda: time.time() > due)
    if (queued := subject.message_count()) != count + 1:
        raise AssertionError(f"{count + 1 - queued} messages expired before the consumer came")

    def consume() -> None:
        consumer.socket.sendall(subscription(QUEUE))
        consumer.read(b"MESSAGE")
        subject.wait("all have moved to the expiry queue", lambda: subject.message_count("ExpiryQueue") == count)

    return consume


def commit(subject: Subject, count: int) -> Operation:
    subject.admin.pipeline([encode("BEGIN", "transaction:all")])
    subject.add_messages(count, "transaction:all")

    def finish() -> None:
        subject.admin.pipeline([encode("COMMIT", "transaction:all")])
        subject.wait("all are in the queue", lambda: subject.message_count() == count)

    return finish


def acknowledge(subject: Subject, count: int) -> Operation:
    subject.add_messages(count)
    consumer = subject.stomp()
    consumer.socket.sendall(subscription(QUEUE, "ack:client", "consumer-window-size:-1"))
    last = re.findall(rb"\nack:(.*)", consumer.read(b"MESSAGE", count))[0].decode()

    def finish() -> None:
        consumer.pipeline([encode("ACK", f"id:{last}")])
        subject.wait("the queue is empty", lambda: subject.message_count() == 0)

    return finish


def close(subject: Subject, count: int) -> Operation:
    """The queues are those of a clean MQTT session, because a STOMP connection can have only 10,000 subscriptions."""
    owner = subject.mqtt("owner")
    for first in range(0, count, 500):
        owner.subscribe([f"temporary/{number}" for number in range(first, min(first + 500, count))])
        owner.confirm()

    def finish() -> None:
        owner.close()
        subject.wait("the queues are gone", lambda: subject.queue_count() <= others)

    # The bystander has one queue.
    others = subject.queue_count() - count + 1
    return finish


def broadcast(subject: Subject, count: int) -> Operation:
    subject.add_sessions(count, own_filter=False)
    publisher = subject.mqtt("publisher")

    def publish() -> None:
        publisher.publish([SHARED_TOPIC] * 10, 100)
        publisher.confirm()

    return publish


def reload(subject: Subject, count: int) -> Operation:
    """There is one address setting for every ten queues."""
    matches, xml = max(1, count // 10), subject.broker.instance / "etc" / "broker.xml"
    original = xml.read_text()

    def apply(attempts: int) -> None:
        inside = f"<max-delivery-attempts>{attempts}</max-delivery-attempts>"
        added = "".join(f'<address-setting match="team{number}.*.#">{inside}</address-setting>' for number in range(matches))
        logged, draft = subject.broker.log.stat().st_size, xml.with_suffix(".new")
        draft.write_text(original.replace("<address-settings>", f"<address-settings>{added}", 1))
        draft.replace(xml)
        subject.wait("the configuration is reloaded", lambda: "AMQ221087" in subject.broker.log_text(logged))

    apply(3)
    subject.add_queues(count, lambda number: f"team{number % matches}.jobs.{number}")
    return lambda: apply(4)


def grow(subject: Subject, count: int) -> Operation:
    return lambda: subject.add_messages(count)


def schedule(subject: Subject, count: int) -> Operation:
    return lambda: subject.add_messages(count, "AMQ_SCHEDULED_DELAY:3600000")


def search(subject: Subject, count: int) -> Operation:
    subject.admin.pipeline(message("paged.work", f"k:<{number}>", size=1000) for number in range(40_000))
    consumer = subject.stomp()

    def find() -> None:
        selectors = (f"selector:k LIKE '%<{39_999 + number}>%'" for number in range(count))
        consumer.socket.sendall(b"".join(subscription("paged.work", each, name=str(name)) for name, each in enumerate(selectors)))
        consumer.read(b"MESSAGE")

    return find


def list_queues(subject: Subject, count: int) -> Operation:
    subject.add_queues(count)
    options = json.dumps({"field": "", "operation": "", "value": "", "sortColumn": "messageCount", "sortOrder": "desc"})
    return lambda: subject.admin.manage("broker", "listQueues", options, 1, 50)


# Name, title, 10 N, preparation.
STALLS: list[tuple[str, str, int, Callable[[Subject, int], Operation]]] = [
    ("stall-expired", "A consumer meets N expired messages", 1_000_000, expired),
    ("stall-commit", "Commit of N persistent messages", 900_000, commit),
    ("stall-ack", "Cumulative acknowledgement of N messages", 900_000, acknowledge),
    ("stall-close", "Closing a connection with N temporary queues", 100_000, close),
    ("stall-broadcast", "10 QoS 1 publishes to N offline MQTT sessions", 100_000, broadcast),
    ("stall-reload", "Reload with N queues and N / 10 address settings", 10_000, reload),
    ("stall-grow", "Growing a queue to N messages", 1_000_000, grow),
    ("stall-schedule", "Growing the scheduled set to N messages", 1_000_000, schedule),
    ("stall-search", "N consumers with `LIKE` search 40,000 paged messages", 300, search),
    ("stall-list", "`listQueues` over N queues, first 50 by message count", 100_000, list_queues),
]
