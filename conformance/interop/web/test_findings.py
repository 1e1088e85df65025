# SPDX-License-Identifier: Apache-2.0
"""The list of findings: each command that it prints ends its finding, and `why`, the console, /healthz and /metrics agree."""

import json
import re
import subprocess
from contextlib import ExitStack

import pytest
from playwright.sync_api import expect
from proton import Endpoint

from security.test_why_clients import key_store
from sites.dual import await_agreement, mirror_to, switch
from sites.linked import addresses
from support.broker import PASSWORD, USER, Broker, acceptor_parameters, address_setting, changes, core_settings, free_offsets, wait_until
from support.console import WithViewer, follow, go, log_in, rows, tile, watched
from support.qpid_proton import Client as Amqp
from support.replicated_pair import ReplicatedPair
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only
SECONDS = 30


def run(broker, command):
    """Runs a command as an operator would: pasted into a shell, with the URL and a login."""
    line = f'hind() {{ "$0" "$@"; }}; {command} --url tcp://127.0.0.1:{broker.port("core")} --user {USER} --password {PASSWORD}'
    return subprocess.run(["bash", "-c", line, broker.program], capture_output=True, text=True, timeout=60, check=False)


def do(broker, command):
    done = run(broker, command)
    assert done.returncode == 0, (command, done.stdout, done.stderr)
    return done.stdout


def why(broker, name=""):
    done = run(broker, f"hind why {name} --json")
    report = json.loads(done.stdout)
    assert done.returncode == (1 if report["findings"] else 0)
    return report


def found(broker, cause, name=""):
    return next((it for it in why(broker, name)["findings"] if it["cause"] == cause), None)


def finding(broker, cause, name=""):
    return wait_until(lambda: found(broker, cause, name), SECONDS, f"the finding {cause}", pause=0.2)


def commands(of):
    return [of["remedy"]] if of["remedy"].startswith("hind ") else re.findall(r"`(hind [^`]*)`", of["remedy"])


def mend(broker, cause, name=""):
    """Runs the commands of a finding's remedy, and waits for its end."""
    printed = finding(broker, cause, name)
    assert commands(printed) and not re.match(r"hind (queue (purge|delete)|data|.* remove|.* --force)", printed["remedy"]), printed
    for command in commands(printed):
        do(broker, command)
    wait_until(lambda: not found(broker, cause, name), SECONDS, f"the end of {cause}", pause=0.2)
    return printed


def manage(broker, resource, operation, *parameters):
    return do(broker, f"hind manage {resource} {operation} '{json.dumps(parameters)}'")


def send(broker, name, count=1, **headers):
    with Client(broker.port("stomp")) as client:
        for number in range(count):
            client.send(name, str(number), persistent="true", **headers)


def count(broker, queue):
    return why(broker, queue)["messageCount"]


def create(broker, name, **options):
    manage(broker, "broker", "createQueue", json.dumps({"name": name, "routing-type": "ANYCAST"} | options))


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(create_flags=["--no-autotune"], configure=changes(
        address_setting("poisoned", max_delivery_attempts=1, dead_letter_address="poison"), addresses("poison")))


@pytest.mark.parametrize(("cause", "options", "call"), [
    ("paused", {}, ("queue", "pause")),
    ("paused", {}, ("address", "pause")),
    ("address-blocked", {}, ("address", "block")),
    ("disabled", {}, ("queue", "disable")),
    ("max-consumers", {"max-consumers": 0}, None),
    ("purge-on-no-consumers", {"purge-on-no-consumers": True}, None),
])
def test_a_setting_of_a_queue(broker, cause, options, call):
    name = "-".join([cause, *(call or ())])
    create(broker, name, **options)
    if call:
        manage(broker, f"{call[0]}.{name}", call[1])
    mend(broker, cause, name)


def test_a_missing_queue_and_a_filter_that_matches_nothing(broker):
    mend(broker, "missing", "entirely-new")
    create(broker, "picky", **{"filter-string": "colour = 1"})
    send(broker, "picky")
    mend(broker, "filter-mismatch", "picky")


def test_abandoned_messages_and_an_abandoned_subscription(start_broker):
    broker = start_broker()
    send(broker, "abandoned")
    assert "queue purge" in mend(broker, "no-consumer", "abandoned")["remedy"]
    with Client(broker.port("stomp"), **{"client-id": "billing"}) as client:
        client.subscribe("news", routing="MULTICAST", ack="auto", durable__subscription__name="all")
        send(broker, "news", routing="MULTICAST")
        client.message()
        wait_until(lambda: why(broker, "news")["findings"] == [], SECONDS, "a healthy topic")
    send(broker, "news", routing="MULTICAST")
    assert finding(broker, "no-consumer", "news")["queue"] == "billing.all"
    assert "delete the subscription" in mend(broker, "no-consumer", "billing.all")["remedy"]


