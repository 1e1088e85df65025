# SPDX-License-Identifier: Apache-2.0
"""The tarball, used as an Artemis home, and the licence list."""

import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from conftest import REPOSITORY
from support.broker import Broker


def run(*command: str | Path, cwd: Path | None = None) -> str:
    return subprocess.run(command, cwd=cwd, stdout=subprocess.PIPE, text=True, timeout=300, check=True).stdout


@pytest.fixture
def home(packages: Callable[[str], Path], tmp_path: Path) -> Path:
    [tarball] = packages("tarball").glob("hind-*-linux-*.tar.gz")
    assert f"{tarball.name}: OK" in run("sha256sum", "--check", "SHA256SUMS", cwd=tarball.parent)
    folder = tmp_path / "old home"
    folder.mkdir()
    run("tar", "-xzf", tarball, "--strip-components=1", "-C", folder)
    return folder


def test_an_instance_of_the_home_carries_a_message(home: Path) -> None:
    with Broker(home / "bin" / "artemis") as broker:
        artemis, options = broker.instance / "bin" / "artemis", ["--user", "a", "--password", "a", "--message-count", "1"]
        run(artemis, "producer", *options, "--message", "first-order")
        assert "first-order" in run(artemis, "consumer", *options, "--verbose")


def test_an_instance_follows_a_linked_home_to_the_next_version(home: Path, tmp_path: Path) -> None:
    link, instance = tmp_path / "current", tmp_path / "an instance"
    link.symlink_to(home)
    run(link / "bin" / "artemis", "create", instance, "--silent", "--no-autotune")
    link.unlink()
    link.symlink_to(shutil.move(home, tmp_path / "new home"))
    assert str(link) in run(instance / "bin" / "artemis", "version")


def test_upgrade_moves_an_instance_to_the_home_that_runs_it(home: Path, tmp_path: Path) -> None:
    instance, new = tmp_path / "an instance", shutil.copytree(home, tmp_path / "new home")
    run(home / "bin" / "artemis", "create", instance, "--silent", "--no-autotune")
    run(new / "bin" / "artemis", "upgrade", instance)
    shown = run(instance / "bin" / "artemis", "version")
    assert str(new) in shown and str(home) not in shown


def test_the_home_has_the_schemas_and_the_files_for_monitoring(home: Path) -> None:
    assert {it.name for it in (home / "schema").iterdir()} == {"activemq.xsd", "artemis-configuration.xsd", "artemis-server.xsd"}
    assert {it.name for it in (home / "monitoring").iterdir()} == {"alerts.yml", "grafana-dashboard.json"}


def test_the_licence_list_has_linked_crates_only(home: Path) -> None:
    text = (home / "THIRD-PARTY-LICENSES").read_text()
    names = {line.split()[0] for line in text.split("=====")[0].splitlines() if line.endswith("]")}
    assert {"tokio", "rustls", "aws-lc-sys"} <= names
    assert not {"serde_derive", "cc", "hind-engine"} & names
    assert "Permission is hereby granted" in text


@pytest.mark.parametrize(("declared", "error"), [("", "declares no licence"), ('license = "MIT"', "contains no text of its licence")])
def test_a_dependency_without_a_licence_fails_the_list(tmp_path: Path, declared: str, error: str) -> None:
    for name, rest in [("program", '[dependencies]\nlibrary.path = "../library"'), ("library", declared)]:
        (tmp_path / name / "src").mkdir(parents=True)
        (tmp_path / name / "src" / "lib.rs").touch()
        (tmp_path / name / "Cargo.toml").write_text(f'[package]\nname = "{name}"\nversion = "1.0.0"\nedition = "2021"\n{rest}\n')
    run("cargo", "generate-lockfile", "--offline", cwd=tmp_path / "program")
    command = [REPOSITORY / "packaging" / "licenses.py", tmp_path / "program" / "Cargo.toml"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert f"library 1.0.0 {error}" in done.stderr
