# SPDX-License-Identifier: Apache-2.0
"""Compiles the suite's Java programs and fetches their libraries. A build is kept until its input changes."""

import fcntl
import hashlib
import os
import shutil
import subprocess
from collections.abc import Iterable
from pathlib import Path

from support.paths import INTEROP, REPOSITORY

BUILDS = Path(os.environ.get("HIND_INTEROP_TARGET_DIR", REPOSITORY / "target")) / "interop"
JMS = INTEROP / "protocols" / "jms"
JAKARTA_PROFILES = {"jakarta", "openwire-6", "qpid-jakarta"}
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"]


def sources(*folders: str) -> list[Path]:
    """The Java files of these folders of the JMS project."""
    return sorted(file for folder in folders for file in (JMS / "src" / folder).rglob("*.java"))


def class_path(name: str, profile: str = "", files: Iterable[Path] = (), pom: Path = JMS / "pom.xml") -> str:
    """The class path of these files, compiled against the libraries of a profile. `name` tells apart the builds of one profile."""
    texts = {file.name: file.read_text(encoding="utf-8") for file in files}
    if profile in JAKARTA_PROFILES:
        texts = {file: text.replace("javax.jms", "jakarta.jms") for file, text in texts.items()}
    key = hashlib.sha256(repr([pom.read_bytes(), texts]).encode()).hexdigest()
    output = BUILDS / f"{name}-{profile}".rstrip("-")
    BUILDS.mkdir(parents=True, exist_ok=True)
    if not (output / key).exists():
        # One build at a time: Maven's local repository is not safe for concurrent downloads.
        with (BUILDS / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (output / key).exists():
                build(pom, profile, texts, output)
                (output / key).touch()
    return f"{output / 'classes'}:{output / 'lib'}/*"


def build(pom: Path, profile: str, texts: dict[str, str], output: Path) -> None:
    shutil.rmtree(output, ignore_errors=True)
    (output / "src").mkdir(parents=True)
    for file, text in texts.items():
        (output / "src" / file).write_text(text, encoding="utf-8")
    command = ["mvn", "-q", "-B", "-f", str(pom), *["-P", profile] * bool(profile), f"-Dsources={output / 'src'}", f"-Doutput={output}",
               f"-DoutputDirectory={output / 'lib'}", *["compile"] * bool(texts), "dependency:copy-dependencies"]
    subprocess.run(command, check=True, timeout=900, stdin=subprocess.DEVNULL)
