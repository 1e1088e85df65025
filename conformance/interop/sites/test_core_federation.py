# SPDX-License-Identifier: Apache-2.0
"""Core federation and Core tunnelling: two sites with the same configuration, each the upstream and the downstream of the other."""

import pytest
from proton import Message

from sites.linked import HEADERS, PLAIN_INSTANCE, SECONDS, Site, addresses, connection
from support import qpid_proton
from support.broker import DEFAULT_PORTS, PASSWORD, USER, Broker, address_setting, changes, core_settings, free_offsets, wait_until
from support.stomp_py import text

LARGE = "0123456789ä" * 250_001
POLICIES = f"""
<policy-set name="all"><policy ref="queues"/><policy ref="topics"/></policy-set>
<policy-set name="pushed"><policy ref="down-queues"/><policy ref="down-topics"/></policy-set>
<queue-policy name="queues" transformer-ref="mark">
  <include address-match="#" queue-match="up.#"/><exclude address-match="#" queue-match="up.excluded"/></queue-policy>
<queue-policy name="batches"><include address-match="#" queue-match="pulled"/></queue-policy>
<queue-policy name="down-queues" transformer-ref="mark"><include address-match="#" queue-match="down.#"/></queue-policy>
<address-policy name="topics" enable-divert-bindings="true"><include address-match="news.#"/></address-policy>
<address-policy name="down-topics"><include address-match="alerts"/></address-policy>
<transformer name="mark"><class-name>{HEADERS}</class-name><property key="via" value="federation"/></transformer>"""
TUNNEL = '<federation><local-queue-policy name="t"><include address-match="#" queue-match="tunnel.#"/></local-queue-policy></federation>'
QUEUES = "up.queue up.selected up.excluded down.queue pulled sink tunnel.0 tunnel.1"
RESOURCES = addresses(QUEUES, "news.topic news.diverted alerts")
DIVERT = '<divert name="d"><address>news.diverted</address><forwarding-address>sink</forwarding-address><routing-type>ANYCAST</routing-type></divert>'


def stream(kind, name, connector, policy):
    back = "<upstream-connector-ref>own</upstream-connector-ref>" if kind == "downstream" else ""
    return (f'<{kind} name="{name}"><retry-interval>100</retry-interval>'
            f'<static-connectors><connector-ref>{connector}</connector-ref></static-connectors><policy ref="{policy}"/>{back}</{kind}>')


def federated(own, other, inside, authorized=None):
    """A change of broker.xml: a federation, and connectors to the brokers at these port offsets."""
    urls = {name: f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + offset}" for name, offset in [("own", own), ("other", other)]}
    urls["pulling"] = f"{urls['other']}?consumerWindowSize=0"
    roles = f' downstream-authorization="{authorized}"' if authorized else ""
    federation = f'<federations{roles}><federation name="f" user="{USER}" password="{PASSWORD}">{inside}</federation></federations>'
    connectors = "".join(f'<connector name="{name}">{url}</connector>' for name, url in urls.items())
    return changes(core_settings(connectors=connectors), lambda xml: xml.replace("<acceptors>", f"{federation}<acceptors>", 1))


@pytest.fixture(scope="module", params=["hind", "artemis"])
def pair(request, hind):
    """A Hind, and another broker."""
    streams = stream("upstream", "u", "other", "all") + stream("upstream", "p", "pulling", "batches") + stream("downstream", "d", "other", "pushed")

    def site(program, own, other, authorized, *more):
        tunnel = core_settings(broker_connections=connection(DEFAULT_PORTS["amqp"] + other, TUNNEL))
        small_batches = address_setting("pulled", default_consumer_window_size=2_000)
        configure = changes(RESOURCES, federated(own, other, streams + POLICIES, authorized), tunnel, small_batches, *more)
        return Broker(program, PLAIN_INSTANCE, 180, own, configure, anonymous=False)

    first, second = free_offsets(2)
    # Artemis 2.44 has no `downstream-authorization`.
    authorized = "amq" if request.param == "hind" else None
    with site(request.getfixturevalue(request.param), second, first, authorized) as other, site(hind, first, second, "amq", core_settings(diverts=DIVERT)) as own:
        yield Site(own), Site(other)
        own.print_log(30)
        other.print_log(30)


@pytest.fixture(params=["to hind", "from hind"])
def way(request, pair):
    """The site that is sent to, and the site that consumes."""
    return pair[::-1] if request.param == "to hind" else pair


@pytest.mark.parametrize("queue", ["up.queue", "down.queue"])
def test_a_federated_queue_follows_its_consumer(pair, way, queue):
    source, target = way
    # Artemis's federation returns no credit within a large message, so it stalls on one that exceeds its window.
    large = LARGE if target is pair[0] else LARGE[:220_000]
    source.send(queue, "small", large, "behind")
    with qpid_proton.Client(source.broker) as client:
        client.send(queue, Message(body="amqp", durable=True))
    assert source.manage(f"queue.{queue}", "getConsumerCount") == 0
    with target.consumer(queue) as consumer:
        frames = [consumer.message(SECONDS) for _ in range(4)]
        assert [text(it) for it in frames] == ["small", large, "behind", "amqp"]
        assert {it.headers["via"] for it in frames} == {"federation"}
        # The consumer of a federation is no demand.
        assert target.manage(f"queue.{queue}", "getConsumerCount") == 1
    source.await_consumers(queue, 0)
    source.await_count(queue, 0)


