# SPDX-License-Identifier: Apache-2.0
"""Nodes that host each other's backups, on loopback: is anything lost with a process, and do the backups find their places?"""

import re
import shutil
import socket
import subprocess
import time
from contextlib import ExitStack

import pytest

from ha.ledger import Ledger
from ha.programs import CORE
from support.broker import (
    DEFAULT_PORTS,
    Broker,
    acceptor_parameters,
    address_setting,
    changes,
    core_settings,
    die_with_parent,
    free_offsets,
    wait_until,
)
from support.maven import JAVA
from support.stomp_py import Client, text

pytestmark = pytest.mark.hind_only

SECONDS = 90
HOSTED = "[colocated_backup_01]"
NO_HOST, REQUESTS_ENDED, BACKUP_FAILED = "HIND5030", "HIND5031", "HIND5032"
SCALED_DOWN = "AMQ221078"
REQUESTS = "<request-backup>true</request-backup>"
KINDS = ["replication", "shared-store"]


def wait(condition, what):
    return wait_until(condition, SECONDS, what, pause=0.05)


class Node(Broker):
    """A colocated broker. `backup_offset` is the port offset of the backup that it hosts."""

    backup_offset = 0

    @property
    def address(self):
        return f"127.0.0.1:{self.port('core')}"

    def backup_port(self, name):
        return DEFAULT_PORTS[name] + self.backup_offset

    def says(self, part):
        return part in self.log_text(self.log_start)

    def health(self):
        self.assert_alive()
        return self.http("/healthz").json()

    def is_protected(self):
        health = self.health()
        return health["role"] == "active" and health.get("replica") in ["in-sync", "waiting"]

    def voters(self):
        logged = re.findall(r"these brokers vote.*decides: ([^\[\n]*)", self.log_text())
        return {address for last in logged[-1:] for address in last.strip().split(", ")}

    def hosts(self, other):
        """Whether it has taken on the backup of `other`, and has not released it since."""
        events = re.findall(rf"(Hosting|Released) the colocated backup .* {other.address},", self.log_text())
        return events[-1:] == ["Hosting"]


@pytest.fixture
def create(hind):
    """A function that creates one node for each content of `<colocated>`, and starts none."""
    with ExitStack() as stack:
        def create_nodes(kind, contents, *edits):
            offsets = sorted(free_offsets(2 * len(contents)))
            own, nodes = offsets[:len(contents)], []
            for offset, backup_offset, content in zip(own, offsets[len(contents):], contents, strict=True):
                others = ",".join(f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + other}" for other in own if other != offset)
                flags = ["--clustered", "--no-autotune", "--max-hops", "1", "--static-cluster", others,
                         "--cluster-user", "cluster", "--cluster-password", "cluster-secret"]
                policy = (f"<ha-policy><{kind}><colocated><backup-port-offset>{backup_offset - offset}</backup-port-offset>"
                          f"<backup-request-retry-interval>1000</backup-request-retry-interval>{content}</colocated></{kind}></ha-policy>")
                configure = changes(lambda xml, policy=policy: xml.replace("<acceptors>", f"{policy}<acceptors>", 1),
                                    core_settings(journal_file_size="1M"), *edits)
                node = Node(hind, flags, offset=offset, configure=configure)
                stack.callback(node.__exit__, AssertionError, None, None)
                node.backup_offset = backup_offset
                node.create()
                node.log.touch()
                nodes.append(node)
            return nodes
        yield create_nodes


def launch(*nodes):
    for node in nodes:
        node.launch()


def host_of(node, nodes):
    """Waits until exactly one running node hosts the backup of `node`, and that backup can take over."""
    def host():
        hosts = [it for it in nodes if it.runs() and it.hosts(node)]
        return hosts[0] if len(hosts) == 1 and node.is_protected() else None
    return wait(host, f"one backup of {node.address}")


def wait_for_ring(nodes):
    """Every node has a backup. That holds only for the moment while a backup moves, so each must also host one."""
    wait(lambda: {host_of(node, nodes) for node in nodes} == set(nodes), "each node hosts one backup")


def connect(port):
    """A STOMP client, as soon as a broker serves at this port."""
    def attempt():
        try:
            socket.create_connection(("127.0.0.1", port), 1).close()
            return Client(port)
        except Exception:  # noqa: BLE001 - stomp.py has several for a broker that is passive
            return None
    return wait(attempt, f"a broker serves at {port}")


def send(port, queue, count=50):
    bodies = [f"{queue} {number}" for number in range(count)] + ["large".ljust(200_000, ".")]
    with connect(port) as client:
        for body in bodies:
            client.send(queue, body, persistent="true")
    return bodies


def receive(port, queue, count):
    with connect(port) as client:
        client.subscribe(queue)
        frames = []
        for _ in range(count):
            frames.append(client.message(SECONDS))
            client.settle(frames[-1])
    return [text(frame) for frame in frames]


