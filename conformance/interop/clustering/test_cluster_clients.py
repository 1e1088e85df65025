# SPDX-License-Identifier: Apache-2.0
"""Runs `cluster_clients.py`, whose JVM must not stay in this process."""

import subprocess
import sys
from pathlib import Path


def test_subscriptions_replies_and_transactions_of_every_protocol_cross_the_cluster(hind, artemis):
    script = Path(__file__).parents[1] / "cluster_clients.py"
    subprocess.run([sys.executable, script, "--hind", hind, "--artemis", artemis], check=True, timeout=330)
