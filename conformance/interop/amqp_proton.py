#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""python-qpid-proton, unmodified and by hand, through everything that AMQP 1.0 lets a client say to a broker."""

import importlib
import sys

from amqp_broker import amqp_arguments, amqp_broker, is_artemis
from amqp_proton import scenario
from support.broker import limit_time

SUBJECTS = ["messages", "nodes", "settling", "subscriptions", "transactions"]


def main():
    options = amqp_arguments(__doc__).parse_args()
    limit_time(options.seconds)
    for subject in SUBJECTS + ["restarts"] * (not options.address):
        importlib.import_module(f"amqp_proton.{subject}")
    with amqp_broker(options) as broker:
        return scenario.run(broker, options.only, another=is_artemis(options))


if __name__ == "__main__":
    sys.exit(main())
