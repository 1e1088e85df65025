# SPDX-License-Identifier: Apache-2.0
"""Known differences in the results of read-only management operations, and in notifications."""

from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import is_paging, refused, values
from differential.part import ABSENT

LISTS = "read|*|listMessages*, read|*|browse/*"
FIRST = "read|*|peekFirstMessageAsJSON/0, read|*|firstMessageAsJSON"


def has_priorities(it: Mismatch) -> bool:
    return it.has("priority") or it.has("by", "mqtt") or it.has("operation", "changeMessagesPriority")


def total(count: int | dict[str, int]) -> int:
    return sum(count.values()) if isinstance(count, dict) else count


def wildcard_queues(it: Mismatch) -> list[str]:
    return [name for name, on in values(it, "queue", "address")[0].items() if on != it.subject and on.endswith(("#", "*"))]


def lacks_only_wildcard_queues(it: Mismatch) -> bool:
    if it.name == "queueCount":
        return bool(0 < it.artemis - it.hind <= len(wildcard_queues(it)))
    return bool([name for name in it.artemis if name not in wildcard_queues(it)] == it.hind)


def has_uncommitted_sends(it: Mismatch) -> bool:
    return any(step.get("transaction") in ("rollback", "xa-rollback", "xa-prepare") for step in it.steps)


def was_deleted_by_artemis(it: Mismatch) -> bool:
    field = f"address|{it.subject}|routingTypes"
    return any(field in hind and field not in artemis for artemis, hind in zip(it.of_artemis[:it.number], it.of_hind, strict=False))


