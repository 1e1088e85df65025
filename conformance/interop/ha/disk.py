# SPDX-License-Identifier: Apache-2.0
"""A small disk of a broker's own, which can be full or hang while all others work."""

import contextlib
import fcntl
import os
import subprocess
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import BinaryIO

SIZE = 768 << 20
FILLER = "filler"
FIFREEZE, FITHAW = 0xC0045877, 0xC0045878


class Disk:
    """A file system in a file, mounted over `folder` for the broker's process alone: nothing is left when that ends but the file."""

    def __init__(self, image: Path, folder: Path) -> None:
        self.image, self.folder = image, folder
        self.pid = 0  # of the broker
        image.unlink(missing_ok=True)
        with image.open("wb") as file:
            file.truncate(SIZE)
        subprocess.run(["mkfs.ext4", "-q", "-m", "0", image], check=True, capture_output=True)

    def command(self, words: Sequence[object]) -> list[object]:
        """`words`, after the mount and in the same process; `ip netns exec` has given it mounts of its own."""
        return ["sh", "-c", 'mount -o loop "$0" "$1" && shift && exec "$@"', self.image, self.folder, *words]

    def inside(self) -> Path:
        """The folder as the broker sees it."""
        return Path(f"/proc/{self.pid}/root{self.folder}")

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Every write blocks. The descriptor thaws the file system also if the broker has ended."""
        folder = os.open(self.inside(), os.O_RDONLY)
        with contextlib.ExitStack() as stack:
            stack.callback(os.close, folder)
            assert os.fstat(folder).st_dev != self.image.stat().st_dev, f"{self.image} is not mounted"
            fcntl.ioctl(folder, FIFREEZE)
            stack.callback(fcntl.ioctl, folder, FITHAW)
            yield

    def fill(self) -> None:
        """Takes all there is: by blocks as long as that goes, then to the last byte."""
        with (self.inside() / FILLER).open("ab") as filler:
            for size in [16 << 20, 1 << 20, 4096]:
                while self.take(filler, size):
                    pass

    @staticmethod
    def take(filler: BinaryIO, size: int) -> bool:
        try:
            os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, size)
        except OSError:
            return False
        return True

    def free(self) -> None:
        """Gives the room back; a broker that has ended is done that service at its next start."""
        try:
            (self.inside() / FILLER).unlink()
        except OSError:
            subprocess.run(["debugfs", "-w", "-R", f"rm {FILLER}", self.image], check=True, capture_output=True)
