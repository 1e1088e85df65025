# SPDX-License-Identifier: Apache-2.0
"""Three nodes federate a topic from a second site. Each of `--rounds` kills one node, and then restarts all in turn.

`--set=volatile=1` adds a shared subscription whose members have no stored session; `--set=rate=N` is in messages a second.
"""

import itertools
import re
import subprocess
from contextlib import ExitStack

import pytest

from clustering.members import MEMBER, queues
from sites.federated_load import SECONDS, TOPIC, Load
from sites.linked import PLAIN_INSTANCE, Site, addresses, connected
from support.broker import DEFAULT_PORTS, PASSWORD, USER, Broker, address_setting, changes, free_offsets, wait_until
from upgrade.journal import format_level

pytestmark = [pytest.mark.hind_only, pytest.mark.timeout(3600)]
POLICY = 'name="p" max-hops="1"><include address-match="news.#"/>'
PREVIOUS = [pytest.mark.given("--previous-hind"), pytest.mark.previous_level(4, or_later=True), pytest.mark.step("previous release")]


def federation(protocol, upstream):
    if protocol == "amqp":
        return connected(upstream.port("amqp"), f"<federation><local-address-policy {POLICY}</local-address-policy></federation>")
    connector = f'<connectors><connector name="east">tcp://127.0.0.1:{upstream.port("core")}</connector>'
    inside = (f'<federations><federation name="f" user="{USER}" password="{PASSWORD}"><upstream name="u"><retry-interval>100</retry-interval>'
              '<static-connectors><connector-ref>east</connector-ref></static-connectors><policy ref="p"/></upstream>'
              f"<address-policy {POLICY}</address-policy></federation></federations>")
    return lambda xml: xml.replace("<connectors>", connector, 1).replace("<acceptors>", f"{inside}<acceptors>", 1)


def start_cluster(stack, programs, change):
    offsets, nodes = free_offsets(len(programs)), []
    for offset, program in zip(offsets, programs, strict=True):
        others = ",".join(f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + it}" for it in offsets if it != offset)
        flags = [*PLAIN_INSTANCE, *MEMBER, "--max-hops", "1", "--static-cluster", others]
        configure = changes(change, addresses(multicast=TOPIC), address_setting("news.#", redistribution_delay=0))
        nodes.append(stack.enter_context(Broker(program, flags, SECONDS, offset, configure)))
    await_mesh(nodes)
    return nodes


def await_mesh(nodes):
    def is_linked(node):
        name = re.search('<cluster-connection name="(.*?)"', (node.instance / "etc" / "broker.xml").read_text())[1]
        return len(Site(node).manage(f"clusterconnection.{name}", "getNodes") or ()) == len(nodes) - 1

    wait_until(lambda: all(map(is_linked, nodes)), SECONDS, "all cluster bridges", pause=0.2)


@pytest.mark.parametrize("protocol", ["amqp", "core"])
@pytest.mark.parametrize("third", ["hind", pytest.param("previous", marks=PREVIOUS)])
def test_each_subscription_gets_each_message_through_kills_and_rolling_restarts(hind, third, protocol, tmp_path, request, setting):
    check_kills_and_rolling_restarts(hind, third, protocol, tmp_path, request, setting)


def check_kills_and_rolling_restarts(hind, third, protocol, tmp_path, request, setting):
    rate, has_volatile = setting("rate", 100.0), setting("volatile", 0)
    other = request.config.getoption("--previous-hind") if third == "previous" else request.getfixturevalue(third)
    # From 0.5.0 on, a release must give the same guarantees as the program under test.
    is_mixed = third == "artemis" or format_level(str(other)) < 5
    with ExitStack() as stack:
        upstream = stack.enter_context(Broker(hind, PLAIN_INSTANCE, configure=addresses(multicast=TOPIC)))
        nodes = start_cluster(stack, [hind, hind, other], federation(protocol, upstream))
        # A client that connects while Artemis is starting can stay without its subscriptions.
        load = Load(tmp_path, resubscribes=third == "artemis")
        stack.callback(load.end)
        for index, node in enumerate(nodes):
            load.subscribe(f"plain{index}", f"plain{index}", TOPIC, node)
            load.subscribe(f"member{index}", "shared", f"$share/stored/{TOPIC}", node)
            if has_volatile and not is_mixed:
                load.subscribe(f"guest{index}", "volatile", f"$share/volatile/{TOPIC}", node, is_durable=False)
        load.subscribe("wildcard", "wildcard", "news.#", nodes[1])
        # Artemis moves no session, and a release before 0.5.0 leaves a gap in the links of one that moves.
        moving = {} if is_mixed else {"moving": TOPIC, "moving-wildcard": "news.+"}
        for client, topic in moving.items():
            load.subscribe(client, client, topic, nodes[0])
        load.publish(upstream, rate)

        def interrupt(node, end):
            load.note_end_of(node)
            end(node)
            load.await_flow(*(f"plain{index}" for index, it in enumerate(nodes) if it is not node))
            node.start()
            await_mesh(nodes)
            load.await_flow()
            load.await_all()

        for number, victim in zip(range(request.config.getoption("--rounds")), itertools.cycle(nodes), strict=False):
            interrupt(victim, Broker.kill9)
            for index, node in enumerate(nodes):
                load.places.update(dict.fromkeys(moving, nodes[(number + index + 1) % len(nodes)]))
                load.await_flow()
                interrupt(node, Broker.stop)
        load.await_flow()
        doubled = load.ledger.doubled()
        print(f"{load.ledger.acknowledged()} messages for {len(load.subscriptions)} subscriptions: 0 lost, "
              f"{load.ledger.twice() - len(doubled)} redelivered after a cut, {len(doubled)} doubled")
        assert is_mixed or not doubled, list(doubled.items())[:20]


@pytest.mark.parametrize("protocol", [pytest.param(it, marks=PREVIOUS) for it in ["amqp", "core"]])
def test_the_backlog_that_the_previous_release_has_collected_arrives_once_after_an_upgrade(hind, protocol, request):
    previous = request.config.getoption("--previous-hind")
    with ExitStack() as stack:
        upstream = Site(stack.enter_context(Broker(previous, PLAIN_INSTANCE, configure=addresses(multicast="news.old"))))
        nodes = start_cluster(stack, [previous] * 2, changes(federation(protocol, upstream.broker), queues("news.old", "multicast", "shared")))
        collecting = upstream.await_queues("news.old", 2 if protocol == "amqp" else 1)
        for node in nodes:
            node.stop()
        upstream.send("news.old", *map(str, range(50)), routing="MULTICAST")
        upstream.broker.stop()
        for broker in [upstream.broker, *nodes]:
            subprocess.run([hind, "upgrade", broker.instance], check=True, capture_output=True, timeout=SECONDS)
            broker.start()
        for queue in collecting:
            upstream.await_count(queue, 0)
        assert sum(Site(it).count("shared") for it in nodes) == 50
