# SPDX-License-Identifier: Apache-2.0
"""What a client program writes down: a line for each message that was answered, refused or received.

Times are of the monotonic clock, which all processes of a machine share. Fields are separated by spaces:

    acked  STREAM NUMBER SENT-AT ANSWERED-AT BROKER
    failed STREAM NUMBER SENT-AT FAILED-AT BROKER
    got    STREAM NUMBER AT BROKER
"""

import threading
import time


class Records:
    """The file, and what is acknowledged and has not arrived yet."""

    def __init__(self, path: str) -> None:
        self.file = open(path, "a", encoding="ascii", buffering=1)  # noqa: SIM115 — open as long as the program runs
        self.changed = threading.Condition()
        self.received, self.missing = set[tuple[str, int]](), set[tuple[str, int]]()
        self.acknowledged = 0

    def answered(self, stream: str, number: int, sent_at: float, host: str) -> None:
        with self.changed:
            self.acknowledged += 1
            if (stream, number) not in self.received:
                self.missing.add((stream, number))
            self.write("acked", stream, number, sent_at, time.monotonic(), host)

    def failed(self, stream: str, number: int, sent_at: float, host: str) -> None:
        with self.changed:
            self.write("failed", stream, number, sent_at, time.monotonic(), host)

    def got(self, stream: str, number: int, host: str) -> None:
        with self.changed:
            self.received.add((stream, number))
            self.missing.discard((stream, number))
            self.write("got", stream, number, time.monotonic(), host)
            self.changed.notify_all()

    def write(self, *fields: object) -> None:
        print(*(f"{field:.6f}" if isinstance(field, float) else field for field in fields), file=self.file)

    def wait_for_all(self, silence_seconds: float) -> int:
        """Returns when everything acknowledged has arrived, or nothing has for so long; the answer is how many are missing."""
        with self.changed:
            while self.missing and self.changed.wait(silence_seconds):
                pass
            return len(self.missing)
