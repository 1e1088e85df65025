# SPDX-License-Identifier: Apache-2.0
"""System calls on files, as seccomp reports them: the kind of each call, and its file."""

import os
import struct
from dataclasses import dataclass

AT_FDCWD = -100
# The commands of fcntl that take or test a record lock.
LOCK_COMMANDS = (5, 6, 7, 36, 37, 38)
PATH_MAX = 4096


def table(descriptor: int | None, path: int | None, **kinds: str) -> dict[str, tuple[str, int | None, int | None]]:
    return {name: (kind, descriptor, path) for kind, names in kinds.items() for name in names.split()}


# For each system call: its kind, and which arguments are the descriptor and the path. Rust ignores the result of `close`.
SYSTEM_CALLS = {
    **table(0, None, read="read readv pread64 preadv preadv2", write="write writev pwrite64 pwritev pwritev2 sendfile",
            sync="fsync fdatasync", fstat="fstat fstatfs", list="getdents64", truncate="ftruncate", allocate="fallocate",
            advise="fadvise64", lock="flock fcntl", chmod="fchmod fchown"),
    **table(2, None, write="copy_file_range"),
    **table(None, 0, open="open", stat="stat lstat access readlink", statfs="statfs", rename="rename", link="link", delete="unlink rmdir",
            mkdir="mkdir", truncate="truncate", chmod="chmod chown"),
    **table(0, 1, open="openat", stat="statx newfstatat faccessat faccessat2 readlinkat", rename="renameat renameat2", link="linkat",
            delete="unlinkat", mkdir="mkdirat", chmod="fchmodat fchownat"),
}


@dataclass(frozen=True)
class Call:
    """A system call that has not run yet. Its thread waits until the call is answered."""

    thread: int
    name: str
    arguments: tuple[int, ...]
    kind: str
    path: str

    def open_flags(self) -> int:
        return self.arguments[1 if self.name == "open" else 2]

    def descriptor_path(self) -> str:
        """A path to the file of a call on a descriptor, which works after a rename or deletion too."""
        return f"/proc/{self.thread}/fd/{signed(self.arguments[SYSTEM_CALLS[self.name][1] or 0])}"

    def written_bytes(self) -> range:
        """The part of the file that a write covers."""
        length = self.arguments[{"copy_file_range": 4, "sendfile": 3}.get(self.name, 2)]
        if "writev" in self.name:
            vectors = memory(self.thread, self.arguments[1], 16 * length)
            length = sum(size for _, size in struct.iter_unpack("QQ", vectors))
        if self.name.startswith("pwrite"):
            start = self.arguments[3]
        else:
            with open(self.descriptor_path().replace("/fd/", "/fdinfo/")) as info:
                start = int(info.readline().removeprefix("pos:"))
        return range(start, start + length)


def decode(thread: int, name: str, arguments: tuple[int, ...]) -> Call | None:
    """None if the call names no file, as with a bad descriptor, or if its thread has ended."""
    kind, descriptor_index, path_index = SYSTEM_CALLS[name]
    descriptor = AT_FDCWD if descriptor_index is None else signed(arguments[descriptor_index])
    try:
        given = "" if path_index is None else os.fsdecode(memory(thread, arguments[path_index], PATH_MAX).partition(b"\0")[0])
        base = "" if given.startswith("/") else os.readlink(f"/proc/{thread}/" + ("cwd" if descriptor == AT_FDCWD else f"fd/{descriptor}"))
    except (ProcessLookupError, FileNotFoundError):
        return None
    if kind == "open" and arguments[1 if name == "open" else 2] & os.O_CREAT:
        kind = "create"
    elif kind == "stat" and not given:
        kind = "fstat"
    return Call(thread, name, arguments, kind, os.path.normpath(os.path.join(base.removesuffix(" (deleted)"), given)))


def memory(thread: int, address: int, length: int) -> bytes:
    """Fewer bytes at the end of a mapping, and none at a null pointer."""
    if not address:
        return b""
    file = os.open(f"/proc/{thread}/mem", os.O_RDONLY)
    try:
        return os.pread(file, length, address)
    finally:
        os.close(file)


def signed(argument: int) -> int:
    """An argument of C's type `int`."""
    return (argument + (1 << 31)) % (1 << 32) - (1 << 31)
