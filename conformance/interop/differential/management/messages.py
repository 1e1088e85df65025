# SPDX-License-Identifier: Apache-2.0
"""Operations on the messages of the queue `@.q`: each operation in each state of the messages and of the target."""

import json
import time
from collections.abc import Callable, Iterator
from contextlib import closing
from functools import partial
from typing import Any

from proton import Message
from proton.utils import BlockingConnection

from differential.management.client import Reply
from differential.management.scene import Cell, Scene, outcome
from differential.part import Answer
from support.broker import PASSWORD, USER, wait_until

# Stands for the id of the message with the label `c`.
ID = "(id)"
RED = "colour = 'red'"
COLOURS = {"a": "red", "b": "blue", "c": "red"}
HOUR_MS = 3_600_000

MOVES: dict[str, list[Any]] = {
    "move-one": ["moveMessage", ID, "@.to"],
    "move-red": ["moveMessages", RED, "@.to"],
    "copy-one": ["copyMessage", ID, "@.to"],
}
REJECTING_MOVES: dict[str, list[Any]] = {
    "move-one-rejecting": ["moveMessage", ID, "@.to", True],
    "move-red-rejecting": ["moveMessages", RED, "@.to", True],
}
DEAD_LETTERS: dict[str, list[Any]] = {
    "dead-letter-one": ["sendMessageToDeadLetterAddress", ID],
    "dead-letter-red": ["sendMessagesToDeadLetterAddress", RED],
}
EXPIRIES: dict[str, list[Any]] = {"expire-one": ["expireMessage", ID], "expire-red": ["expireMessages", RED]}
RETRIES: dict[str, list[Any]] = {"retry-one": ["retryMessage", ID], "retry-all": ["retryMessages"]}
CHANGES: dict[str, list[Any]] = MOVES | DEAD_LETTERS | EXPIRIES | RETRIES | {
    "remove-one": ["removeMessage", ID],
    "remove-red": ["removeMessages", RED],
    "remove-all": ["removeAllMessages"],
    "priority-one": ["changeMessagePriority", ID, 9],
    "priority-red": ["changeMessagesPriority", RED, 9],
    "deliver-one": ["deliverScheduledMessage", ID],
    "deliver-red": ["deliverScheduledMessages", RED],
}
LISTINGS: dict[str, list[Any]] = {
    "list": ["listMessages", ""],
    "list-red": ["listMessagesAsJSON", RED],
    "list-scheduled": ["listScheduledMessages"],
    "list-scheduled-json": ["listScheduledMessagesAsJSON"],
    "list-delivering": ["listDeliveringMessages"],
    "list-delivering-json": ["listDeliveringMessagesAsJSON"],
    "count": ["countMessages"],
    "count-red": ["countMessages", RED],
    "count-by-colour": ["countMessages", None, "colour"],
    "count-delivering": ["countDeliveringMessages", None],
    "count-delivering-red": ["countDeliveringMessages", RED],
    "count-delivering-by-colour": ["countDeliveringMessages", None, "colour"],
    "peek": ["peekFirstMessageAsJSON"],
    "peek-scheduled": ["peekFirstScheduledMessageAsJSON"],
    "first": ["getFirstMessageAsJSON"],
    "browse": ["browse"],
    "browse-red": ["browse", RED],
    "browse-page": ["browse", 2, 2],
    "browse-red-page": ["browse", 2, 1, RED],
}
OTHER_PARAMETERS: dict[str, list[Any]] = {
    "move-all": ["moveMessages", None, "@.to"],
    "move-blank-filter": ["moveMessages", " ", "@.to"],
    "move-flush-limit": ["moveMessages", 1, "", "@.to", False],
    **{f"move-count-{count}": ["moveMessages", 500, "", "@.to", False, count] for count in (-1, 0, 2, 9)},
    "move-one-to-itself": ["moveMessage", ID, "@.q"],
    "move-all-to-itself": ["moveMessages", "", "@.q"],
    "copy-one-to-itself": ["copyMessage", ID, "@.q"],
    "move-to-null": ["moveMessages", "", None],
    "move-one-to-fqqn": ["moveMessage", ID, "@.to::@.to"],
    "move-all-to-fqqn": ["moveMessages", "", "@.to::@.to"],
    "copy-one-to-fqqn": ["copyMessage", ID, "@.other::@.to"],
    "remove-flush-limit": ["removeMessages", 1, RED],
    "remove-null-filter": ["removeMessages", None],
    "remove-no-match": ["removeMessages", "colour = 'green'"],
    "remove-by-header": ["removeMessages", "AMQPriority = 4 AND AMQDurable = 'DURABLE' AND label <> 'a'"],
    "priority-10": ["changeMessagePriority", ID, 10],
    "priority-negative": ["changeMessagesPriority", "", -1],
    "priority-same": ["changeMessagesPriority", RED, 4],
    "priority-0": ["changeMessagesPriority", RED, 0],
    "count-by-missing": ["countMessages", None, "nothing"],
    "count-by-header": ["countMessages", None, "AMQPriority"],
    "count-red-by-null": ["countMessages", RED, None],
    "count-none-by-null": ["countMessages", "colour = 'green'", None],
    "browse-page-0": ["browse", 0, 2],
    "browse-page-past-end": ["browse", 9, 2],
    "too-few-parameters": ["moveMessage", ID],
    "wrong-type": ["removeMessage", "one"],
    "unknown-operation": ["shuffleMessages"],
}


