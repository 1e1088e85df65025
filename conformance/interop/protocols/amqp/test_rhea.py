# SPDX-License-Identifier: Apache-2.0
"""rhea's scenarios in `rhea.js`. NODE_PATH names the folder that holds `rhea` and `ws`."""

import subprocess
from pathlib import Path

import pytest

from support.broker import acceptor_parameters


@pytest.mark.needs("node")
def test_scenarios(start_broker, against):
    broker = start_broker(anonymous=False, configure=acceptor_parameters("artemis", webSocketCompressionSupported="true"))
    # WebSocket is served where all protocols share a port.
    command = ["node", Path(__file__).with_name("rhea.js"), broker.host, str(broker.port("core"))]
    subprocess.run(command + ["like-artemis"] * (against == "artemis"), check=True, timeout=600)
    broker.assert_alive()
