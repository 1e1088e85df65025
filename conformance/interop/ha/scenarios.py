# SPDX-License-Identifier: Apache-2.0
"""What is done to a pair while clients work: `a` is the primary, `b` the backup."""

import itertools
import shutil
import time
from collections.abc import Callable
from contextlib import ExitStack
from functools import partial
from typing import NamedTuple

from ha.arbiter import FrozenFiles, Processes
from ha.fill import Fill
from ha.node import ACTIVE, DISK_STALLED, PEER_STALLED, REPLICA_LOST, WITHDRAWN
from ha.run import Run, checks_for_active

BOTH_WAYS = [("a", "b"), ("b", "a")]


def rolling_restart(run: Run) -> None:
    run.begin()
    for node, other in [(run.a, run.b), (run.b, run.a)]:
        run.stop(node, heir=other if node is run.a else None)
        run.serves()
        run.start(node)
        run.paired()
        run.serves()


def full_stop(run: Run, stops: str, starts: str) -> None:
    """Both, in the order of their names; what was acknowledged between the two stops is what a wrong order may forget."""
    run.begin()
    first, second = (run.node(name) for name in stops)
    run.stop(first, heir=second if first is run.a else None)
    run.serves()
    run.stop(second)
    first, second = (run.node(name) for name in starts)
    run.start(first, alone=True)
    run.start(second, alone=True)
    run.serves()
    run.paired()


def killed(run: Run, name: str) -> None:
    run.begin(checks_for_active)
    run.kill(run.node(name))
    run.serves()
    run.start(run.node(name))
    run.paired()
    run.serves()


def killed_together(run: Run) -> None:
    run.begin(checks_for_active)
    run.kill(run.a, run.b)
    run.start(run.a, alone=True)
    run.start(run.b, alone=True)
    run.serves()
    run.paired()


def suspended(run: Run, seconds: float) -> None:
    run.begin(checks_for_active)
    run.event(f"SIGSTOP of a for {seconds} s")
    run.a.suspend()
    run.lasts(seconds)
    run.event("SIGCONT of a")
    run.a.resume()
    run.serves()
    run.paired()


def link_cut(run: Run, ways: list[tuple[str, str]], seconds: float) -> None:
    """Silently, and only between the brokers: clients reach both all the time."""
    run.begin(checks_for_active)
    run.event(f"link cut for {seconds} s")
    for way in ways:
        run.network.cut(*way)
    run.lasts(seconds)
    run.event("link healed")
    for way in ways:
        run.network.heal(*way)
    run.serves()
    run.paired()


def failback(run: Run) -> None:
    run.begin(checks_for_active)
    run.stop(run.a, heir=run.b)
    run.serves()
    run.start(run.a)
    run.paired()
    run.serves()


def joined(run: Run, fill: Fill) -> None:
    """A backup comes to a primary that has much already; then it has to have all of it."""
    run.begin(checks_for_active, backup=False, fill=fill)
    run.start(run.b)
    run.serves()
    run.kill(run.a)
    run.serves()


def disk_full(run: Run, name: str) -> None:
    run.begin(checks_for_active, own_disks=True)
    node = run.node(name)
    run.event(f"disk of {name} full")
    assert node.disk
    node.disk.fill()
    run.lasts(run.pace.fault_seconds)
    run.event(f"room on the disk of {name}")
    node.disk.free()
    run.revive(node)
    run.serves()
    run.paired()


def sync_fails(run: Run, name: str) -> None:
    """Every fsync of this broker fails; whatever it does then, it is started anew with a sound disk."""
    run.begin(checks_for_active)
    node = run.node(name)
    run.event(f"fsync fails on {name}")
    with node.syncs_with("error=EIO"):
        run.lasts(run.pace.fault_seconds)
        run.kill(node)
    run.serves()
    run.start(node)
    run.paired()
    run.serves()


def disk_hangs(run: Run, name: str) -> None:
    """The broker withdraws, the other one serves meanwhile, and the pair forms again without a restart of a process."""
    run.begin(checks_for_active, own_disks=True)
    node, other = (run.a, run.b) if name == "a" else (run.b, run.a)
    assert node.disk
    run.event(f"disk of {name} hangs")
    with node.disk.frozen():
        node.wait_for(WITHDRAWN, seconds=run.pace.served_seconds)
        run.serves()
        assert node.says(DISK_STALLED) and other.says(PEER_STALLED), "the stall is not logged"
        mark = node.mark()
        run.event(f"disk of {name} works")
    node.wait_for(node.standing_by, mark)
    run.paired()
    run.serves()


def assert_no_failover(run: Run) -> None:
    for node in run.nodes:
        assert not node.moments(f"{WITHDRAWN}|{REPLICA_LOST}") and len(node.moments(ACTIVE)) == (node is run.a), f"{node.name} has changed its role"


