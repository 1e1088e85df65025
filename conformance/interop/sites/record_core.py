# SPDX-License-Identifier: Apache-2.0
"""Records what Artemis sends to Hind: tunnelled Core messages, and the request for a downstream.

From conformance/interop: python -m sites.record_core PATH/bin/artemis PATH/hind ../tests/data/sites
"""

import socket
import subprocess
import sys
import threading
from pathlib import Path

from sites.linked import HEADERS, PLAIN_INSTANCE, SECONDS, Site, addresses, connected
from support.broker import PASSWORD, USER, Broker, acceptor_parameters, core_settings, wait_until

BRIDGE = '<bridge name="b"><bridge-to-queue name="p"><include address-match="#" queue-match="orders"/></bridge-to-queue></bridge>'
FEDERATION = f"""<federation name="f" user="{USER}" password="{PASSWORD}">
  <downstream name="d" priority-adjustment="-2"><retry-interval>700</retry-interval>
    <static-connectors><connector-ref>other</connector-ref></static-connectors>
    <policy ref="set"/><upstream-connector-ref>own</upstream-connector-ref></downstream>
  <policy-set name="set"><policy ref="q"/><policy ref="a"/></policy-set>
  <queue-policy name="q" include-federated="true" priority-adjustment="-3" transformer-ref="t">
    <include address-match="a.#" queue-match="q.*"/><exclude address-match="#" queue-match="q.secret"/></queue-policy>
  <address-policy name="a" auto-delete-delay="7000" auto-delete-message-count="5" enable-divert-bindings="true"/>
  <transformer name="t"><class-name>{HEADERS}</class-name><property key="via" value="d"/></transformer>
</federation>"""
OWN = '<connector name="own">tcp://127.0.0.1:1?consumerWindowSize=0</connector>'


def pump(source: socket.socket, target: socket.socket, copy: bytearray) -> None:
    while data := source.recv(65_536):
        copy += data
        target.sendall(data)


def tap(listener: socket.socket, port: int) -> bytearray:
    """Relays the next connection to `port`. The result grows by what the client sends."""
    sent = bytearray()
    client, server = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
    for ends in [(client, server, sent), (server, client, bytearray())]:
        threading.Thread(target=pump, args=ends, daemon=True).start()
    return sent


def main(artemis: str, hind: str, folder: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as amqp, socket.create_server(("127.0.0.1", 0)) as core:
        connectors = f'{OWN}<connector name="other">tcp://127.0.0.1:{core.getsockname()[1]}</connector>'
        configure = connected(amqp.getsockname()[1], BRIDGE, addresses("orders"), core_settings(connectors=connectors, federations=FEDERATION),
                              acceptor_parameters("stomp", stompMinLargeMessageSize=1000))
        with Broker(hind, configure=addresses("orders")) as far, Broker(artemis, PLAIN_INSTANCE, 180, configure=configure) as near:
            tunnelled, requested = tap(amqp, far.port("amqp")), tap(core, far.port("core"))
            Site(near).send("orders", "größer", "0123456789ä" * 100, colour="red")
            url = f"tcp://127.0.0.1:{near.port('core')}?compressLargeMessage=true&minLargeMessageSize=1000"
            subprocess.run([artemis, "producer", "--url", url, "--destination", "orders", "--message-count", "1", "--text-size", "6000"], check=True)
            Site(far).await_count("orders", 3)
            wait_until(lambda: "AMQ224159" in far.log_text(), SECONDS, "the request")
            for name, sent in [("tunnelled", tunnelled), ("downstream", requested)]:
                (Path(folder) / f"{name}.hex").write_text(f"What Artemis 2.44.0 has sent\n{sent.hex(chr(10), -64)}\n", encoding="ascii")


if __name__ == "__main__":
    main(*sys.argv[1:4])
