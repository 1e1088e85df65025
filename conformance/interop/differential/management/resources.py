# SPDX-License-Identifier: Apache-2.0
"""Operations that create, change, list and delete addresses, queues, diverts and settings, and that control them."""

import json
import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

from differential.management.attributes import ADD_HEADERS, QUEUE_OPTIONS, divert, read_all
from differential.management.scene import Cell, Scene, outcome
from differential.part import Answer
from support.broker import wait_until

ALL_OPTIONS = {key.replace("_", "-"): value for key, value in QUEUE_OPTIONS.items()}


def text(**members: Any) -> str:
    return json.dumps({key.replace("_", "-"): value for key, value in members.items()})


def view(field: str = "name", operation: str = "CONTAINS", value: str = "@", **sorting: str) -> str:
    return json.dumps({"field": field, "operation": operation, "value": value} | sorting)


# Each is a request to the broker. These exist before: the anycast address `@.a` with the queue `@.q`, which holds one message;
# the address `@.empty`; the queue `@.busy`, which has a consumer.
ADDRESSES: dict[str, list[Any]] = {
    "create": ["createAddress", "@.new", "ANYCAST"],
    "create-both-types": ["createAddress", "@.new", "ANYCAST,MULTICAST"],
    "create-no-type": ["createAddress", "@.new", ""],
    "create-null-type": ["createAddress", "@.new", None],
    "create-bad-type": ["createAddress", "@.new", "BROADCAST"],
    "create-lower-case-type": ["createAddress", "@.new", "anycast"],
    "create-existing": ["createAddress", "@.a", "MULTICAST"],
    "update-add-type": ["updateAddress", "@.a", "ANYCAST,MULTICAST"],
    "update-replace-type": ["updateAddress", "@.empty", "MULTICAST"],
    "update-remove-used-type": ["updateAddress", "@.a", "MULTICAST"],
    "update-missing": ["updateAddress", "@.new", "ANYCAST"],
    "delete": ["deleteAddress", "@.empty"],
    "delete-missing": ["deleteAddress", "@.new"],
    "delete-with-queue": ["deleteAddress", "@.a"],
    "delete-forced": ["deleteAddress", "@.a", True],
    "delete-forced-with-consumer": ["deleteAddress", "@.busy", True],
    "info": ["getAddressInfo", "@.a"],
    "info-missing": ["getAddressInfo", "@.new"],
    "bindings-none": ["listBindingsForAddress", "@.empty"],
    "bindings-missing": ["listBindingsForAddress", "@.new"],
}
LONGEST = ["@.a", "ANYCAST", "@.new", "a = 1", True, 3, False, True, True, 8, "first", True, "key", True, 2, 500, True, 60_000, 5, True, 7]
QUEUES: dict[str, list[Any]] = {
    "create-2": ["createQueue", "@.new", "@.new"],
    "create-type": ["createQueue", "@.a", "@.new", "ANYCAST"],
    "create-lower-case-type": ["createQueue", "@.a", "@.new", "anycast"],
    "create-bad-type": ["createQueue", "@.a", "@.new", "BROADCAST"],
    "create-other-type": ["createQueue", "@.a", "@.new", "MULTICAST"],
    "create-non-durable": ["createQueue", "@.new", "@.new", False, "ANYCAST"],
    "create-filter": ["createQueue", "@.new", "@.new", "a = 1", True],
    "create-bad-filter": ["createQueue", "@.a", "@.new", "a =", True, "ANYCAST"],
    "create-null-address": ["createQueue", None, "@.new", "a = 1", True, "ANYCAST"],
    "create-existing": ["createQueue", "@.a", "@.q", True, "ANYCAST"],
    "create-8": ["createQueue", *LONGEST[:7], True],
    "create-16": ["createQueue", *LONGEST[:10], *LONGEST[11:16], True],
    "create-19": ["createQueue", *LONGEST[:10], *LONGEST[11:20]],
    "create-20": ["createQueue", *LONGEST[:20]],
    "create-21": ["createQueue", *LONGEST],
    "create-without-address": ["createQueue", "@.new", "ANYCAST", "@.new", None, True, -1, False, False],
    "create-unsupported-type": ["createQueue", "@.a", "MULTICAST", "@.new", None, True, -1, False, False],
    "create-json": ["createQueue", text(name="@.new")],
    "create-json-fqqn": ["createQueue", text(name="@.a::@.new", routing_type="ANYCAST")],
    "create-json-all-options": ["createQueue", json.dumps({"name": "@.new", "address": "@.a", "routing-type": "ANYCAST"} | ALL_OPTIONS)],
    "create-json-existing": ["createQueue", text(name="@.q", address="@.a", routing_type="ANYCAST")],
    "create-json-existing-ignored": ["createQueue", text(name="@.q", address="@.a", routing_type="ANYCAST"), True],
    "create-json-without-name": ["createQueue", text(address="@.a")],
    "create-json-malformed": ["createQueue", "queue"],
    "deploy": ["deployQueue", "@.new", "@.new", "a = 1"],
    "deploy-non-durable": ["deployQueue", "@.new", "@.new", None, False],
    "update-4": ["updateQueue", "@.q", "ANYCAST", 5, False],
    "update-6": ["updateQueue", "@.q", None, None, None, True, "owner"],
    "update-12": ["updateQueue", "@.q", "ANYCAST", "a = 1", 5, False, True, True, 8, True, 2, 500, "owner"],
    "update-14": ["updateQueue", "@.q", "ANYCAST", "a = 1", 5, False, True, True, 8, "first", True, 2, 500, "owner", 7],
    "update-json": ["updateQueue", text(name="@.q", max_consumers=5, filter_string="a = 1", ring_size=7)],
    "update-bad-filter": ["updateQueue", text(name="@.q", filter_string="a =")],
    "update-unsupported-type": ["updateQueue", "@.q", "MULTICAST", None, None],
    "update-below-consumer-count": ["updateQueue", "@.busy", None, 0, None],
    "update-missing": ["updateQueue", text(name="@.new")],
    "destroy": ["destroyQueue", "@.q"],
    "destroy-fqqn": ["destroyQueue", "@.a::@.q"],
    "destroy-missing": ["destroyQueue", "@.new"],
    "destroy-with-consumer": ["destroyQueue", "@.busy"],
    "destroy-removing-consumer": ["destroyQueue", "@.busy", True],
    "destroy-with-auto-created-address": ["destroyQueue", "@.busy", True, True],
    "destroy-with-created-address": ["destroyQueue", "@.q", True, True],
}
VIEWS: dict[str, list[Any]] = {
    **{f"queues-{name}": ["listQueues", *parameters] for name, parameters in {
        "all": [view(), 1, 10],
        "page-2": [view(sortField="name", sortOrder="asc"), 2, 1],
        "page-past-end": [view(), 9, 10],
        "unpaged": [view(), -1, -1],
        "descending": [view(sortField="messageCount", sortOrder="desc"), 1, 1],
        "equals": [view("address", "EQUALS", "@.a"), 1, 10],
        "constant-name": [view("NAME", "EQUALS", "@.q"), 1, 10],
        "greater": [view("messageCount", "GREATER_THAN", "1000000"), 1, 10],
        "bad-field": [view("colour"), 1, 10],
        "bad-operation": [view(operation="LIKE"), 1, 10],
    }.items()},
    "addresses-all": ["listAddresses", view(sortField="name", sortOrder="asc"), 1, 10],
    "addresses-equals": ["listAddresses", view("name", "EQUALS", "@.empty"), 1, 10],
    "topology": ["listNetworkTopology"],
    "clear-authentication-cache": ["clearAuthenticationCache"],
    "clear-authorization-cache": ["clearAuthorizationCache"],
}
# These exist as well: the queue `@.to`, and `@.divert` from `@.q` to it.
DIVERTS: dict[str, list[Any]] = {
    "create-7": ["createDivert", "@.new", "@.routing2", "@.a", "@.to", False, None, None],
    "create-exclusive": ["createDivert", "@.new", "@.routing2", "@.a", "@.to", True, "label = 'probe'", None, "ANYCAST"],
    "create-transformer": ["createDivert", "@.new", "@.routing2", "@.a", "@.to", False, "", ADD_HEADERS, {"label": "changed"}, "PASS"],
    "create-json": ["createDivert", text(name="@.new", routing_name="@.routing2", address="@.a", forwarding_address="@.to")],
    "create-existing": ["createDivert", "@.divert", "@.routing", "@.a", "@.to", True, None, None],
    "create-without-name": ["createDivert", None, "@.routing2", "@.a", "@.to", False, None, None],
    "create-without-address": ["createDivert", "@.new", "@.routing2", None, "@.to", False, None, None],
    "create-without-forwarding-address": ["createDivert", "@.new", "@.routing2", "@.a", None, False, None, None],
    "create-bad-filter": ["createDivert", "@.new", "@.routing2", "@.a", "@.to", False, "a =", None],
    "update": ["updateDivert", "@.divert", "@.a", "a = 1", None, None, "MULTICAST"],
    "update-json": ["updateDivert", text(name="@.divert", forwarding_address="@.a", filter_string="a = 1")],
    "update-missing": ["updateDivert", "@.new", "@.a", None, None, None, "STRIP"],
    "destroy": ["destroyDivert", "@.divert"],
    "destroy-missing": ["destroyDivert", "@.new"],
    "names": ["listDivertNames"],
}
OLDEST_SETTINGS = ["@.dead", "@.expired", 5000, False, 3, 1_000_000, 10_000, 5, 100, 2.0, 1000, -1, True, "FAIL", -1, 5, "NOTIFY"]
SETTINGS: dict[str, list[Any]] = {
    "address-default": ["getAddressSettingsAsJSON", "@.a"],
    "address-json": ["addAddressSettings", "@.#", json.dumps({"maxDeliveryAttempts": 3, "deadLetterAddress": "@.dead", "noExpiry": True})],
    "address-22": ["addAddressSettings", "@.#", *OLDEST_SETTINGS, *[True] * 4],
    "address-26": ["addAddressSettings", "@.#", *OLDEST_SETTINGS, *[True] * 4, *[False] * 4],
    "address-page-above-limit": ["addAddressSettings", "@.#", json.dumps({"maxSizeBytes": 1000, "pageSizeBytes": 2000})],
    "address-negative-limit": ["addAddressSettings", "@.#", json.dumps({"maxSizeBytes": -2})],
    "address-remove-missing": ["removeAddressSettings", "@.#"],
    "roles-default": ["getRoles", "@.a"],
    **{f"roles-{count}": ["addSecuritySettings", "@.#", *["amq,sender", "amq", "amq", "", "amq", None, *["amq"] * 6][:count - 1]]
       for count in (8, 9, 11, 13)},
    "roles-remove-missing": ["removeSecuritySettings", "@.#"],
}
# Requests to `queue.@.q` or `address.@.a`, made in order.
CONTROLS: dict[str, list[list[Any]]] = {
    **{f"{kind}/{name}": requests for kind in ("queue", "address") for name, requests in dict[str, list[list[Any]]]({
        "pause": [["pause"]],
        "pause-persistently": [["pause", True]],
        "resume": [["pause", True], ["resume"]],
        "resume-running": [["resume"]],
    }).items()},
    "queue/disable": [["disable"]],
    "queue/enable": [["disable"], ["enable"]],
    "queue/reset-added": [["resetMessagesAdded"]],
    "queue/reset-acknowledged": [["moveMessages", "", "@.busy"], ["resetMessagesAcknowledged"]],
    "queue/reset-expired": [["expireMessages", ""], ["resetMessagesExpired"]],
    "queue/reset-killed": [["removeAllMessages"], ["resetMessagesKilled"]],
    "address/purge": [["purge"]],
    "address/block": [["block"]],
    "address/unblock": [["block"], ["unblock"]],
    "address/page-cleanup": [["schedulePageCleanup"]],
    "address/clear-duplicate-ids": [["clearDuplicateIdCache"]],
    "address/clear-duplicate-ids-twice": [["clearDuplicateIdCache"], ["clearDuplicateIdCache"]],
}


