# SPDX-License-Identifier: Apache-2.0
"""Peers and arbiters behind a slow or dead name server, and discovery by host name.

Each broker has a mount namespace with its own /etc/resolv.conf.
"""

import ctypes
import os
import random
import re
import shutil
import socket
import socketserver
import subprocess
import threading
import time

import pytest

from arbiters.services import Locked, locked, manager, run_etcd
from ha.arbiter import MEMBER
from support.broker import ACTIVE, Broker, Standby, core_settings, free_offset, wait_until
from support.raw_stomp import RawStomp
from support.servers import Server, free_port

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "true"], check=False).returncode != 0,
                                reason="this user may not make mount namespaces")

SECONDS = 60
CLONE_NEWNS, MS_BIND, MS_REC, MS_PRIVATE = 0x20000, 0x1000, 0x4000, 0x40000


class Query(socketserver.BaseRequestHandler):
    """Answers every A query with the server's addresses, after its delay."""

    def handle(self):
        query, channel = self.request
        time.sleep(self.server.delay)
        if not self.server.is_dead:
            question = query[12:query.index(0, 12) + 5]
            addresses = self.server.addresses if question[-4:-2] == b"\0\1" else []
            header = query[:2] + b"\x81\x80\0\1" + len(addresses).to_bytes(2, "big") + bytes(4)
            records = b"".join(b"\xc0\x0c\0\1\0\1\0\0\0\0\0\4" + socket.inet_aton(address) for address in addresses)
            channel.sendto(header + question + records, self.client_address)


class NameServer(socketserver.ThreadingUDPServer):
    is_dead = False
    delay = 0.8  # longer than any time limit of a connection
    addresses = ("127.0.0.1",)

    def __init__(self, home):
        self.host = f"127.53.{random.randrange(256)}.{random.randrange(1, 255)}"
        super().__init__((self.host, 53), Query)
        self.settings = home / "resolv.conf"
        self.settings.write_text(f"nameserver {self.host}\n", encoding="utf-8")

    def use(self):
        """Runs in a broker's process before the program."""
        libc = ctypes.CDLL(None)
        assert libc.unshare(CLONE_NEWNS) == 0
        assert libc.mount(None, b"/", None, MS_REC | MS_PRIVATE, None) == 0
        assert libc.mount(bytes(self.settings), b"/etc/resolv.conf", None, MS_BIND, None) == 0


@pytest.fixture
def names(tmp_path):
    with NameServer(tmp_path) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def start_pair(start_broker, names):
    """A function that starts a pair whose connectors have host names. `witness` is a `host:port`."""

    def start(witness=None):
        def configure(xml):
            xml = re.sub(r"(<connector [^>]*>\s*tcp://)127.0.0.1:(\d+)", r"\1broker-\2.test:\2", xml)
            if witness:
                xml = xml.replace("<connectors>", f'<connectors><connector name="witness">tcp://{witness}</connector>', 1)
                xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", xml)
                xml = re.sub("<(primary|backup)>", r"\g<0><witness>witness</witness>", xml)
            return xml

        def one(kind, offset, other, *role):
            flags = ["--replicated", *role, *MEMBER, "--static-cluster", f"tcp://127.0.0.1:{61616 + other}"]
            return start_broker(kind, create_flags=flags, offset=offset, configure=configure, in_child=names.use)

        first, second = free_offset(), free_offset()
        return one(Broker, first, second), one(Standby, second, first, "--backup")

    return start


def assert_fails_over_without_names(names, primary, backup):
    wait_until(lambda: "AMQ221031" in backup.log_text(), SECONDS, "the backup's announcement")
    names.is_dead = True
    primary.kill9()
    wait_until(lambda: ACTIVE in backup.log_text(), SECONDS, "the failover")


def test_a_pair_forms_behind_a_slow_name_server_and_fails_over_when_it_is_dead(names, start_pair):
    # No broker listens at the second address, so its refusals are no proof of death.
    names.addresses = ("127.0.0.1", "127.0.0.9")
    primary, backup = start_pair()
    warning = f"name servers in /etc/resolv.conf: {names.host}"
    wait_until(lambda: warning in primary.log_text() and warning in backup.log_text(), SECONDS, "both brokers' warning")
    assert_fails_over_without_names(names, primary, backup)


def test_a_witness_is_reached_at_its_second_address_and_without_the_name_server(hind, names, start_pair, tmp_path):
    names.addresses = ("127.0.0.1", "127.0.0.200")
    port = free_port()
    # A listener with a full backlog drops further connection requests.
    with (socket.create_server(("127.0.0.1", port), backlog=0), socket.create_connection(("127.0.0.1", port)),
          Server(tmp_path / "witness.log", [hind, "witness", "--listen", f"127.0.0.200:{port}", "--data", tmp_path / "witness", *MEMBER])):
        assert_fails_over_without_names(names, *start_pair(witness=f"witness.test:{port}"))


