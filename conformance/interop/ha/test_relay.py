# SPDX-License-Identifier: Apache-2.0
"""What the passive broker of a pair does with a new Core client, and how a relay ends. protocols/jms has the real clients."""

import re
import signal
import socket
import ssl
import struct
import subprocess
from contextlib import ExitStack
from pathlib import Path

import pytest

from support.broker import PASSWORD, USER
from support.raw_core import CHANNEL, CREATE_SESSION, CREATE_SESSION_RESPONSE, FRAME_HEAD, VERSION, java_string
from support.replicated_pair import REDIRECT, ReplicatedPair

SAMPLES = Path(__file__).resolve().parents[3] / "tls" / "src" / "store" / "samples"
SERVER = SAMPLES / "server-certificate.pem"
TLS = f"sslEnabled=true;keyStorePath={SAMPLES / 'server.p12'};keyStorePassword=store-secret"
SUBSCRIBE_TOPOLOGY, TOPOLOGY_V2, DISCONNECT, EXCEPTION = 113, 114, 124, 20
CHECK_FOR_FAILOVER, CHECK_FOR_FAILOVER_REPLY, DISCONNECT_V3 = -4, -5, -19
# The first version of Core that has redirects.
FOLLOWS_REDIRECTS = 131
CERTIFICATE_LOGIN = "certificates { org.apache.activemq.artemis.spi.core.security.jaas.ExternalCertificateLoginModule required; };\n"


def with_tls(xml):
    xml = re.sub(r"(<connector [^>]*>tcp://)127.0.0.1(:\d+)", rf"\1localhost\2?sslEnabled=true;trustStorePath={SERVER}", xml)
    return xml.replace("protocols=CORE", f"{TLS};protocols=CORE", 1)


def read_packet(reader):
    length, kind, _ = FRAME_HEAD.unpack(reader.read(FRAME_HEAD.size))
    return kind, reader.read(length + 4 - FRAME_HEAD.size)


def write(link, kind, channel, body):
    link.sendall(FRAME_HEAD.pack(FRAME_HEAD.size - 4 + len(body), kind, channel) + body)


def subscribe(link, version):
    write(link, SUBSCRIBE_TOPOLOGY, 0, struct.pack(">?i", False, version))


def create_session(link, reader, version=VERSION):
    """The packets that a client gets which waits for the topology and then creates a session."""
    link.sendall(b"ARTEMIS")
    subscribe(link, version)
    return request_session(link, reader, version)


def request_session(link, reader, version):
    kinds = []
    while not {CREATE_SESSION_RESPONSE, DISCONNECT, EXCEPTION} & set(kinds):
        kinds.append(read_packet(reader)[0])
        if len(kinds) == 1:
            login = (b"\1" + java_string("a")) * 2
            options = struct.pack(">i???i??", 102400, False, True, True, -1, False, False)
            write(link, CREATE_SESSION, 1, java_string("s") + struct.pack(">qi", CHANNEL, version) + login + options)
    return kinds


def answers(port):
    context = ssl.create_default_context(cafile=SERVER)
    with context.wrap_socket(socket.create_connection(("127.0.0.1", port), 30), server_hostname="localhost") as link, link.makefile("rb") as reader:
        return create_session(link, reader)


def test_a_tls_client_is_relayed_unless_certificates_identify_clients(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, with_tls, REDIRECT)
        assert answers(pair.backup.port("core"))[-1] == CREATE_SESSION_RESPONSE

        pair.end(pair.backup, kill=False)
        etc = pair.backup.instance / "etc"
        with (etc / "login.config").open("a") as config:
            config.write(CERTIFICATE_LOGIN)
        (etc / "broker.xml").write_text((etc / "broker.xml").read_text().replace(TLS, f"{TLS};securityDomain=certificates"))
        pair.rejoin(pair.backup)
        # The passive broker checks the login itself, and this client has no certificate.
        assert answers(pair.backup.port("core")) == [TOPOLOGY_V2, EXCEPTION]


def test_a_tls_acceptor_beside_a_plain_connector_fails_the_handshake_while_passive(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, lambda xml: xml.replace("protocols=AMQP", f"{TLS};protocols=CORE,AMQP", 1), REDIRECT)
        assert answers(pair.primary.port("amqp"))[-1] == CREATE_SESSION_RESPONSE
        with pytest.raises((ssl.SSLError, ConnectionError)):
            answers(pair.backup.port("amqp"))
        pair.fail_over(kill=False)
        assert answers(pair.backup.port("amqp"))[-1] == CREATE_SESSION_RESPONSE


@pytest.mark.parametrize("cause", ["the passive broker stops", "the active broker is silent"])
def test_a_relay_that_ends_redirects_its_client_to_the_active_broker(hind, cause):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, flags=REDIRECT)
        link = stack.enter_context(socket.create_connection(("127.0.0.1", pair.backup.port("core")), 30))
        reader = stack.enter_context(link.makefile("rb"))
        assert create_session(link, reader, FOLLOWS_REDIRECTS)[-1] == CREATE_SESSION_RESPONSE
        if cause == "the passive broker stops":
            pair.backup.process.terminate()
        else:
            pair.primary.process.send_signal(signal.SIGSTOP)
        while (packet := read_packet(reader))[0] != DISCONNECT_V3:
            pass
        assert str(pair.primary.port("core")).encode("utf-16-be") in packet[1]
        assert reader.read() == b""


def test_a_reconnecting_client_is_not_redirected_to_a_broker_that_accepts_no_clients(hind):
    """After that redirect, a takeover would leave Artemis's client with only the dead broker's address."""
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, lambda xml: xml.replace("protocols=AMQP", "protocols=CORE,AMQP", 1), REDIRECT)
        subprocess.run([hind, "manage", "--url", f"tcp://127.0.0.1:{pair.primary.port('amqp')}", "--user", USER, "--password", PASSWORD,
                        "acceptor.artemis", "stop"], check=True, timeout=60)
        link = stack.enter_context(socket.create_connection(("127.0.0.1", pair.backup.port("core")), 30))
        reader = stack.enter_context(link.makefile("rb"))
        link.sendall(b"ARTEMIS")
        write(link, CHECK_FOR_FAILOVER, 1, b"\1" + java_string("node"))
        # The backup answers only after the primary has confirmed that it is active.
        assert read_packet(reader)[0] == CHECK_FOR_FAILOVER_REPLY
        subscribe(link, FOLLOWS_REDIRECTS)
        pair.fail_over(kill=True)
        kinds = request_session(link, reader, FOLLOWS_REDIRECTS)
        assert kinds[-1] == CREATE_SESSION_RESPONSE and DISCONNECT_V3 not in kinds
