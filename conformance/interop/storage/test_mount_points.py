# SPDX-License-Identifier: Apache-2.0
"""Each data directory is a mount point of its own, in a read-only parent. The broker and its commands write only inside them."""

import re
import shutil
import subprocess

import pytest

from support.broker import Broker, Standby, address_setting, changes, core_settings, free_offsets, wait_until
from support.raw_stomp import RawStomp
from support.replicated_pair import CREDENTIALS, IN_SYNC, half, wait_for_log

pytestmark = [pytest.mark.hind_only, pytest.mark.namespaces("mount")]

DIRECTORIES = ["bindings", "journal", "large-messages", "paging"]
CONFIGURE = changes(core_settings(journal_file_size="64K"), address_setting("paged", max_size_messages=5, page_size_bytes=8192))
MOUNT = " && ".join([*(f'mount --bind "$0"/{it} "$0"/{it}' for it in [".", *DIRECTORIES]), 'mount -o remount,bind,ro "$0"', 'exec "$@"'])


class Mounted(Broker):
    """Its processes have the mounts to themselves. The test sees the same files in plain directories."""

    @property
    def data(self):
        return self.instance / "data"

    def on_host(self, words):
        if "create" in words:
            return words
        for name in DIRECTORIES:
            (self.data / name).mkdir(parents=True, exist_ok=True)
        return ["unshare", "--mount", "sh", "-c", MOUNT, str(self.data), *words]

    def command(self, *words):
        done = subprocess.run(self.on_host([self.instance / "bin" / "artemis", *words]), capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def parts(self, name):
        """The directories of a copy that has pages and large bodies."""
        return [self.data / it / "hind-aside" / name for it in ["journal", "paging", "large-messages"]]


class MountedStandby(Mounted, Standby):
    pass


def send(client, queue, count, size):
    for _ in range(count):
        client.send(f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\npersistent:true\nreceipt:1\n\n{'x' * size}\0")
        client.expect("RECEIPT")


def fill(broker):
    with RawStomp(broker.port("stomp"), 60) as client:
        client.connect()
        send(client, "plain", 100, 2000)
        send(client, "paged", 40, 1000)
        send(client, "large", 1, 300_000)


def damage(broker):
    segment = min(broker.data.glob("journal/*.hjn"), key=lambda it: int(re.search(r"\d+", it.name)[0]))
    with segment.open("r+b") as file:
        file.seek(30_000)
        file.write(b"damage")


def assert_each_part_is_on_its_volume(broker, name):
    journal, paging, large_messages = broker.parts(name)
    assert list(journal.glob("*.hjn")) and not [it for it in journal.iterdir() if it.is_dir()]
    assert list(paging.glob("paging/*.hpg")) and list(large_messages.glob("large-messages/*.hlm"))


def test_a_backup_sets_its_data_aside_and_drops_old_copies(hind):
    first, second = free_offsets(2)
    keep_one = changes(CONFIGURE, lambda xml: re.sub(
        r"<backup/>|<backup>", lambda it: "<backup><max-saved-replicated-journals-size>1</max-saved-replicated-journals-size>"
        + ("</backup>" if "/" in it[0] else ""), xml))
    with (half(Mounted, hind, first, second, configure=CONFIGURE) as primary,
          half(MountedStandby, hind, second, first, "--backup", configure=keep_one) as backup):
        wait_for_log(backup, 0, IN_SYNC)
        for name in ["oldreplica.1", "oldreplica.2", "oldreplica.3"]:
            fill(primary)
            assert backup.stop() == 0
            if name == "oldreplica.2":
                # Where release 0.5.0 had it. The broker cannot delete it there, and goes on.
                shutil.move(backup.parts("oldreplica.1")[0], backup.data)
                for part in backup.parts("oldreplica.1")[1:]:
                    shutil.rmtree(part)
                assert f"in {backup.data / 'oldreplica.1'}" in backup.command("activation", "list")
            damage(backup)
            wait_for_log(backup, backup.launch(), name, IN_SYNC)
            assert_each_part_is_on_its_volume(backup, name)
            assert re.findall(r"^ +in (.*)", backup.command("activation", "list"), re.MULTILINE) == list(map(str, backup.parts(name)))
        assert sorted(backup.data.glob("*/hind-aside/*")) == sorted(backup.parts("oldreplica.3"))


def test_the_data_commands_work_and_an_archive_has_no_copy(start_broker, tmp_path):
    broker = start_broker(Mounted, configure=CONFIGURE)
    fill(broker)
    assert broker.stop() == 0
    damage(broker)
    report = broker.command("data", "recover")
    assert re.findall(r"kept in (.*);", report) == list(map(str, broker.parts("damaged.1")))
    assert_each_part_is_on_its_volume(broker, "damaged.1")
    broker.command("data", "compact")
    broker.start()
    archive = tmp_path / "archive.hind"
    broker.command("backup", archive)
    assert broker.stop() == 0
    assert b"damaged.1" not in archive.read_bytes()
    broker.command("restore", archive, "--force")
    assert_each_part_is_on_its_volume(broker, "damaged.1")
    assert "Kept: 40 messages of queue paged" in broker.command("data", "recover")
    broker.start()


def test_a_colocated_backup_lives_inside_its_hosts_directories(start_broker):
    def policy(backup_port_offset):
        colocated = "<request-backup>true</request-backup><backup-request-retry-interval>200</backup-request-retry-interval>"
        colocated += f"<backup-port-offset>{backup_port_offset}</backup-port-offset>"
        return lambda xml: xml.replace("</core>", f"<ha-policy><replication><colocated>{colocated}</colocated></replication></ha-policy></core>")

    offsets, nodes = sorted(free_offsets(4)), []
    for own, peer, hosted in [(offsets[0], offsets[1], offsets[2]), (offsets[1], offsets[0], offsets[3])]:
        flags = ["--clustered", *CREDENTIALS, "--static-cluster", f"tcp://127.0.0.1:{61616 + peer}"]
        nodes.append(start_broker(Mounted, create_flags=flags, offset=own, configure=policy(hosted - own)))
    for node in nodes:
        wait_until(lambda node=node: list(node.data.glob("journal/colocated_backup_01/*.hjn")), 60, "the journal of a hosted backup")
        wait_for_log(node, 0, IN_SYNC)
