# SPDX-License-Identifier: Apache-2.0
"""Lock coordinators: of two brokers that ask for one lock the one that holds it has its acceptor open, and never both.

The lock is a file in a folder that both see. Its holder is killed, told to let go by an operator, and loses the folder.
"""

import json
import shutil
import subprocess
import threading

from arbiters.services import Locked, locked, manager
from support.broker import PASSWORD, USER, wait_until

SECONDS = 20
NAME = "clients"


class Coordinated(Locked):
    """Its lock coordinator is managed by the command line."""

    def lock(self, *words):
        command = [self.program, "lock", *words, "--json",
                   "--url", f"tcp://127.0.0.1:{self.port('core')}", "--user", USER, "--password", PASSWORD]
        return subprocess.run(command, capture_output=True, text=True, timeout=30, check=True).stdout

    def holds(self, status="Locked"):
        listed = json.loads(self.lock("list"))
        return listed == [{"name": NAME, "lockId": "the-lock", "status": status}] and self.accepts("stomp") == (status == "Locked")


class Watch(threading.Thread):
    """Notes whether both were ever open at once."""

    def __init__(self, *brokers):
        super().__init__(daemon=True)
        self.brokers, self.both, self.over, self.looks = brokers, 0, threading.Event(), 0

    def run(self):
        while not self.over.wait(0.005):
            self.looks += 1
            self.both += all(broker.accepts("stomp") for broker in self.brokers)


def test_only_the_holder_of_the_lock_has_its_acceptor_open(start_broker, tmp_path):
    folder = tmp_path / "locks"
    folder.mkdir()
    configure = locked(manager("org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager", locks_folder=folder))
    one = start_broker(Coordinated, configure=configure)
    wait_until(one.holds, SECONDS, "the first one holds the lock", pause=0.05)
    two = start_broker(Coordinated, configure=configure)
    watch = Watch(one, two)
    watch.start()
    wait_until(lambda: two.holds("Unlocked"), SECONDS, "the second one waits", pause=0.05)
    one.kill9()
    wait_until(two.holds, SECONDS, "the second one holds the lock of the one that was killed", pause=0.05)
    one.start()
    wait_until(lambda: one.holds("Unlocked"), SECONDS, "the first one waits", pause=0.05)
    two.lock("stop", NAME)
    wait_until(one.holds, SECONDS, "the first one holds the lock that was let go of", pause=0.05)
    assert two.holds("Stopped")
    two.lock("start", NAME)
    assert one.stop() == 0
    wait_until(two.holds, SECONDS, "the second one holds the lock of the one that has stopped", pause=0.05)
    shutil.rmtree(folder)
    wait_until(lambda: two.holds("Unlocked"), SECONDS, "without the folder it is closed", pause=0.05)
    folder.mkdir()
    wait_until(two.holds, SECONDS, "with a new one it is open again", pause=0.05)
    watch.over.set()
    watch.join()
    assert not watch.both, f"both were open, {watch.both} times of {watch.looks}"
