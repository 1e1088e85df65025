# SPDX-License-Identifier: Apache-2.0
"""Everything that a restarted broker has of one seed, as cells of fields.

The queues are drained twice: as they are, and again after prepared branches were ended, pauses lifted, scheduled messages released and
probes sent through the duplicate cache and the divert.
"""

import json
import time
from collections.abc import Iterator
from contextlib import closing
from typing import Any

from jpype import JException

from differential.part import Answer
from migration import mqtt
from migration.clients import JMS_PROTOCOLS, TRANSACTED, Clients
from migration.describe import describe
from migration.workload import DUPLICATE_IDS

State = dict[str, Answer]

QUEUE_FIELDS = ("address", "routingType", "filter", "durable", "paused", "temporary", "autoCreated", "user", "purgeOnNoConsumers",
                "maxConsumers", "exclusive", "lastValue", "lastValueKey", "groupRebalance", "groupBuckets", "groupFirstKey", "enabled",
                "ringSize", "consumersBeforeDispatch", "delayBeforeDispatch", "scheduledCount", "messageCount")
DIVERT_FIELDS = ("address", "forwardingAddress", "filter", "exclusive", "routingName", "routingType")
# After a kill, Artemis's count of a paged queue can stay too high.
STALLED_SECONDS = 10
TM_SCAN = 0x01800000


