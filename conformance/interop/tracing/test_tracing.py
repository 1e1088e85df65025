# SPDX-License-Identifier: Apache-2.0
"""The trace context on its way through the broker, and the export of the broker's spans."""

import os
import secrets
import ssl
import subprocess
import time
from contextlib import ExitStack
from pathlib import Path

import pytest
from proton import Message, symbol

from migration.clients import PROTOCOLS
from protocols.topic_clients import topic_clients
from security.certificates import ANN, AUTHORITY, SERVER
from sites.linked import Site, addresses, connected
from support import qpid_proton
from support.broker import PASSWORD, USER, address_setting, changes, core_settings, wait_until
from support.loopback_cluster import SINGLE, LoopbackCluster, connector
from support.maven import JAVA, class_path
from support.paho import Mqtt, user_properties
from support.paths import TLS_SAMPLES
from support.stomp_py import Client as Stomp
from tracing.receiver import Receiver, Tracing, export_to

pytestmark = pytest.mark.hind_only

HERE = Path(__file__).parent
PARENT = "b7ad6b7169203331"
STEPS = ["accept", "deliver", "settle", "store", "wait"]
ERROR = 2
# Above the size from which every protocol's message is a large one.
LARGE = "x" * 300_000


def new_context(flags="01"):
    trace = secrets.token_hex(16)
    return trace, {"traceparent": f"00-{trace}-{PARENT}-{flags}", "tracestate": "vendor=1,other=a:b"}


def context_of(properties):
    return sorted(it for it in properties if it[0].startswith("trace"))


def operations(spans):
    return sorted(it.attributes["messaging.operation.name"] for it in spans)


def await_remote_queues(node, address, count):
    wait_until(lambda: len(Site(node).manage(f"address.{address}", "getRemoteQueueNames") or []) == count, 30, "the remote bindings", pause=0.05)


def send_and_receive(broker, queue, **headers):
    with Stomp(broker.port("stomp")) as client:
        client.send(queue, "body", persistent="true", **headers)
        client.subscribe(queue)
        frame = client.message()
        client.settle(frame)
        return frame


@pytest.fixture
def connect(artemis):
    with topic_clients(artemis) as client_of:
        yield client_of


@pytest.fixture(scope="module")
def receiver():
    with Receiver() as running:
        yield running


@pytest.fixture(scope="module")
def traced(share_broker, receiver):
    variables = {"SERVICE_NAME": "orders broker", "RESOURCE_ATTRIBUTES": "service.name=ignored,zone=a%2Cb"}
    return share_broker(Tracing, receiver=receiver, variables=variables,
                        configure=address_setting("paged", max_size_messages=1, address_full_policy="PAGE"))


@pytest.fixture(scope="module")
def nodes(hind, receiver):
    """They start traces for messages without a context."""
    with ExitStack() as stack:
        cluster = LoopbackCluster(stack, hind, "ab")
        for name in "ab":
            member = cluster.create(name, SINGLE, addresses(multicast="hop shop.orders"))
            export_to(receiver, member, {"SERVICE_NAME": name, "TRACES_SAMPLER": "parentbased_always_on"})
            member.start()
        yield cluster.members


def check_each_to_each(connect, receiver, sender, target, topic, await_subscriptions):
    consumers = [connect(target, protocol, f"to-{protocol}") for protocol in PROTOCOLS]
    for consumer in consumers:
        consumer.subscribe(topic)
    await_subscriptions()
    for protocol in PROTOCOLS:
        producer = connect(sender, protocol, f"from-{protocol}")
        for body in ("small", LARGE):
            trace, context = new_context()
            producer.send(topic, body, context)
            assert [context_of(it.receive()) for it in consumers] == [sorted(context.items())] * len(PROTOCOLS), protocol
            for operation, peer in [("accept", protocol), *(("deliver", it) for it in PROTOCOLS)]:
                receiver.span(trace, {"messaging.operation.name": operation, "network.protocol.name": peer})
            assert {(it.parent, it.decoded.trace_state) for it in receiver.trace(trace, 1)} == {(PARENT, context["tracestate"])}


def test_the_context_survives_every_conversion(traced, receiver, connect):
    check_each_to_each(connect, receiver, traced, traced, "single", lambda: None)


