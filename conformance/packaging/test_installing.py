# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/getting-started/installing.md, typed on a fresh Debian."""

import shlex
import shutil
from collections.abc import Callable
from pathlib import Path

from debian_root import booted, own_control_group

from conftest import cannot_run, needs, needs_namespaces
from support.broker import wait_until
from support.manual import examples

PAGE = "docs/getting-started/installing.md"


def test_the_tarball_and_the_deb_give_running_brokers(packages: Callable[[str], Path], tmp_path: Path) -> None:
    needs("mmdebstrap", "nsenter")
    needs_namespaces()
    group = own_control_group() or cannot_run("systemd needs control groups of version 2")
    [tarball], [deb] = packages("tarball").glob("hind-*-linux-*.tar.gz"), packages("deb").glob("hind*.deb")
    with booted(tmp_path, group) as machine:
        shutil.copy(tarball, machine.root / tarball.name.replace("aarch64", "x86_64"))
        shutil.copy(deb, machine.root / deb.name.replace("arm64", "amd64"))

        # The block ends with a broker in the foreground.
        machine.run("systemd-run --unit typed sh -ec " + shlex.quote(examples(PAGE, "## Tarball")))
        check = "/srv/broker/bin/artemis check node --up --user admin --password CHANGE-ME"
        wait_until(lambda: machine.attempt(check).returncode == 0, 120, "the start", pause=0.2)
        machine.run("systemctl stop typed")

        machine.run("cd /\n" + examples(PAGE, "## deb and rpm"))
        assert [machine.show(unit, "ActiveState") for unit in ("hind", "hind@orders")] == ["active", "active"]
