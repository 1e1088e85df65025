# SPDX-License-Identifier: Apache-2.0
"""How long a connection may stay without a login, on every protocol and transport, and when it makes room for another."""

import resource
import socket
import ssl
import struct
from contextlib import ExitStack, suppress

import pytest

from differential.jvm import java_class
from security.certificates import STORE
from security.logins import admits
from support.broker import PASSWORD, USER, acceptor_parameters, changes, core_settings, wait_until
from support.oidc import WithLogins, properties_module
from support.paths import TLS_SAMPLES
from support.raw_amqp import AMQP, OPEN, OUTCOME, SASL, RawAmqp, encoded, plain, text
from support.raw_core import CREATE_SESSION_RESPONSE, EXCEPTION, RawCore, java_string
from support.raw_openwire import KEEP_ALIVE, SESSION_INFO, RawOpenWire, accepted, nested, sized, string, wire_format_info

PING, CLUSTER_CONNECT, CLUSTER_CONNECT_REPLY = 10, 125, 126
QUICK = acceptor_parameters("artemis", **{"handshake-timeout": 2})
MEMBERS = core_settings(cluster_user="cluster", cluster_password="secret")
TLS = f";sslEnabled=true;keyStorePath={TLS_SAMPLES}/server.p12;{STORE};sslHandshakeTimeout=2"
PROXY = ";proxyProtocolEnabled=true"
TRANSPORTS = {"tcp": "", "tls": TLS, "proxy": PROXY, "proxy_tls": PROXY + TLS}
PROXY_HEADER = b"PROXY TCP4 127.0.0.2 127.0.0.1 1000 2000\r\n"
HEARTBEATS = {"MaxInactivityDuration": 30_000, "MaxInactivityDurationInitalDelay": 10_000}


def ping(ttl):
    return struct.pack(">ibqq", 17, PING, 0, ttl)


def posted(data):
    return b"POST / HTTP/1.1\r\nContent-Length: %d\r\n\r\n%b" % (len(data), data)


CORE = {"no packet": b"ARTEMIS", "part of a packet": b"ARTEMIS" + ping(60_000)[:9], "no TTL": b"ARTEMIS" + ping(-1),
        "a TTL above an hour": b"ARTEMIS" + ping(3_600_001), "the largest TTL": b"ARTEMIS" + ping(2**63 - 1),
        "a TTL that is turned off later": b"ARTEMIS" + ping(60_000) + ping(-1), "HornetQ without a TTL": b"HORNETQ" + ping(-1)}
# By their sub-protocol of WebSocket.
UNFINISHED = {"amqp": SASL, "mqtt": b"\x10\x20\0\x04MQTT\x04", "v12.stomp": b"CONNECT\nlogin:"}
STALLED = CORE | UNFINISHED | {f"HTTP with {name}": posted(data) for name, data in CORE.items()} | {
    "nothing": b"", "part of a request": b"GET / HTTP/1.1\r\n", "part of a body": posted(b"ARTEMIS")[:-2],
    "part of a wire format": wire_format_info(**HEARTBEATS)[:-1], "OpenWire without heartbeats": wire_format_info(MaxInactivityDuration=0),
    "OpenWire that skips its login": wire_format_info(**HEARTBEATS) + sized(bytes([SESSION_INFO]) + bytes(5) + nested(121, string("c") + bytes(8)))}


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(WithLogins, logins=properties_module(), domains=dict.fromkeys(TRANSPORTS, properties_module()), configure=MEMBERS,
                        parameters={name: f";handshake-timeout=2{it}" for name, it in TRANSPORTS.items()})


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


def connect(stack, port, data, transport="tcp"):
    connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=20))
    if "proxy" in transport:
        connection.sendall(PROXY_HEADER)
    if "tls" in transport:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        connection = stack.enter_context(context.wrap_socket(connection))
    connection.sendall(data)
    return connection


def is_closed(connection, seconds=20):
    connection.settimeout(seconds)
    try:
        with suppress(ConnectionError, ssl.SSLError):
            while connection.recv(4096):
                pass
    except TimeoutError:
        return False
    return True


