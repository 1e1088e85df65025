# SPDX-License-Identifier: Apache-2.0
"""What a client of a secured broker gets and can do before its login: nothing. SECURITY.md names the advisories."""

import struct
from contextlib import ExitStack, suppress

import pytest

from sites.linked import Site, addresses
from support import raw_openwire
from support.broker import PASSWORD, USER, Broker, acceptor_parameters, changes, free_offsets
from support.raw_core import CREATE_SESSION_RESPONSE, RawCore, block, java_string, simple_string
from support.raw_openwire import RawOpenWire, accepted
from support.replicated_pair import REDIRECT, ReplicatedPair
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

PING, REATTACH, REATTACHED, CREATE_QUEUE, SUBSCRIBE_TOPOLOGY, CONNECT, CONNECTED = 10, 32, 33, 34, 113, -4, -5
REMOVE_SUBSCRIPTION = 9
STORE_PASSWORD = "of-the-store"


class Secured(Broker):
    """Has a second user, and Core acceptors with other parameters."""

    PARAMETERS = ("coreReattachWithoutLogin=true", "coreConnectionSecurityEnabled=false", "coreInitialMaxFrameSize=300;coreMaxFrameSize=600")

    def create(self):
        super().create()
        etc = self.instance / "etc"
        with (etc / "artemis-users.properties").open("a") as file:
            file.write("\nother = other\n")
        more = "".join(f'<acceptor name="{at}">tcp://127.0.0.1:{self.further_port(at)}?{it}</acceptor>' for at, it in enumerate(self.PARAMETERS))
        (etc / "broker.xml").write_text((etc / "broker.xml").read_text().replace("<acceptors>", f"<acceptors>{more}", 1))

    def port_with(self, parameter):
        return self.further_port(next(at for at, it in enumerate(self.PARAMETERS) if parameter in it))


def with_store_password(xml):
    return xml.replace("</connector>", f"?trustStorePassword={STORE_PASSWORD}</connector>")


@pytest.fixture(scope="module")
def broker(share_broker):
    flags = ["--clustered", "--cluster-user", "c", "--cluster-password", "c", "--static-cluster", f"tcp://127.0.0.1:{61616 + free_offsets(1)[0]}"]
    return share_broker(Secured, create_flags=flags, anonymous=False, configure=changes(with_store_password, addresses("", "news")))


def connect(client, user=USER, password=PASSWORD):
    """The login of a client from 2.57 on."""
    entries = struct.pack(">hhb", 2, 2, 1) + java_string("PLAIN") + struct.pack(">hb", 3, 5) + block(f"\0{user}\0{password}".encode())
    client.write(CONNECT, b"\0" + struct.pack(">i", len(entries) + 4) + entries, channel=1)


def until_pong(client, padding=0):
    """All that the broker sends before it answers a ping. Zeros are left out, so that both string encodings read alike."""
    client.write(PING, struct.pack(">q", 60_000) + bytes(padding), channel=0)
    received = b""
    while (packet := client.packet())[0] != PING:
        received += packet[1]
    return received.replace(b"\0", b"").decode("latin-1")


def subscribe(client):
    client.write(SUBSCRIBE_TOPOLOGY, struct.pack(">?i", False, 136), channel=0)


def reattaches(client, name):
    client.write(REATTACH, java_string(name) + struct.pack(">i", -1), channel=1)
    return client.read(REATTACHED)[4] != 0


def open_session(client, name, logs_in_first):
    if logs_in_first:
        connect(client)
        client.read(CONNECTED)
    client.ask_for_session(name, USER, PASSWORD, window=1 << 20)
    client.read(CREATE_SESSION_RESPONSE)


@pytest.mark.parametrize("is_new_client", [False, True])
def test_no_connection_takes_a_session_that_has_a_password(broker, is_new_client):
    port, name = broker.port("core"), f"session-{is_new_client}"
    with RawCore(port) as owner, RawCore(port) as stranger, RawCore(port) as other_user, RawCore(port) as same_user:
        open_session(owner, name, is_new_client)
        assert not reattaches(stranger, name)
        connect(other_user, "other", "other")
        assert not reattaches(other_user, name)
        connect(same_user)
        assert not reattaches(same_user, name)
        assert until_pong(owner) == ""


