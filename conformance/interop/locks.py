#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lock coordinators: of two brokers that ask for one lock the one that holds it has its acceptor open, and never both.

    python3 conformance/interop/locks.py --hind target/release/hind

The lock is a file in a folder that both see. Its holder is killed, told to let go by an operator, and loses the folder.
"""

import json
import shutil
import subprocess
import tempfile
import threading
from pathlib import Path

from support.broker import PASSWORD, USER, Broker, BrokerFailure, arguments, limit_time, wait_until

SECONDS = 20
NAME = "clients"


def locked(folder):
    """A change of broker.xml: STOMP's acceptor is open while the lock is held."""
    lock = f"""<lock-coordinators><lock-coordinator name="{NAME}">
        <class-name>org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager</class-name>
        <lock-id>the-lock</lock-id><check-period>200</check-period>
        <properties><property key="locks-folder" value="{folder}"/></properties></lock-coordinator></lock-coordinators>"""
    return lambda xml: (xml.replace("<acceptors>", f"{lock}<acceptors>", 1)
                        .replace('<acceptor name="stomp"', f'<acceptor name="stomp" lock-coordinator="{NAME}"'))


class Locked(Broker):
    """It has started when its other acceptors are open."""

    def accepts(self, name="core"):
        return super().accepts(name)

    def lock(self, *words):
        command = [self.program, "lock", *words, "--json", "--url", f"tcp://127.0.0.1:{self.port('core')}", "--user", USER, "--password", PASSWORD]
        return subprocess.run(command, capture_output=True, text=True, timeout=30, check=True).stdout

    def holds(self, status="Locked"):
        return json.loads(self.lock("list")) == [{"name": NAME, "lockId": "the-lock", "status": status}] and self.accepts("stomp") == (status == "Locked")


class Watch(threading.Thread):
    """Notes whether both were ever open at once."""

    def __init__(self, *brokers):
        super().__init__(daemon=True)
        self.brokers, self.both, self.over, self.looks = brokers, 0, threading.Event(), 0

    def run(self):
        while not self.over.wait(0.005):
            self.looks += 1
            self.both += all(broker.accepts("stomp") for broker in self.brokers)


def main():
    options = arguments(__doc__.splitlines()[0]).parse_args()
    limit_time(options.seconds)
    folder = Path(tempfile.mkdtemp(prefix="hind-locks."))
    try:
        with Locked(options.hind, configure=locked(folder)) as one:
            wait_until(one.holds, SECONDS, "the first one holds the lock", pause=0.05)
            with Locked(options.hind, configure=locked(folder)) as two:
                watch = Watch(one, two)
                watch.start()
                wait_until(lambda: two.holds("Unlocked"), SECONDS, "the second one waits", pause=0.05)
                one.kill9()
                wait_until(two.holds, SECONDS, "the second one holds the lock of the one that was killed", pause=0.05)
                one.start()
                wait_until(lambda: one.holds("Unlocked"), SECONDS, "the first one waits", pause=0.05)
                two.lock("stop", NAME)
                wait_until(one.holds, SECONDS, "the first one holds the lock that was let go of", pause=0.05)
                if not two.holds("Stopped"):
                    raise BrokerFailure("the second one does not say that it was stopped")
                two.lock("start", NAME)
                if one.stop() != 0:
                    raise BrokerFailure("the first one did not stop in order")
                wait_until(two.holds, SECONDS, "the second one holds the lock of the one that has stopped", pause=0.05)
                shutil.rmtree(folder)
                wait_until(lambda: two.holds("Unlocked"), SECONDS, "without the folder it is closed", pause=0.05)
                folder.mkdir()
                wait_until(two.holds, SECONDS, "with a new one it is open again", pause=0.05)
                watch.over.set()
                watch.join()
                if watch.both:
                    raise BrokerFailure(f"both were open, {watch.both} times of {watch.looks}")
                print(f"never both open, in {watch.looks} looks")
    finally:
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
