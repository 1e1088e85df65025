# SPDX-License-Identifier: Apache-2.0
"""Runs an unpacked image as an engine would: read-only, as its user, and as process 1 of its own namespaces."""

import json
import os
import shlex
import signal
import subprocess
from pathlib import Path

from support.broker import children, wait_until

INSTANCE = "/var/lib/artemis-instance"
SECONDS = 120


class Container:
    """`image` holds `rootfs` and `config.json`; `folder` gets the volume and the log."""

    def __init__(self, image: Path, folder: Path, namespace: str) -> None:
        self.root, self.namespace = image / "rootfs", namespace
        self.config = json.loads((image / "config.json").read_text())["config"]
        self.environment = dict(entry.split("=", 1) for entry in self.config["Env"])
        self.user = self.config["User"]
        self.volume, self.log_file = folder / "volume", folder / "log"
        folder.mkdir()
        subprocess.run(["cp", "-a", f"{self.root}{INSTANCE}", self.volume], check=True)
        self.read_only: dict[str, Path] = {}
        self.has_dev_fd = True

    def entered(self, words: list[str]) -> list[str]:
        uid, gid = self.user.split(":")
        enter = ["unshare", f"--root={self.root}", f"--wd={self.config['WorkingDir']}", f"--setuid={uid}", f"--setgid={gid}"]
        return [*enter, "/usr/bin/env", "-i", *(f"{name}={value}" for name, value in self.environment.items()), *words]

    def start(self, *arguments: str) -> None:
        root = str(self.root)
        steps = [["mount", "--bind", "-o", "ro", root, root], ["mount", "-t", "proc", "proc", f"{root}/proc"]]
        steps += [["mount", "-t", "tmpfs", "-o", "mode=755", "dev", f"{root}/dev"]]
        steps += [["ln", "-s", "/proc/self/fd", f"{root}/dev/fd"]] if self.has_dev_fd else []
        steps += [["cp", "-a", "/dev/null", "/dev/urandom", f"{root}/dev"], ["mount", "--bind", str(self.volume), root + INSTANCE]]
        for target, source in self.read_only.items():
            steps += [["mkdir", "-p", root + target]] if source.is_dir() else []
            steps.append(["mount", "--bind", "-o", "ro", str(source), root + target])
        steps.append(["exec", *self.entered([*self.config["Entrypoint"], *(arguments or self.config["Cmd"])])])
        command = ["ip", "netns", "exec", self.namespace, "unshare", "--mount", "--pid", "--kill-child", "sh", "-ec"]
        with self.log_file.open("wb") as log:
            script = "\n".join(map(shlex.join, steps))
            self.process = subprocess.Popen([*command, script], stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT)

    @property
    def log(self) -> str:
        return self.log_file.read_text()

    @property
    def pid(self) -> int:
        return int(children(self.process.pid)[0])

    def wait_for(self, text: str) -> None:
        wait_until(lambda: text in self.log or self.process.poll() is not None, SECONDS, text, pause=0.02)
        assert text in self.log

    def execute(self, *words: str) -> subprocess.CompletedProcess[str]:
        """As `docker exec`."""
        command = ["nsenter", f"--target={self.pid}", "--mount", "--pid", "--net", *self.entered(list(words))]
        return subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS, check=False)

    def artemis(self, *words: str, user: str = "artemis", password: str = "artemis") -> str:
        """The output of a command of the instance, which must succeed."""
        done = self.execute(f"{INSTANCE}/bin/artemis", *words, f"--user={user}", f"--password={password}")
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def is_healthy(self) -> bool:
        return self.execute(*self.config["Healthcheck"]["Test"][1:]).returncode == 0

    def stop(self, by: signal.Signals = signal.SIGTERM) -> int:
        os.kill(self.pid, by)
        return self.process.wait(SECONDS)
