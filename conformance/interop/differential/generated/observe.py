# SPDX-License-Identifier: Apache-2.0
"""What management shows of one history, and the words for whatever rightly differs from run to run: ids, times and generated names.

A field is `queue|NAME|ATTRIBUTE`, `address|NAME|ATTRIBUTE`, `got|CONSUMER`, `message|CONSUMER|MESSAGE|FIELD`, `holds|QUEUE`,
`stored|QUEUE|MESSAGE|FIELD`, `ended|CONSUMER`, `result` or `restless`. reads.py and watcher.py add theirs.
"""

import json
import re
from collections import Counter
from typing import Any

from differential.generated import reads, watcher
from differential.generated.history import NOTIFICATIONS, PREFIX
from differential.management.client import Client
from differential.messages.cell import HOUR_MS, OPENWIRE_ID, UUID, digest, now_ms
from differential.part import Answer

# An answer has their increase during its step, so that one difference does not repeat in all later steps.
COUNTERS = ["messagesAdded", "messagesAcked", "messagesExpired", "messagesKilled"]
QUEUE = ["address", "routingType", "filter", "durable", "temporary", "autoCreated", "autoDelete", "paused", "enabled", "user",
         "messageCount", "deliveringCount", "scheduledCount", "consumerCount", "maxConsumers", "purgeOnNoConsumers", "exclusive",
         "lastValue", "lastValueKey", "groupRebalance", "groupRebalancePauseDispatch", "groupBuckets", "groupFirstKey", "ringSize",
         "consumersBeforeDispatch", "delayBeforeDispatch"]
ADDRESS = ["routingTypes", "autoCreated", "paused"]
STORED = ["address", "durable", "priority", "expiration", "_AMQ_ORIG_ADDRESS", "_AMQ_ORIG_QUEUE", "_AMQ_Address", "_AMQ_RoutingName"]
# Fields whose value is an id that the broker chooses.
IDS = re.compile(r"(header (message-id|ack)|ORIG.MESSAGE.ID|__HDR_COMMAND_ID)$")
Rows = dict[str, dict[str, Any]]


