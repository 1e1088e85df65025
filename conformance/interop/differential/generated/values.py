# SPDX-License-Identifier: Apache-2.0
"""The values from which a history is drawn."""

from typing import Any

from differential.generated.history import SOON
from differential.messages.cell import HOUR_MS

Choices = dict[str, list[Any]]
BOTH = [True, False]
ROUTING_TYPES = ["ANYCAST", "MULTICAST"]
FILTERS = ["colour = 'red'", "colour = 'blue'", "colour IS NULL", "colour LIKE 'r%' OR colour IN ('blue')"]
PERMISSIONS = ["send", "consume", "browse", "createAddress", "deleteAddress", "createDurableQueue", "deleteDurableQueue",
               "createNonDurableQueue", "deleteNonDurableQueue", "manage"]
# The brokers estimate a message's memory differently, so a limit in bytes is out of reach.
AMPLE_BYTES = 50_000_000

# Address settings that work together. A history that has the group has all of its first part, and some of its second.
SETTINGS: dict[str, tuple[Choices, Choices]] = {
    "dead letters": ({"max-delivery-attempts": [1, 1, 2, -1]}, {
        "dead-letter-address": ["~.dead"], "auto-create-dead-letter-resources": BOTH, "dead-letter-queue-prefix": ["dead."],
        "dead-letter-queue-suffix": [".dead"]}),
    "no route": ({"dead-letter-address": ["~.dead"], "send-to-dla-on-no-route": [True]}, {"auto-create-dead-letter-resources": BOTH}),
    "expiry address": ({"expiry-address": ["~.expired"]}, {
        "auto-create-expiry-resources": BOTH, "expiry-queue-prefix": ["late."], "expiry-queue-suffix": [".late"],
        "expiry-delay": [SOON, SOON, HOUR_MS]}),
    "expiry limits": ({}, {"no-expiry": BOTH, "expiry-delay": [-1, HOUR_MS], "min-expiry-delay": [-1, HOUR_MS],
                           "max-expiry-delay": [-1, HOUR_MS, 2 * HOUR_MS]}),
    "redelivery": ({"redelivery-delay": [SOON, HOUR_MS, HOUR_MS]}, {
        "redelivery-delay-multiplier": [1.0, 1.01], "redelivery-collision-avoidance-factor": [0.01], "max-redelivery-delay": [HOUR_MS]}),
    "full": ({"max-size-messages": [2, 4], "address-full-policy": ["DROP", "FAIL"]}, {}),
    # A blocked Java client never returns, so BLOCK has a limit that no history reaches.
    "blocking": ({"address-full-policy": ["BLOCK"], "max-size-bytes": [AMPLE_BYTES]}, {
        "max-size-bytes-reject-threshold": [AMPLE_BYTES]}),
    "paging": ({"address-full-policy": ["PAGE"], "max-size-messages": [0, 2]}, {
        "page-size-bytes": [2_000_000], "max-read-page-messages": [100], "prefetch-page-messages": [100], "page-max-cache-size": [2],
        "max-read-page-bytes": [AMPLE_BYTES], "prefetch-page-bytes": [AMPLE_BYTES]}),
    "page limits": ({"address-full-policy": ["PAGE"], "max-size-messages": [2], "page-limit-messages": [3, 100],
                     "page-full-policy": ["DROP", "FAIL"]}, {"page-limit-bytes": [AMPLE_BYTES]}),
    "last value": ({}, {"default-last-value-queue": [True], "last-value-queue": [True], "default-last-value-key": ["colour"]}),
    "non-destructive": ({"default-non-destructive": [True]}, {}),
    "groups": ({}, {"default-exclusive-queue": BOTH, "default-group-rebalance": BOTH, "default-group-rebalance-pause-dispatch": BOTH,
                    "default-group-buckets": [0, 1, 8], "default-group-first-key": ["first"]}),
    "dispatch": ({}, {"default-consumers-before-dispatch": [1, 2], "default-delay-before-dispatch": [-1, HOUR_MS],
                      "default-max-consumers": [0, 1, 2], "default-consumer-window-size": [-1, AMPLE_BYTES]}),
    "purge": ({"default-purge-on-no-consumers": [True]}, {}),
    "ring": ({"default-ring-size": [1, 3]}, {}),
    "retroactive": ({"retroactive-message-count": [2]}, {}),
    "routing types": ({}, {"default-queue-routing-type": ROUTING_TYPES, "default-address-routing-type": ROUTING_TYPES}),
    "auto-creation": ({}, {"auto-create-queues": [False], "auto-create-addresses": [False], "auto-create-jms-queues": BOTH,
                           "auto-create-jms-topics": BOTH}),
    "auto-deletion": ({"auto-delete-queues": [True]}, {
        "auto-delete-addresses": BOTH, "auto-delete-created-queues": BOTH, "auto-delete-queues-delay": [0, 0, HOUR_MS],
        "auto-delete-addresses-delay": [0, HOUR_MS], "auto-delete-queues-message-count": [-1, 0, 2], "auto-delete-jms-queues": BOTH,
        "auto-delete-jms-topics": BOTH}),
    # Without a delay, the scan could delete a new queue in the middle of the step that creates it.
    "unused": ({"auto-delete-queues": [True], "auto-delete-queues-skip-usage-check": [True], "auto-delete-queues-delay": [SOON],
                "auto-delete-addresses-delay": [SOON]}, {"auto-delete-addresses": [True], "auto-delete-addresses-skip-usage-check": BOTH}),
    "reload": ({}, {f"config-delete-{kind}": ["FORCE", "FORCE", "OFF"] for kind in ("queues", "addresses", "diverts")}),
    "duplicates": ({"id-cache-size": [1, 100]}, {}),
    "monitoring": ({}, {
        "enable-ingress-timestamp": [True], "enable-metrics": BOTH, "management-browse-page-size": [2, 100],
        "management-message-attribute-size-limit": [-1, 100], "message-counter-history-day-limit": [1], "redistribution-delay": [0],
        "initial-queue-buffer-size": [2]}),
    "slow consumers": ({"slow-consumer-threshold": [1], "slow-consumer-check-period": [3600]}, {
        "slow-consumer-policy": ["KILL", "NOTIFY"], "slow-consumer-threshold-measurement-unit": ["MESSAGES_PER_HOUR"]}),
}

