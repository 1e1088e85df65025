# SPDX-License-Identifier: Apache-2.0
"""Every getter of Artemis's control interfaces, on resources in several states."""

import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from differential.management import messages
from differential.management.scene import Cell, Scene, outcome
from differential.part import Answer

CONTROLS = {"broker": "ActiveMQServer", "address": "Address", "queue": "Queue", "divert": "Divert", "acceptor": "Acceptor"}
# Getters whose values depend on the machine, the time, the ports or the cells that ran before.
OF_THE_MACHINE = re.compile(
    r"CurrentTimeMillis|Uptime.*|NodeID|Status|DiskStoreUsage|AddressMemoryUsage.*|Acceptors.*|Total.*|(Connection|Session)Count"
    r"|(Address|Queue)(Names|Count)|Auth.*(Size|Count)|JournalType")
QUEUE_OPTIONS: dict[str, Any] = {
    "filter_string": "colour = 'red'", "durable": False, "user": "owner", "max_consumers": 3, "exclusive": True, "group_rebalance": True,
    "group_rebalance_pause_dispatch": True, "group_buckets": 8, "group_first_key": "first", "last_value": True, "last_value_key": "key",
    "non_destructive": True, "purge_on_no_consumers": True, "enabled": False, "consumers_before_dispatch": 2, "delay_before_dispatch": 500,
    "auto_delete": True, "auto_delete_delay": 60_000, "auto_delete_message_count": 5, "ring_size": 7,
}
ADD_HEADERS = "org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer"


def read_all(scene: Scene, resource: str) -> Answer:
    """The resource's attributes, each under its name."""
    control = scene.client.api(f"management.{CONTROLS[resource.split('.')[0]]}Control").class_
    getters = (re.fullmatch("(?:get|is)([A-Z].*)", it.getName()) for it in control.getMethods() if it.getParameterCount() == 0)
    names = sorted(getter[1] for getter in getters if getter and not (resource == "broker" and OF_THE_MACHINE.fullmatch(getter[1])))
    return {field: value for name in names for field, value in outcome(scene.read(resource, name), name).items()}


def divert(scene: Scene, **more: Any) -> None:
    options = {"name": "@.divert", "routing-name": "@.routing", "address": "@.q", "forwarding-address": "@.to"}
    scene.given("broker", "createDivert", json.dumps(options | {key.replace("_", "-"): value for key, value in more.items()}))


def with_divert(scene: Scene) -> None:
    scene.queue("@.q")
    divert(scene)


def temporary(scene: Scene) -> None:
    queue = scene.client.api("QueueConfiguration").of(scene.named("@.q"))
    scene.client.session.createQueue(queue.setTemporary(True).setDurable(False))


def retroactive(resource: str, scene: Scene) -> Answer:
    scene.settings("@.q", retroactiveMessageCount=5)
    scene.queue("@.q")
    return outcome(scene.read(resource.format("$.artemis.internal.@.q") + ".retro", "retroactiveResource"))


def in_state(state: str, scene: Scene) -> None:
    messages.prepare(scene, state, "")
    scene.given("queue.@.q", "flushExecutor")


STATES: dict[str, Callable[[Scene], None]] = {
    **{state: partial(in_state, state) for state in ("empty", "ready", "non-durable", "scheduled", "delivering", "paged", "paused")},
    "all-options": lambda scene: scene.queue("@.q", routing="MULTICAST", **QUEUE_OPTIONS),
    "temporary": temporary,
    "with-divert": with_divert,
}


def attributes(resource: str, prepare: Callable[[Scene], None], scene: Scene) -> Answer:
    prepare(scene)
    return read_all(scene, resource)


def cells() -> Iterator[tuple[str, Cell]]:
    for resource in ("broker", "queue.DLQ", "address.DLQ", "acceptor.artemis", "acceptor.stomp"):
        yield f"attributes/{resource}", partial(read_all, resource=resource)
    for kind in ("queue", "address"):
        for state, prepare in STATES.items():
            yield f"attributes/{kind}/{state}", partial(attributes, f"{kind}.@.q", prepare)
    yield "attributes/divert/plain", partial(attributes, "divert.@.divert", divert)
    transformer = {"class-name": ADD_HEADERS, "properties": {"via": "divert"}}
    full = partial(divert, exclusive=True, filter_string="a = 1", routing_type="ANYCAST", transformer_configuration=transformer)
    yield "attributes/divert/all-options", partial(attributes, "divert.@.divert", full)
    for resource in ("address.{}.address", "queue.{}.queue.anycast", "divert.{}.divert"):
        yield f"attributes/retroactive/{resource.partition('.')[0]}", partial(retroactive, resource)
    yield "attributes/unknown", lambda scene: outcome(scene.read("broker", "colour"))
    yield "attributes/of-missing-queue", lambda scene: outcome(scene.read("queue.@.q", "messageCount"))
