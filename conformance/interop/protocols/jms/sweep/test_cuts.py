# SPDX-License-Identifier: Apache-2.0
"""The sweep of cuts: a fixed sample, or with `--set cuts=PATTERN` all trials whose name matches. And proof that its checks can fail."""

import asyncio
import re

import pytest

from protocols.jms.sweep import plan
from protocols.jms.sweep.client_faults import client_fault
from protocols.jms.sweep.judge import faults
from protocols.jms.sweep.report import Report
from protocols.jms.sweep.runner import CONFIGURE, Jvm, Runner
from protocols.jms.sweep.trial import FRAMINGS, INPUTS, History, Trial
from support.broker import address_setting, changes

pytestmark = pytest.mark.needs("mvn", "java")


@pytest.mark.parametrize("client", FRAMINGS)
def test_after_a_cut_nothing_confirmed_is_lost_and_the_client_gets_on(client, program, against, start_broker, setting):
    pattern, report = setting("cuts", ""), Report(tells_client_faults=bool(setting("client-faults", 0)))
    broker = start_broker(configure=CONFIGURE, create_flags=["--no-autotune"])

    async def sweep():
        async with Jvm(client) as jvm:
            runner = Runner(program, jvm)
            await runner.use(broker)
            trials = [it for it in await plan.all_trials(runner, client) if re.search(pattern, str(it))] if pattern else plan.sample(client)
            runner.report = report.add
            await runner.run([it for it in trials if it.ending != "kill"])
            await runner.run_with_kills([it for it in trials if it.ending == "kill"], against == "hind")

    asyncio.run(sweep())
    print(report)
    broker.assert_alive()
    assert report.failed == []
    assert pattern or report.total("passed") > 2 * report.total("missed"), "the scripts no longer reach the sample's cuts"


def test_a_broker_that_drops_results_fails_a_trial(program, start_broker):
    broker = start_broker(configure=changes(CONFIGURE, address_setting("trial.*.out", default_ring_size=3)), create_flags=["--no-autotune"])

    async def run():
        async with Jvm("openwire") as jvm:
            runner = Runner(program, jvm)
            await runner.use(broker)
            return await runner.trial(Trial.parse("openwire:local:relay:async:close:up:11"))

    history = asyncio.run(run())
    assert not history.is_missed
    assert {"lost", "vanished"} <= {fault.cause for fault in faults(history)}
    assert client_fault(history, faults(history)) is None


def sound(script):
    """The history of a script that commits its first two inputs together, and then each by itself."""
    batches = {1: [0, 1], **{attempt: [attempt] for attempt in range(2, INPUTS)}}
    events = []
    for attempt, batch in batches.items():
        for position, name in enumerate(batch, 1):
            events += [f"took {attempt} {name}", f"sent {attempt}/{position}/{name}", f"found out {attempt}/{position}/{name}"]
        events.append(f"ended {attempt} confirmed")
    return History(Trial.parse(f"{script}:close"), events)


@pytest.mark.parametrize(("script", "removed", "added", "causes"), [
    ("core:auto:relay:blocking", ["found out 2/1/2"], [], ["lost", "vanished"]),
    ("core:auto:relay:blocking", [], ["found out 2/1/2"], ["duplicated"]),
    ("core:client:relay:blocking", [], ["found in 2"], ["returned"]),
    ("core:local:relay:async", [], ["starved"], ["starved"]),
    ("core:xa:relay:async", ["found out 1/2/1"], ["found in 1"], ["partial", "returned"]),
    ("core:xa:producer:blocking", ["ended 2 confirmed"], ["ended 2 undone"], ["undone"]),
    ("core:xa:consumer:blocking", ["ended 2 confirmed"], ["ended 2 undone"], ["vanished"]),
    ("core:xa:relay:async", [], ["refused 2", "heuristic 3 -4"], ["refused", "heuristic"]),
    ("qpid:local:relay:async", [], ["took 9 2", "ended 9 unknown", "found out 9/1/2"], ["repeated", "returned"]),
    ("qpid:local:relay:async", [], ["cut", "stuck"], ["stuck"]),
    ("qpid:local:relay:async", ["found out 2/1/2", "ended 2 confirmed"], ["ended 2 undone", "starved", "found in 2"], ["starved"]),
    ("openwire:local:relay:async", [], ["took 9 2", "ended 9 confirmed", "found out 9/1/2"], ["repeated", "returned"]),
    ("openwire:local:relay:async", ["found out 2/1/2", "ended 2 confirmed"], ["ended 2 undone", "found dead 2"], ["dead"]),
    ("openwire:xa:relay:audited", [], ["held in", "open 2"], ["held", "open"]),
])
def test_a_wrong_history_fails_and_is_not_taken_for_a_fault_of_the_client(script, removed, added, causes):
    history = sound(script)
    assert faults(history) == []
    history.events = [event for event in history.events if event not in removed] + added
    assert [fault.cause for fault in faults(history)] == causes
    assert client_fault(history, faults(history)) is None
