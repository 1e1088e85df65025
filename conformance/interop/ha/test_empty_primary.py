# SPDX-License-Identifier: Apache-2.0
"""What a primary without data learns from its witness. `--scenario=empty-primary` of test_scenarios.py tries the other arbiters."""

import re
import shutil
import subprocess
from contextlib import ExitStack

import pytest

from support.broker import ACTIVE, Broker, Standby, free_offset, wait_until
from support.replicated_pair import IN_SYNC, log_end, wait_for_log
from support.stomp_py import Client, text
from support.witnessed_pair import WitnessedPair

pytestmark = pytest.mark.hind_only

WAITS, KNOWN, SILENT = "HIND4222", "its arbiter knows the pair", "does not say whether the pair exists"


@pytest.fixture
def pair(hind, tmp_path):
    with ExitStack() as stack:
        made = WitnessedPair(hind, tmp_path, stack)
        wait_for_log(made.primary, 0, IN_SYNC)
        yield made


def send(broker, body):
    with Client(broker.port("stomp")) as client:
        client.send("kept", body, persistent="true")


def activation(broker, *words):
    return subprocess.run([broker.instance / "bin" / "artemis", "activation", *words], capture_output=True, text=True, timeout=60, check=False)


def node_id(broker):
    return re.search(r"node id +(\S+)", activation(broker, "list", "--local").stdout)[1]


def wipe(*brokers):
    for broker in brokers:
        broker.kill9()
    for broker in brokers:
        shutil.rmtree(broker.instance / "data")


def launch(broker, *texts):
    mark = log_end(broker)
    broker.launch()
    wait_for_log(broker, mark, *texts)
    return mark


def test_it_waits_for_a_backup_that_is_down_also_after_a_restart_of_the_witness(pair):
    send(pair.primary, "before")
    pair.backup.kill9()
    wipe(pair.primary)
    pair.kill_witness()
    mark = launch(pair.primary, WAITS, SILENT)
    pair.start_witness()
    wait_for_log(pair.primary, mark, KNOWN)
    pair.backup.launch()
    wait_for_log(pair.primary, mark, IN_SYNC, ACTIVE)
    with Client(pair.primary.port("stomp")) as client:
        client.subscribe("kept")
        assert text(client.message()) == "before"


def test_a_forced_one_serves_under_the_node_id_of_the_pair_and_the_backup_merges(pair):
    send(pair.primary, "before")
    known = node_id(pair.primary)
    pair.backup.kill9()
    wipe(pair.primary)
    mark = launch(pair.primary, WAITS, KNOWN, known)
    assert node_id(pair.primary) == known
    assert activation(pair.primary, "force", "--node-id", "none").returncode == 1
    assert activation(pair.primary, "force", "--node-id", known).returncode == 0
    wait_for_log(pair.primary, mark, ACTIVE, known)
    send(pair.primary, "after")
    pair.backup.launch()
    wait_for_log(pair.primary, mark, IN_SYNC)
    with Client(pair.primary.port("stomp")) as client:
        client.subscribe("kept")
        assert {text(client.message()) for _ in range(2)} == {"before", "after"}


def test_a_pair_whose_brokers_are_both_empty_starts_anew(pair):
    known = node_id(pair.primary)
    wipe(pair.primary, pair.backup)
    mark = launch(pair.primary, KNOWN)
    pair.backup.launch()
    wait_for_log(pair.primary, mark, ACTIVE, IN_SYNC)
    assert node_id(pair.primary) != known


def test_a_second_pair_without_a_group_name_starts_on_the_same_witness_and_has_a_record_of_its_own(pair):
    first, second = free_offset(), free_offset()
    primary = pair.start(Broker, first, second)
    backup = pair.start(Standby, second, first, "--backup")
    wait_for_log(primary, 0, IN_SYNC)
    assert WAITS not in primary.log_text()
    known = [node_id(pair.primary), node_id(primary)]
    wipe(pair.backup, backup, pair.primary, primary)
    assert [node_id(pair.primary), node_id(primary)] == known


@pytest.mark.given("--previous-hind")
def test_a_witness_of_the_last_release_is_used_as_before_and_learns_the_pair_when_it_is_upgraded(hind, pytestconfig, tmp_path):
    with ExitStack() as stack:
        pair = WitnessedPair(hind, tmp_path, stack, witness_program=pytestconfig.getoption("--previous-hind"))
        wait_for_log(pair.primary, 0, "HIND4223", ACTIVE, IN_SYNC)
        known = node_id(pair.primary)
        pair.kill_witness()
        pair.witness_program = hind
        pair.start_witness()
        mark = log_end(pair.backup)
        wipe(pair.primary)
        wait_for_log(pair.backup, mark, ACTIVE)
        wait_until(lambda: node_id(pair.primary) == known, 20, "the backup stores the record")
