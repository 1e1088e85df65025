# SPDX-License-Identifier: Apache-2.0
"""Hind and Artemis in one pool: each checks the other, and both choose the same target for a key."""

import json
from contextlib import ExitStack

import pytest

from routers.routing import (
    BY_CLIENT_ID,
    FOLLOWING,
    LOCAL,
    acceptors,
    ask,
    await_target,
    connack,
    connectors,
    mbean,
    node_id,
    pool,
    reference,
    routers,
    static,
    target,
)
from support.broker import acceptor_parameters, changes, core_settings, free_offset, free_offsets
from support.jolokia import Managed, execute, read

pytestmark = [pytest.mark.hind_only, pytest.mark.needs("java", "mvn")]

KEYS = [*(f"{number * 7919}-key" for number in range(20)), "NULL", "", "größe", "𝄞"]
AT_ONCE = "<quorum-timeout>0</quorum-timeout>"
# In the order that Artemis's schema demands.
BOTH = "<quorum-size>2</quorum-size>" + AT_ONCE + LOCAL
ROUTERS = routers(
    listed=BY_CLIENT_ID + pool("CONSISTENT_HASH", BOTH, static("other")),
    discovered=pool("CONSISTENT_HASH", BOTH, '<discovery-group-ref discovery-group-name="all"/>'),
    other=pool("LEAST_CONNECTIONS", AT_ONCE, static("other")),
    modulo='<local-target-filter>0|3</local-target-filter>'
           '<policy name="CONSISTENT_HASH_MODULO"><property key="MODULO" value="5"/></policy>')


class Member(Managed):
    routed: int  # the port of the router `other`


@pytest.fixture(scope="module")
def pair(hind, artemis):
    places = free_offsets(2)
    udp = f"<local-bind-address>127.0.0.1</local-bind-address><group-address>231.7.7.7</group-address><group-port>{61616 + places[0]}</group-port>"
    groups = core_settings(
        broadcast_groups=f'<broadcast-group name="announced">{udp}<broadcast-period>200</broadcast-period><connector-ref>own</connector-ref></broadcast-group>',
        discovery_groups=f'<discovery-group name="all">{udp}</discovery-group>')
    with ExitStack() as stack:
        members = []
        for program, own, other in [(hind, *places), (artemis, *places[::-1])]:
            routed = 61616 + free_offset()
            member = stack.enter_context(Member(program, offset=own, configure=changes(
                connectors(own=61616 + own, other=61616 + other), groups, ROUTERS, acceptor_parameters("artemis", router="listed"),
                acceptors({"other": routed}))))
            stack.callback(member.print_log, 30)
            member.routed = routed
            members.append(member)
        await_each_other(*members)
        yield members


def await_each_other(one, other):
    for own, peer in [(one, other), (other, one)]:
        await_target(own, "other", "k", node_id(peer))
        # A node's own id hashes to that node.
        for router in ["listed", "discovered"]:
            await_target(own, router, node_id(peer), node_id(peer))


@pytest.mark.parametrize("router", ["listed", "discovered"])
def test_both_choose_the_same_target_for_each_key(pair, router):
    keys = KEYS + [node_id(it) for it in pair]
    ours, theirs = ([target(it, router, key) for key in keys] for it in pair)
    assert ours == theirs and set(ours) == set(keys[-2:])


def test_both_keep_the_same_keys_by_modulo(pair):
    ours, theirs = ([target(it, "modulo", key) is not None for key in KEYS] for it in pair)
    assert ours == theirs and set(ours) == {False, True}


def test_management_describes_a_target_alike(pair):
    def answers(own, other):
        found = [ask(own, read(mbean("modulo")))["value"]]
        for key in [node_id(own), node_id(other)]:
            found.append(ask(own, execute(mbean("listed"), "getTarget", key))["value"])
            found.append(json.loads(ask(own, execute(mbean("listed"), "getTargetAsJSON", key))["value"]))
        text = json.dumps(found).replace(node_id(own), "own").replace(node_id(other), "other")
        return json.loads(text.replace(str(other.port("core")), "port"))

    assert answers(*pair) == answers(*pair[::-1])


@pytest.mark.parametrize("protocol", FOLLOWING)
def test_a_client_ends_on_the_broker_of_its_key_wherever_it_begins(pair, jms, protocol):
    for first, second in [pair, pair[::-1]]:
        assert jms.served_by(protocol, first.port("core"), node_id(second), pair) == [second]


def test_an_mqtt_client_is_referred_to_the_other_broker(pair):
    for first, second in [pair, pair[::-1]]:
        assert connack(first.routed, "mqtt") == reference(second)
        assert connack(second.port("core"), node_id(second)) == (0, None)


def test_artemis_drops_a_stopped_hind_and_takes_it_back(pair):
    """Artemis 2.44 never takes back a member that was killed, not even another Artemis."""
    ours, theirs = pair
    ours.stop()
    await_target(theirs, "other", "k", None)
    ours.start()
    await_each_other(ours, theirs)