def both_disks_hang(run: Run) -> None:
    """As on one storage system: no broker would serve better than the other."""
    run.begin(checks_for_active, own_disks=True)
    run.event("both disks hang")
    with ExitStack() as stack:
        for node in run.nodes:
            assert node.disk
            stack.enter_context(node.disk.frozen())
        for node in run.nodes:
            node.wait_for(PEER_STALLED, seconds=run.pace.served_seconds)
        run.lasts(5)
        run.event("both disks work")
    run.serves()
    assert_no_failover(run)


def slow_syncs(run: Run, seconds: float) -> None:
    """The syncs of either broker, or of both, take up to 5 s."""
    run.begin(checks_for_active)
    run.event(f"slow syncs for {seconds} s")
    end = time.monotonic() + seconds
    for names, delay in zip(itertools.cycle(["a", "b", "ab"]), itertools.cycle([5000, 5000, 3000, 500, 4000])):
        if time.monotonic() > end:
            break
        with ExitStack() as stack:
            for name in names:
                stack.enter_context(run.node(name).syncs_with(f"delay_enter={delay}ms"))
            run.lasts(12)
    run.event("syncs are fast")
    run.serves()
    assert_no_failover(run)


def isolated(run: Run, name: str, others: list[str]) -> None:
    """Cut off from the other one and from the arbiter, while clients reach all."""
    run.begin(checks_for_active)
    run.event(f"{name} cut off")
    run.network.separate(name, *others)
    run.serves()
    run.event(f"{name} back")
    run.network.join(name, *others)
    run.paired()
    run.serves()


def empty_primary(run: Run) -> None:
    """The primary returns on an empty volume, and reaches the arbiter and the clients but not its backup."""
    run.begin(checks_for_active)
    run.kill(run.a)
    run.serves()
    shutil.rmtree(run.a.instance / "data")
    run.network.separate("a", "b")
    run.event("start of a without its data")
    run.a.launch()
    run.a.wait_for("its arbiter knows the pair", seconds=run.pace.served_seconds)
    run.serves()
    assert not run.a.says(ACTIVE), "the empty primary serves"
    run.event("link healed")
    run.network.join("a", "b")
    run.paired()
    run.serves()


def flapping(run: Run) -> None:
    """The link between them comes and goes, ever faster."""
    run.begin(checks_for_active)
    run.event("link flaps")
    for seconds in [5, 2.5, 1.2, 0.6, 0.3, 0.15, 0.043]:
        run.network.separate("a", "b")
        run.lasts(seconds)
        run.network.join("a", "b")
        run.lasts(seconds)
    run.event("link whole")
    run.serves()
    run.paired()


def arbiter_killed(run: Run) -> None:
    """A pair that is whole does not need it; and when it is back, it knows what was."""
    assert run.arbiter
    run.begin(checks_for_active)
    run.event("kill -9 of the arbiter")
    run.arbiter.kill()
    run.lasts(run.pace.fault_seconds)
    run.serves()
    run.event("kill -9 of a without an arbiter")
    run.a.end()
    run.lasts(2)
    run.event("start of the arbiter")
    run.arbiter.start()
    run.serves()
    run.start(run.a)
    run.paired()
    run.serves()


def arbiter_lacks_one(run: Run) -> None:
    """Of three servers or voters one is gone: the pair is as safe as before."""
    assert isinstance(run.arbiter, Processes)
    run.begin(checks_for_active)
    run.event("kill -9 of one of the arbiter's")
    run.arbiter.kill_one()
    run.serves()
    run.event("kill -9 of a with the rest")
    run.a.end()
    run.serves()
    run.start(run.a)
    run.paired()
    run.serves()
    run.arbiter.kill()
    run.arbiter.start()


def locks_frozen(run: Run) -> None:
    """The file system of the locks hangs: a pair that is whole goes on, and nobody takes over before it is back."""
    assert isinstance(run.arbiter, FrozenFiles)
    run.begin(checks_for_active)
    run.event("file system of the locks hangs")
    run.arbiter.freeze(True)
    run.lasts(run.pace.fault_seconds)
    run.serves()
    run.event("kill -9 of a meanwhile")
    run.a.end()
    run.lasts(3)
    run.event("file system of the locks works again")
    run.arbiter.freeze(False)
    run.serves()
    run.start(run.a)
    run.paired()
    run.serves()


def acceptor_stopped(run: Run) -> None:
    """The main acceptor is what Core clients and the other broker come through."""
    run.begin(checks_for_active)
    run.event("main acceptor of a stopped by management")
    run.manage(run.a, "acceptor.artemis", "stop")
    run.lasts(run.pace.fault_seconds)
    run.event("main acceptor of a started by management")
    run.manage(run.a, "acceptor.artemis", "start")
    run.revive(run.a)
    run.serves()
    run.paired()


