# SPDX-License-Identifier: Apache-2.0
"""What all clients wrote down together, and what follows from it."""

import bisect
import itertools
from collections import Counter, defaultdict
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple, Self

CALL_TIMEOUT_SECONDS = 29  # a Core client's blocking send that gave up had waited 30 s
ONSET_SECONDS = 0.5  # between an event and the last answer before the gap that it causes, in either order
LOG_SLACK_SECONDS = 0.5  # a broker may answer this long before its log says that it is active
# When a broker became active, and its address.
Activation = tuple[float, str]


class Answer(NamedTuple):
    """A command that a broker took responsibility for."""

    sent_at: float
    answered_at: float
    broker: str


class Ledger:
    """Built from the records (records.py says how they look), as far as `read` has read them."""

    def __init__(self, paths: Iterable[Path]) -> None:
        self.read_so_far = dict.fromkeys(paths, 0)
        self.acked: dict[str, dict[int, Answer]] = defaultdict(dict)  # stream → number → Answer
        self.got = Counter[tuple[str, int]]()  # (stream, number) → how often
        self.failed: dict[str, list[tuple[float, float]]] = defaultdict(list)  # stream → [(sent at, failed at)]

    def read(self) -> Self:
        """Reads on from where it stood; a last line that is half written waits for the next time."""
        for path, start in self.read_so_far.items():
            if path.exists():
                with path.open("rb") as file:
                    file.seek(start)
                    text = file.read()
                whole = text[:text.rfind(b"\n") + 1]
                self.read_so_far[path] = start + len(whole)
                for line in whole.decode("ascii").splitlines():
                    self.enter(*line.split(" "))
        return self

    def enter(self, kind: str, stream: str, number: str, *rest: str) -> None:
        if kind == "acked":
            self.acked[stream][int(number)] = Answer(float(rest[0]), float(rest[1]), rest[2])
        elif kind == "failed":
            self.failed[stream].append((float(rest[0]), float(rest[1])))
        else:
            self.got[stream, int(number)] += 1

    def answers_since(self, stream: str, moment: float) -> int:
        """How many commands sent from `moment` on were answered."""
        return sum(answer.sent_at >= moment for answer in self.acked[stream].values())

    def acknowledged(self) -> int:
        return sum(map(len, self.acked.values()))

    def lost(self) -> dict[str, list[int]]:
        """Stream → numbers acknowledged and never received."""
        missing = {stream: [number for number in answers if (stream, number) not in self.got] for stream, answers in self.acked.items()}
        return {stream: sorted(numbers) for stream, numbers in missing.items() if numbers}

    def twice(self) -> int:
        """How many messages came more than once; a client that lost its connection while it acknowledged has to bear that."""
        return sum(times > 1 for times in self.got.values())

    def late_answers(self, activations: list[Activation]) -> list[Answer]:
        """Answers that break `no_late_answer`: the command was sent after another broker had answered in a later reign.

        `activations` are (moment, broker): when each became active, on the clock of the records.
        """
        activations = sorted(activations)
        answers = [(self.reign(activations, answer), answer)
                   for stream in self.acked.values() for answer in stream.values() if answer.broker != "?"]
        first: dict[int, float] = {}
        for reign, answer in answers:
            first[reign] = min(first.get(reign, answer.answered_at), answer.answered_at)
        return [answer for reign, answer in answers
                if any(later > reign and activations[later][1] != answer.broker and answer.sent_at > moment for later, moment in first.items())]

    @staticmethod
    def reign(activations: list[Activation], answer: Answer) -> int:
        """The number of the activation that this answer belongs to: its broker's last one before it."""
        own = [number for number, (moment, broker) in enumerate(activations)
               if broker == answer.broker and moment <= answer.answered_at + LOG_SLACK_SECONDS]
        return own[-1] if own else -1

    def gaps(self, events: list[float]) -> dict[tuple[int, str], float]:
        """(event, protocol) → longest time between two answers to one producer that this event caused.

        `events` are moments in order. A gap belongs to the event at which it began, or else to the last one before it.
        Those in which a blocking send waited out its client's own limit are left to `call_timeouts`.
        """
        longest: dict[tuple[int, str], float] = {}
        for stream, answers in self.acked.items():
            if "only" in stream:
                continue
            moments = sorted(answer.answered_at for answer in answers.values())
            stalls = self.stalls(stream)
            for before, after in itertools.pairwise(moments):
                event = self.cause(events, before, after)
                if event is not None and not any(before <= stall <= after for stall in stalls):
                    key = event, stream.split(".")[0]
                    longest[key] = max(longest.get(key, 0), after - before)
        return longest

    @staticmethod
    def cause(events: list[float], before: float, after: float) -> int | None:
        near = bisect.bisect_left(events, before - ONSET_SECONDS)
        if near < len(events) and events[near] <= min(after, before + ONSET_SECONDS):
            return near
        return near - 1 if near else None

    def stalls(self, stream: str) -> list[float]:
        """When the sends began that waited out their client's own limit."""
        return [sent_at for sent_at, failed_at in self.failed[stream] if failed_at - sent_at > CALL_TIMEOUT_SECONDS]

    def call_timeouts(self) -> int:
        return sum(len(self.stalls(stream)) for stream in list(self.failed))
