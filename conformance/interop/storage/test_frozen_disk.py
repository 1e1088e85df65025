# SPDX-License-Identifier: Apache-2.0
"""A broker with a data directory on a frozen file system reports that, and does what `critical-analyzer-policy` says. Needs root."""

import contextlib
import threading

import pytest

from support.broker import ACTIVE, Broker, Standby, changes, core_settings, free_offset, wait_until
from support.disk import file_system, frozen
from support.replicated_pair import IN_SYNC, half, log_end, wait_for_log
from support.stomp_py import Client, text

# Any status but 0 makes the systemd unit restart the broker.
STATUS = {"SHUTDOWN": 1, "HALT": 70}
SAID = {"LOG": "AMQ224081", "SHUTDOWN": "AMQ224080", "HALT": "AMQ224079"}


def send(port, body):
    """Sends a message whose receipt may never come."""
    with contextlib.suppress(Exception), Client(port) as client:
        client.send("kept", body, persistent="true")


@pytest.fixture
def mounted():
    with file_system() as folder:
        yield folder


def analyzer(policy):
    """SHUTDOWN halts the broker if the disk is still frozen at the next check, so that check comes late."""
    period = 2000 if policy == "SHUTDOWN" else 200
    return core_settings(critical_analyzer_timeout=400, critical_analyzer_check_period=period, critical_analyzer_policy=policy)


def stall(mounted, broker, policy):
    """Freezes the disk under a send until the analyzer acts. Returns the sending thread."""
    with Client(broker.port("stomp")) as client:
        client.send("kept", "before", persistent="true")
    with frozen(mounted):
        late = threading.Thread(target=send, args=[broker.port("stomp"), "late"])
        late.start()
        wait_until(lambda: SAID[policy] in broker.log_text(), 20, f"{policy} is followed")
    return late


def assert_kept(broker):
    with Client(broker.port("stomp")) as client:
        client.subscribe("kept")
        assert text(client.message()) == "before"


@pytest.mark.parametrize("policy", SAID)
def test_the_policy_is_followed_and_nothing_is_lost(mounted, start_broker, policy):
    broker = start_broker(create_flags=["--data", str(mounted / "data")], configure=analyzer(policy))
    late = stall(mounted, broker, policy)
    if policy == "LOG":
        broker.assert_alive()
    else:
        assert broker.process.wait(60) == STATUS[policy]
        broker.start()
    late.join()
    assert_kept(broker)


@pytest.mark.hind_only
def test_a_shutdown_leaves_a_shared_store_to_the_backup_without_failover_on_shutdown(mounted, start_broker):
    class Waiting(Broker):
        ready = "AMQ221031"

    flags = ["--shared-store", "--cluster-user", "pair", "--cluster-password", "secret", "--data", str(mounted / "data")]
    primary = start_broker(create_flags=flags, configure=analyzer("SHUTDOWN"))
    backup = start_broker(Waiting, create_flags=[*flags, "--backup"])
    stall(mounted, primary, "SHUTDOWN").join()
    assert primary.process.wait(60) == STATUS["SHUTDOWN"]
    wait_until(lambda: ACTIVE in backup.log_text(), 60, "the failover")
    assert_kept(backup)


def causes(broker):
    return {it["cause"] for it in broker.http("/healthz", login=None).json()["faults"]}


@pytest.mark.hind_only
def test_a_stalled_volume_of_large_messages_is_reported_and_stops_only_its_clients(mounted, start_broker):
    settings = core_settings(large_messages_directory=mounted / "large", disk_stall_timeout=300)
    broker = start_broker(configure=changes(settings, analyzer("LOG")))
    with frozen(mounted):
        late = threading.Thread(target=send, args=[broker.port("stomp"), "x" * 300_000])
        late.start()
        wait_for_log(broker, 0, "HIND4124", f"the large-messages directory {mounted}")
        wait_for_log(broker, 0, SAID["LOG"], "component disk")
        assert causes(broker) == {"disk-stalled"}
        with Client(broker.port("stomp")) as client:
            client.send("small", "passes", persistent="true")
    late.join()
    wait_for_log(broker, 0, "has finished after")
    assert causes(broker) == set()


@pytest.fixture
def pair_with_frozen_backup(mounted, hind):
    """Makes an in-sync pair whose backup has these settings, and freezes the backup's disk under a send."""
    with contextlib.ExitStack() as stack:
        def make(settings):
            first, second = free_offset(), free_offset()
            primary = stack.enter_context(half(Broker, hind, first, second))
            backup = stack.enter_context(half(Standby, hind, second, first, "--backup", "--data", str(mounted / "data"), configure=settings))
            wait_for_log(primary, 0, IN_SYNC)
            freeze = stack.enter_context(contextlib.ExitStack())
            freeze.enter_context(frozen(mounted))
            sender = threading.Thread(target=send, args=[primary.port("stomp"), "before"])
            sender.start()
            return primary, backup, sender, freeze.close
        yield make


@pytest.mark.hind_only
def test_the_analyzer_halts_a_passive_broker(pair_with_frozen_backup):
    primary, backup, sender, thaw = pair_with_frozen_backup(changes(analyzer("HALT"), core_settings(disk_stall_timeout=-1)))
    wait_for_log(backup, 0, SAID["HALT"])
    sender.join()
    assert_kept(primary)
    thaw()
    assert backup.process.wait(60) == STATUS["HALT"]


@pytest.mark.hind_only
def test_a_broker_that_has_withdrawn_says_so_and_stops_without_its_disk(pair_with_frozen_backup):
    primary, backup, sender, thaw = pair_with_frozen_backup(core_settings(disk_stall_timeout=2000))
    wait_for_log(backup, 0, "HIND5014")
    sender.join()
    assert_kept(primary)
    wait_until(lambda: {"disk-stalled", "starting"} <= causes(backup), 20, "the health of the backup")
    assert backup.http("/livez", login=None).status == 200
    backup.process.terminate()
    wait_for_log(backup, 0, "HIND4125")
    thaw()
    assert backup.process.wait(60) == 1
    mark = log_end(primary)
    backup.launch()
    wait_for_log(primary, mark, IN_SYNC)


@pytest.mark.hind_only
def test_the_second_withdrawal_of_a_process_lasts_four_times_as_long(pair_with_frozen_backup, mounted):
    primary, backup, sender, thaw = pair_with_frozen_backup(core_settings(disk_stall_timeout=2000))
    wait_for_log(backup, 0, "HIND5014", "worked for 4s")
    sender.join()
    mark = log_end(primary)
    thaw()
    wait_for_log(primary, mark, IN_SYNC)
    with frozen(mounted):
        send(primary.port("stomp"), "late")
        wait_for_log(backup, 0, "HIND5014", "worked for 16s")


@pytest.mark.hind_only
def test_the_brokers_of_a_frozen_shared_store_wait(mounted, start_broker):
    class Waiting(Broker):
        ready = "AMQ221031"

    flags = ["--shared-store", "--cluster-user", "pair", "--cluster-password", "secret", "--data", str(mounted / "data")]
    primary = start_broker(create_flags=flags, configure=core_settings(disk_stall_timeout=300))
    backup = start_broker(Waiting, create_flags=[*flags, "--backup"])
    with frozen(mounted):
        sender = threading.Thread(target=send, args=[primary.port("stomp"), "before"])
        sender.start()
        wait_for_log(primary, 0, "HIND4124")
    sender.join()
    assert_kept(primary)
    assert ACTIVE not in backup.log_text()
