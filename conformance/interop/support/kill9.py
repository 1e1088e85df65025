# SPDX-License-Identifier: Apache-2.0
"""Bodies and checks of the kill -9 tests."""

import hashlib
from collections import Counter
from collections.abc import Iterable


def body_of(number: int, size: int) -> str:
    """A body that shows whose it is: the number, and bytes that depend on it."""
    digest = hashlib.sha256(str(number).encode()).hexdigest()
    return (f"{number} " + digest * (size // len(digest) + 1))[:size]


def repeated(numbers: Iterable[int]) -> set[int]:
    return {number for number, count in Counter(numbers).items() if count > 1}
