# SPDX-License-Identifier: Apache-2.0
"""A client program that stores many messages before anything else happens, and consumes them at the end.

`python -m ha.fill RECORDS COUNT BYTES HOST…`: sends `COUNT` messages of `BYTES` to the queue `fill`, says so on standard
output, and on a line of standard input consumes what is there.
"""

import sys
import threading
import time
from typing import NamedTuple

from ha.link import Route
from ha.load import SILENCE_SECONDS, consume
from ha.records import Records
from ha.stomp_link import StompLink
from ha.watcher import Unanswered

STREAM = "fill"
WINDOW_BYTES = 16 << 20  # sent and not answered
READY = "stored"


class Fill(NamedTuple):
    messages: int
    size: int


def store(link: StompLink, records: Records, fill: Fill) -> None:
    """Pipelined, because one at a time would take minutes."""
    window = max(1, min(1000, WINDOW_BYTES // fill.size))
    sent: Unanswered = {}
    for number in range(fill.messages):
        if len(sent) == window:
            note(link, sent, records)
        receipt = link.post("SEND", STREAM, f"{STREAM} {number} ".ljust(fill.size, "."), **link.SENT)
        sent[receipt] = (number, time.monotonic())
    while sent:
        note(link, sent, records)


def note(link: StompLink, sent: Unanswered, records: Records) -> None:
    number, sent_at = sent.pop(link.answer())
    records.answered(STREAM, number, sent_at, link.host)


def main() -> None:
    path, count, size, *hosts = sys.argv[1:]
    records = Records(path)
    consumed = threading.Event()
    route = Route(StompLink, hosts, consumed)
    link = route.connect(STREAM)
    assert link
    store(link, records, Fill(int(count), int(size)))
    link.close()
    print(READY, flush=True)
    sys.stdin.readline()
    threading.Thread(target=consume, args=(route, STREAM, records, {}), daemon=True).start()
    print(f"{records.wait_for_all(SILENCE_SECONDS)} missing", flush=True)


if __name__ == "__main__":
    main()
