# SPDX-License-Identifier: Apache-2.0
"""`producer` and `consumer` with `--protocol AMQP`, and named subscriptions. `--against=artemis` runs them against Artemis."""

import json
import re
import struct
import subprocess
from contextlib import ExitStack

import pytest
from proton import Message, int32

from security.certificates import AUTHORITY, SERVER, STORE
from support.broker import PASSWORD, USER, free_offset
from support.paths import TLS_SAMPLES
from support.qpid_proton import Capability, Client
from support.replicated_pair import REDIRECT, ReplicatedPair

QUEUE = Capability("queue")
FULL = """<address-settings><address-setting match="full.#"><max-size-messages>5</max-size-messages>
<address-full-policy>FAIL</address-full-policy></address-setting>"""


class Commands:
    def __init__(self, hind, url):
        self.hind, self.url = hind, url

    def run(self, line, *more, protocol="AMQP", password=PASSWORD):
        words = [*line.split(), *more, "--protocol", protocol, "--url", self.url, "--user", USER, "--password", password]
        return subprocess.run([self.hind, *words], capture_output=True, text=True, timeout=120, check=False)

    def __call__(self, line, *more, **options):
        done = self.run(line, *more, **options)
        assert (done.returncode, done.stderr) == (0, ""), done.stdout
        return done.stdout

    def fails(self, line, *more, **options):
        done = self.run(line, *more, **options)
        assert done.returncode == 1 and len(done.stderr.splitlines()) == 1, done
        return done.stderr

    def take(self, destination, count, *more, **options):
        printed = self(f"consumer --json --destination {destination} --message-count {count}", *more, **options)
        return [json.loads(line) for line in printed.splitlines()]


@pytest.fixture(scope="module")
def shared(share_broker):
    return share_broker(anonymous=False, configure=lambda xml: xml.replace("<address-settings>", FULL))


@pytest.fixture
def commands(hind, shared):
    return Commands(hind, f"amqp://127.0.0.1:{shared.port('amqp')}")


def test_proton_reads_the_headers_and_properties_that_the_producer_sets(commands, shared):
    properties = '[{"type":"int","key":"n","value":"7"},{"type":"boolean","key":"b","value":"true"}]'
    printed = commands("producer --destination q1 --message-count 1 --message größe --group g --msgttl 600000 --properties", properties)
    assert "Producer q1, thread=0 Produced: 1 messages" in printed
    with Client(shared) as client:
        message = client.receiver("q1", QUEUE).accept().message
    assert (message.body, message.durable, message.group_id, message.address) == ("größe", True, "g", "q1")
    assert round(message.expiry_time - message.creation_time) == 600
    assert message.properties == {"count": 0, "ThreadSent": "Producer q1, thread=0", "n": 7, "b": True}
    assert isinstance(message.properties["n"], int32)


@pytest.mark.parametrize(("sender", "receiver"), [("AMQP", "AMQP"), ("AMQP", "CORE"), ("CORE", "AMQP")])
def test_each_body_crosses_between_the_protocols(hind, shared, sender, receiver):
    commands, queue = Commands(hind, f"tcp://127.0.0.1:{shared.port('core')}"), f"{sender}-{receiver}"
    for content in ["--text-size 200003", "--message-size 5", "--message-size 300007", "--object-size 3"]:
        commands(f"producer --destination {queue} --message-count 1 {content}", protocol=sender)
    text, small, large, serialised = commands.take(queue, 4, protocol=receiver)
    assert (text["type"], len(text["body"]), small["body"], large["body"]) == ("text", 200003, "2e" * 5, "2e" * 300007)
    assert serialised["type"] == "object" and serialised["body"].endswith("aced0005740003" + b"The".hex())


@pytest.mark.parametrize("batch", [0, 7])
def test_a_consumer_takes_exactly_its_count_and_leaves_the_rest_untouched(commands, shared, batch):
    queue, interval = f"counted{batch}", f"--commit-interval={batch}"
    commands(f"producer --destination {queue} --message-count 450", interval)
    assert [it["properties"]["count"] for it in commands.take(queue, 431, interval)] == list(range(431))
    assert [it["body"] for it in commands.take(queue, 1, "--filter", "count = 440")] == ["test message: 440"]
    with Client(shared) as client:
        receiver = client.receiver(queue, QUEUE)
        rest = [receiver.accept().message for _ in range(18)]
    assert [(it.properties["count"], it.delivery_count) for it in rest] == [(n, 0) for n in range(431, 450) if n != 440]


