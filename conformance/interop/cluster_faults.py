#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A cluster under faults, with producers and consumers on different nodes: is an acknowledged message lost, or forwarded twice?

    python3 conformance/interop/cluster_faults.py --hind target/release/hind three-pairs
    python3 conformance/interop/cluster_faults.py --hind target/release/hind --artemis HOME/bin/artemis replacement

Each broker and the clients have a network namespace, so it needs root and `ip`. The Core JMS client needs `java` and `mvn`.
"""

import argparse
import shutil
import sys
import tempfile
from pathlib import Path

from clustering import replacement
from clustering.site import Site
from clustering.three_pairs import ThreePairs
from ha.network import CLUSTER_HOSTS, Network
from ha.programs import build_jms
from support.broker import arguments, limit_time

LOG_LINES = 60


def play(site: Site, options: argparse.Namespace) -> None:
    hind = Path(options.hind).resolve()
    if options.scenario == "three-pairs":
        jms = [] if options.no_jms else ["core"]
        build_jms(jms)
        ThreePairs(site, hind).play(jms)
    else:
        replacement.play(site, hind, Path(options.artemis).resolve(), drains=not options.no_drain)


def judge(site: Site, scenario: str) -> None:
    clients = site.clients
    assert clients
    clients.finish()
    lost, ended = clients.ledger.lost(), clients.programs.ended_early
    copied = clients.copied()
    print(
        f"{clients.ledger.acknowledged()} acknowledged, {sum(map(len, lost.values()))} lost, {len(copied)} arrived under a second id, "
        f"{clients.ledger.twice()} delivered again, {len(ended)} clients ended early"
    )
    assert not (lost or ended), f"lost: {str(lost)[:1000]}; ended early: {ended}"
    # In the replacement a consumer moves to another node, and gets its unacknowledged messages there under new ids.
    assert scenario == "replacement" or not copied, f"forwarded twice: {copied[:50]}"


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("scenario", choices=["three-pairs", "replacement"])
    parser.add_argument("--artemis", help="bin/artemis of a distribution; replacement needs it")
    parser.add_argument("--no-jms", action="store_true", help="leaves out the Core JMS client")
    parser.add_argument("--no-drain", action="store_true", help="replacement: scales an Artemis down with its clients connected")
    parser.add_argument("--keep", action="store_true", help="keeps instances, logs and records")
    options = parser.parse_args()
    if options.scenario == "replacement" and not options.artemis:
        parser.error("replacement needs --artemis")
    limit_time(options.seconds)
    folder = Path(tempfile.mkdtemp(prefix="hind-cluster."))
    with Network([*CLUSTER_HOSTS, "clients"]) as network:
        site = Site(network, folder)
        try:
            play(site, options)
            judge(site, options.scenario)
        except Exception:
            for log in sorted(folder.glob("*.log")):
                print(f"--- {log.name}", *log.read_text(encoding="utf-8", errors="replace").splitlines()[-LOG_LINES:], sep="\n")
            raise
        finally:
            site.end()
            if options.keep:
                print(f"kept in {folder}", file=sys.stderr)
            else:
                shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
