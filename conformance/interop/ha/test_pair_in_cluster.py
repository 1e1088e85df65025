# SPDX-License-Identifier: Apache-2.0
"""Replicated sets as nodes of a cluster: which backup joins which primary, and what the other nodes learn of it."""

import itertools
import re

import pytest

from support.broker import wait_until
from support.loopback_cluster import (
    BACKUP,
    PRIMARY,
    SECONDS,
    SINGLE,
    connector,
    group,
    launch,
    wait,
    wait_in_sync,
    while_passive,
    witnesses,
)
from support.servers import Server, free_port
from support.stomp_py import Client

NIL_ID = "00000000-0000-0000-0000-000000000000"
SPARE = "Waiting as a spare"

pytestmark = pytest.mark.hind_only


def wait_for_topology(observers, *nodes):
    """Each node is its active broker and, if it has one, its backup."""
    expected = {active.address: backup[0].address if backup else None for active, *backup in nodes}
    for observer in observers:
        wait(lambda observer=observer: observer.serves() and observer.topology() == expected, f"{observer.address} knows {expected}")


def wait_for_voters(active, replica, node):
    wait(lambda: active.voters() == {active.address, replica.address, node.address}, "the active broker, its replica and the node vote")
    wait_in_sync(active, replica)


def start_in_turn(members):
    for member in members:
        member.launch()
        wait(lambda member=member: member.health().get("role") in ("active", "passive"), f"the start of {member.address}")


def nodes_by_state(member):
    return {state: int(count) for state, count in re.findall(r'artemis_cluster_nodes\{.*state="(\w+)"\} (\d+)', member.http("/metrics").text)}


def test_a_new_pair_with_a_witness_announces_no_node_without_an_id(hind, cluster_of, tmp_path):
    cluster, witness = cluster_of("a", "b", "node"), f"127.0.0.1:{free_port()}"
    primary, backup = (cluster.create(name, role, witnesses(witness), while_passive("redirect")) for name, role in [("a", PRIMARY), ("b", BACKUP)])
    node = cluster.create("node", SINGLE)
    with Server(tmp_path / "witness.log", [hind, "witness", "--listen", witness, "--data", tmp_path / "witness"]):
        node.launch()
        wait(node.serves, "the node serves")
        backup.launch()
        wait(lambda: backup.accepts("core"), "the backup listens")
        primary.launch()
        wait_in_sync(primary, backup)
        wait_for_topology([primary, node], (primary, backup), (node,))
        for member in [primary, node]:
            wait(lambda member=member: nodes_by_state(member)["unreached"] == 0, "no node is unreached")
        assert not [line for line in cluster.logged(NIL_ID) if "WARN" in line]


@pytest.mark.parametrize(("order", "ports"), [("primaries first", "redirect"), ("backups first", "closed"), ("crossed", "closed")])
def test_each_backup_joins_the_primary_of_its_group(cluster_of, order, ports):
    cluster = cluster_of("north", "east", "north-b", "east-b")
    north, east, north_backup, east_backup = (
        cluster.create(name, BACKUP if name.endswith("-b") else PRIMARY, group(name.removesuffix("-b")), while_passive(ports))
        for name in cluster.offsets)
    start_in_turn({
        "primaries first": [north, east, east_backup, north_backup],
        "backups first": [east_backup, north_backup, north, east],
        "crossed": [north, east_backup, east, north_backup],
    }[order])
    wait_for_topology([north, east], (north, north_backup), (east, east_backup))
    assert not cluster.logged("HIND5007")


def test_a_second_backup_waits_as_a_spare_of_its_group_only(cluster_of):
    cluster = cluster_of("north", "east", "first", "second")
    north, east = (cluster.create(name, PRIMARY, group(name)) for name in ["north", "east"])
    first, second = (cluster.create(name, BACKUP, group("north")) for name in ["first", "second"])
    launch([north, east, first])
    wait_in_sync(north, first)
    second.launch()
    wait(lambda: SPARE in second.log_text(), "the second backup waits")
    wait_for_topology([north, east], (north, first), (east,))
    assert first.stop() == 0
    wait_in_sync(north, second)
    wait_for_topology([north, east], (north, second), (east,))
    assert not cluster.logged("HIND5007")


