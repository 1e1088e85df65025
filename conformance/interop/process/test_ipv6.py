# SPDX-License-Identifier: Apache-2.0
"""A listener on 0.0.0.0 takes IPv6 clients too, as Artemis's does."""

import re
import socket
import subprocess

import pytest

from support.broker import DEFAULT_PORTS, PASSWORD, USER, Broker, free_offset, wait_until
from support.raw_stomp import RawStomp
from support.servers import free_port


class Everywhere(Broker):
    create_host = "0.0.0.0"

    def __init__(self, program, **options):
        super().__init__(program, ["--http-host", "0.0.0.0", "--no-autotune"], **options)


def accepts(host, port):
    try:
        socket.create_connection((host, port), timeout=10).close()
    except ConnectionRefusedError:
        return False
    return True


def open_ports(broker, host):
    broker.wait_for_web()
    return [accepts(host, port) for port in [*map(broker.port, DEFAULT_PORTS), broker.web_port]]


def test_every_port_takes_both_families(start_broker):
    broker = start_broker(Everywhere)
    assert open_ports(broker, "127.0.0.1") == open_ports(broker, "::1") == [True] * 6


@pytest.mark.hind_only
def test_management_shows_an_ipv4_client_with_its_ipv4_address(start_broker, hind):
    broker = start_broker(Everywhere)
    with RawStomp(broker.port("stomp")) as four, RawStomp(broker.port("stomp"), host="::1") as six:
        four.connect()
        six.connect()
        command = [hind, "manage", "broker", "listRemoteAddresses", "--url", f"tcp://[::1]:{broker.port('core')}"]
        shown = subprocess.check_output([*command, "--user", USER, "--password", PASSWORD], text=True)
    assert re.search(r'["/]127\.0\.0\.1:\d+', shown) and "ffff" not in shown, shown


def test_javas_preference_for_ipv4_keeps_ipv6_closed(start_broker, monkeypatch):
    monkeypatch.setenv("JAVA_ARGS_APPEND", "-Djava.net.preferIPv4Stack=true")
    broker = start_broker(Everywhere)
    assert (open_ports(broker, "127.0.0.1"), open_ports(broker, "::1")) == ([True] * 6, [False] * 6)


@pytest.mark.hind_only
def test_a_port_that_another_program_has_for_ipv6_serves_ipv4_with_a_warning(start_broker):
    offset = free_offset()
    port = DEFAULT_PORTS["stomp"] + offset
    with socket.create_server(("::1", port), family=socket.AF_INET6):
        broker = start_broker(Everywhere, offset=offset)
        with RawStomp(port) as client:
            client.connect()
    assert re.findall(r"HIND2020\D+IPv6 port (\d+)", broker.log_text()) == [str(port)]


@pytest.mark.hind_only
def test_a_witness_takes_both_families(hind, tmp_path):
    port = free_port()
    command = [hind, "witness", "--listen", f"0.0.0.0:{port}", "--data", tmp_path, "--cluster-user", "pair", "--cluster-password", "secret"]
    with subprocess.Popen(command) as witness:
        try:
            wait_until(lambda: accepts("127.0.0.1", port), 60, "the witness")
            assert accepts("::1", port)
        finally:
            witness.kill()
