# SPDX-License-Identifier: Apache-2.0
"""The resources of one cell. `@` in a name stands for a prefix that no other cell uses."""

import json
import re
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from typing import Any

from differential.management.client import TIMEOUT_MS, Client, Reply
from differential.part import Answer

TEXT_MESSAGE = 3
COUNTERS = ("messageCount", "scheduledCount", "deliveringCount", "messagesAdded", "messagesAcked", "messagesExpired", "messagesKilled")
# Of ids only the type is compared.
IDS = re.compile(r"(^|\.)(id|Id|ID|(message|consumer|connection|session)ID|session|sequentialId|_AMQ_ORIG_MESSAGE_ID)$")
# Of times, ports, sizes in memory and texts in a hash table's order: the type, and whether the value is zero or empty.
VOLATILE = re.compile(
    r"(^|\.)(userID|_AMQ_ACTUAL_EXPIRY|_AMQ_SCHED_DELIVERY|timestamp|expiration|creation(Time|_time)|FirstMessage(Age|Timestamp)"
    r"|last[A-Za-z]*Time|(remote|local|client)Address|port|PropertiesText|msgSizeSent"
    r"|[a-zA-Z]*(ersistent|Delivering|Scheduled|ddress|Transit|Delivered)Size)$")

Cell = Callable[["Scene"], Answer]


class Scene:
    """Creates and observes a cell's resources, and deletes its addresses when it is closed."""

    def __init__(self, client: Client, number: int) -> None:
        self.client = client
        self.prefix = f"cell{number:04}"
        self.cleanup = ExitStack()

    def named(self, value: Any) -> Any:
        return json.loads(json.dumps(value).replace("@", self.prefix))

    def call(self, resource: str, operation: str, *parameters: Any) -> Reply:
        return self.client.call(self.named(resource), operation, *self.named(parameters))

    def read(self, resource: str, attribute: str) -> Reply:
        return self.client.read(self.named(resource), attribute)

    def given(self, resource: str, operation: str, *parameters: Any) -> Any:
        """Calls an operation that must succeed."""
        reply = self.call(resource, operation, *parameters)
        assert reply.succeeded, f"{operation}{parameters} of {resource}: {reply.value}"
        return reply.value

    def queue(self, name: str, address: str | None = None, routing: str = "ANYCAST", **options: Any) -> None:
        options = {key.replace("_", "-"): value for key, value in options.items()}
        self.given("broker", "createQueue", json.dumps({"name": name, "address": address or name, "routing-type": routing} | options))

    def settings(self, match: str, **values: Any) -> None:
        self.given("broker", "addAddressSettings", match, json.dumps(values))
        self.cleanup.callback(self.call, "broker", "removeAddressSettings", match)

    def message(self, label: str, size: int = 1, durable: bool = True, **properties: str | int) -> Any:
        message = self.client.session.createMessage(TEXT_MESSAGE, durable)
        message.getBodyBuffer().writeNullableSimpleString(self.client.text("x" * size))
        for name, value in (properties | {"label": label}).items():
            (message.putStringProperty if isinstance(value, str) else message.putLongProperty)(name, value)
        return message

    def send(self, address: str, message: Any) -> None:
        self.client.producer.send(self.named(address), message)

    def consume(self, queue: str, count: int, session: Any = None) -> None:
        """Opens a consumer that holds the first `count` messages, unacknowledged, until the scene is closed."""
        consumer = (session or self.client.session).createConsumer(self.named(queue))
        if session is None:
            self.cleanup.callback(close_quietly, consumer)
        for _ in range(count):
            assert consumer.receive(TIMEOUT_MS) is not None, f"{queue} delivers too few messages"

    def rows(self, operation: str, field: str = "name", value: str = "@") -> list[dict[str, Any]]:
        options = json.dumps({"field": field, "operation": "CONTAINS", "value": value})
        return list(json.loads(self.given("broker", operation, options, 1, 100))["data"])

    def contents(self) -> Answer:
        """The counters of the cell's queues, and the messages that a consumer then gets from each."""
        answer: Answer = {}
        for queue in self.rows("listQueues"):
            name = queue["name"]
            answer |= {f"{name} {counter}": int(queue[counter]) for counter in COUNTERS if queue[counter] != "0"}
            if queue["consumerCount"] == "0" and queue["messageCount"] != "0":
                if queue["paused"] == "true":
                    self.given(f"queue.{name}", "resume")
                answer[f"{name} delivers"] = list(self.drain(name))
        return answer

    def drain(self, queue: str) -> Iterator[str]:
        consumer = self.client.session.createConsumer(queue)
        while (message := consumer.receiveImmediate()) is not None:
            yield described(message)
            message.acknowledge()
        consumer.close()

    def stable(self, answer: Answer) -> Answer:
        def masked(field: str, value: Any) -> Any:
            is_masked = IDS.search(field) or (VOLATILE.search(field) and value not in (None, "", 0, "0"))
            return f"({type(value).__name__})" if is_masked else value

        text = json.dumps(answer).replace(self.prefix, "@")
        renamed: Answer = json.loads(re.sub(r"(?<=artemis:sender:ID:)[-0-9a-f]+|(?<=XidImpl \()\d+", "N", text))
        return {field: masked(field, value) for field, value in renamed.items()}

    def close(self) -> None:
        self.cleanup.close()
        for divert in self.read("broker", "divertNames").value:
            if self.prefix in divert:
                self.call("broker", "destroyDivert", divert)
        for address in self.read("broker", "addressNames").value:
            if self.prefix in address:
                self.call("broker", "deleteAddress", address, True)


def close_quietly(resource: Any) -> None:
    # The cell may have had the broker close it.
    with suppress(Exception):
        resource.close()


def described(message: Any) -> str:
    """A message's label, and what is not as in a short message that was sent straight to its queue."""
    words = [str(message.getStringProperty("label"))]
    if message.getType() == TEXT_MESSAGE and (length := len(str(message.getBodyBuffer().readNullableSimpleString()))) != 1:
        words.append(f"length={length}")
    if message.getPriority() != 4:
        words.append(f"priority={message.getPriority()}")
    if message.getExpiration() != 0:
        words.append("expires")
    for name in ("_AMQ_ORIG_ADDRESS", "_AMQ_ORIG_QUEUE", "_AMQ_DUPL_ID"):
        if message.containsProperty(name):
            words.append(f"{name}={message.getStringProperty(name)}")
    return " ".join(words)


def fields(name: str, value: Any) -> Answer:
    """A value as fields: one for each member of an object, also inside lists and inside texts that hold JSON."""
    if isinstance(value, str) and value[:1] in ("[", "{"):
        with suppress(ValueError):
            return fields(f"{name}(JSON)", json.loads(value))
    if isinstance(value, dict) and value:
        return {field: it for key, member in value.items() for field, it in fields(f"{name}.{key}", member).items()}
    if isinstance(value, list) and any(isinstance(item, dict) for item in value):
        return fields(name, dict(enumerate(value)))
    return {name: value}


def outcome(reply: Reply, name: str = "result") -> Answer:
    if not reply.succeeded:
        # The error for a duplicate goes on to print the message.
        return {f"{name} error": reply.value and reply.value.partition(" Message information:")[0]}
    # Lists of names and roles come from hash tables.
    is_set = isinstance(reply.value, list) and not any(isinstance(item, dict) for item in reply.value)
    return fields(name, sorted(reply.value, key=json.dumps) if is_set else reply.value)
