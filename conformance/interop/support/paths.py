# SPDX-License-Identifier: Apache-2.0
"""Folders of the repository."""

from pathlib import Path

INTEROP = Path(__file__).resolve().parents[1]
REPOSITORY = INTEROP.parents[1]
TLS_SAMPLES = REPOSITORY / "tls" / "src" / "store" / "samples"
