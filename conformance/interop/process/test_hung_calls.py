# SPDX-License-Identifier: Apache-2.0
"""Files and servers that never answer: only those who need them wait, the log names them, and the broker fails over and stops."""

import os
import shutil
import signal
import socket
import ssl
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from arbiters.services import Locked, await_lock, locked, manager
from security.ldap import LOGIN
from security.logins import admits, answer
from support import disk
from support.broker import ACTIVE, PASSWORD, USER, Broker, acceptor_parameters, changes, core_settings, wait_until
from support.jolokia import BROKER, Managed, execute, read
from support.paths import TLS_SAMPLES
from support.raw_stomp import RawStomp
from support.replicated_pair import ReplicatedPair, log_end, wait_for_log

pytestmark = pytest.mark.hind_only

HANGS = "HIND1008: No answer from "
SECONDS = 60
RELOADS_OFTEN = core_settings(configuration_file_refresh_period=100)


def reports(broker: Broker, subject: object) -> list[str]:
    return [line for line in broker.log_text().splitlines() if HANGS in line and str(subject) in line]


def await_report(broker: Broker, subject: object) -> None:
    wait_until(lambda: reports(broker, subject), SECONDS, f"the report about {subject}", pause=0.05)


def send(broker: Broker) -> None:
    with RawStomp(broker.port("stomp")) as client:
        client.connect()
        client.confirm("SEND", "destination:orders", "destination-type:ANYCAST", "persistent:true")


def threads(broker: Broker) -> int:
    return len(os.listdir(f"/proc/{broker.process.pid}/task"))


@contextmanager
def fifo_in_place_of(file: Path) -> Iterator[Callable[[str], None]]:
    """Yields a function that gives the blocked reader a text, and puts a file with that text back."""
    fifo, plain = file.with_name("fifo"), file.with_name("plain")
    os.mkfifo(fifo)
    fifo.rename(file)

    def release(text: str) -> None:
        plain.write_text(text, encoding="utf-8")
        with file.open("w", encoding="utf-8") as writer:
            plain.rename(file)
            writer.write(text)

    yield release


def test_while_etc_hangs_clients_are_served_and_afterwards_its_files_count_again(start_broker):
    keys = acceptor_parameters("amqp", sslEnabled="true", keyStorePath="server.p12", keyStorePassword="store-secret", sslAutoReload="true")
    broker = start_broker(Managed, files={"server.p12": (TLS_SAMPLES / "server.p12").read_bytes()}, configure=changes(keys, RELOADS_OFTEN))
    etc = broker.instance / "etc"
    subjects = ["the marker files in", "the configuration files in", "artemis-users.properties", "server.p12 (acceptor amqp)"]
    broker.wait_for_web()
    with disk.hung(etc), ThreadPoolExecutor(20) as pool:
        assert all(pool.map(lambda _: admits(broker.port("stomp"), USER, PASSWORD), range(100)))
        assert not admits(broker.port("stomp"), USER, "wrong")
        for subject in subjects:
            await_report(broker, subject)
        for refusal in pool.map(lambda _: broker.ask(execute(BROKER, "reloadConfigurationFile")), range(40)):
            assert f"no answer from the configuration files in {etc}" in refusal["error"]
        assert threads(broker) < 40
        send(broker)
        assert ssl.get_server_certificate((broker.host, broker.port("amqp")), timeout=SECONDS)
    wait_until(lambda: broker.log_text().count("has ended after") >= len(subjects), SECONDS, "the ends of the waits")
    assert [len(reports(broker, it)) for it in subjects] == [1] * len(subjects)
    broker.value(execute(BROKER, "addUser(String,String,String,boolean)", "new", "secret", "amq", True))
    assert admits(broker.port("stomp"), "new", "secret")
    (etc / "STOP_ME").touch()
    assert broker.process.wait(SECONDS) == 0


def test_a_pair_whose_etc_hangs_fails_over_at_sigterm(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, RELOADS_OFTEN, anonymous=False)
        for broker in (pair.primary, pair.backup):
            stack.enter_context(disk.hung(broker.instance / "etc"))
        for broker in (pair.primary, pair.backup):
            await_report(broker, "the marker files in")
        mark = log_end(pair.backup)
        assert pair.primary.stop() == 0
        wait_for_log(pair.backup, mark, ACTIVE)
        send(pair.backup)


