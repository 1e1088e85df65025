# SPDX-License-Identifier: Apache-2.0
"""MQTT 3 and STOMP packets with the mistakes that hand-written clients make."""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial

from differential.mistakes import mqtt, stomp
from differential.mistakes.intended import DIFFERENCES
from differential.part import Answer, Part, Run

# A broker that ignores a packet answers nothing, so several cells wait at once.
CELLS_AT_ONCE = 8


def cells(run: Run) -> Iterator[tuple[str, Answer]]:
    table: dict[str, Callable[[], Answer]] = {}
    for number, (name, mistake) in enumerate(mqtt.MISTAKES.items()):
        for level in mistake.levels:
            table[f"mqtt{level}/{name}"] = partial(mqtt.play, run.broker.port("mqtt"), f"m{number}v{level}", level, mistake)
    for number, (name, frames) in enumerate(stomp.MISTAKES.items()):
        for version in stomp.VERSIONS:
            table[f"stomp{version}/{name}"] = partial(stomp.play, run.broker.port("stomp"), f"s{number}v{version[-1]}", version, frames)
    wanted = [name for name in table if run.wants(name)]
    with ThreadPoolExecutor(CELLS_AT_ONCE) as pool:
        yield from zip(wanted, pool.map(lambda name: table[name](), wanted), strict=True)


PART = Part("mistakes", lambda xml: xml, cells, DIFFERENCES)
