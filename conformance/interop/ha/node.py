# SPDX-License-Identifier: Apache-2.0
"""One broker of the pair: an instance on a host of the network, started, stopped, killed, suspended."""

import contextlib
import datetime
import os
import re
import shutil
import signal
import subprocess
import time

from support.broker import BrokerFailure, die_with_parent, wait_until

from .network import address

USER = PASSWORD = "a"
ACTIVE = "Server is now active"  # AMQ221007, or AMQ221010 of a backup over a shared store
SYNCHRONIZED, ANNOUNCED = "AMQ221024", "AMQ221031"
STARTING, STOPPED = "AMQ221000", "AMQ221002"
TAKES_OVER = "AMQ221037"
REPLICA_LOST = "AMQ22209[12]"  # it failed, or it stopped
START_SECONDS = 180  # a JVM on a machine that others use, too
CREATE = ["--silent", "--user", USER, "--password", PASSWORD, "--allow-anonymous", "--no-web", "--no-autotune",
          "--nio", "--java-memory", "512M", "--cluster-user", "pair", "--cluster-password", "pair-secret"]


class Node:
    """`name` is its host's name, too. Its log goes on over restarts; waits look only behind a mark in it."""

    def __init__(self, network, name, program, home, store=None, isolation=None, arbiter=None):
        """`store`: the folder that it shares with the other one, instead of replication; `isolation`: its isolation-policy; `arbiter`: whom it asks."""
        self.network, self.name, self.program = network, name, program
        self.host = address(name)
        self.instance = home / name
        self.data = store or self.instance / "data"
        self.kind = ["--shared-store", "--failover-on-shutdown", "--data", store] if store else ["--replicated"]
        self.policy = f"<isolation-policy>{isolation}</isolation-policy>" if isolation else arbiter.policy if arbiter else ""
        self.connector = arbiter.connector if arbiter else ""
        self.standing_by = ANNOUNCED if store else SYNCHRONIZED
        self.log = home / f"{name}.log"
        self.process = None
        self.started, self.started_at = 0, 0  # the last start: its moment, and where the log stood
        self.xml = None
        self.disk = None  # of its own, where it has one

    def create(self, backup):
        """As the command line makes it, instead of what an earlier round left; `backup` is the second of the pair."""
        shutil.rmtree(self.instance, ignore_errors=True)
        words = [self.program, "create", self.instance, "--host", self.host, "--name", self.name, *CREATE, *self.kind]
        made = subprocess.run(self.network.command(self.name, [*words, *(["--backup"] if backup else [])]),
                              capture_output=True, text=True, timeout=START_SECONDS, check=False)
        if made.returncode != 0:
            raise BrokerFailure(f"create ended with {made.returncode}: {made.stdout}{made.stderr}")
        self.xml = self.configuration().read_text(encoding="utf-8")
        if self.policy:
            self.xml = re.sub("<backup/>", "<backup></backup>", self.xml)
            self.xml, changed = re.subn(r"<replication>\s*<(primary|backup)>", rf"\g<0>{self.policy}", self.xml)
            self.xml = self.xml.replace("</connectors>", f"{self.connector}</connectors>")
            if not changed:
                raise BrokerFailure("no <replication> in the XML that `create` wrote")

    def configuration(self):
        return self.instance / "etc" / "broker.xml"

    def reset(self, log, change):
        """As new: no data, a fresh log at `log`, and broker.xml as `create` wrote it but for `change`."""
        shutil.rmtree(self.data, ignore_errors=True)
        self.data.mkdir()
        self.configuration().write_text(change(self.xml), encoding="utf-8")
        self.log = log
        self.log.touch()

    def start(self):
        """Starts the process; what it becomes has to be waited for."""
        self.started, self.started_at = time.monotonic(), self.mark()
        words = [self.instance / "bin" / "artemis", "run"]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                self.network.command(self.name, self.disk.command(words) if self.disk else words),
                stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT, start_new_session=True, preexec_fn=die_with_parent)
        if self.disk:
            self.disk.process = self.process

    def mark(self):
        return self.log.stat().st_size

    def says(self, text, since=None):
        """Whether its log has `text` behind the mark `since`; without one, since the last start."""
        with self.log.open("rb") as log:
            log.seek(self.started_at if since is None else since)
            return text.encode() in log.read()

    def wait_for(self, text, since=None, seconds=START_SECONDS):
        def said():
            if self.says(text, since):
                return True
            if not self.runs():
                raise BrokerFailure(f"{self.name} ended with status {self.process.returncode} before it said {text}")
            return False
        wait_until(said, seconds, f"{text} in the log of {self.name}")

    def runs(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        os.killpg(self.process.pid, number)

    def terminate(self, seconds=120):
        """SIGTERM; returns when the process has ended."""
        self.signal(signal.SIGTERM)
        self.process.wait(seconds)

    def kill(self, wait=True):
        if self.runs():
            self.signal(signal.SIGKILL)
        if wait and self.process:
            self.process.wait(30)

    def suspend(self):
        self.signal(signal.SIGSTOP)

    def resume(self):
        self.signal(signal.SIGCONT)

    @contextlib.contextmanager
    def failing_syncs(self):
        """While this lasts, every fsync and fdatasync answers with an I/O error: `strace` sees to that, no kernel module."""
        calls = "fsync,fdatasync,sync_file_range,msync"
        tracer = subprocess.Popen(
            ["strace", "-f", "-qq", "-o", "/dev/null", "-e", f"trace={calls}", "-e", f"inject={calls}:error=EIO", "-p", str(self.process.pid)],
            stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
        try:
            yield
        finally:
            tracer.terminate()
            tracer.wait(30)

    def moments(self, text):
        """When its log said this (a regular expression), each time, on the monotonic clock."""
        offset = time.time() - time.monotonic()
        log = self.log.read_text(encoding="utf-8", errors="replace")
        stamps = re.findall(rf"^(\d{{4}}-\d\d-\d\d \d\d:\d\d:\d\d,\d{{3}}) .*(?:{text})", log, re.MULTILINE)
        return [datetime.datetime.strptime(stamp, "%Y-%m-%d %H:%M:%S,%f").timestamp() - offset for stamp in stamps]
