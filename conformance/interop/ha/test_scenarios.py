# SPDX-License-Identifier: Apache-2.0
"""A replicated pair, or one over a shared store, under faults, with real clients that keep a ledger: is anything acknowledged lost?

Without options these are the runs of CI. Any of the options below replaces them by one set-up with every scenario that suits it:

    --pair=shared-store                  also replicated, or the name of an arbiter (witness, cluster, etcd …)
    --scenario=cut --scenario=join       only these
    --protocol=core-a --protocol=core-b  only these clients; -a and -b know one broker only
    --isolation-policy=available         both brokers may serve for a while
    --full                               long faults, and more load between them

`--while-passive=closed` or `redirect` sets that value on all acceptors, also in the runs of CI. Without it, CI has some runs of each
value, and another set-up has what `create` writes. A client that knows only the backup needs `redirect`.

`--runs=10 --report=FILE` writes a Markdown table. pytest keeps the folder of a failed run, with instances, logs and ledgers.

The two brokers and their clients each have a network namespace, so this needs root. The clients are stomp.py, paho-mqtt,
python-qpid-proton, and the JMS clients of Artemis 2.44 (`core`), Artemis 2.57 (`core57`), Qpid (`amqp-jms`) and ActiveMQ Classic
(`openwire`). If a fault leaves two brokers active, what stays on the wrong one counts as lost. A run also fails if a client is not served
again, or the pair does not form again.

With `--against=artemis`, Artemis 2.44 loses messages in `rolling-restart`, `cut-long` and `acceptor-stopped`.
"""

import subprocess
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple

import pytest

from ha.arbiter import ARBITERS
from ha.node import create_set, isolation_policy, policy, store_flags
from ha.programs import JMS_PROTOCOLS, PYTHON_PROTOCOLS, USUAL
from ha.report import report
from ha.run import FULL, SHORT, Run
from ha.scenarios import SCENARIOS

pytestmark = [pytest.mark.namespaces("net"), pytest.mark.needs("ip")]


class Setup(NamedTuple):
    pair: str = "replicated"
    protocols: list[str] = USUAL


def suited(pair, full=False):
    """The scenarios that run with such a pair unless others are named."""
    return [name for name, it in SCENARIOS.items()
            if (full or not it.long) and not it.part and (it.shared or pair != "shared-store") and (pair in ARBITERS or not it.arbitrated)]


STOMP = ["stomp"]
# Step of CI → its set-up, and scenarios by their whilePassive. `None` is what `create` writes.
#
# What the brokers do does not depend on the protocol, so most scenarios have one client. All clients meet each way in which a client
# finds the next broker: past a closed port and by a redirect, after a stop and after a kill, and after a time without any broker.
# .ci/long runs every scenario with all clients and both values.
CI = {
    "all clients, closed ports": (Setup(), {"closed": ["rolling-restart", "wrong-stop-b-first"]}),
    "all clients, redirects": (Setup(), {"redirect": ["kill-active"]}),
    "all clients, shared store": (Setup("shared-store"), {"closed": ["kill-active"]}),
    "Core without its acceptor": (Setup(protocols=[*STOMP, "core"]), {"closed": ["acceptor-stopped"]}),
    "restarts and kills": (Setup(protocols=STOMP), {"closed": ["full-stop", "kill-active", "kill-passive", "kill-both"],
                                                    "redirect": ["full-stop", "wrong-stop-a-first", "wrong-stop-b-first", "kill-passive"]}),
    "network faults": (Setup(protocols=STOMP), {"closed": ["suspend", "cut-to-a", "cut"], "redirect": ["cut-to-b", "cut", "failback"],
                                                None: ["join"]}),
    "disks that hang": (Setup(protocols=STOMP), {"closed": ["disk-hangs-active", "disks-hang"], "redirect": ["disk-hangs-passive"]}),
    "shared store": (Setup("shared-store", STOMP), {"closed": suited("shared-store")[::2], "redirect": suited("shared-store")[1::2]}),
    "witness": (Setup("witness", PYTHON_PROTOCOLS), {"closed": ["kill-active", "empty-primary"], "redirect": ["isolated-active"]}),
    "voting cluster": (Setup("cluster", PYTHON_PROTOCOLS), {"closed": ["isolated-active"], "redirect": ["arbiter-lacks-one"]}),
    "OpenWire": (Setup(protocols=["openwire"]), {None: ["rolling-restart", "cut"], "redirect": ["wrong-stop-b-first", "kill-active"]}),
}


def pytest_generate_tests(metafunc):
    option = metafunc.config.getoption
    steps = CI
    if any(map(option, ["--pair", "--scenario", "--protocol", "--isolation-policy", "--full"])):
        setup = Setup(option("--pair") or "replicated", option("--protocol") or USUAL)
        for given, known in [([setup.pair], ["replicated", "shared-store", *ARBITERS]), (option("--scenario"), SCENARIOS),
                             (setup.protocols, [*PYTHON_PROTOCOLS, *JMS_PROTOCOLS])]:
            assert set(given) <= set(known), f"{', '.join(given)}: choose from {', '.join(known)}"
        steps = {setup.pair: (setup, {None: option("--scenario") or suited(setup.pair, option("--full"))})}
    metafunc.parametrize(("setup", "scenario"), [
        pytest.param(setup, SCENARIOS[name], id=f"{step}: {name}, run {number}",
                     marks=[pytest.mark.step(step), pytest.mark.needs(*needs(setup)), pytest.mark.while_passive(value)])
        for step, (setup, by_value) in steps.items() for value, names in by_value.items() for name in names
        for number in range(1, option("--runs") + 1)])


def needs(setup):
    has_java = setup.pair.startswith("zookeeper") or not JMS_PROTOCOLS.keys().isdisjoint(setup.protocols)
    return ["mvn", "java"] * has_java + ["etcd"] * setup.pair.startswith("etcd")


@pytest.fixture(scope="module")
def outcomes(pytestconfig, program):
    """Title of the scenario → its outcomes, for the table of --report."""
    collected = defaultdict(list)
    yield collected
    if file := pytestconfig.getoption("--report"):
        said = subprocess.run([program, "version"], capture_output=True, text=True, timeout=120, check=False).stdout
        version = next((line.strip() for line in said.splitlines() if any(map(str.isdigit, line))), program.name)
        Path(file).write_text(report(version, collected), encoding="utf-8")


@pytest.fixture
def arbiter(setup, network, program, tmp_path):
    if setup.pair not in ARBITERS:
        yield None
        return
    made = ARBITERS[setup.pair](network, program, tmp_path)
    try:
        made.start()
        yield made
    finally:
        made.kill()


@pytest.fixture
def run(setup, network, arbiter, program, tmp_path, pytestconfig, passive_flags):
    flags = [*store_flags(setup.pair, tmp_path), *passive_flags]
    isolation = pytestconfig.getoption("--isolation-policy")
    configure = policy(arbiter.policy, arbiter.connector) if arbiter and not isolation else isolation_policy(isolation)
    nodes = create_set(network, "ab", program, tmp_path, flags, configure)
    with Run(nodes, network, tmp_path, FULL if pytestconfig.getoption("--full") else SHORT, setup.protocols, arbiter) as made:
        yield made


def test_nothing_acknowledged_is_lost(run, scenario, outcomes, pytestconfig):
    outcome = run.play(scenario.play)
    outcomes[scenario.title].append(outcome)
    outcome.check(may_split=pytestconfig.getoption("--isolation-policy") == "available")
