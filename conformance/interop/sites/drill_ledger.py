# SPDX-License-Identifier: Apache-2.0
"""The records of the drill's clients, and which losses and duplicates its disasters explain."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from ha.ledger import Answer, Ledger

JOBS, RESULTS, BRIDGED = "jms.jobs", "jms.results", "amqp.bridged"
# The time from a delivery until its acknowledgement reaches the broker.
SETTLE_SECONDS = 1

# The kinds of duplicates.
UNSETTLED = "delivered just before the kill, and the acknowledgement was not mirrored"
BRIDGE_UNSETTLED = "bridged just before the kill, and the acknowledgement was not mirrored"
RETURNING = "delivered by a returning site before it had caught up"
BRIDGED_NEW = "accepted and bridged by a returning site before it had caught up"
RESTORED = "in the backup from which a site returned"
REDONE = "the result of a job that was delivered again"

# A stream, and a number in it.
Key = tuple[str, int]


class Delivery(NamedTuple):
    at: float
    site: str


@dataclass
class Disaster:
    """The loss of a site. The times are of the monotonic clock."""

    site: str
    data: str  # with which it returns: intact, restored or empty
    mirrored_until: float  # by the lag that it has reported last
    killed: float
    backup: tuple[float, float] | None = None  # up to when it has the other site's changes, and when it was taken
    started: float = math.inf
    caught_up: float = math.inf


class DrillLedger(Ledger):
    def __init__(self, paths: Iterable[Path], is_sync: bool) -> None:
        super().__init__(paths)
        self.is_sync = is_sync
        self.disasters: list[Disaster] = []
        self.deliveries: dict[Key, list[Delivery]] = defaultdict(list)
        self.commits: dict[int, list[Answer]] = defaultdict(list)
        self.awaited: dict[Key, Answer] = {}  # confirmed, and not delivered; a job counts as its result
        self.newest: dict[tuple[str, str], float] = defaultdict(float)  # stream and site → when its last confirmed send began

    def enter(self, kind: str, stream: str, number: str, *rest: str) -> None:
        super().enter(kind, stream, number, *rest)
        key = stream, int(number)
        if kind == "got":
            self.deliveries[key].append(Delivery(float(rest[0]), rest[1]))
            self.awaited.pop(key, None)
        elif kind == "acked":
            answer = self.acked[stream][key[1]]
            self.newest[stream, answer.broker] = answer.sent_at
            if stream == RESULTS:
                self.commits[key[1]].append(answer)
            elif (outcome := (RESULTS if stream == JOBS else stream, key[1])) not in self.deliveries:
                self.awaited[outcome] = answer

    def missing(self, before: float = math.inf) -> dict[Key, Answer]:
        """The messages that were confirmed before a time, and must still arrive."""
        return {key: it for key, it in self.awaited.items() if it.answered_at < before and not self.is_left_behind(it)}

    def is_left_behind(self, sent: Answer) -> bool:
        """Whether only a site that is down, or has lost its data, may have had the message."""
        return not self.is_sync and any(
            sent.broker == it.site and it.mirrored_until <= sent.answered_at < it.started
            and (it.data != "intact" or it.started == math.inf) for it in self.disasters)

    def duplicates(self) -> tuple[Counter[str], dict[Key, list[Delivery]]]:
        """The surplus deliveries by kind, and the messages with one of no known kind."""
        counts, unexplained = Counter[str](), {}
        for key, deliveries in self.deliveries.items():
            if surplus := len(deliveries) - 1:
                kinds = [kind for one in deliveries for it in self.disasters if (kind := self.kind_of(key, one, it))]
                if key[0] == RESULTS:
                    kinds += [REDONE] * (self.got[JOBS, key[1]] - 1)
                counts.update(kinds[:surplus])
                if len(kinds) < surplus:
                    unexplained[key] = deliveries
        return counts, unexplained

    def kind_of(self, key: Key, delivery: Delivery, disaster: Disaster) -> str | None:
        """Why a disaster lets a message have another delivery beside this one."""
        stream, number = key
        if self.is_in_backup(key, delivery, disaster):
            return RESTORED
        if delivery.site != disaster.site or max(self.deliveries[key]).at < disaster.killed:
            return None
        # A client works off what it has prefetched, also after the kill.
        if disaster.mirrored_until - SETTLE_SECONDS <= delivery.at < disaster.started:
            commits = self.commits[number] if stream == JOBS else []
            mirrored = disaster.started if self.is_sync else disaster.mirrored_until
            if any(it.broker == disaster.site and delivery.at < it.answered_at < mirrored for it in commits):
                return None
            return BRIDGE_UNSETTLED if stream == BRIDGED else UNSETTLED
        if not disaster.started <= delivery.at <= disaster.caught_up:
            return None
        if stream != BRIDGED:
            return RETURNING
        sent = self.acked[stream].get(number)
        return BRIDGED_NEW if sent and sent.broker == disaster.site and sent.answered_at >= disaster.started else None

    def is_in_backup(self, key: Key, delivery: Delivery, disaster: Disaster) -> bool:
        """Whether the restored site had accepted the message before its backup, and learnt of this delivery only afterwards."""
        if not disaster.backup or max(self.deliveries[key]).at < disaster.started:
            return False
        sent, (complete_until, taken) = self.acked[key[0]].get(key[1]), disaster.backup
        sends = self.commits[key[1]] if key[0] == RESULTS else [sent] if sent else []
        return (complete_until - SETTLE_SECONDS <= delivery.at < disaster.started
                and any(it.broker == disaster.site and it.sent_at < taken for it in sends))