class CoreLoad:
    """Artemis's JMS client, which knows one node at first. Its connections spread over the cluster."""

    def __init__(self, stack, node, folder):
        self.ledger = Ledger([folder / "records"])
        url = f"tcp://{node.address}?ha=true&reconnectAttempts=-1&retryInterval=200&callTimeout=5000"
        command = [*JAVA, "-Xmx96m", "-cp", CORE.class_path(), "hind.interop.Load", url, folder / "records", "25", "core"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, preexec_fn=die_with_parent)
        stack.callback(self.process.kill)

    def wait_until_served(self):
        since = time.monotonic()

        def is_served():
            assert self.process.poll() is None, "the client has ended"
            return all(self.ledger.read().answers_since(stream, since) >= 5 for stream in ["core.flow", "core.hold"])
        wait(is_served, "answers to the Core client")

    def finish(self):
        self.process.communicate(b"\n", timeout=2 * SECONDS)
        ledger = self.ledger.read()
        print(f"Core: {ledger.acknowledged()} acknowledged, {ledger.twice()} delivered again")
        assert (ledger.lost(), self.process.returncode) == ({}, 0)


@pytest.mark.needs("mvn", "java")
@pytest.mark.parametrize(("kind", "scales_down"), [
    pytest.param(kind, scales_down, marks=pytest.mark.step(f"{kind}{name}"), id=f"{kind}{name}")
    for kind in KINDS for scales_down, name in [(False, ""), (True, "-scale-down")]])
def test_three_nodes_lose_nothing_with_any_one_of_them(create, tmp_path, kind, scales_down):
    content = REQUESTS + ("<backup><scale-down/></backup>" if scales_down else "")
    nodes = create(kind, [content] * 3, address_setting("core.*", redistribution_delay=0))
    launch(*nodes)
    wait_for_ring(nodes)
    if kind == "replication":
        processes = {node.address for node in nodes}
        wait(lambda: all(node.voters() == processes for node in nodes), "one vote for each process")
    with ExitStack() as stack:
        load = CoreLoad(stack, nodes[0], tmp_path)
        for number, lost in enumerate(nodes):
            load.wait_until_served()
            wait_for_ring(nodes)
            host = host_of(lost, nodes)
            before = send(lost.port("stomp"), f"before-{number}")
            lost.kill9()
            port = host.port("stomp") if scales_down else host.backup_port("stomp")
            assert receive(port, f"before-{number}", len(before)) == before
            load.wait_until_served()
            meanwhile = send(port, f"meanwhile-{number}")
            if scales_down:
                wait(lambda host=host: host.says(SCALED_DOWN), "the end of the scale-down")
                assert socket.socket().connect_ex(("127.0.0.1", host.backup_port("core"))), "the backup has no acceptors"
            lost.launch()
            assert host_of(lost, nodes) is host
            assert receive(port if scales_down else lost.port("stomp"), f"meanwhile-{number}", len(meanwhile)) == meanwhile
        load.wait_until_served()
        load.finish()


@pytest.mark.step("places")
@pytest.mark.parametrize("kind", KINDS)
def test_a_late_third_node_gets_a_place_from_two_that_host_each_other(create, kind):
    nodes = create(kind, [REQUESTS] * 3)
    launch(*nodes[:2])
    wait_for_ring(nodes[:2])
    sent = {node: send(node.port("stomp"), f"of-{node.offset}", 5) for node in nodes[:2]}
    nodes[2].launch()
    wait_for_ring(nodes)
    moved = next(node for node in nodes[:2] if nodes[2].hosts(node))
    # The place that was freed has new directories: the former ones have another node's data.
    assert host_of(nodes[2], nodes).says("Hosting the colocated backup colocated_backup_11")
    moved.kill9()
    assert receive(nodes[2].backup_port("stomp"), f"of-{moved.offset}", 6) == sent[moved]


@pytest.mark.step("restarts")
@pytest.mark.parametrize("kind", KINDS)
def test_a_primary_fails_back_after_its_host_has_restarted_too(create, kind):
    primary, host = nodes = create(kind, [REQUESTS, ""], core_settings(configuration_file_refresh_period=100))
    launch(*nodes)
    assert host_of(primary, nodes) is host
    assert (host.instance / "data" / "journalcolocated_backup_01").is_dir()
    sent = send(primary.port("stomp"), "kept", 5)
    primary.kill9()
    sent += send(host.backup_port("stomp"), "kept", 5)
    assert re.search(rf"Server is now active.*{re.escape(HOSTED)}", host.log_text())
    xml = host.instance / "etc" / "broker.xml"
    xml.write_text(xml.read_text().replace("<addresses>", '<addresses><address name="reloaded"><anycast/></address>', 1))
    wait(lambda: re.search(rf"reloaded.*{re.escape(HOSTED)}", host.log_text()), "the hosted backup follows a reload")
    host.kill9()
    # A replicated primary lacks messages now, and must wait for the backup.
    primary.launch()
    wait(lambda: primary.says("waiting for the other broker" if kind == "replication" else "AMQ221007"), "the primary's start")
    host.launch()
    assert host_of(primary, nodes) is host
    assert receive(primary.port("stomp"), "kept", len(sent)) == sent
    assert host.stop() == 0
    assert re.search(rf"AMQ221002.*{re.escape(HOSTED)}", host.log_text(host.log_start))


