# SPDX-License-Identifier: Apache-2.0
"""Options, markers and fixtures of the interop suite. See README.md."""

import faulthandler
import os
import random
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from support import steps
from support.broker import RESERVED, Broker
from support.left_out import leave_out
from support.mosquitto import Mosquitto
from support.paths import INTEROP
from upgrade.journal import format_level

# paho-mqtt uses select(), which fails for descriptors from 1024 on; its connections then time out without a reason.
DESCRIPTORS_MAX = 512


def pytest_addoption(parser):
    option = parser.getgroup("hind").addoption
    option("--hind", default="target/release/hind", help="the program under test (default: %(default)s)")
    option("--artemis", help="bin/artemis of an Artemis distribution; without it, tests that need one are skipped")
    option("--against", choices=["hind", "artemis", "mosquitto"], default="hind", help="the broker that the fixtures start")
    option("--previous-hind", help="an earlier release of the program; without it, the upgrade tests are left out")
    option("--mqtt-sequences", default=os.environ.get("HIND_MQTT_SEQUENCES"),
           help="the folder of Mosquitto's packet sequences (default: HIND_MQTT_SEQUENCES); without it, their test is left out")
    option("--stomp-php", default=os.environ.get("HIND_STOMP_PHP"),
           help="the folder of the library stomp-php (default: HIND_STOMP_PHP); without it, its tests are left out")
    option("--rounds", type=int, default=3, help="rounds of each kill -9 test (default: %(default)s)")
    option("--runs", type=int, default=1, help="runs of each HA scenario (default: %(default)s)")
    option("--pair", help="HA scenarios: replicated, shared-store or an arbiter; see ha/test_scenarios.py")
    option("--scenario", action="append", default=[], help="HA scenarios: only this one; may be repeated")
    option("--protocol", action="append", default=[], help="a client of the HA tests, instead of the usual ones; may be repeated")
    option("--isolation-policy", choices=["safe", "safe-standby", "available"], help="HA scenarios: the policy of the pair")
    option("--while-passive", choices=["closed", "redirect"], help="HA tests: this whilePassive on all acceptors, instead of each test's own")
    option("--pauses", action="store_true", help="also runs ha/test_pauses.py, which needs an idle machine")
    option("--long", action="store_true", help="also runs the soak, and the suites that download a framework or ActiveMQ Classic")
    option("--full", action="store_true", help="HA scenarios: long faults, and more load between them; bodies: all routes through Artemis")
    option("--report", metavar="FILE", help="HA scenarios: writes their outcomes as a Markdown table")
    option("--seeds", default="1..3", help="FIRST..END of the workloads on Artemis's data (default: %(default)s)")
    option("--faults", type=int, default=15, help="random faults in each test of test_damage.py (default: %(default)s)")
    option("--fault-seed", type=int, default=1, help="the seed of those faults (default: %(default)s)")
    option("--set", action="append", default=[], metavar="NAME=VALUE", help="a size or seed that a test reads with `setting`")
    option("--list-steps", metavar="FILE", help="writes the steps of CI to this file")
    option("--step", help="runs only the tests of this step")


def pytest_configure():
    """A time limit shows where the threads stand, and the fixtures still remove their mounts and namespaces."""
    def interrupt(*_):
        faulthandler.dump_traceback(sys.__stderr__)
        raise KeyboardInterrupt
    signal.signal(signal.SIGTERM, interrupt)


def is_selected(item, config):
    if config.getoption("--against") != "hind" and item.get_closest_marker("hind_only"):
        return False
    return config.getoption("--step") in (None, steps.name_of(item))


def lacks_level(item):
    mark, previous = item.get_closest_marker("previous_level"), item.config.getoption("--previous-hind")
    if mark and previous:
        level, or_later = mark.args[0], mark.kwargs.get("or_later", False)
        if format_level(previous) < level or (format_level(previous) > level and not or_later):
            return f"--previous-hind of format level {level}" + " or later" * or_later
    return None


def pytest_generate_tests(metafunc):
    if "round_seed" in metafunc.fixturenames:
        metafunc.parametrize("round_seed", range(metafunc.config.getoption("--rounds")), indirect=True)


def pytest_collection_modifyitems(config, items):
    config.hook.pytest_deselected(items=[item for item in items if not is_selected(item, config)])
    items[:] = [item for item in items if is_selected(item, config)]
    leave_out(config, items, lacks_level)


def pytest_collection_finish(session):
    if listing := session.config.getoption("--list-steps"):
        Path(listing).write_text(steps.table(session.items))


