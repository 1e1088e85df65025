# SPDX-License-Identifier: Apache-2.0
"""AMQP bridges and federation: the same configuration between two Hinds, and with Artemis on either side."""

import pytest
from proton import Message

from sites.linked import HEADERS, PLAIN_INSTANCE, QUICK, Site, addresses, connected
from support import qpid_proton
from support.broker import Broker, address_setting, changes
from support.stomp_py import text

LARGE = "0123456789" * 50_001
IDLE = '<property key="addressReceiverIdleTimeout" value="100"/><property key="queueReceiverIdleTimeout" value="100"/>'
POLICIES = f"""
<sender queue-name="plain.out"/>
<receiver queue-name="plain.in"/>
<federation>
  <local-queue-policy name="q"><include address-match="#" queue-match="fq.#"/><exclude address-match="#" queue-match="fq.excluded"/></local-queue-policy>
  <local-queue-policy name="pull"><include address-match="#" queue-match="pulled"/>
    <property key="amqpCredits" value="0"/><property key="amqpPullConsumerCredits" value="3"/></local-queue-policy>
  <local-address-policy name="a" max-hops="1" enable-divert-bindings="true"><include address-match="fa.#"/><include address-match="both"/></local-address-policy>
  <remote-queue-policy name="rq"><include address-match="#" queue-match="rq.#"/></remote-queue-policy>
  <remote-address-policy name="ra"><include address-match="ra.#"/><include address-match="both"/></remote-address-policy>
  {IDLE}
</federation>
<bridge name="b">
  <bridge-from-address name="fa" use-durable-subscriptions="true"><include address-match="ba.in"/></bridge-from-address>
  <bridge-to-address name="ta" remote-address-prefix="far."><include address-match="ba.out"/></bridge-to-address>
  <bridge-from-queue name="fq" remote-address-suffix=".far"><include address-match="#" queue-match="bq.in"/></bridge-from-queue>
  <bridge-to-queue name="tq" remote-address="inbox" filter="region = 'eu'">
    <transformer><class-name>{HEADERS}</class-name><property key="via" value="tq"/></transformer>
    <include address-match="#" queue-match="bq.out"/></bridge-to-queue>
  <bridge-to-queue name="full"><include address-match="#" queue-match="bq.full"/></bridge-to-queue>
  {IDLE}{QUICK}
</bridge>"""
DIVERT = '<diverts><divert name="d"><address>fa.diverted</address><forwarding-address>sink</forwarding-address><routing-type>ANYCAST</routing-type></divert></diverts>'
SHARED = addresses("plain.out plain.in fq.one fq.selected fq.excluded pulled rq.one bq.full", "fa.one fa.hops fa.diverted ra.one both ba.in")
FULL = address_setting("bq.full", max_size_messages=5, address_full_policy="FAIL")


@pytest.fixture(scope="module", params=["hind to hind", "hind to artemis", "artemis to hind"])
def sites(request):
    near_program, far_program = (request.getfixturevalue(name) for name in request.param.split(" to "))
    options = {"start_seconds": 180, "anonymous": False}
    with Broker(far_program, PLAIN_INSTANCE, configure=changes(SHARED, FULL, addresses("inbox bq.in.far", "far.ba.out")), **options) as far:
        own = changes(SHARED, addresses("bq.in bq.out sink", "ba.out"), lambda xml: xml.replace("<acceptors>", f"{DIVERT}<acceptors>"))
        with Broker(near_program, PLAIN_INSTANCE, configure=connected(far.port("amqp"), POLICIES, own), **options) as near:
            Site(far).await_consumers("plain.in", 1)
            yield Site(near), Site(far)
            near.print_log(30)
            far.print_log(30)


def is_artemis(site):
    return site.broker.program.endswith("bin/artemis")


def test_a_sender_and_a_receiver_move_the_messages_of_their_queues(sites):
    near, far = sites
    near.send("plain.out", "out")
    far.send("plain.in", "in")
    with far.consumer("plain.out") as there, near.consumer("plain.in") as here:
        assert (there.bodies(1), here.bodies(1)) == (["out"], ["in"])


def test_a_bridge_to_a_queue_filters_and_transforms(sites):
    near, far = sites
    near.send("bq.out", "stays", region="us")
    near.send("bq.out", "small", LARGE, region="eu")
    with qpid_proton.Client(near.broker) as client:
        client.send("bq.out", Message(body="amqp", durable=True, properties={"region": "eu", "via": "client"}))
    with far.consumer("inbox") as consumer:
        frames = [consumer.message() for _ in range(3)]
    assert [text(it) for it in frames] == ["small", LARGE, "amqp"]
    # Artemis 2.44 ignores the transformer of this policy.
    assert is_artemis(near) or [it.headers["via"] for it in frames] == ["tq"] * 3
    near.await_count("bq.out", 1)


def test_a_bridge_from_a_queue_takes_messages_only_while_a_consumer_wants_them(sites):
    near, far = sites
    far.send("bq.in.far", "one", LARGE)
    assert far.manage("queue.bq.in.far", "getConsumerCount") == 0
    with near.consumer("bq.in") as consumer:
        assert consumer.bodies(2) == ["one", LARGE]
    far.await_consumers("bq.in.far", 0)
    far.await_count("bq.in.far", 0)


