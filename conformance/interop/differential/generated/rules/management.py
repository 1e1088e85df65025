# SPDX-License-Identifier: Apache-2.0
"""Known differences in management operations, and in what management shows."""

from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import any_queue, is_forwarded_to, is_non_destructive, is_paging, named_queue, refused
from differential.part import ABSENT


def is_subscription(it: Mismatch) -> bool:
    return it.action == "subscribe" and it.queue("routingType") == "MULTICAST" and not named_queue(it)


RULES = [
    Rule("MQTT queue", "The queue of an MQTT subscription is temporary unless",
         "queue|*|filter, queue|*|durable, queue|*|temporary, queue|*|autoCreated",
         lambda it: it.by == "mqtt" and it.action == "subscribe"
         and (it.hind == "" if it.name == "filter" else it.queue("routingType") == "ANYCAST" if it.name == "autoCreated"
              else not it.step.get("durable"))),
    Rule("one subscriber", "The queue of an unshared subscription has", "queue|*|maxConsumers",
         lambda it: is_subscription(it) and it.hind == 1 and not it.step.get("shared")),
    Rule("one subscriber, not none", "The queue of an unshared subscription has", "result",
         lambda it: it.action == "subscribe" and it.has("default-max-consumers", 0) and refused(it) == (True, False)
         and any_queue(it, "maxConsumers", 1), ends=True),
    Rule("last value by key", "`lastValue` is true for a queue that has a", "queue|*|lastValue",
         lambda it: it.hind is True and it.beside("lastValueKey") == ("colour", "colour")),
    Rule("last value by update", "`updateQueue` and a reload change `last-value` and", "queue|*|lastValue*",
         lambda it: it.action in ("updateQueue", "reload") and it.artemis == it.before(it.field)
         and "last-value" in str(it.step), ends=True),
    Rule("update keeps the filter", "`updateQueue` without a filter keeps the filter; an", "queue|*|filter",
         lambda it: it.action == "updateQueue" and it.artemis == "" and it.hind == it.before(it.field), ends=True),
    Rule("user of a forwarding queue", "A queue that a divert creates has no user", "queue|*|user",
         lambda it: it.hind == "" and is_forwarded_to(it)),
    Rule("address without a type", "`updateAddress` accepts an empty list of routing types", "result",
         lambda it: it.action == "updateAddress" and it.step["parameters"][1] == "" and refused(it) == (True, False), ends=True),
    Rule("paged schedule", "`scheduledCount` includes a paged message only once", "queue|*|scheduledCount",
         lambda it: is_paging(it) and it.hind < it.artemis),
    Rule("non-destructive counts", "A message of a non-destructive queue counts once, and",
         "queue|*|messageCount, queue|*|deliveringCount, queue|*|messagesAcked",
         lambda it: is_non_destructive(it)
         and (it.name != "messageCount" or it.artemis - it.hind == it.beside("deliveringCount")[0] - it.beside("deliveringCount")[1])),
    Rule("move without a target", "A moved or retried message stays on its queue", "queue|*|messageCount",
         lambda it: it.action in ("moveMessages", "retryMessages", "sendMessagesToDeadLetterAddress") and it.hind > it.artemis
         and it.step["resource"] == f"queue.{it.subject}", ends=True),
    Rule("order of a paged list", "A list has the paged messages of a queue in the order", "holds|*",
         lambda it: is_paging(it) and sorted(it.artemis) == sorted(it.hind) and (it.has("priority") or it.has("by", "mqtt"))),
    Rule("queue becomes configured", "An automatic queue or address that `broker.xml` names", "*|autoCreated, queue|*|user",
         lambda it: it.action in ("restart", "reload") and it.both(it.field) in ((True, False), ("", it.before(it.field)))),
    Rule("added routing type", "A routing type that a client has added to an address", "address|*|routingTypes",
         lambda it: it.action in ("restart", "reload") and it.hind == "ANYCAST,MULTICAST" and it.artemis in it.hind, ends=True),
    Rule("retroactive by reload", "A reload makes existing addresses retroactive", "queue|*.retro|routingType",
         lambda it: it.action == "reload" and it.artemis == ABSENT, ends=True),
    Rule("auto-deletion by reload", "A changed `auto-delete-queues` applies to existing", "queue|*|autoDelete",
         lambda it: it.has("do", "reload") and it.has("auto-delete-queues")),
    Rule("reload below the consumers", "A reload applies a `max-consumers` that is below the", "queue|*|maxConsumers",
         lambda it: it.action == "reload" and 0 <= it.hind < it.queue("consumerCount"), ends=True),
    Rule("subscription that has left the file", "A queue that is removed from `broker.xml` is an",
         "result, queue|~.sub|address, queue|~.sub|filter",
         lambda it: it.step.get("durable")
         and any(entry.get("name") == "~.sub" and entry not in it.entries for entry in it.history.configuration), ends=True),
    Rule("count beyond a page", "`countMessages` with a filter examines all messages", "result",
         lambda it: it.action == "countMessages" and it.has("management-browse-page-size", 2) and not any(refused(it))
         and it.artemis < it.hind <= it.queue("messageCount", it.step["resource"].removeprefix("queue."))),
    Rule("routing name of a divert", "A divert without a `routing-name` shows its own name", "stored|*|BINDING_ADDED|_AMQ_RoutingName",
         lambda it: it.artemis == "<UUID>" and "divert" in it.hind),
]
