#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures Core of a `dist` build on this machine, over loopback, beside Artemis in the same minutes: the load is Artemis's own
# `perf client`, a JMS client in Java.
#
#   ARTEMIS_HOME=FOLDER bash conformance/scripts/bench-core.sh
#
#   ARTEMIS_HOME   an unpacked Apache Artemis: the load generator, and the broker to compare with
#   ROUNDS         how often each broker is measured (2)
#   SECONDS_EACH   how long each load lasts (15)
#   PENDING        how many messages are on their way at once (200)
#   ONLY           only scenarios whose name matches this pattern (.)
#   HIND           the program (target/dist/hind)
#
# The figure to trust is the ratio of broker CPU between two brokers measured in turns. Messages per sync are counted where `perf`
# can see system calls. Then the overhead of our own commands.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

: "${ROUNDS:=2}" "${SECONDS_EACH:=15}" "${PENDING:=200}" "${ONLY:=.}" "${ARTEMIS_HOME:=}" "${HIND:=target/dist/hind}"
[[ -n $ARTEMIS_HOME ]] || { echo "skipped: no Artemis (ARTEMIS_HOME)"; exit 0; }
hind="$(realpath "$HIND")"
source conformance/scripts/brokers.sh

url() { echo "tcp://127.0.0.1:$((61616 + offsets[$1]))"; }

# cpu PID: what a process has used so far, in clock ticks.
cpu() { awk '{ sub(/.*\) /, ""); print $12 + $13 }' "/proc/$1/stat"; }

syncs=syscalls:sys_enter_fdatasync
if ! perf stat -e "$syncs" true >/dev/null 2>&1; then syncs=""; fi

# load NAME SCENARIO ARGUMENT…: one run of the client, appended to the results of that broker as a line of JSON.
load() {
    local name=$1 scenario=$2 pid=${pids[$1]} before after
    shift 2
    local report="$scratch/report.json" counted="$scratch/syncs" watch=()
    rm -f "$report" "$counted"
    if [[ -n $syncs ]]; then watch=(perf stat -x, -o "$counted" -e "$syncs" -p "$pid" --); fi
    before=$(cpu "$pid")
    timeout $((SECONDS_EACH + 60)) "${watch[@]}" "$ARTEMIS_HOME/bin/artemis" perf client --url "$(url "$name")" --user a --password a \
        --max-pending "$PENDING" --message-size 1024 --duration "$SECONDS_EACH" --json "$report" "$@" "queue://$scenario" \
        >"$scratch/client.log" 2>&1 </dev/null || { echo "the client failed:"; tail -20 "$scratch/client.log"; return; }
    after=$(cpu "$pid")
    python3 conformance/scripts/ratio_core.py add "$results/$name.jsonl" "$scenario" "$(((after - before) * 1000000 / $(getconf CLK_TCK)))" \
        "$report" "$counted"
}

# measure NAME: all scenarios.
measure() {
    if [[ persistent =~ $ONLY ]]; then load "$1" persistent --persistent; fi
    if [[ volatile =~ $ONLY ]]; then load "$1" volatile; fi
}

# overhead NAME: what one command of ours takes, from its start to its end.
overhead() {
    python3 conformance/scripts/ratio_core.py commands "$hind" "$(url "$1")"
}

machine
"$hind" version 2>/dev/null | head -3 || true
[[ -n $syncs ]] || echo "syncs are not counted: no perf that sees system calls"

create hind "$hind" 1111
create artemis "$ARTEMIS_HOME/bin/artemis" 2222

for ((round = 1; round <= ROUNDS; round++)); do
    for broker in hind artemis; do
        heading "Core, $broker, round $round of $ROUNDS"
        start "$broker"
        measure "$broker"
        # The second time in one process counts for a JVM: the compiler has seen the code.
        if [[ $broker == artemis ]]; then measure "$broker"; fi
        stop "$broker"
    done
done

heading "table"
python3 conformance/scripts/ratio_core.py table "$results"

if [[ commands =~ $ONLY ]]; then
    heading "overhead of our own commands"
    start hind
    overhead hind
    stop hind
fi
