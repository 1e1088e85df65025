# SPDX-License-Identifier: Apache-2.0
"""What a trial does to the disk: which operation fails, how, for how long, and what follows the healing."""

import errno
import re
from enum import StrEnum
from typing import NamedTuple, Self

BY_PATH = {"open", "create", "stat", "statfs", "rename", "link", "delete", "mkdir"}
NEEDS_SPACE = {"create", "write", "sync", "allocate", "rename", "link", "mkdir"}
# The directories that may be unmounted. Without its journal a broker starts empty, as documented.
MOUNT_POINTS = ("paging", "large-messages")


class Operation(NamedTuple):
    """A file operation, named so that another run finds it again although threads interleave differently."""

    step: str
    node: str
    kind: str
    file: str
    """The path below the data directory, with `N` for each number."""
    ordinal: int
    """Counts from 1 among the node's operations of this kind on such files, from the start of the step."""

    def __str__(self) -> str:
        return ":".join(map(str, self))

    @property
    def directory(self) -> str:
        return directory_of(self.file)


def file_class(relative_path: str) -> str:
    return re.sub(r"[0-9a-f]{8,}|\d+", "N", relative_path)


def directory_of(file: str) -> str:
    return file.partition("/")[0]


class Error(StrEnum):
    EIO = "EIO"
    ENOSPC = "ENOSPC"
    EACCES = "EACCES"
    ENOENT = "ENOENT"
    # These change the file system just before the operation, so the kernel decides what fails.
    NO_BYTES = "no-bytes"
    NO_INODES = "no-inodes"
    UNMOUNTED = "unmounted"

    @property
    def number(self) -> int:
        """0 unless the error is injected."""
        return int(getattr(errno, self.value, 0))

    @property
    def fills_disk(self) -> bool:
        return self in (Error.NO_BYTES, Error.NO_INODES)

    def applies_to(self, kind: str, file: str) -> bool:
        match self:
            case Error.EIO:
                return True
            case Error.ENOSPC | Error.NO_BYTES | Error.NO_INODES:
                return kind in NEEDS_SPACE
            case Error.EACCES | Error.ENOENT:
                return kind in BY_PATH
            case Error.UNMOUNTED:
                return kind in BY_PATH and directory_of(file) in MOUNT_POINTS


class Extent(StrEnum):
    """What fails from the operation on, until the disk is healed."""

    ONCE = "once"
    KIND = "kind"
    """Every operation of this kind on such files."""
    DIRECTORY = "directory"
    """Every operation in the directory that can have this error."""


class Ending(StrEnum):
    """What happens between the healing and the check. A process that the fault has ended is always started again."""

    RESTART = "restart"
    NO_RESTART = "no-restart"
    POWER_LOSS = "power-loss"
    LATE_POWER_LOSS = "late-power-loss"
    """The brokers first confirm further messages, so that they rely on whatever the fault has left in the page cache."""

    @property
    def loses_power(self) -> bool:
        return self in (Ending.POWER_LOSS, Ending.LATE_POWER_LOSS)


class Fault(NamedTuple):
    operation: Operation
    error: Error = Error.EIO
    extent: Extent = Extent.ONCE
    ending: Ending = Ending.RESTART

    def __str__(self) -> str:
        return ":".join(map(str, self))

    @classmethod
    def parse(cls, text: str) -> Self:
        step, node, kind, file, ordinal, error, extent, ending = text.split(":")
        return cls(Operation(step, node, kind, file, int(ordinal)), Error(error), Extent(extent), Ending(ending))

    def lasts_for(self, kind: str, file: str) -> bool:
        """Whether a later operation of the node fails too."""
        if self.extent == Extent.KIND:
            return (kind, file) == (self.operation.kind, self.operation.file)
        return self.extent == Extent.DIRECTORY and directory_of(file) == self.operation.directory and self.error.applies_to(kind, file)
