# SPDX-License-Identifier: Apache-2.0
"""Core bridges and cluster bridges between two processes. The scenarios of the ha crate cover retries and failover."""

import re
from pathlib import Path

import pytest

from clustering.members import causes, command
from support.broker import PASSWORD, USER, acceptor_parameters, changes, core_settings, free_offset, ports_at, wait_until
from support.jolokia import BROKER, Managed, execute, queue, read
from support.stomp_py import Client, text

SAMPLES = Path(__file__).resolve().parents[3] / "tls" / "src" / "store" / "samples"
TRANSFORMER = "org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer"
BRIDGE = f'{BROKER},component=bridges,name="out"'
SECONDS = 30


def anycast(name):
    address = f'<address name="{name}"><anycast><queue name="{name}"/></anycast></address>'
    return lambda xml: xml.replace("<addresses>", f"<addresses>{address}", 1)


def bridge(inside=""):
    return (f'<bridge name="out"><queue-name>orders</queue-name><forwarding-address>inbox</forwarding-address>{inside}'
            f"<retry-interval>50</retry-interval><user>{USER}</user><password>{PASSWORD}</password>"
            "<static-connectors><connector-ref>target</connector-ref></static-connectors></bridge>")


@pytest.fixture
def start_pair(start_broker):
    """Starts a target with the queue `inbox`, and a source with the queue `orders` and these bridges."""
    def start(bridges, tls=False):
        keys = acceptor_parameters("artemis", sslEnabled="true", keyStorePath=SAMPLES / "server.p12", keyStorePassword="store-secret")
        target = start_broker(Managed, configure=changes(anycast("inbox"), *[keys] * tls))
        trust = f"?sslEnabled=true;trustStorePath={SAMPLES / 'server-certificate.pem'}" if tls else ""
        connector = f'<connector name="target">tcp://localhost:{target.port("core")}{trust}</connector>'
        settings = core_settings(connectors=connector, bridges=bridges)
        return start_broker(Managed, configure=changes(anycast("orders"), settings)), target
    return start


def count(broker, name):
    return broker.value(read(queue(name), "MessageCount"))


def wait_for_count(broker, name, expected):
    wait_until(lambda: count(broker, name) == expected, SECONDS, f"{expected} messages on {name}", pause=0.02)


def sample(broker, name):
    found = re.search(rf"^artemis_bridge_{name}\{{.*\}} (\d+)$", broker.http("/metrics", login=None).text, re.MULTILINE)
    return int(found.group(1))


def test_a_bridge_filters_transforms_and_forwards_large_messages_over_tls(start_pair):
    transformer = f'<transformer><class-name>{TRANSFORMER}</class-name><property key="via" value="out"/></transformer>'
    source, target = start_pair(bridge(f"""<filter string="region = 'eu'"/>{transformer}"""), tls=True)
    large = "0123456789" * 100_000
    with Client(source.port("stomp")) as producer, Client(target.port("stomp")) as consumer:
        consumer.subscribe("inbox", ack="auto")
        for region, body in [("eu", "small"), ("us", "stays"), ("eu", large)]:
            producer.send("orders", body, region=region, persistent="true")
        frames = [consumer.message(), consumer.message()]
    assert [text(frame) for frame in frames] == ["small", large]
    assert {(frame.headers["via"], frame.headers["destination"]) for frame in frames} == {("out", "inbox")}
    wait_for_count(source, "orders", 1)
    attributes = source.value(read(BRIDGE))
    assert attributes.items() >= {"Connected": True, "MessagesAcknowledged": 2, "StaticConnectors": ["target"],
                                  "TransformerProperties": {"via": "out"}, "RetryIntervalMultiplier": 1.0}.items()
    assert (sample(source, "up"), sample(source, "waiting_messages")) == (1, 1)
    wait_until(lambda: source.value(read(BROKER, "ConnectionCount")) == 0, SECONDS, "no client", pause=0.02)
    assert "AMQ221027" in source.log_text()


