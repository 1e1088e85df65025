# SPDX-License-Identifier: Apache-2.0
"""Chooses the trials of a client: a fixed sample, or all, for which it counts the packets of each script."""

from pathlib import Path

from protocols.jms.sweep.proxy import DOWN, UP, Cut
from protocols.jms.sweep.runner import Runner
from protocols.jms.sweep.trial import History, Trial, scripts

SAMPLE = [Trial.parse(line) for line in Path(__file__).with_name("sample.txt").read_text().splitlines() if not line.startswith("#")]
# About the packets that each client sends until its session is open.
OPENING = {"core": 16, "qpid": 7, "openwire": 5}


def sample(client: str) -> list[Trial]:
    """The trials of sample.txt, and a few cuts of each script. The scripts have different ordinals."""
    trials = [trial for trial in SAMPLE if trial.script.client == client]
    for number, script in enumerate(scripts(client)):
        first = OPENING[client] + number % 5
        cuts = [Cut(direction, ordinal) for direction in [UP, DOWN] for ordinal in range(first, first + 15, 5)]
        trials += [Trial(script, "close", (cut,)) for cut in cuts] + [Trial(script, "kill", (cut,)) for cut in cuts[1::2]]
    return trials


def cuts_of(history: History, connection: int) -> list[Cut]:
    passed = history.passed[connection]
    return [Cut(direction, ordinal) for direction in [UP, DOWN] for ordinal in range(1, passed[direction] + 1)]


def in_second_batch(history: History) -> Cut:
    """The cut after the client's first packet that follows the first input of that batch."""
    before = history.events[:history.events.index("took 2 2")]
    return Cut(UP, 1 + sum(event.startswith(f"packet 0 {UP}") for event in before))


async def all_trials(runner: Runner, client: str) -> list[Trial]:
    whole = await runner.run([Trial(script) for script in scripts(client)])
    once = await runner.run([Trial(it.trial.script, "close", (in_second_batch(it),)) for it in whole])
    trials = [Trial(it.trial.script, ending, (cut,)) for ending in ["close", "silence", "kill"] for it in whole for cut in cuts_of(it, 0)]
    return trials + [Trial(it.trial.script, "twice", (*it.trial.cuts, cut)) for it in once for cut in cuts_of(it, 1)]
