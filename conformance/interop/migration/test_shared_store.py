# SPDX-License-Identifier: Apache-2.0
"""The backup of a shared store that was active last under Artemis is upgraded, and serves without its primary."""

import subprocess
from contextlib import ExitStack

from support.broker import ACTIVE, PASSWORD, USER, Broker, core_settings
from support.replicated_pair import wait_for_log

LIGHT_JVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx512m"
IMPORTED, BACKUP_ACTIVE, LEFT_TO_PRIMARY = "HIND4304", "AMQ221010", "HIND5008"


def test_the_backup_imports_and_serves_alone(hind, artemis, tmp_path, monkeypatch):
    def client(command, broker):
        words = [hind, command, "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD,
                 "--destination", "queue://orders", "--message-count", "10"]
        return subprocess.run(words, capture_output=True, text=True, check=True, timeout=60).stdout

    monkeypatch.setenv("JAVA_ARGS", LIGHT_JVM)
    flags = ["--nio", "--no-autotune", "--no-web", "--shared-store", "--failover-on-shutdown", "--data", str(tmp_path), "--queues", "orders",
             "--cluster-user", "pair", "--cluster-password", "secret"]
    with ExitStack() as stack:
        primary, backup = pair = [Broker(artemis, flags + role, 180, configure=core_settings(journal_file_size="1M", max_disk_usage=100))
                                  for role in ([], ["--backup"])]
        for broker, peer in (pair, pair[::-1]):
            stack.push(broker)
            broker.create_flags += ["--static-cluster", f"tcp://127.0.0.1:{peer.port('core')}"]
            broker.create()
        primary.start()
        client("producer", primary)
        primary.kill9()
        wait_for_log(backup, backup.launch(), BACKUP_ACTIVE)
        backup.stop(60)
        assert (tmp_path / "journal" / "server.lock").read_bytes()[:1] == b"L"

        for broker in pair:
            subprocess.run([hind, "upgrade", broker.instance], check=True, timeout=60)
        start = backup.launch()
        wait_for_log(backup, start, IMPORTED, ACTIVE)
        assert LEFT_TO_PRIMARY not in backup.log_text(start)
        assert "Consumed: 10 messages" in client("consumer", backup)