def fill(scene: Scene, state: str, address: str = "@.q") -> None:
    for label, colour in COLOURS.items():
        properties: dict[str, Any] = {"colour": colour}
        if state == "scheduled" and label != "a":
            properties["_AMQ_SCHED_DELIVERY"] = int(time.time() * 1000) + HOUR_MS + ord(label)
        if state == "duplicate-ids":
            properties["_AMQ_DUPL_ID"] = label
        message = scene.message(label, 60_000 if state == "large" else 1, state != "non-durable", **properties)
        if state == "expiring":
            message.setExpiration(int(time.time() * 1000) + HOUR_MS)
        scene.send(address, message)


def prepare(scene: Scene, state: str, operation: str) -> None:
    """Three messages in this state on `@.q`, and `@.to`, which is also its dead-letter and expiry address."""
    limits = {"paged": {"maxSizeMessages": 1}, "page-size-2": {"managementBrowsePageSize": 2}}.get(state, {})
    scene.settings("@.q", deadLetterAddress="@.to", expiryAddress="@.to", **limits)
    scene.queue("@.q")
    scene.queue("@.to")
    if operation.startswith("retry"):
        scene.queue("@.origin")
        fill(scene, state, "@.origin")
        scene.given("queue.@.origin", "moveMessages", "", "@.q")
    elif state != "empty":
        fill(scene, state)
    if state == "delivering":
        scene.consume("@.q", 3)
    if state == "paused":
        scene.given("queue.@.q", "pause")


def find_id(scene: Scene) -> int:
    listed = scene.given("queue.@.q", "listMessages", "") + scene.given("queue.@.q", "listScheduledMessages")
    listed += [it for held in scene.given("queue.@.q", "listDeliveringMessages").values() for it in held]
    return int(next((it["messageID"] for it in listed if it["label"] == "c"), 1 << 40))


def perform(scene: Scene, request: list[Any]) -> Answer:
    scene.given("queue.@.q", "flushExecutor")
    message_id = find_id(scene) if ID in request else None
    reply = scene.call("queue.@.q", request[0], *[message_id if it == ID else it for it in request[1:]])
    if request[0].startswith(("list", "count", "peek", "get", "browse")):
        return listing(request[0], reply)
    answer = outcome(reply)
    if request[0] == "changeMessagePriority" and message_id is not None:
        answer["same id"] = find_id(scene) == message_id
    return answer | scene.contents()


def listing(operation: str, reply: Reply) -> Answer:
    """The labels of the listed messages, and the fields of the last one."""
    if not reply.succeeded or operation.startswith("count"):
        return outcome(reply)
    value = json.loads(reply.value) if isinstance(reply.value, str) else reply.value
    form = "JSON text" if isinstance(reply.value, str) else "JSON"
    if isinstance(value, dict) and "CompositeData" in value:
        form, value = "CompositeData", value["CompositeData"]
    elif operation == "listDeliveringMessages":
        value = [it for held in value.values() for it in held]
    elif operation == "listDeliveringMessagesAsJSON":
        value = [it for held in value for it in held["elements"]]
    rows = value if isinstance(value, list) else [value]
    labels = [row and (row.get("StringProperties") or row).get("label") for row in rows]
    return {"form": form, "labels": labels} | (outcome(Reply(True, rows[-1]), "last") if rows else {})


def in_state(state: str, request: list[Any], scene: Scene) -> Answer:
    prepare(scene, state, request[0])
    answer = perform(scene, request)
    if state == "paged" and request[0].endswith("Priority"):
        # Artemis's counts differ from run to run here.
        return {field: value for field, value in answer.items() if not field.endswith(("messageCount", "messagesAdded"))}
    return answer


