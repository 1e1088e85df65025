# SPDX-License-Identifier: Apache-2.0
"""Bad OpenWire input ends in an ExceptionResponse or a closed connection, in bounded memory, while other clients are served."""

import random
import socket
import struct
from contextlib import ExitStack, suppress

import pytest

from support.broker import acceptor_parameters, wait_until
from support.raw_openwire import (
    ACK,
    BYTES_MESSAGE,
    CONNECTION_INFO,
    CONSUMER_INFO,
    DESTINATION_INFO,
    KEEP_ALIVE,
    NULL,
    OBJECT_MESSAGE,
    SESSION_INFO,
    RawOpenWire,
    accepted,
    nested,
    queue,
    refused,
    sized,
)
from support.stomp_py import Client

pytestmark = pytest.mark.exclusive

KIB = 1024
LONGEST = struct.pack(">i", 2**31 - 1)


@pytest.fixture
def port(broker):
    """The port of a broker that must have served another client before and after the test, and must not have panicked."""
    with RawOpenWire(broker.port("core")) as bystander:
        bystander.open()
        assert accepted(bystander.request(CONSUMER_INFO, bystander.subscription("bystander")))
        yield broker.port("core")
        assert accepted(bystander.send("bystander", b"still served"))
        assert b"still served" in bystander.dispatch()
    assert "panicked" not in broker.log_text()


@pytest.mark.parametrize("logs_in", [False, True])
def test_an_undecodable_frame_closes_its_connection(port, logs_in):
    def deeply_nested(client):
        head, tail = client.message("q", None, subject=b"SUBJECT").split(b"SUBJECT")
        return client.command(BYTES_MESSAGE, head + nested(BYTES_MESSAGE, bytes(5) + head) * 200 + NULL + tail * 201)

    for frame in [
        lambda _: LONGEST + bytes([CONNECTION_INFO]),
        lambda _: struct.pack(">iB", -2**31, CONNECTION_INFO),
        lambda _: bytes(4),
        lambda client: client.command(200, b""),
        lambda client: client.command(SESSION_INFO, nested(200, b"")),
        lambda client: client.command(SESSION_INFO, queue("not a session id")),
        lambda client: client.command(BYTES_MESSAGE, client.message("q", b"BODY").replace(sized(b"BODY"), LONGEST)),
        deeply_nested,
    ]:
        with RawOpenWire(port) as client:
            if logs_in:
                client.open()
            client.write(frame(client))
            client.until_closed()


def test_a_cache_index_out_of_range_closes_the_connection(port):
    for is_new, index in [(False, 5), (False, -1), (True, 32_767), (True, -2)]:
        with RawOpenWire(port, CacheEnabled=True) as client:
            assert client.request(CONNECTION_INFO, struct.pack(">?h", is_new, index) + client.connection + bytes(10)) is None


def test_every_command_that_asks_for_a_response_gets_one(port):
    with RawOpenWire(port) as client:
        client.open()
        assert refused(client.request(BYTES_MESSAGE, client.message("q", b"x", properties=LONGEST)))
        lists = b"\0\0\0\1\0\1k" + b"\x0c\0\0\0\1" * 10_000 + NULL
        assert refused(client.request(BYTES_MESSAGE, client.message("q", b"x", properties=lists)))
        assert client.request(ACK, client.acknowledgement("q", 1)), "an unknown consumer"
        assert accepted(client.request(CONSUMER_INFO, client.subscription("q")))
        for kind in [*range(7), 200]:
            assert client.request(ACK, client.acknowledgement("q", 77, kind)), f"an unknown message, with type {kind}"
        assert refused(client.request(DESTINATION_INFO, client.connection + queue("q") + b"\x09" + bytes(9)))
        # Commands that only a broker sends, or only over another transport.
        for kind, fields in [(14, NULL), (15, b""), (16, bytes(2)), (18, bytes(9)), (65, bytes(8)), (90, bytes(11)), (92, bytes(3))]:
            assert client.request(kind, fields), kind
        client.write(client.command(KEEP_ALIVE, b""))
        assert client.read()[0] == KEEP_ALIVE


