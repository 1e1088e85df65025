# SPDX-License-Identifier: Apache-2.0
"""Real clients of the four protocols are redirected, accepted and refused, by each type of key."""

import ssl
import subprocess
from types import SimpleNamespace

import pytest

from routers.routing import (
    BY_CLIENT_ID,
    FOLLOWING,
    LOCAL,
    SERVER_UNAVAILABLE,
    USE_ANOTHER_SERVER,
    acceptors,
    ask,
    await_target,
    connack,
    connectors,
    node_id,
    pool,
    reference,
    routers,
    static,
)
from support.broker import PASSWORD, USER, changes, free_offset
from support.jolokia import Managed, queue, read
from support.paths import REPOSITORY
from support.stomp_py import Client

pytestmark = pytest.mark.needs("java", "mvn")

SAMPLES = REPOSITORY / "tls" / "src" / "store" / "samples"
PLAIN = {"core": "tcp://127.0.0.1:{}", "amqp": "amqp://127.0.0.1:{}", "openwire": "tcp://127.0.0.1:{}"}
ACCEPTED, REJECTED = (0, None), (USE_ANOTHER_SERVER, None)


def only(key_type, key_filter, local):
    return f"<key-type>{key_type}</key-type><key-filter>{key_filter}</key-filter><local-target-filter>{local}</local-target-filter>"


ROUTERS = {
    "redirect": only("CLIENT_ID", "^.{3}", "OWN") + pool("FIRST_ELEMENT", static("target")),
    "partition": only("CLIENT_ID", "^.{3}", "(?!BAR).*"),
    "unready": BY_CLIENT_ID + pool("FIRST_ELEMENT", "<quorum-size>2</quorum-size><quorum-timeout>100</quorum-timeout>", static("target", "down")),
    "alternating": BY_CLIENT_ID + pool("ROUND_ROBIN", LOCAL, "<quorum-size>2</quorum-size>", static("target")),
    "address": only("SOURCE_IP", r"\.\d+$", r"\.1"),
    "user": only("USER_NAME", ".*", "viewer"),
    "role": only("ROLE_NAME", "^ord|^sca", "ord"),
    "sni": only("SNI_HOST", "^[a-z]+", "localhost"),
}


@pytest.fixture(scope="module")
def site(share_broker):
    ports = {name: 61616 + free_offset() for name in [*ROUTERS, "missing"]}
    target = share_broker(Managed)
    keys = f";sslEnabled=true;keyStorePath={SAMPLES / 'server.p12'};keyStorePassword=store-secret"
    front = share_broker(Managed, configure=changes(
        connectors(target=target.port("core"), down=61616 + free_offset()), routers(**ROUTERS),
        acceptors({name: port for name, port in ports.items() if name != "sni"}), acceptors({"sni": ports["sni"]}, keys)))
    await_target(front, "redirect", "FOO", node_id(target))
    return SimpleNamespace(front=front, target=target, both=[front, target], **ports)


@pytest.mark.parametrize("protocol", FOLLOWING)
def test_a_jms_client_is_redirected_unless_its_key_is_local(site, jms, protocol):
    assert jms.served_by(protocol, site.redirect, f"FOO-{protocol}", site.both) == [site.target]
    assert jms.served_by(protocol, site.redirect, f"OWN-{protocol}", site.both) == [site.front]


@pytest.mark.parametrize(("name", "in_url", "options", "broker"), [
    ("by-option", "", ["--clientID", "OWN-option"], "front"),
    ("by-url", "&clientID=OWN-url", [], "front"),
    ("by-both", "&clientID=OWN-both", ["--clientID", "FOO-both"], "target")])
def test_a_command_is_routed_by_its_client_id(site, program, name, in_url, options, broker):
    url = f"tcp://127.0.0.1:{site.redirect}?reconnectAttempts=3{in_url}"
    subprocess.run([program, "producer", "--url", url, "--user", USER, "--password", PASSWORD, "--destination", f"queue://{name}",
                    "--message-count", "1", *options], check=True, timeout=120)
    assert [it for it in site.both if ask(it, read(queue(name), "MessageCount")).get("value") == 1] == [getattr(site, broker)]


