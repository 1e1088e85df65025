#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# The image's entry point: creates the instance at the first start, then passes the arguments to its bin/artemis.

set -euo pipefail
shopt -s nullglob inherit_errexit

# The kernel drops the signals for which process 1 has no handler, so a SIGTERM during the start would be lost.
if (($$ == 1)); then exec tini -- "$0" "$@"; fi

staging=.hind-first-start

fail() {
    echo "$1" >&2
    exit 1
}

refuse() { fail "Cannot create the instance: $1"; }

# merge OWN OTHER DEFAULT RESULT sets RESULT to this image's variable, or to its counterpart in ArkMQ's image, which Quarkus's
# Dev Services set. The image sets OWN to DEFAULT, so that value counts as not given.
merge() {
    local own=${!1:-} other=${!2:-}
    if [[ $other && $own && $own != "$3" && $own != "$other" ]]; then refuse "$1 and $2 differ. Set only one of them."; fi
    printf -v "$4" %s "${other:-$own}"
}

# merge_credential OWN OTHER RESULT. An empty variable is usually a missing secret, so the public default does not replace it.
merge_credential() {
    local own=${!1:-}
    if [[ ! ${!2:-} ]]; then
        if [[ ! $own ]]; then refuse "$1 is empty. Give it a value."; fi
        if [[ $own == artemis && -v $2 ]]; then refuse "$2 is empty. Give it a value."; fi
    fi
    merge "$1" "$2" artemis "$3"
}

# Sets `login` to the option of `create` on which all variables agree.
choose_login() {
    local anonymous=${ANONYMOUS_LOGIN:-} required=${AMQ_REQUIRE_LOGIN:-} allows='' requires='' name
    for name in EXTRA_ARGS AMQ_EXTRA_ARGS; do
        if [[ ${!name:-} == *--allow-anonymous* ]]; then allows="--allow-anonymous in $name"; fi
        if [[ ${!name:-} == *--require-login* ]]; then requires="--require-login in $name"; fi
    done
    case ${anonymous,,} in
    '') ;;
    true) allows=ANONYMOUS_LOGIN=$anonymous ;;
    *) requires=ANONYMOUS_LOGIN=$anonymous ;;
    esac
    case ${required,,} in
    '') ;;
    true) requires=AMQ_REQUIRE_LOGIN=$required ;;
    false) allows=AMQ_REQUIRE_LOGIN=$required ;;
    *) refuse "AMQ_REQUIRE_LOGIN is $required. Set it to true or false." ;;
    esac
    if [[ $allows && $requires ]]; then refuse "$allows contradicts $requires. Remove one of them."; fi
    login=--require-login
    if [[ $allows == *" in EXTRA_ARGS" ]]; then
        echo "As in Artemis's image, $allows has no effect, so clients need a login. To admit guests, set ANONYMOUS_LOGIN=true."
    elif [[ $allows ]]; then
        login=--allow-anonymous
    elif [[ ! $requires ]] && has_defaults_of_dev_services; then
        echo "The AMQ_* variables have the defaults of Dev Services, so clients need no login. Add --require-login to demand one."
        login=--allow-anonymous
    fi
}

# quarkus-artemis gives the application no login. Only a broker with its public default login and no syncs is opened for it.
has_defaults_of_dev_services() {
    [[ ${ARTEMIS_USER:-}:${ARTEMIS_PASSWORD:-} == artemis:artemis && ${AMQ_USER:-}:${AMQ_PASSWORD:-} == admin:admin &&
        ${AMQ_EXTRA_ARGS:-} == *--no-fsync* ]]
}

# Writes a complete instance into the staging folder, with the paths that it will have in this one.
stage() {
    local user password login options option extra file web=("--http-host 0.0.0.0" --relax-jolokia)
    merge_credential ARTEMIS_USER AMQ_USER user
    merge_credential ARTEMIS_PASSWORD AMQ_PASSWORD password
    merge EXTRA_ARGS AMQ_EXTRA_ARGS "${web[*]}" options
    choose_login
    if [[ ${EXTRA_ARGS:-} != "${web[*]}" ]]; then web=(); fi
    # `create` refuses an option that is given twice.
    for option in "$login" "${web[@]}"; do
        if [[ $options != *"${option% *}"* ]]; then options="$option $options"; fi
    done
    if [[ $password == artemis ]]; then echo "The user $user gets the image's public default password. Set ARTEMIS_PASSWORD to choose one."; fi
    set -f
    # shellcheck disable=SC2206 # The options are separated by white space. A redirection would need /dev/fd or a writable /tmp.
    extra=($options)
    set +f
    hind create --user "$user" --password "$password" --silent "${extra[@]}" "$PWD/$staging" |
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
    [[ -w . ]] || refuse "uid $UID may not write to $PWD. Mount a volume there, or change its owner."
    rm -rf "$staging"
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
