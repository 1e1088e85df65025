# SPDX-License-Identifier: Apache-2.0
"""A backup gets in sync over a slow line and stays so, and its first copy goes on where the line was cut."""

import random
from contextlib import ExitStack, closing

import pytest

from ha.slow_line import SlowLine
from support.broker import ACTIVE, DEFAULT_PORTS, Broker, address_setting, changes, free_offsets, wait_until
from support.replicated_pair import IN_SYNC, PASSIVE, half, wait_for_log
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

RATE = 1_000_000
REPLICA_LOST = "AMQ222092"


class Backup(Broker):
    """Has started before it is in sync."""

    ready = PASSIVE


class SlowPair:
    """The primary serves `client`. The backup is not started yet, and reaches the primary over `line`."""

    def __init__(self, stack, hind, policy="safe"):
        def isolation(xml):
            for role in ["primary", "backup"]:
                xml = xml.replace(f"<{role}/>", f"<{role}></{role}>")
                xml = xml.replace(f"</{role}>", f"<isolation-policy>{policy}</isolation-policy></{role}>")
            assert policy in xml
            return xml

        configure = changes(isolation, address_setting("paged", max_size_messages=1, page_size_bytes=300_000))
        first, second = free_offsets(2)
        self.stack, self.sent = stack, {}
        self.primary = stack.enter_context(half(Broker, hind, first, second, "--no-autotune", configure=configure))
        stack.callback(self.primary.print_log)
        self.line = stack.enter_context(closing(SlowLine(self.primary.port("core"), RATE)))
        self.backup = half(Backup, hind, second, self.line.port - DEFAULT_PORTS["core"], "--no-autotune", "--backup", configure=configure)
        self.client = stack.enter_context(Client(self.primary.port("stomp")))

    def start_backup(self):
        self.stack.enter_context(self.backup)
        self.stack.callback(self.backup.print_log)

    def send(self, address, size, count=1):
        for _ in range(count):
            # stomp.py copies a frame again for each read with a NUL, which takes seconds for a large body.
            body = random.randbytes(size).replace(b"\0", b"\1")
            self.client.send(address, body, persistent="true")
            self.sent.setdefault(address, []).append(body)

    def is_in_sync(self):
        return IN_SYNC in self.primary.log_text()

    def assert_that_the_backup_has_everything(self):
        self.client.close()
        assert self.primary.stop() == 0
        wait_for_log(self.backup, 0, ACTIVE)
        for address, bodies in self.sent.items():
            with Client(self.backup.port("stomp")) as client:
                client.subscribe(address, ack="auto")
                assert all(client.message().body == body for body in bodies), address


@pytest.mark.parametrize("policy", ["safe", "safe-standby"])
def test_a_backup_gets_in_sync_under_load_and_a_burst_does_not_drop_it(hind, policy):
    with ExitStack() as stack:
        pair = SlowPair(stack, hind, policy)
        pair.send("large", RATE, 3)
        pair.send("paged", 50_000, 20)
        pair.send("small", 50_000, 60)
        pair.start_backup()
        # The load is at most a third of the line.
        wait_until(lambda: pair.send("load", RATE // 30) or pair.is_in_sync(), 120, "the copy", pause=0.1)
        assert pair.line.carried > 7 * RATE
        pair.send("large", 4 * RATE)
        assert REPLICA_LOST not in pair.primary.log_text()
        pair.assert_that_the_backup_has_everything()


def test_the_copy_of_a_file_goes_on_although_the_line_is_cut_after_each_third_of_it(hind):
    with ExitStack() as stack:
        pair = SlowPair(stack, hind)
        pair.send("large", 6 * RATE)
        pair.send("small", 50_000, 10)
        pair.start_backup()
        for _ in range(12):
            limit = pair.line.carried + 2 * RATE
            wait_until(lambda limit=limit: pair.line.carried > limit or pair.is_in_sync(), 60, "the next bytes")
            if pair.is_in_sync():
                break
            pair.line.cut()
        assert pair.is_in_sync()
        assert pair.primary.log_text().count(REPLICA_LOST) >= 3
        pair.assert_that_the_backup_has_everything()
