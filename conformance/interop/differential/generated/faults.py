# SPDX-License-Identifier: Apache-2.0
"""A history for each fault that Hind has had. After a change, record Artemis's answers again; see ../README.md."""

from typing import Any

from differential.generated.draw import FIXED, MAIN, manage
from differential.generated.history import NOTIFICATIONS, SOON, History, Step

QUEUE = {"do": "queue", "name": MAIN, "address": MAIN, "routing-type": "ANYCAST"}
BLUE = QUEUE | {"name": "~.sub", "routing-type": "MULTICAST", "filter-string": "colour = 'blue'"}
EVENTS = {"do": "queue", "name": "~.events", "address": "~.events", "routing-type": "MULTICAST"}
COLLECT = {"name": "~.collect", "address": NOTIFICATIONS, "forwarding-address": "~.events",
           "filter-string": "_AMQ_NotifType = 'CONSUMER_CREATED' AND _AMQ_Address LIKE '~.w.%'"}
WATCH = {"do": "watch"}
PASS = {"name": "~.divert", "address": MAIN, "forwarding-address": "~.w.b", "routing-type": "PASS"}


def send(by: str, *messages: Step, **more: Any) -> Step:
    return {"do": "send", "by": by, "name": MAIN, "kind": "queue", "messages": list(messages)} | more


def subscribe(by: str, **more: Any) -> Step:
    return {"do": "subscribe", "id": "c1", "by": by, "name": MAIN, "kind": "queue", "mode": "auto"} | more


def setting(values: Step) -> Step:
    return {"do": "setting", "match": "~.#"} | values


def notifications(kind: str) -> Step:
    return EVENTS | {"address": NOTIFICATIONS, "filter-string": f"_AMQ_NotifType LIKE '{kind}%' AND _AMQ_Address = '{MAIN}'"}


def fault(name: str, configuration: list[Step], *steps: Step) -> History:
    return History(name, configuration, [*steps, {"do": "list"}])


