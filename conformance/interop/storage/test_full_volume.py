# SPDX-License-Identifier: Apache-2.0
"""A broker on a full volume blocks producers, restarts, can be drained, and then unblocks them. Needs root, to mount."""

import errno
import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from support.broker import ACTIVE, DEFAULT_PORTS, Broker, Standby, address_setting, changes, core_settings, free_offset, wait_until
from support.raw_stomp import RawStomp

pytestmark = pytest.mark.exclusive

BLOCKED, UNBLOCKED, FAILED = "AMQ222210", "AMQ222211", "AMQ222010"
SECONDS = 120
PAGING = address_setting("orders", max_size_bytes="1M", page_size_bytes="1M")


class Volumes:
    """Creates brokers with folders of their instance on small file systems."""

    def __init__(self, hind: Path, stack: ExitStack) -> None:
        self.hind, self.stack = hind, stack

    def broker(self, *edits: Callable[[str], str], folders: tuple[str, ...] = ("data",), mib: int = 48,
               kind: type[Broker] = Broker, flags: tuple[str, ...] = (), offset: int | None = None) -> Broker:
        # A scan every hour: only the accounting of writes can block a producer in time.
        settings = core_settings(journal_file_size="2M", disk_scan_period=3_600_000)
        broker = kind(self.hind, flags, offset=offset, configure=changes(settings, *edits))
        self.stack.push(broker)
        broker.create()
        for folder in folders:
            self.mount(broker.instance / folder, mib)
        self.stack.callback(broker.print_log)
        self.stack.callback(broker.end)
        broker.start()
        return broker

    def mount(self, folder: Path, mib: int) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={mib}m", "none", folder], capture_output=True, check=False)
        if mounted.returncode != 0:
            pytest.skip(f"cannot mount a file system: {mounted.stderr!r}")
        self.stack.callback(lambda: subprocess.run(["umount", folder], check=True))


@pytest.fixture
def volumes(hind: Path) -> Iterator[Volumes]:
    with ExitStack() as stack:
        yield Volumes(hind, stack)


def connect(broker: Broker) -> RawStomp:
    client = RawStomp(broker.port("stomp"), SECONDS)
    client.connect()
    return client


def message(number: int, size: int, queue: str = "orders", headers: str = "") -> bytes:
    head = f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\npersistent:true\nnumber:{number}\ncontent-length:{size}\n{headers}\n"
    return head.encode() + b"x" * size + b"\0"


def send(client: RawStomp, numbers: range, size: int, queue: str = "orders", headers: str = "") -> None:
    """Sends the messages and waits until the last one is confirmed."""
    frames = [message(number, size, queue, headers) for number in numbers[:-1]]
    client.send(b"".join([*frames, message(numbers[-1], size, queue, headers + "receipt:r\n")]))
    client.expect("RECEIPT")


