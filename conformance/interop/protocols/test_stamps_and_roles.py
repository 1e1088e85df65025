# SPDX-License-Identifier: Apache-2.0
"""What replaces plugins, with clients of all five protocols as producers and as consumers.

Stamps are Hind's own. `BrokerMessageAuthorizationPlugin` is Artemis's, so its scenario runs on both brokers.
"""

import socket
import time
from contextlib import ExitStack

import pytest

from bodies.clients import topic as declared_topic
from migration.clients import PROTOCOLS, receive
from protocols.topic_clients import topic_clients
from support.broker import Broker, address_setting, changes, core_settings, wait_until
from support.loopback_cluster import SINGLE, LoopbackCluster
from support.paho import Mqtt, Will, user_properties
from support.qpid_proton import Client as Proton
from support.raw_stomp import encode

pytestmark = pytest.mark.hind_only

STAMPS = TIME, NODE, CLIENT_ID, SOURCE = "_HIND_ARRIVAL_TIME", "_HIND_NODE_ID", "_HIND_CLIENT_ID", "_HIND_SOURCE_ADDRESS"
DEAD_REASON = "_HIND_DEAD_REASON"
ROLE = "permissions"
READ = (*STAMPS, DEAD_REASON, "label")
FORGED = dict.fromkeys(STAMPS, "forged")
# Above the size from which every protocol's message is a large one.
LARGE = "x" * 300_000
STAMPED = address_setting("stamped.#", stamp_arrival_time="true", stamp_node_id="true", stamp_client_id="true", stamp_source_address="true")
PLUGIN = ('<broker-plugins><broker-plugin class-name="org.apache.activemq.artemis.core.server.plugin.impl.BrokerMessageAuthorizationPlugin">'
          f'<property key="ROLE_PROPERTY" value="{ROLE}"/></broker-plugin></broker-plugins>')


@pytest.fixture
def connect(artemis):
    with topic_clients(artemis) as client_of:
        yield client_of


class Stamping(Broker):
    """It has a further acceptor that expects the PROXY protocol."""

    def create(self):
        acceptor = f'<acceptor name="proxied">tcp://127.0.0.1:{self.further_port(1)}?proxyProtocolEnabled=true</acceptor>'
        self.configure = changes(STAMPED, lambda xml: xml.replace("<acceptors>", f"<acceptors>{acceptor}", 1))
        super().create()


@pytest.fixture(scope="module")
def stamping(share_broker):
    return share_broker(Stamping)


def node_id(broker):
    with Proton(broker) as client:
        return client.manage("broker", "getNodeID")


def now():
    return int(time.time() * 1000)


def read(properties):
    return [it for it in properties if it[0] in READ]


def assert_stamped(properties, since, node, client_id, source="127.0.0.1", **others):
    """Each stamp is there once."""
    arrival = dict(properties).get(TIME, "0")
    assert sorted(read(properties)) == sorted({TIME: arrival, NODE: node, CLIENT_ID: client_id, SOURCE: source, **others}.items())
    assert since - 100 <= int(arrival) <= now() + 100


def check_each_to_each(connect, first, second, wait_for_subscriptions):
    """Producers on the broker `first` try to forge the stamps. Consumers on `second` select by the true ones."""
    since, node = now(), node_id(first)
    consumers = {protocol: connect(second, protocol, f"to-{protocol}") for protocol in PROTOCOLS}
    for consumer in consumers.values():
        consumer.subscribe("stamped.all", f"{SOURCE} = '127.0.0.1' AND {TIME} > 0")
    wait_for_subscriptions()
    for protocol in PROTOCOLS:
        producer = connect(first, protocol, f"from-{protocol}")
        for body, properties in (("small", FORGED), (LARGE, FORGED), ("bare", {})):
            label = {"label": f"{protocol} {len(body)}"} if properties else {}
            producer.send("stamped.all", body, properties | label)
            for consumer in consumers.values():
                assert_stamped(consumer.receive(), since, node, f"from-{protocol}", **label)


def test_every_consumer_reads_the_true_stamps_of_every_producer(stamping, connect):
    check_each_to_each(connect, stamping, stamping, lambda: None)


@pytest.fixture(params=["true", "false"], ids=["secured", "open"])
def nodes(hind, request):
    with ExitStack() as stack:
        cluster = LoopbackCluster(stack, hind, "ab")
        for name in "ab":
            cluster.create(name, SINGLE, STAMPED, declared_topic("stamped.all"), core_settings(security_enabled=request.param)).start()
        yield cluster.members


def test_a_cluster_hop_keeps_the_stamps_of_the_first_node(nodes, connect):
    first, second = nodes

    def has_subscriptions():
        with Proton(first) as client:
            return len(client.manage("address.stamped.all", "getRemoteQueueNames")) == len(PROTOCOLS)

    check_each_to_each(connect, first, second, lambda: wait_until(has_subscriptions, 30, "the remote bindings", pause=0.05))


