# SPDX-License-Identifier: Apache-2.0
"""AMQP: whatever was said to be accepted or committed survives kill -9, and what was not committed never comes.

A round: a producer sends durable messages, some of them in transactions that are committed or rolled back, and the broker is
killed with SIGKILL at a random moment; then a consumer settles some, some in transactions, leaves others unsettled, and the
broker is killed again; then the queue is read to its end. Then:

  no loss       every message that was accepted, or whose transaction was committed, is consumed
  all or none   of a transaction whose end nobody heard all messages come, or none
  no ghosts     nothing comes whose transaction was rolled back
  no twice      nothing comes again whose settlement, or the commit of it, was answered
"""

import random
import struct
import threading

import pytest

from support.kill9 import Findings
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
    read,
    symbol,
    text,
    truth,
    uint,
)

pytestmark = pytest.mark.exclusive

COORDINATOR, DECLARE, DISCHARGE, DECLARED, TRANSACTIONAL, VALUE = 0x30, 0x31, 0x32, 0x33, 0x34, 0x77
BROKEN = (ConnectionError, OSError, AssertionError)


def binary(data):
    return bytes([0xA0, len(data)]) + data


class Client(RawAmqp):
    """One connection with a coordinator, a link that sends (handle 1) and one that receives (2)."""

    def __init__(self, port, queue, credit=0):
        super().__init__(port, seconds=60)
        self.log_in()
        self.next = 0
        self.answers = {}  # by delivery-id: its outcome, or the name of the transaction that has begun
        self.settled = set()  # delivery-ids of the broker's, answered as settled
        self.messages = []  # (delivery-id, number) in their order
        self.credit = self.passed = 0  # how many messages may go out on its link, and how many have
        node = text(queue)
        self.say(ATTACH, text("c"), uint(0), truth(False), None, None, described(SOURCE), described(COORDINATOR), None, None, uint(0))
        self.say(ATTACH, text("s"), uint(1), truth(False), None, None, described(SOURCE),
                 described(TARGET, node, None, None, None, None, None, symbol("queue")), None, None, uint(0))
        if credit:
            self.say(ATTACH, text("r"), uint(2), truth(True), None, None,
                     described(SOURCE, node, None, None, None, None, None, None, None, None, None, symbol("queue")), described(TARGET))
            self.say(FLOW, uint(0), uint(1 << 30), uint(0), uint(1 << 30), uint(2), uint(0), uint(credit))

    def hear(self):
        """Deals with the next frame."""
        code, fields, payload = self.frame()
        if code == FLOW:
            if fields[4] == 1:
                self.credit = fields[5] + fields[6]
        elif code == DISPOSITION:
            role, first, last, _, state = (fields + [None] * 5)[:5]
            for number in range(first, (first if last is None else last) + 1):
                if role:
                    self.answers[number] = state[1][0] if state[0] == DECLARED else state[0]
                else:
                    self.settled.add(number)
        elif code == TRANSFER:
            at = 0
            while payload[at + 2] != DATA:
                _, at = read(payload, at)
            (_, body), _ = read(payload, at)
            self.messages.append((fields[1], int(body)))
        else:
            assert code == ATTACH, f"came {code:#x}: {fields}"

    def until(self, condition):
        while not condition():
            self.hear()

    def transfer(self, handle, payload, state=None):
        number, self.next = self.next, self.next + 1
        self.say(TRANSFER, uint(handle), uint(number), binary(struct.pack(">I", number)), uint(0), truth(False), truth(False), None, state,
                 payload=payload)
        return number

    def produce(self, number, transaction=None):
        state = transaction and described(TRANSACTIONAL, binary(transaction))
        self.until(lambda: self.credit > self.passed)
        self.passed += 1
        return self.transfer(1, described(0x70, truth(True)) + b"\0\x53" + bytes([DATA]) + binary(b"%d" % number), state)

    def ask(self, request):
        asked = self.transfer(0, b"\0\x53" + bytes([VALUE]) + request)
        self.until(lambda: asked in self.answers)
        return self.answers[asked]

    def declare(self):
        return self.ask(described(DECLARE))

    def discharge(self, transaction, fail):
        outcome = self.ask(described(DISCHARGE, binary(transaction), truth(fail)))
        assert outcome == ACCEPTED, f"the transaction ends with {outcome}"

    def accept(self, delivery, transaction=None):
        outcome = described(ACCEPTED)
        state = described(TRANSACTIONAL, binary(transaction), outcome) if transaction else outcome
        self.say(DISPOSITION, truth(True), uint(delivery), uint(delivery), truth(False), state)


