#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that the load generator works: 200 messages over each protocol must arrive. The figures mean nothing.
#
#   ARTEMIS_HOME=FOLDER bash conformance/scripts/smoke.sh
#
#   ARTEMIS_HOME   an unpacked Apache Artemis, for the Core and OpenWire clients
#   HIND           the program (target/dist/hind)

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."

: "${ARTEMIS_HOME:?must name an unpacked Artemis distribution}" "${HIND:=target/dist/hind}"
hind="$(realpath "$HIND")"
# shellcheck source=conformance/scripts/brokers.sh
source conformance/scripts/brokers.sh

build_load conformance/mqload
export OPENWIRE_CP="$ARTEMIS_HOME/lib/*"
javac -proc:none -cp "$OPENWIRE_CP" "$scratch/bench/java/JmsLoad.java"
create hind "$hind" 1111
start hind

address="127.0.0.1:$((61616 + offsets[hind]))"
OUT="$results/hind.jsonl" "$scratch/bench/suite.sh" hind "${pids[hind]}" "stomp amqp mqtt core openwire" \
    {stomp,amqp,mqtt,core}="$address" user=a pass=a only='^a2-win200$' n=200
python3 "$scratch/bench/table.py" "$results/hind.jsonl" | tee "$scratch/table"
(($(grep -c a2-win200 "$scratch/table") == 5)) || { echo "the table lacks a protocol" && exit 1; }
