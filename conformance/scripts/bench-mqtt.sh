#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures MQTT of a `dist` build on this machine, over loopback, beside Mosquitto and Artemis in the same minutes.
#
#   bash conformance/scripts/bench-mqtt.sh [BENCH_FOLDER]
#
# BENCH_FOLDER holds the load generator `mqload` (Go) with its suite.sh and table.py; the default is conformance/mqload.
#
#   MOSQUITTO      the program of Eclipse Mosquitto (mosquitto, where it is on the path)
#   ARTEMIS_HOME   an unpacked Apache Artemis
#   ROUNDS         how often each broker is measured (2)
#   CONNECTIONS    idle connections (10000)
#   ONLY           only scenarios whose name matches this pattern (.)
#   HIND           the program (target/dist/hind)
#
# The figure to trust is the ratio of broker CPU between two brokers measured in turns.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

bench="$(realpath -e "${1:-conformance/mqload}")"
: "${ROUNDS:=2}" "${CONNECTIONS:=10000}" "${ONLY:=.}" "${ARTEMIS_HOME:=}" "${HIND:=target/dist/hind}"
mosquitto="${MOSQUITTO:-$(command -v mosquitto || true)}"
hind="$(realpath "$HIND")"
source conformance/scripts/brokers.sh

# port NAME: where that broker listens for MQTT.
port() { echo $((1883 + offsets[$1])); }

create_mosquitto() {
    offsets[mosquitto]=3333
    cat >"$scratch/mosquitto.conf" <<TXT
listener $(port mosquitto) 127.0.0.1
allow_anonymous true
user root
persistence true
persistence_location $scratch/
max_inflight_messages 0
max_queued_messages 1000000
TXT
}

start_mosquitto() {
    launch mosquitto "$mosquitto" -c "$scratch/mosquitto.conf"
    await mosquitto listens "$(port mosquitto)"
}

# measure NAME: the MQTT scenarios, one JSON line each, then the idle connections.
measure() {
    local wanted='^(warmup-mqtt|a2-win200|c-qos0-100|d0-fan50-qos0|d1-fan50-qos1)$'
    # A run that is not complete is left out of the table.
    (cd "$scratch/bench" && OUT="$results/$1.jsonl" timeout 300 ./suite.sh "$1" "${pids[$1]}" mqtt mqtt="127.0.0.1:$(port "$1")" user=a pass=a \
        only="$wanted" 2>&1) | grep -E "$ONLY" || true
    if [[ e-idle =~ $ONLY ]]; then
        (cd "$scratch/bench" && timeout 150 ./mqload idle --label "$1" --broker-pid "${pids[$1]}" --scenario e-idle --proto mqtt \
            --addr "127.0.0.1:$(port "$1")" --user a --pass a --conns "$CONNECTIONS") | grep '^{' >>"$results/$1.jsonl" || true
    fi
}

machine
ulimit -n "$(ulimit -Hn)"
((CONNECTIONS + 500 < $(ulimit -n))) || CONNECTIONS=$(($(ulimit -n) - 500))
"$hind" version 2>/dev/null | head -3 || true

heading "load generator"
build_load "$bench"

brokers=(hind)
create hind "$hind" 1111
if [[ -n $mosquitto ]]; then
    brokers+=(mosquitto)
    create_mosquitto
else
    echo "skipped: no Mosquitto (MOSQUITTO)"
fi
if [[ -n $ARTEMIS_HOME ]]; then
    brokers+=(artemis)
    create artemis "$ARTEMIS_HOME/bin/artemis" 2222
else
    echo "skipped: no Artemis (ARTEMIS_HOME)"
fi

for ((round = 1; round <= ROUNDS; round++)); do
    for broker in "${brokers[@]}"; do
        heading "MQTT, $broker, round $round of $ROUNDS"
        if [[ $broker == mosquitto ]]; then start_mosquitto; else start "$broker"; fi
        measure "$broker"
        # The second time in one process counts for a JVM: the compiler has seen the code.
        if [[ $broker == artemis ]]; then measure "$broker"; fi
        stop "$broker"
    done
done

heading "table"
python3 "$scratch/bench/table.py" "$results"/*.jsonl
python3 conformance/scripts/ratio_mqtt.py "$results"