def outlast_the_timeout(stack, port):
    """The end of a younger connection shows that the timeout of the others has passed."""
    assert is_closed(connect(stack, port, b""))


def answers_ping(client, ttl=60_000):
    with suppress(ConnectionError):
        client.socket.sendall(ping(ttl))
        return bool(client.read(PING))
    return False


def idle_core(stack, port, ttl=60_000):
    client = stack.enter_context(RawCore(port))
    assert answers_ping(client, ttl)
    return client


def member(stack, port, password="secret"):
    client = idle_core(stack, port, -1)
    client.write(CLUSTER_CONNECT, java_string("cluster") + java_string(password), channel=3)
    client.read(CLUSTER_CONNECT_REPLY)
    return client


def logs_in(client, password=PASSWORD):
    client.ask_for_session("late", USER, password)
    return {CREATE_SESSION_RESPONSE: True, EXCEPTION: False}[client.packet()[0]]


@pytest.mark.hind_only
@pytest.mark.parametrize("transport", TRANSPORTS)
def test_only_a_finished_handshake_with_heartbeats_outlasts_the_timeout(broker, stack, transport):
    port, core = broker.door(transport), b"ARTEMIS" + ping(3_600_000)
    kept = [connect(stack, port, it, transport) for it in (core, posted(core), wire_format_info(**HEARTBEATS))]
    stalled = {"before the transport": connect(stack, port, b""),
               "within the transport": connect(stack, port, {"tcp": b"A", "tls": b"\x16\x03"}.get(transport, PROXY_HEADER[:20]))}
    stalled |= {name: connect(stack, port, data, transport) for name, data in STALLED.items()}
    for name, data in UNFINISHED.items():
        upgrade = ("GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
                   f"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: {name}\r\n\r\n")
        connection = stalled[f"WebSocket with {name}"] = connect(stack, port, upgrade.encode(), transport)
        assert b" 101 " in connection.recv(4096)
        connection.sendall(struct.pack("BB4x", 0x82, 0x80 | len(data)) + data)
    for name, connection in stalled.items():
        assert is_closed(connection, 9), name  # OpenWire's next keep-alive would prolong a longer wait.
    assert [is_closed(it, 0.05) for it in kept] == [False] * len(kept)


@pytest.mark.hind_only
def test_the_bytes_of_an_unfinished_frame_are_no_heartbeats(broker, stack):
    steady = idle_core(stack, broker.door("tcp"), 2000)
    dripping = connect(stack, broker.door("tcp"), b"ARTEMIS" + ping(2000) + struct.pack(">i", 10_000))

    def has_ended():
        assert answers_ping(steady, 2000)
        dripping.sendall(b"\0")
        return is_closed(dripping, 0.1)

    wait_until(has_ended, 20, "the close")
    assert logs_in(steady)


@pytest.mark.hind_only
def test_only_the_right_password_lets_a_client_or_a_cluster_member_turn_off_its_ttl(broker, stack):
    port = broker.door("tcp")
    assert logs_in(client := idle_core(stack, port, -1))
    right, wrong = member(stack, port), member(stack, port, "guess")
    assert not logs_in(refused := idle_core(stack, port, -1), "guess")
    assert is_closed(wrong.socket) and is_closed(refused.socket)
    assert answers_ping(client) and answers_ping(right)


@pytest.mark.parametrize(("settings", "ttl"), [({"security_enabled": "false"}, -1), ({"connection_ttl_override": 60_000}, -1),
                                               ({"connection_ttl_override": 86_400_000}, 60_000)])
def test_a_client_may_log_in_late_without_security_or_under_the_brokers_ttl(start_broker, stack, settings, ttl):
    port = start_broker(configure=changes(QUICK, core_settings(**settings))).port("core")
    client = idle_core(stack, port, ttl)
    outlast_the_timeout(stack, port)
    assert logs_in(client)


