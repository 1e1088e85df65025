# SPDX-License-Identifier: Apache-2.0
"""`hind restore --trial`. See docs/guides/backup.md, "A rehearsal"."""

import json
import re
import select
import shutil
import socket
import subprocess
from contextlib import ExitStack

import pytest

from storage.archives import held, put, restore, run, wipe
from support.broker import Broker, changes, core_settings, wait_until
from support.replicated_pair import CREDENTIALS, use_program, wait_for_log
from upgrade.clients import SECONDS, Stomp

pytestmark = pytest.mark.hind_only
FLAGS = ["--no-autotune", "--no-web"]
TRIAL = "HIND4130"
REFUSED = "this broker is a trial"


@pytest.fixture
def outside():
    """A port that stands for everything in production."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


def is_dialled(server):
    return bool(select.select([server], [], [], 0)[0])


@pytest.fixture
def original(start_broker):
    broker = start_broker(create_flags=FLAGS)
    put(broker, "large", range(3))
    return broker


@pytest.fixture
def archive(original, tmp_path):
    run(original, "backup", tmp_path / "broker.hind")
    return tmp_path / "broker.hind"


@pytest.fixture
def create(hind):
    """A function that creates an instance, and does not start it."""
    with ExitStack() as stack:
        def make(*flags, configure=None):
            broker = Broker(hind, [*FLAGS, *flags], configure=configure)
            stack.callback(shutil.rmtree, broker.home)
            stack.callback(broker.end)
            stack.callback(broker.print_log)
            broker.create()
            return broker

        yield make


def links(target, name):
    bridge = f'<bridge name="{name}"><queue-name>large</queue-name><static-connectors><connector-ref>node0</connector-ref></static-connectors></bridge>'
    return core_settings(bridges=bridge, broker_connections=f'<amqp-connection name="{name}" uri="{target}"><mirror/></amqp-connection>')


@pytest.mark.parametrize("policy", ["witness", "shared-store"])
def test_a_trial_reaches_nothing_that_its_configuration_a_reload_or_management_names(create, original, outside, tmp_path, policy):
    target, shared, archive = f"tcp://127.0.0.1:{outside.getsockname()[1]}", tmp_path / "shared", tmp_path / "stored.hind"
    flags = ["--replicated", "--witness", target] if policy == "witness" else ["--shared-store"]
    lock = f"""<lock-coordinator name="site"><class-name>org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager</class-name>
        <lock-id>site</lock-id><properties><property key="locks-folder" value="{shared}"/></properties></lock-coordinator>"""
    edit = changes(core_settings(lock_coordinators=lock, node_manager_lock_directory=shared, configuration_file_refresh_period=50),
                   lambda xml: xml.replace('<acceptor name="stomp"', '<acceptor lock-coordinator="site" name="stomp"'))
    trial = create(*flags, *CREDENTIALS, "--static-cluster", target, "--data", str(shared), configure=edit)
    xml = trial.instance / "etc" / "broker.xml"
    plain = xml.read_text()
    xml.write_text(links(target, "first")(plain))
    with Stomp(original.port("stomp")) as client:
        client.create_queue("stored")
        client.manage("broker", "addConnector", "stored", f"tcp://127.0.0.1:{original.port('core')}")
        client.manage("broker", "createBridge", json.dumps({"name": "stored", "queue-name": "stored", "static-connectors": ["stored"]}))
    run(original, "backup", archive)
    shutil.rmtree(shared, ignore_errors=True)
    restore(trial, archive, "--trial")

    for _ in range(2):
        trial.end()
        trial.start()
        wait_for_log(trial, trial.log_start, TRIAL, REFUSED)
    xml.write_text(links(target, "second")(plain).replace("<addresses>", '<addresses><address name="reloaded"><anycast/></address>'))
    with Stomp(trial.port("stomp")) as client:
        wait_until(lambda: "reloaded" in client.manage("broker", "getAddressNames"), SECONDS, "the reload", pause=0.05)
        client.manage("broker", "addConnector", "made", target)
        client.manage("broker", "createBridge", json.dumps({"name": "made", "queue-name": "large", "static-connectors": ["made"]}))
        wait_until(lambda: re.search(f"made.*{REFUSED}", trial.log_text()), SECONDS, "the refusal of the bridge", pause=0.05)
        assert sorted(client.manage("broker", "getBridgeNames")) == ["made", "stored"]
        assert json.loads(client.manage("broker", "listBrokerConnections")) == []
    assert held(trial, "large") == [0, 1, 2]
    assert not is_dialled(outside) and not shared.exists()

    # Without the trial's data, the same instance does reach out.
    wipe(trial)
    trial.launch()
    wait_until(lambda: is_dialled(outside), SECONDS, "a connection of the normal broker", pause=0.05)


def test_a_trial_replaces_only_a_trial_and_never_becomes_a_normal_broker(create, original, archive):
    original.stop()
    assert "has had data of its own" in run(original, "restore", archive, "--trial", "--force", fails=True)
    unstarted = create()
    restore(unstarted, archive)
    assert "a trial never replaces" in run(unstarted, "restore", archive, "--trial", "--force", fails=True)

    trial = create()
    restore(trial, archive, "--trial")
    trial.start()
    put(trial, "large", range(3, 4))
    trial.stop()
    assert "is a trial" in run(trial, "restore", archive, "--force", fails=True)
    assert "holds the data of `restore --trial`" in run(unstarted, "run", "--journal", trial.instance / "data" / "journal", fails=True)
    restore(trial, archive, "--trial", "--force")
    trial.start()
    assert held(trial, "large") == [0, 1, 2] and TRIAL in trial.log_text(trial.log_start)
    trial.stop()
    (trial.instance / "data" / "journal" / "trial.state").write_bytes(b"")
    assert "the mark of this trial is damaged" in run(trial, "run", fails=True)


@pytest.mark.given("--previous-hind")
@pytest.mark.previous_level(5)
def test_a_release_that_knows_no_trial_refuses_its_data(request, create, archive):
    trial = create()
    restore(trial, archive, "--trial")
    trial.start()
    trial.stop()
    use_program(trial, request.config.getoption("--previous-hind"))
    done = subprocess.run([trial.instance / "bin" / "artemis", "run"], capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 1 and "level 6" in done.stdout + done.stderr, done
