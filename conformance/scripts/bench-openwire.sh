#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures OpenWire on this machine, over loopback, beside Artemis in the same minutes.
#
#   ARTEMIS_HOME=FOLDER bash conformance/scripts/bench-openwire.sh [BENCH_FOLDER]
#
# BENCH_FOLDER holds the load generator `mqload` with its suite.sh and its Java client; the default is conformance/mqload.
#
#   ARTEMIS_HOME   an unpacked Apache Artemis; its lib folder also supplies ActiveMQ Classic's client
#   ROUNDS         how often each broker is measured (4); the first rounds warm the JVM
#   HIND           the program (target/dist/hind)

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

bench="$(realpath -e "${1:-conformance/mqload}")"
: "${ROUNDS:=4}" "${ARTEMIS_HOME:?must name an unpacked Artemis distribution}" "${HIND:=target/dist/hind}"
hind="$(realpath "$HIND")"
# shellcheck source=conformance/scripts/brokers.sh
source conformance/scripts/brokers.sh

machine
build_load "$bench"
export OPENWIRE_CP="$ARTEMIS_HOME/lib/*"
javac -proc:none -cp "$OPENWIRE_CP" "$scratch/bench/java/JmsLoad.java"
create hind "$hind" 1111
create artemis "$ARTEMIS_HOME/bin/artemis" 2222
for name in hind artemis; do start "$name"; done

for ((round = 1; round <= ROUNDS; round++)); do
    for name in hind artemis; do
        heading "OpenWire, $name, round $round of $ROUNDS"
        # A run that is not complete is left out of the table.
        (cd "$scratch/bench" && OUT="$results/$name.jsonl" timeout 300 ./suite.sh "$name" "${pids[$name]}" openwire \
            core="127.0.0.1:$((61616 + offsets[$name]))" x=3 only='^(a2-win200|c-np100)$') || true
    done
done
python3 "$scratch/bench/table.py" "$results"/*.jsonl
python3 conformance/scripts/ratio.py "$results"