def full(policy: str) -> Callable[[Scene, str], None]:
    def make(scene: Scene, name: str) -> None:
        scene.settings(name, maxSizeMessages=1, addressFullMessagePolicy=policy)
        scene.queue(name)
        scene.send(name, scene.message("filler"))
    return make


def diverted(scene: Scene, name: str) -> None:
    scene.queue(name)
    scene.queue("@.forward")
    scene.given("broker", "createDivert", "@.divert", "@.divert", name, "@.forward", True, None, None)


def subscriptions(scene: Scene, name: str) -> None:
    scene.queue(name, routing="MULTICAST")
    scene.queue("@.sibling", name, "MULTICAST")


def with_expiry_delay(scene: Scene, name: str) -> None:
    scene.settings(name, expiryDelay=HOUR_MS)
    scene.queue(name)


# Each creates a target of the given name.
TARGETS: dict[str, Callable[[Scene, str], Any]] = {
    "missing": lambda scene, name: None,
    "without-queue": lambda scene, name: scene.given("broker", "createAddress", name, "ANYCAST"),
    "filtering": lambda scene, name: scene.queue(name, filter_string="colour = 'green'"),
    "disabled": lambda scene, name: scene.queue(name, enabled=False),
    "purging": lambda scene, name: scene.queue(name, purge_on_no_consumers=True),
    "non-durable": lambda scene, name: scene.queue(name, durable=False),
    "ring": lambda scene, name: scene.queue(name, ring_size=1),
    "subscriptions": subscriptions,
    "diverted": diverted,
    "expiry-delay": with_expiry_delay,
    **{f"full-{policy.lower()}": full(policy) for policy in ("FAIL", "DROP", "BLOCK", "PAGE")},
}


def to_target(target: str, request: list[Any], scene: Scene) -> Answer:
    scene.settings("@.q", deadLetterAddress="@.to", expiryAddress="@.to")
    scene.queue("@.q")
    if request[0].startswith("retry"):
        scene.queue("@.to")
        fill(scene, "ready", "@.to")
        scene.given("queue.@.to", "moveMessages", "", "@.q")
        scene.given("broker", "deleteAddress", "@.to", True)
    else:
        fill(scene, "ready")
    TARGETS[target](scene, "@.to")
    return perform(scene, request)


SETTINGS: dict[str, dict[str, Any]] = {
    "no-address": {"deadLetterAddress": "", "expiryAddress": ""},
    "own-address": {"deadLetterAddress": "@.q", "expiryAddress": "@.q"},
    "fqqn": {"deadLetterAddress": "@.to::@.second", "expiryAddress": "@.to::@.second"},
    "auto-created": {"deadLetterAddress": "@.new", "expiryAddress": "@.new",
                     "autoCreateDeadLetterResources": True, "autoCreateExpiryResources": True},
}


def with_settings(settings: str, request: list[Any], scene: Scene) -> Answer:
    scene.settings("@.q", **SETTINGS[settings])
    scene.queue("@.q")
    scene.queue("@.first", "@.to", "MULTICAST")
    scene.queue("@.second", "@.to", "MULTICAST")
    fill(scene, "ready")
    return perform(scene, request)


def of_amqp(request: list[Any], scene: Scene) -> Answer:
    prepare(scene, "empty", request[0])
    url = f"amqp://{USER}:{PASSWORD}@{scene.client.run.broker.host}:{scene.client.run.broker.port('amqp')}"
    with closing(BlockingConnection(url, timeout=30, allowed_mechs="PLAIN", allow_insecure_mechs=True)) as connection:
        sender = connection.create_sender(scene.named("@.q"))
        for label, colour in COLOURS.items():
            sender.send(Message(body="x", durable=True, properties={"label": label, "colour": colour}))
    return perform(scene, request)


def with_duplicate(request: list[Any], scene: Scene) -> Answer:
    prepare(scene, "duplicate-ids", request[0])
    scene.send("@.to", scene.message("earlier", 1, True, _AMQ_DUPL_ID="c"))
    answer = perform(scene, request)
    return answer | outcome(scene.read("address.@.to", "currentDuplicateIdCacheSize"), "cached ids")


