# SPDX-License-Identifier: Apache-2.0
"""Links that are resumed after hundreds of broken connections: every message once. With kill -9 between: none lost.

No client library names its unsettled deliveries over a new connection, so the hand-written client does.
Most messages go through pages, some are large.
"""

import collections
import random
import struct

import pytest

from support.broker import core_settings
from support.raw_amqp import (
    ACCEPTED,
    ATTACH,
    DATA,
    DISPOSITION,
    FLOW,
    SOURCE,
    TARGET,
    TRANSFER,
    RawAmqp,
    described,
    symbol,
    text,
    truth,
    uint,
)

SECOND = b"\x50\x01"
PART = 60_000


def binary(data):
    return struct.pack(">BI", 0xB0, len(data)) + data


def body(number):
    """A data section that ends in its number."""
    return b"\0\x53" + bytes([DATA]) + binary(struct.pack(">I", number) * (80_000 if number % 200 == 7 else 250))


class Connections:
    """One after the other. Half of them are left open, as a pulled cable leaves them."""

    def __init__(self, broker, queue, chance, kills):
        self.broker, self.queue, self.chance, self.kills = broker, queue, chance, kills
        self.last = None
        self.seen = collections.Counter()

    def attach(self, receives, unsettled):
        """A new one with the link on it, and the tags that the broker holds unsettled."""
        self.seen["connections"] += 1
        if self.kills and self.seen["connections"] % 40 == 0:
            self.seen["kills"] += 1
            self.broker.kill9()
            self.broker.start()
        if self.chance.random() < 0.5:
            self.cut()
        link = RawAmqp(self.broker.port("amqp"), seconds=60).log_in()
        kept = [text(self.queue), None, None, uint(60)]
        source = described(SOURCE, *kept) if receives else described(SOURCE)
        target = described(TARGET) if receives else described(TARGET, *kept, None, None, symbol("queue"))
        entries = b"".join(binary(tag) + (state or b"\x40") for tag, state in unsettled.items())
        named = struct.pack(">BII", 0xD1, len(entries) + 4, 2 * len(unsettled)) + entries
        link.say(ATTACH, text(self.queue), uint(0), truth(receives), None, SECOND, source, target, named, None, uint(0))
        fields = link.answer(ATTACH).fields
        self.cut()
        self.last = link
        return link, set(((fields + [None])[7] or [])[::2])

    def cut(self):
        if self.last:
            self.last.close()


def send(connections, count):
    """Sends the numbers below `count`, and stops listening before all are answered."""
    chance, unsettled, following = connections.chance, {}, 0
    while following < count or unsettled:
        link, accepted = connections.attach(False, dict.fromkeys(unsettled))
        link.expect_credit()
        for number in range(following, following := min(count, following + chance.randrange(60))):
            unsettled[struct.pack(">I", number)] = number
        tags = list(unsettled)
        for delivery, tag in enumerate(tags):
            head = [uint(0), uint(delivery), binary(tag), uint(0)]
            if tag in accepted:
                connections.seen["accepted without an answer"] += 1
                link.say(TRANSFER, *head, truth(True), None, None, None, truth(True))
                del unsettled[tag]
                continue
            message = described(0x70, truth(True)) + body(unsettled[tag])
            for at in range(0, len(message), PART):
                link.say(TRANSFER, *head, None, truth(at + PART < len(message)), payload=message[at:at + PART])
        for _ in range(chance.randint(0, len(unsettled))):
            fields = link.answer(DISPOSITION).fields
            assert fields[4][0] == ACCEPTED, fields
            del unsettled[tags[fields[1]]]
            link.say(DISPOSITION, truth(False), uint(fields[1]), None, truth(True))


def receive(connections):
    """How often each number was dealt with, until the queue is empty. Half of the outcomes never reach the broker."""
    chance, unsettled, taken = connections.chance, {}, collections.Counter()
    while True:
        link, held = connections.attach(True, unsettled)
        unsettled = {tag: state for tag, state in unsettled.items() if tag in held}
        link.say(FLOW, uint(0), uint(1 << 30), uint(0), uint(1 << 30), uint(0), uint(0), uint(50), None, truth(True))
        message = b""
        for frames in range(chance.randint(1, 100)):
            code, fields, payload = link.frame()
            if code == FLOW:
                if frames == 0:
                    return taken
                break
            if code == DISPOSITION:
                continue
            assert code == TRANSFER, fields
            fields += [None] * 9
            if not message:
                delivery, tag, is_resumed = fields[1], fields[2], bool(fields[8])
                assert is_resumed == (tag in unsettled), f"resume is {is_resumed}, and the tag says otherwise"
                connections.seen["resumed deliveries"] += is_resumed
                unsettled[tag] = None
            message += payload
            if fields[5]:
                continue
            number = int.from_bytes(message[-4:], "big")
            assert message.endswith(body(number)), f"message {number} is damaged"
            message = b""
            if chance.random() < 0.9:
                taken[number] += 1
                unsettled[tag] = described(ACCEPTED)
                if chance.random() < 0.5:
                    link.say(DISPOSITION, truth(True), uint(delivery), None, truth(False), described(ACCEPTED))


@pytest.mark.parametrize("kills", [False, True], ids=["cut", "killed"])
def test_no_message_is_lost(start_broker, setting, kills):
    broker = start_broker(anonymous=False, configure=core_settings(global_max_size="4M"))
    count = setting("messages", 4000)
    connections = Connections(broker, "resumed", random.Random(setting("seed", 1)), kills)
    send(connections, count)
    taken = receive(connections)
    connections.cut()
    lost, twice = count - len(taken), sum(taken.values()) - len(taken)
    print(f"{count} messages, {lost} lost, {twice} twice:", ", ".join(f"{times} {what}" for what, times in connections.seen.items()))
    assert not lost and (kills or not twice)
    assert connections.seen["accepted without an answer"] and connections.seen["resumed deliveries"], "nothing was in doubt"
