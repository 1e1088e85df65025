#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A disk that no longer answers: a broker whose journal is on a frozen file system does what `critical-analyzer-policy` says.

    sudo python3 conformance/interop/frozen_disk.py --hind target/release/hind
"""

import contextlib
import subprocess
import tempfile
import threading
from pathlib import Path

from support.broker import Broker, BrokerFailure, arguments, core_settings, limit_time, wait_until
from support.stomp_py import Client, text

IMAGE_MIB = 128
HALTED = 70
SAID = {"LOG": "AMQ224081", "SHUTDOWN": "AMQ224080", "HALT": "AMQ224079"}


def run(*words):
    subprocess.run(words, check=True, timeout=60)


@contextlib.contextmanager
def file_system():
    """A folder on a file system of its own, which can be frozen."""
    with tempfile.TemporaryDirectory(prefix="hind-frozen.") as folder:
        image, mounted = Path(folder, "image"), Path(folder, "mounted")
        with image.open("wb") as file:
            file.truncate(IMAGE_MIB << 20)
        mounted.mkdir()
        run("mkfs.ext4", "-q", str(image))
        run("mount", "-o", "loop", str(image), str(mounted))
        try:
            yield mounted
        finally:
            run("umount", "--lazy", str(mounted))


@contextlib.contextmanager
def frozen(mounted):
    """Whoever writes waits, and cannot even be killed."""
    run("fsfreeze", "--freeze", str(mounted))
    try:
        yield
    finally:
        run("fsfreeze", "--unfreeze", str(mounted))


def send(port, body):
    """Sends a message whose receipt may never come."""
    with contextlib.suppress(Exception), Client(port) as client:
        client.send("kept", body, persistent="true")


def follows(hind, policy):
    analyzer = core_settings(critical_analyzer_timeout=400, critical_analyzer_check_period=200, critical_analyzer_policy=policy)
    with file_system() as mounted, Broker(hind, ["--data", str(mounted / "data")], configure=analyzer) as broker:
        with Client(broker.port("stomp")) as client:
            client.send("kept", "before", persistent="true")
        with frozen(mounted):
            late = threading.Thread(target=send, args=[broker.port("stomp"), "late"])
            late.start()
            wait_until(lambda: SAID[policy] in broker.log_text(), 20, f"{policy} is followed")
        if policy == "LOG":
            broker.assert_alive()
        else:
            status = broker.process.wait(60)
            if policy == "HALT" and status != HALTED:
                raise BrokerFailure(f"it ended with status {status}")
            broker.start()
        late.join()
        with Client(broker.port("stomp")) as client:
            client.subscribe("kept")
            if text(client.message()) != "before":
                raise BrokerFailure("the message before is not the first one")
    print(f"{policy}: said, done, and nothing lost", flush=True)


def main():
    options = arguments(__doc__.splitlines()[0]).parse_args()
    limit_time(options.seconds)
    try:
        with file_system():
            pass
    except subprocess.CalledProcessError as error:
        print(f"skipped: no file system in a file can be mounted here ({error})")
        return
    for policy in SAID:
        follows(options.hind, policy)


if __name__ == "__main__":
    main()
