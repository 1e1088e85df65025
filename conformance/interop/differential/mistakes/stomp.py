# SPDX-License-Identifier: Apache-2.0
"""The mistakes of STOMP clients. In a frame, `@` stands for the queue of its cell, and `#` for the version."""

from contextlib import closing

from differential.mistakes.wire import Ended, Wire
from differential.part import Answer
from support.broker import PASSWORD, USER

VERSIONS = ("1.0", "1.2")
LOGIN = f"login:{USER}\npasscode:{PASSWORD}\n".encode()
CONNECT = b"CONNECT\naccept-version:#\nhost:localhost\n" + LOGIN + b"\n\0"
# The start of a last message, which shows that the earlier ones have been delivered.
END = b"SEND\ndestination:@\ndestination-type:ANYCAST\npriority:0\npersistent:true\nlast:true\n"
# The headers that a cell may set, and that the observer reports.
SHOWN = ("room", "priority", "persistent", "")


def send(headers: bytes = b"", body: bytes = b"hi\0", start: bytes = b"SEND\ndestination:@\n") -> list[bytes]:
    return [CONNECT, start + headers + b"\n" + body]


def connect(headers: bytes, command: bytes = b"CONNECT\n") -> list[bytes]:
    return [command + headers + b"\n\0", send()[1]]


def subscribe(headers: bytes) -> list[bytes]:
    return [CONNECT, b"SUBSCRIBE\ndestination:@.own\n" + headers + b"\n\0"]


def then(frame: bytes) -> list[bytes]:
    return [CONNECT, frame + b"\n\0"]


GREETING = b"accept-version:#\nhost:localhost\n" + LOGIN
MISTAKES = {
    "none": send(b"room:hall\n"),
    "connect/no host": connect(b"accept-version:#\n" + LOGIN),
    "connect/spaces among the versions": connect(b"accept-version:0.9, #\nhost:localhost\n" + LOGIN),
    "connect/empty versions": connect(b"accept-version:\nhost:localhost\n" + LOGIN),
    "connect/space in the heart-beat": connect(GREETING + b"heart-beat:0, 0\n"),
    "connect/one heart-beat": connect(GREETING + b"heart-beat:0\n"),
    "connect/empty heart-beat": connect(GREETING + b"heart-beat:\n"),
    "connect/negative heart-beat": connect(GREETING + b"heart-beat:-1,-1\n"),
    "connect/three heart-beats": connect(GREETING + b"heart-beat:0,0,0\n"),
    "connect/empty client id": connect(GREETING + b"client-id:\n"),
    "connect/lower case": connect(GREETING, b"connect\n"),
    "connect/twice": [CONNECT, CONNECT],
    "frame/command in lower case": send(start=b"send\ndestination:@\n"),
    "frame/space after the command": send(start=b"SEND \ndestination:@\n"),
    "frame/space before the command": send(start=b" SEND\ndestination:@\n"),
    "frame/CR LF": [CONNECT, b"SEND\r\ndestination:@\r\n\r\nhi\0"],
    "frame/second NUL": send(body=b"hi\0\0"),
    "frame/NUL, line end, NUL": send(body=b"hi\0\n\0"),
    "frame/no blank line": [CONNECT, b"BEGIN\ntransaction:t\n\0"],
    "frame/body in a SUBSCRIBE": [CONNECT, b"SUBSCRIBE\ndestination:@.own\nid:1\n\nx\0"],
    "header/ISO-8859-1": send(b"room:K\xfcche\n"),
    "header/space after the colon": send(b"room: hall\n"),
    "header/space before the colon": send(b"room :hall\n"),
    "header/space before the destination": send(start=b"SEND\ndestination: @\n"),
    "header/name in capitals": send(start=b"SEND\nDestination:@\n"),
    "header/no colon": send(b"room\nroom:hall\n"),
    "header/no name": send(b":hall\n"),
    "header/no value": send(b"room:\n"),
    "header/bare colon": send(b"room:12:30\n"),
    "header/bare backslash": send(b"room:C\\temp\n"),
    "header/backslash at the end": send(b"room:hall\\\n"),
    "length/line end not counted": send(b"content-length:2\n", b"hi\n\0"),
    "length/CR LF not counted": send(b"content-length:2\n", b"hi\r\n\0"),
    "length/characters counted": send(b"content-length:5\n", "Küche\0".encode()),
    "length/NUL counted": send(b"content-length:3\n", b"hi\0\n"),
    "length/space": send(b"content-length: 2\n"),
    "length/plus": send(b"content-length:+2\n"),
    "length/empty": send(b"content-length:\n"),
    "length/minus one": send(b"content-length:-1\n"),
    "length/name in capitals": send(b"Content-Length:2\n"),
    "send/body in ISO-8859-1": send(body=b"K\xfcche\0"),
    "send/persistent in capitals": send(b"persistent:TRUE\n"),
    "send/persistent as 1": send(b"persistent:1\n"),
    "send/empty priority": send(b"priority:\n"),
    "send/priority 12": send(b"priority:12\n"),
    "send/negative priority": send(b"priority:-1\n"),
    "send/empty expiry": send(b"expires:\n"),
    "send/expiry 0": send(b"expires:0\n"),
    "send/negative expiry": send(b"expires:-1\n"),
    "send/type in lower case": send(b"destination-type:anycast\n"),
    "send/empty type": send(b"destination-type:\n"),
    "send/empty transaction": send(b"transaction:\n"),
    "send/empty receipt": send(b"receipt:\n"),
    "send/empty reply-to": send(b"reply-to:\n"),
    "send/empty correlation id": send(b"correlation-id:\n"),
    "send/empty delay": send(b"AMQ_SCHEDULED_DELAY:\n"),
    "subscribe/no id": subscribe(b""),
    "subscribe/empty id": subscribe(b"id:\n"),
    "subscribe/ack in capitals": subscribe(b"id:1\nack:AUTO\n"),
    "subscribe/ack with an underscore": subscribe(b"id:1\nack:client_individual\n"),
    "subscribe/empty ack": subscribe(b"id:1\nack:\n"),
    "subscribe/empty selector": subscribe(b"id:1\nselector:\n"),
    "subscribe/type in lower case": subscribe(b"id:1\nsubscription-type:anycast\n"),
    "subscribe/empty durable name": subscribe(b"id:1\ndurable-subscription-name:\n"),
    "subscribe/no-local in capitals": subscribe(b"id:1\nno-local:TRUE\n"),
    "subscribe/empty window": subscribe(b"id:1\nconsumer-window-size:\n"),
    "subscribe/durable name on a queue": subscribe(b"id:1\nsubscription-type:ANYCAST\ndurable-subscription-name:mine\n"),
    "unsubscribe/unknown id": then(b"UNSUBSCRIBE\nid:9\n"),
    "unsubscribe/by destination": [*subscribe(b"id:1\n"), b"UNSUBSCRIBE\ndestination:@.own\n\n\0"],
    "transaction/begun twice": [*then(b"BEGIN\ntransaction:t\n"), b"BEGIN\ntransaction:t\n\n\0"],
    "transaction/abort of none": then(b"ABORT\ntransaction:t\n"),
}


