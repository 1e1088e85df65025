# SPDX-License-Identifier: Apache-2.0
"""A large body goes in and out with a window of memory, and nothing of an unfinished one stays behind.

  whole         what a consumer reads has the SHA-256 of what was sent: with and without content-length, from a topic by
                two consumers at once, by one that takes it slowly, and after kill -9 in the middle of a delivery
  memory        the broker's resident memory stays below the setting `rss_mib` at its highest, in every step
  nothing left  large-messages/ is empty after the last acknowledgement, after a producer left in the middle, and after
                kill -9 in the middle of a SEND and a restart

Bodies are made as they are sent and hashed as they are read. The setting `mib` is the size of the largest.
"""

import hashlib
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from support import raw_amqp
from support.broker import acceptor_parameters, wait_until
from support.raw_stomp import RawStomp, encode

pytestmark = [pytest.mark.exclusive, pytest.mark.hind_only]

BLOCK = 1 << 20
DESTINATION = "large"


def blocks(size, seed):
    """The body of that seed, in blocks: no two alike, and no NUL in it."""
    source = random.Random(seed).randbytes(BLOCK).replace(b"\0", b"\1")
    number = 0
    while size > 0:
        block = (b"%016d" % number + source)[:min(size, BLOCK)]
        yield block
        size -= len(block)
        number += 1


def digest_of(size, seed):
    digest = hashlib.sha256()
    for block in blocks(size, seed):
        digest.update(block)
    return digest.hexdigest()


def connect(broker, *headers):
    client = RawStomp(broker.port("stomp"), 60)
    client.connect("1.2", *headers)
    return client


def write_body(client, size, seed, destination=DESTINATION, sized=True, most=None, routing="ANYCAST"):
    """A SEND up to its receipt; with `most`, only so many bytes of its body."""
    length = [f"content-length:{size}"] if sized else []
    client.send(encode("SEND", f"destination:{destination}", f"destination-type:{routing}", "persistent:true", "receipt:sent", *length)[:-1])
    for block in blocks(size if most is None else most, seed):
        client.send(block)
    if most is None:
        client.send("\0")
        client.expect("RECEIPT", receipt_id="sent")


def subscribe(client, destination=DESTINATION, routing="ANYCAST"):
    client.confirm("SUBSCRIBE", "id:1", f"destination:{destination}", f"subscription-type:{routing}", "ack:client-individual")


def message_head(client, size):
    command, headers = client.head()
    assert command == "MESSAGE" and int(headers["content-length"]) == size, (command, headers, client.buffer[:500])
    return headers


def consume(client, size, seed):
    """Reads the next message, checks its body and acknowledges it."""
    headers, digest = message_head(client, size), hashlib.sha256()
    for part in client.body(size):
        digest.update(part)
    assert digest.hexdigest() == digest_of(size, seed), "another body came out"
    client.confirm("ACK", f"id:{headers['ack']}")


def send(broker, size, seed, **how):
    with connect(broker) as client:
        write_body(client, size, seed, **how)


def receive(broker, size, seed):
    with connect(broker) as client:
        subscribe(client)
        consume(client, size, seed)


def send_amqp(broker, size, seed, section=None):
    with raw_amqp.RawAmqp(broker.port("amqp"), seconds=60).log_in() as link:
        link.send_body(DESTINATION, blocks(size, seed), size, section)


def receive_amqp(broker, size, seed):
    with raw_amqp.RawAmqp(broker.port("amqp"), seconds=60).log_in() as link:
        assert link.receive_body(DESTINATION) == (digest_of(size, seed), size), "another body came out"


def files(broker):
    folder = broker.instance / "data" / "large-messages"
    return sorted(path.name for path in folder.glob("hind-*")) if folder.exists() else []


@pytest.fixture(scope="module")
def broker(share_broker):
    # A client without heart-beats sends nothing while it reads and hashes a body, which can take longer than the default TTL.
    return share_broker(configure=acceptor_parameters("stomp", connectionTtl=-1))


