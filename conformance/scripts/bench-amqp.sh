#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures AMQP of a `dist` build on this machine, over loopback, beside Artemis in the same minutes.
#
#   ARTEMIS_HOME=FOLDER bash conformance/scripts/bench-amqp.sh [BENCH_FOLDER]
#
# BENCH_FOLDER holds the load generator `mqload` (Go) with its suite.sh and table.py; the default is conformance/mqload.
#
#   ARTEMIS_HOME   an unpacked Apache Artemis
#   ROUNDS         how often each broker is measured (3); the first time warms the JVM
#   HIND           the program (target/dist/hind)
#
# The figure to trust is the ratio of broker CPU between two brokers measured in turns.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

bench="$(realpath -e "${1:-conformance/mqload}")"
: "${ROUNDS:=3}" "${ARTEMIS_HOME:=}" "${HIND:=target/dist/hind}"
hind="$(realpath "$HIND")"
source conformance/scripts/brokers.sh

machine
build_load "$bench"
brokers=(hind)
create hind "$hind" 1111
if [[ -n $ARTEMIS_HOME ]]; then
    brokers+=(artemis)
    create artemis "$ARTEMIS_HOME/bin/artemis" 2222
else
    echo "skipped: no Artemis (ARTEMIS_HOME)"
fi
for broker in "${brokers[@]}"; do start "$broker"; done

for ((round = 1; round <= ROUNDS; round++)); do
    for name in "${brokers[@]}"; do
        heading "AMQP, $name, round $round of $ROUNDS"
        # A run that is not complete is left out of the table.
        (cd "$scratch/bench" && OUT="$results/$name.jsonl" timeout 300 ./suite.sh "$name" "${pids[$name]}" amqp \
            amqp="127.0.0.1:$((5672 + offsets[$name]))" user=a pass=a only='^(warmup-amqp|a1-sync|a2-win200|b-8x8x4|c-np100)$') || true
    done
done
python3 "$scratch/bench/table.py" "$results"/*.jsonl
python3 conformance/scripts/ratio.py "$results"
