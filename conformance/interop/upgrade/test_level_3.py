# SPDX-License-Identifier: Apache-2.0
"""Cluster state and large transactions between a program of format level 2 and the one under test."""

import re
import shutil

import pytest

from support.broker import ACTIVE, Broker, Standby, changes, core_settings, free_offset, wait_until
from support.replicated_pair import IN_SYNC, PASSIVE, ReplicatedPair, end, log_end, use_program, wait_for_log
from upgrade import journal
from upgrade.clients import SECONDS, Stomp, commit_branch, is_retained, prepare_large_branch, retain
from upgrade.load import Load
from upgrade.steps import keep_level

pytestmark = [pytest.mark.given("--previous-hind"), pytest.mark.previous_level(2)]

RISES = "rises to format level 3"
# Enough for each phase of a commit to outlast the kill.
PARTS = 400


def data(broker):
    return broker.instance / "data"


def assert_level(folder, level):
    assert journal.stated_level(folder) == level
    assert (max(journal.kinds(folder)) > journal.LAST_KIND_OF_LEVEL_2) == (level == 3)


def pair_policy(xml):
    """No failback, so that both brokers can be killed while they serve; and no voting, because the third broker is down then."""
    xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", re.sub(r"<allow-failback>\w*</allow-failback>", "", xml))
    xml = re.sub(r"<(primary|backup)>", r"\g<0><isolation-policy>safe</isolation-policy>", xml)
    return xml.replace("<backup>", "<backup><allow-failback>false</allow-failback>")


def start_node(stack, program, offset, others, *flags, kind=Broker):
    members = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in others)
    flags = ["--no-autotune", "--clustered", "--static-cluster", members, "--cluster-user", "c", "--cluster-password", "secret", *flags]
    configure = changes(core_settings(journal_file_size="256K"), pair_policy)
    broker = stack.enter_context(kind(program, flags, offset=offset, configure=configure))
    stack.callback(broker.print_log)
    return broker


class Stored:
    """What a node has stored for its cluster while `member` was up, and a large XA branch in doubt. `member` is down afterwards."""

    def __init__(self, name, node, member):
        self.name, self.topic, self.news = name, f"state/{name}", f"news.{name}"
        with Stomp(node.port("stomp")) as here, Stomp(member.port("stomp")) as there:
            here.manage("broker", "createAddress", self.news, "MULTICAST")
            there.create_subscription(f"far.{name}", self.news)
            here.wait_for_binding(self.news, f"far.{name}")
            retain(member.port("mqtt"), self.topic, "deleted while the member is down")
            wait_until(lambda: is_retained(node.port("mqtt"), self.topic), SECONDS, "the retained message", pause=0.05)
            member.kill9()
            retain(node.port("mqtt"), self.topic, "")
            here.create_bridge(f"bridge.{name}")
            here.create_wide_address(f"wide.{name}")
        self.prepared = prepare_large_branch(node.port("core"), name, f"wide.{name}")

    def check(self, node, member):
        """The node has all of it although the member is down, and uses it when the member is back."""
        name = self.name
        with Stomp(node.port("stomp")) as here:
            assert f"bridge.{name}" in here.manage("broker", "getBridgeNames")
            here.put(self.news, "while the member is down", {"destination-type": "MULTICAST"})
            assert here.count(f"wide.{name}") == 0
            commit_branch(node.port("core"), name)
            assert here.take_all(f"wide.{name}", f"wide.{name}") == self.prepared
            # A kill may leave a branch of the load in doubt. Those have the format 1.
            assert [it for it in here.manage("broker", "listPreparedTransactions") if "= 1:" not in it] == []
        member.start()
        with Stomp(member.port("stomp")) as there:
            wait_until(lambda: there.count(f"far.{name}") == 1, SECONDS, "the forwarded message", pause=0.05)
        wait_until(lambda: not is_retained(member.port("mqtt"), self.topic), SECONDS, "the deletion", pause=0.05)
        assert not is_retained(node.port("mqtt"), self.topic)


def kill_during_large_commit(active, passive, address, is_decided):
    """Kills the active broker when its peer has some parts, or the last one. Returns the messages that must then arrive."""
    earlier, mark = journal.commits_of_level_2(data(passive)), log_end(passive)

    def new_commits():
        return [has_last for commit, has_last in journal.commits_of_level_2(data(passive)).items() if commit not in earlier]

    with Stomp(active.port("stomp")) as client:
        client.create_wide_address(address)
        bodies = client.begin_large_commit(address, PARTS)
        wait_until(lambda: any(it or not is_decided for it in new_commits()), SECONDS, "parts at the peer", pause=0.001)
        active.kill9()
        assert client.frame() is None, "the commit was answered before the kill"
    wait_for_log(passive, mark, ACTIVE)
    return bodies if is_decided else []


