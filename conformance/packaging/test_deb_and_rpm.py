# SPDX-License-Identifier: Apache-2.0
"""The deb and the rpm, installed in a fresh Debian root and run by its systemd."""

import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from debian_root import Machine, booted, own_control_group

from conftest import cannot_run, needs, needs_namespaces
from support.broker import wait_until
from support.manual import blocks, examples, filled

ARTEMIS = "/var/lib/hind/bin/artemis"
LOGIN = '--user admin --password "$(cat /etc/hind/initial-password)"'
ONE_MESSAGE = "--destination queue://orders --message-count 1"
DATA = "cd /var/lib/hind/data; find . -type f -exec sha256sum {} + | sort"
# Debian's rpm knows nothing of the packages that dpkg has installed.
INSTALL = {"deb": "dpkg --install /hind.deb", "rpm": "rpm --upgrade --force --nodeps /hind.rpm"}
REMOVE = {"deb": ["dpkg --remove hind", "dpkg --purge hind"], "rpm": ["rpm --erase hind"]}


@pytest.fixture(scope="module", params=["deb", "rpm"])
def kind(request: pytest.FixtureRequest) -> str:
    return str(request.param)


@pytest.fixture(scope="module")
def machine(kind: str, packages: Callable[[str], Path], tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    needs("mmdebstrap", "nsenter")
    needs_namespaces()
    group = own_control_group() or cannot_run("systemd needs control groups of version 2")
    [package] = packages(kind).glob(f"hind*.{kind}")
    with booted(tmp_path_factory.mktemp("root"), group) as machine:
        shutil.copy(package, machine.root / f"hind.{kind}")
        machine.run(INSTALL[kind])
        assert machine.show("hind", "ActiveState") == "inactive"
        yield machine


@pytest.fixture
def running(machine: Machine) -> Machine:
    machine.run("systemctl reset-failed; systemctl enable --now hind")
    return machine


def send(machine: Machine, text: str) -> None:
    machine.run(f"{ARTEMIS} producer {LOGIN} {ONE_MESSAGE} --message {text}")


def receive(machine: Machine) -> str:
    return machine.run(f"{ARTEMIS} consumer {LOGIN} {ONE_MESSAGE} --verbose --break-on-null --receive-timeout 30000")


def await_log(machine: Machine, instance: str, text: str) -> None:
    wait_until(lambda: machine.attempt(f"grep -q {text} /var/log/{instance}/artemis.log").returncode == 0, 120, f"{text} of {instance}", pause=0.2)


def received(machine: Machine, protocol: str, counter: str) -> int:
    names, values = (line.split() for line in machine.run(f"grep ^{protocol}: /proc/net/snmp").splitlines())
    return int(values[names.index(counter)])


def test_lintian_finds_no_error(packages: Callable[[str], Path]) -> None:
    needs("lintian")
    [package] = packages("deb").glob("hind*.deb")
    subprocess.run(["lintian", "--allow-root", "--fail-on", "error", package], check=True)


@pytest.mark.parametrize("unit", ["hind.service", "hind-witness.service"])
def test_systemd_accepts_the_units(machine: Machine, unit: str) -> None:
    assert machine.run(f"systemd-analyze verify --man=no {unit} 2>&1") == ""
    print(machine.run(f"systemd-analyze security --offline=yes --threshold=25 {unit}").splitlines()[-1])


def test_the_alert_rules_and_the_dashboard_are_installed(machine: Machine) -> None:
    assert machine.run("ls /usr/share/hind/monitoring").split() == ["alerts.yml", "grafana-dashboard.json"]


def test_the_default_instance_is_on_loopback_and_needs_its_generated_password(running: Machine) -> None:
    sockets = [line.split() for line in running.run("cat /proc/net/tcp /proc/net/tcp6").splitlines()]
    assert {fields[1].split(":")[0] for fields in sockets if fields[3] == "0A"} - {"00000000000000000000000001000000"} == {"0100007F"}
    assert running.run("stat -c '%U %a %s' /etc/hind/initial-password") == "hind 600 33"
    for login in ["", "--user admin --password admin"]:
        assert running.attempt(f"hind producer --silent {login} {ONE_MESSAGE}").returncode == 1
    send(running, "first-order")
    assert "first-order" in receive(running)


def test_commands_of_root_leave_the_service_able_to_manage_users(running: Machine) -> None:
    running.run(f"{ARTEMIS} user add --user-command-user ann --user-command-password secret --role amq --silent")
    running.run(f"""{ARTEMIS} manage {LOGIN} broker addUser '["bob", "secret", "amq", false]'""")
    running.run("hind check node --up --user bob --password secret")
    assert running.run("find /etc/hind /var/log/hind /var/lib/hind/data /var/lib/hind/lock ! -user hind") == ""
    assert running.run("stat -c %U /var/lib/hind /var/lib/hind/bin /var/lib/hind/bin/artemis").split() == ["root"] * 3


def test_a_killed_broker_is_restarted_and_a_stopped_one_is_not(running: Machine) -> None:
    running.run("systemctl kill --signal KILL hind")
    restarted = ("1", "active")
    wait_until(lambda: (running.show("hind", "NRestarts"), running.show("hind", "ActiveState")) == restarted, 120, "the restart", pause=0.2)
    running.run(f"{ARTEMIS} check node --up {LOGIN}; {ARTEMIS} stop")
    wait_until(lambda: running.show("hind", "ActiveState") == "inactive", 120, "the stop", pause=0.2)
    assert running.show("hind", "Result") == "success"


def test_a_further_instance_may_ping_and_discover(machine: Machine) -> None:
    # The network check ignores loopback addresses.
    for change in ["address add 192.0.2.1/32 dev lo", "route add 224.0.0.0/4 dev lo"]:
        subprocess.run(["nsenter", "--target", str(machine.init), "--net", "ip", *change.split()], check=True)
    options = "--port-offset 1 --ping 192.0.2.1 --clustered --cluster-user member --cluster-password 'a $ecret'"
    machine.run(f"/usr/lib/hind/create-instance second {options}; systemctl start hind@second")
    machine.run('/var/lib/hind-second/bin/artemis check node --up --user admin --password "$(cat /etc/hind-second/initial-password)"')
    wait_until(lambda: received(machine, "Icmp", "InEchoReps") and received(machine, "Udp", "InDatagrams"), 120, "traffic", pause=0.2)
    machine.run("systemctl stop hind@second")
    for name, error in [("second", "exists already"), ("../x", "is not a name"), ("witness", "belongs to")]:
        assert error in machine.attempt(f"/usr/lib/hind/create-instance {name}").stderr


def test_the_witness_needs_its_credentials_and_lets_a_pair_fail_over(machine: Machine) -> None:
    assert machine.attempt("systemctl start hind-witness").returncode != 0
    machine.run("systemctl stop hind-witness; systemctl reset-failed")
    machine.run(examples("docs/getting-started/installing.md", "### A witness"))
    pair = "--replicated --witness tcp://127.0.0.1:7000 --cluster-user pair --cluster-password CHANGE-ME-1 --allow-anonymous"
    machine.run(f"""/usr/lib/hind/create-instance a {pair} --port-offset 100 --static-cluster tcp://127.0.0.1:61816
        /usr/lib/hind/create-instance b {pair} --port-offset 200 --static-cluster tcp://127.0.0.1:61716 --backup
        systemctl start hind@a hind@b""")
    assert "CHANGE-ME" not in machine.run(f"cat /proc/{machine.show('hind-witness', 'MainPID')}/cmdline")
    await_log(machine, "hind-b", "AMQ221024")
    # Only an arbiter lets the backup replace a broker that is silent.
    machine.run("systemctl kill --signal STOP hind@a")
    await_log(machine, "hind-b", "AMQ221007")
    machine.run("systemctl kill --signal CONT hind@a; systemctl stop hind@a hind@b hind-witness")


def recipe(machine: Machine, script: str) -> str:
    """Runs a script of the guide to backups in root's folder, as its section on the packages says."""
    script = script.replace("hind create TRIAL --silent", "/usr/lib/hind/create-instance trial")
    for name, unit in [("INSTANCE", "hind"), ("TRIAL", "hind@trial"), ("NEW", "hind@new")]:
        script = re.sub(rf"{name}/bin/artemis-service (\w+)", rf"systemctl \1 {unit}", script).replace(name, f"/var/lib/{unit.replace('@', '-')}")
    return machine.run(f"cd ~root\n{script}")


def test_root_follows_the_guide_to_backups(running: Machine) -> None:
    page, login = "docs/guides/backup.md", {"--user admin": LOGIN}
    running.run("echo securityRoles.audit.auditors.browse=true >/etc/hind/broker.properties")
    send(running, "saved-order")
    recipe(running, filled(blocks(page, "# Backup and restore")[0], login))
    assert running.run("stat -c '%U %a' ~root/broker.hind") == "root 600"
    assert re.search(r"\|orders +\|orders +\| *0 *\| *1 *\|", recipe(running, examples(page, "## A rehearsal")))
    await_log(running, "hind-trial", "HIND4130")

    running.run(f"{ARTEMIS} queue purge --name orders {LOGIN}")
    recipe(running, filled(examples(page, "## Getting one queue back"), login))
    assert "saved-order" in receive(running)
    recipe(running, blocks(page, "## Restoring")[0])
    assert "saved-order" in receive(running)

    running.run("systemctl stop hind; /usr/lib/hind/create-instance new")
    recipe(running, examples(page, "### A new instance"))
    running.run("systemctl start hind@new")
    assert "auditors" in running.run(f"""{ARTEMIS} manage {LOGIN} broker getRolesAsJSON '["audit"]'""")
    assert "saved-order" in receive(running)
    running.run("systemctl stop hind@new")
    assert running.run("find /etc/hind-new /var/lib/hind/data /var/lib/hind-new/data /var/lib/hind-trial/data ! -user hind") == ""
    running.run("rm /etc/hind/broker.properties")


def test_upgrade_and_removal_keep_the_data(kind: str, running: Machine) -> None:
    send(running, "kept-order")
    running.run("echo '<!-- edited -->' >>/etc/hind/broker.xml")
    configuration, process = running.run("sha256sum /etc/hind/*"), running.show("hind", "MainPID")
    running.run(INSTALL[kind])
    assert running.run("sha256sum /etc/hind/*") == configuration
    assert running.show("hind", "MainPID") not in ["0", process]

    running.run(REMOVE[kind][0])
    assert running.show("hind", "MainPID") == "0"
    assert running.run("sha256sum /etc/hind/*") == configuration
    data = running.run(DATA)
    for command in REMOVE[kind][1:]:
        running.run(f"{command}; test ! -e /etc/hind")
    running.run(INSTALL[kind])
    assert running.run(DATA) == data
    running.run("systemctl start hind")
    assert "kept-order" in receive(running)
