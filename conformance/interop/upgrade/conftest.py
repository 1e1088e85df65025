# SPDX-License-Identifier: Apache-2.0
"""The earlier program of the upgrade tests."""

from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def previous(request: pytest.FixtureRequest) -> Path:
    program = request.config.getoption("--previous-hind")
    assert program and Path(program).is_file(), "name the earlier program by --previous-hind"
    return Path(program).resolve()


@pytest.fixture
def stack() -> Iterator[ExitStack]:
    with ExitStack() as stack:
        yield stack
