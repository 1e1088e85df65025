# SPDX-License-Identifier: Apache-2.0
"""The hand-written STOMP client: for frames that no library sends, bodies too large to hold, and floods of messages."""

import socket
import time
from collections.abc import Iterator
from typing import NamedTuple, Self

from support.broker import PASSWORD, USER

READ = 1 << 18


class Frame(NamedTuple):
    command: str
    headers: dict[str, str]
    body: bytes


def encode(command: str, *headers: str, body: bytes = b"") -> bytes:
    """A frame whose headers are given as `name:value`. Nothing is escaped."""
    return "\n".join([command, *headers, "", ""]).encode() + body + b"\0"


def login(*headers: str, version: str = "1.2", user: str = USER, password: str = PASSWORD) -> bytes:
    return encode("CONNECT", f"accept-version:{version}", "host:localhost", f"login:{user}", f"passcode:{password}", *headers)


def decode_head(head: bytes) -> tuple[str, dict[str, str]]:
    """The command and the headers; a repeated header keeps its first value."""
    command, *lines = head.decode("utf-8", "replace").split("\n")
    headers: dict[str, str] = {}
    for line in lines:
        name, _, value = line.partition(":")
        headers.setdefault(name, value)
    return command, headers


class RawStomp:
    """One connection. Read it by whole frames (`frame`), by a frame's parts (`head`, `body`) or in bulk (`frames`)."""

    def __init__(self, port: int, seconds: float = 10, host: str = "127.0.0.1") -> None:
        self.socket = socket.create_connection((host, port), timeout=seconds)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.seconds = seconds
        self.buffer = b""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        self.socket.close()

    def send(self, data: bytes | str) -> None:
        self.socket.sendall(data.encode() if isinstance(data, str) else data)

    def connect(self, version: str = "1.2", *headers: str) -> Frame:
        self.send(login(*headers, version=version))
        return self.expect("CONNECTED", version=version)

    def confirm(self, command: str, *headers: str, body: bytes = b"") -> None:
        """Sends a frame that asks for a receipt, which must be the next frame to arrive."""
        self.send(encode(command, *headers, f"receipt:{command}", body=body))
        self.expect("RECEIPT", receipt_id=command)

    def receive(self, seconds: float | None = None, most: int = READ) -> None:
        """Appends to the buffer. Raises `ConnectionError` when the peer has closed, and `TimeoutError` when it is silent."""
        if seconds is not None:
            self.socket.settimeout(max(0.001, seconds))
        try:
            data = self.socket.recv(most)
        finally:
            if seconds is not None:
                self.socket.settimeout(self.seconds)
        if not data:
            raise ConnectionError("the broker closed the connection")
        self.buffer += data

    def frame(self, seconds: float | None = None) -> Frame | None:
        """The next frame that is no heart-beat, or None when the peer has closed."""
        end = time.monotonic() + (seconds or self.seconds)
        while (frame := self.parse()) is None:
            try:
                self.receive(end - time.monotonic(), 1 << 16)
            except ConnectionError:
                return None
        return frame

    def parse(self) -> Frame | None:
        self.buffer = self.buffer.lstrip(b"\r\n")
        head, blank, rest = self.buffer.partition(b"\n\n")
        if not blank:
            return None
        command, headers = decode_head(head)
        length = int(headers["content-length"]) if "content-length" in headers else rest.find(b"\0")
        if length < 0 or len(rest) < length + 1:
            return None
        self.buffer = rest[length + 1:]
        return Frame(command, headers, rest[:length])

    def expect(self, command: str, **wanted: str) -> Frame:
        """The next frame, which must be `command` with these headers (`-` in a name is written `_`)."""
        frame = self.frame()
        assert frame is not None, f"wanted {command}, the broker closed the connection"
        assert frame.command == command, f"wanted {command}, got {frame}"
        for name, value in wanted.items():
            name = name.replace("_", "-")
            assert frame.headers.get(name) == value, f"{command}: wanted {name}:{value}, got {frame.headers}"
        return frame

    def closed(self, seconds: float | None = None) -> bool:
        """Whether the peer closes within the time, whatever it sends before that."""
        try:
            while self.frame(seconds) is not None:
                pass
        except TimeoutError:
            return False
        return True

    def head(self) -> tuple[str, dict[str, str]]:
        """The command and the headers of the next frame, whose body stays unread."""
        while b"\n\n" not in (unread := self.buffer.lstrip(b"\r\n")):
            self.receive()
        head, _, self.buffer = unread.partition(b"\n\n")
        return decode_head(head)

    def body(self, length: int, most: int = READ) -> Iterator[bytes]:
        """The body after `head`, in parts as they arrive."""
        while length > 0:
            if not self.buffer:
                self.receive(most=most)
            part, self.buffer = self.buffer[:length], self.buffer[length:]
            length -= len(part)
            yield part
        if not self.buffer:
            self.receive()
        assert self.buffer[:1] == b"\0", "the frame ends with NUL"
        self.buffer = self.buffer[1:]

    def frames(self, seconds: float | None = None) -> list[bytes]:
        """The frames that have arrived, at least one, unparsed. Their bodies must not contain NUL. An ERROR frame fails."""
        while b"\0" not in self.buffer:
            self.receive(seconds)
        *parts, self.buffer = self.buffer.split(b"\0")
        frames = [part.lstrip(b"\r\n") for part in parts]
        # The broker closes the connection after an ERROR, so only the last frame can be one.
        assert not frames[-1].startswith(b"ERROR\n"), frames[-1].decode("utf-8", "replace")
        return frames
