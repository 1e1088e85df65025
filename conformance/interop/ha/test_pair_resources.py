# SPDX-License-Identifier: Apache-2.0
"""A replicated pair when a broker lacks file descriptors or its port."""

import re
import resource
import socket
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from support.broker import DEFAULT_PORTS, Broker, Standby, free_offset, wait_until
from support.raw_stomp import RawStomp, login


def member(other: int) -> list[str]:
    return ["--replicated", "--cluster-user", "pair", "--cluster-password", "secret",
            "--static-cluster", f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + other}"]


def test_a_backup_joins_a_primary_whose_clients_are_at_the_descriptor_limit(start_broker: Callable[..., Broker]) -> None:
    first, second = free_offset(), free_offset()
    primary = start_broker(create_flags=member(second), offset=first,
                           in_child=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (300, 300)))
    with ExitStack() as clients:
        producer = clients.enter_context(RawStomp(primary.port("stomp"), 60))
        producer.connect()
        for _ in range(400):
            client = clients.enter_context(RawStomp(primary.port("stomp"), 60))
            client.send(login("heart-beat:0,0"))
            client.frame()
        start_broker(Standby, create_flags=[*member(first), "--backup"], offset=second)
        producer.send("SEND\ndestination:q\ndestination-type:ANYCAST\npersistent:true\nreceipt:r\n\nx\0")
        producer.expect("RECEIPT")
    assert 1 <= primary.log_text().count("Connection limit reached") <= 2


def test_a_safe_standby_backup_whose_own_port_is_taken_exits_and_does_not_log_that_it_has_started(hind: Path) -> None:
    policy = "<replication><backup><isolation-policy>safe-standby</isolation-policy></backup></replication>"
    backup = Standby(hind, [*member(free_offset()), "--backup"],
                     configure=lambda xml: re.sub("<replication>.*</replication>", policy, xml, flags=re.DOTALL))
    with ExitStack() as stack:
        stack.push(backup)
        backup.create()
        stack.enter_context(socket.create_server(("127.0.0.1", backup.port("core"))))
        backup.launch()
        wait_until(lambda: not backup.runs(), 60, "the end of the backup")
        assert "Address already in use" in backup.log_text()
        assert "AMQ221109" not in backup.log_text()
