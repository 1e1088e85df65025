# SPDX-License-Identifier: Apache-2.0
"""The earlier program of the upgrade tests."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from support.broker import Broker
from upgrade.journal import stated_level


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "previous_level(level): left out unless --previous-hind has this format level")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    marks = {item: mark for item in items if (mark := item.get_closest_marker("previous_level"))}
    program = config.getoption("--previous-hind")
    if marks and program:
        # No release before 0.3.0 prints its level.
        with Broker(program, ["--no-autotune"]) as broker:
            level = stated_level(broker.instance / "data")
        others = [item for item, mark in marks.items() if mark.args[0] != level]
        config.hook.pytest_deselected(items=others)
        items[:] = [item for item in items if item not in others]


@pytest.fixture(scope="session")
def previous(request: pytest.FixtureRequest) -> Path:
    program = request.config.getoption("--previous-hind")
    assert program and Path(program).is_file(), "name the earlier program by --previous-hind"
    return Path(program).resolve()


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack
