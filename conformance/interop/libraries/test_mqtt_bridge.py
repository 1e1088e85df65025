# SPDX-License-Identifier: Apache-2.0
"""Hind's MQTT bridge to a real Mosquitto, and to another Hind. `--set kills=20 --set backlog=1000000` makes it the long proof."""

import json
import os
import random
import shutil
import socket
import ssl
import subprocess
import threading
import time
from contextlib import ExitStack, suppress

import pytest

from sites.dual import await_agreement, mirror_to, start_on, switch
from support.broker import PASSWORD, USER, address_setting, changes, core_settings, free_offsets, ports_at, wait_until
from support.loopback_cluster import SINGLE, LoopbackCluster, launch
from support.manual import require_free
from support.mosquitto import Mosquitto
from support.paho import Mqtt, user_properties
from support.paths import REPOSITORY, TLS_SAMPLES
from support.qpid_proton import Client as Amqp
from support.replicated_pair import ReplicatedPair
from support.stomp_py import Client, text

pytestmark = [pytest.mark.hind_only, pytest.mark.needs("mosquitto")]

CONNECTED = "AMQ221027"
BOTH = '<publish filter="plant/#"/><subscribe filter="plant/#"/>'
MAPPED = '<publish filter="up/#" remote-prefix="site/7/"/><subscribe filter="#" local-prefix="down/" remote-prefix="orders/7/"/>'


def bridge(uri, topics=BOTH, **attributes):
    """A change of broker.xml. `uri` may be a port."""
    attributes = {"uri": f"tcp://127.0.0.1:{uri}" if isinstance(uri, int) else uri, "retry_interval": 50, "max_retry_interval": 200} | attributes
    written = " ".join(f'{name.replace("_", "-")}="{value}"' for name, value in attributes.items())
    return core_settings(mqtt_bridges=f'<mqtt-bridge name="cloud" {written}>{topics}</mqtt-bridge>')


@pytest.fixture
def start_cloud():
    with ExitStack() as stack:
        def start(more=lambda _: ""):
            class Cloud(Mosquitto):
                def create(self):
                    super().create()
                    with (self.home / "mosquitto.conf").open("a") as configuration:
                        configuration.write("max_queued_messages 0\n" + more(self))

            cloud = stack.enter_context(Cloud(shutil.which("mosquitto")))
            stack.callback(cloud.print_log, 20)
            return cloud

        yield start


@pytest.fixture
def cloud(start_cloud):
    return start_cloud()


@pytest.fixture
def start_site(start_broker):
    def start(*configure):
        site = start_broker(create_flags=["--no-autotune"], configure=changes(*configure))
        wait_until(lambda: CONNECTED in site.log_text(), 30, "the bridge's connection")
        return site

    return start


def hind_says(site, *words):
    command = [site.program, *words, "--url", f"tcp://127.0.0.1:{site.port('core')}", "--user", USER, "--password", PASSWORD]
    return subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout


def assert_each_arrives_once(site, cloud, large=1_500_000):
    """An echo would arrive before the next message from the other side."""
    with Mqtt(site.port("mqtt")) as near, Mqtt(cloud.port("mqtt")) as far:
        for client in (near, far):
            client.subscribe("plant/hall")
        for sender, body in [(near, "up"), (far, "down"), (near, "x" * 1_500_000), (far, "y" * large), (near, "last")]:
            sender.publish("plant/hall", body)
            assert [client.message().payload.decode() == body for client in (near, far)] == [True, True]


@pytest.mark.parametrize("version", ["3.1.1", "5"])
@pytest.mark.parametrize("transport", ["tcp", "websocket", "tls", "second host", "hind"])
def test_the_same_topics_cross_in_both_directions_without_a_loop(start_broker, start_cloud, start_site, version, transport):
    cloud = start_broker() if transport == "hind" else start_cloud(lambda it: (
        f"listener {it.port('amqp')} 127.0.0.1\ncafile {TLS_SAMPLES}/authority.pem\ncertfile {TLS_SAMPLES}/client.pem\n"
        f"keyfile {TLS_SAMPLES}/client-key.pem\nrequire_certificate true\n"))
    tls = f"sslEnabled=true;trustStorePath={TLS_SAMPLES}/authority.pem;keyStorePath={TLS_SAMPLES}/client.p12;keyStorePassword=store-secret"
    uri, more = {
        "websocket": (cloud.port("core"), {"websocket_path": "/mqtt"}),
        "tls": (f"tcp://localhost:{cloud.port('amqp')}?{tls}", {"alpn": "mqtt"}),
        "second host": (f"tcp://127.0.0.1:{cloud.port('stomp')}#tcp://127.0.0.1:{cloud.port('mqtt')}", {}),
    }.get(transport, (cloud.port("mqtt"), {}))
    # Mosquitto 2.0.11 stops in the middle of a larger packet to any WebSocket client.
    assert_each_arrives_once(start_site(bridge(uri, version=version, **more)), cloud, *[100_000] * (transport == "websocket"))