@pytest.mark.parametrize(("protocol", "text"), [("core", "AMQ229240"), ("amqp", "partition rejected this connection"),
                                                ("openwire", "partition rejected this connection")])
def test_a_jms_client_with_a_foreign_key_is_refused_by_a_router_without_a_pool(site, jms, protocol, text):
    url = PLAIN[protocol].format(site.partition)
    assert text in jms.attempt(protocol, url, f"BAR-{protocol}")
    assert jms.attempt(protocol, url, f"FOO-{protocol}", "accepted") == "done"


@pytest.mark.hind_only
def test_the_first_session_of_a_core_client_always_has_its_client_id(site, jms):
    """The client's threads race to note the broker's version, on which that depends."""
    outcomes = [jms.attempt("core", PLAIN["core"].format(site.partition), "BAR-race") for _ in range(40)]
    assert all("AMQ229240" in it for it in outcomes)
    assert 'partition, key "NULL"' not in site.front.log_text()


def test_an_openwire_failover_client_that_is_refused_takes_its_next_address(site, jms):
    url = f"failover:(tcp://127.0.0.1:{site.partition},tcp://127.0.0.1:{site.target.port('core')})?randomize=false"
    assert jms.attempt("openwire", url, "BAR-next", "next") == "done"


@pytest.mark.hind_only
def test_an_openwire_client_without_failover_is_told_its_broker(site, jms):
    outcome = jms.attempt("openwire", PLAIN["openwire"].format(site.redirect), "FOO-plain")
    assert f"redirected this connection to 127.0.0.1:{site.target.port('core')}" in outcome


def test_clients_are_refused_while_the_pool_has_no_quorum(site, jms):
    assert "unready is not ready" in jms.attempt("amqp", PLAIN["amqp"].format(site.unready), "unready")
    assert connack(site.unready, "unready") == (SERVER_UNAVAILABLE, None)


def test_an_mqtt_client_is_redirected_accepted_or_refused(site):
    assert connack(site.redirect, "FOO-mqtt") == reference(site.target)
    assert connack(site.redirect, "OWN-mqtt") == ACCEPTED
    assert connack(site.partition, "BAR-mqtt") == REJECTED
    assert "AMQ221085" in site.front.log_text() and "AMQ221086" in site.front.log_text()


@pytest.mark.hind_only
def test_mqtt_3_gets_server_unavailable_and_stomp_is_not_routed(site):
    assert connack(site.redirect, "FOO-old", version="3.1.1") == (SERVER_UNAVAILABLE, None)
    with Client(site.unready) as client:
        client.send("stomp", "not routed")


def test_a_wrong_password_reveals_no_target(site):
    code, server = connack(site.redirect, "FOO-wrong", password="wrong")
    assert code in (0x86, 0x87) and server is None


@pytest.mark.hind_only
def test_round_robin_does_not_move_the_second_session_of_a_core_connection(site, jms):
    served = [jms.served_by("core", site.alternating, f"turn-{number}", site.both) for number in range(4)]
    assert served in ([[site.front], [site.target]] * 2, [[site.target], [site.front]] * 2)


def test_the_key_is_the_source_address_the_user_a_role_or_the_sni_host(site):
    def as_user(port, user):
        return connack(port, f"as-{user}", user=user, password=user)[0] == USE_ANOTHER_SERVER

    assert connack(site.address, "address") == ACCEPTED
    assert [as_user(site.user, it) for it in ["viewer", "orders"]] == [False, True]
    assert [as_user(site.role, it) for it in ["orders", "scaler", "viewer"]] == [False, True, True]
    # A client sends no SNI for an IP address.
    by_host = [connack(site.sni, "sni", host=it, tls={"cert_reqs": ssl.CERT_NONE}) for it in ["localhost", "127.0.0.1"]]
    assert by_host == [ACCEPTED, REJECTED]


@pytest.mark.hind_only
def test_an_acceptor_whose_router_is_missing_refuses_its_clients(site):
    assert connack(site.missing, "missing") == REJECTED
    assert "AMQ224109" in site.front.log_text()
