# SPDX-License-Identifier: Apache-2.0
"""A volume or a file goes away under a running broker. See docs/guides/recovery.md, "Unavailable files"."""

import re
import subprocess

import pytest

from support import qpid_proton
from support.broker import Broker, address_setting, wait_until
from support.raw_stomp import RawStomp

pytestmark = pytest.mark.hind_only

CONFIGURE = address_setting("paged", max_size_messages=5, page_size_bytes=8192)
LARGE = 300_000


@pytest.fixture
def broker(start_broker):
    return start_broker(Broker, configure=CONFIGURE)


def connect(broker):
    client = RawStomp(broker.port("stomp"), 100)
    client.connect()
    return client


def post(client, queue, number, size):
    client.send(f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\npersistent:true\nreceipt:1\n\n{number:.<{size}}\0")


def fill(broker, sizes, count):
    """Restarts the broker afterwards, so that it has no file open."""
    with connect(broker) as client:
        for queue, size in sizes.items():
            for number in range(count):
                post(client, queue, number, size)
                client.expect("RECEIPT")
    broker.stop()
    broker.start()


def subscribe(broker, queue):
    client = connect(broker)
    client.send(f"SUBSCRIBE\nid:1\ndestination:{queue}\nsubscription-type:ANYCAST\n\n\0")
    return client


def take(client, count):
    return [int(client.expect("MESSAGE").body.rstrip(b".")) for _ in range(count)]


def causes(broker):
    return [it["cause"] for it in broker.http("/healthz", login=None).json()["faults"]]


def files(broker, pattern):
    return sorted((broker.instance / "data").glob(pattern), key=lambda it: int(re.search(r"\d+", it.name)[0]))


def give_up(broker):
    done = subprocess.run([broker.instance / "bin" / "artemis", "data", "give-up"], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.parametrize(("directory", "queue", "size"), [("paging", "paged", 1000), ("large-messages", "large", LARGE)])
def test_messages_wait_for_their_volume_and_nothing_goes_into_its_mount_point(broker, directory, queue, size):
    fill(broker, {queue: size}, 40)
    broker.wait_for_web()
    volume = broker.instance / "data" / directory
    away = volume.rename(volume.with_suffix(".away"))
    volume.mkdir()
    with subscribe(broker, queue) as consumer, connect(broker) as producer:
        wait_until(lambda: "HIND4218" in broker.log_text(), 10, "the log line")
        assert causes(broker) == ["files-unavailable"]
        post(producer, queue, 40, size)
        assert not list(volume.iterdir())
        away.replace(volume)
        producer.expect("RECEIPT")
        assert take(consumer, 41) == list(range(41))
    wait_until(lambda: "HIND4219" in broker.log_text() and not causes(broker), 10, "health")


@pytest.mark.parametrize("is_running", [True, False])
def test_give_up_costs_only_the_messages_of_the_missing_files(broker, is_running):
    fill(broker, {"large": LARGE}, 5)
    if not is_running:
        broker.stop()
    for body in files(broker, "large-messages/*.hlm")[1:3]:
        body.unlink()
    output = give_up(broker)
    if is_running:
        wait_until(lambda: "(files given up: 2)" in broker.log_text(), 10, "the log line")
    else:
        assert output.count("the file was missing") == 2
        broker.start()
    with subscribe(broker, "large") as consumer:
        assert take(consumer, 3) == [0, 3, 4]


def test_consumers_of_each_protocol_go_on_without_one_unavailable_body_and_get_it_later(broker):
    fill(broker, {"stomp": LARGE, "amqp": LARGE, "core": LARGE}, 2)
    broker.wait_for_web()
    hidden = {it: it.rename(it.with_suffix(".hidden")) for it in files(broker, "large-messages/*.hlm")[::2]}
    command = [broker.instance / "bin" / "artemis", "consumer", "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", "a",
               "--password", "a", "--destination", "queue://core", "--message-count", "2"]
    with (subscribe(broker, "stomp") as stomp, qpid_proton.Client(broker) as amqp,
          subprocess.Popen(command, stdout=subprocess.DEVNULL) as core):
        try:
            receiver = amqp.receiver("amqp")
            # The client sends the receiver's credit only while it waits for something.
            amqp.sender("other")
            wait_until(lambda: "(files: 3)" in broker.http("/healthz", login=None).text, 25, "a read by each consumer")
            assert take(stomp, 1) == [1]
            assert receiver.accept().body[:2] in ("1.", b"1.")
            assert "HIND4220" in broker.log_text() and core.poll() is None
            for body, path in hidden.items():
                path.rename(body)
            assert take(stomp, 1) == [0]
            assert receiver.accept().body[:2] in ("0.", b"0.")
            assert core.wait(30) == 0
        finally:
            core.kill()
