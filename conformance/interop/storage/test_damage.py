# SPDX-License-Identifier: Apache-2.0
"""Random single faults in a stopped broker's data directory: a flipped bit, a truncated or a deleted file. See docs/guides/recovery.md."""

import random
import re
import shutil
import subprocess
import uuid
from collections import Counter
from contextlib import ExitStack

import pytest

from support.broker import ACTIVE, address_setting, changes, core_settings, wait_until
from support.raw_stomp import RawStomp
from support.replicated_pair import IN_SYNC, PASSIVE, ReplicatedPair, end, log_end

pytestmark = pytest.mark.exclusive

CONFIGURE = changes(core_settings(journal_file_size="64K"), address_setting("paged", max_size_messages=5, page_size_bytes=8192))
# For each queue: the messages of a round, and their size.
QUEUES = {"journal": (100, 2_000), "paged": (120, 1_000), "large": (2, 300_000)}
ROLES = re.compile(f"{ACTIVE}|{PASSIVE}|{IN_SYNC}|AMQ222091|AMQ222092")


@pytest.fixture
def rounds(request):
    """The number of faults, and their source."""
    return request.config.getoption("--faults"), random.Random(request.config.getoption("--fault-seed"))


def send(client, queue, count, size):
    names = [uuid.uuid4().hex for _ in range(count)]
    for name in names:
        client.send(f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\npersistent:true\nreceipt:1\n"
                    f"content-length:{size}\n\n{name.ljust(size, '.')}\0")
    for _ in names:
        client.expect("RECEIPT")
    return names


def fill(broker):
    with RawStomp(broker.port("stomp"), 60) as client:
        client.connect()
        return {name for queue, (count, size) in QUEUES.items() for name in send(client, queue, count, size)}


def drain(broker):
    """The names of all messages that arrive whole."""
    names = set()
    for queue, (_, size) in QUEUES.items():
        with RawStomp(broker.port("stomp"), 60) as client:
            client.connect()
            [last] = send(client, queue, 1, size)
        # The broker ends a connection over which it has begun to send a damaged large body.
        for _ in range(3):
            try:
                take(broker, queue, last, names)
                break
            except (AssertionError, ConnectionError):
                if queue != "large":
                    raise
        assert last in names
    return names


def take(broker, queue, last, names):
    with RawStomp(broker.port("stomp"), 60) as client:
        client.connect()
        client.send(f"SUBSCRIBE\nid:1\ndestination:{queue}\nsubscription-type:ANYCAST\nack:client-individual\n\n\0")
        while last not in names:
            _, headers, body = client.expect("MESSAGE")
            name = body.decode().rstrip(".")
            assert len(name) == 32 and len(body) == QUEUES[queue][1]
            names.add(name)
            client.send(f"ACK\nid:{headers['ack']}\n" + ("receipt:1\n" if name == last else "") + "\n\0")
        client.expect("RECEIPT")


def spoil(broker, source):
    """Applies one fault, and returns its kind and the file."""
    data = broker.instance / "data"
    # The newest page is open: the journal holds its messages.
    pages = sorted(data.glob("paging/*.hpg"), key=lambda path: int(re.search(r"\d+", path.name)[0]))[:-1]
    segments = list(data.glob("journal/*.hjn"))
    others = [data / "journal" / name for name in ["node.state", "journal.manifest"]]
    groups = [segments, segments, segments, others, pages, list(data.glob("large-messages/*.hlm"))]
    path = source.choice(sorted(source.choice([group for group in groups if group])))
    content = bytearray(path.read_bytes())
    at = source.randrange(max(1, len(content.rstrip(b"\0"))))
    kind = source.choice(["flipped", "truncated", "deleted"])
    if kind == "deleted":
        path.unlink()
    elif kind == "truncated":
        path.write_bytes(content[:at])
    else:
        content[at] ^= 1 << source.randrange(8)
        path.write_bytes(content)
    print(f"{path} {kind} at byte {at}")
    return kind, path


def is_whole(pair, marks):
    """The primary serves, and both have reported since `marks` that they are in sync."""
    primary, backup = (ROLES.findall(broker.log_text(mark)) for broker, mark in zip([pair.primary, pair.backup], marks, strict=True))
    roles = [event for event in ROLES.findall(pair.primary.log_text(marks[0])) if event in (ACTIVE, PASSIVE)]
    return primary[-1:] == backup[-1:] == [IN_SYNC] and roles[-1:] != [PASSIVE] and ACTIVE not in backup[-2:]


def content_of(path):
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None


def test_a_pair_repairs_any_single_fault_and_loses_nothing(hind, rounds):
    count, source = rounds
    seen = Counter()
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, CONFIGURE)
        for _ in range(count):
            acknowledged = fill(pair.primary)
            victim, other = source.sample([pair.primary, pair.backup], 2)
            marks = [log_end(pair.primary), log_end(pair.backup)]
            stopped, kill = source.choice([[victim], [victim, other], [other, victim]]), source.random() < 0.5
            for broker in stopped:
                end(broker, kill)
            kind, path = spoil(victim, source)
            seen[kind, path.suffix] += 1
            for broker in source.sample(stopped, len(stopped)):
                broker.launch()
            wait_until(lambda marks=marks: is_whole(pair, marks), 60, "a pair in sync", pause=0.02)
            if path.suffix in (".hpg", ".hlm"):
                copy = other.instance / path.relative_to(victim.instance)
                wait_until(lambda path=path, copy=copy: content_of(path) == content_of(copy), 60, f"the repair of {path}", pause=0.05)
            assert acknowledged - drain(pair.primary) == set()
            for directory in victim.instance.glob("data/journal/hind-aside/oldreplica.*"):
                shutil.rmtree(directory, ignore_errors=True)
    print(f"{count} faults, 0 lost: {dict(seen)}")


def test_a_single_broker_loses_nothing_silently_and_recovers_what_is_intact(start_broker, rounds):
    count, source = rounds
    outcomes = Counter()
    broker = start_broker(configure=CONFIGURE)
    for _ in range(count):
        acknowledged = fill(broker)
        end(broker, kill=source.random() < 0.5)
        kind, path = spoil(broker, source)
        mark = broker.launch()
        wait_until(lambda mark=mark: not broker.runs() or ACTIVE in broker.log_text(mark), 60, "a start or a refusal", pause=0.02)
        report = ""
        if not broker.runs():
            assert path.name in broker.log_text(mark) and "data recover" in broker.log_text(mark)
            recovery = subprocess.run([broker.instance / "bin" / "artemis", "data", "recover"], capture_output=True, text=True, check=False)
            assert recovery.returncode == 0, recovery.stderr
            report = recovery.stdout
            print(report)
            shutil.rmtree(broker.instance / "data" / "journal" / "hind-aside" / "damaged.1", ignore_errors=True)
            broker.start()
        lost = acknowledged - drain(broker)
        if lost and "Lost: " not in report:
            told = r"(WARN|ERROR) .*(damaged|lost|were cut)"
            wait_until(lambda mark=mark, told=told: re.search(told, broker.log_text(mark)), 10, f"a report of {len(lost)} lost messages")
        assert kind != "flipped" or len(lost) <= 1
        outcomes["refused" if report else "started", "reported a loss" if lost else "lost nothing"] += 1
    print(f"{count} faults: {dict(outcomes)}")
