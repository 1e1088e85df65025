# SPDX-License-Identifier: Apache-2.0
"""The gate's part of the fault sweep: every workload without a fault, a fixed sample of trials, and proof that the checks can fail."""

from pathlib import Path

import pytest

from storage.sweep import plan
from storage.sweep.client import STREAM
from storage.sweep.jobs import run_all
from storage.sweep.report import all_logs, describe
from storage.sweep.trial import Trial
from storage.sweep.workload import JOURNAL, LARGE, Single
from storage.sweep.workloads import WORKLOADS

pytestmark = pytest.mark.hind_only

SAMPLE = [line for line in Path(__file__).with_name("sample.txt").read_text().splitlines() if not line.startswith("#")]


def run(hind, trial):
    [outcome] = run_all(hind, [Trial.parse(trial)])
    if outcome.skipped:
        pytest.skip(outcome.skipped)
    print(all_logs(outcome))
    return outcome


@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_workload_passes_without_a_fault_and_reaches_its_subject(hind, workload):
    outcome = run(hind, workload)
    assert not outcome.cause, describe(hind, outcome)
    assert plan.unreached(outcome) == []


@pytest.mark.parametrize("trial", SAMPLE)
def test_after_a_failed_operation_the_brokers_have_what_they_confirmed(hind, trial):
    outcome = run(hind, trial)
    assert not outcome.cause, describe(hind, outcome)
    assert outcome.failed_call, "the workload no longer makes this operation; choose another from `--list`"


def lose_a_message(workload):
    workload.consume(large=1)
    workload.ledger.messages[0].may_be_gone = False


def lose_a_message_of_a_history(workload):
    workload.ledger.add(STREAM, 10).is_confirmed = True


def forget_an_acknowledgement(workload):
    workload.ledger.messages[0].must_be_gone = True


def alter_a_body(workload):
    workload.ledger.messages[0].size += 1


def repeat_a_message(workload):
    """The later sends push its duplicate id out of the broker's cache."""
    workload.client.send(LARGE, 300, 10)
    workload.ledger.messages[0].is_confirmed = False
    workload.send(large=1)
    workload.client.read(LARGE)


@pytest.mark.parametrize(("spoil", "cause"), [
    (lose_a_message, "lost"),
    (lose_a_message_of_a_history, "lost"),
    (forget_an_acknowledgement, "returned"),
    (alter_a_body, "altered"),
    (repeat_a_message, "duplicated"),
])
def test_a_broker_that_differs_from_the_ledger_fails_the_trial(hind, monkeypatch, spoil, cause):
    class Spoiled(Single):
        def run(self):
            self.bring_up()
            self.send(large=2)
            spoil(self)

    monkeypatch.setitem(WORKLOADS, "spoiled", Spoiled)
    assert run(hind, "spoiled").cause == cause


def test_a_power_loss_takes_a_confirmed_message_that_was_not_synced(hind, monkeypatch):
    class Unsynced(Single):
        def run(self):
            self.bring_up()
            self.send(journal=1)
            # To the model, the broker's further syncs do not happen.
            self.deployment.injector.caches[self.broker.volume].follow_sync = lambda call, fails: None
            self.send(journal=1)
            self.step("fail")
            self.send(journal=1)

    monkeypatch.setitem(WORKLOADS, "unsynced", Unsynced)
    outcome = run(hind, "unsynced:fail:broker:write:journal/hind-data-N.hjn:1:EIO:once:power-loss")
    assert (outcome.cause, outcome.detail) == ("lost", f"{JOURNAL} lacks the confirmed messages [1]")