def test_the_source_address_is_the_one_that_a_proxy_reports(stamping, connect):
    since, consumer = now(), connect(stamping, "amqp", "consumer")
    consumer.subscribe("stamped.proxied")
    with socket.create_connection(("127.0.0.1", stamping.further_port(1))) as proxied:
        proxied.sendall(b"PROXY TCP4 192.0.2.7 192.0.2.1 50000 61613\r\n")
        proxied.sendall(encode("CONNECT", "accept-version:1.2", "host:h", "login:a", "passcode:a", "client-id:far"))
        assert proxied.recv(1024).startswith(b"CONNECTED")
        proxied.sendall(encode("SEND", "destination:stamped.proxied", "destination-type:MULTICAST"))
        assert_stamped(consumer.receive(), since, node_id(stamping), "far", "192.0.2.7")


def test_a_retained_will_is_stamped_and_stays_so_after_a_restart(stamping, connect):
    since, node = now(), node_id(stamping)
    with Mqtt(stamping.port("mqtt"), "watcher") as watcher:
        watcher.subscribe("stamped/will")
        Mqtt(stamping.port("mqtt"), "mortal", will=Will("stamped/will", "gone", 1, True, UserProperty=list(FORGED.items()))).drop()
        published = read(user_properties(watcher.message()))
    assert_stamped(published, since, node, "mortal")
    stamping.stop()
    stamping.start()
    late = connect(stamping, "mqtt", "late")
    late.subscribe("stamped.will")
    assert read(late.receive()) == published


def test_an_amqp_consumer_reads_the_stamps_and_the_reason_of_an_amqp_dead_letter(stamping, connect):
    since, client = now(), connect(stamping, "amqp", "rejecter")
    session = client.connection.createSession(False, 2)
    queue = session.createQueue("stamped.rejected")
    session.createProducer(queue).send(client.message("x", FORGED))
    message = receive(session.createConsumer(queue))
    # Qpid's number for the outcome `rejected`.
    message.setIntProperty("JMS_AMQP_ACK_TYPE", 2)
    message.acknowledge()
    client.consumer = client.session.createConsumer(client.session.createQueue("DLQ"))
    assert_stamped(client.receive(), since, node_id(stamping), "rejecter", **{DEAD_REASON: "rejected"})


class Authorizing(Broker):
    """It has the plugin, and the users `red` and `blue` with roles of those names."""

    def create(self):
        self.configure = lambda xml: xml.replace("</core>", f"{PLUGIN}</core>", 1)
        super().create()
        etc = self.instance / "etc"
        with (etc / "artemis-users.properties").open("a", encoding="utf-8") as users:
            users.write("\nred=red\nblue=blue\n")
        (etc / "artemis-roles.properties").write_text("amq=a,red,blue\nred=red\nblue=blue\n", encoding="utf-8")


@pytest.fixture(scope="module", params=["hind", "artemis"])
def authorizing(request):
    with Authorizing(request.getfixturevalue(request.param), ["--no-autotune", "--no-web"], anonymous=False) as broker:
        broker.is_hind = request.param == "hind"
        yield broker


def requiring(role):
    return {} if role == "anybody" else {ROLE: role}


def test_a_subscriber_gets_only_the_messages_that_its_roles_permit(authorizing, connect):
    consumers = {(protocol, user): connect(authorizing, protocol, f"{protocol}-{user}", user) for protocol in PROTOCOLS for user in ("red", "blue")}
    for consumer in consumers.values():
        consumer.subscribe("news")
    # Artemis does not look at the user properties of MQTT.
    for protocol in PROTOCOLS if authorizing.is_hind else PROTOCOLS[:-1]:
        producer = connect(authorizing, protocol, f"from-{protocol}")
        for role in ("red", "green", "blue", "anybody"):
            producer.send("news", role, requiring(role))
        for (receiver, user), consumer in consumers.items():
            assert [consumer.text() for _ in range(2)] == [user, "anybody"], (protocol, receiver)


@pytest.mark.parametrize("protocol", ["core", "amqp", "openwire"])
def test_a_message_waits_on_its_queue_for_a_browser_and_a_consumer_with_its_role(authorizing, connect, protocol):
    red, blue = (connect(authorizing, protocol, user, user) for user in ("red", "blue"))
    queue = red.session.createQueue(f"work.{protocol}")
    for role in ("blue", "red", "anybody", "blue"):
        red.session.createProducer(queue).send(red.message(role, requiring(role)))
    browser = red.session.createBrowser(queue)
    assert [message.getText() for message in browser.getEnumeration()] == ["red", "anybody"]
    browser.close()
    for client, expected in ((red, ["red", "anybody"]), (blue, ["blue", "blue"])):
        consumer = client.session.createConsumer(queue)
        assert [receive(consumer).getText() for _ in expected] == expected
