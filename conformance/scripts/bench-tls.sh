#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# What TLS costs the broker: CPU a message with it and without, the same load in turns, over loopback.
#
#   bash conformance/scripts/bench-tls.sh [BENCH_FOLDER]
#
# BENCH_FOLDER holds the load generator `mqload` (Go); the default is conformance/mqload. It speaks no TLS: `stunnel` does that for
# it, in a process of its own that passes on what it is given.
#
#   ROUNDS      how often each is measured (3)
#   PROTOCOLS   "stomp amqp"
#   HIND        the program (target/dist/hind)

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

bench="$(realpath -e "${1:-conformance/mqload}")"
command -v stunnel >/dev/null || { echo "skipped: no stunnel"; exit 0; }
: "${ROUNDS:=3}" "${PROTOCOLS:=stomp amqp}" "${HIND:=target/dist/hind}"
hind="$(realpath "$HIND")"
source conformance/scripts/brokers.sh
plain=62727 secure=62728 tunnel=62729

machine
build_load "$bench"
create hind "$hind" 1111
cp tls/src/store/samples/server.p12 "$scratch/hind/etc/"
door="<acceptor name=\"tls\">tcp://127.0.0.1:$secure?sslEnabled=true;keyStorePath=server.p12;keyStorePassword=store-secret</acceptor>"
sed -i "s#<acceptors>#<acceptors>$door#" "$scratch/hind/etc/broker.xml"
start hind
cat >"$scratch/stunnel.conf" <<TXT
foreground = yes
pid =
[broker]
client = yes
accept = 127.0.0.1:$tunnel
connect = 127.0.0.1:$secure
TXT
launch stunnel stunnel "$scratch/stunnel.conf"
await stunnel listens "$tunnel"

# load PROTOCOL KIND PORT SCENARIO OPTION…: one run, a JSON line.
load() {
    "$scratch/bench/mqload" pc --proto "$1" --label "$2" --addr "127.0.0.1:$3" --user a --pass a --broker-pid "${pids[hind]}" \
        --scenario "$1 $4" --dest "$2.$4" "${@:5}" | grep '^{' >>"$results/$2.jsonl"
}

for ((round = 1; round <= ROUNDS; round++)); do
    for protocol in $PROTOCOLS; do
        for door in "plain $plain" "tls $tunnel"; do
            read -r kind port <<<"$door"
            load "$protocol" "$kind" "$port" 1-kib --n 300000 --warm 3000 --window 200 --max-sec 10
            load "$protocol" "$kind" "$port" 100-bytes --n 1200000 --warm 10000 --window 0 --e2e 2000 --persistent=false --size 100 --max-sec 10
        done
    done
done

python3 - "$results" <<'PY'
import json
import sys
from pathlib import Path


def lowest(name):
    """Broker CPU a message in microseconds, by scenario; runs that are not complete are left out."""
    found = {}
    for line in (Path(sys.argv[1]) / f"{name}.jsonl").read_text().splitlines():
        run = json.loads(line)
        if run["delivered"] == run["expected"]:
            found.setdefault(run["scenario"], []).append(run["broker_cpu_us_per_msg"])
    return {scenario: min(runs) for scenario, runs in found.items()}


plain, tls = lowest("plain"), lowest("tls")
print("\n| | plain | TLS | ratio | aim |\n|---|---|---|---|---|")
for scenario in plain.keys() & tls.keys():
    print(f"| {scenario} | {plain[scenario]:.1f} µs | {tls[scenario]:.1f} µs | {tls[scenario] / plain[scenario]:.2f} | ≤ 1.7 |")
PY
