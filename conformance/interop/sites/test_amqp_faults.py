# SPDX-License-Identifier: Apache-2.0
"""AMQP bridges and federation between Hinds on bad days, and a bridge to RabbitMQ."""

import shutil

import pytest
from measure import rabbitmq
from proton import Message

from sites.linked import QUICK, SECONDS, Site, addresses, connected, connection
from support import qpid_proton
from support.broker import address_setting, changes, core_settings, free_offsets, ports_at, wait_until
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

ALWAYS = '<property key="disableReceiverDemandTracking" value="true"/>'
ORDERS = '<include address-match="#" queue-match="orders"/>'
KINDS = {
    "bridge-to-queue": f'<bridge name="b"><bridge-to-queue name="p">{ORDERS}</bridge-to-queue>{QUICK}</bridge>',
    "bridge-from-queue": f'<bridge name="b"><bridge-from-queue name="p">{ORDERS}</bridge-from-queue>{ALWAYS}{QUICK}</bridge>',
    "local-address-policy": '<federation><local-address-policy name="p"><include address-match="news"/></local-address-policy></federation>',
    "remote-address-policy": '<federation><remote-address-policy name="p"><include address-match="news"/></remote-address-policy></federation>',
}


def subscription(xml):
    return xml.replace('<address name="news"><multicast/>', '<address name="news"><multicast><queue name="copy"/></multicast>')


def start_link(start_broker, kind, of_target=lambda xml: xml):
    """The source and the target, the address that is sent to, its routing type, and the target's queue."""
    is_pushed, common = kind in ("bridge-to-queue", "remote-address-policy"), addresses("orders", "news")
    target_changes = changes(common, subscription, of_target)
    far = start_broker(configure=target_changes if is_pushed else common)
    near = start_broker(configure=connected(far.port("amqp"), KINDS[kind], common if is_pushed else target_changes))
    source, target = (Site(near), Site(far)) if is_pushed else (Site(far), Site(near))
    if "queue" in kind:
        return source, target, "orders", "ANYCAST", "orders"
    source.await_queues("news", 1)
    return source, target, "news", "MULTICAST", "copy"


def backlog(site, address):
    return site.manage(f"address.{address}", "getMessageCount")


def received(site, address, queue):
    """The bodies on a queue, as numbers."""
    count = site.count(queue)
    with site.consumer(f"{address}::{queue}", "ANYCAST" if address == queue else "MULTICAST") as consumer:
        return sorted(int(it) for it in consumer.bodies(count))


@pytest.mark.parametrize("kind", KINDS)
def test_kill_9_of_either_site_under_load_loses_and_repeats_nothing(start_broker, kind):
    source, target, address, routing, queue = start_link(start_broker, kind)
    sent = 0
    for victim in [target, source, target, source]:
        with source.client() as producer:
            for number in range(sent, sent + 1_499):
                producer.connection.send(address, str(number), headers={"persistent": "true", "destination-type": routing})
                if number == sent + 700 and victim is target:
                    target.broker.kill9()
            producer.send(address, str(sent + 1_499), routing=routing, persistent="true")
        sent += 1_500
        if victim is source:
            source.broker.kill9()
        victim.broker.start()
    wait_until(lambda: backlog(source, address) == 0, SECONDS, "an empty source", pause=0.05)
    assert received(target, address, queue) == list(range(sent))
    assert source.count("DLQ") == 0


@pytest.mark.parametrize("policy", ["FAIL", "BLOCK"])
@pytest.mark.parametrize("kind", ["bridge-from-queue", "local-address-policy"])
def test_a_full_target_leaves_the_messages_at_their_source(start_broker, kind, policy):
    full = changes(*(address_setting(it, max_size_messages=10, address_full_policy=policy) for it in ["orders", "news"]))
    source, target, address, routing, queue = start_link(start_broker, kind, full)
    with source.client() as producer:
        for number in range(2_999):
            producer.connection.send(address, str(number), headers={"persistent": "true", "destination-type": routing})
        producer.send(address, "2999", routing=routing, persistent="true")
    assert backlog(source, address) > 1_000
    with target.consumer(f"{address}::{queue}", routing) as consumer:
        assert sorted(map(int, consumer.bodies(3_000))) == list(range(3_000))
    assert source.count("DLQ") == 0


def test_a_disabled_target_leaves_the_messages_at_their_source(start_broker):
    source, target, *_ = start_link(start_broker, "bridge-from-queue")
    bodies = [str(it) for it in range(10)]
    with target.consumer("orders") as consumer:
        source.send("orders", "first")
        assert consumer.bodies(1) == ["first"]
        target.manage("queue.orders", "disable")
        source.send("orders", *bodies)
        wait_until(lambda: "link-" in target.manage("broker", "explainQueue", "orders", None), SECONDS, "a refusal")
        target.manage("queue.orders", "enable")
        assert sorted(consumer.bodies(10)) == bodies


