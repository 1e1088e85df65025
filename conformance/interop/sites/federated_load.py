# SPDX-License-Identifier: Apache-2.0
"""A publisher at one site, MQTT subscribers at the nodes of another, and the ledger of what each subscription has got."""

import itertools
import math
import threading
import time
from collections import defaultdict
from functools import partial
from pathlib import Path

from ha.ledger import Ledger
from ha.link import Broken, Route
from ha.load import produce
from ha.mqtt_link import MqttLink
from ha.records import Records
from support.broker import LOGS, Broker, wait_until

TOPIC = "news.tea"
SECONDS = 120
# The time from a delivery until the broker has stored its acknowledgement.
SETTLE_SECONDS = 2
# Several publishers keep several messages in flight at each kill.
PUBLISHERS = 4
# On a busy machine the subscribers are slower than the publishers, which pause when they are this many messages ahead.
LEAD_MAX = 200


class SubscriptionLedger(Ledger):
    """Its `got` records name a subscription and a connection."""

    def __init__(self, path: Path) -> None:
        super().__init__([path])
        self.deliveries: dict[tuple[str, int], list[tuple[float, str]]] = defaultdict(list)
        self.arrivals: dict[str, list[int]] = defaultdict(list)  # subscription → its messages in order, with second copies
        self.cuts: dict[str, float] = {}  # connection → when it ended

    def enter(self, kind: str, stream: str, number: str, *rest: str) -> None:
        super().enter(kind, stream, number, *rest)
        if kind == "got":
            self.deliveries[stream, int(number)].append((float(rest[0]), rest[1]))
            self.arrivals[stream].append(int(number))

    def missing(self, subscription: str, since: float, until: float) -> list[int]:
        return [number for number, it in self.acked[TOPIC].items() if since <= it.sent_at < until and (subscription, number) not in self.got]

    def doubled(self) -> dict[tuple[str, int], list[tuple[float, str]]]:
        """The messages that came again although their client had not been cut off."""
        return {key: all_of for key, all_of in self.deliveries.items()
                if any(first == second or self.cuts.get(first, math.inf) > at + SETTLE_SECONDS
                       for (at, first), (_, second) in itertools.pairwise(all_of))}


class Publisher(MqttLink):
    def __init__(self, may_publish: threading.Event, port: int, host: str, stream: str) -> None:
        super().__init__(host, stream, port=port)
        self.may_publish = may_publish

    def send(self, stream: str, body: str) -> None:
        self.may_publish.wait()
        super().send(stream, body)


class Load:
    def __init__(self, folder: Path, resubscribes: bool = False) -> None:
        self.resubscribes = resubscribes
        self.records, self.ledger = Records(str(folder / "records")), SubscriptionLedger(folder / "records")
        LOGS[folder / "records"] = b""
        self.ended, self.threads = threading.Event(), list[threading.Thread]()
        self.places: dict[str, Broker] = {}  # client → the node that it is to use
        self.subscriptions: set[str] = set()
        self.subscribed: set[str] = set()
        self.since = math.inf
        self.connections: dict[str, Broker] = {}
        self.may_publish = threading.Event()
        self.may_publish.set()

    def start(self, work: partial[None]) -> None:
        self.threads.append(threading.Thread(target=work, daemon=True))
        self.threads[-1].start()

    def publish(self, site: Broker, rate: float) -> None:
        """A subscription takes effect at the other site a little later, so the ledger begins when each has had a message."""
        wait_until(lambda: self.subscribed == set(self.places), SECONDS, "all subscriptions")
        for first in range(PUBLISHERS):
            route = Route(partial(Publisher, self.may_publish, site.port("mqtt")), [site.host], self.ended)
            self.start(partial(produce, route, TOPIC, self.records, rate / PUBLISHERS, first, PUBLISHERS))
        self.await_flow()
        self.since = time.monotonic()

    def subscribe(self, client: str, subscription: str, topic: str, node: Broker, is_durable: bool = True) -> None:
        self.places[client] = node
        self.subscriptions.add(subscription)
        self.start(partial(self.consume, client, subscription, topic, is_durable))

    def consume(self, client: str, subscription: str, topic: str, is_durable: bool) -> None:
        """Without `resubscribes` a durable client subscribes only once, so a session that the cluster has lost stays lost."""
        def record(connection: str, _host: str, body: str) -> None:
            self.records.got(subscription, int(body.split(" ")[1]), connection)

        connections = (f"{client}/{it}" for it in itertools.count())
        while not self.ended.wait(0.1):
            node, connection, link = self.places[client], next(connections), None
            try:
                link = MqttLink(node.host, client, is_durable, partial(record, connection), node.port("mqtt"))
                self.connections[connection] = node
                if self.resubscribes or not is_durable or client not in self.subscribed:
                    link.subscribe(topic)
                    self.subscribed.add(client)
                while self.places[client] is node and not self.ended.is_set():
                    link.wait_for_end(0.1)
            except Broken:
                pass
            self.ledger.cuts.setdefault(connection, time.monotonic())
            if link:
                link.close()

    def note_end_of(self, node: Broker) -> None:
        """A slow client goes on reading from its socket for seconds after the node has ended. Its acknowledgements no longer arrive."""
        for connection, place in self.connections.copy().items():
            if place is node:
                self.ledger.cuts.setdefault(connection, time.monotonic())

    def await_flow(self, *subscriptions: str) -> None:
        """Waits until these subscriptions, or all, have got several messages that were sent from now on."""
        now = time.monotonic()

        def flows() -> bool:
            new = [number for number, it in self.ledger.read().acked[TOPIC].items() if it.sent_at >= now]
            if len(new) > LEAD_MAX and self.since < now and not subscriptions:
                self.may_publish.clear()
            return all(sum((name, it) in self.ledger.got for it in new) >= 20 for name in subscriptions or self.subscriptions)

        try:
            wait_until(flows, SECONDS, f"new messages for {subscriptions or 'all subscriptions'}", pause=0.2)
        finally:
            self.may_publish.set()

    def await_all(self) -> None:
        """Waits until each subscription has every confirmed message that has been sent so far."""
        now = time.monotonic()
        # A message that is confirmed during a wait counts for all subscriptions.
        while lost := {name: numbers for name in self.subscriptions if (numbers := self.ledger.read().missing(name, self.since, now))}:
            for name, missing in lost.items():
                self.await_backlog(name, missing, now)

    def await_backlog(self, name: str, missing: list[int], until: float) -> None:
        """A backlog may take long, but must shrink. It can begin with second copies, so each message from before `until` is progress.

        A poll reads only the new arrivals, because a scan of the whole ledger would starve the subscribers' threads.
        """
        arrivals, acked = self.ledger.arrivals[name], self.ledger.acked[TOPIC]
        seen = len(arrivals)

        def has_shrunk() -> bool:
            nonlocal seen
            self.ledger.read()
            new, seen = arrivals[seen:], len(arrivals)
            return any(number in acked and acked[number].sent_at < until for number in new)

        while missing := [number for number in missing if (name, number) not in self.ledger.got]:
            wait_until(has_shrunk, SECONDS, f"the arrival of {len(missing)} missing messages of {name}, such as {missing[:10]},", pause=0.2)

    def end(self) -> None:
        self.ended.set()
        for thread in self.threads:
            thread.join(SECONDS)
        self.records.file.close()