class Round:
    def __init__(self, broker, longest, seed):
        self.broker, self.longest, self.random = broker, longest, random.Random(seed)
        self.queue = f"kill9.{seed}"
        self.sent = 0
        self.kept, self.gone, self.open = set(), set(), []  # certain to come, certain not to, and groups of which all or none do
        self.consumed, self.done = set(), set()  # all that came, and what must not come again
        self.findings = Findings()

    def killer(self):
        timer = threading.Timer(self.random.uniform(0.05, self.longest), self.broker.kill9)
        timer.start()
        return timer

    def produce(self):
        """Sends until the broker is dead."""
        pending = {}
        client = Client(self.broker.port("amqp"), self.queue)
        timer = self.killer()
        try:
            while True:
                if self.random.random() < 0.1:
                    group = list(range(self.sent, self.sent + self.random.randrange(1, 6)))
                    fail = self.random.random() < 0.4
                    self.sent += len(group)
                    (self.gone.update if fail else self.open.append)(group)
                    transaction = client.declare()
                    for number in group:
                        client.produce(number, transaction)
                    client.discharge(transaction, fail)
                    if not fail:
                        self.open.pop()
                        self.kept.update(group)
                else:
                    self.open.append([self.sent])
                    pending[client.produce(self.sent)] = self.sent
                    self.sent += 1
                    client.until(lambda: sum(delivery not in client.answers for delivery in pending) < 50)
                for delivery in [delivery for delivery in pending if delivery in client.answers]:
                    number = pending.pop(delivery)
                    self.open.remove([number])
                    self.kept.add(number)
        except BROKEN:
            timer.join()
        client.close()
        self.kept.update(number for delivery, number in pending.items() if client.answers.get(delivery) == ACCEPTED)

    def came(self, client, at):
        """The message at that place, which is waited for."""
        client.until(lambda: len(client.messages) > at)
        delivery, number = client.messages[at]
        if number in self.done:
            self.findings.append(f"{number} came again after its settlement was answered")
        self.consumed.add(number)
        return delivery, number

    def consume(self):
        """Settles, or does not, until the broker is dead."""
        client, at, accepted = Client(self.broker.port("amqp"), self.queue, credit=1 << 20), 0, {}
        timer = self.killer()
        try:
            while True:
                delivery, number = self.came(client, at)
                at += 1
                choice = self.random.random()
                if choice < 0.1:
                    transaction = client.declare()
                    client.accept(delivery, transaction)
                    fail = choice < 0.04
                    client.discharge(transaction, fail)
                    if not fail:
                        self.done.add(number)
                elif choice < 0.9:
                    client.accept(delivery)
                    accepted[delivery] = number
        except BROKEN:
            timer.join()
        client.close()
        self.done.update(number for delivery, number in accepted.items() if delivery in client.settled)

    def drain(self):
        """Reads the queue to its end, which a last message marks."""
        client, at, last = Client(self.broker.port("amqp"), self.queue, credit=1 << 20), 0, self.sent
        marked = client.produce(last)
        client.until(lambda: marked in client.answers)
        number = None
        while number != last:
            delivery, number = self.came(client, at)
            at += 1
            client.accept(delivery)
        client.until(lambda: len(client.settled) == at)
        client.close()

    def run(self):
        self.produce()
        self.broker.start()
        self.consume()
        self.broker.start()
        self.drain()
        self.findings.check("lost", self.kept - self.consumed)
        self.findings.check("rolled back, and came", self.gone & self.consumed)
        self.findings.check("half a transaction", [group for group in self.open if 0 < len(set(group) & self.consumed) < len(group)])
        return (f"{self.sent} sent, {len(self.kept)} certain, {len(self.gone)} rolled back, {len(self.open)} in doubt, "
                f"{len(self.done)} settled before the second kill")


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker()


def test_what_was_accepted_or_committed_survives(broker, round_seed, setting):
    one = Round(broker, setting("longest", 2.0), round_seed)
    print(one.run())
    assert not one.findings
