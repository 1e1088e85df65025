# SPDX-License-Identifier: Apache-2.0
"""Reads the examples of the manual, and runs them as a user would type them."""

import os
import re
import signal
import subprocess
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import pytest

from support.broker import can_bind, wait_until
from support.paths import REPOSITORY

BASH = ("bash", "-e", "-c")


def blocks(page: str, heading: str, language: str = "sh") -> list[str]:
    """The code blocks in one section of a page, with its subsections. The title's section ends at the next heading."""
    text = "\n" + (REPOSITORY / page).read_text(encoding="utf-8")
    level = max(2, heading.index(" "))
    section = re.split(rf"\n#{{2,{level}}} ", text.split(f"\n{heading}\n", 1)[1])[0]
    found = re.findall(rf"^```{language}\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    assert found, f"{page} has no {language} block under {heading}"
    return found


def examples(page: str, heading: str, language: str = "sh") -> str:
    return "".join(blocks(page, heading, language))


def all_blocks(page: str) -> list[tuple[str, str]]:
    """The language and the text of each code block of a page, in order. A diagram's language is empty."""
    return re.findall(r"^ *```(\S*)\n(.*?)^ *```", (REPOSITORY / page).read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)


def with_sections(configuration: str, example: str) -> str:
    """A broker.xml with the example's children of `<core>`. If the file has such a child already, that gets the example's content."""
    section = re.compile(r"^<([\w-]+)>\n(.*?)^</\1>\n", re.MULTILINE | re.DOTALL)
    assert not section.sub("", example).strip(), f"text outside the sections of {example}"
    for found in section.finditer(example):
        end = f"</{found[1]}>"
        configuration = filled(configuration, {end: found[2] + end} if end in configuration else {"</core>": found[0] + "</core>"})
    return configuration


def filled(script: str, values: Mapping[str, str]) -> str:
    """The script with values for its placeholders, each of which it must have."""
    for placeholder, value in values.items():
        assert placeholder in script, f"{placeholder} is not in {script}"
        script = script.replace(placeholder, value)
    return script


def require_free(ports: Iterable[int]) -> None:
    """The examples name fixed ports, and must not reach another broker that has them."""
    if taken := [port for port in ports if not can_bind(port)]:
        pytest.skip(f"another program listens on {taken}")


class Terminal:
    """Runs scripts in a folder, with `hind` on the PATH and no input. `close` ends the processes that they leave."""

    def __init__(self, hind: Path, folder: Path, seconds: float = 60) -> None:
        self.folder, self.seconds = folder, seconds
        self.environment = os.environ | {"PATH": f"{hind.parent}:{os.environ['PATH']}", "no_proxy": "*"}
        self.processes: list[subprocess.Popen[bytes]] = []

    def launch(self, script: str, interpreter: Sequence[str] = BASH) -> tuple[subprocess.Popen[bytes], Path]:
        # A file, not a pipe: a service that the script starts would keep a pipe open.
        output = self.folder / f"output.{len(self.processes)}"
        with output.open("wb") as file:
            self.processes.append(subprocess.Popen([*interpreter, script], cwd=self.folder, env=self.environment,
                                                   stdin=subprocess.DEVNULL, stdout=file, stderr=file, start_new_session=True))
        return self.processes[-1], output

    def run(self, script: str, interpreter: Sequence[str] = BASH) -> str:
        """The output of a script that must succeed."""
        process, output = self.launch(script, interpreter)
        with suppress(subprocess.TimeoutExpired):
            process.wait(self.seconds)
        text = output.read_text(encoding="utf-8")
        assert process.returncode == 0, text
        return text

    def start(self, script: str, ready: str) -> subprocess.Popen[bytes]:
        """Starts a script that ends with a server in the foreground, and waits until it prints `ready`."""
        process, output = self.launch(script)
        wait_until(lambda: ready in output.read_text(encoding="utf-8") or process.poll() is not None, self.seconds, ready, pause=0.02)
        assert process.poll() is None, output.read_text(encoding="utf-8")
        return process

    def await_log(self, instance: str, text: str, count: int = 1) -> None:
        """Waits until the log of an instance has `text` so many times."""
        log = self.folder / instance / "log" / "artemis.log"
        wait_until(lambda: log.exists() and log.read_text(encoding="utf-8").count(text) >= count, self.seconds, f"{text} in {log}", pause=0.02)

    @staticmethod
    def kill(process: subprocess.Popen[bytes]) -> None:
        """Kills a script and all that it has started."""
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def close(self) -> None:
        for process in self.processes:
            self.kill(process)
