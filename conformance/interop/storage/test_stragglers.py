# SPDX-License-Identifier: Apache-2.0
"""A message that stays on its queue does not keep the buffer that it was read into."""

import pytest

from support.broker import core_settings
from support.raw_stomp import RawStomp, encode

pytestmark = pytest.mark.hind_only

KEPT, SIZE = 500, 17_000


def test_a_message_that_was_read_with_others_needs_less_than_twice_its_size(start_broker):
    broker = start_broker(configure=core_settings(max_disk_usage=99))
    passing = encode("SEND", "destination:unheard", "destination-type:MULTICAST", body=b"x" * 2_000) * 20
    staying = encode("SEND", "destination:parked", "destination-type:ANYCAST", "receipt:r", f"content-length:{SIZE}", body=b"x" * SIZE)
    with RawStomp(broker.port("stomp")) as producer:
        producer.connect()
        before = broker.memory_kib("RssAnon")
        for _ in range(KEPT):
            producer.send(passing + staying)
            producer.expect("RECEIPT")
        assert (broker.memory_kib("RssAnon") - before) * 1024 // KEPT < 2 * SIZE
