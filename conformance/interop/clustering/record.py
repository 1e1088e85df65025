# SPDX-License-Identifier: Apache-2.0
"""Records the traffic between two Artemis brokers that form a cluster and have a Core bridge.

    PYTHONPATH=conformance/interop python3 -m clustering.record ARTEMIS FOLDER

Each broker's connector is a recording proxy on loopback. The result has one file for each connection, in the format of
protocols/core/tests/data/recorded/, and `timeline.txt` with all frames and steps in the order in which they happened.
"""

import argparse
import contextlib
import os
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from proton import Message as AmqpMessage
from proton.utils import BlockingConnection

from differential.jvm import factory
from support.broker import PASSWORD, USER, Broker, acceptor_parameters, address_setting, changes, wait_until
from support.paho import Mqtt
from support.stomp_py import Client as Stomp

HANDSHAKE = b"ARTEMIS"
LARGE = 2000
QUEUES = ["core", "amqp", "stomp", "moved", "grouped", "left", "bridge.in", "bridge.out"]
QUIET_SECONDS = 1.0


class Timeline:
    """The frames of all connections, and the steps between them."""

    def __init__(self) -> None:
        self.lines: list[tuple[str, str]] = []
        self.last = time.monotonic()

    def add(self, connection: str, line: str) -> None:
        self.lines.append((connection, line))
        self.last = time.monotonic()

    def step(self, title: str) -> None:
        """Begins a step once the brokers have finished with the previous one."""
        wait_until(lambda: time.monotonic() - self.last > QUIET_SECONDS, 60, "silence", pause=0.1)
        print(title, flush=True)
        self.add("#", title)

    def save(self, folder: Path) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "timeline.txt").write_text("".join(f"{name} {line}\n" for name, line in self.lines), encoding="ascii")
        for connection in {name for name, _ in self.lines} - {"#"}:
            frames = "".join(f"{line}\n" for name, line in self.lines if name == connection)
            title = f"# {connection}: client version 136, broker Apache Artemis 2.44.0\n"
            (folder / f"{connection}.frames").write_text(title + frames, encoding="ascii")


class Proxy:
    """Passes connections on to one broker, and records their frames."""

    def __init__(self, name: str, port: int, timeline: Timeline) -> None:
        self.name, self.target, self.timeline = name, port, timeline
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        count = 0
        while True:
            client, _ = self.listener.accept()
            try:
                server = socket.create_connection(("127.0.0.1", self.target))
            except OSError:
                client.close()
                continue
            count += 1
            for source, sink, direction in ((client, server, ">"), (server, client, "<")):
                threading.Thread(target=self.copy, args=(f"{self.name}_{count:02}", source, sink, direction), daemon=True).start()

    def copy(self, connection: str, source: socket.socket, sink: socket.socket, direction: str) -> None:
        reader = source.makefile("rb")
        with contextlib.suppress(OSError):
            while len(start := reader.read(4)) == 4:
                frame = start + reader.read(len(HANDSHAKE) - 4 if HANDSHAKE.startswith(start) else int.from_bytes(start, "big"))
                self.timeline.add(connection, f"{direction} {frame.hex()}")
                sink.sendall(frame)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)


def member(own: Proxy, other: Proxy, more: str) -> Callable[[str], str]:
    """The change of broker.xml that makes a broker a member of the cluster."""
    cluster = f"""
        <connectors><connector name="own">tcp://127.0.0.1:{own.port}</connector>
          <connector name="other">tcp://127.0.0.1:{other.port}</connector></connectors>
        <cluster-user>cluster</cluster-user><cluster-password>secret</cluster-password>
        <cluster-connections><cluster-connection name="c"><connector-ref>own</connector-ref>
          <min-large-message-size>{LARGE}</min-large-message-size><message-load-balancing>ON_DEMAND</message-load-balancing>
          <max-hops>1</max-hops><static-connectors><connector-ref>other</connector-ref></static-connectors>
        </cluster-connection></cluster-connections>{more}<acceptors>"""
    queues = "".join(f'<address name="{name}"><anycast><queue name="{name}"/></anycast></address>' for name in QUEUES)
    change: Callable[[str], str] = changes(
        lambda xml: xml.replace("<acceptors>", cluster, 1).replace("<addresses>", f"<addresses>{queues}", 1),
        address_setting("moved", redistribution_delay=0),
        acceptor_parameters("amqp", amqpMinLargeMessageSize=LARGE),
        lambda xml: xml.replace("amqpMinLargeMessageSize=102400;", ""))
    return change


BRIDGE = f"""<bridges><bridge name="b"><queue-name>bridge.in</queue-name><forwarding-address>bridge.out</forwarding-address>
    <min-large-message-size>{LARGE}</min-large-message-size><user>{USER}</user><password>{PASSWORD}</password>
    <static-connectors><connector-ref>other</connector-ref></static-connectors></bridge></bridges>"""
SCALE_DOWN = """<ha-policy><primary-only><scale-down><connectors><connector-ref>other</connector-ref></connectors></scale-down>
    </primary-only></ha-policy>"""


def grouping(kind: str) -> str:
    return f'<grouping-handler name="g"><type>{kind}</type><address>grouped</address><timeout>5000</timeout></grouping-handler>'


class Jms:
    """A session of Artemis's JMS client."""

    def __init__(self, jars: Path, broker: Broker) -> None:
        url = f"tcp://127.0.0.1:{broker.port('core')}?useTopologyForLoadBalancing=false&minLargeMessageSize={LARGE}"
        self.connection = factory(jars, url).createConnection(USER, PASSWORD)
        self.connection.setClientID(f"jms{broker.offset}")
        self.connection.start()
        self.session = self.connection.createSession(False, 1)

    def consumer(self, queue: str, selector: str | None = None) -> Any:
        return self.session.createConsumer(self.session.createQueue(queue), selector)

    def send(self, queue: str, text: str, **properties: str) -> None:
        message = self.session.createTextMessage(text)
        for name, value in properties.items():
            message.setStringProperty(name, value)
        self.session.createProducer(self.session.createQueue(queue)).send(message)