BACKLOG = send("stomp", {"id": "m1"}, {"id": "m2"}, {"id": "m3"})
CREATE = {"do": "create", "fields": {"name": "~.q", "address": MAIN}}
FAULTS = [
    *(fault(f"a ring size by {how} keeps the backlog", [QUEUE], BACKLOG, step, send("stomp", {"id": "m4"})) for how, step in [
        ("update", manage("broker", "updateQueue", {"name": MAIN, "ring-size": 1})),
        ("reload", {"do": "reload", "put": QUEUE | {"ring-size": 1}})]),
    fault("messages stay on their expiry address",
          [QUEUE, setting({"expiry-address": "~.expired", "expiry-delay": SOON, "auto-create-expiry-resources": True})], BACKLOG),
    fault("a pre-acknowledged large message leaves its queue", [QUEUE],
          send("core", {"id": "m1", "large": True}, {"id": "m2", "large": True, "binary": True}), subscribe("core", mode="pre")),
    fault("a Core queue on an anycast address has the default routing type", [QUEUE], CREATE),
    fault("a Core queue on an address of both types has the default routing type", [QUEUE, BLUE], CREATE),
    fault("a Core producer of an FQQN creates only its address", [], send("core", {"id": "m1"}, name=f"{MAIN}::~.q", kind="topic")),
    fault("a prefix decides the routing type of a new address", [], send("core", {"id": "m1"}, name=f"any/{MAIN}", kind="topic")),
    *(fault(f"a durable subscriber over {by} uses its configured queue", [BLUE],
            send(by, {"id": "m1", "colour": "red"}, {"id": "m2", "colour": "blue"}, kind="topic"),
            subscribe(by, kind="topic", durable=True, selector="colour = 'red'")) for by in ("amqp", "stomp")),
    fault("a divert forwards notifications", [QUEUE, EVENTS, {"do": "divert"} | COLLECT], subscribe("stomp"), {"do": "close", "id": "c1"},
          manage("broker", "destroyDivert", "~.collect"), subscribe("stomp", id="c2"),
          manage("broker", "createDivert", COLLECT), subscribe("stomp", id="c3")),
    *(fault(f"an empty XA branch over {by} is prepared", [QUEUE], send(by, transaction="xa-prepare"),
            {"do": "decide", "by": by, "how": "commit"}) for by in ("core", "openwire")),
    fault("a reload changes a non-durable queue and its user", [QUEUE | {"durable": False}],
          {"do": "reload", "put": QUEUE | {"durable": False, "max-consumers": 1, "user": "b"}}),
    fault("a reload changes a routing type", [{"do": "address", "name": MAIN, "types": ["ANYCAST", "MULTICAST"]}, QUEUE], BACKLOG,
          {"do": "reload", "put": QUEUE | {"routing-type": "MULTICAST"}}, send("stomp", {"id": "m4"}, kind="topic")),
    *(fault(f"group-first-key marks an AMQP message for {by}", [QUEUE | {"group-first-key": "first"}],
            send("amqp", {"id": "m1", "group": "g"}, {"id": "m2", "group": "g"}), subscribe(by)) for by in ("amqp", "core")),
    fault("group-first-key applies to a subscription", [setting({"default-group-first-key": "first"})],
          subscribe("stomp", kind="topic"), send("stomp", {"id": "m1", "group": "g"}, kind="topic")),
    fault("STOMP shows null, infinity and the ingress time", [QUEUE, setting({"enable-ingress-timestamp": True})],
          send("core", {"id": "m1", "properties": {"null": None, "float": "inf", "double": "-inf"}}), subscribe("stomp")),
    fault("a last-value queue shows its default key", [QUEUE | {"last-value": True}]),
    fault("deleting a queue checks the permission before the consumers",
          [QUEUE, {"do": "deny", "match": MAIN, "permission": "deleteDurableQueue"}], subscribe("core"), {"do": "delete", "name": MAIN}),
    fault("MQTT leaves an address without routing types as it is", [], manage("broker", "createAddress", MAIN, ""),
          {"do": "send", "by": "mqtt", "name": MAIN, "messages": [{"id": "m1"}]}),
    fault("the routing type of an AMQP link keeps no diverted copy from its queue",
          [BLUE, QUEUE | {"name": "~.w.b", "address": "~.w.b"}, {"do": "divert"} | PASS],
          {"do": "send", "by": "amqp", "name": f"multi/{MAIN}", "messages": [{"id": "m1"}]}),
    *(fault(f"a deleted queue reports its consumer over {by} as closed", [QUEUE, notifications("CONSUMER")], subscribe(by),
            manage("broker", "destroyQueue", MAIN, True)) for by in ("core", "amqp")),
    fault("a new divert is reported as a binding", [notifications("BINDING")], manage("broker", "createDivert", PASS),
          manage("broker", "destroyDivert", PASS["name"]), {"do": "reload", "put": {"do": "divert"} | PASS}),
    fault("the divert of a retroactive address is reported", [notifications("BINDING"), setting({"retroactive-message-count": 2})], CREATE),
    *(fault(f"a selector over {by} applies although its queue has got the same filter", [QUEUE],
            send("stomp", {"id": "m1", "colour": "red"}, {"id": "m2", "colour": "blue"}),
            manage("broker", "updateQueue", {"name": MAIN, "filter-string": BLUE["filter-string"]}),
            subscribe(by, selector=BLUE["filter-string"])) for by in ("core", "amqp", "stomp")),
    fault("an expired retained message reaches the expiry address",
          [EVENTS, setting({"match": MAIN, "expiry-address": "~.events", "expiry-delay": SOON})],
          {"do": "send", "by": "mqtt", "name": MAIN, "retain": True, "messages": [{"id": "m1"}]}),
    fault("an AMQP priority above 9 arrives as it was sent", [QUEUE],
          send("amqp", {"id": "m1", "priority": 9}, {"id": "m2", "priority": 200}, {"id": "m3", "priority": 10, "large": True}),
          subscribe("amqp")),
    fault("a missing routing type is not found", [QUEUE, FIXED], send("amqp", {"id": "m1"}, kind="topic")),
    fault("STOMP shows floating-point numbers as Java does", [QUEUE],
          send("core", {"id": "m1", "properties": {"float": "7.0", "double": "1e7"}}), subscribe("stomp")),
    fault("a subscription's name means nothing for a STOMP queue", [QUEUE], BACKLOG, subscribe("stomp", named=True, anonymous=True)),
    *(fault(f"messages acknowledged in mode {mode} are listed as delivering", [QUEUE, {"do": "read", "name": "delivering"}], BACKLOG,
            subscribe("core", mode=mode, unbatched=True)) for mode in ("transacted", "xa")),
    fault("a non-durable queue has no durable deliveries", [QUEUE | {"durable": False}, {"do": "read", "name": "delivering"}], BACKLOG,
          subscribe("stomp", mode="client")),
    *(fault(f"a consumer over {by} names its queue without an address{' in vain' * len(denied)}", [QUEUE, *denied], BACKLOG,
            subscribe(by, name=f"::{MAIN}"))
      for by in ("core", "openwire", "stomp") for denied in ([], [{"do": "deny", "match": MAIN, "permission": "consume"}])),
    fault("a Core subscriber names its queue without an address", [BLUE], subscribe("core", name="::~.sub", kind="topic")),
    *(fault(f"the notifications about a consumer of an FQQN over {by}", [QUEUE, WATCH], subscribe(by, name=f"{MAIN}::{MAIN}"),
            {"do": "close", "id": "c1"}) for by in ("core", "openwire", "amqp", "stomp")),
    fault("a new filter is reported", [QUEUE, WATCH], manage("broker", "updateQueue", {"name": MAIN, "filter-string": "colour = 'red'"}),
          {"do": "reload", "put": QUEUE | {"filter-string": "colour = 'blue'"}}),
    fault("a Core consumer finds the queue of an FQQN with a prefix", [QUEUE, setting({"auto-create-queues": False})],
          subscribe("core", name=f"any/{MAIN}::{MAIN}")),
    fault("the smallest double is a STOMP header", [QUEUE], send("core", {"id": "m1", "properties": {"double": "5e-324"}}), subscribe("stomp")),
]
