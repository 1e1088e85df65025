# SPDX-License-Identifier: Apache-2.0
"""The broker reads a busy consumer's acknowledgements in batches. None stays unread, whatever the consumer's window."""

import pytest

from support import jolokia
from support.broker import wait_until
from support.raw_mqtt import PUBACK, PUBLISH, RawMqtt

pytestmark = pytest.mark.hind_only


@pytest.mark.parametrize("window", [1, 3, 1000])
def test_every_message_arrives_and_the_last_acknowledgement_is_read(start_broker, window):
    broker = start_broker(create_flags=["--no-autotune", "--name", "b"])
    count = jolokia.read(jolokia.BROKER, "TotalMessageCount")
    with RawMqtt(broker.port("mqtt")) as publisher, RawMqtt(broker.port("mqtt")) as subscriber:
        publisher.connect("publisher")
        subscriber.connect("subscriber", p33=window)
        # A shared subscription keeps each message on its queue until the acknowledgement.
        subscriber.subscribe("$share/group/readings")
        for burst in (300, 301, 302):
            for _ in range(burst):
                publisher.publish("readings", "1")
                publisher.expect(PUBACK)
                subscriber.answer(PUBACK, subscriber.expect(PUBLISH).id)
            wait_until(lambda: broker.http(jolokia.BASE, count).json()["value"] == 0, what="the last acknowledgement")
