# SPDX-License-Identifier: Apache-2.0
"""Known differences in which messages are stored and delivered, and in refusals."""

from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import (
    COUNTS,
    EFFECTS,
    added,
    address,
    address_types,
    any_queue,
    asked_type,
    has_last_values,
    has_ring,
    is_non_destructive,
    is_paging,
    loses_nothing,
    named_queue,
    refused,
    values,
)
from differential.part import ABSENT

# The conditions by which Artemis names no cause.
UNSPECIFIC = ("ActiveMQInternalErrorException", "JMSException", "XAException -7", "amqp:internal-error", "rejected failed",
              "DISCONNECT 0x83", "disconnected")


def conditions(it: Mismatch) -> tuple[str, ...]:
    return tuple(str(value).removeprefix("refused: ") for value in it.both(it.field))


def duplicate_ids(it: Mismatch) -> list[str]:
    return [message["duplicate"] for message in it.step.get("messages", []) if "duplicate" in message]


def lacks_only_non_durable(it: Mismatch) -> bool:
    volatile = [message["id"] for step in it.steps for message in step.get("messages", []) if step.get("qos") == 0 or "durable" in message]
    if it.name == "messageCount":
        return it.action == "restart" and bool(0 < it.artemis - it.hind <= len(volatile))
    missing = {name for name in it.artemis if name not in it.hind}
    return bool(missing) and missing <= set(volatile)


def lacks_only_replaced(it: Mismatch) -> bool:
    """Whether each message that only Artemis's consumer got has a later one with its last value."""
    sent = [message for step in it.steps for message in step.get("messages", [])]
    replaced = {message["id"] for at, message in enumerate(sent) for key in ("key", "colour")
                if key in message and any(later.get(key) == message[key] for later in sent[at + 1:])}
    missing = {name for name in it.artemis if name not in it.hind}
    return bool(missing) and missing <= replaced


def was_emptied(it: Mismatch) -> bool:
    counts = [answer.get(f"queue|{it.subject}|messageCount", 0) for answer in it.of_artemis[:it.number]]
    return any(count and 0 in counts[at:] for at, count in enumerate(counts))


def repeats(it: Mismatch) -> bool:
    """Whether Artemis has given this consumer a message more than once."""
    names = [name for answer in it.of_artemis[:it.number + 1] for name in answer.get(it.field, [])]
    return len(set(names)) < len(names)


