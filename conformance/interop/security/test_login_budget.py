# SPDX-License-Identifier: Apache-2.0
"""What connections may hold before login: each by its protocol's limit, and all together by one budget."""

import re
import resource
import signal
import socket
import ssl
import struct
import subprocess
import zlib
from contextlib import ExitStack, suppress

import pytest

from support.broker import acceptor_parameters, changes, wait_until
from support.raw_mqtt import packet, text, variable
from support.raw_openwire import KEEP_ALIVE, RawOpenWire
from support.stomp_py import Client

pytestmark = pytest.mark.exclusive

KIB = 1024
BUDGET = 32 * KIB * KIB
ALLOWANCE = 8 * KIB
REFUSAL = "have used up their shared budget of 32 MiB"
UPGRADE = (b"GET / HTTP/1.1\r\nHost: h\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Version: 13\r\n"
           b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Protocol: mqtt\r\n"
           b"Sec-WebSocket-Extensions: permessage-deflate\r\n\r\n")
CORE_PING = struct.pack(">ibqq", 17, 10, 0, 60_000)


def unfinished_mqtt(length, sent):
    return b"\x10" + variable(length) + b"\0\x04MQTT".ljust(sent, b"\0")


def unfinished_core(length, sent):
    return b"ARTEMIS" + struct.pack(">i", length) + bytes(sent)


def websocket_frame(first, payload, length=None):
    """A frame with a mask of zeros."""
    return struct.pack(">BBH4x", first, 0x80 | 126, length or len(payload)) + payload


def deflated(payload):
    deflater = zlib.compressobj(level=1, wbits=-15)
    return (deflater.compress(payload) + deflater.flush(zlib.Z_SYNC_FLUSH))[:-4]


def mqtt_connect(number):
    return packet(1, text("MQTT") + b"\x04\xc2\0\0" + text(f"client-{number}") + text("a") + text("a"))


