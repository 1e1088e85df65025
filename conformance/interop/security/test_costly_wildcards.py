# SPDX-License-Identifier: Apache-2.0
"""No wildcard pattern occupies the broker for long, even with the longest name. SECURITY.md names the advisory."""

import pytest

from support.broker import PASSWORD, USER
from support.raw_core import EXCEPTION, XaSession, simple_string
from support.stomp_py import Client, Refused

pytestmark = pytest.mark.hind_only

BINDING_QUERY = 49
NAME = "a." * 30_000 + "b"
COSTLY = ["#." * 65 + "b", "#.a." * 15_000 + "b", "#." + "a." * 15_000 + "b", "#." + "a" * 4_097]


def test_a_pattern_beyond_the_limit_is_refused_and_one_at_the_limit_matches(broker):
    for pattern in COSTLY:
        with Client(broker.port("stomp")) as client, pytest.raises(Refused, match="more than 64 words"):
            client.subscribe(pattern, routing="MULTICAST")
    with Client(broker.port("stomp")) as client:
        client.subscribe("#." * 64 + "b", routing="MULTICAST")
        client.send(NAME, "matched", routing="MULTICAST")
        assert client.bodies(1) == ["matched"]


def test_a_query_does_not_match_a_pattern_beyond_the_limit(broker):
    with Client(broker.port("stomp")) as client:
        client.send(NAME, "creates a queue")
    with XaSession(broker.port("core"), USER, PASSWORD) as core:
        for pattern in ["#.b", *COSTLY]:
            core.write(BINDING_QUERY, simple_string(pattern))
            kind, answer = core.packet()
            has_queue = simple_string(NAME) in answer
            assert kind != EXCEPTION and has_queue == (pattern not in COSTLY)
