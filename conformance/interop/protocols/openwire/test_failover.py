# SPDX-License-Identifier: Apache-2.0
"""What the brokers of a pair tell OpenWire clients, and what they do with replayed sends. ha/ has the real client."""

import socket
from contextlib import ExitStack

from support.broker import acceptor_parameters, wait_until
from support.raw_openwire import CONNECTION_CONTROL, CONSUMER_INFO, RawOpenWire, accepted, wire_format_info
from support.replicated_pair import REDIRECT, ReplicatedPair


def uri(broker):
    return f"tcp://127.0.0.1:{broker.port('core')}"


def answer_of(broker):
    """All that a broker sends before it closes a new connection."""
    with socket.create_connection(("127.0.0.1", broker.port("core")), timeout=30) as connection, connection.makefile("rb") as answer:
        connection.sendall(wire_format_info())
        return answer.read()


def test_a_passive_broker_names_the_active_one_only_to_a_client_that_keeps_coming_back(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, flags=REDIRECT)
        assert answer_of(pair.backup) == b""
        answer = wait_until(lambda: answer_of(pair.backup), 30, "an answer", pause=0.2)
        assert f"{uri(pair.primary)},{uri(pair.backup)}".encode() in answer


def test_the_peer_is_announced_and_stores_a_replayed_send_once(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, acceptor_parameters("artemis", updateClusterClients="true"))
        before = stack.enter_context(RawOpenWire(pair.primary.port("core"))).open(failover=True)
        for _ in range(2):
            assert accepted(before.send("q", b"first", number=1))
        both = f"{uri(pair.primary)},{uri(pair.backup)}".encode()
        assert [both in frame for frame in before.unasked if frame[0] == CONNECTION_CONTROL] == [True]

        pair.fail_over(kill=True)
        after = stack.enter_context(RawOpenWire(pair.backup.port("core"), name=before.name)).open(failover=True)
        assert accepted(after.send("q", b"first", number=1))
        assert accepted(after.send("q", b"second", number=2))
        assert accepted(after.request(CONSUMER_INFO, after.subscription("q")))
        assert b"first" in after.dispatch()
        assert b"second" in after.dispatch()