@pytest.mark.needs("java")
def test_the_clients_of_activemq_and_artemis_log_in_at_their_first_use(start_broker, stack, artemis):
    port = start_broker(anonymous=False, configure=acceptor_parameters("artemis", **{"handshake-timeout": 5})).port("core")
    url = f"tcp://127.0.0.1:{port}"

    def find(name):
        return java_class(artemis.parents[1] / "lib", f"org.apache.activemq.{name}")

    connections = [find("ActiveMQConnectionFactory")(it).createConnection(USER, PASSWORD) for it in (url, f"failover:({url})?maxReconnectAttempts=0")]
    connections.append(find("artemis.jms.client.ActiveMQConnectionFactory")(f"{url}?connectionTTL=-1").createConnection(USER, PASSWORD))
    locator = stack.enter_context(find("artemis.api.core.client.ActiveMQClient").createServerLocator(url))
    factory = locator.createSessionFactory()
    outlast_the_timeout(stack, port)
    for connection in map(stack.enter_context, connections):
        session = connection.createSession(False, 1)
        session.createProducer(session.createQueue("late")).send(session.createTextMessage("x"))
    with factory.createSession(USER, PASSWORD, False, True, True, False, 0) as session:
        queue = find("artemis.api.core.SimpleString").of("late")
        wait_until(lambda: session.queueQuery(queue).getMessageCount() == len(connections), what="a message of each client")


@pytest.mark.hind_only
def test_at_the_acceptors_limit_the_oldest_connection_without_a_login_makes_room(start_broker, stack):
    broker = start_broker(anonymous=False, configure=changes(MEMBERS, acceptor_parameters("artemis", connectionsAllowed=5),
                                                             acceptor_parameters("stomp", **{"handshake-timeout": 1})))
    port = broker.port("core")
    elsewhere = connect(stack, broker.port("hornetq"), b"HORNETQ" + ping(60_000))
    peer, user, refused = member(stack, port), idle_core(stack, port), idle_core(stack, port)
    assert logs_in(user) and not logs_in(refused, "guess")
    openwire = stack.enter_context(RawOpenWire(port, **HEARTBEATS))
    in_handshake = connect(stack, port, b"CONNECT\n")
    outlast_the_timeout(stack, broker.port("stomp"))
    assert logs_in(idle_core(stack, port)) and is_closed(refused.socket)
    openwire.write(openwire.command(KEEP_ALIVE, b""))
    assert any(it[0] == KEEP_ALIVE for it in iter(openwire.read, None))
    assert logs_in(idle_core(stack, port)) and is_closed(openwire.socket, 9)
    assert not admits(port, USER, PASSWORD)
    in_handshake.sendall(f"login:{USER}\npasscode:{PASSWORD}\n\n\0".encode())
    assert in_handshake.recv(4096).startswith(b"CONNECTED")
    assert answers_ping(peer) and answers_ping(user) and not is_closed(elsewhere, 0.05)
    wait_until(lambda: broker.log_text().count("HIND2011") == 2, what="a line for each")


@pytest.mark.hind_only
def test_at_the_limit_of_descriptors_a_connection_of_another_acceptor_makes_room(start_broker, stack):
    broker = start_broker(anonymous=False, in_child=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256)))
    user = stack.enter_context(RawOpenWire(broker.port("core"))).open()
    crowd = [idle_core(stack, broker.port("core")) for _ in range(256 // 4 - 1)]
    wait_until(lambda: admits(broker.port("stomp"), USER, PASSWORD), 20, "the end of the first one's protection", pause=0.1)
    assert [number for number, it in enumerate(crowd) if not answers_ping(it)] == [0]
    assert accepted(user.send("q", b"x"))


def test_an_amqp_client_may_delay_its_open_frame_only_after_sasl(start_broker):
    broker = start_broker(configure=acceptor_parameters("amqp", **{"handshake-timeout": 2}))
    with RawAmqp(broker.port("amqp")) as logged_in:
        logged_in.send(SASL + plain("a", "a"))
        assert logged_in.expect(OUTCOME)[0] == 0
        # This connection is younger, so its end shows that the timeout of the first has passed too.
        with RawAmqp(broker.port("amqp")) as unauthenticated:
            unauthenticated.send(SASL)
            assert unauthenticated.said() is not None, "the mechanisms"
            assert unauthenticated.said() is None
        logged_in.send(AMQP + encoded(OPEN, text("pooled")))
        assert logged_in.expect(OPEN)