def pytest_runtest_setup(item):
    if missing := [program for mark in item.iter_markers("needs") for program in mark.args if not shutil.which(program)]:
        pytest.skip(f"not installed: {', '.join(missing)}")
    for kind in {kind for mark in item.iter_markers("namespaces") for kind in mark.args}:
        if subprocess.run(["unshare", f"--{kind}", "true"], capture_output=True, check=False).returncode != 0:
            pytest.skip(f"this user may not make {kind} namespaces")


def pytest_sessionfinish(session):
    """Reports skipped tests in the words that mark a step as skipped. Under CI=true they fail the run."""
    reporter = session.config.pluginmanager.get_plugin("terminalreporter")
    for report in reporter.stats.get("skipped", []):
        reporter.write_line(f"skipped: {report.nodeid}: {report.longrepr[2]}")
        if os.environ.get("CI") == "true":
            session.exitstatus = pytest.ExitCode.TESTS_FAILED


@pytest.fixture(scope="session")
def hind(request):
    """Hind's program."""
    program = Path(request.config.getoption("--hind")).resolve()
    assert program.is_file(), f"{program} does not exist: build it, or name another by --hind"
    return program


@pytest.fixture(scope="session")
def artemis(request):
    """The launcher of a real Artemis."""
    launcher = request.config.getoption("--artemis")
    if not launcher or not Path(launcher).is_file():
        pytest.skip("--artemis names no Artemis")
    # Its scripts run this in place of `java`.
    os.environ["JAVACMD"] = str(INTEROP / "support" / "short-lived-java")
    return Path(launcher).resolve()


@pytest.fixture(scope="session")
def against(request):
    """The name of the broker under test."""
    return request.config.getoption("--against")


@pytest.fixture(scope="session")
def program(request, against):
    """The program of the broker under test."""
    if against == "mosquitto":
        return shutil.which("mosquitto") or pytest.skip("not installed: mosquitto")
    return request.getfixturevalue(against)


@pytest.fixture(scope="session")
def setting(request):
    """`setting(name, default)` is the value of `--set NAME=VALUE` in the type of the default, or else the default."""
    given = dict(pair.split("=", 1) for pair in request.config.getoption("--set"))
    read = set()

    def value(name, default):
        read.add(name)
        return type(default)(given.get(name, default))

    yield value
    assert set(given) <= read, f"no test has read --set {set(given) - read}"


@pytest.fixture(scope="session")
def first_seed(setting):
    return setting("seed", random.SystemRandom().randrange(1 << 31))


@pytest.fixture
def round_seed(request, first_seed):
    """Runs the test once for each of --rounds, with consecutive seeds."""
    seed = first_seed + request.param
    print(f"--set=seed={seed} --rounds=1 repeats the choices of this round, though not the moments of its kills")
    return seed


@pytest.fixture(autouse=True)
def release_ports():
    """Releases the ports that a test reserved, each of which holds a descriptor, and reports descriptors that accumulate."""
    before = len(RESERVED)
    yield
    while len(RESERVED) > before:
        RESERVED.pop().close()
    descriptors = len(list(Path("/proc/self/fd").iterdir()))
    assert descriptors < DESCRIPTORS_MAX, f"{descriptors} descriptors are open after the test: close those that it or an earlier one opened"


def starter(program, against, started):
    """The body of `start_broker` and `share_broker`."""
    with ExitStack() as brokers:

        def start(kind=Mosquitto if against == "mosquitto" else Broker, **options):
            broker = brokers.enter_context(kind(program, **options))
            # pytest shows this output only for a test that failed.
            brokers.callback(broker.print_log)
            started.append(broker)
            return broker

        yield start


@pytest.fixture
def start_broker(program, against):
    """A function that creates and starts a broker from `Broker`'s arguments. The broker is removed after the test."""
    yield from starter(program, against, [])


@pytest.fixture(scope="module")
def shared_brokers():
    return []


@pytest.fixture(scope="module")
def share_broker(program, against, shared_brokers):
    """`start_broker` for a fixture whose broker all tests of a module share. That broker must run after each test."""
    yield from starter(program, against, shared_brokers)


@pytest.fixture(autouse=True)
def check_shared_brokers(shared_brokers):
    """Fails the test after which a shared broker is down, and restarts the broker for the next test."""
    yield
    for broker in shared_brokers:
        broker.print_log(30)
        try:
            broker.assert_alive()
        finally:
            if not broker.runs():
                broker.start()


@pytest.fixture
def broker(start_broker):
    """A running broker as `create` configures it, on free ports."""
    return start_broker()