class Producer(threading.Thread):
    """Sends numbered messages until its connection ends; `confirmed` of them have been confirmed."""

    def __init__(self, broker: Broker, size: int) -> None:
        super().__init__(daemon=True)
        self.client, self.size, self.confirmed = connect(broker), size, 0
        self.start()

    def run(self) -> None:
        batch = max(1, 500_000 // self.size)
        with self.client, suppress(OSError, AssertionError):
            while True:
                send(self.client, range(self.confirmed, self.confirmed + batch), self.size)
                self.confirmed += batch


def fill(broker: Broker, size: int) -> int:
    """Sends until producers are blocked, and kills the broker. Returns how many messages it had confirmed."""
    producer = Producer(broker, size)
    wait_until(lambda: BLOCKED in broker.log_text() or not producer.is_alive(), SECONDS, "a blocked producer")
    assert producer.is_alive(), "the producer was refused or cut off, not blocked"
    broker.kill9()
    producer.join(SECONDS)
    assert producer.confirmed * size > 4 << 20, "the reserve left hardly any space"
    return producer.confirmed


def take_all_space(folder: Path) -> None:
    """Fills the file system, as another program would."""
    with (folder / "foreign").open("ab", buffering=0) as file, pytest.raises(OSError, match=os.strerror(errno.ENOSPC)):
        while True:
            file.write(bytes(1 << 20))


def drain(broker: Broker, count: int) -> None:
    """Consumes the messages with the numbers below `count`, in order, and acknowledges each."""
    with connect(broker) as client:
        client.send("SUBSCRIBE\nid:1\ndestination:orders\nsubscription-type:ANYCAST\nack:client-individual\n\n\0")
        for number in range(count):
            _, headers, _ = client.expect("MESSAGE", number=str(number))
            receipt = "receipt:r\n" if number == count - 1 else ""
            client.send(f"ACK\nid:{headers['ack']}\n{receipt}\n\0")
        while client.frame()[0] != "RECEIPT":
            pass


def assert_accepts_messages(broker: Broker) -> None:
    with connect(broker) as client:
        send(client, range(10), 1000, "afterwards")
    assert FAILED not in broker.log_text()


@pytest.mark.parametrize(("edits", "folders", "size"), [
    pytest.param([], ("data",), 10_000, id="max-disk-usage 90"),
    pytest.param([core_settings(max_disk_usage=100)], ("data",), 10_000, id="max-disk-usage 100"),
    pytest.param([core_settings(max_disk_usage=-1, disk_scan_period=-1)], ("data",), 10_000, id="no limit"),
    pytest.param([PAGING], ("data",), 10_000, id="paging"),
    pytest.param([PAGING], ("data/paging",), 10_000, id="paging on its own volume"),
    pytest.param([], ("data",), 1_500_000, id="large messages"),
    pytest.param([], ("data/large-messages",), 1_500_000, id="large messages on their own volume"),
])
def test_a_full_volume_blocks_producers_through_restarts_until_it_is_drained(
        volumes: Volumes, edits: list[Callable[[str], str]], folders: tuple[str, ...], size: int) -> None:
    broker = volumes.broker(*edits, folders=folders)
    confirmed = fill(broker, size)
    for is_killed in [True, False]:
        broker.start()
        take_all_space(broker.instance / folders[0])
        if is_killed:
            broker.kill9()
        else:
            assert broker.stop() == 0
    restarted = len(broker.log_text())
    broker.start()
    wait_until(lambda: BLOCKED in broker.log_text(restarted), SECONDS, "blocked producers after the restart")
    drain(broker, confirmed)
    wait_until(lambda: UNBLOCKED in broker.log_text(restarted), SECONDS, "unblocked producers")
    assert_accepts_messages(broker)


def test_restarts_on_a_full_volume_do_not_use_up_the_reserve(volumes: Volumes) -> None:
    """Twelve segments are more than the reserve, and without compaction none of them is released."""
    broker = volumes.broker(core_settings(journal_compact_min_files=0))
    confirmed = fill(broker, 10_000)
    for _ in range(12):
        take_all_space(broker.instance / "data")
        broker.start()
        broker.kill9()
    broker.start()
    drain(broker, confirmed)
    assert FAILED not in broker.log_text()


def test_a_shared_store_on_a_full_volume_is_taken_again_and_drained(volumes: Volumes) -> None:
    broker = volumes.broker(flags=("--shared-store", "--cluster-user", "pair", "--cluster-password", "secret"))
    confirmed = fill(broker, 10_000)
    take_all_space(broker.instance / "data")
    broker.start()
    drain(broker, confirmed)
    assert_accepts_messages(broker)


def test_a_full_volume_is_drained_behind_a_message_that_stays(volumes: Volumes) -> None:
    broker = volumes.broker()
    with connect(broker) as client:
        send(client, range(1), 1000, "stays")
    confirmed = fill(broker, 10_000)
    take_all_space(broker.instance / "data")
    broker.start()
    drain(broker, confirmed // 2)
    assert_accepts_messages(broker)


def test_queues_can_be_inspected_and_purged_on_a_full_volume(volumes: Volumes) -> None:
    broker = volumes.broker()
    fill(broker, 10_000)
    take_all_space(broker.instance / "data")
    broker.start()
    url = f"tcp://127.0.0.1:{broker.port('core')}"
    for command in [["stat"], ["purge", "--name", "orders"]]:
        done = subprocess.run([volumes.hind, "queue", *command, "--url", url], capture_output=True, text=True, timeout=SECONDS,
                              stdin=subprocess.DEVNULL, check=True)
        assert "orders" in done.stdout
    assert_accepts_messages(broker)


def test_a_transaction_larger_than_the_volume_is_refused(volumes: Volumes) -> None:
    broker = volumes.broker()
    with connect(broker) as client:
        client.send("BEGIN\ntransaction:t\n\n\0")
        send(client, range(1000), 50_000, headers="transaction:t\n")
        client.send("COMMIT\ntransaction:t\nreceipt:c\n\n\0")
        assert "free disk space" in str(client.expect("ERROR"))
    assert_accepts_messages(broker)


def test_a_log_file_on_a_full_volume_does_not_end_the_broker(volumes: Volumes) -> None:
    broker = volumes.broker(folders=("log",), mib=1)
    broker.kill9()
    for file in (broker.instance / "log").iterdir():
        file.unlink()
    take_all_space(broker.instance / "log")
    broker.start()
    assert_accepts_messages(broker)
    assert (broker.instance / "log" / "artemis.log").stat().st_size == 0
    assert broker.stop() == 0


def test_the_primary_goes_on_when_the_volume_of_its_backup_is_full(volumes: Volumes) -> None:
    def member(other: int) -> tuple[str, ...]:
        return ("--replicated", "--cluster-user", "pair", "--cluster-password", "secret",
                "--static-cluster", f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + other}")

    first, second = free_offset(), free_offset()
    primary = volumes.broker(folders=(), flags=member(second), offset=first)
    backup = volumes.broker(kind=Standby, mib=24, flags=(*member(first), "--backup"), offset=second)
    with connect(primary) as client:
        for start in range(0, 3000, 50):
            send(client, range(start, start + 50), 10_000)
    wait_until(lambda: not backup.runs(), SECONDS, "the end of the backup")
    assert "No space left on device" in backup.log_text()
    drain(primary, 3000)
    # The backup is too far behind, and its volume has no room to keep its old journal beside the new one.
    backup.start()
    assert "deleted the files in" in backup.log_text()
    with connect(primary) as client:
        send(client, range(10), 1000)
    primary.stop()
    wait_until(lambda: ACTIVE in backup.log_text(), SECONDS, "the take-over")
    drain(backup, 10)
