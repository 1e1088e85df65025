#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# backup.sh URL...: writes an archive of each node below the working directory, and keeps its newest BACKUP_KEEP.
set -euo pipefail
shopt -s nullglob

# back_up FOLDER URL: only a verified archive gets its name, and displaces older ones.
back_up() {
    local file archives index
    file=$1/$(date -u +%Y%m%dT%H%M%SZ).hind
    mkdir -p "$1" && rm -f "$1"/*.partial || return
    # Like start.sh, this drops the password's final line end.
    hind backup "$file.partial" --url "$2" --user "$BACKUP_USER" --password "$(printf '%s' "$BACKUP_PASSWORD")" || return
    hind restore --verify "$file.partial" && mv "$file.partial" "$file" || return
    archives=("$1"/*Z.hind)
    for ((index = 0; index < ${#archives[@]} - BACKUP_KEEP; index++)); do
        rm "${archives[index]}" || return
    done
}

node=0 status=0
for url in "$@"; do
    if ! back_up "$BACKUP_NAME-node-$node" "$url"; then
        echo "The backup of node $node has failed; see the error above. Its earlier archives are kept." >&2
        status=1
    fi
    node=$((node + 1))
done
exit "$status"
