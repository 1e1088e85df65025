# SPDX-License-Identifier: Apache-2.0
"""The scenarios of paho.golang, in go/main.go."""

import subprocess
from pathlib import Path

import pytest


@pytest.mark.needs("go")
def test_the_scenarios_of_paho_golang(broker, tmp_path):
    program = tmp_path / "paho_go"
    subprocess.run(["go", "build", "-mod=readonly", "-o", program, "."], cwd=Path(__file__).parent / "go", check=True, timeout=590)
    subprocess.run([program, str(broker.port("mqtt"))], check=True, timeout=590)
    broker.assert_alive()