# The fields of `createQueue` and `updateQueue`, which are also the attributes of a queue in broker.xml.
QUEUE_FIELDS: Choices = {
    "filter-string": FILTERS, "durable": [False], "max-consumers": [-1, 0, 1, 2], "purge-on-no-consumers": BOTH, "exclusive": BOTH,
    "group-rebalance": BOTH, "group-rebalance-pause-dispatch": BOTH, "group-buckets": [-1, 0, 8], "group-first-key": ["first"],
    "last-value": BOTH, "last-value-key": ["colour"], "non-destructive": BOTH, "consumers-before-dispatch": [0, 1, 2],
    "delay-before-dispatch": [-1, HOUR_MS], "ring-size": [-1, 1, 1, 2, 3], "enabled": BOTH, "user": ["a", "b"],
}

TEXTS = ["plain", "", " a: b\\c\n", "grün ☃", "𝄞", "null", "x" * 3000]
HEADERS: Choices = {
    "durable": [False], "priority": [0, 3, 7, 9], "ttl": [SOON, HOUR_MS // 2, 2 * HOUR_MS, 500 * HOUR_MS],
    "delay": [HOUR_MS], "group": ["g1", "g1", "g2"], "sequence": [1, -1, 2**31 - 1], "correlation": [*TEXTS, "ID:7"], "type": TEXTS,
    "reply": ["~.replies"], "duplicate": ["d1", "d2"], "key": ["k1", "k2"], "large": [True], "binary": [True],
}
# The field has eight bits in AMQP.
HIGH_PRIORITIES = [10, 127, 128, 200, 255]
JMS_PROPERTIES: Choices = {
    "string": TEXTS, "boolean": BOTH, "byte": [-128, 7, 127], "short": [-2**15, 7, 2**15 - 1], "int": [-2**31, 0, 2**31 - 1],
    "long": [-2**63, 0, 2**63 - 1], "null": [None],
    "float": ["1.5", "7.0", "-0.0", "3.4028234e38", "1.4e-45", "1e-5", "nan", "inf"],
    "double": ["1.5", "2.0", "-0.0", "1.7976931348623157e308", "5e-324", "1e-5", "0.001", "9999999.0", "1e7", "nan", "-inf"],
}
AMQP_PROPERTIES: Choices = JMS_PROPERTIES | {
    "ubyte": [0, 255], "ushort": [0, 2**16 - 1], "uint": [0, 2**32 - 1], "ulong": [0, 2**64 - 1], "symbol": ["", "name"],
    "timestamp": [-2**63, 0, 10**12, 2**63 - 1], "char": ["a", "☃", "𝄞"], "uuid": ["0a1b2c3d-0000-4000-8000-000000000001"],
    "binary": ["", "00ff"], "decimal32": [0, 2**32 - 1], "decimal64": [0, 2**64 - 1], "decimal128": ["00" * 16, "ff" * 16],
}
PROPERTIES = {"core": JMS_PROPERTIES, "openwire": JMS_PROPERTIES, "amqp": AMQP_PROPERTIES, "stomp": {"string": TEXTS},
              "mqtt": {"string": [text for text in TEXTS if text.isprintable()]}}

LOCAL = ["commit", "rollback"]
XA = ["xa-commit", "xa-one-phase", "xa-rollback", "xa-prepare"]
TRANSACTIONS = {"core": LOCAL + XA, "openwire": LOCAL + XA, "amqp": LOCAL, "stomp": LOCAL, "mqtt": []}
JMS_MODES = {"auto": [], "dups-ok": [], "client": ["all", "recover"], "individual": ["all", "last"], "transacted": LOCAL, "xa": XA}
# The acknowledgement modes of each protocol, and how a consumer of that mode can settle what it holds.
MODES: dict[str, dict[str, list[str]]] = {
    "core": JMS_MODES | {"pre": []},
    "openwire": JMS_MODES,
    "amqp": {"auto": [], "pre": [], "client": ["all", "last", "release", "fail", "reject", "elsewhere"], "transacted": LOCAL},
    "stomp": {"auto": [], "client": ["all", "last"], "individual": ["all", "all", "last", "last", "fail"]},
    "mqtt": {"pre": [], "auto": [], "client": ["all"], "exactly-once": ["all"]},
}
