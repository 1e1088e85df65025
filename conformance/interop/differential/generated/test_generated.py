# SPDX-License-Identifier: Apache-2.0
"""Replays the recorded histories on Hind, and tests the generator's own parts. Artemis's distribution provides the Java clients."""

import copy
import re

import pytest

from differential.generated import recorded
from differential.generated.compare import compare, summary
from differential.generated.draw import draw
from differential.generated.faults import FAULTS
from differential.generated.rules import RULES
from differential.generated.shrink import shrink
from differential.generated.stage import SLOW, stage
from differential.generated.values import QUEUE_FIELDS, SETTINGS
from support.paths import REPOSITORY


@pytest.mark.hind_only
@pytest.mark.timeout(1800)  # It plays every history, which takes minutes of CPU time on a slow machine.
def test_hind_answers_as_artemis_did(hind, artemis):
    histories, answers = zip(*recorded.load(), strict=True)
    assert list(histories[:len(FAULTS)]) == FAULTS, "faults.py has changed; record Artemis's answers again"
    with stage(hind, artemis) as broker:
        verdicts = list(map(compare, histories, answers, broker.play(histories), strict=True))
        # A busy broker may not have been at rest. Alone and slowly, it is.
        for at in [at for at, verdict in enumerate(verdicts) if verdict.unexplained][:20]:
            verdicts[at] = compare(histories[at], answers[at], broker.play([histories[at]], 2 * SLOW)[0])
    print(summary(verdicts))
    failures = "\n".join(str(it) for it in verdicts if it.unexplained)
    assert not failures, failures
    ending = {rule.name for rule in RULES if rule.ends}
    assert {it.history.name: it.rules & ending for it in verdicts[:len(FAULTS)] if it.rules & ending} == {}


def test_each_rule_has_a_name_and_a_row():
    rows = [line for line in (REPOSITORY / "docs/reference/differences.md").read_text(encoding="utf-8").splitlines() if line[:1] == "|"]
    assert [rule.name for rule in RULES if not any(rule.words in row for row in rows)] == []
    assert len({rule.name for rule in RULES}) == len(RULES)


def test_every_address_setting_and_queue_attribute_of_the_schema_is_drawn(artemis):
    schema = (artemis.parents[1] / "schema/artemis-configuration.xsd").read_text(encoding="utf-8")

    def names(of):
        inside = schema.partition(f'complexType name="{of}"')[2].partition("\n   </xsd:complexType>")[0]
        return set(re.findall(r'<xsd:(?:element|attribute) name="([^"]+)"', inside)) - {"match", "name"}

    assert names("addressSettingType") == {name for group in SETTINGS.values() for part in group for name in part}
    assert names("queueType") | {"filter-string"} == set(QUEUE_FIELDS)


def test_the_rules_excuse_few_missing_deliveries():
    excused = []
    for history, answers in recorded.load():
        for number, field in [(number, field) for number, it in enumerate(answers) for field in it if field.startswith("got|")]:
            faulty = copy.copy(answers)
            faulty[number] = {name: value for name, value in answers[number].items() if name != field}
            excused.append(not compare(history, answers, faulty).unexplained)
    print(f"{sum(excused)} of {len(excused)} missing deliveries are excused")
    assert len(excused) > 200 and sum(excused) < len(excused) / 10


def test_a_history_shrinks_to_the_parts_that_its_difference_needs():
    def judge(history):
        has_large = any(message.get("large") for step in history.steps for message in step.get("messages", []))
        steps = [{"do": "start"}, *history.steps]
        return compare(history, [{"result": False}] * len(steps), [{"result": has_large and step["do"] == "list"} for step in steps])

    failed = next(verdict for seed in range(100) if (verdict := judge(draw(seed))).unexplained)
    history = shrink(failed, lambda histories: list(map(judge, histories))).history
    assert (history.configuration, [step["do"] for step in history.steps]) == ([], ["send", "list"])
    assert [set(message) for message in history.steps[0]["messages"]] == [{"id", "large"}]
