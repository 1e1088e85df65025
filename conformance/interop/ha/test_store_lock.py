# SPDX-License-Identifier: Apache-2.0
"""The lock on a journal directory: a shared store whose lock goes to the backup, and Artemis on the same directory."""

import os
import shutil
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from support.broker import ACTIVE, Broker, address_setting, changes, core_settings, wait_until
from support.raw_stomp import RawStomp

SHARED = ["--shared-store", "--cluster-user", "pair", "--cluster-password", "secret"]
LOST = "server.lock is lost"
PATIENCE = 60
Create = Callable[..., Broker]


@pytest.fixture
def create(tmp_path: Path) -> Iterator[Create]:
    """A function that creates an instance on the test's one data directory, and does not start it."""
    with ExitStack() as stack:

        def instance(program: Path, *flags: str, configure: Callable[[str], str] | None = None) -> Broker:
            broker = Broker(program, [*flags, "--data", str(tmp_path / "data")], configure=configure)
            stack.callback(broker.__exit__, None, None, None)
            stack.callback(broker.print_log)
            broker.create()
            return broker

        yield instance


def await_line(broker: Broker, text: str, start: int = 0) -> None:
    wait_until(lambda: text in broker.log_text(start), PATIENCE, f"the log line {text!r}")


def send(client: RawStomp, body: str) -> bool:
    """Whether the message was receipted."""
    client.send(f"SEND\ndestination:orders\ndestination-type:ANYCAST\npersistent:true\nreceipt:r\n\n{body}\0")
    answer = client.frame()
    return answer is not None and answer[0] == "RECEIPT"


def produce(broker: Broker, size: int, receipted: list[str]) -> None:
    """Sends until the broker refuses or closes the connection."""
    with RawStomp(broker.port("stomp"), PATIENCE) as client, suppress(ConnectionError):
        client.connect()
        while send(client, body := str(len(receipted)).ljust(size)):
            receipted.append(body)


def drain(broker: Broker) -> list[str]:
    """The bodies of all messages, in order."""
    with RawStomp(broker.port("stomp"), PATIENCE) as client:
        client.connect()
        assert send(client, "end")
        client.send("SUBSCRIBE\nid:1\ndestination:orders\nsubscription-type:ANYCAST\n\n\0")
        return list(iter(lambda: client.expect("MESSAGE")[2].decode(), "end"))


def expire_locks(journal: Path) -> None:
    """Frees the primary's locks without its knowledge, as an NFS server does when a lease runs out."""
    for name in ("primary.lock", "server.lock"):
        shutil.copy(journal / name, journal / "copy")
        (journal / "copy").rename(journal / name)


def signal_to(broker: Broker, number: int) -> None:
    assert broker.process is not None
    os.kill(broker.process.pid, number)


@pytest.mark.parametrize("frozen", [False, True], ids=["running", "frozen"])
@pytest.mark.parametrize("size", [100, 20_000, 300_000], ids=["journal", "pages", "large"])
def test_a_primary_that_loses_the_lock_loses_no_receipted_message(
    hind: Path, create: Create, tmp_path: Path, passive_flags: list[str], size: int, frozen: bool
) -> None:
    small_files = changes(core_settings(journal_file_size="64K"), address_setting("orders", max_size_bytes="100K", page_size_bytes="64K"))
    primary = create(hind, *SHARED, *passive_flags, configure=small_files)
    backup = create(hind, *SHARED, *passive_flags, "--backup", configure=small_files)
    primary.start()
    backup.launch()
    await_line(backup, "AMQ221031")
    receipted: list[str] = []
    with ThreadPoolExecutor() as pool:
        producer = pool.submit(produce, primary, size, receipted)
        wait_until(lambda: len(receipted) >= 20, PATIENCE, "20 receipts")
        if frozen:
            signal_to(primary, signal.SIGSTOP)
        expire_locks(tmp_path / "data" / "journal")
        await_line(backup, "AMQ221010")
        wait_until(backup.accepts, PATIENCE, "the backup's port")
        later = [f"later {number}".ljust(size) for number in range(10)]
        with RawStomp(backup.port("stomp"), PATIENCE) as client:
            client.connect()
            assert all(send(client, body) for body in later)
        if frozen:
            signal_to(primary, signal.SIGCONT)
        producer.result()
    wait_until(lambda: not primary.runs(), PATIENCE, "the exit of the primary")
    assert LOST in primary.log_text()
    backup.kill9()
    primary.start()
    # The message whose receipt never came may have been stored.
    unanswered = str(len(receipted)).ljust(size)
    assert [body for body in drain(primary) if body != unanswered] == receipted + later