def test_a_ring_of_three_federated_addresses_delivers_each_message_once(start_broker):
    offsets = free_offsets(3)
    policy = '<federation><local-address-policy name="p" max-hops="2"><include address-match="news"/></local-address-policy></federation>'
    ring = [Site(start_broker(offset=own, configure=connected(ports_at(other)[1], policy, addresses("", "news"), subscription)))
            for own, other in zip(offsets, [*offsets[1:], offsets[0]], strict=True)]
    for site in ring:
        site.await_queues("news", 2)
    for number, site in enumerate(ring):
        site.send("news", str(number), routing="MULTICAST")
    for site in ring:
        site.await_count("copy", 3)
    for site in ring:
        wait_until(lambda site=site: backlog(site, "news") == 3, SECONDS, "an empty federation queue", pause=0.05)
    assert [received(site, "news", "copy") for site in ring] == [[0, 1, 2]] * 3


def test_a_wildcard_subscriber_gets_the_messages_of_the_other_site_with_their_address(start_broker):
    far = Site(start_broker())
    policy = '<federation><local-address-policy name="p"><include address-match="news.#"/></local-address-policy></federation>'
    near = Site(start_broker(configure=connected(far.broker.port("amqp"), policy)))
    with near.consumer("news.#", "MULTICAST") as consumer:
        far.await_queues("news.#", 1)
        far.send("news.sport", "stomp", routing="MULTICAST")
        with qpid_proton.Client(far.broker) as producer:
            producer.send("news.art", Message(body="amqp", address="news.art"), options=[qpid_proton.Capability("topic")])
        assert [consumer.message().headers["destination"] for _ in range(2)] == ["news.sport", "news.art"]


def test_a_federation_needs_the_permission_to_send_to_its_control_address(start_broker):
    denied = '<security-setting match="$ACTIVEMQ_ARTEMIS_FEDERATION.#"><permission type="send" roles="nobody"/></security-setting>'
    far = start_broker(anonymous=False, configure=lambda xml: xml.replace("<security-settings>", f"<security-settings>{denied}"))
    near = start_broker(configure=core_settings(broker_connections=connection(far.port("amqp"), KINDS["remote-address-policy"])))
    wait_until(lambda: "permission='SEND' on address $ACTIVEMQ_ARTEMIS_FEDERATION" in near.log_text(), SECONDS, "the refusal in the log")


@pytest.mark.step("RabbitMQ")
@pytest.mark.needs("rabbitmq-server")
def test_bridges_move_messages_to_and_from_rabbitmq(start_broker):
    bridge = f"""<bridge name="b">
      <bridge-to-queue name="to" remote-address-prefix="/queues/"><include address-match="#" queue-match="out"/></bridge-to-queue>
      <bridge-from-queue name="from" remote-address-prefix="/queues/"><include address-match="#" queue-match="in"/></bridge-from-queue>
      {QUICK}</bridge>"""
    bodies = ["small", "x" * 300_001, *map(str, range(2_500))]
    with rabbitmq.started(shutil.which("rabbitmq-server")) as rabbit:
        port = {name: int(rabbit.address(name).rpartition(":")[2]) for name in ["amqp", "stomp"]}
        hind = Site(start_broker(configure=connected(port["amqp"], bridge, addresses("out in"))))
        hind.send("out", *bodies)
        wait_until(lambda: "amqp:not-found" in hind.broker.log_text(), SECONDS, "the refusal of the link without a queue")
        with Client(port["stomp"], version="1.0") as client:
            client.subscribe("/queue/out", ack="auto")
            assert client.bodies(len(bodies)) == bodies
            for body in bodies:
                client.send("/queue/in", body, persistent="true")
        with hind.consumer("in") as consumer:
            assert consumer.bodies(len(bodies)) == bodies
        hind.await_count("out", 0)


def test_a_wildcard_subscription_beside_a_plain_one_gets_each_message_once_whatever_its_timestamp(start_broker):
    far = Site(start_broker(configure=addresses(multicast="news.art")))
    policy = '<federation><local-address-policy name="p"><include address-match="news.#"/></local-address-policy></federation>'
    near = Site(start_broker(configure=connected(far.broker.port("amqp"), policy)))
    with near.consumer("news.#", "MULTICAST") as wildcard, near.consumer("news.art", "MULTICAST") as plain, qpid_proton.Client(far.broker) as producer:
        far.await_queues("news.#", 1)
        far.await_queues("news.art", 1)
        for number in range(1, 4):
            producer.send("news.art", Message(body="x", priority=number, creation_time=1.0), options=[qpid_proton.Capability("topic")])
            assert [it.message().headers["priority"] for it in (plain, wildcard)] == [str(number)] * 2
