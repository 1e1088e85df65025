# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that leaves out the tests whose option is missing, and names each of them at the end of the run."""

from collections.abc import Callable

import pytest

# The test's id → what it needs.
LEFT_OUT = pytest.StashKey[dict[str, str]]()


def leave_out(config: pytest.Config, items: list[pytest.Item], lacks: Callable[[pytest.Item], str | None]) -> None:
    """Deselects each test for which `lacks` names a setting."""
    lacking = {item: setting for item in items if (setting := lacks(item))}
    config.hook.pytest_deselected(items=list(lacking))
    items[:] = [item for item in items if item not in lacking]
    config.stash[LEFT_OUT] |= {item.nodeid: setting for item, setting in lacking.items()}


def pytest_configure(config: pytest.Config) -> None:
    config.stash[LEFT_OUT] = {}
    config.addinivalue_line("markers", "given(option): left out, not skipped, unless this option has a value")


@pytest.hookimpl(trylast=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    def missing_options(item: pytest.Item) -> str:
        return ", ".join(mark.args[0] for mark in item.iter_markers("given") if not config.getoption(mark.args[0]))

    leave_out(config, items, missing_options)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    """The summary of CI repeats the lines with this beginning."""
    for test, setting in config.stash[LEFT_OUT].items():
        terminalreporter.write_line(f"left out: {config.rootpath.name}/{test} needs {setting}")