def test_the_server_gets_the_protocol_name_for_tls(start_broker):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(TLS_SAMPLES / "client.pem", TLS_SAMPLES / "client-key.pem")
    context.set_alpn_protocols(["h2", "x-amzn-mqtt-ca"])
    with socket.create_server(("127.0.0.1", 0)) as server:
        uri = f"tcp://localhost:{server.getsockname()[1]}?sslEnabled=true;trustStorePath={TLS_SAMPLES}/authority.pem"
        start_broker(configure=bridge(uri, alpn="x-amzn-mqtt-ca"))
        server.settimeout(30)
        with context.wrap_socket(server.accept()[0], server_side=True) as connection:
            assert (connection.selected_alpn_protocol(), connection.recv(1)) == ("x-amzn-mqtt-ca", b"\x10")


def test_messages_beyond_the_size_of_a_journal_file_cross_and_outlast_a_kill(start_cloud, start_site):
    cloud, body = start_cloud(lambda _: "max_packet_size 100000000\n"), random.randbytes(30 << 20)
    site = start_site(bridge(cloud.port("mqtt"), MAPPED))
    with Mqtt(site.port("mqtt"), "machine", session=600) as near, Mqtt(cloud.port("mqtt")) as far:
        near.subscribe("down/#")
        far.subscribe("site/7/#")
        near.publish("up/image", body)
        assert far.message(60).payload == body
    with Mqtt(cloud.port("mqtt")) as far, Mqtt(site.port("mqtt")) as near:
        near.subscribe("down/after")
        far.publish("orders/7/image", body)
        far.publish("orders/7/after")
        near.message(60)
    cloud.stop()
    site.kill9()
    site.start()
    with Mqtt(site.port("mqtt"), "machine", clean=False) as near:
        assert near.message(60).payload == body


def test_one_node_bridges_for_its_cluster(hind, cloud):
    with ExitStack() as stack:
        cluster = LoopbackCluster(stack, hind, "ab")
        bridging, other = cluster.create("a", SINGLE, bridge(cloud.port("mqtt"))), cluster.create("b", SINGLE)
        launch(cluster.members)
        wait_until(lambda: "Bridge cloud is connected" in bridging.log_text() and other.serves(), 30, "the bridge's connection")
        with Mqtt(other.port("mqtt")) as near, Mqtt(cloud.port("mqtt")) as far:
            for sender, receiver, topic in [(near, far, "plant/up"), (far, near, "plant/down")]:
                receiver.subscribe(topic)
                wait_until(lambda s=sender, r=receiver, t=topic: s.publish(t) == 0 and not r.messages.empty(), 30, topic, pause=0.05)
        assert_each_arrives_once(other, cloud)


def test_of_two_mirrored_sites_only_the_one_that_acts_publishes(hind, cloud):
    offsets, change = free_offsets(2), bridge(cloud.port("mqtt"), '<publish filter="plant/#"/>')
    with ExitStack() as stack, Mqtt(cloud.port("mqtt")) as far:
        main, second = (start_on(stack, hind, "127.0.0.1", own, mirror_to(other, True), change) for own, other in [offsets, offsets[::-1]])
        await_agreement(main, second)
        far.subscribe("plant/#")
        for site in (main, second):
            switch(site)
            with Mqtt(site.port("mqtt")) as near:
                for number in range(50):
                    near.publish("plant/n", str(number))
            assert far.payloads(50) == list(map(str, range(50)))
            await_agreement(main, second)
        far.assert_silent()


def test_prefixes_retained_flags_and_properties_cross(cloud, start_site):
    site = start_site(bridge(cloud.port("mqtt"), MAPPED))
    sent = {"UserProperty": [("k", "1"), ("k", "2")], "ContentType": "text/plain", "ResponseTopic": "a/b", "CorrelationData": b"\0\xff",
            "PayloadFormatIndicator": 1}
    with Mqtt(site.port("mqtt")) as near, Mqtt(cloud.port("mqtt")) as far:
        for sender, receiver, topic, mapped in [(near, far, "up/v1.2/t", "site/7/up/v1.2/t"), (far, near, "orders/7/v1.2/t", "down/v1.2/t")]:
            receiver.subscribe(mapped)
            sender.publish(topic, "7", retain=True, MessageExpiryInterval=600, **sent)
            message = receiver.message()
            assert {name: getattr(message.properties, name) for name in sent} == sent and 590 < message.properties.MessageExpiryInterval <= 600
            receiver.subscribe(mapped)
            assert receiver.message().retain
        with Client(site.port("stomp")) as other:
            far.subscribe("site/7/up/stomp")
            other.send("up.stomp", "hello", routing="MULTICAST", colour="red")
            message = far.message()
            assert message.payload == b"hello" and ("colour", "red") in user_properties(message)


