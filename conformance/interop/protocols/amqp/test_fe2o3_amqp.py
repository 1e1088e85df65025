# SPDX-License-Identifier: Apache-2.0
"""fe2o3-amqp's scenarios in `fe2o3_amqp/`. Cargo builds them, into HIND_INTEROP_TARGET_DIR if that is set."""

import os
import subprocess
from pathlib import Path

import pytest

pytestmark = [pytest.mark.exclusive, pytest.mark.needs("cargo")]


def test_scenarios(broker, tmp_path):
    manifest = Path(__file__).with_name("fe2o3_amqp") / "Cargo.toml"
    command = ["cargo", "run", "--quiet", "--locked", "--manifest-path", manifest, "--", f"amqp://a:a@{broker.host}:{broker.port('amqp')}"]
    subprocess.run(command, env=os.environ | {"CARGO_TARGET_DIR": os.environ.get("HIND_INTEROP_TARGET_DIR", str(tmp_path))}, check=True)
