# SPDX-License-Identifier: Apache-2.0
"""Two replicated pairs as sites: under load, the link between them is cut, and each fails over and back."""

import itertools
import socket
import threading
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from queue import Empty

import pytest
from stomp.exception import StompException

from sites.linked import SECONDS, Site, addresses, connected
from sites.test_amqp_faults import KINDS, backlog, received, subscription
from support.broker import address_setting, changes, wait_until
from support.replicated_pair import ReplicatedPair
from support.stomp_py import Broken, Refused

pytestmark = pytest.mark.hind_only

COMMON = changes(addresses("orders", "news"), address_setting("orders", max_size_messages=100, page_size_bytes=20_000, address_full_policy="PAGE"))
EVENTS = "$ACTIVEMQ_ARTEMIS_MIRROR_far"


class Relay:
    """Forwards connections to a port. While it is cut, it discards their bytes."""

    def __init__(self, port):
        self.listener, self.to, self.is_cut, self.sockets = socket.create_server(("127.0.0.1", 0)), port, False, []
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with suppress(OSError):
            while near := self.listener.accept()[0]:
                try:
                    far = socket.create_connection(("127.0.0.1", self.to))
                except OSError:
                    near.close()
                    continue
                self.sockets += [near, far]
                for ends in [(near, far), (far, near)]:
                    threading.Thread(target=self.forward, args=ends, daemon=True).start()

    def forward(self, source, target):
        with suppress(OSError):
            while data := source.recv(65_536):
                if not self.is_cut:
                    target.sendall(data)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def reset(self):
        """Ends the connections, and the cut."""
        while self.sockets:
            with closing(self.sockets.pop()) as it, suppress(OSError):
                it.shutdown(socket.SHUT_RDWR)
        self.is_cut = False

    def close(self):
        self.listener.shutdown(socket.SHUT_RDWR)
        self.listener.close()
        self.reset()


class Load(threading.Thread):
    """Sends numbers to the active broker of a pair. With `consumes`, it also takes every third of them."""

    def __init__(self, pair, address, routing, consumes):
        super().__init__(daemon=True)
        self.pair, self.address, self.routing, self.consumes = pair, address, routing, consumes
        self.numbers, self.confirmed, self.is_over = itertools.count(), set(), threading.Event()

    def run(self):
        for broker in itertools.cycle([self.pair.primary, self.pair.backup]):
            if self.is_over.wait(0.05):
                return
            with suppress(OSError, StompException, Broken, Refused, Empty), Site(broker).client() as client:
                if self.consumes:
                    client.subscribe(self.address, ack="auto", routing=self.routing, selector="third = '0'")
                while not self.is_over.is_set():
                    number = next(self.numbers)
                    headers = {"destination": self.address, "destination-type": self.routing, "persistent": "true", "third": str(number % 3)}
                    client.post("SEND", headers | {"receipt": str(number)}, str(number))
                    client.wait(str(number), seconds=1)
                    self.confirmed.add(number)

    def proceed(self):
        goal = len(self.confirmed) + 150
        wait_until(lambda: len(self.confirmed) > goal, SECONDS, "load", pause=0.02)


def disturbed(stack, hind, inside, address, routing):
    """The source, the target and the confirmed numbers, after all faults."""
    far = ReplicatedPair(stack, Path(hind), changes(COMMON, subscription))
    relays = [stack.enter_context(closing(Relay(it.port("amqp")))) for it in (far.primary, far.backup)]
    uri = f"tcp://127.0.0.1:{relays[0].port}"
    near = ReplicatedPair(stack, Path(hind), connected(relays[0].port, inside, COMMON, lambda xml: xml.replace(uri, f"{uri}#tcp://127.0.0.1:{relays[1].port}")))
    source, load = Site(near.primary), Load(near, address, routing, consumes="mirror" in inside)
    if routing == "MULTICAST":
        source.await_queues(address, 1)
    load.start()
    stack.callback(load.is_over.set)
    for pair in (far, near):
        load.proceed()
        for relay in relays:
            relay.is_cut = True
        load.proceed()
        for relay in relays:
            relay.reset()
        load.proceed()
        pair.fail_over(kill=True)
        load.proceed()
        pair.rejoin(pair.primary)
    load.proceed()
    load.is_over.set()
    load.join()
    return source, Site(far.primary), load.confirmed


def bodies(site, queue):
    count = site.count(queue)
    with site.consumer(queue) as consumer:
        return [int(it) for it in consumer.bodies(count)]


def test_at_rest_a_mirror_equals_its_source(hind):
    with ExitStack() as stack:
        source, target, confirmed = disturbed(stack, hind, '<mirror address-filter="orders"/>', "orders", "ANYCAST")
        source.await_consumers("orders", 0)
        source.await_count(EVENTS, 0)
        target.await_count("orders", source.count("orders"))
        copy = bodies(target, "orders")
        assert copy == bodies(source, "orders")
        assert {it for it in confirmed if it % 3} <= set(copy)
        assert not confirmed <= set(copy)


@pytest.mark.parametrize(("kind", "address", "routing", "queue"), [("bridge-to-queue", "orders", "ANYCAST", "orders"), ("remote-address-policy", "news", "MULTICAST", "copy")])
def test_a_link_loses_nothing(hind, kind, address, routing, queue):
    with ExitStack() as stack:
        source, target, confirmed = disturbed(stack, hind, KINDS[kind], address, routing)
        wait_until(lambda: backlog(source, address) == 0, SECONDS, "an empty source", pause=0.05)
        assert confirmed <= set(received(target, address, queue))