def retry_from(origin: str, request: list[Any], scene: Scene) -> Answer:
    """The messages were sent to `@.topic.a` and came from the queue `@.origin`."""
    scene.queue("@.q")
    scene.queue("@.sibling", "@.topic.a", "MULTICAST")
    scene.queue("@.origin", "@.topic.*" if origin == "wildcard" else "@.topic.a", "MULTICAST")
    fill(scene, "ready", {"nowhere": "@.q", "fqqn": "@.topic.a::@.origin"}.get(origin, "@.topic.a"))
    scene.given("queue.@.origin", "moveMessages", "", "@.q")
    if origin in ("deleted-subscription", "other-address"):
        scene.given("broker", "destroyQueue", "@.origin")
    if origin == "other-address":
        scene.queue("@.origin", "@.elsewhere")
    return perform(scene, request)


SENDS: dict[str, list[Any]] = {
    "text": [{"label": "sent", "number": "1"}, 3, "hello", False, USER, PASSWORD],
    "durable": [{"label": "sent"}, 3, "hello", True, USER, PASSWORD],
    "with-id": [{"label": "sent"}, 3, "hello", False, USER, PASSWORD, True],
    "bytes": [{"label": "sent"}, 4, "AAH/", False, USER, PASSWORD],
    "no-body": [{"label": "sent"}, 4, None, False, USER, PASSWORD],
    "no-headers": [None, 3, "hello", False, USER, PASSWORD],
    "no-user": [{"label": "sent", "number": "1"}, 3, "hello", False, None, None],
    "other-user": [{"label": "sent"}, 3, "hello", False, "other", PASSWORD],
    "scheduled": [{"label": "sent", "_AMQ_SCHED_DELIVERY": "4102444800000"}, 3, "hello", False, USER, PASSWORD],
}


def send_message(resource: str, target: str, parameters: list[Any], scene: Scene) -> Answer:
    TARGETS[target](scene, "@.q")
    reply = scene.call(f"{resource}.@.q", "sendMessage", *parameters)
    if not reply.succeeded:
        return outcome(reply) | scene.contents()
    if parameters[3]:
        # Artemis replies before a durable message is on its queues.
        queues = ["@.q", "@.sibling"] if resource == "address" else ["@.q"]
        wait_until(lambda: all(scene.given(f"queue.{it}", "listMessages", "") for it in queues), what="the message arrives")
    listed = scene.given("queue.@.q", "listMessages", "")
    is_listed = reply.value in [str(it["messageID"]) for it in listed]
    return {"result is a listed id": is_listed} | outcome(Reply(True, listed), "listed") | scene.contents()


def cells() -> Iterator[tuple[str, Cell]]:
    def each(group: str, requests: dict[str, list[Any]], cell: Callable[[list[Any], Scene], Answer]) -> Iterator[tuple[str, Cell]]:
        return ((f"messages/{group}/{name}", partial(cell, request)) for name, request in requests.items())

    def replacing(old: str, new: Any) -> dict[str, list[Any]]:
        return {name: [new if it == old else it for it in request] for name, request in (CHANGES | LISTINGS).items() if old in request}

    for state in ("ready", "empty", "scheduled", "delivering", "paged", "large"):
        yield from each(state, CHANGES | LISTINGS, partial(in_state, state))
    for state in ("non-durable", "paused", "expiring"):
        yield from each(state, CHANGES, partial(in_state, state))
    yield from each("page-size-2", LISTINGS, partial(in_state, "page-size-2"))
    yield from each("amqp", CHANGES | {name: LISTINGS[name] for name in ("list", "list-red", "count-by-colour", "peek")}, of_amqp)
    yield from each("parameters", OTHER_PARAMETERS, partial(in_state, "ready"))
    yield from each("bad-filter", replacing(RED, "colour ="), partial(in_state, "ready"))
    yield from each("negative-id", replacing(ID, -1), partial(in_state, "ready"))
    for target in TARGETS:
        yield from each(f"target-{target}", MOVES | DEAD_LETTERS | EXPIRIES | RETRIES, partial(to_target, target))
    for settings in SETTINGS:
        yield from each(f"settings-{settings}", DEAD_LETTERS | EXPIRIES, partial(with_settings, settings))
    yield from each("duplicate", MOVES | REJECTING_MOVES | DEAD_LETTERS | EXPIRIES | RETRIES, with_duplicate)
    for origin in ("subscription", "deleted-subscription", "wildcard", "fqqn", "other-address", "nowhere"):
        yield from each(f"origin-{origin}", RETRIES, partial(retry_from, origin))
    for resource in ("queue", "address"):
        yield from each(f"send-to-{resource}", SENDS, partial(send_message, resource, "subscriptions"))
        for target in ("filtering", "disabled", "diverted", "full-fail", "full-drop"):
            yield f"messages/send-to-{resource}/{target}", partial(send_message, resource, target, SENDS["text"])
