# SPDX-License-Identifier: Apache-2.0
"""A witness or voter whose disk fails is reported before the pair needs it, and still renews leases. Needs root, to mount."""

import re
import subprocess
from contextlib import ExitStack, contextmanager, suppress

import pytest

from support.broker import ACTIVE, wait_until
from support.disk import file_system, frozen, run
from support.loopback_cluster import BACKUP, PRIMARY, SINGLE, LoopbackCluster, launch, wait, wait_in_sync
from support.replicated_pair import IN_SYNC, log_end, wait_for_log
from support.stomp_py import Client
from support.witnessed_pair import WitnessedPair

pytestmark = pytest.mark.hind_only

CAUSE = "arbiter-cannot-store"


@contextmanager
def full(volume):
    # ext4 has a little more room after each sync.
    for size in [1 << 16, 1 << 10, 1 << 10]:
        with suppress(OSError), (volume / "foreign").open("ab", buffering=0) as file:
            while True:
                file.write(bytes(size))
        run("sync", "--file-system", str(volume))
    yield
    (volume / "foreign").unlink()


@contextmanager
def immutable(volume):
    """Stands in for a read-only file system, which cannot be remounted while the witness has its lock file open."""
    run("chattr", "+i", str(volume / "data"))
    try:
        yield
    finally:
        run("chattr", "-i", str(volume / "data"))


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def volume(stack):
    return stack.enter_context(file_system(mib=16))


@pytest.fixture
def pair(hind, tmp_path, volume, stack):
    return WitnessedPair(hind, tmp_path, stack, witness_data=volume / "data")


def wait_for_report(broker, is_reported):
    def agrees():
        causes = [fault["cause"] for fault in broker.http("/healthz").json()["faults"]]
        metric = re.search(rf'^artemis_fault{{.*cause="{CAUSE}"}} (\d)', broker.http("/metrics").text, re.MULTILINE)[1]
        return (CAUSE in causes, metric == "1") == (is_reported, is_reported)
    wait(agrees, f"{CAUSE} is {is_reported}")


def send(broker):
    with Client(broker.port("stomp")) as client:
        client.send("orders", "kept", persistent="true")


@pytest.mark.parametrize(("fault", "cause"), [(full, "No space left"), (immutable, "not permitted"), (frozen, "more than 5 s")])
def test_a_witness_that_cannot_store_is_reported_while_the_pair_serves_and_votes_after_its_recovery(pair, volume, fault, cause):
    address, brokers = f"127.0.0.1:{pair.witness_port}", [pair.primary, pair.backup]
    with fault(volume):
        for broker in brokers:
            wait_for_log(broker, 0, f"HIND5208: The witness {address} cannot store")
            wait_for_report(broker, True)
        assert re.search(f"HIND5202: .*{cause}", pair.witness.log.read_text())
        listed = subprocess.run([pair.primary.instance / "bin" / "artemis", "activation", "list"], capture_output=True, text=True, check=True)
        assert "this broker serves" in listed.stdout and f"{address} cannot store votes" in listed.stderr
        send(pair.primary)
    for broker in brokers:
        wait_for_log(broker, 0, f"The witness {address} can store votes again")
        wait_for_report(broker, False)
    assert "Votes can be stored" in pair.witness.log.read_text()
    assert "HIND5010" not in pair.primary.log_text(), "every renewal was answered"
    pair.primary.kill9()
    wait_for_log(pair.backup, 0, ACTIVE)


def test_a_failover_whose_vote_hangs_completes_when_the_disk_returns(pair, volume):
    with frozen(volume):
        pair.primary.kill9()
        wait_for_log(pair.backup, 0, "HIND5208")
        assert ACTIVE not in pair.backup.log_text()
    wait_for_log(pair.backup, 0, ACTIVE)
    send(pair.backup)


def test_a_broker_that_serves_alone_keeps_its_lease_when_its_backup_returns_to_a_hung_witness(pair, volume):
    assert pair.backup.stop() == 0
    wait_for_log(pair.primary, 0, "serving alone since")
    mark = log_end(pair.primary)
    with frozen(volume):
        wait_for_log(pair.primary, mark, "HIND5208")
        pair.backup.launch()
        # This warning comes later than a lease lasts.
        wait_for_log(pair.backup, pair.backup.log_start, "Replication started", "HIND5208")
        assert "HIND5011" not in pair.primary.log_text(mark) and IN_SYNC not in pair.primary.log_text(mark)
        send(pair.primary)
    wait_for_log(pair.primary, mark, IN_SYNC)


def test_a_witness_whose_disk_hangs_closes_its_port_at_a_signal(pair, volume):
    with frozen(volume):
        wait_until(lambda: "HIND5202" in pair.witness.log.read_text(), 60, "the error")
        pair.witness.process.terminate()
        wait_for_log(pair.primary, 0, "HIND5010")
        send(pair.primary)
    assert pair.witness.process.wait(30) == 0


def test_a_voting_broker_whose_disk_hangs_is_reported_by_the_active_broker_of_the_pair(hind, stack):
    volume = stack.enter_context(file_system())
    cluster = LoopbackCluster(stack, hind, ["a", "b", "node"])
    primary, backup = cluster.create("a", PRIMARY), cluster.create("b", BACKUP)
    node = cluster.create("node", [*SINGLE, "--data", str(volume / "data")])
    launch(cluster.members)
    wait(lambda: node.address in primary.voters(), "the node votes")
    wait_in_sync(primary, backup)
    with frozen(volume):
        wait_for_log(primary, 0, f"HIND5208: The voter {node.address} cannot store")
        wait_for_report(primary, True)
        send(primary)
    wait_for_report(primary, False)
