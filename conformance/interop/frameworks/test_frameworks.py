# SPDX-License-Identifier: Apache-2.0
"""Applications of Spring Boot and Quarkus through `kill -9` of a pair's active broker, and the example of Spring Boot."""

import shutil
from contextlib import ExitStack, closing

import pytest

from frameworks.shop import SECONDS, Shop, build
from support.broker import DEFAULT_PORTS, PASSWORD, USER, acceptor_parameters, changes, free_offset, wait_until
from support.manual import Terminal, blocks, examples, filled
from support.paths import REPOSITORY
from support.replicated_pair import ReplicatedPair
from support.servers import Server, free_port
from support.stomp_py import Client

pytestmark = [pytest.mark.hind_only, pytest.mark.given("--long"), pytest.mark.needs("mvn", "java")]


@pytest.fixture
def pair(hind):
    configure = changes(acceptor_parameters("stomp", multicastPrefix="/topic/"), acceptor_parameters("amqp", whilePassive="closed"))
    with ExitStack() as stack:
        yield ReplicatedPair(stack, hind, configure, ["--queues", "orders,invoices,shipments"], anonymous=False)


@pytest.fixture
def balancer(pair, tmp_path):
    """HAProxy's port for the pair's AMQP acceptors, with the manual's defaults. Quarkus's connector takes only one address."""
    port, settings = free_port(), tmp_path / "haproxy.cfg"
    defaults = blocks("docs/guides/load-balancer.md", "## With a TCP check", "haproxy")[0].split("listen ")[0]
    servers = "".join(f"server {it.offset} 127.0.0.1:{it.port('amqp')}\n" for it in (pair.primary, pair.backup))
    settings.write_text(f"{defaults}listen hind\nbind 127.0.0.1:{port}\n{servers}")
    with Server(tmp_path / "haproxy.log", ["haproxy", "-db", "-f", settings]):
        yield port


def check_relay(shop, broker):
    """A browser and a client of the broker each get what the other sends."""

    def connect():
        # The relay fails a session whose turn is the broker that is not active. Its ERROR can be lost in the close.
        client = Client(shop.port, websocket=True, wait=False)

        def is_refused():
            return client.inbox.disconnected or not client.inbox.errors.empty()
        wait_until(lambda: client.connection.is_connected() or is_refused(), SECONDS, "the relay's answer")
        return client.drop() if is_refused() else client

    with wait_until(connect, SECONDS, "a session of the relay", pause=0.5) as browser, Client(broker.port("stomp")) as direct:
        for sender, receiver, topic in (browser, direct, "/topic/up"), (direct, browser, "/topic/down"):
            receiver.subscribe(topic, ack="auto", routing="MULTICAST")
            sender.send(topic, "news", routing="MULTICAST")
            assert receiver.bodies(1) == ["news"]


def test_spring_boot_processes_each_acknowledged_order_once(pair, tmp_path):
    brokers = pair.primary, pair.backup
    urls = ",".join(f"tcp://127.0.0.1:{it.port('core')}" for it in brokers)
    properties = {"spring.artemis.broker-url": f"({urls})?ha=true&reconnectAttempts=-1", "spring.artemis.user": USER,
                  "spring.artemis.password": PASSWORD, "relay.ports": ",".join(str(it.port("stomp")) for it in brokers)}
    with Shop(build("spring", tmp_path) / "shop-1.jar", "server.port", properties) as shop:
        assert shop.post("/quotes/tea") == "price of tea"
        check_relay(shop, pair.primary)
        with shop.ordering():
            pair.fail_over(kill=True)
        assert shop.post("/quotes/rice") == "price of rice"
        check_relay(shop, pair.backup)
        for queue in "shipments", "invoices":
            assert sorted(shop.results(pair.backup, queue)) == sorted(shop.acknowledged)
        assert "Planned rollback" in shop.log.read_text()


@pytest.mark.needs("haproxy")
def test_quarkus_processes_each_acknowledged_order(pair, balancer, tmp_path):
    properties = {"amqp-port": balancer, "amqp-username": USER, "amqp-password": PASSWORD}
    with Shop(build("quarkus", tmp_path) / "quarkus-app" / "quarkus-run.jar", "quarkus.http.port", properties) as shop:
        with shop.ordering():
            pair.fail_over(kill=True)
        assert set(shop.results(pair.backup, "invoices")) == set(shop.acknowledged)


def test_the_example_of_spring_boot_receives_its_message(hind, tmp_path):
    offset = free_offset()
    shutil.copytree(REPOSITORY / "examples" / "spring-boot", tmp_path, dirs_exist_ok=True, ignore=shutil.ignore_patterns("target"))
    script = examples("examples/spring-boot/README.md", "# Spring Boot")
    with closing(Terminal(hind, tmp_path, seconds=500)) as terminal:
        terminal.environment["SPRING_ARTEMIS_BROKERURL"] = f"tcp://localhost:{DEFAULT_PORTS['core'] + offset}"
        terminal.start(filled(script, {"--silent": f"--silent --host 127.0.0.1 --port-offset {offset}"}), "Received: first order")
