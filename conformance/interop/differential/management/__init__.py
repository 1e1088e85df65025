# SPDX-License-Identifier: Apache-2.0
"""The result and the effect of each management operation, and the attributes that do not depend on the machine."""

import itertools
from collections.abc import Iterator
from contextlib import closing

from differential.management import attributes, clients, messages, resources
from differential.management.client import Client
from differential.management.intended import DIFFERENCES
from differential.management.scene import Scene
from differential.part import Answer, Part, Run
from support.broker import core_settings


def configure(xml: str) -> str:
    # What `create` measures, and the scans that would delete a cell's resources at a time of their own.
    fixed = core_settings(max_disk_usage=100, global_max_size="200M", journal_buffer_timeout=100_000, address_queue_scan_period=-1)
    return str(fixed(xml))


def cells(run: Run) -> Iterator[tuple[str, Answer]]:
    clients.add_other_user(run.broker)
    with closing(Client(run)) as client:
        every = itertools.chain(attributes.cells(), messages.cells(), resources.cells(), clients.cells())
        for number, (name, cell) in enumerate(every):
            if run.wants(name):
                with closing(Scene(client, number)) as scene:
                    answer = scene.stable(cell(scene))
                yield name, answer


PART = Part("management", configure, cells, DIFFERENCES)
