# SPDX-License-Identifier: Apache-2.0
"""The mistakes of MQTT 3.1 and 3.1.1 clients. `@@@@@@@@` in a packet stands for a name that only its cell uses."""

from contextlib import closing
from dataclasses import dataclass

from differential.mistakes.wire import Ended, Wire
from differential.part import Answer
from support.broker import PASSWORD, USER

NAME = b"@" * 8
CONNACK, PUBLISH, PUBACK, PUBREC, PUBCOMP, SUBACK, UNSUBACK, PINGRESP = 2, 3, 4, 5, 7, 9, 11, 13
PING = b"\xc0\0"


def text(value: bytes) -> bytes:
    return len(value).to_bytes(2) + value


def packet(first: int, body: bytes, length: bytes | None = None) -> bytes:
    assert len(body) < 128
    return bytes([first]) + (length or bytes([len(body)])) + body


LOGIN = text(USER.encode()) + text(PASSWORD.encode())
TOPIC = text(NAME + b"/t")


@dataclass(frozen=True)
class Mistake:
    """A CONNECT, and packets after it. Each field's default is right."""

    packets: tuple[bytes, ...] = ()
    first: int = 0x10
    flags: int = 0xC2
    payload: bytes = text(NAME) + LOGIN
    protocol: bytes | None = None
    levels: tuple[int, ...] = (3, 4)

    def connect(self, level: int) -> bytes:
        name = self.protocol or (b"MQIsdp" if level == 3 else b"MQTT")
        return packet(self.first, text(name) + bytes([level, self.flags, 0, 60]) + self.payload)


def sends(*packets: bytes) -> Mistake:
    return Mistake(packets)


def publish(first: int = 0x32, topic: bytes = NAME + b"/t", packet_id: bytes = b"\0\1") -> bytes:
    return packet(first, text(topic) + packet_id + b"x")


def subscribe(first: int = 0x82, entries: bytes = TOPIC + b"\1", packet_id: bytes = b"\0\1") -> bytes:
    return packet(first, packet_id + entries)


