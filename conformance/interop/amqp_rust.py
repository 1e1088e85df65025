#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the scenarios of fe2o3-amqp in `amqp_rust/` against a broker; Cargo fetches it."""

import os
import subprocess
import sys
import tempfile
from pathlib import Path

from amqp_broker import amqp_arguments, amqp_broker
from support.broker import limit_time

PROJECT = Path(__file__).parent / "amqp_rust" / "Cargo.toml"


def main():
    options = amqp_arguments(__doc__.splitlines()[0]).parse_args()
    limit_time(options.seconds)
    with tempfile.TemporaryDirectory(prefix="hind-amqp-rust.") as scratch, amqp_broker(options) as broker:
        run = ["cargo", "run", "--quiet", "--locked", "--manifest-path", str(PROJECT), "--", f"amqp://a:a@{broker.host}:{broker.port('amqp')}"]
        status = subprocess.run(run, env=os.environ | {"CARGO_TARGET_DIR": os.environ.get("HIND_INTEROP_TARGET_DIR", scratch)}, check=False).returncode
        broker.assert_alive()
        if status:
            broker.print_log()
    return 1 if status else 0


if __name__ == "__main__":
    sys.exit(main())
