# SPDX-License-Identifier: Apache-2.0
"""Conditions that several rules share."""

from typing import Any

from differential.generated.mismatch import Mismatch

COUNTS = "got|*, queue|*Count, queue|*|messages*"
BINDINGS = "queue|*|routingType, address|*|routingTypes"
EFFECTS = f"result, {COUNTS}, {BINDINGS}"
TYPES = {"queue": "ANYCAST", "topic": "MULTICAST", "any": "ANYCAST", "multi": "MULTICAST"}


def values(it: Mismatch, kind: str, attribute: str = "") -> list[dict[str, Any]]:
    """For Artemis and for Hind, one attribute of each queue or address, or what each consumer got."""
    return [{field.split("|")[1]: value for field, value in answers[it.number].items()
             if field.startswith(f"{kind}|") and (not attribute or field.endswith(f"|{attribute}"))}
            for answers in (it.of_artemis, it.of_hind)]


def refused(it: Mismatch) -> tuple[bool, ...]:
    """Whether Artemis, and whether Hind, refused the step."""
    return tuple(str(result).startswith("refused") for result in it.both("result"))


def added(it: Mismatch) -> list[int]:
    return [sum(counts.values()) for counts in values(it, "queue", "messagesAdded")]


def loses_nothing(it: Mismatch) -> bool:
    """Hind refused the step, or stored a message of it if Artemis did."""
    artemis, hind = added(it)
    return refused(it)[1] or hind > 0 or artemis == 0


def address(it: Mismatch) -> str:
    """The address that the step's client names."""
    return str(it.client.get("name", "").partition("?")[0].rpartition("/")[2].partition("::")[0])


def named_queue(it: Mismatch) -> str:
    """The queue of the step's FQQN."""
    return str(it.client.get("name", "").partition("::")[2])


def prefix_type(it: Mismatch) -> str | None:
    return TYPES.get(it.client.get("name", "").partition("/")[0])


def asked_type(it: Mismatch) -> str | None:
    return TYPES.get(it.client.get("kind", "")) or prefix_type(it)


def address_types(it: Mismatch) -> str:
    """The routing types that the step's address had before."""
    return str(it.before(f"address|{address(it)}|routingTypes"))


def opens(it: Mismatch, *protocols: str) -> bool:
    """Whether the step opens a producer or consumer, of one of these protocols if any are given."""
    return it.action in ("send", "subscribe", "browse") and (not protocols or it.by in protocols)


def any_queue(it: Mismatch, attribute: str, value: Any = True) -> bool:
    return any(value in found.values() for found in values(it, "queue", attribute))


def is_paging(it: Mismatch) -> bool:
    return it.has("address-full-policy", "PAGE")


def is_non_destructive(it: Mismatch) -> bool:
    return it.has("non-destructive", True) or it.has("default-non-destructive", True)


def has_last_values(it: Mismatch) -> bool:
    return any_queue(it, "lastValue") or any_queue(it, "lastValueKey", "colour")


def has_ring(it: Mismatch) -> bool:
    return any(size > 0 for size in values(it, "queue", "ringSize")[0].values())


def is_forwarded_to(it: Mismatch) -> bool:
    """Whether the field's address or queue is the target of a divert."""
    return it.has("forwarding-address", it.subject, it.queue("address"))


def is_on_own_expiry_address(it: Mismatch) -> bool:
    """Whether a setting that names the expiry address and gives messages an expiry matches that address."""
    return any(entry.get("match") == "~.#" and "expiry-address" in entry and "expiry-delay" in entry
               for entry in it.history.configuration + it.entries)
