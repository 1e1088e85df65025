# SPDX-License-Identifier: Apache-2.0
"""Known differences in the headers and properties of a message."""

import re
from typing import Any

from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import TYPES, is_on_own_expiry_address
from differential.part import ABSENT


def key(it: Mismatch) -> str:
    """The name of the header or property, without the word for its kind."""
    return it.name.rpartition(" ")[2]


def omits(it: Mismatch, sender: str, *names: str) -> bool:
    return it.hind == ABSENT and it.sender == sender and key(it).startswith(names)


def adds(it: Mismatch, text: Any) -> bool:
    """Whether only Hind has the field, and with this text. Of a long text only a digest is known."""
    shown = str(it.hind).replace("\\\\", "\0").replace("\\c", ":").replace("\\n", "\n").replace("\0", "\\")
    is_same = any(form.endswith(str(text)) for form in (shown, str(it.hind))) or f"{len(str(text))} bytes with" in shown
    return it.artemis == ABSENT and text is not None and is_same


def number(text: str) -> str:
    return f"{float(text.rpartition(' ')[2]):.6g}" if text != ABSENT else text


def differs_in_kind(it: Mismatch) -> bool:
    return bool(it.artemis.replace("Topic", "Queue") == it.hind.replace("Topic", "Queue"))


def reaches_mqtt(it: Mismatch) -> bool:
    sent, name = it.message, key(it)
    known = {"mark": sent.get("id"), "colour": sent.get("colour"), "JMSType": sent.get("type"), "CorrelationData": sent.get("correlation"),
             "ResponseTopic": "~/replies", "first": "true", "__HDR_BROKER_IN_TIME": "<now + 0 h>", "__HDR_MESSAGE_ID": "<OpenWire_id>",
             "a_null": "null", "a_uuid": "<UUID>"}
    if it.artemis != ABSENT or name in known:
        return adds(it, known.get(name))
    value = sent.get("properties", {}).get(name.removeprefix("a_"))
    if name in ("a_float", "a_double"):
        return "bytes with" in it.hind if value.endswith(("e308", "e-324")) else number(it.hind) == number(value)
    return adds(it, str(value).lower() if isinstance(value, bool) else value)


def comes_from_mqtt(it: Mismatch) -> bool:
    sent, name = it.message, it.name.lower()
    if it.artemis not in (ABSENT, "None"):
        return False
    if "reply" in name:
        return "reply" in sent and ("~.replies" in it.hind or it.hind == "byte 1")
    text = sent.get("correlation") if "correlation" in name else sent.get("properties", {}).get("string") if "a_string" in name else None
    return text is not None and (adds(it, text) or it.hind == text or f"{len(text)} bytes with" in it.hind)