RULES = [
    Rule("first of the highest priority", "`peekFirstMessageAsJSON` and `firstMessageAsJSON` show", FIRST,
         lambda it: has_priorities(it) and len(it.artemis) == len(it.hind) == 1 and it.hind != "failed"),
    Rule("NaN in a read", "`listMessagesAsJSON` lists a message with an infinite", "read|queue|*",
         lambda it: it.artemis == "failed" and any(it.has(kind, "nan", "inf", "-inf") for kind in ("float", "double"))),
    Rule("paged deliveries in a read", "A list of messages leaves out those that are being", LISTS,
         lambda it: is_paging(it) and it.hind != "failed" and it.queue("deliveringCount") + it.queue("scheduledCount") > 0
         and (set(it.hind) <= set(it.artemis) or it.name in ("browse/2", "browse/3"))),
    Rule("paged deliveries in a count", "A list of messages leaves out those that are being", "read|*|countMessages/[12]",
         lambda it: is_paging(it) and 0 < total(it.artemis) - total(it.hind) <= it.queue("deliveringCount") + it.queue("scheduledCount")),
    Rule("order of a paged read", "A list has the paged messages of a queue in the order", LISTS,
         lambda it: is_paging(it) and has_priorities(it)
         and (sorted(it.artemis) == sorted(it.hind) or it.name in ("browse/2", "browse/3"))),
    Rule("size of paged messages", "`persistentSize` leaves out paged messages", "read|*|*ersistentSize",
         lambda it: is_paging(it) and it.hind is False),
    Rule("configured after an update", "A configured queue stays configured after", "read|*|configurationManaged",
         lambda it: it.hind is True and it.has("operation", "updateQueue")),
    Rule("configured ring", "The queues of a retroactive address count as configured", "read|*.retro|configurationManaged",
         lambda it: it.hind is True),
    Rule("browser as a consumer", "The lists of consumers leave out browsers", "read|*|listConsumers*",
         lambda it: it.action == "browse" and len(it.artemis) == len(it.hind) + 1),
    Rule("wildcard queues of an address", "An address lists and counts only its own queues", "read|address|*Names, read|*|queueCount",
         lacks_only_wildcard_queues),
    Rule("messages of wildcard queues", "An address lists and counts only its own queues",
         "read|address|*|messageCount, read|address|*|numberOfMessages",
         lambda it: 0 < it.artemis - it.hind <= sum(values(it, "queue", "messageCount")[0].get(name, 0) for name in wildcard_queues(it))),
    Rule("wildcard bindings of an address", "An address lists and counts only its own queues", "read|address|*listBindingsForAddress/1",
         lambda it: bool(wildcard_queues(it)) and it.artemis and not it.hind),
    Rule("routed at the commit", "The sends of a transaction are routed at its commit,", "read|*outedMessageCount",
         lambda it: has_uncommitted_sends(it) and it.hind < it.artemis),
    Rule("routed to no queue", "A message that no queue takes counts as unrouted", "read|*outedMessageCount",
         lambda it: it.beside("routedMessageCount")[1] < it.beside("routedMessageCount")[0]
         and it.beside("unRoutedMessageCount")[1] > it.beside("unRoutedMessageCount")[0]),
    Rule("queue of retained messages", "Sessions and retained messages are journal records", "told|*|$sys.mqtt.*",
         lambda it: it.hind == ABSENT),
    Rule("further properties of a notification", "Some notifications have more properties",
         "notification|CONSUMER_CLOSED|*|_AMQ_ValidatedUser, notification|BINDING_UPDATED|*|_AMQ_RoutingName",
         lambda it: it.artemis == ABSENT),
    Rule("routing name in a notification", "A divert without a `routing-name` shows its own name", "notification|*|_AMQ_RoutingName",
         lambda it: it.artemis == "SimpleString <UUID>" and "divert" in it.hind),
    Rule("routed to a full address", "A message that a full address refuses or drops", "read|*|routedMessageCount",
         lambda it: it.has("max-size-messages") and it.hind < it.artemis),
    Rule("counts of an address that has stayed", "An automatic address stays after its last queue,",
         "read|*outedMessageCount, read|*|currentDuplicateIdCacheSize", lambda it: was_deleted_by_artemis(it) and it.hind > it.artemis),
    Rule("read count beyond a page", "`countMessages` with a filter examines all messages", "read|*|countMessages/[12]",
         lambda it: it.has("management-browse-page-size", 2) and total(it.artemis) < total(it.hind) <= it.queue("messageCount")),
    Rule("name of MQTT 5", "The lists name the protocol `MQTT`", "read|*|listConsumers/3",
         lambda it: [row.replace("=mqtt5 ", "=mqtt ") for row in it.artemis] == it.hind),
    Rule("address of an OpenWire topic", "The address that an OpenWire subscriber creates", "read|address|*|temporary",
         lambda it: it.hind is False and it.has("by", "openwire")),
    Rule("filter of an MQTT queue", "The queue of an MQTT subscription is temporary unless", "notification|BINDING*|_AMQ_FilterString",
         lambda it: "AMQAddress = 'activemq.management'" in it.artemis and it.hind in (ABSENT, "NoneType")),
    Rule("completed FQQN", "A notification names the address of a consumer that has left it out", "notification|*|_AMQ_Address",
         lambda it: it.artemis.startswith("SimpleString ::") and it.hind.split()[1].startswith(it.queue("address"))),
    Rule("filter on a completed FQQN", "A notification names the address of a consumer that has left it out",
         "queue|~.events|messagesAdded",
         lambda it: it.action == "subscribe" and it.step["name"].startswith("::") and it.both(it.field) == (0, 1), ends=True),
    Rule("retroactive divert at a reload", "A reload leaves the diverts of retroactive addresses", "told|BINDING_ADDED|$.artemi*",
         lambda it: it.action == "reload" and it.hind == ABSENT),
    Rule("saved divert at a reload", "A reload leaves the diverts of retroactive addresses", "told|BINDING_ADDED|~.divert*",
         lambda it: it.action == "reload" and it.hind == ABSENT and it.has("operation", "createDivert")),
    Rule("retroactive composite", "The queues of a retroactive address whose name has a comma", "told|*, queue|$*, address|*",
         lambda it: "," in it.step.get("name", "") and it.has("retroactive-message-count"), ends=True),
    Rule("groups that pin nothing", "No group is pinned on a non-destructive queue", "read|*|listGroupsAsJSON/0, read|*|groupCount",
         lambda it: not it.hind and (it.has("non-destructive", True) or it.consumer(it.subject[2:].split(".")[0]).get("by") == "mqtt")),
    Rule("groups of an only consumer", "No group is pinned on an exclusive queue", "read|*|listGroupsAsJSON/0, read|*|groupCount",
         lambda it: not it.hind and (it.queue("exclusive") or it.queue("maxConsumers") == 1)),
    Rule("duplicate id without a route", "A message that reaches no queue leaves its duplicate id", "read|*|currentDuplicateIdCacheSize",
         lambda it: it.hind > it.artemis and it.subject not in values(it, "queue", "address")[0].values(), ends=True),
    Rule("duplicate id of a refused message", "A refused message leaves no duplicate id", "read|*|currentDuplicateIdCacheSize",
         lambda it: it.action == "send" and refused(it) == (True, True) and it.hind < it.artemis, ends=True),
    Rule("original composite destination", "`__HDR_ORIG_DESTINATION` of a composite", "message|*__HDR_ORIG_DESTINATION",
         lambda it: it.hind.replace("queue://", "").replace("topic://", "") == it.artemis),
    Rule("FQQN of a multicast queue", "For a multicast queue, `CONSUMER_CREATED` has the address", "notification|*|_AMQ_Address",
         lambda it: it.by in ("core", "openwire") and it.queue("routingType") == "MULTICAST" and it.artemis.startswith(f"{it.hind}::")),
    Rule("selector of a STOMP FQQN", "A selector also applies to a consumer of a multicast",
         "notification|CONSUMER*|_AMQ_FilterString, read|*|listConsumers/3",
         lambda it: any(step.get("by") == "stomp" and step["name"].endswith(f"::{it.subject}") and "selector" in step
                        and step["selector"].lower() in str(it.hind).lower() for step in it.steps if step["do"] == "subscribe")),
    Rule("no longer configured", "A queue that is removed from `broker.xml` is an", "read|*|configurationManaged",
         lambda it: it.hind is False and it.has("remove") and not any(entry.get("name") == it.subject for entry in it.entries)),
    Rule("duplicate ids of a forwarding address", "A duplicate id is checked only at the address", "read|*|currentDuplicateIdCacheSize",
         lambda it: it.has("forwarding-address", it.subject) and it.hind < it.artemis),
    Rule("routed retained copy", "A subscriber's copy of a retained message counts as routed", "read|*|routedMessageCount",
         lambda it: it.has("retain") and it.hind > it.artemis),
    Rule("delivering after an XA commit", "A message leaves `listDeliveringMessages` with the commit", "read|*DeliveringMessages*",
         lambda it: it.has("by", "openwire") and it.has("mode", "xa") and it.queue("deliveringCount") == 0 and not it.hind),
]
