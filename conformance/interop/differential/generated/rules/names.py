# SPDX-License-Identifier: Apache-2.0
"""Known differences in the address or queue that a name means, and in what is created or deleted without a request."""

from itertools import pairwise

from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import (
    BINDINGS,
    EFFECTS,
    address,
    address_types,
    asked_type,
    is_forwarded_to,
    loses_nothing,
    named_queue,
    opens,
    prefix_type,
    refused,
    values,
)
from differential.part import ABSENT


def names_foreign_queue(it: Mismatch) -> bool:
    """A consumer may leave out the address of an FQQN."""
    return (it.before(f"queue|{named_queue(it) or address(it)}|address") not in (ABSENT, address(it))
            and bool(address(it) or it.action == "send"))


def contradicts_queue(it: Mismatch) -> bool:
    """Whether the client asks for another routing type than the queue has that it names."""
    name = named_queue(it) or (address(it) if asked_type(it) == "ANYCAST" else "")
    return it.before(f"queue|{name}|routingType") not in (ABSENT, asked_type(it)) and asked_type(it) is not None


def lacks_own_queue(it: Mismatch) -> bool:
    """Whether the client asks for a queue at an address whose queues all have other names."""
    others = [name for name in values(it, "queue", "address")[0] if it.before(f"queue|{name}|address") in (address(it), "~.w.*", "~.w.#")]
    return bool(others) and asked_type(it) != "MULTICAST" and not named_queue(it) and it.before(f"queue|{address(it)}|address") == ABSENT


def has_only_diverts(it: Mismatch) -> bool:
    created = [step["parameters"][0] for step in it.steps if step.get("operation") == "createDivert"]
    has_divert = any("forwarding-address" in entry and entry["address"] == address(it) for entry in it.entries + created)
    return has_divert and address(it) not in values(it, "queue", "address")[1].values()


def is_unused(it: Mismatch) -> bool:
    return it.beside("autoCreated")[1] is True and it.subject not in values(it, "queue", "address")[1].values()


def meets_other_address(it: Mismatch) -> bool:
    """Whether the step uses an address that another rule has left different."""
    artemis, hind = it.of_artemis[it.number - 1], it.of_hind[it.number - 1]
    names = [field.split("|")[1] for field in artemis | hind if field.startswith("address|") and artemis.get(field) != hind.get(field)]
    return it.number > 0 and any(name in str(it.step) or name == it.subject for name in names) and loses_nothing(it)


def has_lost_its_last_queue(it: Mismatch) -> bool:
    """Whether the step's address has had a queue, and then none."""
    had = [any(field.endswith("|address") and on == address(it) for field, on in state.items()) for state in it.of_artemis[:it.number]]
    return (True, False) in pairwise(had)


