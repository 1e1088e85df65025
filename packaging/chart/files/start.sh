#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Writes this pod's instance from the ConfigMap and the Secret, and runs the broker. `start.sh check` only validates it.
set -euo pipefail

config=/etc/hind/config
credentials=/etc/hind/credentials
etc=$ARTEMIS_INSTANCE/etc

# password FILE: its text without the final line end, which `kubectl create secret --from-file` often includes.
password() {
    local text
    text=$(<"$1")
    if [[ -z $text ]]; then
        echo "The key ${1##*/} of the credentials Secret is empty. Give it a password." >&2
        return 1
    fi
    printf '%s' "$text"
}

write_users() {
    local file text
    for file in "$credentials"/password-*; do
        text=$(password "$file")
        # The escapes of a properties file.
        text=${text//\\/\\\\}
        text=${text//$'\n'/\\n}
        text=${text//$'\r'/\\r}
        text=${text//$'\t'/\\t}
        text=${text//$'\f'/\\f}
        printf '%s=%s\n' "${file#"$credentials"/password-}" "${text// /\\ }"
    done >"$etc/artemis-users.properties"
}

write_broker_xml() {
    local own=$config/pod.$POD_NAME.xml xml text masked
    if [[ ! -f $own ]]; then
        echo "The chart has no configuration for the pod $POD_NAME. Scale with the value 'nodes', not with kubectl." >&2
        return 1
    fi
    xml=$(<"$own")
    if [[ -f $credentials/cluster-password ]]; then
        # A masked password has no character that XML or the broker's variables would interpret.
        text=$(password "$credentials/cluster-password")
        masked=$(hind mask -- "$text")
        xml=${xml/@CLUSTER_PASSWORD@/ENC(${masked#result: })}
    fi
    printf '%s\n' "$xml" >"$etc/broker.xml"
}

# After an installation, the new Lease does not know that only the peer has the data. This broker must not take it first.
await_peer() {
    local file=$config/await-peer.$POD_NAME
    if [[ ! -f $file || -d $ARTEMIS_INSTANCE/data/journal ]]; then return; fi
    echo "This pod has a new volume, so it waits for $HIND_POD_PEERS, which has the pair's messages."
    trap 'exit 0' TERM
    # shellcheck disable=SC2016 # The inner shell expands $0.
    until timeout 5 bash -c ': <>"/dev/tcp/$0"' "$HIND_POD_PEERS.$(<"$file")" 2>/dev/null; do sleep 1; done
}

umask 077
mkdir -p "$etc"
write_users
write_broker_xml
for file in "$config"/etc.*; do
    cat "$file" >"$etc/${file#"$config"/etc.}"
done
if [[ -f $config/pod.$POD_NAME.properties ]]; then cat "$config/pod.$POD_NAME.properties" >>"$etc/broker.properties"; fi
if [[ ${1:-} == check ]]; then exec hind check config "$ARTEMIS_INSTANCE"; fi
if [[ -v HIND_POD_NAME ]]; then
    # Pods 0 and 1 are a pair, 2 and 3, and so on.
    export HIND_POD_PEERS=${POD_NAME%-*}-$((${POD_NAME##*-} ^ 1))
    await_peer
fi
exec hind run
