#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the latency of a persistent send, and of a request with its reply, on Hind and Artemis, and prints Markdown.

Core JMS clients make 100 of each a second. Meanwhile 2 MB a second pass through pages, and as much through the journal, where
messages that stay behind make compaction necessary.
"""

import argparse
import json
import re
from pathlib import Path

from measure import jms
from measure.peers import PAGED, Contender, pair, started
from measure.report import header, row

from support.broker import PASSWORD, USER

QUANTILES = {"p50": 0.5, "p99": 0.99, "p99.9": 0.999, "Longest": 1}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, type=Path, metavar="PATH")
    parser.add_argument("--artemis", required=True, type=Path, metavar="PATH")
    parser.add_argument("--seconds", type=int, default=300, help="for each broker; default: %(default)s")
    parser.add_argument("--warm-up", type=int, default=20, metavar="SECONDS", help="default: %(default)s")
    parser.add_argument("--only", default="", metavar="REGEX", help="of titles such as 'Hind, pair'")
    options = parser.parse_args()
    brokers = [Contender(it.title(), it, str(getattr(options, it).absolute())) for it in ("hind", "artemis")]
    header("Broker", "Latency, ms", *QUANTILES)
    for shape, start in (("alone", started), ("pair", pair)):
        for broker in brokers:
            if not re.search(options.only, title := f"{broker.label}, {shape}"):
                continue
            with start(broker) as running, jms.started_clients(options.artemis, 1, jms.SOURCE.with_name("Latency.java")) as clients:
                answer = clients.ask(f"tcp://{running.address('core')}", USER, PASSWORD, f"{PAGED}.backlog", options.warm_up, options.seconds)
            for call, micros in json.loads(answer).items():
                row(title, call, *(f"{micros[round(it * (len(micros) - 1))] / 1000:.2f}" for it in QUANTILES.values()))


if __name__ == "__main__":
    main()
