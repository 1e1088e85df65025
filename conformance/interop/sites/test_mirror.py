# SPDX-License-Identifier: Apache-2.0
"""Mirrors between Hinds, and with Artemis on either side."""

import json
import re
import subprocess
from pathlib import Path

import pytest
from proton import Message

from sites.linked import PLAIN_INSTANCE, SECONDS, Site, addresses, connected
from sites.mirror_link import ADDRESS, LinkClosed, MirrorLink, command, long, message
from support import qpid_proton, raw_amqp
from support.broker import PASSWORD, USER, Broker, address_setting, changes, core_settings, free_offsets, wait_until
from support.browser import Browser
from support.stomp_py import text

pytestmark = pytest.mark.hind_only

LARGE = "0123456789" * 50_001
MIRROR = '<mirror address-filter="!answers,!local"/>'
PAGED = address_setting("paged.#", max_size_messages=10, page_size_bytes=20_000, address_full_policy="PAGE")
KEPT = address_setting("*", auto_delete_queues="false", auto_delete_addresses="false")


def amqp_port(offset):
    return 5672 + offset


def compare(hind, source, target, wait=SECONDS):
    """The exit status of `check mirror`, and the differences that it finds."""
    urls = [f"tcp://127.0.0.1:{it.broker.port('core')}" for it in (source, target)]
    words = ["check", "mirror", "--url", urls[0], "--target-url", urls[1], "--user", USER, "--password", PASSWORD,
             "--address-filter", "!answers,!local", "--wait", str(wait * 1000), "--json"]
    result = subprocess.run([hind, *words], capture_output=True, text=True, timeout=wait + 20, check=False)
    assert result.stdout, result.stderr
    return result.returncode, json.loads(result.stdout)["differences"]


@pytest.fixture(scope="module", params=["hind", "artemis"])
def dual(request, hind):
    """A Hind and another broker that mirror to each other."""
    offsets, common = free_offsets(2), changes(PAGED, KEPT)
    programs = [hind, request.getfixturevalue(request.param)]
    one, other = (Broker(program, PLAIN_INSTANCE, offset=own, configure=connected(amqp_port(theirs), MIRROR, common), start_seconds=180, anonymous=False)
                  for program, own, theirs in zip(programs, offsets, reversed(offsets), strict=True))
    with one, other:
        for broker in (one, other):
            Site(broker).await_consumers("$ACTIVEMQ_ARTEMIS_MIRROR_far", 1)
        yield Site(one), Site(other)
        one.print_log(30)
        other.print_log(30)


@pytest.fixture(params=["from hind", "to hind"])
def way(request, dual):
    """The source, the target, and a name for a queue."""
    name = f"{request.function.__name__[5:25]}_{request.param[:2]}"
    return (*dual, name) if request.param == "from hind" else (*reversed(dual), name)


def test_messages_of_any_size_and_protocol_arrive_unchanged_and_their_acknowledgements_return(way, hind):
    source, target, queue = way
    source.send(queue, "small", LARGE, colour="red", priority="7")
    with qpid_proton.Client(source.broker) as client:
        messages = (Message(body=it, durable=True, properties={"colour": "blue"}) for it in ("amqp", LARGE))
        client.send(queue, *messages, options=[qpid_proton.Capability("queue")])
    target.await_count(queue, 4)
    with target.consumer(queue) as consumer:
        frames = [consumer.message() for _ in range(4)]
        # Artemis acknowledges after it has sent a message, and keeps the message if the consumer has left by then.
        source.await_count(queue, 0)
    read = [(text(it), it.headers["colour"], it.headers["priority"]) for it in frames]
    assert read == [("small", "red", "7"), (LARGE, "red", "7"), ("amqp", "blue", "4"), (LARGE, "blue", "4")]
    # Artemis shows them to STOMP clients.
    assert not Path(target.broker.program).samefile(hind) or not [name for it in frames for name in it.headers if "x-opt-amq" in name]


def test_acknowledgements_remove_paged_messages_at_the_target(way):
    source, target, queue = way
    queue = f"paged.{queue}"
    source.send(queue, *(f"{number:0>500}" for number in range(150)))
    target.await_count(queue, 150)
    with source.client() as consumer:
        consumer.subscribe(queue)
        for _ in range(100):
            consumer.settle(consumer.message())
    target.await_count(queue, 50)
    with target.consumer(queue) as consumer:
        assert [int(it) for it in consumer.bodies(50)] == list(range(100, 150))