class Scenario(NamedTuple):
    title: str
    play: Callable[[Run], None]
    long: bool = False  # only with --full, or by name
    shared: bool = False  # means something over a shared store, too
    arbitrated: bool = False  # only with an arbiter
    part: bool = False  # only with some of them, and by name


SCENARIOS = {
    "rolling-restart": Scenario("rolling restart, the command line's own XML", rolling_restart, shared=True),
    "full-stop": Scenario("full stop in the documented order", partial(full_stop, stops="ba", starts="ab"), shared=True),
    "wrong-stop-a-first": Scenario(
        "full stop in the wrong order, primary started first", partial(full_stop, stops="ab", starts="ab"), shared=True),
    "wrong-stop-b-first": Scenario(
        "full stop in the wrong order, backup started first", partial(full_stop, stops="ab", starts="ba"), shared=True),
    "kill-active": Scenario("kill -9 of the active, and its return", partial(killed, name="a"), shared=True),
    "kill-passive": Scenario("kill -9 of the passive, and its return", partial(killed, name="b"), shared=True),
    "kill-both": Scenario("kill -9 of both at once", killed_together, shared=True),
    "suspend": Scenario("SIGSTOP of the active, 5 s", partial(suspended, seconds=5), shared=True),
    "suspend-long": Scenario("SIGSTOP of the active, 70 s", partial(suspended, seconds=70), long=True),
    "cut-to-b": Scenario("link cut from the active to the passive, 5 s", partial(link_cut, ways=BOTH_WAYS[:1], seconds=5)),
    "cut-to-a": Scenario("link cut from the passive to the active, 5 s", partial(link_cut, ways=BOTH_WAYS[1:], seconds=5)),
    "cut": Scenario("link cut both ways, 5 s", partial(link_cut, ways=BOTH_WAYS, seconds=5)),
    "cut-to-b-long": Scenario(
        "link cut from the active to the passive, 90 s", partial(link_cut, ways=BOTH_WAYS[:1], seconds=90), long=True),
    "cut-to-a-long": Scenario(
        "link cut from the passive to the active, 90 s", partial(link_cut, ways=BOTH_WAYS[1:], seconds=90), long=True),
    "cut-long": Scenario("link cut both ways, 90 s", partial(link_cut, ways=BOTH_WAYS, seconds=90), long=True),
    "failback": Scenario("SIGTERM of the primary, and failback", failback, shared=True),
    "join": Scenario("a backup joins 50,000 × 1 KiB", partial(joined, fill=Fill(50_000, 1024))),
    "join-million": Scenario("a backup joins 1,000,000 × 100 bytes", partial(joined, fill=Fill(1_000_000, 100)), long=True),
    "join-large": Scenario("a backup joins 1 GiB of large messages", partial(joined, fill=Fill(1024, 1 << 20)), long=True),
    "disk-full-active": Scenario("disk full on the active", partial(disk_full, name="a")),
    "disk-full-passive": Scenario("disk full on the passive", partial(disk_full, name="b")),
    "sync-fails-active": Scenario("fsync fails on the active", partial(sync_fails, name="a")),
    "sync-fails-passive": Scenario("fsync fails on the passive", partial(sync_fails, name="b")),
    "disk-hangs-active": Scenario("disk hangs on the active", partial(disk_hangs, name="a")),
    "disk-hangs-passive": Scenario("disk hangs on the passive", partial(disk_hangs, name="b")),
    "disks-hang": Scenario("both disks hang", both_disks_hang),
    "slow-syncs": Scenario("syncs take up to 5 s, for 10 min", partial(slow_syncs, seconds=600), long=True, part=True),
    "isolated-active": Scenario(
        "active cut off from its peer and the arbiter", partial(isolated, name="a", others=["b", "witness"]), arbitrated=True),
    "isolated-passive": Scenario(
        "passive cut off from its peer and the arbiter", partial(isolated, name="b", others=["a", "witness"]), arbitrated=True),
    "empty-primary": Scenario("the primary returns empty, cut off from its peer", empty_primary, arbitrated=True, part=True),
    "flapping": Scenario("link between the two comes and goes", flapping, arbitrated=True),
    "arbiter-killed": Scenario("kill -9 of the arbiter, then of the active", arbiter_killed, arbitrated=True),
    "arbiter-lacks-one": Scenario(
        "kill -9 of one of the arbiter's three, then of the active", arbiter_lacks_one, arbitrated=True, part=True),
    "locks-frozen": Scenario("file system of the locks hangs", locks_frozen, arbitrated=True, part=True),
    "acceptor-stopped": Scenario("main acceptor of the active stopped by management", acceptor_stopped),
}
