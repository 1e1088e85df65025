# SPDX-License-Identifier: Apache-2.0
"""Options and fixtures of the tests of the packages."""

import os
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import NoReturn

import pytest

from support.left_out import leave_out

REPOSITORY = Path(__file__).resolve().parents[2]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--hind", default="target/debug/hind", help="the program to package (default: %(default)s)")
    parser.addoption("--artemis", help="bin/artemis of an Artemis distribution; without it, tests that need one are skipped")
    parser.addoption("--packages", help="a folder that packaging/build has filled; without it, the packages are built from --hind")
    parser.addoption("--portable", help="for test_portable.py: a folder with the packages of both architectures")
    parser.addoption("--sysroots", help="for test_portable.py: a conda prefix with the sysroots of glibc 2.28 for both architectures")
    parser.addoption("--long", action="store_true", help="also run the tests with the marker `long`")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    if not config.getoption("--long"):
        leave_out(config, items, lambda item: "--long" if item.get_closest_marker("long") else None)


def cannot_run(reason: str) -> NoReturn:
    """Skips the test, or fails it under CI=true."""
    if os.environ.get("CI") == "true":
        pytest.fail(reason)
    pytest.skip(reason)


def needs(*programs: str) -> None:
    missing = [program for program in programs if not shutil.which(program)]
    if missing:
        cannot_run(f"not installed: {', '.join(missing)}")


def needs_namespaces() -> None:
    needs("unshare", "ip")
    probe = subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "true"], capture_output=True, check=False)
    if probe.returncode != 0:
        cannot_run("this user may not make mount, network and process namespaces")


@pytest.fixture(scope="session")
def hind(request: pytest.FixtureRequest) -> Path:
    """The program under test."""
    program = Path(request.config.getoption("--hind")).resolve()
    assert program.is_file(), f"{program} does not exist: build it, or name another by --hind"
    return program


@pytest.fixture(scope="session")
def artemis(request: pytest.FixtureRequest) -> Path:
    """The launcher of a real Artemis."""
    launcher = request.config.getoption("--artemis")
    if not launcher or not Path(launcher).is_file():
        cannot_run("--artemis names no Artemis")
    return Path(launcher).resolve()


@pytest.fixture(scope="session")
def ready_made(request: pytest.FixtureRequest) -> Path | None:
    """The folder of --packages. Only its packages have the size of a release."""
    folder = request.config.getoption("--packages")
    return Path(folder).resolve() if folder else None


@pytest.fixture(scope="session")
def packages(request: pytest.FixtureRequest, ready_made: Path | None, tmp_path_factory: pytest.TempPathFactory) -> Callable[[str], Path]:
    """A function from a kind of package (`deb`, `image` …) to the folder that holds it. Each kind is built once."""
    built: dict[str, Path] = {}

    def folder(kind: str) -> Path:
        if ready_made:
            return ready_made
        if kind not in built:
            out = tmp_path_factory.mktemp(f"{kind} packages")
            command = [REPOSITORY / "packaging" / "build", "--fast", "--program", request.getfixturevalue("hind"), "--out", out, kind]
            subprocess.run(command, check=True, timeout=900)
            built[kind] = out
        return built[kind]

    return folder
