# SPDX-License-Identifier: Apache-2.0
"""A mesh of single nodes on loopback."""

from collections.abc import Callable

import pytest

from clustering.members import MEMBER, await_bridges
from support.broker import Change, changes, free_offsets
from support.jolokia import Managed


@pytest.fixture
def start_mesh(start_broker: Callable[..., Managed]) -> Callable[..., list[Managed]]:
    """A function that starts one node for each change of broker.xml, or for each None."""

    def start(*edits: Change | None, is_awaited: bool = True) -> list[Managed]:
        offsets, nodes = free_offsets(len(edits)), []
        for offset, edit in zip(offsets, edits, strict=True):
            others = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in offsets if other != offset)
            flags = [*MEMBER, "--max-hops", "1", "--static-cluster", others]
            nodes.append(start_broker(Managed, flags=flags, offset=offset, configure=edit or changes()))
        if is_awaited:
            await_bridges(nodes)
        return nodes

    return start
