# SPDX-License-Identifier: Apache-2.0
"""A file system of its own in an image file, which a test can fill, freeze or make fail. Needs root."""

import contextlib
import ctypes
import fcntl
import os
import struct
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

IMAGE_MIB = 128
# The ioctl and flag that shut ext4 down without another write.
SHUTDOWN, NO_LOG_FLUSH = 0x8004587D, 2
MNT_DETACH = 2


def run(*words: str) -> None:
    subprocess.run(words, check=True, timeout=60)


@contextlib.contextmanager
def file_system(options: str = "loop", mib: int = IMAGE_MIB) -> Iterator[Path]:
    """Its mount point. Skips the test if none can be mounted."""
    with tempfile.TemporaryDirectory(prefix="hind-frozen.") as folder:
        image, mounted = Path(folder, "image"), Path(folder, "mounted")
        with image.open("wb") as file:
            file.truncate(mib << 20)
        mounted.mkdir()
        try:
            run("mkfs.ext4", "-q", str(image))
            run("mount", "-o", options, str(image), str(mounted))
        except (subprocess.CalledProcessError, FileNotFoundError) as error:
            pytest.skip(f"cannot mount a file system: {error}")
        try:
            yield mounted
        finally:
            run("umount", "--lazy", str(mounted))


@contextlib.contextmanager
def frozen(mounted: Path) -> Iterator[None]:
    """A process that writes blocks, and cannot even be killed."""
    run("fsfreeze", "--freeze", str(mounted))
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", str(mounted))


@contextlib.contextmanager
def hung(folder: Path) -> Iterator[None]:
    """Covers a folder with a FUSE mount that nobody serves. Every path into it blocks, as on a dead file server, and fails at the end."""
    libc = ctypes.CDLL(None, use_errno=True)
    try:
        device = os.open("/dev/fuse", os.O_RDWR)
    except OSError as error:
        pytest.skip(f"cannot use FUSE: {error}")
    try:
        if libc.mount(b"hung", bytes(folder), b"fuse", 0, f"fd={device},rootmode=40000,user_id=0,group_id=0".encode()) != 0:
            pytest.skip(f"cannot mount a FUSE file system: {os.strerror(ctypes.get_errno())}")
        try:
            yield
        finally:
            assert libc.umount2(bytes(folder), MNT_DETACH) == 0
    finally:
        os.close(device)


@contextlib.contextmanager
def refusing_writes(mounted: Path) -> Iterator[None]:
    """The device fails every write. The file system survives that only if it commits no metadata meanwhile."""
    image = str(mounted.with_name("image"))
    run("sync", "--file-system", str(mounted))
    try:
        run("chattr", "+i", image)
    except (subprocess.CalledProcessError, FileNotFoundError) as error:
        pytest.skip(f"cannot make a file immutable: {error}")
    try:
        yield
    finally:
        run("chattr", "-i", image)


def lose_power(mounted: Path) -> None:
    """Discards whatever is only in the page cache, and mounts the file system again. No process may have a file open."""
    top = os.open(mounted, os.O_RDONLY)
    try:
        fcntl.ioctl(top, SHUTDOWN, struct.pack("I", NO_LOG_FLUSH))
    finally:
        os.close(top)
    run("umount", str(mounted))
    # Another mount namespace may still have the file system, and a second mount of its image would share that dead instance.
    image, copy = mounted.with_name("image"), mounted.with_name("copy")
    run("cp", "--sparse=always", str(image), str(copy))
    run("mount", "-o", "loop", str(copy.replace(image)), str(mounted))
