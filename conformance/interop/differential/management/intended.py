# SPDX-License-Identifier: Apache-2.0
"""Where a management operation of Hind has another result or effect than Artemis's on purpose."""

import re
from collections.abc import Callable
from typing import Any

from differential.part import ABSENT, Difference, Observed

BAD_FILTER = "AMQ229020: Invalid filter: column {}: expected an identifier, a literal, a sign, NOT or '(', found the end of the selector"
ERRORS = {
    "messages/bad-filter/*": BAD_FILTER.format(9),
    "*/*-bad-filter": BAD_FILTER.format(4),
    "messages/parameters/move-to-null": "AMQ229049: No queue found for null",
    "queues/create-json-malformed": "AMQ229229: Failed to parse JSON queue configuration: queue",
    "queues/destroy-with-consumer": "AMQ229025: Cannot delete queue @.busy on binding @.busy - it has consumers",
    "views/queues-bad-field": "No enum constant for the field colour",
    "views/queues-bad-operation": "No enum constant for the operation LIKE",
}
DIVERT_ERRORS = {
    "diverts/create-existing": "A different divert named @.divert already exists",
    "diverts/create-without-address": "Invalid divert configuration: address is missing",
    "diverts/create-without-forwarding-address": "Invalid divert configuration: forwarding-address is missing",
}
TAKES_NOTHING = "messages/target-disabled/{0}*|messages/target-purging/{0}*|messages/target-full-drop/{0}*"
NOT_DESTROYED = "stays on its queue if no queue takes its copy"
COPY_REFUSED = "A message that an operator expires or dead-letters stays on its queue"
REJECTS = "messages/target-disabled/{0}|messages/target-purging/{0}|messages/target-filtering/{0}"
OTHER_USER = "`sendMessage` sends as the user who makes the request"
ADDITIONAL = "JSON results have a few more members"


def as_in(group: str) -> Callable[[Observed], Any]:
    """What Artemis answers to the same request in another group of cells."""
    return lambda it: it.recorded[f"messages/{group}/{it.cell.rpartition('/')[2]}"].get(it.field, ABSENT)


def as_in_cell(cell: str) -> Callable[[Observed], Any]:
    return lambda it: it.recorded[cell].get(it.field, ABSENT)


def as_with_own_user(it: Observed) -> Any:
    return it.recorded[it.cell.replace("no-user", "text")].get(it.field, ABSENT)


def without(pattern: str) -> Callable[[Observed], Any]:
    """Artemis's messages without the text that matches."""
    return lambda it: [re.sub(pattern, "", message) for message in it.artemis]


def unmoved(observed: Observed) -> object:
    """The source after Artemis has refused a move."""
    return observed.recorded["messages/target-missing/move-one"].get(observed.field, ABSENT)


def dropped_copies_stored(it: Observed) -> Any:
    return it.recorded[it.cell.replace("full-drop", "full-block")][it.field]


def xid_in_hexadecimal(it: Observed) -> list[str]:
    return [f"{it.artemis[0].partition(' ')[0]} 7:{b'listPreparedTransactions True'.hex()}:{b'branch'.hex()}"]