@pytest.mark.parametrize(("version", "refused"), [("5", ["denied", "large"]), ("3.1.1", ["large"])])
def test_a_refused_message_becomes_a_dead_letter_and_the_rest_goes_on(start_cloud, start_site, version, refused):
    def with_rules(cloud):
        (cloud.home / "acl").write_text("pattern readwrite plant/#\npattern deny plant/denied\n")
        return f"acl_file {cloud.home}/acl\n"

    cloud = start_cloud(with_rules)
    site = start_site(bridge(cloud.port("mqtt"), version=version), address_setting("plant.#", max_delivery_attempts=3))
    with Mqtt(site.port("mqtt")) as near, Mqtt(cloud.port("mqtt")) as far, Client(site.port("stomp")) as operator:
        far.subscribe("plant/#")
        for name in ["first", *refused, "last"]:
            near.publish(f"plant/{name}", name.ljust(2_100_000 if name == "large" else 0))
        wait_until(lambda: far.message(60).payload == b"last", 60)
        operator.subscribe("DLQ")
        assert sorted(text(operator.message()).strip() for _ in refused) == refused


def test_the_other_broker_cannot_manage_this_one(cloud, start_site):
    site = start_site(bridge(cloud.port("mqtt"), '<subscribe filter="#"/>'))
    with Mqtt(cloud.port("mqtt")) as far, Client(site.port("stomp")) as operator:
        far.publish("activemq/management", '["DLQ"]', UserProperty=[("_AMQ_ResourceName", "broker"), ("_AMQ_OperationName", "destroyQueue")])
        operator.subscribe("DLQ")
        assert operator.message().headers["_AMQ_ORIG_ADDRESS"] == "activemq.management"


def test_a_reload_adds_it_and_an_outage_is_a_finding(cloud, broker):
    xml = broker.instance / "etc/broker.xml"
    xml.with_suffix(".new").write_text(bridge(cloud.port("mqtt"))(xml.read_text()))
    xml.with_suffix(".new").replace(xml)
    hind_says(broker, "manage", "broker", "reloadConfigurationFile")
    wait_until(lambda: CONNECTED in broker.log_text(), 30, "the bridge's connection")
    assert_each_arrives_once(broker, cloud)
    assert any(line.startswith("artemis_bridge_") and '"cloud"' in line for line in broker.http("/metrics").text.splitlines())

    def findings():
        return [it for it in json.loads(hind_says(broker, "why", "--json"))["findings"] if "bridge" in it["cause"]]

    cloud.stop()
    assert "cloud" in str(wait_until(findings, 60, "the finding", pause=0.2))
    cloud.start()
    wait_until(lambda: not findings(), 60, "the end of the finding", pause=0.2)


class Ledger:
    """Numbered messages in one direction. Each client connects again to the next of its ports."""

    def __init__(self, stack, sources, targets, topic, mapped):
        self.confirmed, self.arrived, self.is_over = set(), [], threading.Event()
        self.receiver = self.client(stack, targets, f"receiver-{topic}", lambda it: setattr(
            it, "on_message", lambda _c, _u, message: self.arrived.append(int(message.payload))))
        self.receiver.subscribe(mapped)
        self.sender = self.client(stack, sources, f"sender-{topic}", lambda _: None)
        self.thread = threading.Thread(target=self.send, args=[topic])
        self.thread.start()
        stack.callback(self.is_over.set)

    def client(self, stack, ports, name, prepare):
        made = stack.enter_context(Mqtt(ports[0], name, "3.1.1", clean=False, session=3600))
        stack.callback(made.client.disconnect)
        prepare(made.client)
        made.client._reconnect_on_failure = True
        made.client.reconnect_delay_set(0.05, 0.05)
        made.client.on_connect_fail = lambda client, _: setattr(client, "_port", random.choice(ports))
        return made

    def send(self, topic):
        number = 0
        while not self.is_over.is_set():
            batch = {it: self.sender.client.publish(topic, str(it), 1) for it in range(number, number + 20)}
            number += len(batch)
            wait_until(lambda batch=batch: all(it.mid in self.sender.published for it in batch.values()) or self.is_over.is_set(), 120)
            self.confirmed.update(it for it, info in batch.items() if self.sender.published.pop(info.mid, None) is not None)

    def await_progress(self):
        last = max(self.confirmed, default=0) + 100
        wait_until(lambda: self.arrived and self.arrived[-1] > last, 60, "further messages")

    def check(self):
        self.is_over.set()
        self.thread.join()
        with suppress(AssertionError):
            wait_until(lambda: self.confirmed <= set(self.arrived), 60, pause=0.1)
        lost = sorted(self.confirmed - set(self.arrived))
        print(f"{len(self.confirmed)} confirmed, {len(lost)} lost, {len(self.arrived) - len(set(self.arrived))} repeated")
        assert not lost


