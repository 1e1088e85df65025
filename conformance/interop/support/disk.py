# SPDX-License-Identifier: Apache-2.0
"""A file system of its own in an image file, which a test can fill or freeze. Needs root."""

import contextlib
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

IMAGE_MIB = 128


def run(*words: str) -> None:
    subprocess.run(words, check=True, timeout=60)


@contextlib.contextmanager
def file_system() -> Iterator[Path]:
    """Its mount point. Skips the test if none can be mounted."""
    with tempfile.TemporaryDirectory(prefix="hind-frozen.") as folder:
        image, mounted = Path(folder, "image"), Path(folder, "mounted")
        with image.open("wb") as file:
            file.truncate(IMAGE_MIB << 20)
        mounted.mkdir()
        try:
            run("mkfs.ext4", "-q", str(image))
            run("mount", "-o", "loop", str(image), str(mounted))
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