RULES = [
    Rule("STOMP frame headers", "The protocol headers of `SEND`", "message|*",
         lambda it: omits(it, "stomp", "receipt", "transaction")
         or (omits(it, "stomp", "destination", "content-length") and it.receiver != "stomp")),
    Rule("AMQP encoding", "Properties that only record how an AMQP message was encoded", "message|*",
         lambda it: omits(it, "amqp", "JMS_AMQP_HEADER")),
    Rule("null delivery count", "An AMQP consumer gets no property `JMSXDeliveryCount`", "*|property JMSXDeliveryCount",
         lambda it: it.receiver == "amqp" and it.hind == ABSENT),
    Rule("OpenWire fields", "OpenWire's own fields become `__HDR_*` properties only if", "message|*",
         lambda it: omits(it, "openwire", "__HDR_ARRIVAL", "__HDR_COMMAND_ID", "__HDR_DROPPABLE", "__HDR_PRODUCER_ID")
         or (omits(it, "openwire", "group-sequence", "JMSXGroupSeq", "_AMQ_GROUP_SEQUENCE") and "sequence" not in it.message)),
    Rule("sender's id", "A message keeps its sender's id between OpenWire and AMQP", "*|message-id, *|JMSMessageID",
         lambda it: it.both(it.field) in (("<broker_id>", "ID:<UUID>"), ("string ID:<UUID>", "string ID:<OpenWire_id>"))),
    Rule("large size", "`_AMQ_LARGE_SIZE` is added only for a Core consumer", "* _AMQ_LARGE_SIZE",
         lambda it: it.message.get("large") and it.sender != "core" and (it.artemis if it.receiver == "core" else it.hind) == ABSENT),
    Rule("properties to MQTT", "Headers and properties of other protocols reach MQTT 5", "message|*",
         lambda it: it.receiver == "mqtt" and reaches_mqtt(it)),
    Rule("properties from MQTT", "MQTT 5 properties reach other protocols as their own", "message|*",
         lambda it: it.sender == "mqtt" and it.receiver != "mqtt" and comes_from_mqtt(it)),
    Rule("STOMP sender headers", "A STOMP message also has the headers `JMSXGroupID` and",
         "*|header JMSXGroupID, *|header destination-type",
         lambda it: adds(it, it.message.get("group") if key(it) == "JMSXGroupID" else "CAST")),
    Rule("high priority", "A priority above 9 counts as 9", "* _HIND_AMQP_PRIORITY", lambda it: adds(it, it.message.get("priority"))),
    Rule("largest ulong", "A `ulong` property above the range of `long`", "*|user property a_ulong",
         lambda it: it.message["properties"]["ulong"] >= 2**63 and adds(it, it.message["properties"]["ulong"] - 2**64)),
    Rule("routing type of a divert for STOMP", "STOMP's `destination-type` is the routing type that a divert has set",
         "*|header destination-type",
         lambda it: it.beside("header _AMQ_ORIG_ADDRESS")[1] != ABSENT and it.artemis == TYPES.get(it.message.get("kind", ""))
         and any(part.get("routing-type") == it.hind and "forwarding-address" in part
                 for step in [*it.entries, *it.steps] for part in [step, *step.get("parameters", ())] if isinstance(part, dict))),
    Rule("decimals", "A decimal property reaches only AMQP consumers", "* a_decimal*",
         lambda it: it.hind == ABSENT and it.artemis.endswith("0.0")),
    Rule("four-byte characters", "A character above U+FFFF arrives unchanged", "message|*",
         lambda it: ("openwire" in (it.sender, it.receiver) or key(it) == "a_char") and "𝄞" in str(it.hind)
         and "𝄞" not in str(it.artemis)),
    Rule("FQQN with a prefix", "An FQQN with a prefix names its queue", "*|JMSDestination, *|address, *|to, *|header destination",
         lambda it: re.search("/.*::", it.message.get("name", ""))
         and re.sub(r"(::|\\c\\c)[^\]]+", "", it.hind) == it.artemis),
    Rule("duplicate id of a copy", "A dead-lettered or expired copy has no duplicate id", "* _AMQ_DUPL_ID",
         lambda it: it.hind == ABSENT and any(word in it.consumer(it.subject).get("name", "") for word in ("~.dead", "~.expired"))),
    Rule("binary as text", "A binary property is a hexadecimal header in STOMP", "*|header *",
         lambda it: it.artemis == "<Java_array>" and it.hind != ABSENT),
    Rule("AMQP reply-to", "The `reply-to` of an AMQP message", "*|header reply-to",
         lambda it: it.sender == "amqp" and it.hind == "~.replies"),
    Rule("origin annotations", "A copy has the annotations `x-opt-ORIG-*`, whatever", "*|annotation x-opt-[OA]*",
         lambda it: adds(it, it.beside("property _AMQ_" + key(it).removeprefix("x-opt-").replace("-", "_"))[1])),
    Rule("dead-letter reason", "A dead letter has the properties `_HIND_DEAD_REASON`", "* _HIND_DEAD_*",
         lambda it: any(adds(it, word) for word in ("<now + 0 h>", "attempts", "rejected", "operator", "unroutable"))),
    Rule("copy without a routing type", "A copy, or another message without a routing type, has", "*|annotation x-opt-jms-dest",
         lambda it: it.hind == ABSENT and (it.beside("annotation x-opt-ORIG-ADDRESS")[1] != ABSENT or "kind" not in it.message)),
    Rule("address of a large copy", "The `to` of a large AMQP copy is its new address", "*|to",
         lambda it: it.message.get("large") and it.beside("annotation x-opt-ORIG-ADDRESS")[1] != ABSENT and it.hind != ABSENT),
    Rule("AMQP ttl", "An AMQP message keeps the header `ttl`, or gets it,", "*|ttl, *|absolute-expiry-time",
         lambda it: it.sender == "amqp" and ABSENT in it.both(it.field)
         and it.beside("absolute-expiry-time")[0] == f"timestamp <now + {it.beside('ttl')[1]}>"),
    Rule("no original queue", "The dead letter of a message without a route has no", "*ORIG?QUEUE",
         lambda it: it.artemis in ("", "null", "None") and it.hind == ABSENT and it.has("send-to-dla-on-no-route")),
    Rule("origin of an FQQN", "For a message that was sent to an FQQN", "*ORIG?ADDRESS",
         lambda it: it.artemis.replace("\\c", ":").startswith(f"{it.hind}::")),
    Rule("prefix of the consumer", "For a Core or OpenWire consumer with a prefix, a", "*|JMSDestination",
         lambda it: re.sub("(any|multi)/", "", it.hind) == re.sub("(any|multi)/", "", it.artemis)
         and "/" in it.consumer(it.subject)["name"]),
    Rule("address in a retroactive ring", "A message in a retroactive ring keeps the address of", "stored|*.retro|*|address",
         lambda it: it.hind.endswith(".retro")),
    Rule("no expiry on the expiry address", "`expiry-delay` does not apply on the expiry address",
         "*|expiration, *|JMSExpiration, *|header expires, *|absolute-expiry-time, *|ttl",
         lambda it: is_on_own_expiry_address(it) and it.hind in ("0", ABSENT)
         and (it.queue("address") or it.consumer(it.subject)["name"]).endswith("~.expired")),
    Rule("no second expiry", "`expiry-delay` does not apply on the expiry address", "queue|*|messagesExpired",
         lambda it: is_on_own_expiry_address(it) and it.queue("address") == "~.expired" and it.hind == 0, ends=True),
    Rule("origin of a retroactive message", "A new queue gets a retroactive message as it was sent,", "*ORIG*, * _AMQ_DUPL_ID",
         lambda it: it.has("retroactive-message-count") and it.hind == ABSENT and ".retro" not in it.subject),
    Rule("expiry of a retained message", "A subscriber's copy of a retained message gets the", "*|MessageExpiryInterval",
         lambda it: it.message.get("retain") and it.has("do", "reload") and it.hind != ABSENT),
    Rule("prefix in a message", "An AMQP message keeps the prefix in its `to`, and no", "*|to, * _AMQ_PREFIX",
         lambda it: "/" in it.message["name"] and it.hind in (ABSENT, f"string {it.message['name']}")),
    Rule("routing type for STOMP", "For a copy or another message without a routing type,", "*|header destination-type",
         lambda it: ("kind" not in it.message or it.beside("header _AMQ_ORIG_ADDRESS")[1] != ABSENT)
         and it.hind == TYPES.get(it.consumer(it.subject).get("kind", ""), ABSENT)),
    Rule("attempts in a browser", "A browser sees no earlier delivery attempts", "*|delivery-count, *|JMSRedelivered, *JMSXDeliveryCount",
         lambda it: it.action == "browse" and it.subject == it.step["id"] and it.hind in (ABSENT, "False", "Integer 0")),
    Rule("overtaken in the prefetch", "When an OpenWire consumer closes, a message that one of higher priority", "*JMSXDeliveryCount",
         lambda it: it.has("priority") and it.hind == "Integer 2" < it.artemis
         and any(step["do"] == "close" and it.consumer(step["id"]).get("by") == "openwire" for step in it.steps)),
    Rule("kind of an MQTT message", "A message from MQTT counts as sent to a topic, or over",
         "*|annotation x-opt-jms-dest, *|JMSDestination",
         lambda it: it.sender == "mqtt" and (it.hind == "byte 1" or it.hind == it.artemis.replace("Topic", "Queue"))),
    Rule("routing annotation", "The broker adds no `x-opt-routing-type` to an AMQP", "*|annotation x-opt-routing-type",
         lambda it: it.hind == ABSENT),
    Rule("changed priority", "A change of priority gives the message a new", "*|priority, *|JMSPriority, *|header priority",
         lambda it: any(step.get("operation") == "changeMessagesPriority" and it.hind.endswith(str(step["parameters"][1]))
              for step in it.steps)),
    Rule("kind against the prefix", "If a prefix contradicts the kind of a destination, the", "*|JMSDestination",
         lambda it: it.sender == "openwire" and differs_in_kind(it)
         and TYPES.get(it.message["name"].partition("/")[0]) not in (None, TYPES.get(it.message.get("kind", "")))),
    Rule("kind of a copy", "Over Core, a dead or expired copy has the consumer's kind", "*|JMSDestination",
         lambda it: it.receiver == "core" and differs_in_kind(it) and it.hind.endswith(("[~.dead]", "[~.expired]"))),
]
