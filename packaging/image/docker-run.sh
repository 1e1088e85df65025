#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The image's entry point: creates the instance at the first start, then passes the arguments to its bin/artemis.

set -euo pipefail
shopt -s nullglob

# The kernel drops the signals for which process 1 has no handler, so a SIGTERM during the start would be lost.
if (($$ == 1)); then exec tini -- "$0" "$@"; fi

staging=.hind-first-start

fail() {
    echo "$1" >&2
    exit 1
}

# Translates the variables of ArkMQ's image, which Quarkus's Dev Services set. This image's own win if they differ from their defaults.
adopt_amq_variables() {
    local option
    if [[ ${AMQ_USER:-}${AMQ_PASSWORD:-} && ${ARTEMIS_USER:-}:${ARTEMIS_PASSWORD:-} == artemis:artemis ]]; then
        ARTEMIS_USER=${AMQ_USER:-artemis} ARTEMIS_PASSWORD=${AMQ_PASSWORD:-artemis}
        # quarkus-artemis gives the application no login. Only a broker with its public default login and no syncs is opened for it.
        if [[ $ARTEMIS_USER:$ARTEMIS_PASSWORD == admin:admin && ${AMQ_EXTRA_ARGS:-} == *--no-fsync* &&
            "$AMQ_EXTRA_ARGS ${EXTRA_ARGS:-}" != *--require-login* ]]; then
            echo "The AMQ_* variables have the defaults of Dev Services, so clients need no login. Add --require-login to demand one."
            ANONYMOUS_LOGIN=true
        fi
    fi
    if [[ ${AMQ_EXTRA_ARGS:-} && ${EXTRA_ARGS:-} == "--http-host 0.0.0.0 --relax-jolokia" ]]; then
        EXTRA_ARGS=$AMQ_EXTRA_ARGS
        if [[ $EXTRA_ARGS == *--allow-anonymous* ]]; then ANONYMOUS_LOGIN=true; fi
        # `create` refuses an option that is given twice.
        for option in "--http-host 0.0.0.0" --relax-jolokia; do
            if [[ $EXTRA_ARGS != *"${option% *}"* ]]; then EXTRA_ARGS+=" $option"; fi
        done
    fi
}

# Writes a complete instance into the staging folder, with the paths that it will have in this one.
stage() {
    local login=--require-login anonymous=${ANONYMOUS_LOGIN:-} extra file
    if [[ ${anonymous,,} == true ]]; then login=--allow-anonymous; fi
    if [[ ${EXTRA_ARGS:-} == *"$login"* ]]; then login=; fi
    IFS=$' \t\n' read -rd '' -a extra < <(printf %s "${EXTRA_ARGS:-}") || true
    hind create --user "${ARTEMIS_USER:?}" --password "${ARTEMIS_PASSWORD:?}" --silent ${login:+"$login"} "${extra[@]}" "$PWD/$staging" |
        sed "s|/$staging||g"
    find "$staging" -type f -exec sed -i "s|/$staging||g" {} +
    for file in etc-override/*; do
        if [[ $file == */lost+found ]]; then continue; fi
        echo "copying file to etc folder: ${file#*/}"
        cp -RL "$file" "$staging/etc" || fail "Cannot copy $file; no instance was created. Make it readable for uid $UID."
    done
    chmod -R u+w "$staging"
}

# Adds a staged file, unless the instance has it. The copy is needed because etc may be another file system.
add() {
    if [[ -e $1 || ! -e $staging/$1 ]]; then return; fi
    mkdir -p "$(dirname "$1")"
    cp -p "$staging/$1" "$1.new"
    sync "$1.new"
    mv "$1.new" "$1"
    sync "$(dirname "$1")"
}

create() {
    local file
    [[ -w . ]] || fail "Cannot create the instance: uid $UID may not write to $PWD. Mount a volume there, or change its owner."
    rm -rf "$staging"
    adopt_amq_variables
    stage
    # A read-only etc is used as it is.
    if [[ -d etc && ! -w etc ]]; then
        for file in broker.xml bootstrap.xml login.config artemis.profile artemis-utility.profile; do
            [[ -f etc/$file ]] || fail "$PWD/etc is read-only and lacks $file. Mount single files in etc-override instead."
        done
        rm -rf "${staging:?}/etc"
    fi
    mkdir -p data lib log tmp
    (cd "$staging" && find . -type f ! -path ./etc/broker.xml ! -path ./bin/artemis) | while IFS= read -r file; do add "$file"; done
    # These two mark the instance as complete.
    add bin/artemis
    add etc/broker.xml
    rm -rf "$staging"
}

if [[ ${1:-} == witness ]]; then exec hind "$@"; fi
if [[ -f etc/broker.xml && -f bin/artemis ]]; then
    echo "skipping broker instance creation; instance already exists"
else
    create
fi
exec ./bin/artemis "$@"
