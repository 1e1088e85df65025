# SPDX-License-Identifier: Apache-2.0
"""Producers and consumers that are still at work when the broker is killed."""

import threading
from contextlib import suppress
from random import Random

from jpype import JException

from migration import messages
from migration.clients import AUTO, TRANSACTED, WAIT_SECONDS, Clients
from migration.messages import Draft
from support.broker import wait_until

# Protocol, queue after the prefix, session mode.
PRODUCERS = (("core", "flow.mixed", TRANSACTED), ("amqp", "flow.mixed", AUTO), ("openwire", "paged.flow.mixed", AUTO),
             ("core", "paged.flow.mixed", TRANSACTED))
CONSUMERS = (("flow.mixed", "color = 'red'"), ("paged.flow.mixed", None))


def kill_in_traffic(clients: Clients, seeds: range) -> None:
    """Kills the broker when each producer of each seed has sent a few messages."""
    sent = {(seed, index): 0 for seed in seeds for index in range(len(PRODUCERS))}

    def produce(seed: int, index: int) -> None:
        protocol, queue, mode = PRODUCERS[index]
        random, session = Random(f"{seed} {index}"), sessions[seed, index]
        with suppress(JException):
            producer, destination = session.createProducer(None), session.createQueue(f"s{seed}.{queue}")
            while True:
                draft = Draft(f"s{seed}-{protocol}-flow-{sent[seed, index]}", random.choice([50, 50, 500, 5000]))
                messages.send_jms(random, session, producer, destination, draft)
                sent[seed, index] += 1
                if mode == TRANSACTED and random.random() < 0.5:
                    session.commit()

    def consume(queue: str, selector: str | None) -> None:
        with suppress(JException):
            session = pulling.createSession(False, AUTO)
            consumer = session.createConsumer(session.createQueue(queue), selector)
            while clients.broker.runs():
                consumer.receive(200)

    pulling = clients.connect("core", parameters="&consumerWindowSize=0")
    sessions = {(seed, index): clients.session(PRODUCERS[index][0], PRODUCERS[index][2]) for seed, index in sent}
    threads = [threading.Thread(target=produce, args=producer, daemon=True) for producer in sent]
    threads += [threading.Thread(target=consume, args=(f"s{seed}.{queue}", selector), daemon=True)
                for seed in seeds for queue, selector in CONSUMERS]
    for thread in threads:
        thread.start()
    wanted = Random(seeds.start).randint(4, 10)
    wait_until(lambda: min(sent.values()) >= wanted, WAIT_SECONDS, "traffic from every producer")
    clients.broker.kill9()
    for thread in threads:
        thread.join(WAIT_SECONDS)
