# SPDX-License-Identifier: Apache-2.0
"""Real Core and OpenWire JMS clients that know one node spread over the cluster, and move to another node when theirs is killed."""

import subprocess
from pathlib import Path

from clustering.members import MEMBER
from support.broker import PASSWORD, USER, acceptor_parameters, free_offsets, wait_until

SECONDS = 60
PROGRAM = Path(__file__).resolve().parents[1] / "clustering" / "Balancing.java"


def test_clients_spread_over_the_nodes_and_survive_the_one_in_their_url(start_broker, artemis):
    places = free_offsets(2)
    informs = acceptor_parameters("artemis", updateClusterClients="true", rebalanceClusterClients="true")
    first, second = (start_broker(create_flags=[*MEMBER, "--static-cluster", f"tcp://127.0.0.1:{61616 + other}"], offset=own, configure=informs)
                     for own, other in [places, places[::-1]])
    wait_until(lambda: all("AMQ221027" in it.log_text() for it in (first, second)), SECONDS, "both bridges are connected", pause=0.05)
    flags = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.level=OFF", "-cp", f"{artemis.parents[1] / 'lib'}/*"]
    words = ["java", *flags, PROGRAM, str(first.port("core")), str(second.port("core")), USER, PASSWORD]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as clients:
        try:
            assert "spread\n" in clients.stdout
            first.kill9()
            assert clients.communicate("killed\n", timeout=SECONDS)[0].split() == ["served"]
        finally:
            clients.kill()
