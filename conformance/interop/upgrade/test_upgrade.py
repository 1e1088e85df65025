# SPDX-License-Identifier: Apache-2.0
"""Upgrades from the program named by --previous-hind to the one under test, and back. See docs/guides/upgrading.md."""

import re
import shutil
import subprocess
from functools import partial

import pytest

from support.broker import ACTIVE, Broker, wait_until
from support.paho import Mqtt, Will
from support.replicated_pair import PASSIVE, ReplicatedPair, end, log_end, use_program, wait_for_log
from upgrade.load import CONFIGURE
from upgrade.steps import assert_nothing_lost, keep_level, replace, start_load

pytestmark = pytest.mark.given("--previous-hind")


def files_of(broker):
    """The broker's segments, pages and large bodies, by kind."""
    files = [list((broker.instance / "data").glob(pattern)) for pattern in ["journal/*.hjn", "paging/*.hpg", "large-messages/*.hlm"]]
    assert all(files)
    return files


def wait_for_deletions(known):
    """Waits until a file of each kind is deleted. The other program must not miss these files when it runs again."""
    wait_until(lambda: all(any(not file.exists() for file in files) for files in known), 60, "the deletion of files")


@pytest.mark.parametrize("order", [("backup", "primary"), ("primary", "backup")], ids="-then-".join)
def test_a_pair_is_upgraded_one_broker_at_a_time_under_load(stack, previous, hind, order):
    pair = ReplicatedPair(stack, previous, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    for role in order:
        replace(pair, load, getattr(pair, role), hind)
    pair.fail_over(kill=True)
    load.make_progress()
    assert_nothing_lost(load, pair.backup)


@pytest.mark.parametrize("upgraded", ["primary", "backup"])
def test_a_half_upgraded_pair_survives_kill_9_of_either_broker(stack, previous, hind, upgraded):
    pair = ReplicatedPair(stack, previous, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    replace(pair, load, getattr(pair, upgraded), hind)
    for role in ["backup", "primary"]:
        replace(pair, load, getattr(pair, role), hind if role == upgraded else previous, kill=True)
    assert_nothing_lost(load, pair.primary)


@pytest.mark.parametrize("role", ["primary", "backup"])
def test_one_broker_of_an_upgraded_pair_goes_back_and_is_upgraded_again(stack, previous, hind, role):
    pair = ReplicatedPair(stack, previous, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    for broker in [pair.backup, pair.primary]:
        replace(pair, load, broker, hind, while_down=partial(keep_level, previous=previous, is_upgraded=True))
    for program in [previous, hind]:
        known = files_of(getattr(pair, role))
        replace(pair, load, getattr(pair, role), program, while_down=partial(keep_level, previous=previous, is_upgraded=program == hind))
        load.drain(pair.primary)
        wait_for_deletions(known)
        # The backup serves for a while, so the earlier program writes the journal in either role.
        replace(pair, load, pair.primary, program if role == "primary" else hind, kill=True)
    assert_nothing_lost(load, pair.primary)


@pytest.mark.parametrize("kill", [False, True], ids=["SIGTERM", "kill -9"])
def test_a_single_broker_is_upgraded_goes_back_and_is_upgraded_again(stack, previous, hind, start_broker, kill):
    broker = start_broker(lambda _, **options: Broker(previous, **options), configure=CONFIGURE)
    load = start_load(stack, broker)
    for program in [hind, previous, hind]:
        end(broker, kill)
        load.stop()
        known = files_of(broker)
        use_program(broker, program)
        keep_level(broker, previous, program == hind)
        broker.start()
        assert_nothing_lost(load, broker)
        load = start_load(stack, broker)
        wait_for_deletions(known)


def test_a_copy_of_a_stopped_broker_is_restored_into_a_new_instance_and_upgraded(stack, previous, start_broker):
    old = start_broker(lambda _, **options: Broker(previous, **options), configure=CONFIGURE)
    load = start_load(stack, old)
    load.stop()
    new = start_broker(configure=CONFIGURE)
    for broker in [old, new]:
        end(broker, kill=False)
    shutil.rmtree(new.instance / "data")
    shutil.copytree(old.instance / "data", new.instance / "data")
    new.start()
    assert_nothing_lost(load, new)


def test_a_lost_pair_is_restored_from_a_copy_of_its_passive_broker(stack, hind, tmp_path):
    pair = ReplicatedPair(stack, hind, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    load.stop()
    end(pair.backup, kill=False)
    shutil.copytree(pair.backup.instance / "data", tmp_path / "copy")
    end(pair.primary, kill=True)
    for broker in [pair.primary, pair.backup]:
        shutil.rmtree(broker.instance / "data")
    shutil.copytree(tmp_path / "copy", pair.backup.instance / "data")
    mark = log_end(pair.backup)
    pair.backup.launch()
    wait_for_log(pair.backup, mark, PASSIVE)
    node_id = re.search(r"nodeID=([0-9a-f-]+)", pair.backup.log_text())[1]
    subprocess.run([pair.backup.instance / "bin" / "artemis", "activation", "force", "--node-id", node_id], check=True, timeout=60)
    wait_for_log(pair.backup, mark, ACTIVE)
    pair.rejoin(pair.primary)
    assert_nothing_lost(load, pair.primary)


def test_a_backup_of_the_earlier_version_publishes_the_will_of_a_clean_session(stack, previous, hind):
    pair = ReplicatedPair(stack, previous)
    pair.fail_over(kill=False)
    use_program(pair.primary, hind)
    pair.rejoin(pair.primary)
    with Mqtt(pair.primary.port("mqtt"), "recorder", session=3600) as recorder:
        recorder.subscribe("state")
    Mqtt(pair.primary.port("mqtt"), "polite", will=Will("state", "left in order", 1)).close()
    with Mqtt(pair.primary.port("mqtt"), "device", will=Will("state", "offline", 1)):
        pair.fail_over(kill=True)
        with Mqtt(pair.backup.port("mqtt"), "recorder", clean=False, session=3600) as recorder:
            assert recorder.message().payload == b"offline"
            recorder.publish("state", "end")
            assert recorder.message().payload == b"end"
    with Mqtt(pair.backup.port("mqtt"), "device", clean=False) as device:
        assert not device.present