def receive(wire: Wire) -> tuple[str, dict[str, str], bytes]:
    command, *lines = wire.until(b"\n\n").lstrip(b"\n").decode(errors="replace").split("\n")
    headers = {name: value for name, _, value in (line.partition(":") for line in reversed(lines))}
    body = wire.take(int(headers.get("content-length", 0)))
    return command, headers, body + wire.until(b"\0")


def converse(wire: Wire, frames: list[bytes], end: bytes) -> str:
    """A last frame with a receipt shows whether the connection still works."""
    try:
        wire.send(frames[0])
        if receive(wire)[0] != "CONNECTED":
            return "refused"
        wire.send(b"".join(frames[1:]) + end + b"receipt:last\n\n\0")
        while (frame := receive(wire))[1].get("receipt-id") != "last":
            if frame[0] == "ERROR":
                return "refused"
    except Ended as ended:
        return "refused" if str(ended) == "closed" else str(ended)
    return "served" if frame[0] == "RECEIPT" else "refused"


def play(port: int, queue: str, version: str, frames: list[bytes]) -> Answer:
    def filled(frame: bytes, version: str) -> bytes:
        return frame.replace(b"@", queue.encode()).replace(b"#", version.encode())

    with closing(Wire(port)) as observer:
        observer.send(filled(CONNECT, "1.2"))
        assert receive(observer)[0] == "CONNECTED"
        observer.send(filled(b"SUBSCRIBE\ndestination:@\nid:1\nsubscription-type:ANYCAST\nreceipt:1\n\n\0", "1.2"))
        assert receive(observer)[0] == "RECEIPT"
        with closing(Wire(port)) as wire:
            answer = converse(wire, [filled(it, version) for it in frames], filled(END, version))
        if answer != "served":
            observer.send(filled(END, version) + b"\n\0")
        delivered: list[dict[str, str] | str] = []
        try:
            while "last" not in (frame := receive(observer))[1]:
                delivered.append({"body": frame[2].decode(errors="replace")} | {it: frame[1][it] for it in SHOWN if it in frame[1]})
        except Ended as end:
            delivered.append(str(end))
    return {"answer": answer, "delivered": delivered}