DIFFERENCES = [
    # A missing target is the case in which Artemis, too, leaves the source alone.
    *(Difference(NOT_DESTROYED, TAKES_NOTHING.format(verb), "@.q *", as_in("target-missing")) for verb in ("move", "retry")),
    Difference(NOT_DESTROYED, "messages/target-filtering/retry*", "@.q *", as_in("target-missing")),
    Difference(NOT_DESTROYED, "messages/origin-other-address/*", "@.q *", as_in("origin-deleted-subscription")),
    Difference(NOT_DESTROYED, TAKES_NOTHING.format("*-one"), "result", False),
    Difference(NOT_DESTROYED, TAKES_NOTHING.format("move-red"), "result", 0),
    Difference(COPY_REFUSED, REJECTS.format("dead-letter-*") + "|" + REJECTS.format("expire-*"), "@.q *", unmoved),
    Difference(COPY_REFUSED, "messages/target-filtering/expire-one", "result", False),
    Difference(COPY_REFUSED, REJECTS.format("expire-red"), "result", 0),
    Difference("A failed operation leaves its message", "messages/target-full-fail/*", "@.q messageCount", 3),
    Difference("A failed operation leaves its message", "messages/target-full-fail/*|*/move-one-rejecting", "@.q deliveringCount", ABSENT),
    Difference("A failed operation leaves its message", "*/move-one-rejecting", "@.q messageCount", 3),
    Difference("A failed operation leaves its message", "messages/target-full-fail/move-one", "@.q delivers", ["a", "b", "c"]),
    Difference("A failed operation leaves its message", "*/move-one-rejecting", "@.q delivers",
               [f"{label} _AMQ_DUPL_ID={label}" for label in "abc"]),
    Difference("also survive a restart, and do not count as killed",
               "messages/target-missing/dead-letter-red|messages/target-without-queue/dead-letter-red"
               "|messages/settings-no-address/dead-letter-red", "@.q messagesKilled", ABSENT),
    Difference("full under `DROP` still stores", "messages/target-full-drop/dead*|messages/target-full-drop/expire*", "@.to *",
               dropped_copies_stored),
    Difference("gives the message a new `messageID`", "*/priority-one", "same id", False),
    Difference("keeps its place in the queue", "messages/scheduled/deliver-*", "@.q delivers", ["a", "c"]),
    Difference("`browse` returns JSON objects", "*/browse*", "form", "JSON"),
    Difference(OTHER_USER, "*/no-user", "*", as_with_own_user),
    Difference(OTHER_USER, "*/other-user", "result error",
               "AMQ229031: Unable to validate user from connection. Username: other; SSL certificate subject DN: unavailable"),
    Difference(OTHER_USER, "*/other-user", "@*|listed*|result is*", ABSENT),
    Difference("honours `_AMQ_SCHED_DELIVERY`", "messages/send-to-*/scheduled", "*", lambda it: (
        1 if "scheduledCount" in it.field else False if it.field.startswith("result") else ABSENT if "listed." in it.field else [])),
    *(Difference("Some error texts differ", cells, "result error", error) for cells, error in ERRORS.items()),
    *(Difference("`createDivert` fails", cell, "result error", error) for cell, error in DIVERT_ERRORS.items()),
    Difference("`createDivert` fails", "|".join(DIVERT_ERRORS), "result", ABSENT),
    Difference("applies the `view` and `edit` roles at once", "settings/roles-13", "role amq",
               lambda it: it.artemis | {"view": True, "edit": True}),
    Difference("`prefetchPageMessages`", "views/addresses-*", "*.prefetchPageMessages", "-1"),
    Difference(ADDITIONAL, "queues/*-json*", "*.consumer-priority", 0),
    Difference(ADDITIONAL, "queues/create-json*", "*.enabled", True),
    Difference(ADDITIONAL, "queues/create-json-existing-ignored", "result(JSON).*", as_in_cell("queues/create-json")),
    Difference(ADDITIONAL, "queues/update-json", "result(JSON).filter-string", "a = 1"),
    Difference(ADDITIONAL, "clients/consumers-of-queue", "*.queueName|*.deliveringCount", as_in_cell("clients/consumers-json")),
    Difference(ADDITIONAL, "messages/amqp/*", "last.type", 3),
    Difference("no statistics of producers", "clients/producers", "*.lastProducedMessageID|*.msgSent|*.msgSizeSent", ABSENT),
    Difference("no statistics of producers", "clients/producers", "*.name", ""),
    Difference("no statistics of producers", "clients/*", "*.messagesAcknowledgedAwaitingCommit", ABSENT),
    Difference("A guest's session is listed", "clients/sessions-of-guest", "*.user", "a"),
    Difference("`clearDuplicateIdCache` returns", "control/address/clear-duplicate-ids-twice", "result", False),
    Difference("prints an XID", "transactions/listPreparedTransactions", "result", xid_in_hexadecimal),
    Difference("has no duplicate id and no schedule", "messages/duplicate/dead*|messages/duplicate/expire*", "@.to delivers",
               without(r"(?<=@\.q) _AMQ_DUPL_ID=.")),
    Difference("has no duplicate id and no schedule", "messages/duplicate/dead*|messages/duplicate/expire*", "cached ids", 1),
    Difference("has no duplicate id and no schedule", "messages/scheduled/dead-letter-red", "@.to *", as_in("ready")),
    Difference("`_AMQ_ORIG_ADDRESS` is the address alone", "messages/origin-fqqn/retry-one|messages/send-to-queue/diverted", "* delivers",
               without(r"::\S+")),
    Difference("`countMessages` with a filter examines all messages", "messages/page-size-2/count-*", "result*", as_in("ready")),
    Difference("A retried message returns only to its own queue", "messages/target-subscriptions/retry-*", "@.sibling *", ABSENT),
]