class Observer:
    def __init__(self, prefix: str, has_whole_broker: bool) -> None:
        self.prefix, self.has_whole_broker = prefix, has_whole_broker
        self.generated: dict[str, str] = {}
        self.counted: dict[tuple[str, str], int] = {}

    def rows(self, client: Client, operation: str, field: str) -> Rows:
        options = {"field": field, "operation": "CONTAINS", "value": "." if self.has_whole_broker else self.prefix}
        # Artemis's list fails if a queue or address of any history is deleted meanwhile.
        for _ in range(10):
            if (reply := client.call("broker", operation, json.dumps(options), 1, 200)).succeeded:
                break
        assert reply.succeeded, reply.value
        return {row["name"]: row for row in json.loads(reply.value)["data"] if not row["name"].startswith("$sys.mqtt.")
                and self.prefix in (row["name"] if row[field] == NOTIFICATIONS else row[field])}

    def queues(self, client: Client) -> Rows:
        rows = self.rows(client, "listQueues", "address")
        return {name: {field: row[field] for field in ("id", *QUEUE, *COUNTERS)} for name, row in rows.items()}

    def addresses(self, client: Client) -> Rows:
        return self.rows(client, "listAddresses", "name")

    def state(self, client: Client, queues: Rows, step: str) -> Answer:
        """A queue with a generated name is named after the step in which it appears."""
        answer: Answer = {}
        for name, row in queues.items():
            if UUID.search(name) or OPENWIRE_ID in name:
                name = self.generated.setdefault(name, f"<{step}>")
            answer |= {f"queue|{name}|{field}": plain(row[field]) for field in QUEUE}
            for field in COUNTERS:
                answer[f"queue|{name}|{field}"] = int(row[field]) - self.counted.get((row["id"], field), 0)
                self.counted[row["id"], field] = int(row[field])
        for name, row in self.addresses(client).items():
            row["routingTypes"] = ",".join(sorted(re.findall(r"\w+", row["routingTypes"])))
            answer |= {f"address|{name}|{field}": plain(row[field]) for field in ADDRESS}
        return {field.replace(self.prefix, PREFIX): it.replace(self.prefix, PREFIX) if isinstance(it, str) else it
                for field, it in answer.items()}

    def contents(self, client: Client, queues: Rows) -> Answer:
        answer: Answer = {}
        for queue, row in queues.items():
            if int(row["messageCount"]):
                reply = client.call(f"queue.{queue}", "listMessagesAsJSON", "")
                names = answer[f"holds|{queue}"] = []
                for message in json.loads(reply.value) if reply.succeeded else [{"mark": "failed"}]:
                    message = {field.rpartition("Properties.")[2]: value for field, value in message.items()}
                    names.append(message.get("mark") or message.get("_AMQ_NotifType") or "unmarked")
                    answer |= {f"stored|{queue}|{names[-1]}|{field}": str(message[field]) for field in STORED if field in message}
        return answer

    def read(self, client: Client, queues: Rows, group: str) -> Answer:
        answer: Answer = {}
        subjects = {"queue": queues, "address": self.addresses(client)}
        for read in reads.GROUPS[group]:
            for name in subjects[read.subject]:
                value = read(client, name)
                if isinstance(value, list):
                    value = [self.stable_text(it) for it in value]
                answer[f"read|{read.subject}|{name}|{read}"] = sorted(value) if read.summary is sorted else value
        return answer

    def notifications(self, received: list[Answer]) -> Answer:
        answer: Answer = dict(Counter(self.stable_text(f"told|{watcher.subject(it)}") for it in received))
        return answer | {field: value for it in received for field, value in watcher.described(it).items()}

    def stable(self, answer: Answer) -> Answer:
        return {self.stable_text(field): "<id>" if IDS.search(field) else self.stable_text(value) if isinstance(value, str) else value
                for field, value in answer.items()}

    def stable_text(self, text: str) -> str:
        for name, word in self.generated.items():
            text = text.replace(name, word)
        text = text.replace(self.prefix, PREFIX)
        if len(text) > 500:
            return digest(text.encode())
        return VARYING.sub(word_for, text) if DIGITS.search(text) else text


DIGITS = re.compile(r"\d{4}|[-@]\w")
VARYING = re.compile(rf"(?P<broker_id>ID:[^:]+:-1:-1:\d+:\d+)|(?P<UUID>{UUID.pattern})|(?P<OpenWire_id>{OPENWIRE_ID}([-:\d]|\\c)+)"
                     r"|(?P<Java_array>\[B@[0-9a-f]+)|\b(?P<time>[1-3]\d{12})\b")


def word_for(found: re.Match[str]) -> str:
    if found["time"]:
        hours = round(4 * (int(found[0]) - now_ms()) / HOUR_MS) / 4
        return f"<now + {hours:g} h>" if hours >= 0 else found[0]
    return f"<{found.lastgroup}>"


def plain(value: Any) -> Any:
    """The list views give numbers and switches as text."""
    return json.loads(value) if isinstance(value, str) and (value in ("true", "false") or value.lstrip("-").isdigit()) else value


def deliveries(received: dict[str, list[Answer]]) -> Answer:
    answer: Answer = {}
    for consumer, messages in received.items():
        for message in messages:
            name = found[0] if (found := re.search(r"\bm\d+", message["body"])) else "unmarked"
            answer.setdefault(f"got|{consumer}", []).append(name)
            if "ttl" in message:
                message["ttl"] = f"{round(4 * int(message['ttl'].split()[1]) / HOUR_MS) / 4:g} h"
            answer |= {f"message|{consumer}|{name}|{field}": value for field, value in message.items()}
    return answer
