# SPDX-License-Identifier: Apache-2.0
"""The blocks of commands in the guides and the reference work when they run as scripts. Other hosts become loopback addresses."""

import re
from contextlib import closing

import pytest

from support.broker import ACTIVE, WEB_STARTED, can_bind, ports_at, wait_until
from support.manual import Terminal, blocks, examples, filled, require_free

pytestmark = pytest.mark.fixed_ports

SEND = "hind producer --destination queue://orders --message-count 5"
STOP = "INSTANCE/bin/artemis-service stop"


@pytest.fixture
def terminal(hind, tmp_path):
    require_free(ports_at(0))
    with closing(Terminal(hind, tmp_path)) as opened:
        yield opened
    wait_until(lambda: all(map(can_bind, ports_at(0))), what="the release of the ports")


@pytest.fixture
def service(terminal):
    """A terminal whose folder has the running instance `INSTANCE`, with five messages in `orders`."""
    terminal.run("hind create INSTANCE --silent --no-autotune --host 127.0.0.1 --name 0.0.0.0; INSTANCE/bin/artemis-service start")
    terminal.await_log("INSTANCE", ACTIVE)
    terminal.await_log("INSTANCE", WEB_STARTED)
    terminal.run(SEND)
    return terminal


def count(terminal, queue):
    return int(terminal.run(f"hind manage queue.{queue} countMessages").split()[-1])


def test_a_created_instance_runs_and_passes_its_checks(terminal):
    page = "docs/reference/configuration.md"
    terminal.start(examples(page, "## The instance folder"), ACTIVE)
    assert terminal.run(examples(page, "## Checking a configuration")).count("mybroker: valid") == 3


def test_the_client_commands_move_their_messages(service):
    service.run(examples("docs/reference/command-line.md", "## Client commands"))
    assert (count(service, "invoices"), count(service, "archive")) == (0, 100)


@pytest.mark.needs("curl")
def test_the_web_server_answers_the_requests(service):
    assert "artemis_message_count" in service.run(examples("docs/guides/monitoring.md", "# Monitoring"))
    service.run("hind queue delete --name orders --removeConsumers --autoDeleteAddress")
    output = service.run(examples("docs/reference/jolokia.md", "# Jolokia"))
    assert re.findall(r'"status": ?(\d+)', output) == ["200", "200"], output
    assert count(service, "orders") == 0


def test_a_bridge_is_created_by_management(service):
    service.run(filled(examples("docs/guides/bridges.md", "## Operation"), {"hq.example.org": "127.0.0.1"}))
    assert "b" in re.findall(r"\w+", service.run("hind manage broker getBridgeNames"))


@pytest.mark.needs("openssl")
def test_the_secure_instance_passes_the_checks_for_production(terminal):
    script = examples("docs/guides/security.md", "## A first secure instance")
    assert "Produced: 1 messages" in terminal.run(filled(script, {"create secure": "create secure --host 127.0.0.1"}))
    checks = examples("docs/getting-started/production.md", "# Production checklist")
    assert "journal-buffer-timeout" in terminal.run(filled(checks, {"INSTANCE": "secure"}))


def test_the_load_for_sizing_runs(service):
    page = "docs/getting-started/production.md"
    assert "SUMMARY" in service.run(filled(examples(page, "## Sizing"), {"--duration 10": "--duration 1"}))


def test_the_data_tools_keep_the_messages(service):
    service.run(STOP)
    service.run(examples("docs/reference/data-tools.md", "# Data tools") + examples("docs/guides/recovery.md", "### `data recover`"))
    assert (service.folder / "messages.xml").read_text(encoding="utf-8").count("<message ") == 5
    service.run(examples("docs/reference/broker-properties.md", "## Exporting `broker.xml`"))
    assert "name=0.0.0.0" in (service.folder / "broker.properties").read_text(encoding="utf-8")
    service.start("INSTANCE/bin/artemis run", ACTIVE)
    assert count(service, "orders") == 5


def test_a_restore_brings_back_the_messages_of_the_backup(service):
    service.run(filled(blocks("docs/guides/backup.md", "# Backup and restore")[0], {" --user admin": ""}))
    service.run(SEND)
    service.run(blocks("docs/guides/backup.md", "## Restoring")[0])
    service.await_log("INSTANCE", ACTIVE, 2)
    assert count(service, "orders") == 5


def test_an_archive_is_rehearsed_and_returns_a_purged_queue(service):
    require_free(ports_at(900))
    page = "docs/guides/backup.md"
    service.run("hind backup broker.hind; hind queue purge --name orders")
    assert re.search(r"\|orders +\|orders +\| *0 *\| *5 *\|", service.run(examples(page, "## A rehearsal")))
    service.run(filled(examples(page, "## Getting one queue back"), {" --user admin": ""}))
    assert count(service, "orders") == 5


@pytest.mark.needs("keytool", "openssl")
@pytest.mark.parametrize("tool", ["keytool", "openssl"])
def test_a_client_trusts_the_new_certificate(terminal, tool):
    require_free([61617])
    page, heading = "docs/guides/security.md", "### Server certificate"
    *makers, check = blocks(page, heading)
    [maker] = [script for script in makers if script.startswith(tool)]
    acceptor = filled(examples(page, heading, "xml"), {"0.0.0.0": "127.0.0.1"})
    if tool == "openssl":
        acceptor = filled(acceptor, {"broker.p12;keyStorePassword=secret": "keys.pem"})
    terminal.run(f"hind create INSTANCE --silent --no-autotune --host 127.0.0.1; cd INSTANCE/etc\n{maker}")
    xml = terminal.folder / "INSTANCE" / "etc" / "broker.xml"
    xml.write_text(filled(xml.read_text(encoding="utf-8"), {"<acceptors>": f"<acceptors>{acceptor}"}), encoding="utf-8")
    terminal.start("INSTANCE/bin/artemis run", ACTIVE)
    output = terminal.run(f"cd INSTANCE\n{check}")
    assert "Produced: 10 messages" in output and "Verify return code: 0 (ok)" in output, output


def test_a_pair_starts_and_its_survivor_is_forced_to_serve(terminal):
    page = "docs/guides/ha.md"
    hosts = {"a.example": "127.0.0.1", "b.example": "127.0.0.2"}
    first, second = filled(blocks(page, "## Replicated pair")[0], hosts).split("\n\n")
    primary = terminal.start(first, "AMQ221000")
    backup = terminal.start(second, "AMQ221024")
    terminal.await_log("a", "AMQ221024")
    # Frozen first, so that neither sees the other end.
    terminal.run(f"kill -STOP -- -{primary.pid} -{backup.pid}")
    for broker in (primary, backup):
        terminal.kill(broker)
    wait_until(lambda: all(map(can_bind, ports_at(0))), what="the release of the ports")
    terminal.launch("./a/bin/artemis run")
    terminal.await_log("a", "AMQ221000", 2)
    listing, force = examples(page, "### When the peer is gone for good").splitlines()
    node = re.search(r"[0-9a-f-]{36}", terminal.run(listing))[0]
    terminal.run(filled(force, {" ID ": f" {node} "}))
    terminal.await_log("a", ACTIVE, 2)


def test_the_witness_starts(terminal):
    require_free([7000])
    script = filled(blocks("docs/guides/ha-arbiters.md", "## Witness")[0], {"0.0.0.0": "127.0.0.1", "/var/lib/": ""})
    terminal.start(script, "127.0.0.1:7000")
