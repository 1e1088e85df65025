# SPDX-License-Identifier: Apache-2.0
"""An OpenWire body beyond every memory limit is stored, survives kill -9 and is delivered, in bounded memory."""

import random
import struct
import zlib

import pytest

from support.raw_openwire import BYTES_MESSAGE, CONSUMER_INFO, RawOpenWire, accepted, sized

pytestmark = pytest.mark.exclusive

MIB = 1 << 20
GROWTH_MAX_KIB = 48 * 1024
TEXT_MESSAGE = 28
# The bytes that follow the flag `compressed` in a message.
AFTER_FLAG = 34


def content(kind, is_compressed):
    body = random.Random(34).randbytes(500).hex().encode() * (110 * MIB // 1000)
    if is_compressed:
        return body, struct.pack(">i", len(body)) + zlib.compress(body, 1)
    return (sized(body),) * 2 if kind == TEXT_MESSAGE else (body, body)


@pytest.mark.parametrize(("kind", "is_compressed"), [(TEXT_MESSAGE, False), (BYTES_MESSAGE, False), (BYTES_MESSAGE, True)],
                         ids=["text", "bytes", "compressed"])
def test_a_body_of_110_mib_passes_through_a_restart_in_bounded_memory(broker, kind, is_compressed):
    inflated, sent = content(kind, is_compressed)
    before = broker.memory_kib("VmHWM")
    with RawOpenWire(broker.port("core")) as client:
        fields = bytearray(client.open().message("large", sent))
        fields[-AFTER_FLAG - 1] = is_compressed
        assert accepted(client.request(kind, bytes(fields)))
    assert broker.memory_kib("VmHWM") - before < GROWTH_MAX_KIB

    broker.kill9()
    broker.start()
    before = broker.memory_kib("VmHWM")
    with RawOpenWire(broker.port("core")) as client:
        assert accepted(client.open().request(CONSUMER_INFO, client.subscription("large")))
        dispatch = client.dispatch()
        if is_compressed:
            stream = dispatch[dispatch.index(sent[:4]) + 4:]
            dispatch = zlib.decompressobj().decompress(stream)
        # Not in the assertion, which would print both.
        is_whole = inflated in dispatch
        assert is_whole
    assert broker.memory_kib("VmHWM") - before < GROWTH_MAX_KIB
