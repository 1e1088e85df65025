#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A replicated pair, or one over a shared store, under faults, with real clients that keep a ledger: is anything acknowledged lost?

    python3 conformance/interop/ha.py --hind target/release/hind               every scenario once, short
    python3 conformance/interop/ha.py --artemis HOME/bin/artemis rolling-restart
    python3 conformance/interop/ha.py --hind … --runs 10 --full --report ha-table.md
    python3 conformance/interop/ha.py --hind … --shared-store             two brokers over one folder
    python3 conformance/interop/ha.py --hind … --isolation-policy available cut    both may serve for a while
    python3 conformance/interop/ha.py --hind … --arbiter witness isolated-active   a third party says who serves
    python3 conformance/interop/ha.py --hind … --protocol core-a --protocol core-b     clients that know one broker only

Two brokers, made by `create --replicated` and `create --replicated --backup`, and their clients each have a network
namespace (ha/network.py), so it has to run as root on Linux with `ip`; full disks need `mkfs.ext4`, failing ones `strace`.
Clients are stomp.py, paho-mqtt, python-qpid-proton, and the JMS clients of Artemis 2.44 (`core`), Artemis 2.57 (`core57`), Qpid
(`amqp-jms`) and, if it is named, ActiveMQ Classic (`openwire`), which need `java`, and `mvn` the first time.

Prints a Markdown table. The exit status is 1 if anything that was acknowledged did not reach a client that knows both
brokers, a broker answered that should not have (`no_late_answer`), a client program ended before it was told to, or a
scenario could not go on. What a fault leaves two active brokers with counts as lost if it stands on the wrong one.

Artemis 2.44 loses messages in `rolling-restart`, `cut-long` and `acceptor-stopped`: that is how to see that this can fail.
"""

import argparse
import shutil
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from ha.arbiter import ARBITERS
from ha.network import Network
from ha.node import Node
from ha.programs import JMS_PROTOCOLS, PYTHON_PROTOCOLS, USUAL, build_jms
from ha.report import report
from ha.run import FULL, SHORT, Run
from ha.scenarios import SCENARIOS


def arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    program = parser.add_mutually_exclusive_group(required=True)
    program.add_argument("--hind", dest="program", help="the program under test")
    program.add_argument("--artemis", dest="program", help="bin/artemis of a distribution")
    parser.add_argument("--runs", type=int, default=1, help="of each scenario")
    parser.add_argument("--shared-store", action="store_true", help="the two have one store and its lock, not two copies")
    parser.add_argument("--isolation-policy", choices=["safe", "safe-standby", "available"], help="of a replicated pair of Hind")
    parser.add_argument("--arbiter", choices=ARBITERS, help="the third party that a replicated pair of Hind asks")
    parser.add_argument("--full", action="store_true", help="long faults and more load between them")
    parser.add_argument("--report", type=Path, help="writes the table there, too")
    parser.add_argument("--protocol", action="append", choices=[*PYTHON_PROTOCOLS, *JMS_PROTOCOLS], help="only these clients; may be given again")
    parser.add_argument("--keep", type=Path, help="keeps instances, logs and ledgers there")
    parser.add_argument("--seconds", type=int, default=900, help="ends as failed after this time")
    parser.add_argument("scenarios", nargs="*", metavar="scenario", help=f"only these: {', '.join(SCENARIOS)}")
    options = parser.parse_args()
    if unknown := set(options.scenarios) - set(SCENARIOS):
        parser.error(f"no such scenario: {', '.join(sorted(unknown))}")
    return options


def play(name, options, home, network, nodes, arbiter):
    """All runs of a scenario, one after the other."""
    outcomes = []
    for number in range(1, options.runs + 1):
        folder = home / f"{name}-{number}"
        shutil.rmtree(folder, ignore_errors=True)
        folder.mkdir()
        print(f"{name}, run {number} of {options.runs}", flush=True)
        run = Run(nodes, network, folder, FULL if options.full else SHORT, options.protocol or USUAL, arbiter)
        try:
            outcomes.append(run.play(SCENARIOS[name].play))
        finally:
            run.end()
        print(f"    {outcomes[-1].acknowledged} acknowledged, lost: {outcomes[-1].lost or 'none'}, {outcomes[-1].late} late answers", flush=True)
    return outcomes


def limit_time(seconds):
    """Ended from outside or by time, this process leaves through its `with` blocks, so that nothing stays behind."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"FAILED: not done after {seconds} s"))
    signal.alarm(seconds)


def main():
    options = arguments()
    limit_time(options.seconds)
    build_jms(options.protocol or USUAL)
    program = Path(options.program).resolve()
    names = options.scenarios or [name for name, scenario in SCENARIOS.items()
                                  if (options.full or not scenario.long) and not scenario.part
                                  and (scenario.shared or not options.shared_store) and (options.arbiter or not scenario.arbitrated)]
    said = version(program)
    home = options.keep or Path(tempfile.mkdtemp(prefix="hind-ha."))
    home.mkdir(parents=True, exist_ok=True)
    outcomes, arbiter = {}, None
    try:
        with Network() as network:
            store = home / "store" if options.shared_store else None
            arbiter = ARBITERS[options.arbiter](network, program, home) if options.arbiter else None
            if arbiter:
                arbiter.start()
            nodes = [Node(network, name, program, home, store, options.isolation_policy, arbiter) for name in ["a", "b"]]
            for node in nodes:
                node.create(backup=node.name == "b")
            for name in names:
                outcomes[SCENARIOS[name].title] = play(name, options, home, network, nodes, arbiter)
    finally:
        if arbiter:
            arbiter.kill()
        if not options.keep:
            shutil.rmtree(home, ignore_errors=True)
        # What was done before the time was over counts, too.
        text = report(said, outcomes)
        print(f"\n{text}", flush=True)
        if options.report:
            options.report.write_text(text, encoding="utf-8")
    both_may_serve = options.isolation_policy == "available"
    return 0 if all(outcome.good(both_may_serve) for runs in outcomes.values() for outcome in runs) else 1


def version(program):
    """What `PROGRAM version` says first."""
    said = subprocess.run([program, "version"], capture_output=True, text=True, timeout=120, check=False).stdout
    return next((line.strip() for line in said.splitlines() if any(map(str.isdigit, line))), program.name)


if __name__ == "__main__":
    sys.exit(main())