def test_a_broker_whose_etc_is_frozen_does_not_write_there_and_so_can_exit(broker):
    etc = broker.instance / "etc"
    with disk.file_system() as mounted:
        assert broker.stop() == 0
        etc.symlink_to(shutil.move(etc, mounted))
        with disk.frozen(mounted):
            broker.start()
            send(broker)
            assert broker.stop() == 0


def test_a_reload_that_outlasts_its_caller_is_applied_when_the_file_answers(start_broker):
    broker = start_broker(Managed, configure=core_settings(configuration_file_refresh_period=-1))
    # Only a reload opens a file that was missing at the start.
    with fifo_in_place_of(broker.instance / "etc" / "broker.properties") as release:
        assert "may still take effect" in broker.ask(execute(BROKER, "reloadConfigurationFile"))["error"]
        release("addressConfigurations.late.routingTypes=ANYCAST\n")
    wait_until(lambda: "late" in broker.value(read(BROKER, "AddressNames")), SECONDS, "the new address")


def test_users_whose_file_hangs_stay_in_force_until_it_answers(start_broker):
    broker = start_broker(anonymous=False)
    port = broker.port("stomp")
    with fifo_in_place_of(broker.instance / "etc" / "artemis-users.properties") as release:
        assert admits(port, USER, PASSWORD)
        send(broker)
        release(f"{USER} = changed\n")
    wait_until(lambda: not admits(port, USER, PASSWORD), SECONDS, "the reload")
    assert admits(port, USER, "changed")


def test_logins_that_wait_for_a_silent_directory_delay_no_local_user(start_broker):
    broker = start_broker(anonymous=False)
    assert broker.stop() == 0
    with socket.create_server(("127.0.0.1", 0)) as directory, ExitStack() as stack:
        directory.settimeout(SECONDS)
        config = broker.instance / "etc" / "login.config"
        local = config.read_text(encoding="utf-8").partition("activemq {")[2].partition("};")[0].replace("required", "sufficient")
        ldap = LOGIN.format(port=directory.getsockname()[1]).replace("debug=false", "readTimeout=300000")
        config.write_text(ldap.replace("activemq {", "activemq {" + local), encoding="utf-8")
        broker.start()
        pool = stack.enter_context(ThreadPoolExecutor(8))
        waiting = [pool.submit(answer, broker.port("stomp"), f"user-{it}", "secret") for it in range(8)]
        for _ in waiting:
            stack.enter_context(directory.accept()[0])
        send(broker)
        assert not any(it.done() for it in waiting)
        assert broker.stop() == 0


def test_a_backup_whose_shared_store_hangs_reports_it_and_stops(start_broker, tmp_path):
    flags = ["--shared-store", "--data", str(tmp_path / "data"), "--cluster-user", "pair", "--cluster-password", "secret"]
    primary = start_broker(create_flags=flags)
    backup = start_broker(type("Waiting", (Broker,), {"ready": "AMQ221032"}), create_flags=[*flags, "--backup"])
    # It keeps its lock, and stays out of the mount: the kernel would let the backup wait for its lookups, beyond any signal.
    primary.process.send_signal(signal.SIGSTOP)
    os.waitpid(primary.process.pid, os.WUNTRACED)
    with disk.hung(tmp_path / "data"):
        wait_for_log(backup, 0, "HIND4124", "the lock directory")
        assert backup.stop(SECONDS) == 1


def test_a_lock_folder_that_hangs_closes_only_its_acceptor_until_it_answers(start_broker, tmp_path):
    service = manager("org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager", locks_folder=tmp_path)
    broker = start_broker(Locked, configure=locked(service))
    await_lock(broker)
    with disk.hung(tmp_path):
        await_report(broker, f"the lock folder {tmp_path}")
        assert not broker.accepts("stomp") and admits(broker.port("core"), USER, PASSWORD)
    await_lock(broker)
