# SPDX-License-Identifier: Apache-2.0
"""Bodies and checks of the kill -9 tests."""

import hashlib
import itertools
from collections import Counter
from collections.abc import Collection, Iterable

STALL_SECONDS = 30  # without progress, after which a round fails


def body_of(number: int, size: int) -> str:
    """A body that shows whose it is: the number, and bytes that depend on it."""
    digest = hashlib.sha256(str(number).encode()).hexdigest()
    return (f"{number} " + digest * (size // len(digest) + 1))[:size]


def repeated(numbers: Iterable[int]) -> set[int]:
    return {number for number, count in Counter(numbers).items() if count > 1}


def number_of(body: str) -> int:
    """The number that `body_of` put into a body."""
    return int(body.split(" ", 1)[0])


def out_of_order(numbers: Iterable[int]) -> set[int]:
    """The numbers that directly follow a greater one."""
    return {later for earlier, later in itertools.pairwise(numbers) if later < earlier}


class Findings(list[str]):
    """The broken guarantees of one round, which are reported together."""

    def check(self, name: str, wrong: Collection[int] | Collection[list[int]]) -> None:
        """Adds a finding if there are any `wrong` messages, or groups of messages."""
        if wrong:
            self.append(f"{name}: {len(wrong)}, first {sorted(wrong)[:5]}")