@pytest.mark.parametrize("start", [start_in_turn, launch])
def test_without_groups_every_primary_gets_a_backup_and_nothing_is_warned_of(cluster_of, start):
    cluster = cluster_of(*"abcxyz")
    primaries, backups = [cluster.create(name, PRIMARY) for name in "abc"], [cluster.create(name, BACKUP) for name in "xyz"]
    start([primaries[0], *backups[:2], *primaries[1:], backups[2]])
    everybody = {member.address for member in cluster.members}
    wait(lambda: all(it.voters() == everybody for it in primaries), "all brokers vote")
    wait(lambda: all(it.can_take_over() for it in backups), "all backups are in sync")
    for primary in primaries:
        wait(lambda primary=primary: set(itertools.chain(*primary.topology().items())) == everybody, "each primary has its own backup")
    assert not cluster.logged("HIND5007") + cluster.logged("AMQ222091")


def bridge_to(address):
    """A change of broker.xml: a bridge from `out` to `in`, whose only connector is this address."""
    queue = '<address name="out"><anycast><queue name="out"/></anycast></address>'
    bridge = """<bridges><bridge name="out"><queue-name>out</queue-name><forwarding-address>in</forwarding-address><ha>true</ha>
        <retry-interval>200</retry-interval><static-connectors><connector-ref>target</connector-ref></static-connectors></bridge></bridges>"""
    return lambda xml: connector("target", address)(xml).replace("<addresses>", f"{bridge}<addresses>{queue}", 1)


def assert_forwards(node, active, text):
    """By the Core bridge, and by the cluster's bridge to a consumer."""
    with Client(active.port("stomp")) as consumer:
        consumer.subscribe("in", ack="auto")
        node.send("out", text)
        wait_until(lambda: consumer.message(SECONDS).body.decode() == text, SECONDS, "the bridged message")
    with Client(active.port("stomp")) as consumer, Client(node.port("stomp")) as producer:
        consumer.subscribe("balanced", ack="auto")

        def arrives():
            producer.send("balanced", text)
            return not consumer.inbox.messages.empty() and consumer.message().body.decode() == text
        wait(arrives, "a balanced message")


@pytest.mark.step("set of three")
@pytest.mark.parametrize("ports", ["closed", "redirect"])
def test_another_node_follows_a_set_of_three_through_two_failovers(cluster_of, ports):
    """The node's connectors name only the primary. It is the third voter of the set."""
    cluster = cluster_of("a", "b", "c", "node")
    a, b, c = (cluster.create(name, PRIMARY if name == "a" else BACKUP, while_passive(ports), knows="abc") for name in "abc")
    node = cluster.create("node", SINGLE, bridge_to(a.address), knows="a")
    launch([a, b, node])
    wait_in_sync(a, b)
    c.launch()
    wait(lambda: SPARE in c.log_text(), "the second backup waits")
    wait_for_topology([a, node], (a, b), (node,))
    assert_forwards(node, a, "first")
    wait_for_voters(a, b, node)

    a.kill9()
    wait_in_sync(b, c)
    wait_for_topology([b, node], (b, c), (node,))
    assert_forwards(node, b, "second")
    wait_for_voters(b, c, node)

    b.kill9()
    wait(lambda: c.address in node.topology(), "the node knows the last broker as active")
    wait(c.serves, "the last broker serves")
    assert_forwards(node, c, "third")


@pytest.mark.parametrize("role", [SINGLE, PRIMARY], ids=["single", "primary"])
def test_a_backup_finds_its_primary_through_another_node_and_lists_the_cluster(cluster_of, role):
    cluster = cluster_of("a", "node", "backup")
    primary = cluster.create("a", PRIMARY, group("a"), knows=["node"])
    node = cluster.create("node", role, *[group("other")] * (role is PRIMARY), knows=["a"])
    backup = cluster.create("backup", BACKUP, group("a"), knows=["node"])
    launch([node, backup])
    wait(lambda: backup.health().get("role") == "passive" and backup.topology() == {node.address: None}, "the backup knows the node")
    primary.launch()
    wait_in_sync(primary, backup)
    assert backup.topology()[node.address] is None
    assert node.stop() == 0
    wait(lambda: set(backup.topology()) == {primary.address}, "the backup learns that the node has left")
    node.launch()
    backup.kill9()
    backup.launch()
    wait(lambda: backup.health().get("replica") == "in-sync", "the backup finds its primary again")
