# SPDX-License-Identifier: Apache-2.0
"""A broker.xml that Artemis 2.44's `create` wrote starts unchanged, and one with a setting that must not be ignored does not."""

import re
import subprocess

import pytest

from support.broker import DEFAULT_PORTS, can_bind, free_offset
from support.paths import REPOSITORY
from support.stomp_py import Client, text

RECORDED = REPOSITORY / "config" / "tests" / "data" / "created" / "default.xml"


def shifted(xml, offset):
    for port in DEFAULT_PORTS.values():
        xml = re.sub(rf"(tcp://[^:<]+):{port}\b", rf"\g<1>:{port + offset}", xml)
    return xml


@pytest.mark.hind_only
def test_an_unsupported_setting_that_would_be_missed_stops_the_start_and_its_line_is_named(broker):
    broker.stop()
    target = broker.instance / "etc" / "broker.xml"
    xml = target.read_text(encoding="utf-8").splitlines()
    before = next(number for number, line in enumerate(xml) if "<paging-directory>" in line)
    xml.insert(before, "      <remoting-incoming-interceptors><class-name>a.Check</class-name></remoting-incoming-interceptors>")
    target.write_text("\n".join(xml), encoding="utf-8")
    ended = subprocess.run([broker.instance / "bin" / "artemis", "run"], capture_output=True, text=True, timeout=30, check=False)
    said = ended.stdout + ended.stderr
    assert ended.returncode == 1, said
    assert re.search(rf"broker\.xml:{before + 1}\b.*remoting-incoming-interceptors.*refusing to start", said), said


@pytest.mark.fixed_ports
def test_the_default_file_starts_and_serves_stomp(start_broker, setting):
    """It binds Artemis's default ports. If one of them is taken, the ports alone are shifted. `--set xml=FILE` tries another file."""
    recorded = setting("xml", RECORDED).read_text(encoding="utf-8")
    offset = 0 if all(map(can_bind, DEFAULT_PORTS.values())) else free_offset()
    broker = start_broker(offset=offset, configure=lambda _: shifted(recorded, offset))
    for name in DEFAULT_PORTS:
        assert re.search(rf"AMQ221020.*:{broker.port(name)}\b", broker.log_text()), f"no line says that the acceptor of {name} listens"
    with Client(broker.port("stomp")) as client:
        client.subscribe("artemis.config")
        client.send("artemis.config", "served", persistent="true")
        frame = client.message()
        assert text(frame) == "served"
        client.settle(frame)
    broker.assert_alive()