def test_threads_share_one_client_id(commands):
    assert json.loads(commands("producer --json --destination threads --message-count 20 --threads 3 --clientID c"))["produced"] == 60
    assert len(commands.take("threads", 100, "--threads=2", "--break-on-null", "--receive-timeout=1000")) == 60


@pytest.mark.parametrize("protocol", ["AMQP", "CORE"])
def test_a_named_durable_subscription_collects_messages_between_runs(hind, shared, protocol):
    commands, topic = Commands(hind, f"tcp://127.0.0.1:{shared.port('core')}"), f"topic://news{protocol}"
    subscription = ["--durable", f"--clientID={protocol}", "--subscriptionName=daily"]
    printed = commands(f"consumer --destination {topic} --message-count 0", *subscription, protocol=protocol)
    assert "Consumer:: subscription name = daily\ndaily wait" in printed
    commands(f"producer --destination {topic} --message-count 2", protocol=protocol)
    assert f"{protocol}.daily" in commands(f"queue stat --json --queueName {protocol}.daily", protocol="CORE")
    assert len(commands.take(topic, 2, *subscription, protocol=protocol)) == 2
    assert "--threads 1" in commands.fails("consumer --threads 2", *subscription, protocol=protocol)


def test_a_refusal_is_one_line_with_its_reason(commands):
    assert "refused the login" in commands.fails("producer", password="wrong")
    assert "--protocol CORE" in commands.fails("consumer --data messages.xml")
    assert "--clientID" in commands.fails("consumer --durable --destination topic://t")
    said = commands.fails("consumer --filter ((")
    assert re.search("[Ff]ilter|selector", said) and "Error {" not in said


@pytest.mark.hind_only
@pytest.mark.parametrize("batch", [0, 3])
def test_a_producer_reports_how_many_messages_a_full_address_took(commands, batch):
    said = commands.fails(f"producer --destination full.{batch} --message-count 20 --verbose --commit-interval {batch}")
    taken = commands.take(f"full.{batch}", 20, "--break-on-null", "--receive-timeout=1000")
    assert "is full" in said and f"confirmed {len(taken)} messages" in said and len(taken) >= 5


@pytest.mark.hind_only
def test_other_bodies_are_shown_and_a_deeply_nested_one_does_no_harm(commands, shared):
    nested = b"\x40"
    for _ in range(20000):
        nested = b"\xd0" + struct.pack(">II", len(nested) + 4, 1) + nested
    with Client(shared) as client:
        client.send("bodies", Message(body={"k": 1.5}), Message(body=["a", 2], inferred=True), b"\x00\x53\x77" + nested, options=[QUEUE])
    shown = [(it["type"], it["body"]) for it in commands.take("bodies", 3)]
    assert shown == [("map", [["k", 1.5]]), ("stream", ["a", 2]), ("object", nested.hex())]


@pytest.mark.hind_only
def test_amqps_checks_the_brokers_certificate(hind, start_broker):
    port = 5672 + free_offset()
    acceptor = f"tcp://127.0.0.1:{port}?sslEnabled=true;keyStorePath={TLS_SAMPLES}/server.p12;{STORE}"
    start_broker(configure=lambda xml: xml.replace("<acceptors>", f'<acceptors><acceptor name="tls">{acceptor}</acceptor>'))
    url = f"amqps://localhost:{port}?transport.trustStoreLocation="
    Commands(hind, f"{url}{SERVER}")("producer --message-count 1")
    assert "certificate" in Commands(hind, f"{url}{AUTHORITY}").fails("producer --message-count 1")


@pytest.mark.hind_only
def test_a_passive_broker_redirects_the_command_to_the_active_one(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, flags=REDIRECT)
        Commands(hind, f"amqp://127.0.0.1:{pair.backup.port('amqp')}")("producer --message-count 3")
        assert len(Commands(hind, f"amqp://127.0.0.1:{pair.primary.port('amqp')}").take("TEST", 3)) == 3
