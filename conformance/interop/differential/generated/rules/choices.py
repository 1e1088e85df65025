# SPDX-License-Identifier: Apache-2.0
"""Choices that either broker may make as it likes."""

from itertools import chain

from differential.generated.mismatch import Mismatch, Rule
from differential.generated.rules.conditions import has_last_values, opens, values


def chose_another_consumer(it: Mismatch) -> bool:
    artemis, hind = ({name: sorted(got) for name, got in side.items()} for side in values(it, "got"))
    is_shared = any(count > 1 for count in values(it, "queue", "consumerCount")[0].values())
    return is_shared and artemis != hind and sorted(chain(*artemis.values())) == sorted(chain(*hind.values()))


def chose_another_queue(it: Mismatch) -> bool:
    peers = [name for name, on in values(it, "queue", "address")[0].items()
             if (on == it.queue("address") or on[-1] in "#*") and it.queue("routingType", name) == "ANYCAST"]
    artemis, hind = (sum(counts.get(name, 0) for name in peers) for counts in values(it, "queue", "messagesAdded"))
    return it.subject in peers and artemis == hind


def has_copies(it: Mismatch) -> bool:
    """Whether the consumer or queue has the message more than once. An answer describes only the last copy."""
    names = it.both(f"{'got' if it.receiver else 'holds'}|{it.subject}")[0]
    # A last-value queue keeps the copy that came last.
    diverts = [step for step in it.entries + it.steps if "forwarding-address" in str(step)]
    return bool(names.count(it.field.split("|")[2]) > 1) or (has_last_values(it) and len(diverts) > 1 and "divert" in str(it.hind))


RULES = [
    Rule("choice of a consumer", "Round robin, group buckets and a rebalance may choose", "got|*", chose_another_consumer, ends=True),
    Rule("choice of a queue", "Round robin, group buckets and a rebalance may choose", "queue|*|messagesAdded",
         chose_another_queue, ends=True),
    Rule("order of copies", "Copies from several diverts, or expired from several",
         "*ORIG*, *|JMSDestination, *|to, *|header destination, *|topic, *|address", has_copies),
    Rule("order of a composite's queues", "The queues of a composite subscription may be created", "queue|<*>|address",
         lambda it: opens(it, "openwire") and {it.artemis, it.hind} <= set(it.step["name"].split(",")), ends=True),
    Rule("order among a composite's queues", "The queues of a composite subscription may be created", "got|*",
         lambda it: it.receiver == "openwire" and "," in it.consumer(it.subject)["name"] and sorted(it.artemis) == sorted(it.hind),
         ends=True),
    Rule("order of expiry", "Copies from several diverts, or expired from several", "holds|*, got|*",
         lambda it: "expired" in (it.queue("address") or it.consumer(it.subject)["name"]) and sorted(it.artemis) == sorted(it.hind)),
]
