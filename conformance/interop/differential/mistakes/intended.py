# SPDX-License-Identifier: Apache-2.0
"""Where Hind's answer to a mistake is not Artemis's."""

from collections.abc import Callable
from typing import Any

from differential.part import Difference, Observed

SERVES_MORE = "Hind serves some mistakes that Artemis refuses"
REFUSES_AT_ONCE = "Hind refuses at once where Artemis"
NAMES = "A name or header that is not UTF-8 is read as ISO-8859-1"


def as_in(cell: str) -> Callable[[Observed], Any]:
    """Artemis's answer to another cell of the same protocol version."""
    return lambda it: it.recorded[f"{it.cell.split('/')[0]}/{cell}"][it.field]


def hi(**fields: str) -> list[dict[str, str]]:
    return [{"body": "hi", "priority": "4", "persistent": "false"} | fields]


MQTT = [
    Difference(SERVES_MORE, "mqtt3/connect/flags in the fixed header|mqtt3/connect/long client id|mqtt3/acknowledge/PUBACK with flags|"
               "mqtt3/ping/flags|mqtt3/publish/PUBREL with DUP", "answers", "CONNACK 0, served"),
    Difference(SERVES_MORE, "mqtt3/subscribe/DUP", "answers", as_in("none")),
    Difference("A QoS 2 publication is delivered before its PUBREL", "mqtt?/publish/PUBREL with*", "published", ["/tx"]),
    Difference(REFUSES_AT_ONCE, "mqtt4/connect/flags in the fixed header|mqtt?/connect/password flag without a password|"
               "mqtt4/connect/protocol in lower case", "answers", "closed"),
    Difference(REFUSES_AT_ONCE, "mqtt?/unsubscribe/with a QoS", "answers", "CONNACK 0, closed"),
    Difference(REFUSES_AT_ONCE, "mqtt3/connect/empty client id*", "answers", "CONNACK 2"),
    Difference(REFUSES_AT_ONCE, "mqtt3/connect/protocol of the other level", "answers", "CONNACK 1"),
    Difference("A will whose topic has a wildcard is refused", "mqtt?/connect/wildcard in the will topic", "answers", "closed"),
    Difference(NAMES, "mqtt?/publish/topic in ISO-8859-1", "published", ["/Küchex"]),
    Difference("A NUL at the end of an MQTT 3 name", "mqtt?/publish/topic with its NUL", "published", ["/tx"]),
]
SERVED = ("*/connect/space*|*/frame/CR LF|*/frame/*NUL|*/length/* not counted|*/length/characters counted|*/send/type in lower case|"
          "*/subscribe/empty selector|*/subscribe/type in lower case|*/subscribe/empty durable name|*/unsubscribe/by destination")
STOMP = [
    Difference(SERVES_MORE, SERVED, "answer", "served"),
    Difference(SERVES_MORE, "*/connect/space*|*/frame/CR LF|*/send/type in lower case|*/send/negative expiry", "delivered", hi()),
    Difference(SERVES_MORE, "*/frame/no blank line", "delivered", []),
    Difference(SERVES_MORE, "*/header/no colon", "delivered", hi(room="hall")),
    Difference(REFUSES_AT_ONCE, "*/connect/lower case|*/frame/space after the command|*/length/space|*/length/empty", "answer", "refused"),
    Difference("A second `CONNECT` frame is refused", "*/connect/twice", "answer", "refused"),
    Difference("A `SEND` with a priority outside of", "*/send/priority 12|*/send/negative priority|*/send/empty transaction", "answer", "refused"),
    Difference("A `content-length` that counts the NUL", "*/length/NUL counted", "answer", "refused"),
    Difference("A `content-length` that counts the NUL", "*/length/NUL counted", "delivered", []),
    Difference(NAMES, "*/header/ISO-8859-1", "delivered", hi(room="Küche")),
    Difference("A STOMP header without a name", "*/header/no name", "delivered", hi()),
    Difference("Hind keeps every character", "*/header/bare colon", "delivered", hi(room="12\\c30")),
    Difference("Hind keeps every character", "*/header/backslash at the end", "delivered", hi(room="hall\\\\")),
    Difference("Hind keeps every character", "*/length/characters counted", "delivered", hi(body="Küche")),
]
DIFFERENCES = MQTT + STOMP