def prepare(scene: Scene) -> None:
    scene.settings("@.a", expiryAddress="")
    scene.given("broker", "createAddress", "@.a", "ANYCAST")
    scene.given("broker", "createAddress", "@.empty", "ANYCAST")
    scene.queue("@.q", "@.a")
    scene.queue("@.busy")
    scene.send("@.a", scene.message("first", 1, True, _AMQ_DUPL_ID="first"))
    scene.given("queue.@.q", "flushExecutor")
    scene.consume("@.busy", 0)


def own(scene: Scene, names: list[str]) -> list[str]:
    return sorted(name for name in names if scene.prefix in name)


def addresses_and_queues(scene: Scene) -> Answer:
    addresses = own(scene, scene.read("broker", "addressNames").value)
    answer: Answer = {name: scene.given("broker", "getAddressInfo", name) for name in addresses}
    answer["listed addresses"] = [it for it in scene.given("broker", "listAddresses", ";").split(";") if scene.prefix in it]
    answer["anycast queues"] = own(scene, scene.given("broker", "getQueueNames", "anycast"))
    for queue in scene.rows("listQueues"):
        answer |= {f"{queue['name']}.{column}": value for column, value in queue.items() if column != "directDeliver"}
    return answer


def diverts(scene: Scene) -> Answer:
    answer: Answer = {}
    for name in own(scene, scene.read("broker", "divertNames").value):
        answer |= {f"{name}.{field}": value for field, value in read_all(scene, f"divert.{name}").items()}
    scene.send("@.a", scene.message("probe"))
    return answer | scene.contents()