def test_queues_come_and_go_with_their_definitions(way, hind):
    source, target, queue = way
    for name, selector in [(queue, "colour = 'red'"), (f"{queue}2", "")]:
        definition = {"name": name, "address": f"news.{queue}", "routing-type": "MULTICAST", "filter-string": selector}
        assert source.manage("broker", "createQueue", json.dumps(definition))
    source.send(f"news.{queue}", "plain", routing="MULTICAST")
    source.send(f"news.{queue}", "red", routing="MULTICAST", colour="red")
    source.send("local", "stays")
    target.await_count(f"{queue}2", 2)
    assert (target.count(queue), compare(hind, source, target)) == (1, (0, []))
    source.manage("broker", "destroyQueue", queue)
    target.await_queues(f"news.{queue}", 1)
    source.manage("broker", "deleteAddress", f"news.{queue}", True)
    target.await_queues(f"news.{queue}", 0)


def test_dead_and_expired_messages_are_moved_at_both_sites(way, hind):
    source, target, queue = way
    before = source.count("DLQ"), source.count("ExpiryQueue")
    source.send(queue, "dead", fate="dead")
    source.send(queue, "expired")
    assert source.manage(f"queue.{queue}", "sendMessagesToDeadLetterAddress", "fate = 'dead'") == 1
    assert source.manage(f"queue.{queue}", "expireMessages", "") == 1
    target.await_count("DLQ", before[0] + 1)
    target.await_count("ExpiryQueue", before[1] + 1)
    assert compare(hind, source, target) == (0, [])


@pytest.mark.parametrize(("operation", "holder"), [("sendMessagesToDeadLetterAddress", "DLQ"), ("expireMessages", "ExpiryQueue"), ("moveMessages", "DLQ")])
def test_copies_of_amqp_messages_are_retried_at_the_target(way, operation, holder):
    source, target, queue = way
    queue += operation
    # Artemis gives its copy of an expired message an id that the other site does not know, so only it can remove that.
    for site in (source, target):
        site.manage(f"queue.{holder}", "removeAllMessages")
    with qpid_proton.Client(source.broker) as client:
        client.send(queue, *(Message(body=it, durable=True) for it in ("small", LARGE)), options=[qpid_proton.Capability("queue")])
    target.await_count(queue, 2)
    assert source.manage(f"queue.{queue}", operation, "", *[holder] * (operation == "moveMessages")) == 2
    target.await_count(holder, 2)
    target.await_count(queue, 0)
    assert target.manage(f"queue.{holder}", "retryMessages") == 2
    with target.consumer(queue) as consumer:
        assert sorted(consumer.bodies(2)) == [LARGE, "small"]
    source.manage(f"queue.{holder}", "removeAllMessages")


def test_an_amqp_dead_letter_has_the_same_headers_at_both_sites(start_broker):
    target = Site(start_broker())
    stamps = changes(core_settings(populate_validated_user="true"), address_setting("orders", enable_ingress_timestamp="true"))
    source = Site(start_broker(configure=connected(target.broker.port("amqp"), '<mirror message-acknowledgements="false"/>', stamps, addresses("orders"))))
    with qpid_proton.Client(source.broker) as client:
        client.send("orders", *(Message(body=it, durable=True, properties={"_AMQ_DUPL_ID": it[:5], "colour": "red"}) for it in ("small", LARGE)))
    assert source.manage("queue.orders", "sendMessagesToDeadLetterAddress", "") == 2
    headers = []
    for site in (target, source):
        site.await_count("DLQ", 2)
        with site.consumer("DLQ") as consumer:
            headers.append([consumer.message().headers | {"message-id": "", "subscription": "", "ack": ""} for _ in range(2)])
    assert headers[0] == headers[1]
    assert [(it["JMSXUserID"], it["_AMQ_ORIG_QUEUE"], it["colour"]) for it in headers[0]] == [(USER, "orders", "red")] * 2


def test_a_backlog_reaches_the_other_broker_queue_by_queue(dual, start_broker, hind):
    _, target = dual
    # If sends are in flight when Artemis starts to page, the paged ones can overtake the others. So only a Hind target pages.
    queue = "paged.backlog" if target.broker.program == str(hind) else "backlog"
    paged = address_setting("backlog", max_size_messages=10, page_size_bytes=20_000, address_full_policy="PAGE")
    source = Site(start_broker(configure=changes(PAGED, paged, addresses(queue))))
    source.send(queue, *map(str, range(50)))
    source.broker.stop()
    xml = source.broker.instance / "etc" / "broker.xml"
    xml.write_text(connected(target.broker.port("amqp"), f'<mirror address-filter="{queue}"/>')(xml.read_text()))
    source.broker.start()
    target.await_count(queue, 50)
    with target.consumer(queue) as consumer:
        assert consumer.bodies(50) == list(map(str, range(50)))


