# SPDX-License-Identifier: Apache-2.0
"""A model of what a volume keeps through a power loss.

- A file has the content of its last successful sync.
- The names are those at the last successful sync of any directory, as in a file system with one ordered journal.
- A failed sync marks the file's dirty pages clean, as Linux does. They can still be read, but no later sync stores them unless they are
  written again. `POSIX_FADV_DONTNEED` and `O_DIRECT` show what the device has in their place.
"""

import os
import shutil
import stat
from dataclasses import dataclass, field
from pathlib import Path

from storage.sweep.calls import Call

PAGE = 4096


@dataclass(eq=False)
class Inode:
    descriptor: int
    """Open while the file has a name, so that a new file cannot be taken for this one."""
    stored: bytes = b""
    """What the device has, without a hole at the end."""
    length: int = 0
    lost_pages: set[int] = field(default_factory=set)

    def cached(self) -> tuple[bytes, int]:
        """The content and the length. The space reserve is large, but is one hole."""
        length = os.fstat(self.descriptor).st_size
        try:
            os.lseek(self.descriptor, 0, os.SEEK_DATA)
        except OSError:
            return b"", length
        return os.pread(self.descriptor, length, 0), length

    def sync(self) -> None:
        cached, self.length = self.cached()
        content = bytearray(cached)
        for page in self.lost_pages:
            content[page * PAGE:(page + 1) * PAGE] = page_of(self.stored, page)[:len(cached[page * PAGE:(page + 1) * PAGE])]
        self.stored = bytes(content)

    def fail_sync(self) -> None:
        cached, _ = self.cached()
        self.lost_pages |= {page for page in pages_of(range(len(cached))) if page_of(cached, page) != page_of(self.stored, page)}

    def evict(self, pages: range) -> None:
        length = os.fstat(self.descriptor).st_size
        for page in self.lost_pages.intersection(pages):
            os.pwrite(self.descriptor, page_of(self.stored, page)[:max(0, length - page * PAGE)], page * PAGE)
            self.lost_pages.remove(page)


def page_of(content: bytes, page: int) -> bytes:
    return content[page * PAGE:(page + 1) * PAGE].ljust(PAGE, b"\0")


def pages_of(part: range) -> range:
    return range(part.start // PAGE, -(-part.stop // PAGE))


class PageCache:
    """Follows the calls on the files below `root`. It takes what is there at its creation for stored."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.inodes: dict[int, Inode] = {}
        # Parents come first. A directory has no inode here.
        self.names: dict[Path, Inode | None] = {}
        self.sync_names()
        for inode in self.inodes.values():
            inode.sync()

    def follow(self, call: Call, fails: bool) -> None:
        self.close_deleted()
        if call.kind == "sync":
            self.follow_sync(call, fails)
        elif not fails and any(inode.lost_pages for inode in self.inodes.values()):
            self.follow_lost_pages(call)

    def close_deleted(self) -> None:
        """Frees their space for the broker."""
        for number in [number for number, inode in self.inodes.items() if os.fstat(inode.descriptor).st_nlink == 0]:
            os.close(self.inodes.pop(number).descriptor)

    def follow_sync(self, call: Call, fails: bool) -> None:
        match self.inode_at(call.descriptor_path()), fails:
            case None, False:
                self.sync_names()
            case Inode() as inode, False:
                inode.sync()
            case Inode() as inode, True:
                inode.fail_sync()

    def follow_lost_pages(self, call: Call) -> None:
        if call.kind == "write" and (inode := self.inode_at(call.descriptor_path())):
            inode.lost_pages.difference_update(pages_of(call.written_bytes()))
        elif call.kind == "advise" and call.arguments[3] == os.POSIX_FADV_DONTNEED and (inode := self.inode_at(call.descriptor_path())):
            _, start, length, *_ = call.arguments
            # Linux keeps a page that the range covers only in part, except at the end of the file.
            size = os.fstat(inode.descriptor).st_size
            end = start + length if 0 < length < size - start else size + PAGE - 1
            inode.evict(range(-(-start // PAGE), end // PAGE))
        elif call.kind == "open" and call.open_flags() & os.O_DIRECT and os.path.exists(call.path) and (inode := self.inode_at(call.path)):
            inode.evict(range(max(inode.lost_pages, default=0) + 1))

    def inode_at(self, path: str | Path) -> Inode | None:
        if stat.S_ISDIR(os.stat(path).st_mode):
            return None
        descriptor = os.open(path, os.O_RDWR)
        inode = self.inodes.setdefault(os.fstat(descriptor).st_ino, Inode(descriptor))
        if inode.descriptor != descriptor:
            os.close(descriptor)
        return inode

    def sync_names(self) -> None:
        # A call that another thread has begun may rename a file meanwhile.
        while True:
            try:
                paths = sorted(self.root.rglob("*"))
                self.names = {path: self.inode_at(path) for path in paths}
                if paths == sorted(self.root.rglob("*")):
                    return
            except FileNotFoundError:
                pass

    def lose_power(self) -> None:
        """Leaves only what is stored. No process may be using the files."""
        shutil.rmtree(self.root)
        self.close_deleted()
        self.root.mkdir()
        first_names: dict[Inode, Path] = {}
        for path, inode in self.names.items():
            if inode is None:
                path.mkdir()
            elif (first := first_names.setdefault(inode, path)) != path:
                path.hardlink_to(first)
            else:
                with path.open("wb") as file:
                    file.write(inode.stored)
                    file.truncate(inode.length)
