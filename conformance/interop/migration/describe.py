# SPDX-License-Identifier: Apache-2.0
"""A received JMS message as fields of JSON values."""

import zlib
from typing import Any

from jpype import JArray, JByte, JException

from differential.part import Answer

HEADERS = ("JMSMessageID", "JMSTimestamp", "JMSCorrelationID", "JMSReplyTo", "JMSDestination", "JMSDeliveryMode", "JMSRedelivered",
           "JMSType", "JMSExpiration", "JMSPriority")
BODY_KINDS = ("Text", "Bytes", "Map", "Stream", "Object")


def digest(data: bytes) -> str:
    return f"{len(data)} bytes, Adler-32 {zlib.adler32(data):08x}"


def typed(value: Any) -> str:
    if isinstance(value, str):
        return f"string {value if len(value) < 200 else digest(value.encode())}"
    if isinstance(value, JArray):
        return f"binary {digest(bytes(value))}"
    return f"{type(value).__name__.rpartition('.')[2].lower()} {value}"


def body(kind: str, message: Any) -> Any:
    if kind == "Text":
        return None if (text := message.getText()) is None else digest(text.encode())
    if kind == "Object":
        return typed(message.getObject())
    if kind == "Bytes":
        data = JArray(JByte)(int(message.getBodyLength()))
        message.readBytes(data)
        return digest(bytes(data))
    if kind == "Map":
        return {str(name): typed(message.getObject(name)) for name in message.getMapNames()}
    values = []
    while kind == "Stream":
        try:
            values.append(typed(message.readObject()))
        except JException as error:
            if "MessageEOFException" not in type(error).__name__:
                raise
            break
    return values


def describe(message: Any) -> Answer:
    kind = next((kind for kind in BODY_KINDS if kind in type(message).__name__.rpartition(".")[2]), "Empty")
    fields: Answer = {"type": kind, "body": body(kind, message)}
    for header in HEADERS:
        if (value := getattr(message, f"get{header}")()) is not None:
            fields[header] = str(value)
    for name in message.getPropertyNames():
        fields[f"property {name}"] = typed(message.getObjectProperty(name))
    return fields
