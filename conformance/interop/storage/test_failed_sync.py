# SPDX-License-Identifier: Apache-2.0
"""After a failed sync, Linux keeps the unwritten bytes in its cache, marked clean. The next process must not trust them. Needs root."""

import os
import struct
import subprocess

import pytest

from storage.archives import run
from support.broker import core_settings, wait_until
from support.disk import file_system, lose_power, refusing_writes
from support.raw_stomp import RawStomp

pytestmark = pytest.mark.hind_only

NO_MANIFEST = "no current manifest"
# Magic, format, checksum, and the number of votes.
NO_VOTES = b"HINDVOTE" + struct.pack("<III", 2, 0x48674BC7, 0)


@pytest.fixture
def mounted():
    # A periodic commit on the failing device would abort the file system.
    with file_system("loop,commit=300", mib=256) as folder:
        yield folder


@pytest.fixture
def broker(mounted, start_broker):
    """Writes to a zero-filled journal file, so that its syncs commit no metadata."""
    broker = start_broker(create_flags=["--data", str(mounted / "data")], configure=core_settings(journal_file_size="1M"))
    for restarts in [True, False]:
        wait_until(lambda: len(list(mounted.glob("data/journal/hind-pool-*.tmp"))) >= 2, 30, "prepared journal files")
        if restarts:
            assert broker.stop() == 0
            broker.start()
    return broker


def send(broker, name):
    with RawStomp(broker.port("stomp"), 30) as client:
        client.connect()
        client.send(f"SEND\ndestination:orders\ndestination-type:ANYCAST\npersistent:true\n_AMQ_DUPL_ID:{name}\nreceipt:1\n\n"
                    f"{name.ljust(9000, '.')}\0")
        client.expect("RECEIPT")


def drain(broker):
    send(broker, "last")
    names = []
    with RawStomp(broker.port("stomp"), 30) as client:
        client.connect()
        client.send("SUBSCRIBE\nid:1\ndestination:orders\nsubscription-type:ANYCAST\n\n\0")
        while (name := client.expect("MESSAGE")[2].decode().rstrip(".")) != "last":
            names.append(name)
    return names


@pytest.mark.parametrize("command", [None, "compact", "recover"])
def test_a_send_that_is_repeated_after_a_failed_sync_survives_a_power_loss(mounted, broker, command):
    send(broker, "before")
    with refusing_writes(mounted):
        with pytest.raises((AssertionError, OSError)):
            send(broker, "repeated")
        assert broker.process.wait(30) != 0
    if command:
        run(broker, "data", command)
        assert "repeated" not in run(broker, "data", "print"), "the command has kept a record that the device lacks"
    broker.start()
    send(broker, "repeated")
    broker.kill9()
    lose_power(mounted)
    broker.start()
    assert drain(broker) == ["before", "repeated"]


def test_a_start_reads_the_manifest_that_the_device_has(mounted, broker):
    assert broker.stop() == 0
    with refusing_writes(mounted), (mounted / "data" / "journal" / "journal.manifest").open("r+b", buffering=0) as manifest:
        manifest.write(b"only in the cache")
        with pytest.raises(OSError, match="Input/output error"):
            os.fdatasync(manifest.fileno())
    broker.start()
    assert NO_MANIFEST not in broker.log_text(broker.log_start)


@pytest.mark.needs("strace")
@pytest.mark.parametrize("has_state", [False, True])
def test_a_witness_does_not_vote_before_it_has_synced_what_an_earlier_run_left(hind, tmp_path, has_state):
    data = tmp_path / "witness"
    data.mkdir()
    if has_state:
        (data / "witness.state").write_bytes(NO_VOTES)
    failing = ["strace", "-f", "-qq", "-o", "/dev/null", "-e", "trace=fsync", "-e", "inject=fsync:error=EIO"]
    witness = ["timeout", "20", hind, "witness", "--listen", "127.0.0.1:0", "--data", data]
    done = subprocess.run([*failing, *witness], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and f"cannot sync {data if has_state else tmp_path}: " in done.stderr, done