def test_bridges_copy_the_messages_of_addresses(sites):
    near, far = sites
    near.await_queues("ba.out", 1)
    with far.consumer("far.ba.out", "MULTICAST") as there, near.consumer("ba.in", "MULTICAST") as here:
        (subscription,) = far.await_queues("ba.in", 1)
        assert "amqp-bridge-b-policy-fa-address-receiver-ba" in subscription
        near.send("ba.out", "out", routing="MULTICAST")
        far.send("ba.in", "in", routing="MULTICAST")
        assert (there.bodies(1), here.bodies(1)) == (["out"], ["in"])


def test_a_bridge_keeps_what_a_full_target_refuses(sites):
    near, far = sites
    if is_artemis(near):
        pytest.xfail("Artemis's bridge dead-letters a message that its target rejects")
    bodies = [str(it) for it in range(40)]
    near.send("bq.full", *bodies)
    with far.consumer("bq.full") as consumer:
        got = consumer.bodies(40)
        # On a busy machine, the last messages that fill an Artemis target sometimes come twice. The cause is not known.
        while is_artemis(far) and len(set(got)) < 40:
            got += consumer.bodies(1)
    assert sorted(set(got), key=int) == bodies
    near.await_count("bq.full", 0)
    assert near.count("DLQ") == 0


@pytest.mark.parametrize("queue", ["fq.one", "rq.one"])
def test_a_federated_queue_follows_its_consumer(sites, queue):
    puller, source = sites if queue == "fq.one" else reversed(sites)
    source.send(queue, "one", LARGE, "three")
    with puller.consumer(queue) as consumer:
        assert consumer.bodies(3) == ["one", LARGE, "three"]
    source.await_consumers(queue, 0)
    source.await_count(queue, 0)


def test_a_federated_queue_passes_the_selector_on_and_leaves_out_what_is_excluded(sites):
    near, far = sites
    far.send("fq.selected", "stays", colour="blue")
    far.send("fq.selected", "goes", colour="red")
    with near.consumer("fq.excluded"), near.consumer("fq.selected", selector="colour = 'red'") as consumer:
        assert consumer.bodies(1) == ["goes"]
        far.await_count("fq.selected", 1)
        assert far.manage("queue.fq.excluded", "getConsumerCount") == 0


def test_a_queue_without_credits_pulls_batches(sites):
    near, far = sites
    bodies = [str(it) for it in range(10)]
    far.send("pulled", *bodies)
    with near.consumer("pulled") as consumer:
        assert consumer.bodies(10) == bodies


@pytest.mark.parametrize("queue", ["fq.late", "rq.late"])
def test_a_queue_that_appears_later_is_federated(sites, queue):
    puller, source = sites if queue == "fq.late" else reversed(sites)
    witness = queue.replace("late", "one")
    with puller.consumer(queue) as consumer, puller.consumer(witness):
        # Links are attached in order, so the first one has been refused by now.
        source.await_consumers(witness, 1)
        source.send(queue, "late")
        assert consumer.bodies(1) == ["late"]


@pytest.mark.parametrize("address", ["fa.one", "ra.one"])
def test_a_federated_address_copies_messages_while_it_has_a_subscriber(sites, address):
    puller, source = sites if address == "fa.one" else reversed(sites)
    with puller.consumer(address, "MULTICAST") as consumer:
        (queue,) = source.await_queues(address, 1)
        assert queue.startswith("federation.") and f".address.{address}.node." in queue
        with qpid_proton.Client(source.broker) as client:
            client.send(address, Message(body="one", durable=True), Message(body=LARGE, durable=True))
        assert consumer.bodies(2) == ["one", LARGE]
    # Artemis 2.44 keeps the queue of a remote policy.
    if is_artemis(source) and address == "ra.one":
        source.await_consumers(queue, 0)
    else:
        source.await_queues(address, 0)


def test_max_hops_keeps_back_a_message_that_was_federated_before(sites):
    near, far = sites
    with qpid_proton.Client(near.broker) as subscriber, qpid_proton.Client(far.broker) as producer:
        receiver = subscriber.receiver("fa.hops", qpid_proton.Capability("topic"))
        far.await_queues("fa.hops", 1)
        producer.send("fa.hops", Message(body="old", annotations={qpid_proton.symbol("x-opt-amq-fed-hops"): 1}), Message(body="new"))
        message = receiver.accept().message
    assert (message.body, message.annotations["x-opt-amq-fed-hops"]) == ("new", 1)


def test_a_divert_to_a_queue_is_demand_on_its_address(sites):
    near, far = sites
    far.await_queues("fa.diverted", 1)
    with qpid_proton.Client(far.broker) as producer:
        producer.send("fa.diverted", Message(body="diverted"))
    near.await_count("sink", 1)


def test_an_address_that_is_federated_both_ways_reflects_nothing(sites):
    with sites[0].consumer("both", "MULTICAST") as here, sites[1].consumer("both", "MULTICAST") as there:
        for site in sites:
            site.await_queues("both", 2)
        for round_name in ["first", "second"]:
            for number, site in enumerate(sites):
                with qpid_proton.Client(site.broker) as producer:
                    producer.send("both", Message(body=f"{round_name} {number}"))
            for consumer in [here, there]:
                assert sorted(consumer.bodies(2)) == [f"{round_name} 0", f"{round_name} 1"]
