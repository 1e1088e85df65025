# SPDX-License-Identifier: Apache-2.0
"""Processes that run beside the broker, such as a witness or a lock service."""

import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Self

from support.broker import die_with_parent, free_offset, ports_at


def free_port() -> int:
    return ports_at(free_offset())[0]


class Server:
    """A process that writes to `log`, and is killed at the end of its `with` block."""

    def __init__(self, log: Path, words: Iterable[object]) -> None:
        self.log = log
        with log.open("ab") as out:
            self.process = subprocess.Popen(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT,
                                            start_new_session=True, preexec_fn=die_with_parent)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait(30)
