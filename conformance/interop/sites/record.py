# SPDX-License-Identifier: Apache-2.0
"""Records the connection of an AMQP federation between two Artemis brokers, for protocols/amqp/tests/data/recorded.

From conformance/interop: python -m sites.record PATH/bin/artemis > ../../protocols/amqp/tests/data/recorded/artemis_federation.frames
"""

import socket
import sys
import threading

from sites.linked import HEADERS, PLAIN_INSTANCE, SECONDS, Site, addresses, connected
from support.broker import Broker, wait_until

POLICIES = f"""<federation>
  <local-queue-policy name="lq"><include address-match="#" queue-match="orders"/></local-queue-policy>
  <local-address-policy name="la" max-hops="2" auto-delete="true" auto-delete-delay="7000" auto-delete-message-count="-1">
    <include address-match="news"/></local-address-policy>
  <remote-queue-policy name="rq" priority-adjustment="-3" include-federated="true">
    <include address-match="a.#" queue-match="q.*"/><exclude address-match="#" queue-match="q.secret"/></remote-queue-policy>
  <remote-address-policy name="ra" max-hops="1" enable-divert-bindings="true"><include address-match="t.#"/>
    <property key="amqpCredits" value="7"/>
    <transformer><class-name>{HEADERS}</class-name><property key="via" value="ra"/></transformer></remote-address-policy>
  <property key="queueReceiverIdleTimeout" value="1234"/>
</federation>"""


def relay(source: socket.socket, target: socket.socket, mark: str, lines: list[str]) -> None:
    """Passes whole frames on, and adds each to `lines`."""
    with source.makefile("rb") as stream:
        while len(head := stream.read(8)) == 8:
            frame = head if head.startswith(b"AMQP") else head + stream.read(int.from_bytes(head[:4]) - 8)
            lines.append(f"{mark} {frame.hex()}")
            target.sendall(frame)


def main(artemis: str) -> None:
    lines: list[str] = []
    resources = addresses("orders", "news")
    with (socket.create_server(("127.0.0.1", 0)) as listener,
          Broker(artemis, PLAIN_INSTANCE, 180, configure=resources) as far,
          Broker(artemis, PLAIN_INSTANCE, 180, configure=connected(listener.getsockname()[1], POLICIES, resources)) as near):
        ends = listener.accept()[0], socket.create_connection(("127.0.0.1", far.port("amqp")))
        for source, target, mark in [(ends[0], ends[1], ">"), (ends[1], ends[0], "<")]:
            threading.Thread(target=relay, args=(source, target, mark, lines), daemon=True).start()
        with Site(near).consumer("orders", selector="colour = 'red'"), Site(near).consumer("news", "MULTICAST"):
            Site(far).await_consumers("orders", 1)
            Site(far).await_queues("news", 1)
            wait_until(lambda: any(b"ADD_ADDRESS_POLICY".hex() in it for it in lines), SECONDS, "the remote policy")
            print("Artemis 2.44.0 federates from another one", *lines, sep="\n")


if __name__ == "__main__":
    main(sys.argv[1])
