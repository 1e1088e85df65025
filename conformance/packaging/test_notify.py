# SPDX-License-Identifier: Apache-2.0
"""What the broker sends to systemd's notification socket."""

import socket
import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from support.broker import ACTIVE, Broker

SECONDS = 60


@pytest.fixture
def manager(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[socket.socket]:
    path = str(tmp_path_factory.mktemp("n") / "socket")
    monkeypatch.setenv("NOTIFY_SOCKET", path)
    monkeypatch.setenv("WATCHDOG_USEC", "1000000")
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as receiver:
        receiver.bind(path)
        receiver.settimeout(SECONDS)
        yield receiver


@pytest.fixture
def create(hind: Path) -> Iterator[Callable[..., Broker]]:
    with ExitStack() as brokers:

        def created(*flags: str) -> Broker:
            broker = Broker(hind, ["--no-autotune", *flags])
            brokers.push(broker)
            broker.create()
            return broker

        yield created


def wait_for(manager: socket.socket, line: str) -> None:
    end = time.monotonic() + SECONDS
    while line not in manager.recv(4096).decode().splitlines():
        assert time.monotonic() < end, f"the broker did not send {line}"


def test_a_broker_is_ready_when_its_ports_accept(manager: socket.socket, create: Callable[..., Broker]) -> None:
    broker = create()
    broker.launch()
    wait_for(manager, "READY=1")
    assert all(broker.accepts(name) for name in ["core", "amqp", "mqtt", "stomp"])
    wait_for(manager, "WATCHDOG=1")
    wait_for(manager, "WATCHDOG=1")
    assert broker.process is not None
    broker.process.terminate()
    wait_for(manager, "STOPPING=1")
    assert broker.process.wait(SECONDS) == 0


def test_a_passive_backup_is_ready(manager: socket.socket, create: Callable[..., Broker], tmp_path: Path) -> None:
    pair = ["--shared-store", "--data", str(tmp_path / "store")]
    primary, backup = create(*pair), create(*pair, "--backup")
    primary.launch()
    wait_for(manager, "READY=1")
    backup.launch()
    wait_for(manager, "READY=1")
    assert backup.runs() and ACTIVE not in backup.log_text()


def test_a_broker_that_cannot_start_is_never_ready(manager: socket.socket, create: Callable[..., Broker]) -> None:
    broker = create()
    (broker.instance / "data" / "journal").write_text("a file in place of the folder")
    broker.launch()
    assert broker.process is not None and broker.process.wait(SECONDS) == 1
    manager.setblocking(False)
    with pytest.raises(BlockingIOError):
        wait_for(manager, "READY=1")


def test_a_witness_is_ready_and_feeds_the_watchdog(manager: socket.socket, hind: Path, tmp_path: Path) -> None:
    with subprocess.Popen([hind, "witness", "--listen=127.0.0.1:0", f"--data={tmp_path}"]) as witness:
        try:
            for line in ["READY=1", "WATCHDOG=1", "WATCHDOG=1"]:
                wait_for(manager, line)
        finally:
            witness.terminate()
        wait_for(manager, "STOPPING=1")
    assert witness.returncode == 0