def test_a_federated_queue_passes_the_selector_on_and_leaves_out_what_is_excluded(way):
    source, target = way
    with target.consumer("up.excluded"), target.consumer("up.selected", selector="colour = 'red'") as consumer:
        source.send("up.selected", "stays", colour="blue")
        source.send("up.selected", "moves", colour="red")
        assert consumer.bodies(1) == ["moves"]
        assert source.manage("queue.up.excluded", "getConsumerCount") == 0
    source.await_consumers("up.selected", 0)
    source.await_count("up.selected", 1)


def test_a_window_of_0_pulls_a_batch_whenever_the_queue_is_empty(pair):
    target, source = pair
    bodies = [str(it) for it in range(60)]
    source.send("pulled", *bodies)
    target.manage("queue.pulled", "pause")
    with target.consumer("pulled") as consumer:
        batch = wait_until(lambda: target.count("pulled"), SECONDS, "a batch")
        assert batch < 40 and source.count("pulled") > 20
        target.manage("queue.pulled", "resume")
        assert consumer.bodies(60) == bodies


@pytest.mark.parametrize(("address", "queue"), [("news.topic", "federated.f.u"), ("alerts", "federated.f-upstream.d-upstream")])
def test_an_address_that_is_federated_both_ways_reflects_nothing(pair, address, queue):
    with pair[0].consumer(address, "MULTICAST") as first, pair[1].consumer(address, "MULTICAST") as second:
        for site in pair:
            site.await_consumers(f"{queue}.{address}.multicast", 1)
        for body in ["one", "two"]:
            for site in pair:
                site.send(address, body, routing="MULTICAST")
                assert (first.bodies(1), second.bodies(1)) == ([body], [body])
        for site in pair:
            assert site.manage(f"queue.{queue}.{address}.multicast", "getMessagesAdded") == 2


def test_a_divert_to_a_queue_is_demand_on_its_address(pair):
    target, source = pair
    source.await_consumers("federated.f.u.news.diverted.multicast", 1)
    source.send("news.diverted", "diverted", routing="MULTICAST")
    target.await_count("sink", 1)


def test_core_messages_are_tunnelled_over_an_amqp_federation(pair, way):
    (source, target), queue = way, f"tunnel.{pair.index(way[0])}"
    source.send(queue, "small", LARGE, "", colour="red")
    with target.consumer(queue) as consumer:
        frames = [consumer.message(SECONDS) for _ in range(3)]
    assert [text(it) for it in frames] == ["small", LARGE, ""]
    for frame in frames:
        assert frame.headers["colour"] == "red"
        assert not [it for it in frame.headers if "AMQP" in it], "a converted message has such headers"


def upstream_of(start_broker, policy, *of_target):
    """A source, and a target that federates from it."""
    first, second = free_offsets(2)
    common = addresses("orders", "news")
    source = start_broker(offset=first, configure=common)
    inside = stream("upstream", "u", "other", "p") + policy
    return Site(source), Site(start_broker(offset=second, configure=changes(common, federated(second, first, inside), *of_target)))


def test_a_divert_is_demand_on_an_address_that_is_created_after_the_queue(start_broker):
    policy = '<address-policy name="p" enable-divert-bindings="true"><include address-match="#"/></address-policy>'
    divert = DIVERT.replace("news.diverted", "late").replace("sink", "orders")
    source, target = upstream_of(start_broker, policy, subscription, core_settings(diverts=divert))
    source.await_consumers("federated.f.u.news.multicast", 1)
    target.manage("broker", "createAddress", "late", "MULTICAST")
    source.await_consumers("federated.f.u.late.multicast", 1)
    source.send("late", "diverted", routing="MULTICAST")
    target.await_count("orders", 1)


def subscription(xml):
    return xml.replace('<address name="news"><multicast/>', '<address name="news"><multicast><queue name="copy"/></multicast>')