@pytest.mark.step("places")
@pytest.mark.parametrize("kind", KINDS)
def test_a_primary_whose_host_is_gone_asks_another_and_the_former_one_is_released(create, kind):
    primary, *_ = nodes = create(kind, [REQUESTS, "", ""])
    launch(*nodes)
    first = host_of(primary, nodes)
    sent = send(primary.port("stomp"), "kept", 5)
    first.kill9()
    second = host_of(primary, nodes)
    first.launch()
    wait(lambda: first.says("Released the colocated backup"), "the release")
    assert host_of(primary, nodes) is second
    if kind == "replication":
        wait(lambda: len(primary.voters()) == 3 and primary.is_protected(), "three voters")
    primary.kill9()
    assert receive(second.backup_port("stomp"), "kept", len(sent)) == sent


@pytest.mark.step("full stop")
@pytest.mark.parametrize("kind", KINDS)
def test_nodes_with_closed_ports_keep_their_hosts_over_a_full_stop(create, kind):
    nodes = create(kind, [REQUESTS] * 3, acceptor_parameters("artemis", whilePassive="closed"))
    launch(*nodes)
    wait_for_ring(nodes)
    hosts = [host_of(node, nodes) for node in nodes]
    sent = [send(node.port("stomp"), f"of-{node.offset}", 5) for node in nodes]
    assert [node.stop() for node in nodes] == [0, 0, 0]
    launch(*nodes)
    assert [host_of(node, nodes) for node in nodes] == hosts
    nodes[0].kill9()
    ports = [hosts[0].backup_port("stomp"), *(node.port("stomp") for node in nodes[1:])]
    assert [receive(port, f"of-{node.offset}", 6) for port, node in zip(ports, nodes, strict=True)] == sent


@pytest.mark.step("restarts")
def test_nodes_with_min_in_sync_2_ask_for_the_backups_that_they_wait_for(create):
    setting = "<min-in-sync>2</min-in-sync>"
    nodes = create("replication", [f"{REQUESTS}<primary>{setting}</primary><backup>{setting}</backup>"] * 2)
    launch(*nodes)
    wait_for_ring(nodes)


def test_a_primary_that_has_lost_its_disk_gets_its_messages_back(create):
    primary, host = nodes = create("replication", [REQUESTS, ""])
    launch(*nodes)
    host_of(primary, nodes)
    sent = send(primary.port("stomp"), "kept", 5)
    primary.kill9()
    connect(host.backup_port("stomp")).close()
    shutil.rmtree(primary.instance / "data")
    primary.launch()
    host_of(primary, nodes)
    assert receive(primary.port("stomp"), "kept", len(sent)) == sent


@pytest.mark.step("restarts")
def test_the_log_gives_each_members_reason_for_hosting_no_backup(create):
    retries = "<backup-request-retries>15</backup-request-retries>"
    primary, full, foreign, blocked = nodes = create("replication", [
        REQUESTS + retries, "<max-backups>0</max-backups>", "<backup><group-name>other</group-name></backup>", ""])
    with socket.create_server(("127.0.0.1", blocked.backup_port("core"))):
        launch(*nodes)
        wait(lambda: primary.says(REQUESTS_ENDED), "the last request")
    last = next(line for line in primary.log_text().splitlines() if REQUESTS_ENDED in line)
    assert f"{full.address}: it hosts 0 backups, which is its max-backups" in last
    assert f'{foreign.address}: its backups have the group-name "other"' in last
    assert f"{blocked.address}: the backup's port {blocked.backup_port('core')} is in use" in last
    assert primary.says(NO_HOST)


@pytest.mark.step("places")
def test_a_backup_that_fails_leaves_its_host_running_and_is_replaced(create):
    primary, *_ = nodes = create("replication", [REQUESTS, "", ""])
    launch(*nodes)
    first = host_of(primary, nodes)
    first.kill9()
    paging = first.instance / "data" / "pagingcolocated_backup_01"
    paging.rename(paging.with_name("aside"))
    paging.touch()
    first.launch()
    wait(lambda: first.says(BACKUP_FAILED), "the backup's failure")
    wait(lambda: first.says("Released the colocated backup"), "the release")
    assert host_of(primary, nodes) is not first
    assert first.health()["role"] == "active"
