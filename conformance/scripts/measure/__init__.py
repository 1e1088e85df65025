# SPDX-License-Identifier: Apache-2.0
"""The parts of the benchmark scripts. They start brokers with the interop suite's `support.broker`."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "interop"))
