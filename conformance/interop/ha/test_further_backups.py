# SPDX-License-Identifier: Apache-2.0
"""A shared store with several backups: who is announced, who takes over, and that a Core client follows."""

import struct
from contextlib import ExitStack, closing
from pathlib import Path

import pytest

from differential.jvm import java_class
from support.broker import ACTIVE, PASSWORD, USER, Broker, free_offsets, wait_until
from support.raw_core import CREATE_SESSION_RESPONSE, VERSION, RawCore
from support.replicated_pair import end, log_end, use_program, wait_for_log
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

WAITS, ANNOUNCED, FAILS_BACK = "AMQ221032", "AMQ221031", "AMQ221008"
SUBSCRIBE_TOPOLOGY, TOPOLOGY = 113, 122
SECONDS = 60


@pytest.fixture
def create(hind, tmp_path):
    """A function that creates a primary and its backups on one store, and starts none."""
    with ExitStack() as stack:

        def brokers(count, *more):
            offsets, made = free_offsets(count), []
            for offset in offsets:
                others = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in offsets if other != offset)
                flags = ["--shared-store", "--failover-on-shutdown", "--no-autotune", "--data", str(tmp_path), "--static-cluster", others,
                         "--cluster-user", "set", "--cluster-password", "secret", *more, *(["--backup"] if made else [])]
                made.append(broker := Broker(hind, flags, offset=offset))
                stack.callback(broker.__exit__, None, None, None)
                stack.callback(broker.print_log)
                broker.create()
            return made

        yield brokers


def start(broker, line):
    wait_for_log(broker, broker.launch(), line)


def named(active, brokers):
    """The brokers whose ports are in the topology that a Core client gets after its login."""
    with RawCore(active.port("core")) as client:
        client.ask_for_session("topology", USER, PASSWORD)
        client.read(CREATE_SESSION_RESPONSE)
        client.write(SUBSCRIBE_TOPOLOGY, struct.pack(">?i", False, VERSION), channel=0)
        body = client.read(TOPOLOGY)
    return {it for it in brokers if str(it.port("core")).encode("utf-16-be") in body}


def await_backup(active, backup, brokers):
    expected = {active, backup} - {None}
    wait_until(lambda: named(active, brokers) == expected, SECONDS, "the announced backup", pause=0.05)


def put(broker, body):
    with Client(broker.port("stomp")) as client:
        client.send("q", body, persistent="true")


def assert_holds(broker, bodies):
    with Client(broker.port("stomp")) as client:
        client.subscribe("q")
        assert client.bodies(len(bodies)) == bodies


def fail_over(active, successor, kill):
    mark = log_end(successor)
    end(active, kill)
    wait_for_log(successor, mark, ACTIVE)


def test_backups_take_over_in_the_announced_order_and_only_the_primary_gets_a_failback(create):
    everyone = a, b, c, d = create(4)
    for broker, line in zip(everyone, [ACTIVE, ANNOUNCED, WAITS, WAITS], strict=True):
        start(broker, line)
    await_backup(a, b, everyone)
    assert ANNOUNCED not in c.log_text() + d.log_text()
    put(a, "a")

    fail_over(a, b, kill=True)
    assert named(b, everyone) == {b, c}
    wait_for_log(c, 0, WAITS, ANNOUNCED)
    put(b, "b")
    c.kill9()
    await_backup(b, d, everyone)
    wait_for_log(d, 0, WAITS, ANNOUNCED)
    assert FAILS_BACK not in b.log_text()

    fail_over(b, d, kill=False)
    await_backup(d, None, everyone)
    put(d, "d")
    start(b, ANNOUNCED)
    await_backup(d, b, everyone)

    a.start()
    wait_for_log(d, 0, FAILS_BACK, WAITS)
    await_backup(a, b, everyone)
    assert_holds(a, ["a", "b", "d"])


@pytest.mark.parametrize("kill", [False, True], ids=["stop", "kill"])
@pytest.mark.parametrize("first", [0, 1, 2], ids=["primary", "backup", "further"])
def test_a_core_client_follows_two_failovers_whichever_broker_it_tries_first(create, artemis, first, kill):
    # This client's policy never leaves its first address, so that one must not refuse it.
    everyone = a, b, c = create(3, *(["--while-passive", "redirect"] if first else []))
    start(a, ACTIVE)
    start(b, ANNOUNCED)
    if first == 2:
        start(c, WAITS)
    urls = ",".join(f"tcp://127.0.0.1:{it.port('core')}" for it in sorted(everyone, key=lambda it: it is not everyone[first]))
    policy = "org.apache.activemq.artemis.api.core.client.loadbalance.FirstElementConnectionLoadBalancingPolicy"
    options = "ha=true&retryInterval=100&reconnectAttempts=-1"
    factory = java_class(artemis.parents[1] / "lib", "org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory")(
        f"({urls})?{options}&connectionLoadBalancingPolicyClassName={policy}")
    with closing(factory), closing(factory.createConnection(USER, PASSWORD)) as connection:
        session = connection.createSession(False, 1)
        producer = session.createProducer(session.createQueue("q"))
        link = connection.getSessionFactory()

        def await_route(active, backup):
            def is_known():
                both = [link.getConnectorConfiguration(), link.getBackupConnector()]
                ports = [int(str(it.getParams().get("port"))) for it in both if it]
                return ports[0] == active.port("core") and (not backup or ports[1:] == [backup.port("core")])
            wait_until(is_known, SECONDS, "the client's connectors", pause=0.05)

        if first == 0:
            # The active broker notices a new backup a moment after that backup has logged its announcement.
            await_route(a, b)
        producer.send(session.createTextMessage("a"))
        fail_over(a, b, kill)
        if first != 2:
            start(c, ANNOUNCED)
        await_route(b, c)
        producer.send(session.createTextMessage("b"))
        fail_over(b, c, kill)
        await_route(c, None)
        producer.send(session.createTextMessage("c"))
    assert_holds(c, ["a", "b", "c"])


@pytest.mark.given("--previous-hind")
@pytest.mark.parametrize("older", [0, 1, 2], ids=["primary", "backup", "further"])
def test_a_broker_of_an_earlier_release_takes_its_turn(create, request, older):
    everyone = a, b, c = create(3)
    use_program(everyone[older], Path(request.config.getoption("--previous-hind")).resolve())
    for broker, line in zip(everyone, [ACTIVE, ANNOUNCED, WAITS], strict=True):
        start(broker, line)
    await_backup(a, b, everyone)
    put(a, "a")
    fail_over(a, b, kill=True)
    put(b, "b")
    fail_over(b, c, kill=True)
    put(c, "c")
    a.start()
    await_backup(a, c, everyone)
    assert_holds(a, ["a", "b", "c"])