def test_the_lock_monitor_outlasts_an_outage_of_the_store_only_within_its_retries(hind: Path, create: Create, tmp_path: Path) -> None:
    lock, away = tmp_path / "data" / "journal" / "server.lock", tmp_path / "away"
    patient = create(hind, *SHARED, configure=core_settings(journal_lock_monitor_timeout=20, journal_lock_monitor_max_retries=100_000))
    patient.start()
    with RawStomp(patient.port("stomp"), PATIENCE) as client, ThreadPoolExecutor() as pool:
        client.connect()
        assert send(client, "before")
        lock.rename(away)
        await_line(patient, "if 100000 more fail")
        sending = pool.submit(send, client, "during")
        wait_until(lambda: patient.log_text().count("HIND4107") >= 10, PATIENCE, "ten failed checks")
        await_line(patient, "HIND4108")
        assert not sending.done()
        away.rename(lock)
        assert sending.result()
        await_line(patient, "client traffic resumes")
    patient.stop()

    hasty = create(hind, *SHARED, configure=core_settings(journal_lock_monitor_timeout=20, journal_lock_monitor_max_retries=2))
    hasty.start()
    assert drain(hasty) == ["before", "during"]
    lock.rename(away)
    wait_until(lambda: not hasty.runs(), PATIENCE, "the exit of the broker")
    assert LOST in hasty.log_text()


def test_a_late_tail_is_set_aside_once_and_does_not_stop_the_start(hind: Path, create: Create, tmp_path: Path) -> None:
    # Compaction would release the segment that the test writes to.
    broker = create(hind, *SHARED, configure=core_settings(journal_compact_min_files=0))
    journal, earlier = tmp_path / "data" / "journal", tmp_path / "earlier"
    broker.start()
    with RawStomp(broker.port("stomp"), PATIENCE) as client:
        client.connect()
        assert send(client, "early")
        shutil.copy(journal / "hind-data-1.hjn", earlier)
        assert all(send(client, "late") for _ in range(5))
    broker.kill9()
    # The next run recovers the segment as it was before the late messages, which reach the file afterwards.
    late = (journal / "hind-data-1.hjn").read_bytes()
    shutil.copy(earlier, journal / "hind-data-1.hjn")
    for _ in range(3):
        broker.start()
        # The receipt shows that this run's segment is on disk; the log line alone does not.
        with RawStomp(broker.port("stomp"), PATIENCE) as client:
            client.connect()
            assert send(client, "next")
        broker.kill9()
        (journal / "hind-data-1.hjn").write_bytes(late)
    broker.start()
    assert drain(broker) == ["early", "next", "next", "next"]
    warnings = [line for line in broker.log_text().splitlines() if "Late tail in hind-data-1.hjn" in line]
    assert len(warnings) == 1 and " WARN " in warnings[0] and "oldreplica.1" in warnings[0]
    assert (tmp_path / "data" / "journal" / "hind-aside" / "oldreplica.1" / "hind-data-1.hjn").read_bytes() == late


def test_hind_and_artemis_wait_for_each_other_on_one_directory(hind: Path, artemis: Path, create: Create) -> None:
    ours, theirs = create(hind), create(artemis, "--no-web", "--no-autotune", "--nio", "--java-memory", "512M")
    with (theirs.instance / "etc" / "log4j2.properties").open("a", encoding="utf-8") as settings:
        settings.write("\nlogger.lock.name=org.apache.activemq.artemis.core.server.impl.FileLockNodeManager\nlogger.lock.level=DEBUG\n")
    ours.start()
    theirs.launch()
    wait_until(lambda: theirs.log_text().count("failed to lock position") > 1 or ACTIVE in theirs.log_text(), PATIENCE, "a refusal")
    assert ACTIVE not in theirs.log_text()
    assert ours.stop() == 0
    await_line(theirs, ACTIVE)
    assert theirs.process is not None
    await_line(ours, f"serverlock.1 is locked by process {theirs.process.pid} (Apache ActiveMQ Artemis)", ours.launch())
