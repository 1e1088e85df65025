# SPDX-License-Identifier: Apache-2.0
"""Reads the format level and the records of a data directory, as engine/src/journal/FORMAT.md describes them."""

import functools
import re
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

from support.broker import Broker

LAST_KIND_OF_LEVEL_2 = 36
# The reserved XID of a part at level 2: the commit, then the part's index and what it decides.
PART_OF_LEVEL_2 = re.compile(rb"DNIH\x41\0\0\0(.{16})\0{49}\x05\0\0\0.{4}(.)", re.DOTALL)


def stated_level(data: Path) -> int:
    manifest = data / "journal" / "journal.manifest"
    return int.from_bytes(manifest.read_bytes()[8:12], "little") if manifest.exists() else 1


@functools.cache
def format_level(program: str) -> int:
    """The highest level that a program writes."""
    printed = subprocess.run([program, "--version"], capture_output=True, text=True, timeout=60, check=False).stdout
    if level := re.search(r"format level (\d+)", printed):
        return int(level[1])
    # Releases before 0.3.0 do not print it, but write it from the start.
    with Broker(program, ["--no-autotune"]) as broker:
        return stated_level(broker.instance / "data")


def segments(data: Path) -> Iterator[bytes]:
    for path in (data / "journal").glob("hind-data-*.hjn"):
        try:
            yield path.read_bytes()
        except FileNotFoundError:
            continue  # The running broker has released it.


def kinds(data: Path) -> set[int]:
    found = set()
    for segment in segments(data):
        at = 64
        while at + 40 <= len(segment) and segment[at + 4:at + 8] == segment[16:20] != bytes(4):
            length, kind = struct.unpack_from("<IB", segment, at + 8)
            found.add(kind)
            at += (40 + length + 7) // 8 * 8
    return found


def commits_of_level_2(data: Path) -> dict[bytes, bool]:
    """The large commits that have parts in the form of level 2, each with whether its last part is among them."""
    commits: dict[bytes, bool] = {}
    for segment in segments(data):
        for commit, decides in PART_OF_LEVEL_2.findall(segment):
            commits[commit] = commits.get(commit, False) or decides == b"\1"
    return commits
