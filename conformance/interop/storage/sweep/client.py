# SPDX-License-Identifier: Apache-2.0
"""A STOMP client of whichever broker is active. It reconnects, repeats unconfirmed sends, and keeps the ledger."""

import json
import time
from collections import deque
from collections.abc import Callable

from storage.sweep.deployment import HANG_SECONDS, POLL_SECONDS, Deployment
from storage.sweep.ledger import Ledger, Message, Violation
from support.raw_stomp import Frame, RawStomp, encode, login

# The address with a history and no queue.
STREAM = "stream"
# After so long without a delivery, the broker is asked whether it has any more messages.
SILENCE_SECONDS = 0.5


class Connection:
    """Raises `ConnectionError` when the broker closes it or sends an ERROR."""

    def __init__(self, port: int, watch: Callable[[], None]) -> None:
        self.stomp = RawStomp(port, HANG_SECONDS)
        self.watch = watch
        self.deliveries: deque[Frame] = deque()

    def exchange(self, request: bytes, reply: str = "RECEIPT") -> None:
        self.stomp.socket.settimeout(2 * POLL_SECONDS)
        unsent = memoryview(request)
        while unsent:
            try:
                unsent = unsent[self.stomp.socket.send(unsent):]
            except TimeoutError:
                self.watch()
        while (frame := self.poll()) is None or frame.command != reply:
            pass

    def subscribe(self, destination: str, *headers: str) -> None:
        self.exchange(encode("SUBSCRIBE", "id:1", f"destination:{destination}", *headers, "receipt:subscribe"))

    def poll(self) -> Frame | None:
        """The next frame, if one arrives soon. A delivery is also kept."""
        try:
            frame = self.stomp.frame(2 * POLL_SECONDS)
        except TimeoutError:
            self.watch()
            return None
        if frame is None or frame.command == "ERROR":
            raise ConnectionError(frame.headers.get("message") if frame else "the broker closed the connection")
        if frame.command == "MESSAGE":
            self.deliveries.append(frame)
        return frame

    def delivery(self, seconds: float) -> Frame | None:
        end = time.monotonic() + seconds
        while not self.deliveries and time.monotonic() < end:
            self.poll()
        return self.deliveries.popleft() if self.deliveries else None


class Client:
    def __init__(self, deployment: Deployment, ledger: Ledger) -> None:
        self.deployment, self.ledger = deployment, ledger
        self.last_progress = time.monotonic()

    def send(self, queue: str, count: int, size: int) -> None:
        """One at a time, so that each run makes nearly the same file operations."""
        end = len(self.ledger.messages) + count

        def send_rest(connection: Connection) -> None:
            self.confirm_all(connection)
            while len(self.ledger.messages) < end:
                self.confirm(connection, self.ledger.add(queue, size))

        self.with_connection(send_rest, lambda: f"the confirmation of a message for {queue}")

    def confirm_all(self, connection: Connection) -> None:
        for message in self.ledger.unconfirmed():
            self.confirm(connection, message)

    def confirm(self, connection: Connection, message: Message) -> None:
        kind = "MULTICAST" if message.queue == STREAM else "ANYCAST"
        connection.exchange(encode("SEND", f"destination:{message.queue}", f"destination-type:{kind}", "persistent:true", "receipt:send",
                                   f"number:{message.number}", f"_AMQ_DUPL_ID:{message.number}", f"content-length:{message.size}",
                                   body=message.body))
        message.is_confirmed = True
        self.last_progress = time.monotonic()

    def consume(self, queue: str, count: int) -> None:
        """Acknowledges the oldest messages."""
        self.receive(queue, set(sorted(self.ledger.owed(queue))[:count]), acknowledges=True)

    def drain(self, queue: str) -> None:
        self.receive(queue, self.ledger.owed(queue), acknowledges=queue != STREAM)

    def read(self, queue: str) -> None:
        """Receives all messages, and leaves them in the queue."""
        self.receive(queue, self.ledger.owed(queue), acknowledges=False)

    def receive(self, queue: str, missing: set[int], acknowledges: bool) -> None:
        def receive_rest(connection: Connection) -> None:
            source = ["x-stream-offset:first", "ack:auto"] if queue == STREAM else ["subscription-type:ANYCAST", "ack:client-individual"]
            connection.subscribe(queue, *source, "consumer-window-size:-1")
            received: set[int] = set()
            while missing:
                if frame := connection.delivery(SILENCE_SECONDS):
                    message = self.ledger.check_delivery(queue, int(frame.headers["number"]), frame.body, received)
                    received.add(message.number)
                    if message.number in missing:
                        missing.remove(message.number)
                        self.last_progress = time.monotonic()
                    if acknowledges:
                        self.acknowledge(connection, frame, message)
                elif not self.deployment.is_excused() and self.has_ended(queue, received, acknowledges):
                    raise Violation("lost", f"{queue} lacks the confirmed messages {sorted(missing)}")

        self.with_connection(receive_rest, lambda: f"the messages {sorted(missing)} of {queue}")

    def acknowledge(self, connection: Connection, frame: Frame, message: Message) -> None:
        message.may_be_gone = True
        connection.exchange(encode("ACK", f"id:{frame.headers['ack']}", "receipt:ack"))
        message.must_be_gone = True

    def has_ended(self, queue: str, received: set[int], acknowledges: bool) -> bool:
        """Whether waiting is of no use. It only tells a loss from a hang, and saves the time of one."""
        if queue == STREAM:
            return max(self.ledger.owed(queue)) in received
        count = self.with_connection(lambda connection: message_count(connection, queue), lambda: f"the size of {queue}", is_nested=True)
        return count <= (0 if acknowledges else len(received))

    def with_connection[T](self, action: Callable[[Connection], T], what: Callable[[], str], is_nested: bool = False) -> T:
        """Repeats `action` on new connections until it returns."""
        if not is_nested:
            self.last_progress = time.monotonic()
        last_error = ""

        def watch() -> None:
            self.deployment.watch(self.last_progress, what() + last_error)

        while True:
            if (broker := self.deployment.active()) and broker.stomp_port:
                try:
                    connection = Connection(broker.stomp_port, watch)
                    with connection.stomp:
                        connection.exchange(login(), "CONNECTED")
                        return action(connection)
                except ConnectionError as error:
                    last_error = f"; last error: {error}"
            watch()
            time.sleep(5 * POLL_SECONDS if last_error else POLL_SECONDS)


def message_count(connection: Connection, queue: str) -> int:
    """0 if the queue does not exist."""
    replies = f"replies.{connection.stomp.socket.getsockname()[1]}"
    connection.subscribe(replies, "subscription-type:MULTICAST")
    connection.exchange(encode("SEND", "destination:activemq.management", f"reply-to:{replies}", f"_AMQ_ResourceName:queue.{queue}",
                               "_AMQ_OperationName:getMessageCount", body=b"[]"), "MESSAGE")
    reply = connection.deliveries.popleft()
    return int(json.loads(reply.body)[0]) if reply.headers["_AMQ_OperationSucceeded"] == "true" else 0
