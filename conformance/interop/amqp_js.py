#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs rhea's scenarios against a broker; NODE_PATH says where `rhea` and `ws` are installed."""

import subprocess
import sys
from pathlib import Path

from amqp_broker import amqp_arguments, amqp_broker, is_artemis
from support.broker import acceptor_parameters, limit_time

FEATURES = Path(__file__).parent / "amqp_js" / "features.js"


def main():
    options = amqp_arguments(__doc__.splitlines()[0]).parse_args()
    limit_time(options.seconds)
    with amqp_broker(options, acceptor_parameters("artemis", webSocketCompressionSupported="true")) as broker:
        # WebSocket is served where all protocols share a port.
        command = ["node", str(FEATURES), broker.host, str(broker.port("core")), *["like-artemis"] * is_artemis(options)]
        status = subprocess.run(command, check=False, timeout=options.seconds - 10).returncode
        broker.assert_alive()
        if status:
            broker.print_log()
    return 1 if status else 0


if __name__ == "__main__":
    sys.exit(main())
