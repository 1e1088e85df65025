#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# check.sh upgrade|rollback: fails if that change would strand messages or stop the only broker that can serve.
set -euo pipefail

change=$1
config=/etc/hind/config
present=/etc/hind/nodes

refuse() {
    echo "The $change is refused, because $1" >&2
    if [[ $change == rollback ]]; then
        echo "To unlock the release: kubectl delete secret --selector owner=helm,name=$CHECK_RELEASE,status=pending-rollback" >&2
    fi
    exit 1
}

# is_ready POD: asks what the pod's readiness probe asks.
is_ready() {
    local status exchange
    # shellcheck disable=SC2016 # The inner shell expands $0.
    exchange='exec 3<>"/dev/tcp/$0/8161" && printf "GET /readyz?standby HTTP/1.0\r\nHost: %s\r\n\r\n" "$0" >&3 && head -n 1 <&3'
    status=$(timeout 5 bash -c "$exchange" "$1.$CHECK_DOMAIN" 2>/dev/null) || true
    [[ $status == HTTP/*" 200"* ]]
}

check_nodes() {
    local nodes layout
    if [[ ! -f $present/nodes ]]; then return; fi
    nodes=$(<"$present/nodes")
    layout=$(<"$present/layout")
    if [[ $(<"$present/replicated") != "$CHECK_REPLICATED" ]]; then
        refuse "it changes the value replicated, so the volumes would belong to other nodes. \
Install a second release and transfer the messages."
    fi
    if [[ $layout && $CHECK_LAYOUT && $layout != "$CHECK_LAYOUT" ]]; then
        refuse "it changes the value statefulSetPerPair, so the pairs would get new, empty claims. Restore that value."
    fi
    if ((CHECK_NODES < nodes)) && [[ $CHECK_ALLOW_SCALE_DOWN != true ]]; then
        refuse "it lowers nodes from $nodes to $CHECK_NODES, which leaves messages on the removed nodes' volumes, undelivered. \
Empty their queues, then upgrade with allowScaleDown=true."
    fi
}

# The StatefulSet controller replaces the second pod of a pair whatever the state of the first.
check_pairs() {
    local pods index
    read -ra pods <<<"$CHECK_ROLLED_PAIRS"
    for ((index = 0; index < ${#pods[@]}; index += 2)); do
        local first=${pods[index]} second=${pods[index + 1]}
        if ! is_ready "$first" && is_ready "$second"; then
            refuse "it would stop $second, the only broker of its pair that can serve. Try again when $first is ready. \
If $first needs other values, upgrade with updateStrategy=OnDelete and delete that pod."
        fi
    done
}

# Lines that begin with `broker-N.` are in the files of that node's pods.
check_node_properties() {
    local file pod
    for file in "$config"/pod.*.properties; do
        if [[ ! -f $file ]]; then continue; fi
        pod=${file#"$config"/pod.}
        pod=${pod%.properties}
        rm -f "$ARTEMIS_INSTANCE/etc/broker.properties"
        POD_NAME=$pod bash "$config/start.sh" check || refuse "$pod could not start with its properties; see the error above."
    done
}

check_nodes
check_pairs
if [[ -f $config/start.sh ]]; then
    bash "$config/start.sh" check || refuse "no broker could start with its values; see the error above."
    check_node_properties
fi
