# SPDX-License-Identifier: Apache-2.0
"""Brokers with connection routers, and clients that report where they were sent."""

import json
import queue
import select
import subprocess
import uuid
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from support.broker import PASSWORD, USER, Broker, Change, changes, core_settings, wait_until
from support.jolokia import BASE, BROKER, execute, read
from support.jolokia import queue as queue_mbean
from support.maven import JAVA, class_path
from support.paho import Mqtt

SECONDS = 60
LOGIN = f"<username>{USER}</username><password>{PASSWORD}</password>"
LOCAL = "<local-target-enabled>true</local-target-enabled>"
BY_CLIENT_ID = "<key-type>CLIENT_ID</key-type>"
# URLs with which the clients follow a redirect.
FOLLOWING = {
    "core": "tcp://127.0.0.1:{}?ha=true&reconnectAttempts=30&retryInterval=50",
    "amqp": "failover:(amqp://127.0.0.1:{})?failover.maxReconnectAttempts=5",
    "openwire": "failover:(tcp://127.0.0.1:{})?maxReconnectAttempts=5",
}
USE_ANOTHER_SERVER, SERVER_UNAVAILABLE = 0x9C, 0x88


def static(*names: str) -> str:
    return "<static-connectors>" + "".join(f"<connector-ref>{it}</connector-ref>" for it in names) + "</static-connectors>"


def pool(policy: str, *inside: str, login: str = LOGIN) -> str:
    return f'<policy name="{policy}"/><pool>{login}<check-period>200</check-period>{"".join(inside)}</pool>'


def routers(**by_name: str) -> Change:
    return core_settings(connection_routers="".join(f'<connection-router name="{name}">{it}</connection-router>' for name, it in by_name.items()))


def connectors(**by_name: object) -> Change:
    """A change of broker.xml. Each value is a port, with the parameters that follow it."""
    listed = "".join(f'<connector name="{name}">tcp://127.0.0.1:{port}</connector>' for name, port in by_name.items())
    return lambda xml: xml.replace("<connectors>", f"<connectors>{listed}") if "<connectors>" in xml else core_settings(connectors=listed)(xml)


def acceptors(ports: Mapping[str, int], parameters: str = "") -> Change:
    """A change of broker.xml: for each router, an acceptor of all protocols."""
    def acceptor(name: str) -> Change:
        added = f'<acceptor name="routed-{name}">tcp://127.0.0.1:{ports[name]}?router={name}{parameters}</acceptor>'
        return lambda xml: xml.replace("<acceptors>", f"<acceptors>{added}", 1)
    return changes(*map(acceptor, ports))


def mbean(router: str) -> str:
    return f'{BROKER},component=connection-routers,name="{router}"'


def ask(broker: Broker, request: object) -> Any:
    return broker.http(BASE, request).json()


def node_id(broker: Broker) -> str:
    return str(ask(broker, read(BROKER, "NodeID"))["value"])


def target(broker: Broker, router: str, key: str) -> str | None:
    """The node id that `getTargetAsJSON` gives."""
    answer = ask(broker, execute(mbean(router), "getTargetAsJSON", key))
    assert answer["status"] == 200, answer
    return answer["value"] and str(json.loads(answer["value"])["nodeID"])


def await_target(broker: Broker, router: str, key: str, node: str | None) -> None:
    wait_until(lambda: target(broker, router, key) == node, SECONDS, f"the target {node} of {router}", pause=0.05)


def connack(port: int, client: str, **options: Any) -> tuple[int, str | None]:
    """The reason code and the Server Reference that an MQTT client gets."""
    answers: queue.Queue[tuple[int, str | None]] = queue.Queue()

    def listen(paho: Any) -> None:
        paho.on_connect = lambda _c, _u, _f, reason, given: answers.put((reason.value, getattr(given, "ServerReference", None)))

    mqtt = Mqtt(port, client, listen=listen, **options)
    try:
        return answers.get(timeout=SECONDS)
    finally:
        mqtt.client.disconnect()
        mqtt.client.loop_stop()


def reference(broker: Broker) -> tuple[int, str]:
    """The `connack` of a redirect to this broker."""
    return USE_ANOTHER_SERVER, f"127.0.0.1:{broker.port('core')}"


class JmsClients:
    """Artemis's, Qpid's and ActiveMQ Classic's JMS clients in one JVM."""

    def __init__(self) -> None:
        classes = class_path("routers", "matrix", [Path(__file__).with_name("Routed.java")])
        command = [*JAVA, "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", classes, "Routed"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()

    def attempt(self, protocol: str, url: str, client: str, name: str = "refused") -> str:
        """`done` after two messages to the queue `name`, or `failed: …`."""
        assert self.process.stdin and self.process.stdout
        print(protocol, url, client, name, file=self.process.stdin, flush=True)
        if not select.select([self.process.stdout], [], [], SECONDS)[0]:
            # Its late answer would be taken for that of the next attempt.
            self.process.kill()
            raise AssertionError("the client hangs")
        return str(self.process.stdout.readline().strip())

    def served_by(self, protocol: str, port: int, client: str, brokers: Iterable[Broker]) -> list[Broker]:
        """The brokers that have both messages of a client that follows redirects."""
        name = f"routed-{uuid.uuid4().hex}"
        outcome = self.attempt(protocol, FOLLOWING[protocol].format(port), client, name)
        assert outcome == "done", outcome
        return [it for it in brokers if ask(it, read(queue_mbean(name), "MessageCount")).get("value") == 2]