def test_at_rest_a_mirror_equals_its_source_after_kill_9_of_either_under_load(start_broker, hind):
    common = changes(PAGED, addresses("orders paged.orders"))
    target = Site(start_broker(configure=common))
    source = Site(start_broker(configure=connected(target.broker.port("amqp"), MIRROR, common)))
    url = ["--url", f"tcp://127.0.0.1:{source.broker.port('core')}", "--user", USER, "--password", PASSWORD, "--silent"]
    for victim in [target, source, target, source]:
        before = source.count("paged.orders")
        clients = [subprocess.Popen([hind, *words, "--destination", f"queue://{queue}", *url], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
                   for queue in ("orders", "paged.orders")
                   for words in (["producer", "--message-count", "1000000", "--sleep", "2"], ["consumer", "--message-count", "100"])]
        try:
            wait_until(lambda before=before: source.count("paged.orders") > before + 200, SECONDS, "load", pause=0.05)
            victim.broker.kill9()
            victim.broker.start()
        finally:
            for client in clients:
                client.kill()
                client.wait()
    assert compare(hind, source, target) == (0, [])
    source.await_count("$ACTIVEMQ_ARTEMIS_MIRROR_far", 0)
    source.broker.stop()
    contents = {}
    for site in (target, source):
        for queue in ("orders", "paged.orders"):
            count = site.count(queue)
            with site.consumer(queue) as consumer:
                contents[site is source, queue] = [(text(it), it.headers["timestamp"]) for it in (consumer.message() for _ in range(count))]
        if site is target:
            source.broker.start()
            source.await_count("$ACTIVEMQ_ARTEMIS_MIRROR_far", 0)
    assert all(contents[True, it] == contents[False, it] != [] for it in ("orders", "paged.orders"))


def test_the_lag_shows_while_the_target_is_down_and_a_synchronous_mirror_stops_waiting(start_broker):
    target = start_broker()
    mirror = '<mirror address-filter="orders" sync="true"><property key="sync-timeout" value="1500"/></mirror>'
    source = start_broker(configure=connected(target.port("amqp"), mirror))
    source.wait_for_web()

    def metric(name):
        return float(re.findall(rf'^artemis_mirror_{name}{{.*connection="far".*}} (.+)$', source.http("/metrics").text, re.MULTILINE)[0])

    Site(source).send("orders", "confirmed")
    assert (Site(target).count("orders"), metric("lag_messages"), metric("sync")) == (1, 0, 1)
    target.kill9()
    Site(source).send("orders", "late", "later")
    assert (metric("lag_messages"), metric("sync"), "HIND5753" in source.log_text()) == (2, 0, True)
    assert metric("lag_seconds") >= 1.4
    browser = Browser(source)
    browser.log_in()
    assert re.search(r"Mirror lag: [1-9]\d* s, 2 messages", browser.request("/console/broker-connections").text)
    target.start()
    wait_until(lambda: "HIND5754" in source.log_text(), SECONDS, "a synchronous mirror")
    assert (Site(target).count("orders"), metric("lag_seconds")) == (3, 0)


@pytest.mark.parametrize(("event", "reason"), [
    (command("explode", raw_amqp.text("x")), "x-opt-amq-mr-ev-type"),
    (command("postAck", raw_amqp.text("seven"), "orders"), "not a long"),
    (command("postAck", long(7)), "x-opt-amq-mr-qu"),
    (command("createQueue", raw_amqp.text("{")), "queue configuration"),
    (command("addAddress", raw_amqp.text('{"name":""}')), "it is empty"),
    (message("orders", None), "x-opt-amq-mr-id"),
], ids=lambda it: it if isinstance(it, str) else "")
def test_a_malformed_event_closes_the_link_with_its_reason(guarded, event, reason):
    with MirrorLink(guarded.port("amqp")) as link:
        link.attach().event(message("orders", 1))
        with pytest.raises(LinkClosed, match=reason):
            link.event(event)
    assert Site(guarded).count("orders") == 1


@pytest.mark.parametrize(("wrong", "reason"), [
    ({"node": None}, "x-opt-amq-bkr-id"), ({"capability": "other"}, "amq.mirror"), ({"address": f"{ADDRESS}_closed"}, "amqp:unauthorized-access"),
])
def test_the_link_needs_a_node_id_the_capability_and_the_permission_to_send(guarded, wrong, reason):
    with MirrorLink(guarded.port("amqp")) as link, pytest.raises(LinkClosed, match=reason):
        link.attach(**wrong)


@pytest.fixture(scope="module")
def guarded(share_broker):
    closed = f'<security-setting match="{ADDRESS}_closed"><permission type="consume" roles="amq"/></security-setting>'
    return share_broker(configure=changes(addresses("orders"), lambda xml: xml.replace("<security-settings>", f"<security-settings>{closed}", 1)))
