# SPDX-License-Identifier: Apache-2.0
"""Who gets the cluster password: Hinds prove it to each other, and a host that only a broadcast names gets it only if that is allowed."""

import re
import socket
import struct
import threading
from contextlib import suppress

import pytest

from sites.linked import Site, addresses
from support.broker import Broker, changes, free_offsets, wait_until
from support.raw_core import FRAME_HEAD, java_string
from support.replicated_pair import use_program, wait_for_log

pytestmark = pytest.mark.hind_only

SECRET, GROUP = "cluster-secret", "231.7.7.7"
CLUSTERED = ["--clustered", "--no-autotune", "--cluster-user", "cluster", "--cluster-password", SECRET, "--max-hops", "1"]
FACTORY = "org.apache.activemq.artemis.core.remoting.impl.netty.NettyConnectorFactory"
SENT, WITHHELD = "HIND5108", "HIND5109"
SETTING = "<cluster-password-sent-to>configured</cluster-password-sent-to>"


def on_loopback(port):
    """A change of broker.xml: broadcasts stay on loopback, and are frequent."""
    def change(xml):
        xml = xml.replace("<group-address>", "<local-bind-address>127.0.0.1</local-bind-address><group-address>")
        return xml.replace("<group-port>9876", f"<group-port>{port}").replace("<broadcast-period>5000", "<broadcast-period>100")
    return change


def as_before(xml):
    """A change of broker.xml: what an earlier release has written."""
    assert SETTING in xml
    return xml.replace(SETTING, "")


class Impostor:
    """Announces itself as a node, answers like a broker that knows no proof, and keeps what it is sent."""

    def __init__(self, group_port):
        self.listener, self.received, self.ended = socket.create_server(("127.0.0.1", 0)), bytearray(), threading.Event()
        parameters = {"host": "127.0.0.1", "port": str(self.listener.getsockname()[1])}
        connector = java_string("c") + java_string(FACTORY) + struct.pack(">i", 2) + b"".join(java_string(k) + b"\3" + java_string(v) for k, v in parameters.items())
        self.announcement = java_string("11111111-2222-3333-4444-555555555555") + java_string("run") + struct.pack(">i", 1) + connector
        self.threads = [threading.Thread(target=self.announce, args=[group_port]), threading.Thread(target=self.accept)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.ended.set()
        self.listener.shutdown(socket.SHUT_RDWR)
        for thread in self.threads:
            thread.join()
        self.listener.close()

    def announce(self, port):
        with socket.socket(type=socket.SOCK_DGRAM) as sender:
            sender.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, socket.inet_aton("127.0.0.1"))
            while not self.ended.wait(0.1):
                sender.sendto(self.announcement, (GROUP, port))

    def accept(self):
        with suppress(OSError):
            while True:
                threading.Thread(target=self.listen, args=[self.listener.accept()[0]], daemon=True).start()

    def listen(self, peer):
        with peer, suppress(OSError):
            peer.sendall(FRAME_HEAD.pack(17, 10, 0) + struct.pack(">q", 60_000))
            while data := peer.recv(4096):
                self.received += data

    def has_password(self):
        return SECRET.encode() in self.received


def test_a_new_instance_withholds_it_from_a_broadcaster_and_an_old_one_warns(start_broker):
    port = 61616 + free_offsets(1)[0]
    with Impostor(port) as impostor:
        new = start_broker(create_flags=CLUSTERED, configure=on_loopback(port))
        wait_for_log(new, 0, WITHHELD)
        assert new.stop() == 0 and impostor.received and not impostor.has_password()
        old = start_broker(create_flags=CLUSTERED, configure=changes(on_loopback(port), as_before))
        wait_for_log(old, 0, SENT)
        wait_until(impostor.has_password, what="the password's arrival")


def test_a_variable_turns_discovery_off(start_broker, monkeypatch):
    port = 61616 + free_offsets(1)[0]
    with Impostor(port):
        with monkeypatch.context() as environment:
            environment.setenv("ARTEMIS_DISCOVERY_ENABLED", "false")
            off = start_broker(create_flags=CLUSTERED, configure=on_loopback(port))
        wait_for_log(start_broker(create_flags=CLUSTERED, configure=on_loopback(port)), 0, WITHHELD)
    assert "artemis.discovery.enabled is false" in off.log_text() and WITHHELD not in off.log_text()


def assert_balanced(one, other):
    for source, target, queue in [(one, other, "there"), (other, one, "back")]:
        with Site(target).consumer(queue) as consumer:
            Site(source).send(queue, "balanced")
            assert consumer.message(60).body == b"balanced"


def redistributing(xml):
    return re.sub('<address-setting match="#">', r"\g<0><redistribution-delay>0</redistribution-delay>", addresses("there back")(xml))


def test_hinds_that_may_send_it_to_nobody_form_a_cluster(start_broker):
    configure = changes(on_loopback(61616 + free_offsets(1)[0]), redistributing, lambda xml: xml.replace(">configured<", ">none<"))
    nodes = [start_broker(create_flags=CLUSTERED, configure=configure, anonymous=False) for _ in range(2)]
    assert_balanced(*nodes)
    assert not [it for it in nodes if WITHHELD in it.log_text()]


@pytest.mark.given("--previous-hind")
@pytest.mark.previous_level(3)
def test_an_upgraded_node_goes_on_with_a_discovered_node_of_0_3_and_warns(request, hind):
    previous = request.config.getoption("--previous-hind")
    configure = changes(on_loopback(61616 + free_offsets(1)[0]), redistributing)
    with Broker(previous, CLUSTERED, configure=configure, anonymous=False) as stays, \
            Broker(previous, CLUSTERED, configure=configure, anonymous=False) as upgraded:
        assert upgraded.stop() == 0
        use_program(upgraded, hind)
        upgraded.start()
        assert_balanced(stays, upgraded)
        assert upgraded.log_text().count(SENT) == 1