@pytest.mark.parametrize("is_decided", [False, True], ids=["before the last part", "after the last part"])
@pytest.mark.parametrize("upgraded", ["primary", "backup"])
def test_a_mixed_pair_fails_over_both_ways_with_cluster_state_and_a_large_commit(stack, previous, hind, upgraded, is_decided):
    first, second, third = free_offset(), free_offset(), free_offset()
    programs = {role: hind if role == upgraded else previous for role in ["primary", "backup"]}
    active = start_node(stack, programs["primary"], first, [second, third], "--replicated")
    passive = start_node(stack, programs["backup"], second, [first, third], "--replicated", "--backup", kind=Standby)
    member = start_node(stack, previous, third, [first, second])
    load = Load([active, passive])
    stack.callback(load.stop)
    for name in ["there", "back"]:
        load.make_progress()
        stored = Stored(name, active, member)
        expected = kill_during_large_commit(active, passive, f"moved.{name}", is_decided)
        active, passive = passive, active
        with Stomp(active.port("stomp")) as client:
            wait_until(lambda: client.count(f"moved.{name}") >= len(expected), SECONDS, "the commit", pause=0.05)  # noqa: B023
            stored.check(active, member)
            assert client.take_all(f"moved.{name}", f"moved.{name}") == expected
            # The peer is down, so its level is unknown. It must still be able to return.
            client.create_bridge(f"alone.{name}")
        mark = log_end(active)
        passive.launch()
        wait_for_log(active, mark, IN_SYNC)
    assert load.lost(active) == {}
    print(f"{sum(map(len, load.acknowledged.values()))} messages acknowledged, 0 lost")
    for broker in [active, passive]:
        assert_level(data(broker), 2)


def test_the_data_of_a_killed_cluster_node_opens_and_after_the_rise_is_refused_unchanged(stack, previous, hind):
    first, second = free_offset(), free_offset()
    node, member = start_node(stack, previous, first, [second]), start_node(stack, previous, second, [first])
    stored = Stored("old", node, member)
    node.kill9()
    use_program(node, hind)
    keep_level(node, previous, is_upgraded=True)
    node.start()
    assert_level(data(node), 2)
    stored.check(node, member)
    assert node.log_text().count(RISES) == 1
    stored = Stored("new", node, member)
    node.kill9()
    assert_level(data(node), 3)

    def files():
        return {path: path.read_bytes() for path in data(node).rglob("*") if path.is_file()}

    before = files()
    use_program(node, previous)
    keep_level(node, previous, is_upgraded=False)
    mark = node.launch()
    assert node.process.wait(SECONDS) != 0
    assert "the data has format level 3, and this version of Hind reads up to level 2" in node.log_text(mark)
    assert files() == before
    use_program(node, hind)
    keep_level(node, previous, is_upgraded=True)
    node.start()
    stored.check(node, member)


def test_an_earlier_program_is_refused_as_the_backup_after_the_rise_until_it_is_upgraded(stack, previous, hind):
    pair = ReplicatedPair(stack, hind)
    with Stomp(pair.primary.port("stomp")) as client:
        client.create_bridge("bridge")
        for broker in [pair.primary, pair.backup]:
            wait_for_log(broker, 0, RISES)
            assert_level(data(broker), 3)
        end(pair.backup, kill=False)
        shutil.rmtree(data(pair.backup))
        use_program(pair.backup, previous)
        mark, backup_mark = log_end(pair.primary), pair.backup.launch()
        wait_for_log(pair.primary, mark, "HIND5007", "it supports format level 2, and this broker's data has level 3", "Upgrade")
        client.put("orders", "served without a backup")
    wait_for_log(pair.backup, backup_mark, PASSIVE)
    end(pair.backup, kill=False)
    assert IN_SYNC not in pair.backup.log_text(backup_mark)
    use_program(pair.backup, hind)
    pair.rejoin(pair.backup)
    pair.fail_over(kill=True)
    with Stomp(pair.backup.port("stomp")) as client:
        assert (client.count("orders"), client.manage("broker", "getBridgeNames")) == (1, ["bridge"])


def test_a_shared_store_rises_only_when_both_brokers_are_upgraded(stack, previous, hind, tmp_path):
    flags = ["--no-autotune", "--shared-store", "--failover-on-shutdown", "--data", str(tmp_path)]

    class Waiting(Broker):
        ready = "AMQ221032"

    primary = stack.enter_context(Broker(hind, flags))
    backup = stack.enter_context(Waiting(previous, [*flags, "--backup"]))

    def fail_over():
        mark = log_end(backup)
        primary.kill9()
        wait_for_log(backup, mark, ACTIVE)
        with Stomp(backup.port("stomp")) as client:
            return client.manage("broker", "getBridgeNames")

    with Stomp(primary.port("stomp")) as client:
        client.create_bridge("mixed")
    assert fail_over() == ["mixed"]
    assert_level(tmp_path, 2)
    end(backup, kill=False)
    primary.start()
    use_program(backup, hind)
    backup.start()
    with Stomp(primary.port("stomp")) as client:
        def has_risen():
            client.manage("broker", "addConnector", "upgraded", "tcp://127.0.0.1:1")
            return RISES in primary.log_text()
        wait_until(has_risen, SECONDS, "the rise", pause=0.1)
    assert_level(tmp_path, 3)
    assert fail_over() == ["mixed"]
