# SPDX-License-Identifier: Apache-2.0
"""Each fault is staged, is named by the health probes and the metrics, and clears again. The disk faults need root, to mount."""

import http.client
import json
import re
import signal
import subprocess
import time
from contextlib import ExitStack, closing, suppress

import pytest

from support.broker import PASSWORD, USER, Broker, core_settings, wait_until
from support.browser import Browser
from support.disk import file_system, frozen
from support.raw_stomp import RawStomp
from support.replicated_pair import ReplicatedPair, wait_for_log
from support.stomp_py import Client, over_stomp
from support.witnessed_pair import CREDENTIALS, WitnessedPair

SECONDS = 30
SEND = "SEND\ndestination:orders\ndestination-type:ANYCAST\npersistent:true\nreceipt:r\n\n\0"


def get(broker, path):
    """Without a login, and without waiting for the broker's start."""
    with closing(http.client.HTTPConnection(broker.host, broker.web_port, timeout=SECONDS)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        return response.status, response.read().decode()


def health(broker):
    """The causes that the probes and the metrics agree on, and the probes that fail."""
    replies = {probe: get(broker, f"/{probe}") for probe in ["livez", "readyz", "healthz"]}
    named = [{fault["cause"] for fault in json.loads(body)["faults"]} for _, body in replies.values()]
    named.append(set(re.findall(r'^artemis_fault\{.*cause="(.*)"\} 1$', get(broker, "/metrics")[1], re.MULTILINE)))
    if any(causes != named[0] for causes in named):
        return named, None
    assert all(json.loads(body)["ok"] == (status == 200) and status in (200, 503) for status, body in replies.values())
    return named[0], {probe for probe, (status, _) in replies.items() if status == 503}


def expect(broker, causes="", failing=""):
    """Waits for exactly these causes and failing probes. Returns the texts."""
    wanted, began, seen = (set(causes.split()), set(failing.split())), time.monotonic(), None
    while seen != wanted:
        assert time.monotonic() - began < SECONDS, f"{seen} instead of {wanted}"
        time.sleep(0.02)
        with suppress(ConnectionRefusedError):
            seen = health(broker)
    print(f"{causes or 'healthy'} after {time.monotonic() - began:.2f} s")
    return " ".join(fault["text"] for fault in json.loads(get(broker, "/healthz")[1])["faults"])


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def volume(stack):
    return stack.enter_context(file_system())


def test_a_stopped_acceptor_and_a_graceful_shutdown_are_named(start_broker):
    broker = start_broker(configure=core_settings(graceful_shutdown_enabled="true"))
    expect(broker)
    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", ack="auto")
        assert over_stomp(client, "acceptor.amqp", _AMQ_OperationName="stop")[0]
        assert "amqp" in expect(broker, "acceptor-down", "healthz")
        assert over_stomp(client, "acceptor.amqp", _AMQ_OperationName="start")[0]
        expect(broker)
        broker.process.send_signal(signal.SIGTERM)
        expect(broker, "stopping", "readyz healthz")
    assert broker.process.wait(SECONDS) == 0


def test_a_frozen_disk_is_named_at_the_start_and_while_serving(volume, start_broker):
    broker = start_broker(create_flags=["--data", str(volume / "data")])
    with RawStomp(broker.port("stomp"), SECONDS) as client:
        client.connect()
        with frozen(volume):
            client.send(SEND)
            expect(broker, "journal-stuck", "readyz healthz")
        client.expect("RECEIPT")
    expect(broker)
    broker.kill9()
    with frozen(volume):
        broker.launch()
        expect(broker, "starting", "readyz healthz")
    expect(broker)


def test_a_disk_that_another_program_fills_is_named_before_the_next_scan(volume, start_broker):
    settings = core_settings(disk_scan_period=3_600_000, max_disk_usage=75, journal_file_size="1M")
    broker = start_broker(create_flags=["--data", str(volume / "data")], configure=settings)
    expect(broker)
    free = int(re.search(r"^artemis_disk_free_bytes\S* (\d+)", get(broker, "/metrics")[1], re.MULTILINE)[1])
    subprocess.run(["fallocate", "--length", str(free - (16 << 20)), volume / "foreign"], check=True)
    expect(broker, "disk-full", "healthz")
    (volume / "foreign").unlink()
    expect(broker)


def test_the_faults_of_a_pair_with_a_witness_are_named(hind, tmp_path, stack):
    pair = WitnessedPair(hind, tmp_path, stack)
    primary, backup = pair.primary, pair.backup
    expect(primary)
    expect(backup, "passive", "readyz")

    pair.kill_witness()
    assert "witness" in expect(primary, "arbiter-unreachable", "healthz")
    pair.start_witness()
    expect(primary)

    backup.kill9()
    assert f"127.0.0.1:{backup.port('core')}" in expect(primary, "replica-missing", "healthz")
    # From then on, only the witness renews the lease.
    wait_until(lambda: "serving alone since" in primary.log_text(), SECONDS, "the removal of the replica")
    pair.kill_witness()
    expect(primary, "no-lease replica-missing arbiter-unreachable", "readyz healthz")
    pair.start_witness()
    expect(primary, "replica-missing", "healthz")
    backup.start()
    expect(primary)

    pair.kill_witness()
    primary.kill9()
    expect(backup, "passive peer-missing arbiter-unreachable", "readyz healthz")
    pair.start_witness()
    expect(backup, "replica-missing", "healthz")
    # The backup fails back, and starts again within its process.
    primary.start()
    expect(primary)
    expect(backup, "passive", "readyz")


def test_a_frozen_disk_of_the_backup_is_named_on_both_brokers(hind, tmp_path, volume, stack):
    pair = WitnessedPair(hind, tmp_path, stack, ("--data", str(volume / "data")))
    expect(pair.primary)
    with RawStomp(pair.primary.port("stomp"), SECONDS) as client:
        client.connect()
        with frozen(volume):
            client.send(SEND)
            expect(pair.primary, "replica-stuck", "healthz")
            expect(pair.backup, "passive journal-stuck", "readyz healthz")
            assert re.search(r"^artemis_replica_lag_records\S* [1-9]", get(pair.primary, "/metrics")[1], re.MULTILINE)
        client.expect("RECEIPT")
    expect(pair.primary)
    expect(pair.backup, "passive", "readyz")


def on_two_disks(xml):
    xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", xml)
    return re.sub(r"<(primary|backup)>", r"<\1><min-in-sync>2</min-in-sync>", xml, count=1)


def command(broker, *words):
    login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
    return subprocess.run([broker.program, *words, *login], capture_output=True, text=True, timeout=SECONDS, check=False)


def overview(broker):
    browser = Browser(broker)
    browser.log_in()
    return browser.request("/console/").text


def explained(broker):
    """What `explainQueue` finds over HTTP."""
    mbean = broker.http("/console/jolokia/search/org.apache.activemq.artemis:broker=*").json()["value"][0]
    call = {"type": "exec", "mbean": mbean, "operation": "explainQueue(java.lang.String)", "arguments": ["orders"]}
    return json.loads(broker.http("/console/jolokia/", call).json()["value"])["findings"]


def test_with_min_in_sync_a_send_waits_for_the_backup_and_the_cause_is_named(hind, stack):
    pair = ReplicatedPair(stack, hind, on_two_disks)
    primary = pair.primary
    with RawStomp(primary.port("stomp"), SECONDS) as client:
        client.connect()
        client.send(SEND)
        client.expect("RECEIPT")
        pair.end(pair.backup, kill=True)
        expect(primary, "min-in-sync replica-missing", "healthz")
        client.send(SEND)
        wait_for_log(primary, 0, "HIND5012")

        wait_until(lambda: json.loads(command(primary, "why", "orders", "--json").stdout)["messageCount"] == 2, SECONDS, "the message")
        assert "min-in-sync: " in command(primary, "why", "orders").stdout
        assert "min-in-sync" in [finding["cause"] for finding in explained(primary)]
        assert "orders" in command(primary, "queue", "stat").stdout
        assert command(primary, "check", "node", "--up", "--primary").returncode == 0
        assert json.loads(get(primary, "/readyz")[1])["replica"] == "absent"
        assert "waits for a replica" in overview(primary)
        with pytest.raises(TimeoutError):
            client.frame(0.1)

        pair.rejoin(pair.backup)
        client.expect("RECEIPT")
        expect(primary)
        wait_for_log(primary, 0, "confirmations resume")

        pair.end(pair.backup, kill=False)
        expect(primary, "min-in-sync replica-missing", "healthz")
        client.send(SEND)
        wait_until(lambda: json.loads(command(primary, "why", "orders", "--json").stdout)["messageCount"] == 3, SECONDS, "the message")
        assert primary.stop() == 0
        assert "RECEIPT" not in [frame.command for frame in iter(client.frame, None)]


def test_a_spare_is_named_and_is_healthy(hind, stack):
    class Spare(Broker):
        ready = "Waiting as a spare"

    pair = ReplicatedPair(stack, hind)
    peers = ",".join(f"tcp://127.0.0.1:{it.port('core')}" for it in (pair.primary, pair.backup))
    flags = ["--no-autotune", "--replicated", "--backup", "--static-cluster", peers, *CREDENTIALS]
    spare = stack.enter_context(Spare(hind, flags))
    expect(spare, "spare passive", "readyz")
    status, body = get(spare, "/readyz?standby")
    assert (status, json.loads(body)["role"], json.loads(body)["replica"]) == (200, "passive", "spare")
    assert re.findall(r'^artemis_replica_state\{.*state="(.*)"\} 1$', get(spare, "/metrics")[1], re.MULTILINE) == ["spare"]
    assert "is a spare backup" in explained(spare)[0]["text"]
    assert "place taken" in overview(spare)
    expect(pair.primary)
    pair.fail_over(kill=True)
    expect(spare, "passive", "readyz")


def test_the_broker_that_waits_for_a_shared_store_is_passive(start_broker, tmp_path):
    class Waiting(Broker):
        ready = "AMQ221032"

    flags = ["--shared-store", *CREDENTIALS, "--data", str(tmp_path / "data")]
    primary = start_broker(create_flags=flags)
    expect(primary, "replica-missing", "healthz")
    backup = start_broker(Waiting, create_flags=[*flags, "--backup"])
    expect(backup, "passive", "readyz")
    expect(primary)
    primary.kill9()
    expect(backup, "replica-missing", "healthz")
