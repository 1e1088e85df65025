# SPDX-License-Identifier: Apache-2.0
"""Where Hind delivers other headers or properties than Artemis on purpose."""

from collections.abc import Callable
from typing import Any

from differential.part import ABSENT, Difference, Observed

COPIES = ("diverted", "dead-lettered", "expired", "moved")
# The properties that the senders set, as text.
AS_TEXT = {"string": "grün", "boolean": "true", "byte": "-7", "short": "-7", "int": "-7", "long": "-7", "float": "1.5", "double": "1.5",
           "uint": "7", "binary": "0102", "JMSType": "invoice", "JMS_AMQP_MA_x-opt-colour": "red", "JMS_AMQP_ReplyToGroupID": "reply-group"}
OPENWIRE_AS_TEXT = {"__HDR_MESSAGE_ID": "ID:<sent id>", "__HDR_BROKER_IN_TIME": "<now + 0 h>", "__HDR_COMPRESSED": "true"}


def copies(protocols: str) -> str:
    return "|".join(f"{route}/{protocols}/*" for route in COPIES)


def dead_letter_mark(observed: Observed) -> Any:
    """Hind's own value if it is the reason or the current time, with or without its type."""
    endings = ("<now + 0 h>",) if observed.field.endswith("TIME") else ("attempts", "rejected", "operator")
    return observed.hind if str(observed.hind).endswith(endings) else ABSENT


def as_for_small(observed: Observed) -> Any:
    route, protocols, _, body = observed.cell.split("/")
    return observed.recorded[f"{route}/{protocols}/small/{body}"].get(observed.field, ABSENT)


def content_type(prefix: str) -> Callable[[Observed], str]:
    types = {"text": "text/plain", "bytes": "image/png", "data": "image/png", "json": "application/json",
             "object": "application/x-java-serialized-object"}
    return lambda observed: prefix + types.get(observed.cell.rpartition("/")[2], ABSENT)


def same_property(observed: Observed) -> Any:
    """The value of `_AMQ_ORIG_QUEUE` for the annotation `x-opt-ORIG-QUEUE`."""
    return observed.answer.get(observed.field.replace("annotation x-opt-", "property _AMQ_").replace("-", "_"))


def in_user_property(observed: Observed) -> Any:
    name = observed.field.removeprefix("user property ")
    return (AS_TEXT | OPENWIRE_AS_TEXT).get(name)


def routing_type(observed: Observed) -> str:
    return "MULTICAST" if "mqtt" in observed.cell else "ANYCAST"


FROM_MQTT = "MQTT 5 properties reach other protocols as their own headers"
TO_MQTT = "Headers and properties of other protocols reach MQTT 5 subscribers"
CONTENT_TYPE = "The content type reaches every protocol"
STOMP_HEADERS = "The protocol headers of `SEND`"
ENCODING = "Properties that only record how an AMQP message was encoded"
OPENWIRE_ID = "A message keeps its sender's id between OpenWire and AMQP"
OPENWIRE_FIELDS = "OpenWire's own fields become `__HDR_*` properties only if"