def settings(scene: Scene) -> Answer:
    answer = outcome(scene.call("broker", "getAddressSettingsAsJSON", "@.other"), "settings")
    roles = json.loads(scene.given("broker", "getRolesAsJSON", "@.other"))
    answer |= {f"role {role['name']}": role for role in roles}
    scene.call("broker", "removeAddressSettings", "@.#")
    scene.call("broker", "removeSecuritySettings", "@.#")
    return answer | outcome(scene.call("broker", "getRoles", "@.other"), "roles after removal")


def with_divert(scene: Scene) -> None:
    prepare(scene)
    scene.queue("@.to")
    divert(scene)


def request(before: Callable[[Scene], None], effect: Callable[[Scene], Answer], words: list[Any], scene: Scene) -> Answer:
    before(scene)
    answer = outcome(scene.call("broker", *words)) | effect(scene)
    # Artemis decides about direct delivery by the time since it last looked.
    return {field: value for field, value in answer.items() if not field.endswith("directDeliver")}


def control(name: str, requests: list[list[Any]], scene: Scene) -> Answer:
    prepare(scene)
    resource = "queue.@.q" if name.startswith("queue") else "address.@.a"
    for words in requests[:-1]:
        scene.given(resource, *words)
    answer = outcome(scene.call(resource, *requests[-1]))
    for owner, attribute in [("queue.@.q", "paused"), ("queue.@.q", "persistedPause"), ("queue.@.q", "enabled"),
                             ("address.@.a", "paused"), ("address.@.a", "currentDuplicateIdCacheSize")]:
        answer |= outcome(scene.read(owner, attribute), f"{owner} {attribute}")
    if name != "address/block":
        scene.send("@.a", scene.message("probe"))
    return answer | scene.contents()


