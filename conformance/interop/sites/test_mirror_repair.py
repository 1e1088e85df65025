# SPDX-License-Identifier: Apache-2.0
"""Mirrors between Hinds after a disaster: the drill of the manual, lost data, and MQTT devices."""

import json
import re
import shutil
import subprocess

import pytest

from sites.linked import PLAIN_INSTANCE, SECONDS, Site, addresses, connected
from sites.test_mirror import LARGE, MIRROR, PAGED, amqp_port, compare
from support.broker import PASSWORD, USER, Broker, address_setting, changes, free_offsets, wait_until
from support.paho import Mqtt
from support.stomp_py import text

pytestmark = pytest.mark.hind_only

EVENTS = "$ACTIVEMQ_ARTEMIS_MIRROR_far"
QUEUES = changes(PAGED, addresses("orders paged.orders", "news"), address_setting("news", history_enabled="true"))


@pytest.fixture
def sites(hind):
    """The two halves of a dual mirror."""
    offsets = free_offsets(2)
    one, other = (Broker(hind, PLAIN_INSTANCE, offset=own, configure=connected(amqp_port(theirs), MIRROR, QUEUES))
                  for own, theirs in zip(offsets, reversed(offsets), strict=True))
    with one, other:
        yield Site(one), Site(other)


def numbers(first, end):
    return [str(it) for it in range(first, end)]


def take(site, queue, count):
    """Consumes the first messages of a queue, and returns their bodies."""
    left = site.count(queue) - count
    with site.client() as consumer:
        consumer.subscribe(queue)
        frames = []
        for _ in range(count):
            frames.append(consumer.message())
            consumer.settle(frames[-1])
    site.await_count(queue, left)
    return [text(it) for it in frames]


@pytest.mark.parametrize("queue", ["orders", "paged.orders"])
@pytest.mark.parametrize("is_wiped", [False, True], ids=["kept", "wiped"])
def test_the_drill_leaves_each_message_once_at_the_main_site(sites, hind, queue, is_wiped):
    main, spare = sites
    main.send(queue, *numbers(0, 30), LARGE)
    assert take(main, queue, 5) == numbers(0, 5)
    assert compare(hind, main, spare) == (0, [])
    main.broker.kill9()
    assert spare.manage("broker", "takeOverMirrors") == 1
    assert take(spare, queue, 5) == numbers(5, 10)
    spare.send(queue, *numbers(30, 50))
    if is_wiped:
        shutil.rmtree(main.broker.instance / "data")
    main.broker.start()
    assert compare(hind, spare, main) == compare(hind, main, spare) == (0, [])
    assert take(main, queue, 41) == [*numbers(10, 30), LARGE, *numbers(30, 50)]
    spare.await_count(queue, 0)
    main.await_count(queue, 0)


def test_a_wiped_site_gets_its_stream_back_in_order_and_a_named_consumer_goes_on(sites, hind):
    main, spare = sites

    def read(site, count):
        with site.client() as consumer:
            consumer.subscribe("news;x-stream-offset=first;x-stream-consumer=billing")
            frames = []
            for _ in range(count):
                frames.append(consumer.message())
                consumer.settle(frames[-1])
        return [text(it) for it in frames]

    for site in sites:
        site.await_consumers(EVENTS, 1)
    main.send("news", *numbers(0, 30), LARGE, routing="MULTICAST")
    assert read(main, 5) == numbers(0, 5)
    assert compare(hind, main, spare) == (0, [])
    main.broker.kill9()
    assert read(spare, 5) == numbers(5, 10)
    spare.send("news", *numbers(30, 50), routing="MULTICAST")
    shutil.rmtree(main.broker.instance / "data")
    main.broker.start()
    assert compare(hind, spare, main) == compare(hind, main, spare) == (0, [])
    assert read(main, 41) == [*numbers(10, 30), LARGE, *numbers(30, 50)]


def test_a_shorter_history_fails_the_check(start_broker, hind):
    source, target = (Site(start_broker(configure=QUEUES)) for _ in range(2))
    for site in (source, target):
        site.send("news", "both", routing="MULTICAST")
    assert compare(hind, source, target) == (0, [])
    source.send("news", "only here", routing="MULTICAST")
    assert compare(hind, source, target, wait=0) == (1, [])


def test_equal_counts_of_other_messages_fail_the_check_and_show_in_the_metrics(start_broker, hind):
    target = Site(start_broker(configure=QUEUES))
    source = Site(start_broker(configure=connected(target.broker.port("amqp"), MIRROR, QUEUES)))
    source.send("orders", "removed", lost="yes")
    source.send("orders", "kept")
    assert compare(hind, source, target) == (0, [])
    assert target.manage("queue.orders", "removeMessages", "lost = 'yes'") == 1
    target.send("orders", "own")
    urls = [f"tcp://127.0.0.1:{it.broker.port('core')}" for it in (source, target)]
    words = ["check", "mirror", "--url", urls[0], "--target-url", urls[1], "--user", USER, "--password", PASSWORD, "--address-filter", "orders", "--json"]
    with target.consumer("orders", selector="never = 1"):
        result = subprocess.run([hind, *words], capture_output=True, text=True, timeout=SECONDS, check=False)
        assert (result.returncode, json.loads(result.stdout)["identities"]) == (1, {"differences": 1, "unrepaired": 1, "differentQueues": ["orders"]})
        source.broker.wait_for_web()
        assert re.search(r"^artemis_mirror_differences{.*} 1$", source.broker.http("/metrics").text, re.MULTILINE)
        assert "HIND5760" in source.broker.log_text()
    target.await_consumers("orders", 0)
    source.manage("broker", "compareMirror", "far")
    target.await_count("orders", 3)
    assert take(target, "orders", 3) == ["own", "removed", "kept"]


def test_a_device_goes_on_at_the_other_site_and_back(sites):
    main, spare = sites

    def device(site):
        return Mqtt(site.broker.port("mqtt"), "device", clean=False, session=600)

    def publish(site, topic, payload, **options):
        with Mqtt(site.broker.port("mqtt")) as publisher:
            publisher.publish(topic, payload, **options)

    def await_mirror(site):
        wait_until(lambda: site.manage(f"queue.{EVENTS}", "getConsumerCount") == 1 and site.count(EVENTS) == 0, SECONDS, "an idle mirror", pause=0.05)

    with device(main) as client:
        client.subscribe("commands/#")
    publish(main, "commands/a", "first")
    publish(main, "state", "on", retain=True)
    await_mirror(main)
    main.broker.kill9()
    with device(spare) as client:
        assert (client.present, client.payloads(1)) == (True, ["first"])
        client.subscribe("state")
        state = client.message()
        assert (state.payload, state.retain, state.qos) == (b"on", True, 1)
        client.unsubscribe("state")
        client.subscribe("alarms")
    publish(spare, "alarms", "second")
    publish(spare, "state", "", retain=True)
    main.broker.start()
    await_mirror(spare)
    with device(main) as client:
        assert (client.present, client.payloads(1)) == (True, ["second"])
        client.subscribe("state")
        publish(main, "commands/b", "third")
        assert client.payloads(1) == ["third"]
