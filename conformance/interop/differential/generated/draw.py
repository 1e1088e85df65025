# SPDX-License-Identifier: Apache-2.0
"""Draws a history from a seed. A history has few protocols, settings and kinds of step, so that those meet often."""

from collections.abc import Callable
from random import Random
from typing import Any

from differential.generated import reads, values
from differential.generated.history import NOTIFICATIONS, History, Step
from differential.generated.values import FILTERS, ROUTING_TYPES, Choices

MAIN, OTHER, UNDECLARED = "~.w.a", "~.w.b", "~.w.c"
KINDS = {"ANYCAST": "queue", "MULTICAST": "topic"}
FIXED = {"do": "setting", "match": "~.*.a", "auto-create-queues": False, "auto-create-addresses": False}
# Each gives a history further kinds of step, or further options of a step.
FEATURES = ["names", "queues", "updates", "diverts", "moves", "properties", "transactions", "subscriptions", "refusals", "attributes",
            "forms"]


def draw(seed: int) -> History:
    drawing = Drawing(Random(seed))
    return History(f"seed {seed}", drawing.configuration(), drawing.steps())


class Drawing:
    """Remembers what earlier steps have asked for, so that most later steps refer to something that exists."""

    def __init__(self, random: Random) -> None:
        self.random = random
        self.features = self.some(FEATURES, 1, 2)
        # Properties differ in their conversion, which takes two protocols.
        self.protocols = self.some(list(values.MODES), 1 + ("properties" in self.features), 2)
        self.reads = self.some(list(reads.GROUPS), 0, 3)
        self.groups = [self.one([*values.SETTINGS, "dead letters", "expiry address"])] if self.chance(0.7) else []
        self.fields = self.some(list(values.QUEUE_FIELDS), 1, 2)
        self.headers = self.some(list(values.HEADERS), 0, 2)
        self.headers += [header for group, header in [("groups", "group"), ("last value", "key"), ("duplicates", "duplicate"),
                                                      ("expiry limits", "ttl")] if group in self.groups]
        self.headers += ["priority"] * ("properties" in self.features)
        self.usual_type = "MULTICAST" if "mqtt" in self.protocols or "subscriptions" in self.features or self.chance(0.2) else "ANYCAST"
        self.undeclared = self.one([UNDECLARED, "~.w.grün 1"]) if "names" in self.features else UNDECLARED
        self.entries: list[Step] = []
        self.queues: dict[str, str] = {}
        self.consumers: list[Step] = []
        self.count = 0

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def has(self, feature: str, probability: float) -> bool:
        return feature in self.features and self.chance(probability)

    def one[T](self, choices: list[T]) -> T:
        return self.random.choice(choices)

    def some[T](self, choices: list[T], least: int, most: int) -> list[T]:
        return self.random.sample(choices, self.random.randint(least, min(most, len(choices))))

    def members(self, choices: Choices, probability: float, names: list[str] | None = None) -> Step:
        return {name: self.one(choices[name]) for name in (choices if names is None else names) if self.chance(probability)}

    def number(self) -> int:
        self.count += 1
        return self.count

    def configuration(self) -> list[Step]:
        self.entries += [self.setting(group) for group in self.groups]
        if self.has("moves", 0.8):
            self.entries.append({"do": "setting", "match": "~.*.*", "dead-letter-address": "~.dead", "expiry-address": "~.expired"})
        for address in MAIN, OTHER:
            if self.chance(0.8):
                self.declare(address)
        for address in "~.dead", "~.expired":
            if any(address in entry.values() for entry in self.entries) and self.chance(0.75):
                self.declare_queue(address, address, self.one(ROUTING_TYPES))
        if self.has("diverts", 0.7):
            self.entries.append({"do": "divert", **self.divert()})
        if self.has("refusals", 0.7):
            self.entries.append({"do": "deny", "match": self.one([MAIN, self.undeclared]), "permission": self.one(values.PERMISSIONS[:-1])})
        if self.has("names", 0.3) or self.has("forms", 0.3):
            self.entries.append(FIXED)
        if self.chance(0.03):
            self.collect_notifications()
        elif self.chance(0.25):
            self.entries.append({"do": "watch"})
        self.entries += [{"do": "read", "name": group} for group in self.reads]
        return list(self.entries)

    def setting(self, group: str) -> Step:
        always, sometimes = values.SETTINGS[group]
        match = self.one(["~.#", "~.#", "~.w.#", "~.w.*", MAIN])
        return {"do": "setting", "match": match} | self.members(always, 1) | self.members(sometimes, 0.6)

    def declare(self, address: str) -> None:
        is_unusual = self.has("names", 0.4) or self.has("queues", 0.4)
        types = self.some(ROUTING_TYPES, 1, 2) if is_unusual else [self.usual_type]
        self.entries.append({"do": "address", "name": address, "types": types})
        for routing_type in types:
            if self.chance(0.85):
                is_plain = routing_type == "ANYCAST" and not self.has("names", 0.3)
                self.declare_queue(address if is_plain else self.queue_name(), address, routing_type).update(self.attributes())

    def declare_queue(self, name: str, address: str, routing_type: str) -> Step:
        self.queues[name] = address
        self.entries.append({"do": "queue", "name": name, "address": address, "routing-type": routing_type})
        return self.entries[-1]

    def queue_name(self) -> str:
        # This is the queue of a durable subscription.
        return "~.sub" if "~.sub" not in self.queues and self.has("subscriptions", 0.25) else f"~.q{self.number()}"

    def attributes(self) -> Step:
        return self.members(values.QUEUE_FIELDS, 0.7, self.fields) if "attributes" in self.features else {}

    def collect_notifications(self) -> None:
        wanted = self.one(["_AMQ_NotifType IN ('CONSUMER_CREATED', 'CONSUMER_CLOSED') AND _AMQ_Address LIKE '~.w.%'",
                           f"_AMQ_NotifType LIKE 'BINDING%' AND _AMQ_Address = '{UNDECLARED}'"])
        self.entries += [entry | {"match": NOTIFICATIONS} for entry in self.entries if entry.get("match") == "~.#"]
        queue = {"do": "queue", "name": "~.events", "routing-type": "MULTICAST"}
        if self.chance(0.5):
            self.entries.append(queue | {"address": NOTIFICATIONS, "filter-string": wanted})
        else:
            self.entries += [queue | {"address": "~.events"}, {"do": "divert", "name": "~.collect", "address": NOTIFICATIONS,
                                                               "forwarding-address": "~.events", "filter-string": wanted}]

    def divert(self) -> Step:
        source, target = self.one([(MAIN, OTHER)] * 6 + [(MAIN, self.undeclared), (OTHER, self.undeclared)])
        options: Choices = {"exclusive": [True], "filter-string": FILTERS, "routing-type": [*ROUTING_TYPES, "PASS", "STRIP"]}
        return {"name": f"~.divert{self.number()}", "address": source, "forwarding-address": target} | self.members(options, 0.4)

    def steps(self) -> list[Step]:
        kinds: list[Callable[[], Step]] = [self.send] * 4 + [self.use_consumer] * 5
        further = {"queues": self.change_bindings, "updates": self.update_queue, "diverts": self.change_diverts, "moves": self.operate,
                   "transactions": self.transact, "refusals": self.refused}
        kinds += [further[feature] for feature in self.features if feature in further] * 3
        plan: list[Callable[[], Step]] = [self.send, *(self.one(kinds) for _ in range(self.random.randint(9, 13)))]
        if "reload" in self.groups or self.chance(0.15):
            plan.insert(self.random.randint(2, 6), self.reload)
        elif self.chance(0.1) and not History("", self.entries, []).needs_whole_broker:
            plan.insert(self.random.randint(4, 9), self.restart)
        steps: list[Step] = []
        for kind in plan:
            if kind == self.restart:
                steps += [{"do": "close", "id": consumer["id"]} for consumer in self.consumers]
            steps.append(kind())
        return [*steps, {"do": "list"}]

    def address(self) -> str:
        return self.one([MAIN] * 6 + [OTHER, self.undeclared])

    def queue(self) -> str:
        return self.one([*self.queues, *[name for name, address in self.queues.items() if address == MAIN] * 3] or [MAIN])

    def destination(self, protocol: str, consumes: bool) -> Step:
        name, kind, queue = self.address(), KINDS[self.usual_type], self.queue()
        if FIXED in self.entries and self.chance(0.25):
            kind = "topic" if kind == "queue" else "queue"
        elif protocol != "mqtt" and self.has("forms", 0.5):
            name = self.unusual_form(name, queue, kind)
        elif self.has("names", 0.6):
            wildcards = ["~.w.#", "~.w.*"] * consumes
            if protocol == "mqtt":
                return {"name": self.one([name, *wildcards])}
            name = self.one([name, name, queue, f"{name}::{queue}", f"{name}::~.new", f"any/{name}", f"multi/{name}", *wildcards])
            kind = self.one([kind, "queue", "topic", *[""] * 2 * (protocol in ("amqp", "stomp"))])
        elif consumes and protocol != "mqtt" and queue in self.queues and self.chance(0.3):
            declared = next((it for it in self.entries if it["do"] == "queue" and it["name"] == queue), {})
            name, kind = f"{self.queues[queue]}::{queue}", KINDS[declared.get("routing-type", self.usual_type)]
        elif "routing types" in self.groups and protocol in ("amqp", "stomp"):
            kind = ""
        return {"name": name} | ({"kind": kind} if kind and protocol != "mqtt" else {})

    def unusual_form(self, address: str, queue: str, kind: str) -> str:
        fqqn, prefix = f"{self.queues.get(queue, address)}::{queue}", "any" if kind == "queue" else "multi"
        forms = [f"{prefix}/{fqqn}", f"{kind}://{address}", f"/{kind}/{address}", f"jms.{kind}.{address}", f"{address}?max-consumers=5",
                 f"{address},{OTHER}", f"{address}.", f"{address}..x", address.replace("w", "W")]
        # Without its queue, this would name the empty address, which all histories share.
        return self.one(forms + [f"::{queue}"] * 3 * (queue in self.queues and "queues" not in self.features))

    def send(self) -> Step:
        protocol = self.one(self.protocols)
        step = {"do": "send", "by": protocol, **self.destination(protocol, False)}
        # Several messages would race with their deliveries for priorities, rings and limits.
        step["messages"] = [self.message(protocol) for _ in range(1 if self.consumers else self.one([1, 2, 3]))]
        if protocol == "mqtt":
            step |= self.members({"qos": [0, 2], "version": [4]}, 0.3) | ({"retain": True} if self.has("subscriptions", 0.3) else {})
        elif self.has("transactions", 0.5):
            step["transaction"] = self.one(values.TRANSACTIONS[protocol])
        return step

    def message(self, protocol: str) -> Step:
        message: Step = {"id": f"m{self.number()}"} | self.members(values.HEADERS, 0.6, self.headers)
        if "properties" in self.features:
            choices = values.PROPERTIES[protocol]
            message["properties"] = self.members(choices, 1, self.some(list(choices), 1, 6))
        if protocol == "amqp" and "priority" in message and self.chance(0.4):
            message["priority"] = self.one(values.HIGH_PRIORITIES)
        if protocol == "mqtt":
            return {name: it for name, it in message.items() if name in ("id", "correlation", "reply", "large", "binary", "properties")
                    or (name == "ttl" and it > 1000)}
        return message | self.members({"colour": ["red", "blue"]}, 0.7)

    def use_consumer(self) -> Step:
        if not self.consumers or (len(self.consumers) < 3 and self.chance(0.15)):
            return self.subscribe()
        consumer = self.one(self.consumers)
        if (ways := values.MODES[consumer["by"]][consumer["mode"]]) and self.chance(0.65):
            return {"do": "settle", "id": consumer["id"], "how": self.one(ways)}
        self.consumers.remove(consumer)
        return {"do": "close", "id": consumer["id"]} | ({"unsubscribe": True} if consumer.get("durable") and self.chance(0.4) else {})

    def subscribe(self) -> Step:
        protocol = self.one(self.protocols)
        step = {"do": "subscribe", "id": f"c{self.number()}", "by": protocol, **self.destination(protocol, True)}
        modes = [mode for mode in values.MODES[protocol] if mode != "xa" or "transactions" in self.features]
        step["mode"] = self.one([mode for mode in modes if values.MODES[protocol][mode] or "delivering" not in self.reads])
        step |= self.members({"unbatched": [True]}, 0.6 * (protocol == "core" and step["mode"] in ("transacted", "xa")))
        if protocol == "stomp" and step.get("kind") == "queue" and (self.has("forms", 0.5) or self.has("names", 0.3)):
            # Neither a subscription's name nor a client id has a meaning for a queue.
            step |= self.members({"named": [True], "anonymous": [True]}, 0.7)
        step |= self.members({"version": [4]} if protocol == "mqtt" else {"selector": FILTERS}, 0.2)
        if (step.get("kind") == "topic" or protocol == "mqtt") and "::" not in step["name"] and self.has("subscriptions", 0.8):
            step |= self.members({"shared": [True]}, 0.4 * (protocol in ("core", "amqp", "mqtt")))
            # Durable consumers have one client id, so only one of them connects at a time.
            step |= self.members({"durable": [True]}, 0.8 * (not any(it.get("durable") for it in self.consumers)))
        elif step.get("kind") == "queue" and protocol in ("core", "amqp") and self.chance(0.1):
            return step | {"do": "browse", "mode": "auto"}
        self.consumers.append(step)
        return step

    def change_bindings(self) -> Step:
        address, types = self.address(), ",".join(self.some(ROUTING_TYPES, 0, 2))
        if self.chance(0.5):
            name = self.one([address, self.queue_name(), self.queue_name()])
            self.queues.setdefault(name, address)
            fields = {"name": name, "address": address} | self.attributes()
            fields |= self.members({"routing-type": ROUTING_TYPES, "auto-create-address": values.BOTH}, 0.5)
            return {"do": "create", "fields": fields} if self.chance(0.6) else manage("broker", "createQueue", fields)
        return self.one([
            {"do": "delete", "name": self.queue()}, manage("broker", "destroyQueue", self.queue(), self.chance(0.3), self.chance(0.5)),
            manage("broker", "createAddress", address, types), manage("broker", "updateAddress", address, types),
            manage("broker", "deleteAddress", address, self.chance(0.3))])

    def update_queue(self) -> Step:
        choices = values.QUEUE_FIELDS | {"routing-type": ROUTING_TYPES}
        name = self.one([*self.fields, "ring-size", self.one(list(choices))])
        return manage("broker", "updateQueue", {"name": self.queue(), name: self.one(choices[name])})

    def change_diverts(self) -> Step:
        names = [it["name"] for it in self.entries if it["do"] == "divert" and it["address"] != NOTIFICATIONS]
        if names and self.chance(0.2):
            return manage("broker", "destroyDivert", self.one(names))
        return manage("broker", "createDivert", self.divert()) if self.chance(0.4) else self.send()

    def operate(self) -> Step:
        queue, selector = f"queue.{self.queue()}", self.one(["", "", *FILTERS])
        others = [name for name in self.queues if f"queue.{name}" != queue] or [UNDECLARED]
        return self.one([
            *(manage(queue, name, selector) for name in ("removeMessages", "expireMessages", "sendMessagesToDeadLetterAddress") * 2),
            *(manage(queue, name, selector) for name in ("countMessages", "deliverScheduledMessages")),
            *(manage(queue, name) for name in ("removeAllMessages", "pause", "resume", "disable", "enable", "resetAllGroups")),
            *(manage(f"queue.{name}", "retryMessages") for name in ("~.dead", "~.expired") * 2),
            *[manage(queue, "moveMessages", selector, self.one(others))] * 3,
            manage(queue, "changeMessagesPriority", selector, self.one([0, 9, 10])),
            manage(f"address.{self.address()}", self.one(["purge", "purge", "pause", "resume"]))])

    def transact(self) -> Step:
        protocol = self.one(self.protocols)
        if protocol not in ("core", "openwire"):
            return self.send()
        if self.chance(0.2):
            return {"do": "send", "by": protocol, "name": MAIN, "kind": KINDS[self.usual_type], "messages": [],
                    "transaction": self.one(values.XA)}
        return {"do": "decide", "by": protocol, "how": self.one(values.LOCAL)}

    def refused(self) -> Step:
        protocol = self.one(self.protocols)
        invalid = {"name": "~.#.a"} if protocol == "mqtt" else {"name": MAIN, "kind": KINDS[self.usual_type], "selector": "colour ="}
        return self.one([
            self.send() | {"password": "wrong"}, {"do": "subscribe", "id": f"c{self.number()}", "by": protocol, "mode": "auto"} | invalid,
            {"do": "create", "fields": {"name": "~.invalid", "address": MAIN, "routing-type": self.usual_type, "filter-string": "="}},
            manage(f"queue.{self.queue()}", "removeMessages", "colour ="), {"do": "delete", "name": self.queue()}])

    def reload(self) -> Step:
        entries = [it for it in self.entries if it["do"] in ("queue", "divert", "address") and "events" not in str(it)]
        queues = [it for it in entries if it["do"] == "queue"]
        if entries and self.chance(0.8 if "reload" in self.groups else 0.1):
            return {"do": "reload", "remove": self.one(entries)["name"]}
        if queues and self.chance(0.5):
            return {"do": "reload", "put": self.one(queues) | self.members(values.QUEUE_FIELDS, 1, self.fields)}
        if self.has("diverts", 0.7):
            return {"do": "reload", "put": {"do": "divert", **self.divert()}}
        return {"do": "reload", "put": self.setting(self.one(self.groups or list(values.SETTINGS)))}

    def restart(self) -> Step:
        self.consumers.clear()
        return {"do": "restart"}


def manage(resource: str, operation: str, *parameters: Any) -> Step:
    return {"do": "manage", "resource": resource, "operation": operation, "parameters": list(parameters)}