def test_the_context_survives_every_conversion_over_a_cluster_hop(nodes, receiver, connect):
    check_each_to_each(connect, receiver, *nodes, "hop", lambda: await_remote_queues(nodes[0], "hop", len(PROTOCOLS)))


@pytest.mark.parametrize("link", ["core bridge", "amqp bridge", "mirror"])
def test_the_context_survives_every_conversion_over_a_link(link, traced, receiver, start_broker, connect):
    topic = link.replace(" ", "")
    subscription = f'<address name="{topic}"><multicast><queue name="{topic}"/></multicast></address>'
    bridge = f'<bridge name="b"><queue-name>{topic}</queue-name><static-connectors><connector-ref>far</connector-ref></static-connectors></bridge>'
    links = {
        "core bridge": changes(core_settings(bridges=bridge, connectors=""), connector("far", f"127.0.0.1:{traced.port('core')}"),
                               lambda xml: xml.replace("<addresses>", f"<addresses>{subscription}", 1)),
        "amqp bridge": connected(traced.port("amqp"), f'<bridge name="b"><bridge-to-address name="p"><include address-match="{topic}"/>'
                                 "</bridge-to-address></bridge>", addresses(multicast=topic)),
        "mirror": connected(traced.port("amqp"), f'<mirror address-filter="{topic}"/>', addresses(multicast=topic)),
    }
    Site(traced).manage("broker", "createAddress", topic, "MULTICAST")
    near = start_broker(Tracing, receiver=receiver, configure=links[link])
    if link == "mirror":
        # A mirror sends only what has reached a queue, and the target puts it on the queues with the same names.
        return check_mirrored(connect, receiver, near, traced, topic)
    return check_each_to_each(connect, receiver, near, traced, topic, lambda: Site(near).await_queues(topic, 1))


def check_mirrored(connect, receiver, near, far, topic):
    Site(near).manage("broker", "createQueue", f'{{"name":"{topic}","address":"{topic}","routing-type":"MULTICAST"}}')
    Site(far).await_queues(topic, 1)
    with Stomp(far.port("stomp")) as consumer:
        consumer.subscribe(f"{topic}::{topic}", ack="auto", routing="MULTICAST")
        for protocol in PROTOCOLS:
            trace, context = new_context()
            connect(near, protocol, protocol).send(topic, "small", context)
            assert context_of(consumer.message().headers.items()) == sorted(context.items()), protocol
            receiver.span(trace, {"messaging.operation.name": "deliver", "network.protocol.name": "stomp"})


@pytest.mark.needs("java", "javac", "mvn")
def test_one_trace_leads_from_an_instrumented_jms_producer_over_a_cluster_hop_to_an_mqtt_consumer(nodes, receiver, artemis, tmp_path):
    first, second = nodes
    agent = next(Path(class_path("agent", pom=HERE / "pom.xml").split(":")[1]).parent.glob("opentelemetry-javaagent*.jar"))
    libraries = f"{artemis.parents[1]}/lib/*"
    subprocess.run(["javac", "-proc:none", "-cp", libraries, "-d", tmp_path, HERE / "Producer.java"], check=True, timeout=300)
    variables = {"SERVICE_NAME": "shop", "EXPORTER_OTLP_ENDPOINT": receiver.url, "METRICS_EXPORTER": "none", "LOGS_EXPORTER": "none",
                 "INSTRUMENTATION_COMMON_DEFAULT_ENABLED": "false", "INSTRUMENTATION_JMS_ENABLED": "true"}
    with Mqtt(second.port("mqtt"), "traced", session=60) as consumer:
        consumer.subscribe("shop/orders")
        await_remote_queues(first, "shop.orders", 1)
        command = [*JAVA, f"-javaagent:{agent}", "-cp", f"{tmp_path}:{libraries}", "Producer",
                   f"tcp://{first.address}?useTopologyForLoadBalancing=false", USER, PASSWORD, "shop.orders"]
        subprocess.run(command, check=True, timeout=300, env=os.environ | {f"OTEL_{name}": it for name, it in variables.items()})
        _, trace, parent, _ = dict(user_properties(consumer.message()))["traceparent"].split("-")
    producer, *others = spans = receiver.trace(trace, 11)
    assert (producer.resource["service.name"], producer.id, producer.parent) == ("shop", parent, "")
    assert {it.parent for it in others} == {parent}
    assert len({it.id for it in spans}) == len(spans)
    by_node = [[it for it in others if it.resource["service.name"] == name] for name in "ab"]
    assert [operations(it) for it in by_node] == [STEPS, STEPS]
    peers = [it.attributes["network.protocol.name"] for it in others if "network.protocol.name" in it.attributes]
    assert peers == ["core", "bridge", "core", "mqtt"]