def test_a_parameter_restores_reattachment_by_name(broker):
    with RawCore(port := broker.port_with("coreReattachWithoutLogin")) as owner, RawCore(port) as returning:
        open_session(owner, "by-name", logs_in_first=False)
        with RawCore(broker.port("core")) as guarded:
            assert not reattaches(guarded, "by-name")
        assert reattaches(returning, "by-name")


def test_the_topology_follows_the_login(broker):
    with RawCore(broker.port("core")) as client:
        subscribe(client)
        told = until_pong(client)
        assert told and STORE_PASSWORD not in told and str(broker.port("core")) not in told
        client.ask_for_session("late", USER, PASSWORD)
        assert STORE_PASSWORD in "".join(client.packet()[1].replace(b"\0", b"").decode("latin-1") for _ in range(2))
    with RawCore(broker.port_with("coreConnectionSecurityEnabled")) as client:
        subscribe(client)
        assert STORE_PASSWORD in until_pong(client)


def test_a_passive_broker_tells_no_address_before_the_login(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, with_store_password, REDIRECT, anonymous=False)
        with RawCore(pair.backup.port("core")) as client:
            subscribe(client)
            told = client.packet()[1].replace(b"\0", b"").decode("latin-1") + until_pong(client)
        assert STORE_PASSWORD not in told and str(pair.primary.port("core")) not in told


def test_frames_are_limited_before_and_after_the_login(broker):
    def is_answered(padding, logs_in):
        with RawCore(broker.port_with("coreMaxFrameSize")) as client, suppress(ConnectionError):
            if logs_in:
                open_session(client, f"size-{padding}", logs_in_first=False)
            return until_pong(client, padding) == ""
        return False

    assert [is_answered(padding, logs_in=False) for padding in (200, 400)] == [True, False]
    assert [is_answered(padding, logs_in=True) for padding in (400, 700)] == [True, False]


@pytest.mark.parametrize("channel", [0, 1, 10])
def test_no_queue_is_created(broker, channel):
    with RawCore(broker.port("core")) as client, suppress(ConnectionError):
        client.write(CREATE_QUEUE, simple_string("news") + simple_string("planted") + b"\0\1\0\1", channel)
        until_pong(client)
    assert "planted" not in Site(broker).manage("broker", "getQueueNames")


def test_no_subscription_is_removed(broker):
    with Client(broker.port("stomp"), **{"client-id": "app"}) as owner:
        owner.subscribe("news", routing="MULTICAST", durable__subscription__name="kept")

    def remove(client):
        return client.request(REMOVE_SUBSCRIPTION, client.connection + raw_openwire.string("kept") + raw_openwire.string("app"))

    with RawOpenWire(broker.port("core"), name="app") as client:
        assert not accepted(remove(client))
    assert Site(broker).await_queues("news", 1) == ["app.kept"]
    with RawOpenWire(broker.port("core"), name="app") as client:
        assert accepted(remove(client.open()))
    Site(broker).await_queues("news", 0)


def test_no_password_of_the_configuration_or_of_a_client_is_logged(start_broker):
    class Verbose(Broker):
        def create(self):
            super().create()
            etc = self.instance / "etc"
            (etc / "broker.properties").write_text("clusterPassword=secret-1\nconnectorConfigurations.c.params.keyStorePassword=secret-2\n")
            logging = (etc / "log4j2.properties").read_text()
            (etc / "log4j2.properties").write_text(logging.replace("INFO", "TRACE").replace("= OFF", "= TRACE"))

    broker = start_broker(Verbose, anonymous=False, configure=acceptor_parameters("artemis", trustStorePassword="secret-3"))
    with RawCore(broker.port("core")) as client:
        client.ask_for_session("refused", USER, "secret-4")
        client.packet()
    assert broker.stop() == 0
    logs = "".join(it.read_text() for it in [broker.log, *(broker.instance / "log").glob("*.log")])
    assert "AMQ601716" in logs and "secret-" not in logs
