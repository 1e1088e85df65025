# SPDX-License-Identifier: Apache-2.0
"""Random messages of every protocol, body type and property type. Each carries a `key` that names it in a report."""

from dataclasses import dataclass, field
from random import Random
from typing import Any

from jpype import JArray, JBoolean, JByte, JChar, JDouble, JFloat, JInt, JLong, JShort, JString

from migration.clients import stomp_request
from migration.instance import LARGE_BYTES
from support.raw_mqtt import PUBACK, PUBCOMP, PUBREC, PUBREL, RawMqtt
from support.raw_stomp import RawStomp

DAY_MS = 86_400_000
# Schedules and expiry times lie so far ahead that recorded directories stay valid.
CENTURY_MS = 36_500 * DAY_MS
BODIES = ("text", "bytes", "map", "stream", "object", "empty")
COLORS = ("red", "green", "blue")
WORDS = ("order", "invoice", "stock", "Größe", "価格", "🦌")


@dataclass
class Draft:
    """What a step asks of a message. The rest is left to chance."""

    key: str
    size: int
    body: str | None = None
    priority: int = 4
    is_durable: bool = True
    is_scheduled: bool = False
    headers: dict[str, str] = field(default_factory=dict)


def random_size(random: Random) -> int:
    """Mostly small; sometimes large for the client, for Artemis's journal buffer, or for Hind."""
    return random.choices([random.randrange(300), LARGE_BYTES + random.randrange(9000), 40_000, 150_000], [88, 9, 2, 1])[0]


def text(random: Random, draft: Draft) -> str:
    phrase = " ".join(random.choices(WORDS, k=5))
    return f"{draft.key} " + (phrase * (draft.size // len(phrase) + 1))[:draft.size]


def binary(random: Random, draft: Draft) -> bytes:
    return draft.key.encode() + (random.randbytes(31) * (draft.size // 31 + 1))[:draft.size]


def primitives(random: Random) -> dict[str, Any]:
    return {"boolean": JBoolean(random.random() < 0.5), "byte": JByte(random.randrange(-128, 128)),
            "short": JShort(random.randrange(-2**15, 2**15)), "int": JInt(random.randrange(-2**31, 2**31)),
            "long": JLong(random.randrange(-2**63, 2**63)), "float": JFloat(random.randrange(-999, 999) / 8),
            "double": JDouble(random.uniform(-1e9, 1e9)), "string": " ".join(random.choices(WORDS, k=random.randrange(4)))}


def jms_body(random: Random, session: Any, draft: Draft) -> Any:
    kind = draft.body or random.choice(BODIES if draft.size < LARGE_BYTES else BODIES[:-1])
    if kind == "text":
        return session.createTextMessage(text(random, draft))
    if kind == "object":
        return session.createObjectMessage(JString(text(random, draft)))
    if kind == "empty":
        return session.createMessage()
    data = JArray(JByte)(binary(random, draft))
    if kind == "bytes":
        message = session.createBytesMessage()
        message.writeBytes(data)
        return message
    message = session.createMapMessage() if kind == "map" else session.createStreamMessage()
    # Artemis cannot convert an AMQP stream with bytes in it to Core.
    bulk = text(random, draft) if kind == "stream" and "qpid" in type(session).__name__ else data
    for name, value in (primitives(random) | {"char": JChar("x"), "bulk": bulk}).items():
        if kind == "map":
            message.setObject(name, value)
        else:
            message.writeObject(value)
    return message


def send_jms(random: Random, session: Any, producer: Any, destination: Any, draft: Draft) -> None:
    message = jms_body(random, session, draft)
    for name, value in random.sample(sorted(primitives(random).items()), random.choice([0, 2, 8])):
        message.setObjectProperty(f"a_{name}", value)
    for name, value in ({"key": draft.key, "color": random.choice(COLORS)} | draft.headers).items():
        message.setStringProperty(name, value)
    if random.random() < 0.3:
        message.setJMSCorrelationID(f"about {draft.key}")
        message.setJMSType(random.choice(WORDS))
        message.setJMSReplyTo(session.createQueue("DLQ"))
    is_openwire = type(producer).__name__ == "org.apache.activemq.ActiveMQMessageProducer"
    if draft.is_scheduled and is_openwire:
        message.setLongProperty("AMQ_SCHEDULED_DELAY", CENTURY_MS)
    elif draft.is_scheduled:
        producer.setDeliveryDelay(CENTURY_MS + random.randrange(DAY_MS))
    producer.send(destination, message, 2 if draft.is_durable else 1, draft.priority, random.choice([0, 0, 2 * CENTURY_MS]))
    if draft.is_scheduled and not is_openwire:
        producer.setDeliveryDelay(0)


def send_stomp(random: Random, client: RawStomp, address: str, routing: str, draft: Draft) -> None:
    headers = {"destination": address, "destination-type": routing, "persistent": str(draft.is_durable).lower(),
               "priority": str(draft.priority), "key": draft.key, "color": random.choice(COLORS)} | draft.headers
    if draft.is_scheduled:
        headers["AMQ_SCHEDULED_DELAY"] = str(CENTURY_MS)
    if random.random() < 0.3:
        headers |= {"correlation-id": f"about {draft.key}", "type": "note", "content-type": "text/plain"}
    if random.random() < 0.5:
        body = binary(random, draft)
        headers["content-length"] = str(len(body))
    else:
        body = text(random, draft).encode()
    stomp_request(client, "SEND", headers, body)


def send_mqtt(random: Random, client: RawMqtt, address: str, draft: Draft, is_retained: bool = False) -> None:
    """The key is the payload's first word."""
    qos = random.choice([1, 2])
    properties: dict[str, Any] = {"p3": "text/plain", "p8": "answers/here", "p9": draft.key, "p1": 1} if random.random() < 0.5 else {}
    client.publish(address.replace(".", "/"), text(random, draft) if draft.key else b"", qos, retain=is_retained, **properties)
    client.expect(PUBACK if qos == 1 else PUBREC)
    if qos == 2:
        client.answer(PUBREL, 1)
        client.expect(PUBCOMP)