RULES = [
    Rule("specific error", "A refusal has the error condition of its cause", "result",
         lambda it: refused(it) == (True, True) and it.artemis.endswith(UNSPECIFIC)
         and conditions(it)[1] not in ("no answer", "disconnected")),
    Rule("two faults", "A request with an invalid filter and another fault", "result",
         lambda it: refused(it) == (True, True) and "='" in str(it.step)
         and (any(word in it.hind for word in ("InvalidFilter", "InvalidSelector", "invalid-field"))
              or conditions(it) == ("detach amqp:invalid-field", "detach amqp:illegal-state"))),
    Rule("MQTT 3 password", "A wrong password gets return code 4", "result",
         lambda it: conditions(it) == ("reason 0x5", "reason 0x4") and "password" in it.step),
    Rule("invalid MQTT filter", "A filter with `#` before its last level closes the", "result",
         lambda it: it.step.get("name") == "~.#.a" and refused(it)[1], ends=True),
    Rule("MQTT without an address", "A publication to an address that is missing", "result",
         lambda it: it.by == "mqtt" and it.action == "send" and address_types(it) == ABSENT and refused(it) == (False, True)
         and added(it)[0] == 0, ends=True),
    Rule("STOMP NACK", "`NACK` is a failed delivery attempt", COUNTS,
         lambda it: it.by == "stomp" and it.step.get("how") == "fail", ends=True),
    Rule("STOMP selector on an FQQN", "A selector also applies to a consumer of a multicast", "got|*, queue|*|filter",
         lambda it: (consumer := it.consumer(it.subject) or it.step).get("by") == "stomp" and "selector" in consumer
         and "::" in consumer["name"], ends=True),
    Rule("duplicate in a transaction", "A transaction that sends the same duplicate id twice", "result",
         lambda it: "transaction" in it.step and len(set(duplicate_ids(it))) < len(duplicate_ids(it))
         and refused(it) == (False, True), ends=True),
    Rule("duplicate at a forwarding address", "A duplicate id is checked only at the address", EFFECTS,
         lambda it: duplicate_ids(it) and it.has("forwarding-address") and not refused(it)[1]
         and (refused(it)[0] or added(it)[1] > added(it)[0]), ends=True),
    Rule("divert of a deleted address", "A divert stays in effect when its address is deleted", EFFECTS,
         lambda it: it.action == "send" and it.has("forwarding-address") and loses_nothing(it)
         and any(step.get("operation") == "deleteAddress" and step["parameters"] == [address(it), True] for step in it.steps), ends=True),
    Rule("reload deletes an address with a divert", "`config-delete-addresses` also deletes an address that has a divert",
         "address|*|routingTypes",
         lambda it: it.action == "reload" and it.step.get("remove") == it.subject and it.hind == ABSENT
         and it.has("config-delete-addresses", "FORCE") and it.has("forwarding-address"), ends=True),
    Rule("routing at the commit", "The sends of a transaction are routed at its commit,", "queue|*|messagesAdded",
         lambda it: it.action == "decide" and it.step["how"] == "commit"
         and (it.hind > it.artemis or it.has("operation", "destroyDivert", "createDivert") or it.has("enabled", False)), ends=True),
    Rule("expiry while scheduled", "A scheduled message expires before its delivery time", "queue|*|messagesExpired",
         lambda it: it.hind > it.artemis and it.beside("scheduledCount")[0] > it.beside("scheduledCount")[1], ends=True),
    Rule("no route of that type", "`send-to-dla-on-no-route` also takes a message whose", "queue|*|messagesAdded",
         lambda it: it.has("send-to-dla-on-no-route") and it.queue("address") == "~.dead" and it.hind > it.artemis, ends=True),
    Rule("ring with pages", "A ring or last-value queue replaces paged messages", "got|*, holds|*, queue|*|messageCount",
         lambda it: is_paging(it) and (has_ring(it) or has_last_values(it)), ends=True),
    Rule("non-destructive delivery count", "A non-destructive queue gives each consumer each",
         "*|delivery-count, *|JMSRedelivered, *JMSXDeliveryCount, *|header redelivered, *|dup",
         lambda it: is_non_destructive(it) and it.hind in (ABSENT, "False", "false", False, "Integer 1")),
    Rule("non-destructive redelivery", "A non-destructive queue gives each consumer each", "got|*, holds|*, queue|*|messageCount",
         lambda it: is_non_destructive(it)
         and (it.action in ("settle", "close") or (it.action == "list" and it.queue("deliveringCount"))
              or (it.field.startswith("got") and repeats(it))), ends=True),
    Rule("clean MQTT session", "A message for an MQTT session that ends with its",
         "queue|~-c*|messageCount, queue|~-c*|deliveringCount, queue|~-c*|messagesAcked, holds|~-c*",
         lambda it: it.hind == ABSENT if it.field.startswith("holds") else it.hind < it.artemis
         or it.hind == it.beside("messagesAdded")[1] == it.beside("messagesAcked")[1]),
    Rule("release without a delay", "A message that an AMQP consumer releases, or that a", "queue|*|scheduledCount",
         lambda it: it.has("redelivery-delay") and it.step.get("how") == "release" and it.artemis == it.hind + 1, ends=True),
    Rule("divert that has left the file", "A divert that is removed from `broker.xml` ends", EFFECTS,
         lambda it: it.action in ("send", "destroyDivert") and it.has("do", "reload", "restart")
         and (any(entry["do"] == "divert" and entry not in it.entries for entry in it.history.configuration)
              or (it.has("config-delete-diverts", "FORCE") and it.has("operation", "createDivert"))), ends=True),
    Rule("queue for an unroutable message", "`auto-create-dead-letter-resources` also applies to a", "queue|DLQ.*|routingType",
         lambda it: it.artemis == ABSENT and it.has("send-to-dla-on-no-route"), ends=True),
    Rule("STOMP subscription with another selector", "A durable subscriber with another selector than its", "result",
         lambda it: it.by == "stomp" and it.step.get("durable") and refused(it) == (False, True)
         and it.before("queue|~.sub|filter") not in (ABSENT, it.step.get("selector", "")), ends=True),
    Rule("non-destructive QoS", "A non-destructive queue delivers at QoS 0", "*|qos", lambda it: is_non_destructive(it) and it.hind == 0),
    Rule("dead letters of a deleted queue", "The unacknowledged messages of a deleted queue go with",
         "queue|*|messagesAdded, queue|*|routingType",
         lambda it: it.action == "close" and it.client.get("kind") == "topic" and it.has("max-delivery-attempts")
         and it.queue("address") == "~.dead" and it.hind in (0, ABSENT), ends=True),
    Rule("delay after an OpenWire close", "`redelivery-delay` applies to the messages that a", "queue|*|scheduledCount",
         lambda it: it.by == "openwire" and it.action in ("close", "settle") and it.has("redelivery-delay")
         and it.hind > it.artemis, ends=True),
    Rule("MQTT queue deleted", "A client is disconnected when an operator deletes the", "ended|*",
         lambda it: it.action in ("deleteAddress", "destroyQueue", "reload") and it.receiver == "mqtt"
         and it.artemis == ABSENT, ends=True),
    Rule("ring with a direct delivery", "A message that a consumer takes at once displaces no", "queue|*|messageCount",
         lambda it: it.queue("ringSize") > 0 and it.hind > it.artemis and values(it, "got")[0], ends=True),
    Rule("dead letter without a schedule", "A dead-lettered or expired copy has no duplicate id and no schedule", "queue|*|scheduledCount",
         lambda it: it.queue("address") in ("~.dead", "~.expired") and it.has("delay") and it.hind < it.artemis, ends=True),
    Rule("declined message of a group", "A message that its group's consumer does not select,", "got|*",
         lambda it: (it.has("how", "elsewhere") or it.has("selector")) and it.hind != ABSENT
         and any("group" in it.sent(name) for name in it.hind if name not in it.artemis)
         and max(values(it, "queue", "consumerCount")[1].values()) > 1, ends=True),
    Rule("retained for a shared subscription", "A shared subscription gets no retained messages", "queue|*|messagesAdded",
         lambda it: it.step.get("shared") and it.has("retain") and it.hind < it.artemis, ends=True),
    Rule("place of a due message", "A scheduled or returned message keeps its place in the", "got|*, holds|*",
         lambda it: sorted(it.artemis) == sorted(it.hind)
         and (it.has("operation", "deliverScheduledMessages", "changeMessagesPriority") or it.has("redelivery-delay")), ends=True),
    Rule("place of a selected message", "A scheduled or returned message keeps its place in the", "holds|*",
         lambda it: sorted(it.artemis) == sorted(it.hind)
         and any(step["do"] == "close" and "selector" in it.consumer(step["id"]) for step in it.steps), ends=True),
    Rule("disabled anycast queue", "Anycast routing skips a queue that is disabled or", "queue|*|messagesAdded",
         lambda it: it.queue("routingType") == "ANYCAST" and it.hind > it.artemis
         and (any_queue(it, "enabled", False) or any_queue(it, "purgeOnNoConsumers")), ends=True),
    Rule("limits in a transaction", "The sends of a transaction count towards the limits of", EFFECTS,
         lambda it: it.action in ("send", "decide") and it.has("max-size-messages") and it.has("transaction")
         and (added(it)[1] > added(it)[0] or refused(it) == (True, False)), ends=True),
    Rule("ring at a restart", "A ring queue that is longer than its size keeps its", "queue|*|messageCount",
         lambda it: it.action == "restart" and it.has("ring-size") and it.hind > it.artemis, ends=True),
    Rule("non-durable pages", "A non-durable message may not survive a restart", "queue|*|messageCount, holds|*, got|*",
         lambda it: it.has("do", "restart") and is_paging(it) and lacks_only_non_durable(it), ends=True),
    Rule("ring with last values", "In a ring queue, a replaced last value leaves first,", "queue|*|messageCount",
         lambda it: it.queue("ringSize") > 0 and it.hind >= it.queue("ringSize")
         and (has_last_values(it) or is_non_destructive(it)), ends=True),
    Rule("priority of paged messages", "A paged message is ordered by its priority only once a", "got|*",
         lambda it: is_paging(it) and sorted(it.artemis) == sorted(it.hind) and (it.has("priority") or it.has("by", "mqtt")), ends=True),
    Rule("message without a type and wildcards", "A message without a routing type also reaches wildcard", "queue|*|messagesAdded",
         lambda it: it.action == "send" and not asked_type(it) and it.queue("address")[-1] in "#*" and it.hind > it.artemis, ends=True),
    Rule("smaller cache by reload", "A reload changes the size of an existing duplicate id", "result, queue|*|messagesAdded",
         lambda it: duplicate_ids(it) and any("id-cache-size" in step.get("put", ()) for step in it.steps), ends=True),
    Rule("send to a missing queue", "A send to a queue that is missing and cannot be", "result",
         lambda it: it.action == "send" and refused(it) == (False, True) and added(it)[0] == 0
         and it.before(f"queue|{named_queue(it) or address(it)}|address") == ABSENT
         and (named_queue(it) or asked_type(it) == "ANYCAST" or address_types(it) == "ANYCAST")
         and (it.has("auto-create-queues", False) or it.has("auto-create-addresses", False) or it.has("permission")), ends=True),
    Rule("limit by reload", "A lower `max-size-messages` applies from the reload", EFFECTS,
         lambda it: it.action == "send" and any("max-size-messages" in step.get("put", ()) for step in it.steps)
         and added(it)[0] > added(it)[1], ends=True),
    Rule("return of a replaced value", "A last value that is replaced while a consumer holds it", "got|*",
         lambda it: it.action in ("settle", "close") and has_last_values(it) and lacks_only_replaced(it), ends=True),
    Rule("destructive again", "When a queue ceases to be non-destructive, its consumers", "got|*",
         lambda it: it.action in ("reload", "updateQueue") and is_non_destructive(it) and it.artemis == ABSENT
         and it.step.get("put", it.step.get("parameters", [{}])[0]).get("non-destructive") is False, ends=True),
    Rule("page limit after an empty address", "Paging ends as soon as an address is empty", "queue|*|messagesAdded",
         lambda it: it.action == "send" and it.has("page-limit-messages") and it.hind > it.artemis and was_emptied(it), ends=True),
    Rule("retained at QoS 0", "A retained message of QoS 0 survives a restart", "got|*",
         lambda it: it.action == "subscribe" and it.has("do", "restart") and it.artemis == ABSENT
         and all(it.sent(name).get("retain") and it.sent(name).get("qos") == 0 for name in it.hind), ends=True),
    Rule("key without last values", "With `last-value` false, a `last-value-key` has no effect", "queue|*|messageCount",
         lambda it: it.has("last-value", False) and it.queue("lastValueKey") and it.beside("lastValue") == (False, False)
         and it.hind > it.artemis, ends=True),
]
