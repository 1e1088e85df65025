# SPDX-License-Identifier: Apache-2.0
"""Fixtures of the pytest suites. Brokers come from `broker.py`, as in the script suites beside this folder."""

from contextlib import ExitStack
from pathlib import Path

import pytest

from broker import RESERVED, Broker

# paho-mqtt uses select(), which fails for descriptors from 1024 on; its connections then time out without a reason.
DESCRIPTORS_MAX = 512


def pytest_addoption(parser):
    parser.addoption("--hind", default="target/release/hind", help="the program under test (default: %(default)s)")
    parser.addoption("--artemis", help="bin/artemis of an Artemis distribution; without it, tests that need one are skipped")
    parser.addoption("--faults", type=int, default=15, help="random faults in each test of test_damage.py (default: %(default)s)")
    parser.addoption("--fault-seed", type=int, default=1, help="the seed of those faults (default: %(default)s)")
    parser.addoption("--previous-hind", help="an earlier release of the program; without it, test_upgrade.py is not collected")


def pytest_ignore_collect(collection_path, config):
    """Not a skip, which would fail the gate: only `.ci/long` builds the earlier release."""
    return (collection_path.name == "test_upgrade.py" and not config.getoption("--previous-hind")) or None


@pytest.fixture(scope="session")
def hind(request):
    """The program under test."""
    program = Path(request.config.getoption("--hind")).resolve()
    assert program.is_file(), f"{program} does not exist: build it, or name another by --hind"
    return program


@pytest.fixture(scope="session")
def artemis(request):
    """The launcher of a real Artemis."""
    launcher = request.config.getoption("--artemis")
    if not launcher or not Path(launcher).is_file():
        pytest.skip("--artemis names no Artemis")
    return Path(launcher).resolve()


@pytest.fixture(autouse=True)
def release_ports():
    """Releases the ports that a test reserved, each of which holds a descriptor, and reports descriptors that accumulate."""
    before = len(RESERVED)
    yield
    while len(RESERVED) > before:
        RESERVED.pop().close()
    descriptors = len(list(Path("/proc/self/fd").iterdir()))
    assert descriptors < DESCRIPTORS_MAX, f"{descriptors} descriptors are open after the test: close those that it or an earlier one opened"


@pytest.fixture
def start_broker(hind):
    """A function that creates and starts a broker from `Broker`'s arguments. The broker is removed after the test."""
    with ExitStack() as brokers:

        def start(kind=Broker, **options):
            broker = brokers.enter_context(kind(hind, **options))
            # pytest shows this output only for a test that failed.
            brokers.callback(broker.print_log)
            return broker

        yield start


@pytest.fixture
def broker(start_broker):
    """A running broker as `create` configures it, on free ports."""
    return start_broker()


def pytest_sessionfinish(session):
    """Reports skipped tests in the words that fail a step under CI=true."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    for report in reporter.stats.get("skipped", []):
        reporter.write_line(f"skipped: {report.nodeid}: {report.longrepr[2]}")