RULES = [
    Rule("address after a subscription", "An automatic address stays after its last queue,", "address|*|routingTypes",
         lambda it: it.artemis == ABSENT and is_unused(it) and it.action in ("close", "subscribe", "delete")),
    Rule("use of such an address", "An automatic address stays after its last queue,", "result, queue|*|routingType, address|*",
         meets_other_address, ends=True),
    Rule("forwarding address", "A divert creates its missing forwarding address or", "address|*|routingTypes",
         lambda it: it.artemis == ABSENT and is_forwarded_to(it) and is_unused(it)),
    Rule("forwarding queue", "A divert creates its missing forwarding address or", "queue|*|routingType",
         lambda it: it.artemis == ABSENT
         and (is_forwarded_to(it)
              or (it.subject.endswith(".retro")
                   and it.has("forwarding-address", it.subject.removeprefix("$.artemis.internal.").split(".queue.")[0]))), ends=True),
    Rule("automatic deletion", "waits for two scans and the delay after a start", BINDINGS,
         lambda it: it.artemis == ABSENT and (it.has("auto-delete-queues", True) or it.action == "restart")
         and it.beside("autoCreated")[1] is True, ends=True),
    Rule("idle address", "An idle auto-created address is deleted also if it", BINDINGS,
         lambda it: it.hind == ABSENT and it.field.startswith("address|") and it.has("auto-delete-addresses", True)
         and it.beside("autoCreated")[0] is True, ends=True),
    Rule("queue of another address", "A name or FQQN whose queue belongs to another address", EFFECTS,
         lambda it: opens(it) and names_foreign_queue(it) and (refused(it)[1] or it.field.startswith("address|")), ends=True),
    Rule("routing type against the queue", "An FQQN names its queue whatever routing type the", EFFECTS,
         lambda it: opens(it) and contradicts_queue(it) and loses_nothing(it), ends=True),
    Rule("queue with another name", "A client that asks for a queue by its address gets an", EFFECTS,
         lambda it: opens(it, "amqp", "stomp", "openwire") and lacks_own_queue(it) and not refused(it)[1]
         and loses_nothing(it), ends=True),
    Rule("prefix against the kind", "If a prefix contradicts the kind of a destination, the", EFFECTS,
         lambda it: opens(it) and prefix_type(it) not in (None, asked_type(it))
         and (it.by == "amqp" or it.action != "send" or loses_nothing(it)), ends=True),
    Rule("no routing type", "`default-address-routing-type` applies only to a new address", EFFECTS,
         lambda it: opens(it, "stomp", "amqp") and not asked_type(it) and address_types(it) != ABSENT
         and (loses_nothing(it) or it.has("default-address-routing-type", "ANYCAST"))
         and (it.both(f"address|{address(it)}|routingTypes")[0] != address_types(it) or "," in address_types(it)), ends=True),
    Rule("type of a new FQQN", "A queue that an FQQN creates has the routing type that", "result, queue|*|routingType, queue|*|durable",
         lambda it: opens(it, "amqp", "openwire") and named_queue(it) and it.before(f"queue|{named_queue(it)}|address") == ABSENT
         and not refused(it)[1], ends=True),
    Rule("STOMP topic on both types", "A subscriber that asks for multicast gets a", EFFECTS,
         lambda it: it.action == "subscribe" and (it.by == "stomp" or (it.by == "amqp" and prefix_type(it)))
         and asked_type(it) == "MULTICAST" and "ANYCAST" in address_types(it) and not refused(it)[1], ends=True),
    Rule("anycast subscription", "The queue of a subscription is multicast", "queue|*|routingType",
         lambda it: it.action == "subscribe" and it.has("default-queue-routing-type", "ANYCAST")
         and it.both(it.field) == ("ANYCAST", "MULTICAST"), ends=True),
    Rule("MQTT queue on both types", "A publication creates no anycast queue on an address", "queue|*|routingType",
         lambda it: it.action == "send" and it.by == "mqtt" and (it.artemis, it.hind) == ("ANYCAST", ABSENT) and "," in address_types(it),
         ends=True),
    Rule("MQTT on both types", "A publication reaches the queues of both routing", "queue|*|messagesAdded",
         lambda it: it.action == "send" and it.by == "mqtt" and it.artemis == 0 and it.hind <= len(it.step["messages"])
         and ("," in it.both(f"address|{it.queue('address')}|routingTypes")[1] or it.queue("address")[-1] in "#*"
              or is_forwarded_to(it)), ends=True),
    Rule("subscription of another topic", "A durable subscriber is refused if its queue is on", "result",
         lambda it: it.step.get("durable") and it.before("queue|~.sub|address") not in (ABSENT, address(it))
         and refused(it) == (False, True), ends=True),
    Rule("creation before a refusal", "A refused request may leave other addresses and queues", BINDINGS,
         lambda it: refused(it) == (True, True) and (it.before(it.field) != it.artemis or it.has("default-max-consumers", 0)), ends=True),
    Rule("duplicate ids after the last queue", "An address keeps its duplicate ids when its last queue", "result, queue|*|messagesAdded",
         lambda it: "duplicate" in str(it.step) and has_lost_its_last_queue(it), ends=True),
    Rule("OpenWire topic without auto-creation", "A consumer of a missing topic is refused unless", "result",
         lambda it: it.action == "subscribe" and it.by == "openwire" and "MULTICAST" not in address_types(it)
         and refused(it) == (False, True)
         and (it.has("auto-create-addresses", False) or it.has("permission", "createAddress")), ends=True),
    Rule("type of a forwarding address", "A divert creates its missing forwarding address or", "address|*|routingTypes",
         lambda it: is_forwarded_to(it) and it.hind == "ANYCAST,MULTICAST" and it.artemis == it.before(it.field) != ABSENT
         and it.subject not in values(it, "queue", "address")[0].values(), ends=True),
    Rule("creation before a silent refusal", "A refused request may leave other addresses and queues", "address|*|routingTypes",
         lambda it: it.step.get("qos") == 0 and it.has("permission", "send") and it.subject == address(it)
         and it.hind == it.before(it.field) == ABSENT, ends=True),
    Rule("prefix through a divert", "If a prefix contradicts the kind of a destination, the", "queue|*|messagesAdded",
         lambda it: opens(it, "openwire") and prefix_type(it) not in (None, asked_type(it)) and it.has("routing-type", "PASS")
         and is_forwarded_to(it) and it.queue("routingType") == asked_type(it), ends=True),
    Rule("divert in place of an address", "An address that has a divert needs no queue", "address|*|routingTypes",
         lambda it: it.action == "send" and it.artemis == ABSENT and it.subject == address(it) and has_only_diverts(it)
         and it.has("auto-create-addresses", False), ends=True),
    Rule("divert in place of a queue", "An address that has a divert needs no queue", "result",
         lambda it: it.action == "send" and refused(it)[0] and has_only_diverts(it)
         and (it.has("auto-create-queues", False) or it.has("auto-create-addresses", False)), ends=True),
    Rule("parameters of an AMQP target", "The address of an AMQP sender ends before a `?`", EFFECTS,
         lambda it: it.action == "send" and it.by == "amqp" and "?" in it.step["name"] and loses_nothing(it), ends=True),
    Rule("FQQN that Artemis misses", "A consumer's FQQN may have a prefix, or lack its address", "result",
         lambda it: it.action != "send" and opens(it) and named_queue(it) and (prefix_type(it) or not address(it))
         and refused(it) == (True, False) and it.before(f"queue|{named_queue(it)}|address") != ABSENT, ends=True),
    Rule("effect of an FQQN with a prefix", "An FQQN with a prefix names its queue", EFFECTS,
         lambda it: opens(it) and prefix_type(it) and named_queue(it) and not refused(it)[1] and loses_nothing(it), ends=True),
    Rule("OpenWire queue beside a topic", "The address that an OpenWire subscriber creates", "result",
         lambda it: opens(it, "openwire") and asked_type(it) == "ANYCAST" and refused(it) == (True, False)
         and any(step["do"] == "subscribe" and step["name"] == it.step["name"] and step.get("kind") == "topic" for step in it.steps),
         ends=True),
    Rule("name of a composite destination", "A composite destination of OpenWire creates no queue", f"{BINDINGS}, told|BINDING_ADDED|*",
         lambda it: opens(it, "openwire") and "," in it.subject and it.hind == ABSENT),
    Rule("FQQN without auto-creation", "An AMQP or OpenWire subscriber of a missing FQQN is refused unless", "result",
         lambda it: it.action == "subscribe" and opens(it, "amqp", "openwire") and named_queue(it) and it.has("auto-create-queues", False)
         and it.before(f"queue|{named_queue(it)}|address") == ABSENT and refused(it) == (False, True), ends=True),
]