class Rig:
    """A broker without handshake timeouts, and raw connections to it. Its `amqp` acceptor has TLS, `hornetq` the PROXY protocol."""

    def __init__(self, broker, sockets, certificate):
        self.broker, self.sockets = broker, sockets
        self.tls = ssl.create_default_context(cafile=certificate)

    def connect(self, transport, data):
        port = self.broker.port({"tls": "amqp", "tls-handshake": "amqp", "proxy": "hornetq"}.get(transport, "core"))
        connection = self.sockets.enter_context(socket.create_connection(("127.0.0.1", port), timeout=30))
        if transport == "tls":
            connection = self.sockets.enter_context(self.tls.wrap_socket(connection, server_hostname="127.0.0.1"))
        if transport == "websocket":
            connection.sendall(UPGRADE)
            assert b"permessage-deflate" in connection.recv(KIB)
        with suppress(ConnectionError, ssl.SSLError):  # The broker may refuse before all is sent.
            connection.sendall(data)
        return connection

    def used(self):
        """The bytes of the budget in use, as the broker logs them on SIGQUIT."""
        start = self.broker.log.stat().st_size
        self.broker.process.send_signal(signal.SIGQUIT)
        return int(wait_until(lambda: re.search(r"login budget in use (\d+) bytes", self.broker.log_text(start)), 30, "the state")[1])

    def exhaust(self):
        """Fills the budget to the last byte."""
        size = 248 * KIB
        for _ in range(BUDGET // (size - ALLOWANCE)):
            self.connect("tcp", unfinished_mqtt(255 * KIB, size - 4))
        rest = BUDGET % (size - ALLOWANCE)
        self.connect("tcp", unfinished_mqtt(255 * KIB, rest + ALLOWANCE - 4))
        wait_until(lambda: self.used() == BUDGET, 60, "a full budget", pause=0.05)


@pytest.fixture
def rig(start_broker, tmp_path):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    keys = tmp_path / "keys.pem"
    made = subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
                           "-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    keys.write_bytes(made.stdout)
    patient = {"handshake-timeout": 0}
    configure = changes(lambda xml: xml.replace("protocols=AMQP;", "protocols=AMQP,MQTT;"),
                        acceptor_parameters("artemis", webSocketCompressionSupported="true", **patient),
                        acceptor_parameters("amqp", sslEnabled="true", keyStorePath=keys, **patient),
                        acceptor_parameters("hornetq", proxyProtocolEnabled="true", **patient))
    with ExitStack() as sockets:
        yield Rig(start_broker(configure=configure, anonymous=False), sockets, keys)


def assert_closed(connection):
    """Raises TimeoutError if the broker keeps the connection open."""
    with suppress(ConnectionError, ssl.SSLError):
        while connection.recv(64 * KIB):
            pass


def test_a_frame_beyond_the_limit_before_login_closes_the_connection(rig):
    for transport, data in [
        ("tcp", unfinished_core(72 * KIB + 1, 16)),
        ("tcp", unfinished_mqtt(256 * KIB + 1, 16)),
        ("tls", unfinished_mqtt(256 * KIB + 1, 16)),
        ("tcp", b"AMQP\x03\x01\0\0" + struct.pack(">IBBH", 64 * KIB + 1, 2, 1, 0)),
        ("tcp", b"CONNECT\nlogin:" + b"x" * 37 * KIB),
        ("tcp", b"CONNECT\ncontent-length:1025\n\n"),
        ("websocket", struct.pack(">BBQ4x", 0x82, 0x80 | 127, 128 * KIB + 1)),
        ("websocket", websocket_frame(0xC2, deflated(unfinished_mqtt(255 * KIB, 129 * KIB)))),
        ("tcp", b"GET / HTTP/1.1\r\nCookie: " + b"x" * 70 * KIB),
        ("tls-handshake", b"\x16\x03\x01\0\x04\x01\x01\0\x01"),
    ]:
        assert_closed(rig.connect(transport, data))
    assert REFUSAL not in rig.broker.log_text()


def test_a_full_budget_refuses_large_input_on_every_transport_and_recovers(rig):
    rig.exhaust()
    rows = [
        ("tcp", unfinished_mqtt(60 * KIB, 15 * KIB)),
        ("tls", unfinished_mqtt(60 * KIB, 15 * KIB)),
        ("tcp", unfinished_core(60 * KIB, 15 * KIB)),
        ("tcp", b"CONNECT\nlogin:" + b"x" * 15 * KIB),
        ("tcp", b"GET / HTTP/1.1\r\nCookie: " + b"x" * 15 * KIB),
        ("websocket", websocket_frame(0x82, bytes(15 * KIB), 60 * KIB)),
        ("websocket", websocket_frame(0x42, deflated(bytes(60 * KIB)) + b"\0\0\xff\xff")),
        ("tls-handshake", b"\x16\x03\x01\x3c\0\x01\0\xf0\0".ljust(15 * KIB, b"\0")),
        ("proxy", b"\r\n\r\n\0\r\nQUIT\n\x21\x11\xf0\0".ljust(15 * KIB, b"\0")),
    ]
    for count, (transport, data) in enumerate(rows, 1):
        assert_closed(rig.connect(transport, data))
        wait_until(lambda count=count: rig.broker.log_text().count(REFUSAL) == count, 30, f"the refusal of row {count}")
    rig.sockets.close()
    wait_until(lambda: rig.used() == 0, 30, "an empty budget", pause=0.05)


def test_ordinary_clients_are_served_while_the_budget_is_full(rig):
    rig.exhaust()
    # A reconnect storm, in which every tenth client sends a message without waiting for CONNACK.
    publish = packet(3, text("topic") + bytes(20 * KIB))
    storm = [rig.connect("tls" if number % 50 == 0 else "tcp", mqtt_connect(number) + publish * (number % 10 == 1))
             for number in range(3000)]
    for connection in storm:
        assert connection.recv(4) == b"\x20\x02\0\0"
    with Client(rig.broker.port("core"), websocket=True) as client:
        client.send("q", "x" * 50 * KIB)
    # A Core or OpenWire connection may ping without a login for as long as it likes.
    core = rig.connect("tcp", b"ARTEMIS")
    for _ in range(2 * ALLOWANCE // len(CORE_PING)):
        core.sendall(CORE_PING)
        assert core.recv(len(CORE_PING), socket.MSG_WAITALL) == CORE_PING
    with RawOpenWire(rig.broker.port("core")) as openwire:
        for _ in range(ALLOWANCE // 4):
            openwire.write(openwire.command(KEEP_ALIVE, b""))
            assert openwire.read()
    assert REFUSAL not in rig.broker.log_text()


def test_replies_that_a_client_does_not_read_count_against_the_budget(rig):
    core = rig.connect("tcp", b"ARTEMIS")
    core.settimeout(0.05)
    pings = CORE_PING * 10_000
    sent = 0

    def holds_replies():
        nonlocal sent
        with suppress(TimeoutError):
            sent += core.send(pings[sent % len(CORE_PING):])
        return rig.used() >= 256 * KIB

    wait_until(holds_replies, 60, "a charge for unread replies")