class Drain:
    def __init__(self, clients: Clients, seed: int) -> None:
        self.clients, self.prefix = clients, f"s{seed}"
        self.sessions = {protocol: clients.session(protocol, TRANSACTED) for protocol in JMS_PROTOCOLS}
        self.state: State = {}

    def run(self) -> State:
        self.read_queues()
        self.read_settings()
        self.read_schedules()
        self.drain("first")
        self.end_branches()
        self.release()
        self.probe()
        self.drain("second")
        return self.state | mqtt.drain(self.clients, self.prefix)

    def is_own(self, name: str) -> bool:
        return name.startswith((f"{self.prefix}.", f"{self.prefix}-"))

    def queues(self) -> dict[str, Answer]:
        wanted = json.dumps({"field": "address", "operation": "CONTAINS", "value": f"{self.prefix}."})
        listed = json.loads(self.clients.call("broker", "listQueues", wanted, 1, 1000))["data"]
        return {queue["name"]: queue for queue in listed if self.is_own(queue["name"])}

    def read_queues(self) -> None:
        for name, queue in self.queues().items():
            fields = [field for field in QUEUE_FIELDS if field in queue and (field != "messageCount" or ".paged." not in name)]
            # Artemis 2.31 names an MQTT subscription's queue by its filter as written; earlier and later versions and Hind translate it.
            self.state[f"queue {name.replace('/', '.').replace('+', '*')}"] = {field: str(queue[field]).lower() for field in fields}
        for name in filter(self.is_own, self.clients.attribute("broker", "addressNames")):
            self.state[f"address {name}"] = {"routingTypes": sorted(self.clients.attribute(f"address.{name}", "routingTypes")),
                                             "paused": self.clients.attribute(f"address.{name}", "paused")}

    def read_settings(self) -> None:
        call, attribute = self.clients.call, self.clients.attribute
        self.state["broker"] = {"nodeID": attribute("broker", "nodeID"), "written by": self.clients.broker.version}
        settings = json.loads(call("broker", "getAddressSettingsAsJSON", f"{self.prefix}.failing.mixed"))
        self.state["address settings"] = {"deadLetterAddress": settings.get("deadLetterAddress", settings.get("DLA")),
                                          **{name: settings[name] for name in ("expiryAddress", "maxDeliveryAttempts")}}
        roles = json.loads(call("broker", "getRolesAsJSON", f"{self.prefix}.plain.core"))
        self.state["roles"] = {role["name"]: sorted(right for right, has in role.items() if has is True) for role in roles}
        users = json.loads(call("broker", "listUser", ""))
        self.state["users"] = {user["username"]: sorted(user["roles"]) for user in users if self.is_own(user["username"])}
        logins = ("kept", "secret"), ("kept", "wrong"), ("removed", "secret")
        self.state["logins"] = {f"{user}/{password}": self.logs_in(f"{self.prefix}-{user}", password) for user, password in logins}
        for name in filter(self.is_own, attribute("broker", "divertNames")):
            self.state[f"divert {name}"] = {field: attribute(f"divert.{name}", field) for field in DIVERT_FIELDS}

    def logs_in(self, user: str, password: str) -> bool:
        try:
            self.clients.factory("core").createConnection(user, password).close()
        except JException as error:
            if "SecurityException" not in type(error).__name__:
                raise
            return False
        return True

    def read_schedules(self) -> None:
        if self.clients.is_oldest:
            # It can neither list nor release them, so only their number is compared.
            return
        listed = json.loads(self.clients.call(f"queue.{self.prefix}.scheduled.mixed", "listScheduledMessagesAsJSON"))
        for message in listed:
            key = next(value for name, value in message.items() if name.rpartition(".")[2] == "key")
            due = [int(value) for name, value in message.items() if name.endswith(("_AMQ_SCHED_DELIVERY", "x-opt-delivery-time"))]
            # Artemis 2.31 lists no times after a restart.
            self.state[f"scheduled {key}"] = {} if self.clients.broker.version.startswith("2.31.") else {"due": max(due)}

    def waiting(self) -> Iterator[str]:
        """The queues with messages to deliver. Each prepared branch holds one message, until `end_branches`."""
        for name, queue in self.queues().items():
            held = 2 if name.endswith(".xa.mixed") and "branches" not in self.state else 0
            if str(queue["paused"]).lower() == "false" and int(queue["messageCount"]) > int(queue["scheduledCount"]) + held:
                yield name

    def drain(self, turn: str) -> None:
        names = {name: queue["address"] for name, queue in self.queues().items() if not mqtt.is_subscription(self.prefix, name)}
        if turn == "second":
            names = {name: names[name] for name in self.waiting() if name in names}
        received: dict[str, list[Answer]] = {name: [] for name in names}
        consumers = {name: self.consumer(address, name) for name, address in names.items()}
        pending, last_progress = list(names), time.monotonic()
        while pending and time.monotonic() - last_progress < STALLED_SECONDS:
            for name in pending:
                while (message := consumers[name].receive(5)) is not None:
                    received[name].append(describe(message))
                    last_progress = time.monotonic()
            for session in self.sessions.values():
                session.commit()
            pending = [name for name in self.waiting() if name in names]
        for name, messages in received.items():
            consumers[name].close()
            self.note(f"{turn} {name}", messages)

    def consumer(self, address: str, queue: str) -> Any:
        protocol = last if (last := queue.rpartition(".")[2]) in JMS_PROTOCOLS else "core"
        session = self.sessions[protocol]
        return session.createConsumer(session.createQueue(queue) if address == queue else session.createTopic(f"{address}::{queue}"))

    def note(self, place: str, messages: list[Answer]) -> None:
        # An MQTT message has no properties; the digest of its body stands for its key.
        keys = [message.get("property key", str(message["body"])).removeprefix("string ") for message in messages]
        # Neither broker promises an order to scheduled messages that management releases together.
        self.state[f"order {place}"] = {"keys": sorted(keys) if ".scheduled." in place else keys}
        for key, message in zip(keys, messages, strict=True):
            self.state[f"message {place} {key}"] = {} if key.startswith("probe") else message

    def end_branches(self) -> None:
        resource = self.clients.xa_session().getXAResource()
        found = {f"{bytes(xid.getGlobalTransactionId()).decode()} {bytes(xid.getBranchQualifier()).decode()}": xid
                 for xid in resource.recover(TM_SCAN)}
        own = sorted(filter(self.is_own, found))
        self.state["branches"] = {name: int(found[name].getFormatId()) for name in own}
        for name in own:
            if name.endswith(" commit"):
                resource.commit(found[name], False)
            else:
                resource.rollback(found[name])

    def release(self) -> None:
        self.clients.call(f"queue.{self.prefix}.paused.mixed", "resume")
        self.clients.call(f"address.{self.prefix}.held.mixed", "resume")
        if not self.clients.is_oldest:
            self.clients.call(f"queue.{self.prefix}.scheduled.mixed", "deliverScheduledMessages", "")

    def probe(self) -> None:
        session = self.clients.session("core")
        probes = [("unique", {"_AMQ_DUPL_ID": f"id-{number}"}) for number in range(DUPLICATE_IDS)]
        probes += [(queue, {"color": color}) for queue in ("source", "filtered") for color in ("red", "blue")]
        with closing(session.createProducer(None)) as producer:
            for number, (queue, properties) in enumerate(probes):
                message = session.createMessage()
                for name, value in (properties | {"key": f"probe-{number}"}).items():
                    message.setStringProperty(name, value)
                producer.send(session.createQueue(f"{self.prefix}.{queue}.mixed"), message)