def test_operators_pause_stop_reload_and_create_bridges(start_pair):
    source, target = start_pair(bridge())
    xml = source.instance / "etc" / "broker.xml"
    with Client(source.port("stomp")) as producer:
        producer.subscribe("activemq.notifications", ack="auto", routing="MULTICAST", selector="name = 'out'")
        for sent, (halt, cause, go_on) in enumerate([("pause", "bridge-paused", "resume"), ("stop", "bridge-stopped", "start")]):
            wait_until(lambda: source.value(read(BRIDGE, "Connected")), SECONDS, "the connection", pause=0.02)
            source.value(execute(BRIDGE, f"{halt}()"))
            producer.send("orders", halt)
            assert (causes(source, "orders"), count(target, "inbox"), sample(source, "up")) == ([cause], sent, 0)
            source.value(execute(BRIDGE, f"{go_on}()"))
            wait_for_count(target, "inbox", sent + 1)
            assert [producer.message().headers["_AMQ_NotifType"] for _ in range(2)] == ["BRIDGE_STOPPED", "BRIDGE_STARTED"]

        xml.write_text(xml.read_text().replace(bridge(), bridge('<filter string="never = 1"/>')))
        source.value(execute(BROKER, "reloadConfigurationFile()"))
        assert source.value(read(BRIDGE, "FilterString")) == "never = 1"
        xml.write_text(re.sub("<bridges>.*</bridges>", "", xml.read_text()))
        source.value(execute(BROKER, "reloadConfigurationFile()"))
        assert source.value(read(BROKER, "BridgeNames")) == []
        producer.send("orders", "created")

    signature = "createBridge(String,String,String,String,String,long,double,int,int,boolean,int,long,String,boolean,boolean,String,String)"
    source.value(execute(BROKER, signature, "made", "orders", "inbox", None, None, 50, 1.5, -1, -1, True, 1 << 20, 30_000, "target",
                         False, False, USER, PASSWORD))
    wait_for_count(target, "inbox", 3)
    assert source.stop() == 0
    source.start()
    assert source.value(read(BROKER, "BridgeNames")) == ["made"]


def test_kill_9_of_either_broker_loses_and_repeats_nothing(start_pair):
    source, target = start_pair(bridge("<confirmation-window-size>20000</confirmation-window-size>"))
    sent = 0
    for victim in [source, target, source, target]:
        source.value(execute(BRIDGE, "stop()"))
        with Client(source.port("stomp")) as producer:
            for number in range(sent, sent + 1_999):
                producer.connection.send("orders", str(number), persistent="true")
            producer.send("orders", str(sent + 1_999), persistent="true")
        source.value(execute(BRIDGE, "start()"))
        wait_until(lambda before=sent: count(target, "inbox") > before, SECONDS, "the first message", pause=0)
        victim.kill9()
        victim.start()
        sent += 2_000
        wait_for_count(source, "orders", 0)
    assert count(target, "inbox") == sent
    with Client(target.port("stomp")) as consumer:
        consumer.subscribe("inbox", ack="auto")
        assert consumer.bodies(sent) == [str(number) for number in range(sent)]


def test_cluster_bridges_show_in_management_and_on_the_command_line(start_broker):
    offsets = [free_offset(), free_offset()]
    def start(own, other):
        flags = ["--clustered", "--cluster-user", "c", "--cluster-password", "secret", "--max-hops", "1",
                 "--static-cluster", f"tcp://127.0.0.1:{ports_at(other)[0]}"]
        return start_broker(Managed, flags=flags, offset=own, configure=anycast("orders"))
    one, two = start(*offsets), start(*reversed(offsets))
    connection, node = f'{BROKER},component=cluster-connections,name="my-cluster"', two.value(read(BROKER, "NodeID"))
    wait_until(lambda: one.value(read(connection, "Nodes")) == {node: f"127.0.0.1:{two.port('core')}"}, SECONDS, "the bridge", pause=0.02)
    assert one.value(read(connection))["Topology"].endswith("nodes=2\tmembers=2")

    with Client(one.port("stomp")) as producer, Client(two.port("stomp")) as consumer:
        producer.send("orders", "waits")
        consumer.subscribe("orders", ack="auto")
        wait_until(lambda: causes(one, "orders") == ["redistribution-off", "no-consumer"], SECONDS, "the finding")
        producer.send("orders", "moves")
        assert consumer.bodies(1) == ["moves"]
    metrics = execute(connection, "getBridgeMetrics(String)", node)
    wait_until(lambda: one.value(metrics)["messagesAcknowledged"] == 1, SECONDS, "the confirmation", pause=0.02)
    assert f"bridge to {node}: connected, 0 messages waiting" in command(one, "check", "cluster").stdout
    assert command(one, "queue", "stat", "--clustered", "--queueName", "internal.sf", "--maxColumnSize", "-1").stdout.count("|  true  |") == 2

    two.kill9()
    wait_until(lambda: sample(one, "up") == 0, SECONDS, "the metric", pause=0.02)
    assert causes(one, f"$.artemis.internal.sf.my-cluster.{node}") == ["bridge-disconnected"]
