#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Fills a queue with persistent messages of 1 KiB over STOMP, with a receipt for every thousandth and the last.

    fill.py PORT COUNT [QUEUE]
"""

import sys

import measure  # noqa: F401 (makes `support` importable)

from support import flood

if __name__ == "__main__":
    flood.fill(int(sys.argv[1]), sys.argv[3] if len(sys.argv) > 3 else "recovery", int(sys.argv[2]), more=b"content-length:1024\n")