def test_a_trace_that_the_first_node_starts_reaches_every_consumer(nodes, receiver, connect):
    consumers = [connect(node, protocol, f"to-{protocol}-{node.offset}") for node in nodes for protocol in PROTOCOLS]
    for consumer in consumers:
        consumer.subscribe("started")
    await_remote_queues(nodes[0], "started", len(PROTOCOLS))
    for protocol in PROTOCOLS:
        producer = connect(nodes[0], protocol, f"from-{protocol}")
        for properties in ({}, {"label": "1"}):
            producer.send("started", "body", properties)
            first, *others = [context_of(it.receive()) for it in consumers]
            assert (len(first), others) == (1, [first] * len(others)), protocol
            _, trace, parent, _ = first[0][1].split("-")
            # `accept` on each node, and three spans for each consumer and for the cluster bridge.
            spans = receiver.trace(trace, 2 + 3 * (len(consumers) + 1))
            assert [(it.name, it.id, it.resource["service.name"]) for it in spans if it.parent != parent] == [("accept started", parent, "a")]


def test_spans_have_the_resource_the_attributes_and_the_times_of_their_steps(traced, receiver):
    trace, context = new_context()
    queue = "é" * 300
    before = time.time_ns()
    send_and_receive(traced, queue, **context)
    spans = receiver.trace(trace, 5)
    assert operations(spans) == STEPS
    by_name = {it.name.removesuffix(" " + "é" * 256): it for it in spans}
    times = [it for name in ("accept", "store", "wait", "deliver", "settle")
             for it in (by_name[name].decoded.start_time_unix_nano, by_name[name].decoded.end_time_unix_nano)]
    # The broker converts its monotonic times, and may be preempted between the readings of the two clocks.
    slack = 100_000_000
    assert all(earlier <= later + slack for earlier, later in zip([before, *times], [*times, time.time_ns()], strict=True))
    assert by_name["accept"].attributes | {"hind.message.id": 0, "client.port": 0} == {
        "messaging.system": "activemq", "messaging.operation.name": "accept", "messaging.destination.name": "é" * 256, "hind.message.id": 0,
        "network.protocol.name": "stomp", "client.address": "127.0.0.1", "client.port": 0, "messaging.message.body.size": 4, "hind.queues": 1}
    assert by_name["settle"].attributes["hind.outcome"] == "accepted"
    expected = {"service.name": "orders broker", "zone": "a,b", "service.instance.id": Site(traced).manage("broker", "getNodeID")}
    assert expected.items() <= spans[0].resource.items()


def test_a_paged_message_that_is_rejected_ends_with_an_error_span(traced, receiver):
    trace, context = new_context()
    with qpid_proton.Client(traced) as client:
        queue = qpid_proton.Capability("queue")
        client.send("paged", *[Message("first", durable=True)] * 3, Message("last", durable=True, properties=context), options=[queue])
        consumer = client.receiver("paged", queue)
        assert consumer.bodies(3) == ["first"] * 3
        consumer.message().settle(qpid_proton.Delivery.REJECTED)
    by_name = {it.name: it for it in receiver.trace(trace, 6)}
    assert by_name["store paged"].attributes["hind.paged"] is True
    dead = by_name["dead-letter paged"]
    assert (dead.attributes["hind.reason"], dead.decoded.status.code) == ("rejected", ERROR)
    assert "store DLQ" in by_name


@pytest.mark.parametrize("carrier", ["annotations", "x-opt-qpid-tracestate"])
def test_a_context_in_amqp_annotations_is_traced_and_reaches_other_protocols(carrier, traced, receiver):
    trace, context = new_context()
    annotations = {symbol(name): it for name, it in context.items()} if carrier == "annotations" else {symbol(carrier): context}
    with Stomp(traced.port("stomp")) as consumer, qpid_proton.Client(traced) as producer:
        consumer.subscribe("annotated", ack="auto")
        producer.send("annotated", Message("body", durable=True, annotations=annotations))
        assert context_of(consumer.message().headers.items()) == sorted(context.items())
    assert operations(receiver.trace(trace, 5)) == STEPS