HEADER_DIFFERENCES = [
    Difference(FROM_MQTT, "*/mqtt>core/*|*/mqtt>openwire/*", "JMSCorrelationID", "order-7"),
    Difference(FROM_MQTT, "*/mqtt>openwire/*", "JMSReplyTo", "topic://replies.a"),
    Difference(FROM_MQTT, "*/mqtt>core/*", "JMSReplyTo", "ActiveMQTopic[replies.a]"),
    Difference(FROM_MQTT, "*/mqtt>amqp/*", "correlation-id", "string order-7"),
    Difference(FROM_MQTT, "*/mqtt>amqp/*", "reply-to", "string replies.a"),
    Difference(FROM_MQTT, "*/mqtt>amqp/*", "annotation x-opt-jms-reply-to", "byte 1"),
    Difference(FROM_MQTT, "*/mqtt>core/*|*/mqtt>amqp/*|*/mqtt>openwire/*", "property string", "string grün"),
    Difference(FROM_MQTT, "*/mqtt>stomp/*", "header correlation-id", "order-7"),
    Difference(FROM_MQTT, "*/mqtt>stomp/*", "header reply-to", "replies.a"),
    Difference(FROM_MQTT, "*/mqtt>stomp/*", "header string", "grün"),
    Difference(TO_MQTT, "*>mqtt/*", "CorrelationData", f"binary {b'order-7'.hex()}"),
    Difference(TO_MQTT, "*>mqtt/*", "ResponseTopic", "replies"),
    Difference(TO_MQTT, "*>mqtt/*", "user property *", in_user_property),
    Difference(CONTENT_TYPE, "*>mqtt/*", "ContentType", content_type("")),
    Difference(CONTENT_TYPE, "*>stomp/*", "header content-type", content_type("")),
    Difference(CONTENT_TYPE, "*/stomp>amqp/*|*/mqtt>amqp/*", "content-type", content_type("symbol ")),
    Difference(CONTENT_TYPE, "*>core/*", "property _AMQ_CONTENT_TYPE", content_type("string ")),
    Difference(STOMP_HEADERS, "*/stomp>*", "* receipt|property destination|property destination-type|property content-length", ABSENT),
    Difference(ENCODING, "*/amqp>*", "* JMS_AMQP_HEADER*|* JMS_AMQP_MA_x-opt-jms-*", ABSENT),
    Difference("An AMQP consumer gets no property `JMSXDeliveryCount`", "*>amqp/*", "property JMSXDeliveryCount", ABSENT),
    Difference("A copy has the annotations `x-opt-ORIG-*`", copies("*>amqp"), "annotation x-opt-[OA]*", same_property),
    Difference("A dead letter has the properties `_HIND_DEAD_REASON`", "dead-lettered/*", "* _HIND_DEAD_*", dead_letter_mark),
    Difference("A copy without a routing type has no `x-opt-jms-dest`", copies("*>amqp"), "annotation x-opt-jms-dest", ABSENT),
    Difference("The `to` of a large AMQP copy", copies("amqp>amqp/large"), "to", as_for_small),
    Difference("applies to a large AMQP message", "expiry-capped/amqp>*/large/*",
               "JMSExpiration|MessageExpiryInterval|header expires|absolute-expiry-time|to", as_for_small),
    Difference("gets no `properties` section", "expiry-capped/amqp>amqp/small/bare", "absolute-expiry-time|to", ABSENT),
    Difference("keeps the header `ttl`", "diverted/amqp>amqp/*", "ttl", "uint <2 h in ms>"),
    Difference("keeps the header `ttl`", "expiry-capped/amqp>amqp/*", "ttl", "uint <1 h in ms>"),
    Difference("also has the headers `JMSXGroupID`", "*>stomp/*", "header JMSXGroupID", "group"),
    Difference("also has the headers `JMSXGroupID`", "*>stomp/*", "header destination-type", routing_type),
    Difference("A binary property is a hexadecimal header", "*>stomp/*", "header binary", "0102"),
    Difference("A binary property is a hexadecimal header", "*>stomp/*", "header mqtt.correlation.data", b"order-7".hex()),
    Difference("The `reply-to` of an AMQP message", "*/amqp>stomp/*", "header reply-to", "replies"),
    Difference(OPENWIRE_ID, "*/core>openwire/*|*/amqp>openwire/*", "JMSMessageID", "ID:<sent id>"),
    Difference(OPENWIRE_ID, "*/openwire>amqp/*", "message-id", "string ID:<sent id>"),
    Difference(OPENWIRE_FIELDS, "*/openwire>*", "* __HDR_ARRIVAL|* __HDR_COMMAND_ID|* __HDR_DROPPABLE|* __HDR_PRODUCER_ID", ABSENT),
    Difference(OPENWIRE_FIELDS, "*/openwire>*/bare", "group-sequence|header _AMQ_GROUP_SEQUENCE|property JMSXGroupSeq", ABSENT),
]
