# SPDX-License-Identifier: Apache-2.0
"""The read-only management operations. A history calls some of them at each point of rest, on each of its queues or addresses.

A field is `read|queue|NAME|CALL` or `read|address|NAME|CALL`. Its value leaves out ids, times and the sizes that a broker estimates.
"""

import json
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from differential.management.client import Client

RED = "colour = 'red'"
# In the parameters of a broker's operation, this stands for the queue or address.
NAME = "(name)"


def decoded(value: Any) -> Any:
    return json.loads(value) if isinstance(value, str) and value.startswith(("[", "{", "null")) else value


def mark(message: dict[str, Any]) -> str:
    properties = message | (message.get("StringProperties") or {})
    return next((str(value) for name, value in properties.items() if name.rpartition("Properties.")[2] == "mark"), "unmarked")


def marks(value: Any) -> list[str]:
    rows = value.get("CompositeData", [value]) if isinstance(value, dict) else value or []
    return [mark(row) for row in rows if row]


def unordered_marks(value: Any) -> list[str]:
    return sorted(marks(value))


def held_marks(value: Any) -> list[str]:
    held = value.values() if isinstance(value, dict) else [row["elements"] for row in value]
    return sorted(name for messages in held for name in marks(messages))


def columns(*names: str) -> Callable[[Any], list[str]]:
    def summary(value: Any) -> list[str]:
        rows = value["data"] if isinstance(value, dict) else value
        return sorted(" ".join(f"{name}={str(row.get(name) or '').lower()}" for name in names) for row in rows)
    return summary


def members(*names: str) -> Callable[[Any], list[str]]:
    return lambda value: columns(*names)([value])


def routing_types(value: str) -> list[str]:
    return [it for it in ("ANYCAST", "MULTICAST") if it in value]


def is_set(value: Any) -> bool:
    return value is not None


@dataclass(frozen=True)
class Read:
    # `queue` or `address`.
    subject: str
    name: str
    # None for an attribute.
    parameters: tuple[Any, ...] | None = None
    summary: Callable[[Any], Any] = lambda value: value

    def __str__(self) -> str:
        return self.name if self.parameters is None else f"{self.name}/{len(self.parameters)}"

    def __call__(self, client: Client, name: str) -> Any:
        if self.parameters is None:
            reply = client.read(f"{self.subject}.{name}", self.name)
        else:
            resource = "broker" if NAME in str(self.parameters) else f"{self.subject}.{name}"
            parameters = [json.dumps(it | {"value": name}) if isinstance(it, dict) else name if it == NAME else it
                          for it in self.parameters]
            reply = client.call(resource, self.name, *parameters)
        return self.summary(decoded(reply.value)) if reply.succeeded else "failed"


def attributes(subject: str, names: str, summary: Callable[[Any], Any] = lambda value: value) -> list[Read]:
    return [Read(subject, name, None, summary) for name in names.split()]


GROUPS: dict[str, list[Read]] = {
    "ready": [
        Read("queue", "listMessages", (RED,), marks), Read("queue", "listMessagesAsJSON", ("",), marks),
        Read("queue", "peekFirstMessageAsJSON", (), marks), Read("queue", "firstMessageAsJSON", None, marks),
        *attributes("queue", "firstMessageAge firstMessageTimestamp", is_set)],
    "browsing": [Read("queue", "browse", parameters, marks) for parameters in [(), (RED,), (2, 1), (1, 2, RED)]],
    "counts": [
        *(Read("queue", "countMessages", parameters) for parameters in [(), (RED,), ("", "colour")]),
        Read("queue", "listMessageCounter", (), members("destinationDurable")),
        *(Read("queue", name, (), bool) for name in ("listMessageCounterHistory", "listMessageCounterAsHTML", "listMessageCounterHistoryAsHTML")),
        *attributes("queue", "durableMessageCount"), *attributes("queue", "persistentSize durablePersistentSize", bool)],
    "scheduled": [
        *(Read("queue", name, (), unordered_marks) for name in ("listScheduledMessages", "listScheduledMessagesAsJSON")),
        Read("queue", "peekFirstScheduledMessageAsJSON", (), bool), *attributes("queue", "durableScheduledCount"),
        *attributes("queue", "scheduledSize durableScheduledSize", bool)],
    "delivering": [
        *(Read("queue", name, (), held_marks) for name in ("listDeliveringMessages", "listDeliveringMessagesAsJSON")),
        *(Read("queue", "countDeliveringMessages", parameters) for parameters in [(RED,), ("", "colour")]),
        *attributes("queue", "durableDeliveringCount preparedTransactionMessageCount"),
        *attributes("queue", "deliveringSize durableDeliveringSize", bool)],
    "consumers": [
        Read("queue", "listConsumersAsJSON", (), columns("browseOnly")), Read("queue", "listGroupsAsJSON", (), columns("groupID")),
        Read("queue", "listConsumers", ({"field": "queue", "operation": "EQUALS", "value": NAME}, 1, 10),
             columns("protocol", "user", "queueType", "address", "filter")),
        *attributes("queue", "groupCount")],
    "settings": [
        *attributes("queue", "deadLetterAddress expiryAddress configurationManaged persistedPause internalQueue retroactiveResource"),
        *attributes("address", "temporary internal retroactiveResource"),
        Read("address", "getRolesAsJSON", (NAME,), columns("name", "send", "consume", "browse", "createAddress", "deleteDurableQueue")),
        Read("address", "getRoles", (NAME,), len),
        Read("address", "getAddressSettingsAsJSON", (NAME,),
             members("deadLetterAddress", "expiryAddress", "maxDeliveryAttempts", "addressFullMessagePolicy", "autoCreateQueues"))],
    "bindings": [
        *attributes("address", "queueNames allQueueNames remoteQueueNames bindingNames", sorted), *attributes("address", "queueCount"),
        Read("address", "getAddressInfo", (NAME,), routing_types), Read("address", "listBindingsForAddress", (NAME,), bool)],
    "traffic": [
        *attributes("address", "messageCount numberOfMessages routedMessageCount unRoutedMessageCount currentDuplicateIdCacheSize")],
}