def flood(site, numbers, halfway=lambda: None):
    with site.client() as producer:
        for number in numbers[:-1]:
            producer.connection.send("news", str(number), headers={"persistent": "true", "destination-type": "MULTICAST"})
            if number == numbers[len(numbers) // 2]:
                halfway()
        producer.send("news", str(numbers[-1]), routing="MULTICAST", persistent="true")


NEWS = '<address-policy name="p"><include address-match="news"/></address-policy>'
BACKLOG = "federated.f.u.news.multicast"


@pytest.mark.hind_only
def test_kill_9_of_either_site_under_load_loses_and_repeats_nothing(start_broker):
    source, target = upstream_of(start_broker, NEWS, subscription)
    for turn, victim in enumerate([target, source, target, source]):
        source.await_consumers(BACKLOG, 1)
        flood(source, range(turn * 2_000, (turn + 1) * 2_000), target.broker.kill9 if victim is target else lambda: None)
        victim.broker.end()
        victim.broker.start()
    source.await_count(BACKLOG, 0)
    count = target.count("copy")
    with target.consumer("news::copy", "MULTICAST") as consumer:
        assert sorted(int(it) for it in consumer.bodies(count)) == list(range(8_000))
    assert source.count("DLQ") == 0


@pytest.mark.hind_only
@pytest.mark.parametrize("policy", ["FAIL", "BLOCK"])
def test_a_full_address_leaves_the_messages_at_their_source(start_broker, policy):
    def small_window(xml):
        return xml.replace('</connector><connector name="pulling">', '?consumerWindowSize=20000</connector><connector name="pulling">')

    full = address_setting("news", max_size_messages=300, address_full_policy=policy)
    source, target = upstream_of(start_broker, NEWS, subscription, full, small_window)
    source.await_consumers(BACKLOG, 1)
    flood(source, range(1_000))
    wait_until(lambda: target.count("copy") >= 300, SECONDS, "a full address", pause=0.05)
    assert source.count(BACKLOG) > 500
    with target.consumer("news::copy", "MULTICAST") as consumer:
        assert sorted(map(int, consumer.bodies(1_000))) == list(range(1_000))
    assert source.count("DLQ") == 0


@pytest.mark.hind_only
def test_a_ring_without_a_hop_limit_delivers_each_message_once(start_broker):
    offsets = free_offsets(3)
    inside = stream("upstream", "u", "other", "p") + NEWS.replace('name="p"', 'name="p" max-hops="-1"')
    ring = [Site(start_broker(offset=own, configure=changes(addresses("", "news"), subscription, federated(own, other, inside))))
            for own, other in zip(offsets, [*offsets[1:], offsets[0]], strict=True)]
    for site in ring:
        site.await_consumers(BACKLOG, 1)
    for site in ring:
        site.send("news", "hello", routing="MULTICAST")
    for site in ring:
        site.await_count("copy", 3)
    assert [site.manage(f"queue.{BACKLOG}", "getMessagesAdded") for site in ring] == [2, 2, 2]


@pytest.mark.hind_only
def test_a_wildcard_subscriber_gets_the_messages_with_their_address(start_broker):
    source, target = upstream_of(start_broker, NEWS.replace('"news"', '"news.#"'))
    with target.consumer("news.#", "MULTICAST") as consumer:
        source.await_consumers("federated.f.u.news.#.multicast", 1)
        source.send("news.sport", "goal", routing="MULTICAST")
        frame = consumer.message()
    assert (text(frame), frame.headers["destination"]) == ("goal", "news.sport")


@pytest.mark.hind_only
def test_a_downstream_needs_a_role_and_ends_with_its_sender(start_broker):
    first, second = free_offsets(2)
    common = changes(addresses("", "news"), core_settings(configuration_file_refresh_period=100))
    receiver = start_broker(offset=first, configure=changes(common, subscription, federated(first, second, "", "admins")))
    sender = Site(start_broker(offset=second, configure=changes(common, federated(second, first, stream("downstream", "d", "other", "p") + NEWS))))

    def logged(log_id):
        wait_until(lambda: log_id in receiver.log_text(), SECONDS, log_id, pause=0.05)

    logged("AMQ224159")
    assert sender.await_queues("news", 0) == []
    xml = receiver.instance / "etc" / "broker.xml"
    xml.write_text(xml.read_text().replace('"admins"', '"admins,amq"'))
    logged("AMQ224160")
    sender.await_consumers("federated.f-upstream.d-upstream.news.multicast", 1)
    sender.broker.stop()
    logged("AMQ224161")
    assert receiver.log_text().count("AMQ224159") == 1


@pytest.mark.hind_only
@pytest.mark.parametrize("credentials", ["", f' user="{USER}" password="wrong"'])
def test_a_downstream_without_a_valid_login_is_refused(start_broker, credentials):
    first, second = free_offsets(2)
    topic, pushed = addresses("", "news"), federated(second, first, stream("downstream", "d", "other", "p") + NEWS)
    receiver = start_broker(offset=first, configure=changes(topic, subscription, federated(first, second, "", "amq")), anonymous=False)
    sender = start_broker(offset=second, configure=changes(topic, pushed, lambda xml: xml.replace(f' user="{USER}" password="{PASSWORD}"', credentials)))
    wait_until(lambda: "login refused" in sender.log_text(), SECONDS, "the refusal", pause=0.05)
    assert Site(sender).await_queues("news", 0) == [] and "AMQ224160" not in receiver.log_text()


@pytest.mark.hind_only
def test_a_reload_adds_and_removes_an_upstream(start_broker):
    source, target = upstream_of(start_broker, NEWS, subscription, core_settings(configuration_file_refresh_period=100))
    source.await_consumers(BACKLOG, 1)
    xml = target.broker.instance / "etc" / "broker.xml"
    xml.write_text(xml.read_text().replace('<upstream name="u">', '<upstream name="renamed">'))
    source.await_consumers("federated.f.renamed.news.multicast", 1)
    source.await_consumers(BACKLOG, 0)
