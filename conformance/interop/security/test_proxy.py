# SPDX-License-Identifier: Apache-2.0
"""Clients behind a real HAProxy that speaks the PROXY protocol, versions 1 and 2, in the clear and under TLS."""

import json
import socket
import subprocess

import pytest

from security.certificates import SERVER, STORE, amqp_tls
from support.broker import Broker, die_with_parent, wait_until
from support.paho import Mqtt
from support.paths import TLS_SAMPLES
from support.qpid_proton import Capability, is_let_in
from support.qpid_proton import Client as Amqp
from support.stomp_py import Client

pytestmark = pytest.mark.needs("haproxy")

QUEUE = Capability("queue")
# The numbers of further ports: the acceptors, and the proxy's doors with the acceptor behind each.
PLAIN, SECURED = 3, 4
DOORS = {"V1": (5, PLAIN, "send-proxy"), "V2": (6, PLAIN, "send-proxy-v2"), "TLS": (7, SECURED, "send-proxy-v2")}
PROXY = "127.0.0.2"  # where the broker sees the proxy's connections come from
HEADER = b"PROXY TCP4 192.0.2.7 192.0.2.1 50000 5672\r\n"
AMQP = b"AMQP\0\x01\0\0"


class Proxied(Broker):
    """One with two acceptors that want the header, and HAProxy before them."""

    proxy = None

    def create(self):
        super().create()
        secured = f";sslEnabled=true;keyStorePath={TLS_SAMPLES / 'server.p12'};{STORE}"
        doors = "".join(f'<acceptor name="proxied-{far}">tcp://127.0.0.1:{self.near(far)}?proxyProtocolEnabled=true{more}</acceptor>'
                        for far, more in ((PLAIN, ";handshake-timeout=2"), (SECURED, secured)))
        xml = self.instance / "etc" / "broker.xml"
        xml.write_text(xml.read_text(encoding="utf-8").replace("<acceptors>", f"<acceptors>{doors}", 1), encoding="utf-8")

    def __enter__(self):
        super().__enter__()
        settings = self.home / "haproxy.cfg"
        listens = "".join(f"listen {name}\n bind 127.0.0.1:{self.near(far)}\n server hind 127.0.0.1:{self.near(to)} {how} source {PROXY}\n"
                          for name, (far, to, how) in DOORS.items())
        times = "".join(f" timeout {what} 60s\n" for what in ("connect", "client", "server"))
        settings.write_text(f"global\n maxconn 100\ndefaults\n mode tcp\n{times}{listens}", encoding="utf-8")
        self.proxy = subprocess.Popen(["haproxy", "-db", "-f", settings], stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
        wait_until(lambda: self.accepts("TLS"), what="HAProxy listens")
        return self

    def end(self):
        if self.proxy:
            self.proxy.kill()
            self.proxy.wait()
        super().end()

    def near(self, far):
        return self.further_port(far)

    def port(self, name):
        return self.near(DOORS[name][0]) if name in DOORS else super().port(name)


def connections(client):
    """What management lists."""
    return json.loads(client.manage("broker", "listConnections", "", 1, 100))["data"]


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Proxied)


def test_amqp(broker):
    """Both versions, and TLS behind the header: messages pass, and management names the client and the proxy."""
    for name, version, options in (("V1", "V1", {}), ("V2", "V2", {}), ("TLS", "V2", {"ssl_domain": amqp_tls(SERVER)})):
        with Amqp(broker, container_id=name, port=broker.port(name), **options) as client:
            client.send(f"proxied.{name}", "x" * 100_000, options=[QUEUE])
            assert client.receiver(f"proxied.{name}", QUEUE).accept().body == "x" * 100_000
            [own] = [row for row in connections(client) if row["clientID"] == name]
            assert own["remoteAddress"].startswith("127.0.0.1:"), own
            assert (own["proxyAddress"], own["proxyProtocolVersion"]) == (f"127.0.0.1:{broker.port(name)}", version), own


def test_others(broker):
    """STOMP and MQTT through the proxy."""
    with Client(broker.port("V1")) as client:
        client.subscribe("proxied.stomp", routing="ANYCAST", ack="auto")
        client.send("proxied.stomp", "one", routing="ANYCAST")
        assert client.message().body == b"one"
    with Mqtt(broker.port("V2")) as client:
        client.subscribe("proxied/mqtt", 1)
        client.publish("proxied/mqtt", b"one", 1)
        assert client.message().payload == b"one"


def answer(port, *parts):
    """What the broker says first to these bytes; nothing if it closes."""
    with socket.create_connection(("127.0.0.1", port), timeout=10) as stranger:
        stranger.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            for part in parts:
                stranger.sendall(part)
            return stranger.recv(8)
        except ConnectionError:
            return b""


def test_pieces(broker):
    """A header byte by byte is one; half of one has the time for a handshake."""
    assert answer(broker.near(PLAIN), *(bytes([byte]) for byte in HEADER), AMQP) == AMQP
    assert answer(broker.near(PLAIN), HEADER[:20]) == b""
    wait_until(lambda: "AMQ224088" in broker.log_text(), what="the log names the time-out")


def test_violations(broker):
    """No header where one is wanted, and one where none is: closed, with Artemis's line."""
    assert not is_let_in(broker, port=broker.near(PLAIN))
    assert answer(broker.port("amqp"), HEADER + AMQP) == b""
    for said in ("true, but connection did not use", "false, but connection used"):
        wait_until(lambda said=said: f"proxyProtocolEnabled={said} PROXY Protocol." in broker.log_text(), what=said)
