# SPDX-License-Identifier: Apache-2.0
"""Defects of Artemis that Hind lacks."""

from differential.generated.history import NOTIFICATIONS, Step
from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import (
    EFFECTS,
    added,
    address,
    address_types,
    any_queue,
    is_forwarded_to,
    is_non_destructive,
    is_paging,
    loses_nothing,
    named_queue,
    opens,
    prefix_type,
    refused,
    values,
)
from differential.part import ABSENT


def misses(it: Mismatch) -> list[Step]:
    """The messages that only Hind's consumer got."""
    return [it.sent(name) for name in it.hind if name not in it.artemis] if it.hind != ABSENT else []


RULES = [
    Rule("configured address turns automatic", "An address that gets another routing type keeps its", "address|*|autoCreated",
         lambda it: opens(it) and it.hind is False and it.before(it.field) is False),
    Rule("NaN in a list", "`listMessagesAsJSON` lists a message with an infinite", "holds|*",
         lambda it: it.artemis == ["failed"] and any(it.has(kind, "nan", "inf", "-inf") for kind in ("float", "double"))),
    Rule("paged deliveries in a list", "A list of messages leaves out those that are being", "holds|*",
         lambda it: is_paging(it) and set(it.hind) <= set(it.artemis) and it.queue("deliveringCount") + it.queue("scheduledCount") > 0),
    Rule("killed without a move", "A message counts as killed only if it leaves its", "queue|*|messagesKilled",
         lambda it: it.action == "sendMessagesToDeadLetterAddress" and it.hind == 0
         and (is_non_destructive(it) or it.beside("messageCount")[1] == it.before(f"queue|{it.subject}|messageCount"))),
    Rule("update ends the configuration", "A configured queue stays configured after",
         "queue|*|routingType, queue|~.sub|address, queue|~.sub|filter",
         lambda it: any(step.get("operation") == "updateQueue" and step["parameters"][0]["name"] == it.subject for step in it.steps)
         and (it.step.get("durable") or (it.step.get("remove") and it.hind == ABSENT)), ends=True),
    Rule("retroactive in both rings", "A retroactive address keeps a message for the routing", "queue|*.retro|messagesAdded",
         lambda it: it.action == "send" and (it.by == "amqp" or it.has("forwarding-address")) and loses_nothing(it), ends=True),
    Rule("last-value count", "`messageCount` of a last-value queue includes the", "queue|*|messageCount, holds|*",
         lambda it: it.queue("lastValueKey")
         and (it.hind - it.artemis == it.queue("deliveringCount") if it.name == "messageCount" else it.both(it.field) == (ABSENT, []))),
    Rule("later dispatch delay", "A changed `consumers-before-dispatch` applies to a", "got|*",
         lambda it: it.hind == ABSENT and any_queue(it, "consumersBeforeDispatch", 2)
         and any("consumers-before-dispatch" in str(step) for step in it.steps), ends=True),
    Rule("undeliverable here", "A message that is `undeliverable-here` does not return", "got|*",
         lambda it: it.step.get("how") == "elsewhere" and it.hind == ABSENT and it.subject == it.step["id"], ends=True),
    Rule("refused but diverted", "A refused message is not diverted", "queue|*|messagesAdded",
         lambda it: refused(it) == (True, True) and is_forwarded_to(it) and it.hind < it.artemis, ends=True),
    Rule("AMQP message counts twice", "Each message counts once towards `max-size-messages`", EFFECTS,
         lambda it: it.action == "send" and it.has("max-size-messages") and it.has("by", "amqp")
         and (added(it)[1] > added(it)[0] or refused(it) == (True, False)), ends=True),
    Rule("configured queue deleted at a start", "A configured queue is never deleted automatically", "queue|*|routingType",
         lambda it: it.artemis == ABSENT and it.has("auto-delete-created-queues", True)
         and any(entry.get("name") == it.subject for entry in it.entries), ends=True),
    Rule("queue turns anycast", "A queue that `updateQueue` makes anycast shares the", "queue|*|messagesAdded",
         lambda it: any(step.get("operation") == "updateQueue" and "routing-type" in str(step) for step in it.steps)
         and loses_nothing(it), ends=True),
    Rule("shared and own MQTT subscription", "An MQTT session can have a shared and an own", "queue|*|consumerCount",
         lambda it: it.by == "mqtt" and it.step.get("durable") and it.has("shared") and it.hind > it.artemis, ends=True),
    Rule("schedule in a retroactive ring", "A scheduled message stays in a retroactive ring when a", "queue|*.retro|scheduledCount",
         lambda it: it.hind > it.artemis, ends=True),
    Rule("AMQP property of another type", "An AMQP message with a UUID or timestamp property", "got|*",
         lambda it: it.receiver != "amqp"
         and any({"uuid", "timestamp"} & set(message.get("properties", ())) for message in misses(it)), ends=True),
    Rule("count of a large AMQP message", "A large AMQP message has its `delivery-count`", "*|delivery-count",
         lambda it: it.message.get("large") and it.artemis == ABSENT),
    Rule("pre-acknowledged and non-destructive", "A non-destructive queue keeps a message that it", "queue|*|messageCount",
         lambda it: is_non_destructive(it) and it.hind > it.artemis and values(it, "got")[0], ends=True),
    Rule("MQTT DUP", "A message that is sent again to a resumed MQTT session", "*|dup",
         lambda it: it.hind is True and it.consumer(it.subject).get("durable")),
    Rule("last value without a consumer", "A last-value queue replaces messages while it is", "queue|*|messageCount",
         lambda it: it.queue("lastValueKey") and it.hind < it.artemis + it.queue("deliveringCount")
         and (it.queue("consumersBeforeDispatch") or it.queue("paused")), ends=True),
    Rule("size after a failed move", "A message counts as killed only if it leaves its", EFFECTS,
         lambda it: it.action == "send" and it.has("max-size-messages") and it.has("operation", "sendMessagesToDeadLetterAddress")
         and added(it)[0] > added(it)[1], ends=True),
    Rule("createAddress for an existing address", "A queue on an existing address of its type needs no", "result",
         lambda it: it.has("permission", "createAddress") and refused(it) == (True, False)
         and values(it, "address", "routingTypes")[1].items() <= {(field.split("|")[1], types)
              for field, types in it.of_hind[it.number - 1].items() if field.endswith("|routingTypes")}, ends=True),
    Rule("STOMP deletes its FQQN", "A STOMP `UNSUBSCRIBE` deletes only a queue that", "result, queue|*|routingType",
         lambda it: it.action == "close" and it.by == "stomp"
         and (refused(it) == (True, False) and it.has("permission", "deleteNonDurableQueue") if it.field == "result"
              else it.artemis == ABSENT and it.subject == named_queue(it) and not it.queue("durable")), ends=True),
    Rule("prefix without auto-creation", "A Core client finds an existing queue by a name with a", "result",
         lambda it: opens(it, "core") and prefix_type(it) and it.has("auto-create-queues", False) and refused(it) == (True, False)
         and it.before(f"queue|{address(it)}|address") != ABSENT, ends=True),
    Rule("page size of a wider match", "`management-browse-page-size` also applies if a", "holds|*, read|*|listMessages*",
         lambda it: it.has("management-browse-page-size", 2) and sum(entry["do"] == "setting" for entry in it.entries) > 1
         and (it.hind == it.artemis[:2] or (it.name == "listMessages/1" and it.hind == it.artemis[:len(it.hind)]))),
    Rule("credit with a prefix", "An AMQP sender gets no credit at a full address, also with", "result",
         lambda it: prefix_type(it) and it.both("result") == ("refused: rejected amqp:resource-limit-exceeded", "refused: no credit")),
    Rule("dead notifications", "A notification that no queue takes is not dead-lettered", "queue|*|messagesAdded",
         lambda it: it.queue("address") == "~.dead" and it.hind < it.artemis
         and any(entry.get("match") == NOTIFICATIONS and entry.get("send-to-dla-on-no-route") for entry in it.entries), ends=True),
    Rule("dropped message counts twice", "A message that is dropped for want of a dead-letter queue", "queue|*|deliveringCount",
         lambda it: it.has("dead-letter-address") and "~.dead" not in values(it, "queue", "address")[0].values()
         and 0 < it.hind - it.artemis <= it.beside("messagesKilled")[1], ends=True),
    Rule("reload deletes a subscription", "`config-delete-addresses` leaves an automatic address", "queue|~-c*|routingType",
         lambda it: it.action == "reload" and it.has("config-delete-addresses", "FORCE") and it.artemis == ABSENT, ends=True),
    Rule("twice to a resumed session", "A resumed MQTT session that subscribes again gets", "got|*",
         lambda it: it.by == "mqtt" and it.step.get("durable") and list(dict.fromkeys(it.artemis)) == it.hind, ends=True),
    Rule("returned last value", "A last value that a consumer returns stays on its queue", "holds|*",
         lambda it: it.queue("lastValueKey") and it.has("how", "elsewhere") and set(it.artemis) < set(it.hind), ends=True),
    Rule("group with an absent member", "A shared MQTT subscription stays while a persistent session", "queue|~-group.*|routingType",
         lambda it: it.action == "close" and it.artemis == ABSENT
         and any(step.get("shared") and step.get("durable") and step["id"] != it.step["id"] for step in it.steps), ends=True),
    Rule("expired from an FQQN", "An automatic expiry or dead-letter queue also takes", "queue|*|messagesAdded",
         lambda it: "_AMQ_ORIG_ADDRESS" in it.queue("filter") and it.hind > it.artemis
         and any(step["do"] == "send" and "::" in step["name"] for step in it.steps), ends=True),
    Rule("unsubscribe beside a queue", "An AMQP client can delete its durable subscription", "queue|~.sub|routingType",
         lambda it: it.by == "amqp" and it.step.get("unsubscribe") and it.hind == ABSENT and it.queue("address", address(it)), ends=True),
    Rule("subscription named like its address", "A multicast queue with the name of its address gets every", "queue|*|messagesAdded",
         lambda it: it.subject == it.queue("address") and it.queue("routingType") == "MULTICAST" and it.hind > it.artemis
         and any(on == it.subject and it.queue("routingType", name) == "ANYCAST"
                 for name, on in values(it, "queue", "address")[0].items()), ends=True),
    Rule("commit of a composite consumer", "The commit of a composite destination's consumer", "queue|*|messagesAcked",
         lambda it: it.action == "settle" and it.by == "openwire" and "," in it.client["name"] and it.hind > it.artemis, ends=True),
    Rule("non-destructive after a direct delivery", "A non-destructive queue keeps a message that it", "got|*",
         lambda it: is_non_destructive(it) and it.action == "subscribe" and misses(it)
         and all(any(message["id"] in got for answer in it.of_artemis[:it.number] for field, got in answer.items()
                     if field.startswith("got|")) for message in misses(it)), ends=True),
    Rule("non-destructive message counts twice", "A message of a non-destructive queue counts once, and", "queue|*|messageCount",
         lambda it: is_non_destructive(it) and it.action == "send" and it.artemis > it.hind
         and it.hind == it.of_hind[it.number - 1].get(it.field, 0) + it.beside("messagesAdded")[0], ends=True),
    Rule("queue that is no longer exclusive", "A queue that is no longer exclusive delivers at once", "got|*",
         lambda it: it.action == "updateQueue" and it.step["parameters"][0].get("exclusive") is False and it.artemis == ABSENT, ends=True),
    Rule("first of a group is large", "A large message gets the property `group-first-key` too", "* first",
         lambda it: it.message.get("large") and it.artemis == ABSENT and it.hind == "Boolean True"),
    Rule("anycast prefix on a topic of MQTT", "An AMQP consumer's anycast prefix adds that type", "result",
         lambda it: it.action == "subscribe" and prefix_type(it) == "ANYCAST" and address_types(it) == "MULTICAST"
         and it.both("result") == ("refused: detach amqp:internal-error", "ok"), ends=True),
]
