# SPDX-License-Identifier: Apache-2.0
"""The examples of the README and of docs/getting-started work as typed, against the instance that `hind` makes without arguments."""

import json
import re
import subprocess
import sys
import time
from contextlib import closing
from urllib.request import ProxyHandler, Request, build_opener

import pytest

from support.broker import ACTIVE, DEFAULT_PORTS, WEB_STARTED, basic, die_with_parent, ports_at, wait_until
from support.manual import Terminal, examples, require_free
from support.raw_stomp import RawStomp

pytestmark = pytest.mark.fixed_ports


@pytest.fixture
def typed(hind, tmp_path):
    with closing(Terminal(hind, tmp_path)) as terminal:
        yield terminal.run


@pytest.fixture
def default_instance(hind, tmp_path):
    """Runs `hind` without arguments, and returns the path of its output."""
    require_free(ports_at(0))
    log = tmp_path / "hind.log"
    with log.open("wb") as file:
        process = subprocess.Popen([hind], cwd=tmp_path, stdin=subprocess.DEVNULL, stdout=file, stderr=file, preexec_fn=die_with_parent)
    try:
        wait_until(lambda: ACTIVE in log.read_text(encoding="utf-8"), 30, "the start")
        yield log
    finally:
        process.kill()
        process.wait()


def assert_no_notes(log):
    assert ACTIVE in log
    assert not re.search(r"no effect|no meaning|not built|not supported|WARN|ERROR", log), log


def test_the_default_instance_starts_without_notes(default_instance):
    assert_no_notes(default_instance.read_text(encoding="utf-8"))


def test_the_default_instance_prints_a_login_that_works(default_instance):
    wait_until(lambda: WEB_STARTED in default_instance.read_text(encoding="utf-8"))
    url, user, password = re.search(r"Console: (\S+) \(user (\w+), password (\w+)\)", default_instance.read_text(encoding="utf-8")).groups()
    request = Request(f"{url}/jolokia/version", headers={"Authorization": basic(user, password), "Origin": "http://localhost"})
    with build_opener(ProxyHandler({})).open(request, timeout=10) as response:
        assert json.load(response)["status"] == 200


def test_a_created_instance_starts_without_notes(broker):
    assert_no_notes(broker.log_text())


@pytest.mark.usefixtures("default_instance")
def test_the_first_message_arrives(typed):
    output = typed(examples("README.md", "## A first message", "sh"))
    assert re.search(r"\|orders +\|orders +\| *0 *\| *1 *\|", output), output
    assert "Hello" in output and "Consumed: 1 messages" in output, output


def test_the_backup_of_the_pair_delivers_what_the_primary_took(typed):
    require_free([*ports_at(100), *ports_at(200), 7000])
    output = typed(examples("README.md", "## A replicated pair", "sh"))
    assert "Consumed: 10 messages" in output and "add a <witness>" not in output, output


def test_the_first_cluster_forwards_messages_except_those_of_a_stopped_node(typed):
    require_free([*ports_at(100), *ports_at(200), *ports_at(300)])
    headings = ["## Start three nodes", "## Send here, receive there", "## Stop a node"]
    output = typed("".join(examples("docs/getting-started/first-cluster.md", heading, "sh") for heading in headings))
    assert re.findall(r"Consumed: (\d+) messages\n.*finished", output) == ["10", "0", "5"], output


@pytest.mark.usefixtures("default_instance")
def test_the_concepts_page_routes_its_messages(typed):
    page = "docs/getting-started/concepts.md"
    output = typed(examples(page, "## Anycast and multicast", "sh"))
    assert "Consumed: 2 messages" in output, output
    counts = dict(re.findall(r"^\|(\w+) *\|\w+ *\| *0 *\| *(\d+) *\|", typed("hind queue stat"), re.MULTILINE))
    assert counts == {"DLQ": "0", "ExpiryQueue": "0", "audit": "2", "billing": "0", "orders": "3"}


@pytest.mark.usefixtures("default_instance")
def test_a_connect_frame_may_take_longer_than_the_usual_handshake_timeout():
    with RawStomp(DEFAULT_PORTS["stomp"]) as client:
        client.send("CONNECT\r\n")
        time.sleep(11)  # The delay is what is tested: other acceptors close the connection after 10 s.
        client.send("accept-version:1.2\r\nhost:localhost\r\n\r\n\0")
        client.expect("CONNECTED", version="1.2")


@pytest.mark.usefixtures("default_instance")
def test_the_stomp_example_sends_its_message(typed):
    typed(examples("docs/getting-started/clients.md", "## STOMP", "python"), (sys.executable, "-c"))
    with RawStomp(DEFAULT_PORTS["stomp"]) as client:
        client.connect()
        client.send("SUBSCRIBE\nid:1\ndestination:orders\nsubscription-type:ANYCAST\n\n\0")
        assert client.expect("MESSAGE")[2] == b"Hello"


@pytest.mark.usefixtures("default_instance")
def test_the_amqp_example_prints_its_message(typed):
    assert typed(examples("docs/getting-started/clients.md", "## AMQP", "python"), (sys.executable, "-c")) == "Hello\n"


@pytest.mark.needs("mosquitto_pub")
@pytest.mark.usefixtures("default_instance")
def test_the_mqtt_example_prints_its_message(typed):
    assert typed(examples("docs/getting-started/clients.md", "## MQTT", "sh")) == "21.5\n"
