# SPDX-License-Identifier: Apache-2.0
"""A log destination that blocks holds up neither clients, a failover nor an exit. The frozen file systems need root."""

import os
import re
import signal
import subprocess
from contextlib import ExitStack, suppress

import pytest

from support import jolokia
from support.broker import ACTIVE, core_settings, die_with_parent, wait_until
from support.disk import file_system, frozen
from support.raw_stomp import RawStomp, encode
from support.replicated_pair import ReplicatedPair, wait_for_log
from support.servers import free_port
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

SECONDS = 30
STOPPED = "AMQ221002"
SEND = ("SEND", "destination:orders", "destination-type:ANYCAST")


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def volume(stack):
    return stack.enter_context(file_system())


def run_into_full_pipe(stack, *words):
    """Starts a process whose standard output and error are a full pipe. Returns it, and the reading end."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    with suppress(BlockingIOError):
        while True:
            os.write(writer, b"\n" * 4096)
    os.set_blocking(writer, True)
    process = subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=writer, stderr=writer, start_new_session=True, preexec_fn=die_with_parent)
    os.close(writer)
    stack.callback(process.wait)
    stack.callback(process.kill)
    return process, stack.enter_context(os.fdopen(reader))


def restart_into_full_pipe(stack, broker):
    """Returns the reading end, and a function that reads the log file."""
    broker.stop()
    file = broker.instance / "log" / "artemis.log"
    file.write_text("")
    broker.process, pipe = run_into_full_pipe(stack, broker.instance / "bin" / "artemis", "run")
    wait_until(lambda: ACTIVE in file.read_text(), SECONDS, "the start")
    return pipe, file.read_text


def move_log_to(folder, broker):
    """The broker opens the file again at its next line."""
    log = broker.instance / "log"
    log.rename(log.with_name("old-log"))
    log.symlink_to(folder)
    wait_until(lambda: provoke_line(broker) or (folder / "artemis.log").exists(), SECONDS, "the new log file", pause=0.1)


def provoke_line(broker):
    broker.process.send_signal(signal.SIGQUIT)


def wait_for_warning(broker, read_log, destination):
    warning = re.compile(rf"HIND1204: Cannot write to \S*{destination}: it has been blocked")
    wait_until(lambda: provoke_line(broker) or warning.search(read_log()), SECONDS, "the warning", pause=0.2)


def send(broker):
    with Client(broker.port("stomp")) as client:
        client.send("orders", "kept", persistent="true")


def test_a_broker_starts_serves_and_exits_while_its_standard_output_is_a_full_pipe(broker, stack):
    _, read_file = restart_into_full_pipe(stack, broker)
    wait_for_warning(broker, read_file, "standard output")
    send(broker)
    assert broker.stop() == 0
    assert STOPPED in read_file()


def test_a_standard_output_that_was_blocked_gets_every_line_up_to_the_exit(broker, stack):
    pipe, read_file = restart_into_full_pipe(stack, broker)
    while ACTIVE not in pipe.readline():
        pass
    broker.process.terminate()
    rest = pipe.read().splitlines()
    assert rest[-1] == "Server stopped!" and STOPPED in rest[-2]
    assert sorted(rest[:-1]) == sorted(read_file().partition(ACTIVE)[2].splitlines()[1:])


def test_a_refused_start_exits_although_its_standard_error_is_a_full_pipe(broker, stack):
    process, _ = run_into_full_pipe(stack, broker.instance / "bin" / "artemis", "run", "--broker", "missing.xml")
    assert process.wait(SECONDS) == 1


def test_a_witness_starts_and_exits_while_its_standard_output_is_a_full_pipe(hind, stack, tmp_path):
    port = free_port()
    witness, _ = run_into_full_pipe(stack, hind, "witness", "--listen", f"127.0.0.1:{port}", "--data", tmp_path)

    def closes_connections():
        with suppress(ConnectionRefusedError), RawStomp(port, SECONDS) as stranger:
            stranger.send("no greeting of a broker")
            return stranger.closed()

    wait_until(closes_connections, SECONDS, "the start")
    witness.terminate()
    assert witness.wait(SECONDS) == 0


def test_an_audit_log_that_blocks_from_its_opening_on_accounts_for_every_line(start_broker):
    broker = start_broker(create_flags=["--name", "b"])
    audit, settings = broker.instance / "log" / "audit.log", broker.instance / "etc" / "log4j2.properties"
    # Opening a FIFO blocks until it has a reader.
    os.mkfifo(audit)
    padded = settings.read_text().replace("[AUDIT](%t) %msg", "%-4000msg")
    settings.write_text(padded.replace("audit_message.level = OFF", "audit_message.level = INFO"))
    wait_for_log(broker, 0, "log4j2.properties has changed")
    broker.stop()
    broker.start()
    with RawStomp(broker.port("stomp"), SECONDS) as client:
        client.connect()
        client.send(encode(*SEND) * 1999)
        client.confirm(*SEND)
    # The broker carries this out after it has logged the messages.
    broker.http(jolokia.BASE, jolokia.execute(f'{jolokia.BROKER},component=acceptors,name="amqp"', "stop"))
    wait_until(lambda: not broker.accepts("amqp"), SECONDS, "the end of the audit lines")
    assert "HIND1204" in broker.log_text()
    with audit.open() as lines:
        broker.process.terminate()
        written = len(lines.readlines())
    assert broker.process.wait(SECONDS) == 0
    dropped = sum(map(int, re.findall(r"HIND1203: Dropped (\d+) log lines: \S*audit.log", broker.log_text())))
    assert 0 < dropped == 2000 - written


def test_a_pair_serves_and_fails_over_while_the_log_file_of_the_killed_broker_hangs(hind, volume, stack):
    # Without an arbiter, the backup takes over only if the primary's port is closed.
    pair = ReplicatedPair(stack, hind)
    move_log_to(volume, pair.primary)
    with frozen(volume):
        wait_for_warning(pair.primary, pair.primary.log_text, "artemis.log")
        send(pair.primary)
        pair.primary.process.kill()
        wait_for_log(pair.backup, 0, ACTIVE)
        assert pair.primary.runs(), "the thread of the log cannot end yet"


@pytest.mark.parametrize(("by", "status"), [(signal.SIGTERM, 0), (signal.SIGKILL, -9)])
def test_a_broker_ends_and_starts_again_while_its_log_file_hangs(volume, broker, by, status):
    move_log_to(volume, broker)
    first = broker.process
    with frozen(volume):
        wait_for_warning(broker, broker.log_text, "artemis.log")
        first.send_signal(by)
        wait_until(lambda: len(os.listdir(f"/proc/{first.pid}/task")) == 2, SECONDS, "only the log's thread beside the dead main thread")
        broker.start()
        send(broker)
    assert first.wait(SECONDS) == status


def test_a_halt_disconnects_the_clients_although_the_journal_and_the_log_hang(volume, start_broker):
    settings = core_settings(critical_analyzer_timeout=2000, critical_analyzer_check_period=200, critical_analyzer_policy="HALT")
    broker = start_broker(create_flags=["--data", str(volume / "data")], configure=settings)
    move_log_to(volume, broker)
    with RawStomp(broker.port("stomp"), SECONDS) as client:
        client.connect()
        with frozen(volume):
            client.send(encode(*SEND, "persistent:true"))
            assert client.closed()
            wait_until(lambda: not broker.accepts(), SECONDS, "the closed port")
            assert broker.runs() and "AMQ224079" in broker.log_text()
    assert broker.process.wait(SECONDS) == 70
