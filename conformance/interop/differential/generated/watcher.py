# SPDX-License-Identifier: Apache-2.0
"""Receives the notifications about the addresses of one history.

The field `told|TYPE|QUEUE` counts those of a step, and `notification|TYPE|QUEUE|PROPERTY` describes the last of them.
"""

import re
from uuid import uuid4

from differential.generated.history import NOTIFICATIONS
from differential.management.client import Client
from differential.messages.cell import UUID
from differential.part import Answer

# Of these, only the type is compared.
CHOSEN = ("_AMQ_NotifTimestamp", "_AMQ_Binding_ID", "_AMQ_ConsumerName", "_AMQ_SessionName", "_AMQ_RemoteAddress")


class Watcher:
    def __init__(self, client: Client, prefix: str) -> None:
        self.locator = client.new_locator().setPreAcknowledge(True)
        self.session = client.open_session(self.locator.createSessionFactory())
        queue = client.api("QueueConfiguration").of(str(uuid4())).setAddress(NOTIFICATIONS).setTemporary(True).setDurable(False)
        self.session.createQueue(queue.setFilterString(f"_AMQ_Address LIKE '%{prefix}%'"))
        self.consumer = self.session.createConsumer(queue.getName())

    def receive(self) -> list[Answer]:
        """The properties of each new notification, with their types."""
        received: list[Answer] = []
        while (message := self.consumer.receiveImmediate()) is not None:
            message.acknowledge()
            received.append({str(name): message.getObjectProperty(name) for name in message.getPropertyNames()})
        return received

    def close(self) -> None:
        self.session.close()
        self.locator.close()


def subject(notification: Answer) -> str:
    queue = re.sub(f"{UUID.pattern}$", "", str(notification.get("_AMQ_ClusterName", "")))
    return f"{notification['_AMQ_NotifType']}|{queue or notification['_AMQ_Address']}"


def described(notification: Answer) -> Answer:
    def text(name: str) -> str:
        value = notification[name]
        kind = type(value).__name__.rpartition(".")[2]
        return kind if name in CHOSEN or value is None else f"{kind} {value}"

    return {f"notification|{subject(notification)}|{name}": text(name) for name in notification}
