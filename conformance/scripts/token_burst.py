#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures how long a burst of token logins stalls other clients.

MQTT clients log in with distinct RS256 tokens of a real provider's key (NODE_PATH must have `oidc-provider`). Meanwhile, in a process
of its own, one client sends itself a message every millisecond, and another logs in with a password every 20 ms.
The exit status is 1 if a login fails or a round trip takes longer than the limit.
"""

import argparse
import contextlib
import gc
import multiprocessing
import os
import resource
import selectors
import socket
import sys
import time
from multiprocessing.connection import Connection

from measure.report import header, row

from support.broker import core_settings
from support.oidc import Provider, WithLogins, properties_module
from support.raw_mqtt import CONNECT, PUBLISH, RawMqtt, packet, text

ACCEPTED = b"\x20\x02\x00\x00"
LOGIN_INTERVAL = 20


def observe(port: int, control: Connection) -> None:
    """After each request, measures until the next, and answers with the seconds of the round trips and of the logins."""
    gc.disable()
    with RawMqtt(port) as client:
        client.connect("observer", keepalive=0)
        client.subscribe("echo", options=0)
        control.send(None)
        while control.recv():
            trips: list[float] = []
            logins: list[float] = []
            while not control.poll(0.001):
                began = time.perf_counter()
                client.publish("echo", "x", qos=0)
                client.expect(PUBLISH)
                trips.append(time.perf_counter() - began)
                if len(trips) % LOGIN_INTERVAL == 1:
                    began = time.perf_counter()
                    with RawMqtt(port) as other:
                        assert other.connect(f"password-{len(trips)}").reason == 0
                        logins.append(time.perf_counter() - began)
            control.recv()
            control.send((trips, logins))


def log_in(port: int, requests: list[bytes], at_once: int, stack: contextlib.ExitStack) -> int:
    """Returns the number of accepted logins. Their connections stay open until `stack` is closed."""
    accepted, unsent = 0, list(requests)
    with selectors.DefaultSelector() as waiting:
        while unsent or waiting.get_map():
            while unsent and len(waiting.get_map()) < at_once:
                connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=60))
                connection.sendall(unsent.pop())
                waiting.register(connection, selectors.EVENT_READ, connection)
            ready = waiting.select(60)
            assert ready, "no login was answered for 60 s"
            for key, _ in ready:
                waiting.unregister(key.data)
                with contextlib.suppress(ConnectionError):
                    accepted += key.data.recv(len(ACCEPTED), socket.MSG_WAITALL) == ACCEPTED
    return accepted


def milliseconds(seconds: list[float]) -> list[str]:
    ordered = sorted(seconds)
    return [f"{ordered[int(share * (len(ordered) - 1))] * 1e3:.1f}" for share in (0.5, 0.99, 1)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", default="target/release/hind")
    parser.add_argument("--logins", type=int, default=10_000)
    parser.add_argument("--at-once", type=int, default=1_000, help="logins that wait for their answer (default: %(default)s)")
    parser.add_argument("--limit-ms", type=float, default=20)
    options = parser.parse_args()
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with Provider() as provider, contextlib.ExitStack() as stack:
        tokens = provider.sign(*(provider.claims(sub=f"user-{it}") for it in range(options.logins)))
        requests = [packet(CONNECT, text("MQTT") + b"\x04\xc2\0\0" + text(f"client-{number}") + text("any") + text(token))
                    for number, token in enumerate(tokens)]
        # Without the cache, each of the observer's logins is checked too.
        broker = stack.enter_context(WithLogins(options.hind, provider.module() + properties_module(), audited=False, create_flags=["--no-web"],
                                                configure=core_settings(authentication_cache_size=0)))
        control, theirs = multiprocessing.Pipe()
        observer = multiprocessing.Process(target=observe, args=(broker.port("mqtt"), theirs), daemon=True)
        observer.start()
        stack.callback(observer.kill)
        control.recv()
        # The clients would run on other machines: they must not take the CPU from the broker or the observer.
        os.nice(10)
        header("phase", "seconds", "round trip, median ms", "99 %", "longest", "password login, median ms", "99 %", "longest")
        accepted = 0
        for phase in ("idle", "burst"):
            control.send(True)
            began = time.monotonic()
            if phase == "idle":
                time.sleep(2)
            else:
                accepted = log_in(broker.port("mqtt"), requests, options.at_once, stack)
            control.send(None)
            seconds = time.monotonic() - began
            trips, logins = control.recv()
            row(phase, f"{seconds:.2f}", *milliseconds(trips), *milliseconds(logins))
        print(f"\n{accepted} of {options.logins} token logins were accepted; the keys were fetched {provider.fetches()} time(s).")
        return int(accepted < options.logins or max(trips) * 1e3 > options.limit_ms)


if __name__ == "__main__":
    sys.exit(main())
