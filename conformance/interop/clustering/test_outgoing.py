# SPDX-License-Identifier: Apache-2.0
"""The host's side of the connections that a broker makes: back-pressure, stopping, TLS, and finding the other broker."""

import re
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from clustering.members import MEMBER
from support.broker import PASSWORD, USER, Broker, Standby, acceptor_parameters, changes, core_settings, free_offsets, wait_until
from support.replicated_pair import REDIRECT
from support.stomp_py import Client, over_stomp

SAMPLES = Path(__file__).resolve().parents[3] / "tls" / "src" / "store" / "samples"
SECONDS = 60


def queues(*names):
    addresses = "".join(f'<address name="{name}"><anycast><queue name="{name}"/></anycast></address>' for name in names)
    return lambda xml: xml.replace("<addresses>", f"<addresses>{addresses}", 1)


def bridge(inside="", target="<static-connectors><connector-ref>target</connector-ref></static-connectors>"):
    """A change of broker.xml: a bridge from the queue `out` to the address `in`."""
    element = (f'<bridge name="b"><queue-name>out</queue-name><forwarding-address>in</forwarding-address>{inside}'
               f"<retry-interval>50</retry-interval><user>{USER}</user><password>{PASSWORD}</password>{target}</bridge>")
    return changes(queues("out"), core_settings(bridges=element))


def target_at(uri):
    return core_settings(connectors=f'<connector name="target">{uri}</connector>')


def static(*others):
    return ["--static-cluster", ",".join(f"tcp://127.0.0.1:{61616 + offset}" for offset in others)]


def start_pair(start_broker, configure=None, backup_flags=()):
    first, second = free_offsets(2)
    primary = start_broker(Broker, create_flags=["--replicated", *MEMBER[1:], *static(second)], offset=first, configure=configure)
    flags = ["--replicated", "--backup", *backup_flags, *MEMBER[1:], *static(first)]
    backup = start_broker(Standby, create_flags=flags, offset=second, configure=configure)
    wait_for_log(backup, "AMQ221031")
    return primary, backup


def wait_for_log(broker, text):
    wait_until(lambda: text in broker.log_text(), SECONDS, text)


def wait_for_count(broker, name, expected):
    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", ack="auto")
        wait_until(lambda: over_stomp(client, f"queue.{name}", _AMQ_Attribute="messageCount") == (True, expected), SECONDS,
                   f"{expected} messages on {name}", pause=0.05)


def send(broker, body):
    with Client(broker.port("stomp")) as client:
        client.send("out", body, persistent="true")


def test_two_backlogged_brokers_forward_to_each_other(hind, start_broker):
    places = free_offsets(2)
    # So little memory stops the reading of clients at a backlog of 1 MiB, and without a window the bridges fill their sockets.
    unlimited = changes(queues("in"), bridge("<producer-window-size>-1</producer-window-size>"), core_settings(global_max_size="8MB"))
    brokers = [start_broker(offset=own, configure=changes(unlimited, target_at(f"tcp://127.0.0.1:{61616 + other}")))
               for own, other in [places, places[::-1]]]

    def produce(broker):
        words = [hind, "producer", "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--destination", "queue://out",
                 "--message-count", "1000", "--message-size", "50000", "--commit-interval", "100"]
        subprocess.run(words, capture_output=True, timeout=SECONDS, check=True)

    with ThreadPoolExecutor() as threads:
        list(threads.map(produce, brokers))
    for broker in brokers:
        wait_for_count(broker, "in", 1000)
        wait_for_count(broker, "out", 0)


def test_a_target_that_never_answers_does_not_delay_a_stop(start_broker):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(SECONDS)
        uri = f"tcp://127.0.0.1:{silent.getsockname()[1]}"
        target = "<static-connectors><connector-ref>node0</connector-ref></static-connectors>"
        broker = start_broker(create_flags=[*MEMBER, "--static-cluster", uri], configure=bridge(target=target))
        with silent.accept()[0], silent.accept()[0]:
            # The connections' own time limit is 30 s.
            assert broker.stop(seconds=10) == 0


def test_a_bridge_reaches_the_backup_of_its_target_with_the_masked_tls_parameters_of_its_connector(hind, start_broker):
    def secured(xml):
        trust = f"?sslEnabled=true;trustStorePath={SAMPLES / 'server-certificate.pem'}"
        return re.sub(r"(<connector [^>]*>tcp://)127.0.0.1(:\d+)", rf"\1localhost\2{trust}", xml)

    keys = acceptor_parameters("artemis", sslEnabled="true", keyStorePath=SAMPLES / "server.p12", keyStorePassword="store-secret")
    primary, backup = start_pair(start_broker, changes(secured, keys, queues("in")))
    masked = subprocess.run([hind, "mask", "store-secret"], capture_output=True, text=True, timeout=SECONDS, check=True).stdout.split()[-1]
    uri = f"tcp://localhost:{primary.port('core')}?sslEnabled=true;trustStorePath={SAMPLES / 'server.p12'};trustStorePassword=ENC({masked})"
    source = start_broker(configure=changes(bridge("<ha>true</ha>"), target_at(uri)))
    send(source, "before")
    wait_for_count(primary, "in", 1)
    primary.kill9()
    send(source, "after")
    wait_for_log(backup, "AMQ221007")
    wait_for_count(backup, "in", 2)


def test_a_node_that_knows_only_the_backup_of_a_pair_follows_the_pair_through_failover_and_failback(start_broker):
    primary, backup = start_pair(start_broker, backup_flags=REDIRECT)
    node = start_broker(create_flags=[*MEMBER, *static(backup.offset)])

    def linked(broker, times):
        line = f"Cluster connection to 127.0.0.1:{broker.port('core')} is established"
        wait_until(lambda: node.log_text().count(line) >= times, SECONDS, line)

    linked(primary, 1)
    primary.kill9()
    linked(backup, 1)
    primary.launch()
    linked(primary, 2)


def test_brokers_and_a_bridge_find_each_other_by_broadcasts(start_broker):
    places = free_offsets(2)
    udp = f"<local-bind-address>127.0.0.1</local-bind-address><group-address>231.7.7.7</group-address><group-port>{61616 + places[0]}</group-port>"
    reference = '<discovery-group-ref discovery-group-name="all"/>'
    discovered = changes(
        lambda xml: re.sub("<static-connectors>.*?</static-connectors>", reference, xml, flags=re.DOTALL),
        core_settings(
            broadcast_groups=f'<broadcast-group name="all">{udp}<broadcast-period>100</broadcast-period><connector-ref>artemis</connector-ref></broadcast-group>',
            discovery_groups=f'<discovery-group name="all">{udp}</discovery-group>'),
        queues("in"))
    flags = [*MEMBER, "--message-load-balancing", "OFF", "--static-cluster", "tcp://127.0.0.1:1"]
    source = start_broker(create_flags=flags, offset=places[0], configure=changes(discovered, bridge(target=reference)))
    # The bridge hears its own broker first, and must not take it for the target.
    send(source, "m")
    target = start_broker(create_flags=flags, offset=places[1], configure=discovered)
    wait_for_count(target, "in", 1)
    for one, other in [(source, target), (target, source)]:
        wait_for_log(one, f"Cluster connection to 127.0.0.1:{other.port('core')} is established")