def test_a_consumer_that_acknowledges_nothing_is_closed_unless_that_deletes_messages(broker):
    with Client(broker.port("stomp")) as client:
        client.subscribe("held")
        send(broker, "held")
        assert mend(broker, "unacknowledged", "held")["remedy"].startswith("hind ")
    assert count(broker, "held") == 1
    with Client(broker.port("stomp")) as client:
        client.subscribe("ticker", routing="MULTICAST")
        send(broker, "ticker", routing="MULTICAST")
        assert "also deletes" in mend(broker, "unacknowledged", "ticker")["remedy"]


def test_dead_letters_are_retried_and_expired_messages_are_no_fault(broker):
    send(broker, "payments", 20)
    manage(broker, "queue.payments", "sendMessagesToDeadLetterAddress", "")
    assert "20 came from payments by a management operation" in mend(broker, "dead-letters", "DLQ")["text"]
    assert count(broker, "payments") == 20
    manage(broker, "queue.payments", "expireMessages", "")
    report = why(broker, "ExpiryQueue")
    assert report["findings"] == []
    do(broker, re.search("`(.*)`", report["notes"][0])[1])
    assert count(broker, "ExpiryQueue") == 0


def test_the_batch_behind_a_poison_message_is_retried_without_it(broker):
    send(broker, "poisoned", 10)
    client = Client(broker.port("stomp"))
    client.subscribe("poisoned")
    client.bodies(10)
    client.drop()
    printed = finding(broker, "dead-letters", "poison")
    assert "10 from poisoned failed at the same moment" in printed["text"]
    for command in commands(printed):
        do(broker, command)
    with Client(broker.port("stomp")) as client:
        client.subscribe("poisoned", ack="auto")
        assert client.bodies(9) == list("123456789")
    assert count(broker, "poison") == 1


def test_a_leak_of_consumers(broker):
    with Client(broker.port("stomp")) as client:
        for number in range(1000):
            client.subscribe("leaked", str(number))
        assert "1000 consumers of leaked" in mend(broker, "consumer-leak")["text"]


def test_a_leak_of_sessions(broker):
    client = Amqp(broker)
    sessions = [client.connection.session() for _ in range(1000)]
    for session in sessions:
        session.open()
    client.wait(lambda: sessions[-1].state & Endpoint.REMOTE_ACTIVE, "the last session")
    mend(broker, "session-leak")
    client.forget()


def test_a_stopped_acceptor(broker):
    manage(broker, "acceptor.mqtt", "stop")
    mend(broker, "acceptor-down")


def test_a_bridge_and_a_broker_connection_that_were_stopped(start_broker, broker):
    login = f"<user>{USER}</user><password>{PASSWORD}</password>"
    create(broker, "across")
    near = start_broker(configure=changes(addresses("across", "out"), core_settings(
        connectors=f'<connector name="far">tcp://127.0.0.1:{broker.port("core")}</connector>',
        bridges=f'<bridge name="b"><queue-name>across</queue-name>{login}<static-connectors><connector-ref>far</connector-ref>'
                "</static-connectors></bridge>",
        broker_connections=f'<amqp-connection name="c" uri="tcp://127.0.0.1:{broker.port("amqp")}" user="{USER}" password="{PASSWORD}">'
                           '<sender queue-name="out"/></amqp-connection>')))
    for operation, cause in [("pause", "bridge-paused"), ("stop", "bridge-stopped")]:
        manage(near, "bridge.b", operation)
        mend(near, cause)
    manage(near, "broker", "stopBrokerConnection", "c")
    send(near, "out")
    mend(near, "link-down")


def test_a_sync_mirror_without_its_target_and_a_standby_without_its_source(hind):
    first, second = free_offsets(2)
    source = Broker(hind, offset=first, configure=changes(mirror_to(second, is_sync=True), addresses("orders")))
    with source, Broker(hind, offset=second) as target:
        send(source, "orders")
        target.kill9()
        finding(source, "mirror-sync")
        target.start()
        wait_until(lambda: not found(source, "mirror-sync"), SECONDS, "the return of the target", pause=0.2)
        wait_until(lambda: not found(target, "mirror-source-lost"), SECONDS, "the source's status", pause=0.2)
        source.kill9()
        finding(target, "mirror-source-lost")
        assert "not connected" in finding(target, "mirror-standby", "orders")["text"]
        mend(target, "mirror-source-lost")