@pytest.fixture
def size(setting):
    return setting("mib", 256) << 20


@pytest.fixture
def part(size):
    return max(size // 8, BLOCK)


@pytest.fixture(autouse=True)
def memory_is_bounded_and_no_file_stays(broker, setting):
    broker.reset_peak()
    yield
    # A large file is given back to the file system bit by bit, 128 MiB a second.
    wait_until(lambda: not files(broker), 120, "an empty large-messages folder")
    peak = broker.memory_kib("VmHWM") / 1024
    print(f"at most {peak:.0f} MiB resident")
    assert peak <= setting("rss_mib", 100)


def test_in_and_out(broker, size):
    for way in (send, receive):
        began = time.monotonic()
        way(broker, size, 1)
        print(f"{way.__name__}: {size / (time.monotonic() - began) / 1e6:.0f} MB/s")


def test_a_body_of_unknown_length(broker, part):
    send(broker, part, 2, sized=False)
    receive(broker, part, 2)


def test_two_consumers_of_a_topic_read_one_file_at_once(broker, part):
    with connect(broker) as first, connect(broker) as second, ThreadPoolExecutor() as threads:
        for client in (first, second):
            subscribe(client, "topic", "MULTICAST")
        send(broker, part, 3, destination="topic", routing="MULTICAST")
        assert len(files(broker)) == 1
        list(threads.map(lambda client: consume(client, part, 3), (first, second)))


def test_in_and_out_by_amqp(broker, size):
    send_amqp(broker, size // 2, 8)
    receive_amqp(broker, size // 2, 8)


def test_in_by_amqp_in_sections_of_16_kib_and_out_by_stomp(broker, part):
    send_amqp(broker, part, 9, section=16384)
    receive(broker, part, 9)


def test_in_by_amqp_in_sections_of_1_mb_and_out_by_amqp(broker, part):
    send_amqp(broker, part, 10, section=1000000)
    receive_amqp(broker, part, 10)


def test_in_by_stomp_and_out_by_amqp(broker, part):
    send(broker, part, 11)
    receive_amqp(broker, part, 11)


def test_a_slow_consumer_that_sends_heart_beats_outlasts_the_idle_timeout(broker, part):
    size, beat_millis, seconds = max(part, 32 * BLOCK), 500, 6
    expected, digest, read = digest_of(size, 4), hashlib.sha256(), 0
    send(broker, size, 4)
    with connect(broker, f"heart-beat:{beat_millis},0") as client:
        subscribe(client)
        headers = message_head(client, size)
        began = last = time.monotonic()
        for piece in client.body(size, most=1 << 16):
            digest.update(piece)
            read += len(piece)
            if time.monotonic() - last > beat_millis / 2000:
                last = time.monotonic()
                client.send("\n")
            time.sleep(max(0, began + read / size * seconds - time.monotonic()))
        assert digest.hexdigest() == expected, "another body came out"
        client.confirm("ACK", f"id:{headers['ack']}")


def test_a_body_that_its_producer_abandons_is_deleted(broker, part):
    with connect(broker) as client:
        write_body(client, 10 * part, 5, most=part)
        wait_until(lambda: files(broker), what="a file")


def test_a_body_that_a_kill_cuts_off_is_deleted(broker, part):
    with connect(broker) as client:
        write_body(client, 2 * part, 6, most=part)
        wait_until(lambda: files(broker), what="a file")
        broker.kill9()
    assert files(broker), "what the dead process left"
    broker.start()


def test_a_body_survives_a_kill_during_its_delivery(broker, part):
    send(broker, part, 7)
    with connect(broker) as client:
        subscribe(client)
        message_head(client, part)
        pieces, read = client.body(part), 0
        while read < part // 2:
            read += len(next(pieces))
        broker.kill9()
    broker.start()
    receive(broker, part, 7)