def test_an_unsampled_or_malformed_context_is_passed_on_without_spans(traced, receiver):
    trace, unsampled = new_context("00")
    for parent in (unsampled["traceparent"], f"00-{trace}-{PARENT}-01-", f"ff-{trace}-{PARENT}-01", f"00-{trace}-{'0' * 16}-01"):
        assert send_and_receive(traced, "untraced", traceparent=parent).headers["traceparent"] == parent
    assert "traceparent" not in send_and_receive(traced, "untraced").headers
    last, context = new_context()
    send_and_receive(traced, "untraced", **context)
    receiver.trace(last, 5)
    assert {it.trace for it in receiver.spans if it.name.endswith(" untraced")} == {last}


@pytest.mark.needs("openssl")
def test_spans_are_exported_with_tls_headers_and_gzip_also_at_a_stop(start_broker, tmp_path):
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=AUTHORITY)
    # The sample authority states no key usage.
    tls.verify_flags &= ~ssl.VERIFY_X509_STRICT
    words = ["pkcs12", "-in", TLS_SAMPLES / "server.p12", "-passin", "pass:store-secret", "-nodes", "-out", tmp_path / "server.pem"]
    subprocess.run(["openssl", *words], check=True, timeout=60)
    tls.load_cert_chain(tmp_path / "server.pem")
    tls.verify_mode = ssl.CERT_REQUIRED
    options = {"CERTIFICATE": SERVER, "CLIENT_CERTIFICATE": ANN["cert"], "CLIENT_KEY": ANN["key"], "COMPRESSION": "gzip",
               "HEADERS": "api-key=s3cret%20key"}
    variables = {f"EXPORTER_OTLP_{name}": it for name, it in options.items()} | {"BSP_SCHEDULE_DELAY": 600_000}
    with Receiver(tls) as secure:
        broker = start_broker(Tracing, receiver=secure, variables=variables)
        trace, context = new_context()
        send_and_receive(broker, "q", **context)
        assert broker.stop() == 0
        assert operations(secure.trace(trace, 5)) == STEPS
        [(path, headers)] = secure.requests
    assert (path, headers["api-key"], headers["content-encoding"]) == ("/v1/traces", "s3cret key", "gzip")
    assert "s3cret" not in broker.log_text()


def test_a_silent_or_refusing_receiver_costs_spans_but_holds_up_no_message(start_broker):
    with Receiver() as faulty:
        broker = start_broker(Tracing, receiver=faulty, variables={"BSP_MAX_QUEUE_SIZE": 50, "EXPORTER_OTLP_TIMEOUT": 600_000})

        def traced_message():
            trace, context = new_context()
            send_and_receive(broker, "q", **context)
            return trace

        faulty.refusals += [503, 429]
        assert operations(faulty.trace(traced_message(), 5)) == STEPS
        assert "HIND13" not in broker.log_text()
        faulty.answers.clear()
        asked = len(faulty.requests)
        traced_message()
        wait_until(lambda: len(faulty.requests) > asked, 30, "a request that gets no answer")
        for _ in range(20):
            last = traced_message()
        faulty.refusals.append(400)
        faulty.answers.set()
        wait_until(lambda: "HIND1302" in broker.log_text() and "HIND1303" in broker.log_text(), 30, "the warnings")
        wait_until(lambda: len(faulty.requests) > asked + 1, 30, "the export of the full queue")
        assert operations(faulty.trace(traced_message(), 5)) == STEPS
        assert last not in {it.trace for it in faulty.spans}


@pytest.mark.parametrize(("name", "value", "logged"), [("ENDPOINT", "collector:4318", "HIND1301"), ("HEADERS", "a=x%0D%0Ab:s3cret", "HIND1301"),
                                                       ("PROTOCOL", "grpc", "OTEL_EXPORTER_OTLP_PROTOCOL")])
def test_a_broker_with_a_faulty_variable_warns_and_serves(name, value, logged, start_broker, receiver):
    broker = start_broker(Tracing, receiver=receiver, variables={f"EXPORTER_OTLP_{name}": value})
    assert send_and_receive(broker, "q", **new_context()[1]).body == b"body"
    log = broker.log_text()
    assert logged in log
    assert "s3cret" not in log
    assert "Exporting traces" not in log