def test_no_consumer_is_sent_to_an_exclusive_site_that_is_lost(hind):
    offsets = free_offsets(2)
    main, spare = (Broker(hind, offset=own, configure=changes(mirror_to(other), addresses("orders")))
                   for own, other in zip(offsets, reversed(offsets), strict=True))
    with main, spare:
        await_agreement(main, spare)
        switch(main, "--exclusive")
        send(main, "orders")
        with Client(spare.port("stomp")) as consumer:
            consumer.subscribe("orders", ack="auto")
            assert "Connect the consumers to the other site" in finding(spare, "mirror-paused", "orders")["remedy"]
            main.kill9()
            wait_until(lambda: "is not connected" in finding(spare, "mirror-paused", "orders")["remedy"], SECONDS, "the loss of the site")
            mend(spare, "mirror-paused", "orders")
            assert consumer.bodies(1) == ["0"]


def test_a_lost_replica_is_the_same_finding_everywhere(hind, chromium):
    def shown(of):
        metric = re.findall(r'^artemis_findings\{.*cause="(.*)"\} 1$', of.http("/metrics").text, re.MULTILINE)
        return metric, [it["cause"] for it in of.http("/healthz").json().get("findings", [])]

    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind)
        pair.primary.wait_for_web()
        wait_until(lambda: why(pair.primary)["findings"] == [], SECONDS, "a healthy pair", pause=0.2)
        pair.end(pair.backup, kill=True)
        assert finding(pair.primary, "replica-missing")["remedy"] == "Start it, or check the connection."
        assert shown(pair.primary) == (["replica-missing"], ["replica-missing"])
        wait_until(lambda: "AMQ222092" in json.dumps(why(pair.primary)), SECONDS, "the warning", pause=0.2)
        with watched(chromium, pair.primary) as page:
            log_in(page)
            expect(page.locator(".attention strong")).to_have_text(["Replica missing"])
        pair.rejoin(pair.backup)
        wait_until(lambda: shown(pair.primary) == ([], []), SECONDS, "the end of the finding", pause=0.2)
        assert "AMQ222092" not in json.dumps(why(pair.primary))


def test_a_warning_is_a_finding_until_its_condition_ends_and_only_who_may_read_the_log_sees_its_line(start_broker, chromium, tmp_path):
    key_store(store := tmp_path / "keys.pem", 90 * 86_400)
    broker = start_broker(WithViewer, create_flags=["--no-autotune"], anonymous=False, configure=changes(
        core_settings(configuration_file_refresh_period=200),
        acceptor_parameters("mqtt", sslEnabled="true", keyStorePath=store, sslAutoReload="true")))
    store.write_text("no key")
    printed = finding(broker, "log-warning")
    assert printed["logID"] == "HIND2103" and "acceptor mqtt" in printed["logged"][0]
    for user, password, lines in [(USER, PASSWORD, 1), ("viewer", "viewer", 0)]:
        with watched(chromium, broker) as page:
            log_in(page, user, password)
            go(page, "attention")
            expect(page.locator(".attention li")).to_contain_text("HIND2103")
            expect(page.locator(".logged")).to_have_count(lines)
    key_store(store, 90 * 86_400)
    wait_until(lambda: why(broker)["findings"] == [], SECONDS, "the end of the warning", pause=0.2)


def test_the_console_shows_the_process_and_the_traffic_and_tls_of_a_connection(start_broker, chromium, tmp_path):
    key_store(store := tmp_path / "keys.pem", 90 * 86_400)
    broker = start_broker(create_flags=["--no-autotune"], configure=acceptor_parameters("stomp", sslEnabled="true", keyStorePath=store))
    with Client(broker.port("stomp"), tls={}) as client, watched(chromium, broker) as page:
        client.subscribe("echo", ack="auto")
        for _ in range(3):
            client.send("echo", "x" * 102_400)
        client.bodies(3)
        log_in(page)
        for label, value in [("Process memory", r"\d MiB"), ("File descriptors", r"^\d+$"), ("New connections", r"0\.[1-9]|[1-9]"),
                             ("Oldest disk operation", "none|ms")]:
            expect(tile(page, label)).to_have_text(re.compile(value))
        follow(page, "Connections")
        expect(rows(page)).to_have_text(re.compile(r"TLS 1\.3.*30\d(\.\d)? KiB.*30\d(\.\d)? KiB", re.DOTALL))
        rows(page).get_by_role("link").click()
        expect(page.locator("main")).to_contain_text("TLS 1.3, TLS13_")
