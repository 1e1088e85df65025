# SPDX-License-Identifier: Apache-2.0
"""The scenarios of mqtt.js, in js/features.js. NODE_PATH names the folder in which the client is installed."""

import subprocess
from pathlib import Path

import pytest


@pytest.mark.needs("node")
def test_the_scenarios_of_mqtt_js(broker):
    features = Path(__file__).parent / "js" / "features.js"
    subprocess.run(["node", features, str(broker.port("mqtt")), str(broker.port("core"))], check=True, timeout=590)
    broker.assert_alive()
