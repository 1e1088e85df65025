# SPDX-License-Identifier: Apache-2.0
"""Pools, the cache, reload and management of connection routers."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest

from clustering.members import MEMBER, await_bridges
from routers.routing import (
    BY_CLIENT_ID,
    FOLLOWING,
    LOCAL,
    SECONDS,
    acceptors,
    ask,
    await_target,
    connack,
    connectors,
    mbean,
    node_id,
    pool,
    reference,
    routers,
    static,
    target,
)
from support.broker import Standby, acceptor_parameters, changes, core_settings, free_offset, free_offsets, wait_until
from support.jolokia import BROKER, Managed, execute, read, write
from support.paho import Mqtt
from support.paths import REPOSITORY
from support.replicated_pair import REDIRECT
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

SAMPLES = REPOSITORY / "tls" / "src" / "store" / "samples"
STICKY = BY_CLIENT_ID + "<cache><persisted>true</persisted></cache>" + pool("FIRST_ELEMENT", static("one", "two"))


@pytest.fixture
def one(start_broker):
    return start_broker(Managed)


@pytest.fixture
def two(start_broker):
    return start_broker(Managed)


def listing(*members):
    return connectors(**{name: it.port("core") for name, it in zip(["one", "two"], members, strict=False)})


def await_log(broker, text):
    wait_until(lambda: text in broker.log_text(broker.log_start), SECONDS, text)


def cluster_flags(offset):
    return [*MEMBER, "--static-cluster", f"tcp://127.0.0.1:{61616 + offset}"]


@pytest.mark.needs("java", "mvn")
def test_a_member_that_is_killed_gets_no_clients_until_it_is_back(start_broker, one, two, jms):
    front = start_broker(Managed, configure=changes(
        listing(one, two), routers(r=pool("FIRST_ELEMENT", static("one", "two"))), acceptor_parameters("artemis", router="r")))
    first, second, port = node_id(one), node_id(two), front.port("core")
    assert connack(port, "c") == reference(one)
    one.kill9()
    await_target(front, "r", "k", second)
    await_log(front, "HIND2301")
    assert connack(port, "c") == reference(two)
    assert jms.served_by("core", port, "c", [two]) == [two]
    one.start()
    await_target(front, "r", "k", first)
    assert jms.served_by("core", port, "c", [one, two]) == [one]


@pytest.mark.needs("java", "mvn")
def test_clients_wait_for_the_quorum(start_broker, one, jms):
    one.kill9()
    ports = {"brief": 61616 + free_offset(), "long": 61616 + free_offset()}
    front = start_broker(Managed, configure=changes(listing(one), acceptors(ports), routers(
        brief=pool("FIRST_ELEMENT", "<quorum-timeout>100</quorum-timeout>", static("one")),
        long=pool("FIRST_ELEMENT", LOCAL, "<quorum-size>2</quorum-size><quorum-timeout>30000</quorum-timeout>", static("one")))))
    with ThreadPoolExecutor() as threads:
        # A Core client repeats its request after each refusal.
        core = threads.submit(jms.attempt, "core", FOLLOWING["core"].format(ports["brief"]), "c", "waited")
        mqtt = threads.submit(connack, ports["long"], "m")
        await_log(front, "too few targets")
        assert not core.done() and not mqtt.done()
        one.start()
        assert (core.result(), mqtt.result()) == ("done", (0, None))


def test_least_connections_follows_the_counts_of_the_members_and_its_own(start_broker, one, two):
    front = start_broker(Managed, configure=changes(listing(one, two), routers(r=pool("LEAST_CONNECTIONS", LOCAL, static("one", "two")))))
    with ExitStack() as clients:
        for number, (loaded, least) in enumerate([([front, one], two), ([two, two, front], one), ([one, one, one, two], front)]):
            for place, broker in enumerate(loaded * 3):
                clients.enter_context(Mqtt(broker.port("mqtt"), f"load-{number}-{place}"))
            node = node_id(least)
            wait_until(lambda node=node: {target(front, "r", "k") for _ in range(3)} == {node}, SECONDS, "the least loaded broker", pause=0.05)


def test_a_cluster_pool_follows_the_topology_and_cluster_bridges_are_not_routed(start_broker):
    places = free_offsets(2)
    configure = changes(acceptor_parameters("artemis", router="r"), routers(
        r=pool("FIRST_ELEMENT", "<quorum-timeout>0</quorum-timeout><cluster-connection>my-cluster</cluster-connection>")))
    nodes = [start_broker(Managed, flags=cluster_flags(other), offset=own, configure=configure) for own, other in [places, places[::-1]]]
    await_bridges(nodes)
    for own, other in [nodes, nodes[::-1]]:
        await_target(own, "r", "k", node_id(other))
        assert connack(own.port("core"), "c") == reference(other)
    nodes[1].stop()
    await_target(nodes[0], "r", "k", None)


def test_a_pool_of_a_host_name_gives_its_target_to_a_management_message(start_broker, one):
    front = start_broker(Managed, configure=changes(
        core_settings(discovery_groups=f'<discovery-group name="named"><dns-name>127.0.0.1:{one.port("core")}</dns-name></discovery-group>'),
        routers(r=pool("FIRST_ELEMENT", '<discovery-group-ref discovery-group-name="named"/>'))))
    with Client(front.port("stomp")) as client:
        client.subscribe("reply")
        headers = {"_AMQ_ResourceName": "connectionrouter.r", "_AMQ_OperationName": "getTargetAsJSON", "reply-to": "reply"}
        client.send("activemq.management", '["k"]', routing="MULTICAST", **headers)
        [result] = json.loads(client.bodies(1)[0])
    assert json.loads(result)["nodeID"] == node_id(one)


def test_a_pair_that_finds_its_peer_by_broadcasts_stays_in_a_discovery_pool_after_a_failover(start_broker):
    udp = f"<local-bind-address>127.0.0.1</local-bind-address><group-address>231.7.7.7</group-address><group-port>{61616 + free_offset()}</group-port>"
    group, listening = '<discovery-group-ref discovery-group-name="all"/>', core_settings(discovery_groups=f'<discovery-group name="all">{udp}</discovery-group>')
    configure = changes(lambda xml: re.sub("<static-connectors>.*?</static-connectors>", group, xml, flags=re.DOTALL), listening, core_settings(
        broadcast_groups=f'<broadcast-group name="own">{udp}<broadcast-period>100</broadcast-period><connector-ref>artemis</connector-ref></broadcast-group>'))
    flags = ["--replicated", *REDIRECT, *MEMBER, "--static-cluster", "tcp://127.0.0.1:1"]
    primary = start_broker(create_flags=flags, configure=configure)
    backup = start_broker(Standby, create_flags=[*flags, "--backup"], configure=configure)
    front = start_broker(configure=changes(listening, routers(r=pool("ROUND_ROBIN", group)), acceptor_parameters("artemis", router="r")))
    assert [connack(front.port("core"), "c") for _ in range(2)] == [reference(primary)] * 2
    primary.kill9()
    wait_until(lambda: connack(front.port("core"), "c") == reference(backup), SECONDS, "the backup as the target")


def test_a_member_is_checked_over_tls_and_is_not_ready_with_wrong_credentials(start_broker):
    keys = acceptor_parameters("artemis", sslEnabled="true", keyStorePath=SAMPLES / "server.p12", keyStorePassword="store-secret")
    member = start_broker(Managed, configure=keys)
    trust = f"sslEnabled=true;verifyHost=false;trustStorePath={SAMPLES / 'server.p12'};trustStorePassword=store-secret"
    logins = {"wrong": "<username>a</username><password>b</password>", "unauthorised": "<username>viewer</username><password>viewer</password>"}
    refused = {name: pool("FIRST_ELEMENT", "<quorum-timeout>0</quorum-timeout>", static("one"), login=it) for name, it in logins.items()}
    front = start_broker(Managed, configure=changes(
        connectors(one=f"{member.port('core')}?{trust}"), routers(right=pool("FIRST_ELEMENT", static("one")), **refused)))
    await_target(front, "right", "k", node_id(member))
    assert "store-secret" not in json.dumps(ask(front, execute(mbean("right"), "getTarget", "k")))
    for name, reason in [("wrong", "AMQ229031"), ("unauthorised", "AMQ229")]:
        await_log(front, f"router {name} is not ready: {reason}")
        assert target(front, name, "k") is None


def test_a_persisted_cache_outlasts_a_restart_and_an_entry_times_out(start_broker, one, two):
    first, second = node_id(one), node_id(two)
    one.kill9()
    kinds = {"volatile": STICKY.replace("true", "false"), "brief": STICKY.replace("</cache>", "<timeout>300</timeout></cache>")}
    front = start_broker(Managed, configure=changes(listing(one, two), routers(stored=STICKY, **kinds)))
    assert [target(front, it, "k") for it in ["stored", "volatile", "brief"]] == [second] * 3
    one.start()
    await_log(front, f"{one.port('core')} of connection router volatile is ready")
    assert target(front, "volatile", "k") == second
    # Each look is a use, so they must be further apart than the timeout.
    wait_until(lambda: target(front, "brief", "k") == first, SECONDS, "the timeout", pause=0.5)
    front.kill9()
    front.start()
    assert [target(front, "stored", "k"), target(front, "stored", "new"), target(front, "volatile", "k")] == [second, first, first]
    xml = front.instance / "etc" / "broker.xml"
    for before, after in [("stored", "renamed"), ("renamed", "stored")]:
        front.stop()
        xml.write_text(xml.read_text().replace(f'name="{before}"', f'name="{after}"'))
        front.start()
        await_log(front, f"{one.port('core')} of connection router {after} is ready")
    assert target(front, "stored", "k") == first, "the cache of a removed router is deleted"


def test_a_backup_is_no_target_until_it_takes_over_and_then_has_the_persisted_cache(start_broker, one, two):
    first, second, places = node_id(one), node_id(two), free_offsets(2)
    one.kill9()
    options = {"configure": changes(listing(one, two), routers(r=STICKY)), "anonymous": False}
    flags = ["--name", "b", "--replicated", *REDIRECT]
    primary = start_broker(create_flags=[*flags, *cluster_flags(places[1])], offset=places[0], **options)
    backup = start_broker(Standby, create_flags=[*flags, "--backup", *cluster_flags(places[0])], offset=places[1], **options)
    front = start_broker(Managed, configure=changes(
        listing(backup, primary), routers(r=pool("FIRST_ELEMENT", static("one", "two"))), acceptor_parameters("artemis", router="r")))
    assert connack(front.port("core"), "c") == reference(primary)
    assert target(primary, "r", "k") == second
    # The reply to a change follows the replication of all earlier records.
    assert ask(primary, execute(BROKER, "createAddress(String,String)", "later", "ANYCAST"))["status"] == 200
    one.start()
    primary.kill9()
    await_log(backup, "AMQ221007")
    assert [target(backup, "r", "k"), target(backup, "r", "new")] == [second, first]
    wait_until(lambda: connack(front.port("core"), "c") == reference(backup), SECONDS, "the backup as the target")


def test_a_reload_adds_changes_and_removes_routers_and_management_sets_their_filters(start_broker, one):
    def local(expression):
        return f"{BY_CLIENT_ID}<local-target-filter>{expression}</local-target-filter>"

    def reload(**by_name):
        xml.write_text(routers(**by_name)(plain))
        return ask(front, execute(BROKER, "reloadConfigurationFile"))

    front = start_broker(Managed, configure=changes(
        listing(one), acceptor_parameters("mqtt", router="r"), core_settings(configuration_file_refresh_period=-1)))
    xml, port = front.instance / "etc" / "broker.xml", front.port("mqtt")
    plain = xml.read_text()
    assert reload(r=local("a"))["status"] == 200
    assert [connack(port, it)[0] for it in ["a", "b"]] == [0, 0x9C]
    assert ask(front, write(mbean("r"), "LocalTargetFilter", "b"))["value"] == "a"
    assert ask(front, write(mbean("r"), "TargetKeyFilter", "^."))["status"] == 200
    assert "Invalid regular expression" in ask(front, write(mbean("r"), "LocalTargetFilter", "("))["error"]
    assert "local-target-filter" in reload(r=local("("))["error"]
    assert reload(r=local("a"), other=local("x"))["status"] == 200
    assert ask(front, read(mbean("r")))["value"] == {"LocalTargetFilter": "b", "TargetKeyFilter": "^."}
    assert [connack(port, it)[0] for it in ["a1", "b1"]] == [0x9C, 0]
    assert reload(r=pool("ROUND_ROBIN", static("one")))["status"] == 200
    assert connack(port, "b") == reference(one)
    assert ask(front, read(mbean("other")))["status"] == 404
    assert ask(one, read(BROKER, "ConnectionCount"))["value"] == 1
    assert reload()["status"] == 200
    wait_until(lambda: ask(one, read(BROKER, "ConnectionCount"))["value"] == 0, SECONDS, "the end of the checks")
