# SPDX-License-Identifier: Apache-2.0
"""A pair of 0.2.0 is upgraded under load, and then uses what that release lacks: a further backup, and `whilePassive=closed`.

A later release creates a pair with closed ports, so only the test of the further backup runs with it.
"""

import re

import pytest

from support.broker import ACTIVE, DEFAULT_PORTS, Broker, free_offset, wait_until
from support.replicated_pair import CREDENTIALS, IN_SYNC, PASSIVE, ReplicatedPair, log_end, wait_for_log
from upgrade.load import CONFIGURE
from upgrade.steps import assert_nothing_lost, replace, start_load

pytestmark = [pytest.mark.given("--previous-hind"), pytest.mark.previous_level(2)]

ROLES = ["backup", "primary"]


class Spare(Broker):
    ready = PASSIVE


def close_while_passive(broker):
    """Edits all acceptors, which takes effect at the next start."""
    xml = broker.instance / "etc" / "broker.xml"
    xml.write_text(re.sub("(?=</acceptor>)", ";whilePassive=closed", xml.read_text(encoding="utf-8")), encoding="utf-8")


def open_ports(broker):
    return [name for name in DEFAULT_PORTS if broker.accepts(name)]


@pytest.mark.previous_level(2, or_later=True)
def test_an_upgraded_pair_gains_a_spare_and_survives_two_failures(stack, previous, hind):
    pair = ReplicatedPair(stack, previous, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    for role in ROLES:
        replace(pair, load, getattr(pair, role), hind)
    members = ",".join(f"tcp://127.0.0.1:{broker.port('core')}" for broker in [pair.primary, pair.backup])
    flags = ["--no-autotune", "--replicated", "--backup", "--static-cluster", members, *CREDENTIALS]
    spare = stack.enter_context(Spare(hind, flags, offset=free_offset(), configure=CONFIGURE))
    stack.callback(spare.print_log)
    load.brokers.append(spare)
    load.make_progress()
    assert IN_SYNC not in spare.log_text()

    mark = log_end(pair.backup)
    pair.fail_over(kill=True)
    wait_for_log(pair.backup, mark, ACTIVE, IN_SYNC)
    wait_for_log(spare, 0, IN_SYNC)
    load.make_progress()
    pair.backup.kill9()
    wait_for_log(spare, 0, ACTIVE)
    load.make_progress()
    assert_nothing_lost(load, spare)


@pytest.mark.parametrize("order", [ROLES, ROLES[::-1]], ids="-then-".join)
def test_an_upgraded_pair_is_changed_to_closed_one_broker_at_a_time(stack, previous, hind, order):
    pair = ReplicatedPair(stack, previous, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    for role in order:
        replace(pair, load, getattr(pair, role), hind)
    assert open_ports(pair.backup) == list(DEFAULT_PORTS)
    assert pair.backup.log_text(pair.backup.log_start).count("Add whilePassive=closed") == 1
    for role in order:
        replace(pair, load, getattr(pair, role), hind, while_down=close_while_passive)
    wait_until(lambda: not open_ports(pair.backup), 60, "the closing of the backup's ports", pause=0.05)
    pair.fail_over(kill=True)
    load.make_progress()
    assert_nothing_lost(load, pair.backup)


@pytest.mark.parametrize("upgraded", ROLES)
def test_a_closed_broker_beside_the_earlier_program_survives_kill_9_of_either(stack, previous, hind, upgraded):
    pair = ReplicatedPair(stack, previous, CONFIGURE)
    load = start_load(stack, pair.primary, pair.backup)
    replace(pair, load, getattr(pair, upgraded), hind, while_down=close_while_passive)
    # The earlier program takes a refused connection as proof of death.
    assert pair.backup.accepts("core")
    for role in ROLES:
        replace(pair, load, getattr(pair, role), hind if role == upgraded else previous, kill=True)
    assert_nothing_lost(load, pair.primary)
