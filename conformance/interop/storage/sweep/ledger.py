# SPDX-License-Identifier: Apache-2.0
"""What the brokers have confirmed, and so what they owe. The rules are those of docs/reference/guarantees.md."""

from dataclasses import dataclass

from support.kill9 import body_of


class Violation(Exception):
    """A broken promise. Failures with the same `cause` are grouped."""

    def __init__(self, cause: str, detail: str) -> None:
        super().__init__(f"{cause}: {detail}")
        self.cause, self.detail = cause, detail


@dataclass
class Message:
    number: int
    queue: str
    size: int
    is_confirmed: bool = False
    may_be_gone: bool = False
    """Its acknowledgement has been sent, or the workload has destroyed it."""
    must_be_gone: bool = False
    """Its acknowledgement has been confirmed."""

    @property
    def body(self) -> bytes:
        return body_of(self.number, self.size).encode()


class Ledger:
    def __init__(self) -> None:
        self.messages: list[Message] = []
        # After a split brain, delivery is at least once.
        self.allows_duplicates = False

    def add(self, queue: str, size: int) -> Message:
        self.messages.append(Message(len(self.messages), queue, size))
        return self.messages[-1]

    def queues(self) -> list[str]:
        return list(dict.fromkeys(message.queue for message in self.messages))

    def unconfirmed(self) -> list[Message]:
        return [message for message in self.messages if not message.is_confirmed]

    def owed(self, queue: str) -> set[int]:
        return {message.number for message in self.messages if message.queue == queue and message.is_confirmed and not message.may_be_gone}

    def check_delivery(self, queue: str, number: int, body: bytes, earlier: set[int]) -> Message:
        """`earlier` has the messages that the same subscription has received before."""
        message = self.messages[number]
        if message.queue != queue or message.body != body:
            raise Violation("altered", f"message {number} of {message.queue} came from {queue} with {len(body)} of {message.size} bytes")
        if message.must_be_gone and not self.allows_duplicates:
            raise Violation("returned", f"message {number} of {queue} came after its acknowledgement was confirmed")
        if number in earlier and not self.allows_duplicates:
            raise Violation("duplicated", f"message {number} of {queue} came twice")
        return message