@pytest.mark.skipif(not shutil.which("etcd"), reason="etcd is not installed")
def test_etcd_is_reached_behind_a_slow_name_server(names, start_broker, tmp_path):
    with run_etcd(tmp_path) as etcd:
        broker = start_broker(Locked, configure=locked(manager("etcd", endpoints=f"etcd.test:{etcd.port}")), in_child=names.use)
        wait_until(lambda: broker.accepts("stomp"), SECONDS, "the lock")


@pytest.fixture
def start_discovered(start_broker, names):
    """A function that starts a broker on a loopback address of its own. All use one port, and find each other by one host name."""
    names.delay = 0
    offset = free_offset()

    def start(host, *flags, kind=Broker, second_host=None, announced=None, change=lambda xml: xml):
        def configure(xml):
            xml = re.sub('<connector name="node0">.*?</connector>', "", xml.replace("127.0.0.1", host))
            xml = re.sub("<static-connectors>.*?</static-connectors>", '<discovery-group-ref discovery-group-name="all"/>', xml, flags=re.DOTALL)
            group = '<discovery-group name="all"><dns-name>brokers.test</dns-name><dns-refresh-period>200</dns-refresh-period></discovery-group>'
            xml = xml.replace("<cluster-connections>", f"<discovery-groups>{group}</discovery-groups><cluster-connections>")
            if second_host:
                xml = xml.replace("</acceptors>", f'<acceptor name="second">tcp://{second_host}:{61616 + offset}</acceptor></acceptors>')
            if announced:
                xml = xml.replace(f'<connector name="artemis">tcp://{host}', f'<connector name="artemis">tcp://{announced}')
            return change(xml)

        flags = [*flags, "--no-web", *MEMBER, "--static-cluster", "tcp://127.0.0.1:1"]
        return start_broker(type("OnHost", (kind,), {"host": host}), create_flags=flags, offset=offset, configure=configure, in_child=names.use)

    return start


def assert_knows(hind, broker, count):
    words = [hind, "check", "node", "--peers", str(count), "--url", f"tcp://{broker.host}:{broker.port('core')}"]
    wait_until(lambda: subprocess.run(words, capture_output=True, timeout=SECONDS, check=False).returncode == 0, SECONDS, f"{count} brokers", pause=0.1)


def test_a_pair_and_a_later_node_find_each_other_by_one_host_name(hind, names, start_discovered):
    # The primary is listed under two addresses, and every broker finds its own.
    names.addresses = ("127.0.0.11", "127.0.0.12", "127.0.0.13")
    primary = start_discovered("127.0.0.11", "--replicated", second_host="127.0.0.13")
    backup = start_discovered("127.0.0.12", "--replicated", "--backup", kind=Standby)
    single = start_discovered("127.0.0.1", "--clustered", announced="localhost")
    names.addresses += ("127.0.0.1",)
    assert_knows(hind, primary, 3)
    assert_knows(hind, single, 3)
    wait_until(lambda: "AMQ221031" in backup.log_text(), SECONDS, "the backup's announcement")
    assert backup.log_text().count("Replication started") <= 2, "the second address replaces the link at most once"
    assert "this broker's id" not in backup.log_text()
    assert f"to 127.0.0.1:{single.port('core')} is established" not in single.log_text()
    primary.kill9()
    wait_until(lambda: f"to 127.0.0.12:{backup.port('core')} is established" in single.log_text(), SECONDS, "the link to the backup")


def test_a_backup_binds_its_host_name_at_a_failover_without_the_name_server(names, start_broker):
    names.delay = 0

    def one(kind, offset, other, *role):
        flags = ["--replicated", *role, *MEMBER, "--static-cluster", f"tcp://127.0.0.1:{61616 + other}"]
        return start_broker(kind, create_flags=flags, offset=offset, in_child=names.use,
                            configure=lambda xml: xml.replace('"stomp">tcp://127.0.0.1', '"stomp">tcp://broker.test'))

    first, second = free_offset(), free_offset()
    primary, backup = one(Broker, first, second), one(Standby, second, first, "--backup")
    assert not backup.accepts("stomp")
    assert_fails_over_without_names(names, primary, backup)
    assert backup.accepts("stomp")


def test_a_network_check_whose_name_hangs_holds_one_thread_and_delays_no_login(names, start_broker):
    names.is_dead = True
    with names.settings.open("a", encoding="utf-8") as settings:
        settings.write("options timeout:30 attempts:5\n")
    # For `https`, a connection is enough, so the second URL keeps the broker running.
    with socket.create_server(("127.0.0.1", 0), backlog=4096) as server:
        port = server.getsockname()[1]
        check = core_settings(network_check_period=100, network_check_list="gateway.test",
                              network_check_URL_list=f"http://gateway.test:{port},https://127.0.0.1:{port}")
        broker = start_broker(configure=check, in_child=names.use)
        wait_until(lambda: 'HIND1008: No answer from the lookup of the host name "gateway.test"' in broker.log_text(), SECONDS, "the report")
        assert len(os.listdir(f"/proc/{broker.process.pid}/task")) < 40
        with RawStomp(broker.port("stomp")) as client:
            client.connect()
        assert broker.stop() == 0
