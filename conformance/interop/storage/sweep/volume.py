# SPDX-License-Identifier: Apache-2.0
"""The file system under a data directory, which a fault can fill or take a directory from."""

import ctypes
import errno
import itertools
import os
import shutil
from contextlib import ExitStack
from pathlib import Path

CLONE_NEWNS, CLONE_NEWUSER = 0x20000, 0x10000000
RECURSIVELY_PRIVATE = 0x4000 | 0x40000
DETACH = 2
MARKER = ".hind-volume"
# With less than 128 MiB to spare, a broker keeps no idle files and so makes other calls.
TMPFS_OPTIONS = b"size=224m,nr_inodes=400"

libc = ctypes.CDLL(None, use_errno=True)


class CannotMount(Exception):
    """This user may not make a mount namespace."""


def check(result: int) -> None:
    if result != 0:
        raise CannotMount(f"cannot mount a tmpfs: {os.strerror(ctypes.get_errno())}")


def enter_mount_namespace() -> None:
    """The mounts of this process then end with it. It must have only one thread."""
    user, group = os.geteuid(), os.getegid()
    check(libc.unshare(CLONE_NEWNS | (CLONE_NEWUSER if user else 0)))
    if user:
        try:
            for name, text in ("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1"):
                Path("/proc/self", name).write_text(text)
        except PermissionError as error:
            raise CannotMount(f"cannot set up a user namespace: {error}") from error
    check(libc.mount(None, b"/", None, RECURSIVELY_PRIVATE, None))


class Volume:
    """A folder with the data directory `data`, beside which another program takes the space."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.data = path / "data"
        self.foreign = path / "foreign"
        self.unmounted: str | None = None
        path.mkdir()

    def mount_tmpfs(self, stack: ExitStack) -> None:
        check(libc.mount(b"sweep", bytes(self.path), b"tmpfs", 0, TMPFS_OPTIONS))
        stack.callback(libc.umount2, bytes(self.path), DETACH)

    def take_bytes(self) -> None:
        self.foreign.mkdir()
        with (self.foreign / "bytes").open("wb") as file:
            # A call that another thread has begun may take or free space meanwhile.
            while free := shutil.disk_usage(self.path).free:
                try:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, free)
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise

    def take_inodes(self) -> None:
        self.foreign.mkdir()
        try:
            for number in itertools.count():
                (self.foreign / str(number)).touch()
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise

    def unmount(self, directory: str) -> None:
        """Leaves an empty mount point. Open files keep working, as after a lazy unmount."""
        # A volume that goes before its first marker was missing at the first start, which the plan leaves out.
        if (self.data / directory / MARKER).exists():
            (self.data / directory).rename(self.path / "unmounted")
            (self.data / directory).mkdir(exist_ok=True)
            self.unmounted = directory

    def hides_own_marker(self) -> bool:
        """Whether the returned volume hides a mount point that the broker has taken for a new disk."""
        markers = {it.read_bytes() for it in self.data.glob(f"*/{MARKER}")}
        hidden = self.path / "unmounted" / MARKER
        return hidden.exists() and hidden.read_bytes() not in markers

    def has_marked_mount_point(self) -> bool:
        return self.unmounted is not None and (self.data / self.unmounted / MARKER).exists()

    def keep_mount_point(self) -> None:
        """The volume never returns."""
        shutil.rmtree(self.path / "unmounted")
        self.unmounted = None

    def heal(self) -> None:
        shutil.rmtree(self.foreign, ignore_errors=True)
        if self.unmounted:
            # The returning volume hides what was written to the mount point.
            exchange(self.path / "unmounted", self.data / self.unmounted)
            self.unmounted = None


def exchange(first: Path, second: Path) -> None:
    current_directory, rename_exchange = -100, 2
    if libc.renameat2(current_directory, bytes(first), current_directory, bytes(second), rename_exchange) != 0:
        raise OSError(ctypes.get_errno(), f"cannot exchange {first} and {second}")
