# SPDX-License-Identifier: Apache-2.0
"""`hind why` against a replicated pair. The scenarios of the ha crate stage the other causes."""

import json
import socket
import subprocess
from contextlib import ExitStack

from support.broker import wait_until
from support.replicated_pair import PASSIVE, REDIRECT, ReplicatedPair, log_end, wait_for_log


def causes(hind, *brokers):
    urls = [f"tcp://127.0.0.1:{broker.port('core')}" for broker in brokers]
    url = urls[0] if len(urls) == 1 else f"({','.join(urls)})"
    done = subprocess.run([hind, "why", "DLQ", "--json", "--url", url], capture_output=True, text=True, timeout=60, check=False)
    assert done.stdout, done.stderr
    findings = json.loads(done.stdout)["findings"]
    assert done.returncode == (1 if findings else 0)
    return [finding["cause"] for finding in findings]


def is_listening(broker):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", broker.port("core"))) == 0


def test_a_url_that_leads_to_a_passive_broker_is_named(hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, flags=REDIRECT)
        assert causes(hind, pair.primary) == []
        assert causes(hind, pair.backup) == ["standby"]
        assert causes(hind, pair.backup, pair.primary) == []

        pair.end(pair.backup, kill=False)
        pair.end(pair.primary, kill=False)
        mark = log_end(pair.backup)
        pair.backup.launch()
        wait_for_log(pair.backup, mark, PASSIVE)
        wait_until(lambda: is_listening(pair.backup), 30, "the backup's acceptor", pause=0.05)
        assert causes(hind, pair.backup) == ["standby"]