def receive(consumer: Any, count: int = 1) -> None:
    for _ in range(count):
        assert consumer.receive(10_000) is not None, "a message has not arrived"


def send_amqp(broker: Broker, address: str, body: Any) -> None:
    connection = BlockingConnection(f"amqp://127.0.0.1:{broker.port('amqp')}", user=USER, password=PASSWORD, allow_insecure_mechs=True)
    message = AmqpMessage(id="amqp-1", address=address, durable=True, priority=6, subject="subject", body=body,
                          properties={"colour": "red"}, annotations={"x-opt-note": "note"})
    connection.create_sender(address).send(message)
    connection.close()


def forward(a: Broker, b: Broker, on_a: Jms, on_b: Jms, timeline: Timeline) -> None:
    timeline.step("consumers on b: core (with a selector), amqp, stomp, bridge.out, a durable subscription with a selector")
    core, amqp, stomp = on_b.consumer("core", "colour = 'red'"), on_b.consumer("amqp"), on_b.consumer("stomp")
    bridged = on_b.consumer("bridge.out")
    subscription = on_b.session.createDurableSubscriber(on_b.session.createTopic("news"), "daily", "colour = 'red'", False)
    timeline.step("Core message")
    on_a.send("core", "hello", colour="red")
    receive(core)
    timeline.step("large Core message")
    on_a.send("core", "x" * 1100, colour="red")
    receive(core)
    timeline.step("Core message to a topic")
    news = on_a.session.createTextMessage("news")
    news.setStringProperty("colour", "red")
    on_a.session.createProducer(on_a.session.createTopic("news")).send(news)
    receive(subscription)
    for address, consumer in (("amqp", amqp), ("bridge.in", bridged)):
        for title, body in (("AMQP message", "hello"), ("large AMQP message", "y" * 2200)):
            timeline.step(f"{title} to {address}")
            send_amqp(a, address, body)
            receive(consumer)
    timeline.step("Core message to bridge.in")
    on_a.send("bridge.in", "hello", _AMQ_DUPL_ID="own-id")
    receive(bridged)
    timeline.step("STOMP message")
    with Stomp(a.port("stomp")) as client:
        client.send("stomp", "hello", persistent="true")
    receive(stomp)
    timeline.step("MQTT subscriber on b, with a wildcard")
    with Mqtt(b.port("mqtt"), "subscriber") as subscriber:
        subscriber.subscribe("sensors/#")
        timeline.step("MQTT message")
        with Mqtt(a.port("mqtt"), "publisher") as publisher:
            publisher.publish("sensors/one", b"21", retain=True, ContentType="text/plain", ResponseTopic="replies/one",
                              CorrelationData=b"id", UserProperty=[("unit", "C")], MessageExpiryInterval=600)
        subscriber.message()
        timeline.step("the MQTT subscriber leaves")


def redistribute(on_a: Jms, on_b: Jms, timeline: Timeline) -> None:
    timeline.step("a message waits on a")
    on_a.send("moved", "waiting")
    timeline.step("redistribution: a consumer on b")
    consumer = on_b.consumer("moved")
    receive(consumer)
    timeline.step("the consumer closes")
    consumer.close()
    timeline.step("a consumer of grouped on a")
    grouped = on_a.consumer("grouped")
    timeline.step("grouping proposal from b")
    on_b.send("grouped", "first", JMSXGroupID="group-1")
    receive(grouped)


def record(artemis: Path, timeline: Timeline) -> None:
    flags = ["--no-web", "--no-autotune", "--no-fsync", "--nio", "--java-memory", "512M"]
    a, b = (Broker(artemis / "bin" / "artemis", flags, start_seconds=300, anonymous=False) for _ in range(2))
    to_a, to_b = Proxy("to_a", a.port("core"), timeline), Proxy("to_b", b.port("core"), timeline)
    a.configure = member(to_a, to_b, BRIDGE + grouping("LOCAL"))
    b.configure = member(to_b, to_a, SCALE_DOWN + grouping("REMOTE"))
    timeline.step("joining")
    with a, b:
        wait_until(lambda: a.log_text().count("AMQ221027") == 2 and "AMQ221027" in b.log_text(), 120, "the bridges", pause=0.2)
        on_a, on_b = Jms(artemis / "lib", a), Jms(artemis / "lib", b)
        forward(a, b, on_a, on_b, timeline)
        redistribute(on_a, on_b, timeline)
        timeline.step("messages wait on b")
        on_b.send("left", "behind")
        send_amqp(b, "left", "behind")
        on_a.connection.close()
        on_b.connection.close()
        timeline.step("b scales down")
        b.stop(120)
        timeline.step("b joins again")
        b.start()
        wait_until(lambda: "AMQ221027" in b.log_text(b.log_start), 120, "the bridge", pause=0.2)
        timeline.step("a stops")
        a.stop(120)
        timeline.step("end")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("artemis", type=Path, help="the folder of the Artemis distribution")
    parser.add_argument("folder", type=Path, help="where the recordings go")
    options = parser.parse_args()
    os.environ["JAVA_ARGS_APPEND"] = "-XX:TieredStopAtLevel=1"
    timeline = Timeline()
    try:
        record(options.artemis, timeline)
    finally:
        timeline.save(options.folder)


if __name__ == "__main__":
    main()