def test_a_java_object_passes_through_unread(port):
    content = b"\xac\xed\0\5sr\0\x0cno.such.Type" + bytes(range(256))
    with RawOpenWire(port) as client:
        assert accepted(client.open().request(OBJECT_MESSAGE, client.message("objects", content)))
        assert accepted(client.request(CONSUMER_INFO, client.subscription("objects")))
        assert content in client.dispatch()


def test_mutated_commands_are_answered_or_close_their_connection(port):
    draw = random.Random(1)
    for _ in range(60):
        with RawOpenWire(port) as client:
            client.open()
            commands = [(BYTES_MESSAGE, client.message("fuzz", b"body", b"\0\0\0\1\0\1k\5\0\0\0\7")), (CONSUMER_INFO, client.subscription("fuzz")),
                        (ACK, client.acknowledgement("fuzz", 1)), (DESTINATION_INFO, client.connection + queue("fuzz.other") + bytes(10))]
            for kind, fields in draw.choices(commands, k=20):
                mutated = bytearray(fields)
                mutated[draw.randrange(len(mutated))] = draw.choice([0, 1, 0x7F, 0xFF, draw.randrange(256)])
                if client.request(kind, bytes(mutated)) is None:
                    break


def test_an_unfinished_message_of_a_gibibyte_is_not_held_in_memory(broker, port):
    def stored():
        size = 0
        for file in (broker.instance / "data" / "large-messages").rglob("hind-*"):
            with suppress(FileNotFoundError):
                size += file.stat().st_size
        return size

    before = broker.memory_kib("VmHWM")
    with RawOpenWire(port) as client:
        head, tail = client.open().command(BYTES_MESSAGE, client.message("large", b"BODY"))[4:].split(sized(b"BODY"))
        client.socket.sendall(struct.pack(">i", len(head) + 4 + 2**30 + len(tail)) + head + struct.pack(">i", 2**30))
        for _ in range(96):
            client.socket.sendall(bytes(KIB * KIB))
        wait_until(lambda: stored() > 64 * KIB * KIB, 30, "the body on the disk")
        assert broker.memory_kib("VmHWM") - before < 32 * KIB
    wait_until(lambda: stored() < KIB * KIB, 30, "the deletion of the unfinished body")


def test_connections_before_login_share_the_login_budget(start_broker):
    broker = start_broker(configure=acceptor_parameters("artemis", **{"handshake-timeout": 0}))
    before = broker.memory_kib()
    with ExitStack() as clients:
        for _ in range(800):
            clients.enter_context(RawOpenWire(broker.port("core"))).write(struct.pack(">iB", 63 * KIB, CONNECTION_INFO) + bytes(62 * KIB))
        wait_until(lambda: "HIND2003" in broker.log_text(), 30, "a refusal by the login budget")
        assert broker.memory_kib() - before < 128 * KIB
        with RawOpenWire(broker.port("core")) as client, Client(broker.port("stomp")) as other:
            assert accepted(client.open().send("q", b"x"))
            other.send("q", "x")


def test_the_handshake_timeout_ends_with_the_login(start_broker):
    port = start_broker(configure=acceptor_parameters("artemis", **{"handshake-timeout": 2})).port("core")
    with RawOpenWire(port) as logged_in:
        logged_in.open()
        # These connections are younger, so their end shows that the timeout of the first has passed too.
        with RawOpenWire(port) as silent, socket.create_connection(("127.0.0.1", port), timeout=30) as unfinished:
            unfinished.sendall(b"\0\0\1\0\1ActiveMQ")
            silent.until_closed()
            assert unfinished.recv(1) == b""
        assert accepted(logged_in.send("q", b"x"))