MISTAKES = {
    "none": sends(subscribe(), publish(0x30, NAME + b"/other", b"")),
    "connect/will QoS without a will": Mistake(flags=0xCA),
    "connect/will QoS 3 without a will": Mistake(flags=0xDA),
    "connect/will retain without a will": Mistake(flags=0xE2),
    "connect/reserved flag": Mistake(flags=0xC3),
    "connect/flags in the fixed header": Mistake(first=0x12),
    "connect/password without a user": Mistake(flags=0x42, payload=text(NAME) + text(b"secret")),
    "connect/empty user and password": Mistake(payload=text(NAME) + text(b"") + text(b"")),
    "connect/password flag without a password": Mistake(payload=text(NAME) + text(USER.encode())),
    "connect/login without its flags": Mistake(flags=0x02),
    "connect/bytes after the password": Mistake(payload=text(NAME) + LOGIN + b"\0"),
    "connect/empty will topic": Mistake(flags=0xC6, payload=text(NAME) + text(b"") + text(b"") + LOGIN),
    "connect/empty will message": Mistake(flags=0xC6, payload=text(NAME) + text(b"w" + NAME) + text(b"") + LOGIN),
    "connect/wildcard in the will topic": Mistake(flags=0xC6, payload=text(NAME) + text(b"w" + NAME + b"/#") + text(b"x") + LOGIN),
    "connect/empty client id": Mistake(payload=text(b"") + LOGIN),
    "connect/empty client id without a clean session": Mistake(flags=0xC0, payload=text(b"") + LOGIN),
    "connect/long client id": Mistake(payload=text(NAME * 5) + LOGIN),
    "connect/client id in ISO-8859-1": Mistake(payload=text(NAME + b"\xfc") + LOGIN),
    "connect/client id with its NUL": Mistake(payload=text(NAME + b"\0") + LOGIN),
    "connect/protocol in lower case": Mistake(protocol=b"mqtt", levels=(4,)),
    "connect/protocol of the other level": Mistake(protocol=b"MQTT", levels=(3,)),
    "publish/DUP at QoS 0": sends(publish(0x38, packet_id=b"")),
    "publish/packet id 0": sends(publish(packet_id=b"\0\0")),
    "publish/QoS 3": sends(publish(0x36)),
    "publish/topic in ISO-8859-1": sends(publish(topic=NAME + b"/K\xfcche")),
    "publish/topic with its NUL": sends(publish(topic=NAME + b"/t\0")),
    "publish/topic with a wildcard": sends(publish(topic=NAME + b"/+")),
    "publish/length in two bytes": sends(packet(0x32, TOPIC + b"\0\1x", bytes([0x80 + len(TOPIC) + 3, 0]))),
    "publish/PUBREL without flags": sends(publish(0x34), packet(0x60, b"\0\1")),
    "publish/PUBREL with DUP": sends(publish(0x34), packet(0x6A, b"\0\1")),
    "acknowledge/unknown packet id": sends(packet(0x40, b"\0\7")),
    "acknowledge/packet id 0": sends(packet(0x40, b"\0\0")),
    "acknowledge/PUBACK with flags": sends(packet(0x42, b"\0\7")),
    "acknowledge/PUBACK with a reason": sends(packet(0x40, b"\0\7\0")),
    "subscribe/no flags": sends(subscribe(0x80)),
    "subscribe/DUP": sends(subscribe(0x8A)),
    "subscribe/packet id 0": sends(subscribe(packet_id=b"\0\0")),
    "subscribe/QoS 3": sends(subscribe(entries=TOPIC + b"\3")),
    "subscribe/options of MQTT 5": sends(subscribe(entries=TOPIC + b"\x0d")),
    "subscribe/reserved bits": sends(subscribe(entries=TOPIC + b"\x41")),
    "subscribe/no filter": sends(subscribe(entries=b"")),
    "subscribe/empty filter": sends(subscribe(entries=text(b"") + b"\1")),
    "subscribe/wildcard inside a level": sends(subscribe(entries=text(NAME + b"/t#") + b"\1")),
    "subscribe/# before the last level": sends(subscribe(entries=text(NAME + b"/#/t") + b"\1")),
    "subscribe/plus inside a level": sends(subscribe(entries=text(NAME + b"/t+") + b"\1")),
    "subscribe/filter in ISO-8859-1": sends(subscribe(entries=text(NAME + b"/K\xfcche") + b"\1")),
    "unsubscribe/no flags": sends(packet(0xA0, b"\0\1" + TOPIC)),
    "unsubscribe/no filter": sends(packet(0xA2, b"\0\1")),
    "unsubscribe/with a QoS": sends(packet(0xA2, b"\0\1" + TOPIC + b"\0")),
    "ping/flags": sends(b"\xc2\0"),
    "ping/body": sends(b"\xc0\1\0"),
    "ping/PINGRESP from the client": sends(b"\xd0\0"),
}


def receive(wire: Wire) -> tuple[int, bytes]:
    first, length = wire.take(2)
    assert length < 128
    return first >> 4, wire.take(length)


def connected(port: int, client_id: bytes) -> Wire:
    wire = Wire(port)
    wire.send(Mistake(payload=text(client_id) + LOGIN).connect(4))
    assert receive(wire) == (CONNACK, b"\0\0")
    return wire


def converse(wire: Wire, packets: list[bytes], name: bytes) -> str:
    """The answers. A last SUBSCRIBE shows whether the connection still works."""
    answers: list[str] = []
    try:
        wire.send(packets[0])
        answers.append(f"CONNACK {receive(wire)[1][1]}")
        if answers != ["CONNACK 0"]:
            return answers[0]
        wire.send(b"".join(packets[1:]) + subscribe(entries=text(name + b"/last") + b"\0", packet_id=b"\xff\xff"))
        while (answer := receive(wire)) != (SUBACK, b"\xff\xff\0"):
            answers += [f"SUBACK {answer[1][2:].hex()}"] * (answer[0] == SUBACK)
        answers.append("served")
    except Ended as end:
        answers = [*answers[:1], str(end)]
    return ", ".join(answers)


def play(port: int, cell: str, level: int, mistake: Mistake) -> Answer:
    name = cell.encode().ljust(len(NAME), b"x")
    with closing(connected(port, b"o" + name)) as observer:
        observer.send(subscribe(entries=text(name + b"/#") + b"\0"))
        assert receive(observer)[0] == SUBACK
        with closing(Wire(port)) as wire:
            answers = converse(wire, [it.replace(NAME, name) for it in (mistake.connect(level), *mistake.packets)], name)
        observer.send(publish(0x30, name + b"/end", b""))
        published = []
        while (body := receive(observer)[1]) != text(name + b"/end") + b"x":
            published.append(body[2:].replace(name, b"").decode())
    return {"answers": answers, "published": published}
