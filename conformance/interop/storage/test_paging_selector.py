# SPDX-License-Identifier: Apache-2.0
"""A consumer whose selector matches only the last of many paged messages gets it soon, and holds up nobody."""

import time

import pytest

from support import flood
from support.broker import address_setting

pytestmark = [pytest.mark.exclusive, pytest.mark.hind_only]

SECONDS_MAX = 2.0  # for a million


def test_a_selective_consumer_far_behind_finds_its_message(start_broker, setting):
    messages = setting("messages", 200_000)
    small = address_setting("paging.#", max_size_bytes="1M", page_size_bytes="10M", address_full_policy="PAGE")
    broker = start_broker(configure=small)
    port = broker.port("stomp")
    took = flood.fill(port, "paging.many", messages, last_headers="colour:red\n", more=b"size:small\n")
    print(f"{messages} messages of 1 KiB paged in {took:.1f} s ({messages / took:.0f}/s)")
    assert "AMQ222038" in broker.log_text(), "nothing was paged"
    found = [search(port) for _ in range(3)]
    print(f"found the last one after {', '.join(f'{seconds:.2f}' for seconds in found)} s; "
          f"resident at most {broker.memory_kib('VmHWM') / 1024:.0f} MiB")
    limit = SECONDS_MAX * max(1, messages / 1_000_000)
    assert min(found) <= limit, f"it took longer than {limit} s every time"
    took, first = flood.drain(port, "paging.many", messages)
    print(f"drained by a consumer without a selector in {took:.1f} s, the first message after {first * 1000:.0f} ms")
    assert broker.stop() == 0


def search(port):
    """How long a consumer waits for the red one; it is given back unacknowledged."""
    connection = flood.connect(port)
    began = time.monotonic()
    flood.subscribe(connection, "paging.many", "selector:colour = 'red'")
    frames = connection.frames()
    took = time.monotonic() - began
    assert len(frames) == 1 and b"\ncolour:red\n" in frames[0], frames
    connection.send(b"UNSUBSCRIBE\nid:paging.many\nreceipt:r\n\n\0")
    assert flood.RECEIPT.search(connection.frames()[0])
    connection.close()
    return took
