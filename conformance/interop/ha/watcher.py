# SPDX-License-Identifier: Apache-2.0
"""Somebody who keeps sending to one broker alone, whatever becomes of it: who answers that should not?

It does not wait for answers and never gives a silent broker up, so that a process that was suspended finds commands
that were sent while another broker served.
"""

import itertools
import queue
import time

from ha.link import Broken, Route
from ha.records import Records
from ha.stomp_link import StompLink

PAUSE_SECONDS = 0.1
UNANSWERED_MAX = 2000  # what fits into the sockets' buffers; then it waits
# Receipt → the number of the message, and when it was sent.
Unanswered = dict[str, tuple[int, float]]


def watch(route: Route[StompLink], stream: str, records: Records) -> None:
    """Sends ten times a second until the route ends; what is answered is in the ledger like any message."""
    link: StompLink | None = None
    sent: Unanswered = {}
    for number in itertools.count():
        if route.stop.wait(PAUSE_SECONDS):
            return
        try:
            if link is None:
                link, sent = route.connect(stream, heart_beats=False), {}
                if link is None:
                    return
            if len(sent) < UNANSWERED_MAX:
                receipt = link.post("SEND", stream, f"{stream} {number} .", **link.SENT)
                sent[receipt] = (number, time.monotonic())
            note_answers(link, stream, sent, records)
        except Broken:
            link = link.left() if link else None


def note_answers(link: StompLink, stream: str, sent: Unanswered, records: Records) -> None:
    while True:
        try:
            receipt = link.answers.get_nowait()
        except queue.Empty:
            return
        if receipt is None:
            raise Broken("the connection ended")
        if receipt in sent:
            number, sent_at = sent.pop(receipt)
            records.answered(stream, number, sent_at, link.host)
