# SPDX-License-Identifier: Apache-2.0
"""The ends of a link are killed under load and upgraded, one at a time."""

import pytest

from sites.linked import PLAIN_INSTANCE, QUICK, Site, addresses, connected
from support.broker import DEFAULT_PORTS, PASSWORD, USER, Broker, changes, core_settings, free_offsets
from support.replicated_pair import use_program
from upgrade.journal import stated_level

pytestmark = [pytest.mark.given("--previous-hind"), pytest.mark.previous_level(4, or_later=True)]

OTHER = "<retry-interval>100</retry-interval>{}<static-connectors><connector-ref>other</connector-ref></static-connectors>"
LOGIN = f"<user>{USER}</user><password>{PASSWORD}</password>"
ORDERS = '<include address-match="#" queue-match="orders"/>'
CORE_BRIDGE = f'<bridges><bridge name="b"><queue-name>orders</queue-name>{OTHER.format(LOGIN)}</bridge></bridges>'
AMQP_BRIDGE = f'<bridge name="b"><bridge-to-queue name="p">{ORDERS}</bridge-to-queue>{QUICK}</bridge>'
ROUND = 600


def bridge(protocol, offset):
    port = DEFAULT_PORTS[protocol] + offset
    if protocol == "amqp":
        return connected(port, AMQP_BRIDGE)
    connector = core_settings(connectors=f'<connector name="other">tcp://127.0.0.1:{port}</connector>')
    return changes(connector, lambda xml: xml.replace("<acceptors>", f"{CORE_BRIDGE}<acceptors>", 1))


@pytest.mark.parametrize("protocol", ["core", "amqp"])
@pytest.mark.parametrize("first", ["source", "target"])
def test_a_bridge_repeats_nothing_and_raises_the_level_only_when_both_ends_support_it(stack, previous, hind, protocol, first):
    """An earlier program of level 4 would refuse to start in the second step if the level had risen in the first."""
    def start(offset, *more):
        return Site(stack.enter_context(Broker(previous, PLAIN_INSTANCE, offset=offset, configure=changes(addresses("orders"), *more))))

    here, there = free_offsets(2)
    target, source = start(there), start(here, bridge(protocol, there))
    one, other = (source, target) if first == "source" else (target, source)
    steps = [(one, hind), (one, previous), (one, hind), (other, hind), (one, hind)]
    for step, (site, program) in enumerate(steps):
        *bodies, last = map(str, range(step * ROUND, (step + 1) * ROUND))
        with source.client() as producer:
            for body in bodies:
                producer.connection.send("orders", body, headers={"persistent": "true", "destination-type": "ANYCAST"})
            producer.send("orders", last, routing="ANYCAST", persistent="true")
            site.broker.kill9()
        use_program(site.broker, program)
        site.broker.start()
        source.await_count("orders", 0)
    assert [stated_level(it.broker.instance / "data") for it in (source, target)] == [5, 5]
    count = target.count("orders")
    with target.consumer("orders") as consumer:
        assert sorted(map(int, consumer.bodies(count))) == list(range(len(steps) * ROUND))
