# SPDX-License-Identifier: Apache-2.0
"""The faults of the clients themselves. Each also occurs with Artemis, and docs/getting-started/clients.md names it.

A function here recognises one of them by its traces in a history, and returns the findings that it explains.
"""

from collections import defaultdict
from collections.abc import Callable
from itertools import pairwise

from protocols.jms.sweep.judge import Fault, Ledger
from protocols.jms.sweep.trial import History

DELIVERIES = {"core": "75", "qpid": "20"}
AMQP_TRANSFER, AMQP_DISPOSITION = ("down", DELIVERIES["qpid"]), ("up", "21")
CORE_CREATE_CONSUMER, CORE_CREDIT, CORE_XA_FAILED, CORE_START = "40", "70", "39", "67"
XA_RBINTEGRITY = "103"


def caused(faults: list[Fault], *causes: str) -> list[Fault]:
    return [fault for fault in faults if fault.cause in causes]


def failures(history: History, call: str, text: str) -> int:
    return sum(event.startswith(f"failed {call} ") and text in event for event in history.events)


def until_given_up(history: History) -> History:
    """The history before a script that does not get on closes its connection."""
    end = next((at for at, event in enumerate(history.events) if event in {"stuck", "starved"}), None)
    return History(history.trial, history.events[:end])


def last_connection(history: History) -> list[tuple[str, str]]:
    """The direction and kind of each packet of the script's last connection, if it has reconnected. Recovery's have no consumer."""
    connections = defaultdict[str, list[tuple[str, str]]](list)
    for number, direction, kind, *dropped in until_given_up(history).of("packet"):
        if not dropped:
            connections[number].append((direction, kind))
    consuming = [it for number, it in connections.items() if number != "0" and ("down", DELIVERIES[history.trial.script.client]) in it]
    return consuming[-1] if consuming else []


def abandoned_branches(history: History) -> list[str]:
    """The attempts whose commit in one phase the OpenWire client has refused by itself."""
    lines = [words for words in map(str.split, history.events) if words[0] == "ended" or words[:2] == ["failed", "commit-one-phase"]]
    return [after[1] for before, after in pairwise(lines) if before[0] == "failed" and before[2] == XA_RBINTEGRITY]


def acknowledges_before_receive_returns(history: History, faults: list[Fault]) -> list[Fault]:
    vanished = caused(faults, "vanished")
    is_its_script = history.trial.script[1:] == ("auto", "relay", "blocking")
    return vanished if is_its_script and len(vanished) <= failures(history, "work", "AMQ2190") else []


def stays_stopped(history: History, faults: list[Fault]) -> list[Fault]:
    """The reconnect has restored the consumer without starting it, and the application's start has come later."""
    sent = [kind for direction, kind in last_connection(history) if direction == "up" and kind not in {CORE_CREDIT, CORE_XA_FAILED}]
    after = sent[sent.index(CORE_CREATE_CONSUMER) + 1:] if CORE_CREATE_CONSUMER in sent else []
    return caused(faults, "starved") if CORE_START in after and after[0] != CORE_START else []


def keeps_messages_after_rollback(history: History, faults: list[Fault]) -> list[Fault]:
    """The broker has transferred every input that is left, and the client has not settled it."""
    packets = last_connection(history)
    unsettled = packets.count(AMQP_TRANSFER) - packets.count(AMQP_DISPOSITION)
    ledger = Ledger(history)
    has_rolled_back = history.trial.script.mode == "local" and set(ledger.outcomes.values()) != {"confirmed"}
    is_remedied = history.trial.script.variant == "renewing"
    return caused(faults, "starved") if has_rolled_back and not is_remedied and unsettled >= len(ledger.left) > 0 else []


def doubles_prefetched_messages(history: History, faults: list[Fault]) -> list[Fault]:
    """This text is the client's own, for a commit that it turns into a rollback."""
    has_failed = failures(history, "commit", "Transaction failed and has been rolled back.")
    return caused(faults, "repeated", "returned") if has_failed and history.trial.script.variant in {"blocking", "async"} else []


def misses_a_cut_during_recovery(history: History, faults: list[Fault]) -> list[Fault]:
    """The proxy has closed the second connection too, and the client has opened no third."""
    before = until_given_up(history)
    has_missed = len(before.of("cut")) == 2 and all(int(words[0]) < 2 for words in before.of("packet"))
    return caused(faults, "stuck", "starved") if has_missed else []


def abandons_a_branch(history: History, faults: list[Fault]) -> list[Fault]:
    """With its duplicate check, the client also keeps the branch's messages until the consumer's next transaction."""
    abandoned = abandoned_branches(history)
    ledger = Ledger(history)
    kept = {name for attempt in abandoned for name in ledger.batches[attempt]}
    keeps_all_left = history.trial.script.variant == "audited" and ledger.left and kept.issuperset(ledger.left)
    return [it for it in faults if (it.cause == "open" and it.attempt in abandoned) or (it.cause == "starved" and keeps_all_left)]


def delivers_two_copies(history: History, faults: list[Fault]) -> list[Fault]:
    """A second copy must have no effect, unless the first is in the same transaction."""
    ledger = Ledger(history)
    doubled = {f"input {name} " for attempt, batch in ledger.batches.items() if ledger.outcomes.get(attempt) == "confirmed"
               for name in batch if batch.count(name) > 1}
    refused = [it for it in caused(faults, "returned") if ledger.outcomes.get(it.attempt) in {"undone", "unknown"}]
    return refused + [it for it in caused(faults, "repeated") if it.detail.startswith(tuple(doubled))]


def rejects_a_redelivery(history: History, faults: list[Fault]) -> list[Fault]:
    """The broker has no limit of attempts here, so only the client's duplicate check makes dead letters."""
    return caused(faults, "dead") if history.trial.script.variant == "audited" else []


RECOGNISERS: dict[str, list[Callable[[History, list[Fault]], list[Fault]]]] = {
    "core": [acknowledges_before_receive_returns, stays_stopped],
    "qpid": [keeps_messages_after_rollback, doubles_prefetched_messages, misses_a_cut_during_recovery],
    "openwire": [abandons_a_branch, delivers_two_copies, rejects_a_redelivery, misses_a_cut_during_recovery],
}


def client_fault(history: History, faults: list[Fault]) -> str | None:
    """The name of the client's first fault in a trial, if its faults explain all findings."""
    explained = {it.__name__: it(history, faults) for it in RECOGNISERS[history.trial.script.client]}
    if {fault for found in explained.values() for fault in found} != set(faults):
        return None
    return next(name for name, found in explained.items() if found)