def ledgers(stack, sites, cloud):
    near, far = [it.port("mqtt") for it in sites], [cloud.port("mqtt")]
    return [Ledger(stack, near, far, "up/n", "site/7/up/n"), Ledger(stack, far, near, "orders/7/n", "down/n")]


@pytest.mark.parametrize("version", ["3.1.1", "5"])
def test_nothing_is_lost_in_kills_of_hind_and_restarts_of_mosquitto(cloud, start_site, setting, version):
    site = start_site(bridge(cloud.port("mqtt"), MAPPED, version=version))
    with ExitStack() as stack:
        both = ledgers(stack, [site], cloud)
        for broker, end in [(site, site.kill9), (cloud, cloud.stop)] * setting("kills", 3):
            for ledger in both:
                ledger.await_progress()
            end()
            broker.start()
        for ledger in both:
            ledger.await_progress()
            ledger.check()


def test_it_follows_a_failover_and_the_failback(hind, cloud):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, bridge(cloud.port("mqtt"), MAPPED))
        wait_until(lambda: CONNECTED in pair.primary.log_text(), 30, "the bridge's connection")
        both = ledgers(stack, [pair.primary, pair.backup], cloud)
        for step in [lambda: None, lambda: pair.fail_over(kill=True), lambda: pair.rejoin(pair.primary)]:
            step()
            for ledger in both:
                ledger.await_progress()
        for ledger in both:
            ledger.check()


@pytest.mark.needs("mosquitto_sub")
def test_a_backlog_pages_and_arrives_in_order(cloud, start_site, setting, tmp_path):
    count, session = setting("backlog", 20_000), ["-p", str(cloud.port("mqtt")), "-q", "1", "-c", "-i", "office", "-t", "plant/#"]
    site = start_site(bridge(cloud.port("mqtt")), core_settings(global_max_size="2MB" if count < 100_000 else "32MB"))
    subprocess.run(["mosquitto_sub", *session, "-E"], check=True, timeout=60)
    cloud.stop()
    with Client(site.port("stomp")) as sender:
        for number in range(count - 1):
            sender.post("SEND", {"destination": "plant.n", "destination-type": "MULTICAST", "persistent": "true"}, f"{number:0200}")
        sender.send("plant.n", f"{count - 1:0200}", routing="MULTICAST", persistent="true")
    assert any((site.instance / "data/paging").rglob("*"))
    began = time.monotonic()
    cloud.start()
    with (tmp_path / "arrived").open("w+") as arrived:
        subprocess.run(["mosquitto_sub", *session, "-C", str(count)], stdout=arrived, check=True, timeout=500)
        arrived.seek(0)
        assert list(map(int, arrived)) == list(range(count))
    with Amqp(site) as manager:
        wait_until(lambda: manager.manage("queue.mqtt-bridge.cloud.plant.#", "countMessages") == 0)
    print(f"{count} messages in {time.monotonic() - began:.1f} s; at most {site.memory_kib('VmHWM') >> 10} MiB")
    assert site.memory_kib("VmHWM") < 200 << 10


@pytest.mark.fixed_ports
@pytest.mark.needs("mosquitto_sub")
def test_the_example(hind, tmp_path):
    require_free([*ports_at(0), 11883])
    script = shutil.copy(REPOSITORY / "examples/mqtt-bridge/run", tmp_path)
    done = subprocess.run([script], env=os.environ | {"HIND": str(hind)}, stdout=subprocess.PIPE, text=True, timeout=180, check=True)
    lines = done.stdout.splitlines()
    assert [lines[0], *lines[2:]] == ["plants/7/sensors/hall 21.5", "1000 readings have arrived", "commands/stop now"]