def bindings(scene: Scene) -> Answer:
    prepare(scene)
    listed = scene.given("broker", "listBindingsForAddress", "@.a")
    return {"result": re.sub(r"postOffice=.*?\], |@[0-9a-f]+", "", listed)}


def acceptor(operations: list[str], scene: Scene) -> Answer:
    broker = scene.client.run.broker
    answer: Answer = {}
    for step, operation in enumerate([*operations, "start"]):
        answer |= outcome(scene.call("acceptor.mqtt", operation), f"{step} {operation}")
        answer[f"{step} started"] = is_started = scene.read("acceptor.mqtt", "started").value
        wait_until(partial(lambda wanted: broker.accepts("mqtt") == wanted, is_started), what="the port follows the acceptor")
    return answer


def cells() -> Iterator[tuple[str, Cell]]:
    groups: list[tuple[str, dict[str, list[Any]], Callable[[Scene], None], Callable[[Scene], Answer]]] = [
        ("addresses", ADDRESSES, prepare, addresses_and_queues),
        ("queues", QUEUES, prepare, addresses_and_queues),
        ("views", VIEWS, prepare, lambda scene: {}),
        ("diverts", DIVERTS, with_divert, diverts),
        ("settings", SETTINGS, lambda scene: None, settings),
    ]
    for group, requests, before, effect in groups:
        yield from ((f"{group}/{name}", partial(request, before, effect, words)) for name, words in requests.items())
    yield "addresses/bindings", bindings
    yield from ((f"control/{name}", partial(control, name, requests)) for name, requests in CONTROLS.items())
    yield "control/missing-queue", lambda scene: outcome(scene.call("queue.@.q", "pause"))
    for operations in ([], ["stop"], ["stop", "stop"]):
        yield f"acceptor/{'-'.join([*operations, 'start'])}", partial(acceptor, operations)
