#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the standard scenarios against one broker, and fails if a run is incomplete. See README.md.

set -euo pipefail
(($# >= 3)) || { echo 'usage: suite.sh LABEL BROKER_PID "PROTOCOL..." [KEY=VALUE]...' >&2 && exit 2; }
label=$1 pid=$2 protocols=$3
declare -A given=([stomp]=127.0.0.1:61613 [amqp]=127.0.0.1:5672 [mqtt]=127.0.0.1:1883 [core]=127.0.0.1:61616
    [user]='' [pass]='' [ver]='' [mqver]='' [dur]='' [only]=. [x]=1 [n]='')
for pair in "${@:4}"; do
    [[ $pair == ?*=* && -v given[${pair%%=*}] ]] || { echo "suite.sh: unknown setting '$pair'; the keys are ${!given[*]}" >&2 && exit 2; }
    given[${pair%%=*}]=${pair#*=}
done
here="$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)"
out="${OUT:-$here/results/$label.jsonl}"
mkdir -p "$(dirname "$out")"
prefix="q$RANDOM$RANDOM" factor=${given[x]} runs=0 status=0 client=()

# run SCENARIO MESSAGES WARM_UP OPTION…: one run with the mode and options in $client.
run() {
    [[ $1 =~ ${given[only]} ]] || return 0
    local counts=(--n $(($2 * factor)) --warm "$3")
    if [[ -n ${given[n]} ]]; then counts=(--n "${given[n]}"); fi
    runs=$((runs + 1))
    timeout 150 "$here/mqload" "${client[@]}" --label "$label" --broker-pid "$pid" --durability "${given[dur]}" --scenario "$1" \
        --dest "$prefix-$runs-" --append "$out" "${counts[@]}" "${@:4}" || status=1
}

stomp_or_amqp() {
    client=(pc --proto "$1" --addr "${given[$1]}" --version "${given[ver]}" --user "${given[user]}" --pass "${given[pass]}")
    run "warmup-$1" 15000 0 --window 200 --max-sec 15
    run a1-sync 1500 0 --window 1 --max-sec 15
    run a2-win200 30000 3000 --window 200 --max-sec 20
    run b-8x8x4 48000 4800 --window 200 --producers 8 --consumers 8 --queues 4 --max-sec 25
    run c-np100 150000 10000 --window 0 --e2e 2000 --persistent=false --size 100 --max-sec 20
    run f-rate2000 10000 500 --window 1000 --rate 2000 --max-sec 20
}

# Artemis's client takes its warm-up in seconds.
core() {
    client=(core --proto core --addr "${given[core]}" --cmd "${ARTEMIS_HOME:?must name an unpacked Artemis}/bin/artemis"
        --user "${given[user]:-x}" --pass "${given[pass]:-x}")
    run a1-sync 1000 1 --window 1 --max-sec 60
    run a2-win200 50000 3 --window 200 --max-sec 60
    run b-8x8x4 60000 3 --window 200 --producers 8 --consumers 8 --queues 4 --max-sec 60
    run c-np100 120000 3 --window 2000 --persistent=false --size 100 --max-sec 60
    run f-rate2000 14000 2 --window 1000 --rate 2000 --max-sec 40
}

openwire() {
    client=(jms --proto openwire --addr "${given[core]}" --cmd "$(printf %q "$here/openwire.sh")" --max-sec 60)
    run a1-sync 1500 500 --window 1
    run a2-win200 20000 5000 --window 200
    run b-8x8x4 32000 4000 --window 200 --producers 8 --consumers 8 --queues 4
    run c-np100 60000 10000 --window 0 --persistent=false --size 100
    run f-rate2000 10000 3000 --window 1000 --rate 2000
}

mqtt() {
    client=(pc --proto mqtt --addr "${given[mqtt]}" --version "${given[mqver]}" --user "${given[user]}" --pass "${given[pass]}")
    run warmup-mqtt 10000 0 --window 100 --e2e 500 --max-sec 15
    run a1-sync 1500 0 --window 1 --durable-sub --max-sec 15
    run a2-win200 20000 2000 --window 200 --e2e 900 --durable-sub --max-sec 20
    run c-qos0-100 150000 10000 --qos 0 --e2e 900 --size 100 --max-sec 20
    run d0-fan50-qos0 4000 400 --qos 0 --e2e 100 --size 100 --consumers 50 --max-sec 20
    run d1-fan50-qos1 1500 200 --qos 1 --window 20 --e2e 20 --size 100 --consumers 50 --max-sec 20
    run f-rate2000 10000 500 --window 1000 --rate 2000 --durable-sub --max-sec 20
    client[0]=idle
    run e-idle2000 0 0 --conns 2000
}

for protocol in $protocols; do
    case $protocol in
        stomp | amqp) stomp_or_amqp "$protocol" ;;
        core) core ;;
        openwire) openwire ;;
        mqtt) mqtt ;;
        *) echo "suite.sh: unknown protocol '$protocol'" >&2 && exit 2 ;;
    esac
done
((runs > 0)) || { echo "suite.sh: no scenario matches '${given[only]}'" >&2 && exit 2; }
exit "$status"
