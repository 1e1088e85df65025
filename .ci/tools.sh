# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# Installs the clients and servers of the interop suites, and runs a suite. Sourced by `run` and `long`.
#
# What is installed stays in the cache folder for the next run. Maven and Go keep their own caches.

# shellcheck source=.ci/steps.sh
source .ci/steps.sh

# The releases that the current program must pair with, and whose data and Rust items it must share: 0.1.0 to 0.5.0.
# shellcheck disable=SC2034 # `run` and `long` read it
releases=(e7fb4b4 f18f6152 ca94e426 af398302 54498535)
python="$cache/venv/bin/python"
# The command inside which pytest runs.
wrapper=()
artemis_version=2.44.0
artemis="$cache/artemis/apache-artemis-$artemis_version/bin/artemis"

export CARGO_TERM_COLOR=never PYTHONPYCACHEPREFIX="$scratch/bytecode" MAVEN_OPTS="-XX:TieredStopAtLevel=1 ${MAVEN_OPTS:-}" PIP_DISABLE_PIP_VERSION_CHECK=1
# Each of several hundred Python processes would compile its modules again.
unset PYTHONDONTWRITEBYTECODE
export NODE_PATH="$cache/node/node_modules" HIND_INTEROP_TARGET_DIR="$cache/interop-target" PATH="$PATH:/usr/sbin:$cache/rabbitmq/prefix/lib/rabbitmq/sbin"

# cached NAME KEY COMMAND…: fills the cache's folder NAME by `COMMAND… FOLDER`, unless it was filled with the same KEY.
cached() {
    local folder="$cache/$1" key=$2
    if [[ -f $folder/.key && $(<"$folder/.key") == "$key" ]]; then return; fi
    rm -rf "$folder"
    mkdir -p "$folder"
    "${@:3}" "$folder"
    printf '%s\n' "$key" >"$folder/.key"
}

# install_debian PROGRAM:PACKAGE…: installs the packages whose program or file is missing. Without root, the suites that need them are
# skipped.
install_debian() {
    local entry packages=()
    for entry in "$@"; do
        [[ $entry == /* && -e ${entry%:*} ]] || command -v "${entry%:*}" >/dev/null || packages+=("${entry#*:}")
    done
    if ((${#packages[@]} == 0)); then return; fi
    needs apt-get
    [[ $(id -u) == 0 ]] || skip "only root can install ${packages[*]}"
    apt-get update --quiet >/dev/null
    # RUNLEVEL keeps the packages from starting their servers.
    DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 apt-get install --quiet --yes --no-install-recommends "${packages[@]}" >/dev/null
}

install_packages() {
    install_debian etcd:etcd-server slapd:slapd haproxy:haproxy ip:iproute2 mkfs.ext4:e2fsprogs shellcheck:shellcheck \
        mosquitto_pub:mosquitto-clients java:default-jdk-headless mvn:maven npm:npm go:golang-go jq:jq curl:curl \
        krb5kdc:krb5-kdc kadmin.local:krb5-admin-server kinit:krb5-user microsocks:microsocks
}

make_venv() {
    python3 -m venv "$1"
    "$1/bin/pip" install --quiet --requirement .ci/requirements.txt
}

install_python() {
    needs python3
    cached venv "$(python3 --version && cat .ci/requirements.txt)" make_venv
}

install_node() {
    local packages=(@eslint/js@10.0.1 @jolokia.js/simple@2.6.0 axe-core@4.14.2 eslint@10.17.0 typescript@7.1.2 mqtt@5.18.1 rhea@3.0.5 ws@8.23.4
        oidc-provider@9.17.0 stompit@1.0.0)
    needs npm
    cached node "${packages[*]}" npm install --no-audit --no-fund --loglevel=error "${packages[@]}" --prefix
}

maven() { within 900 mvn --quiet --batch-mode "$@"; }

# unpack_artemis GROUP VERSION FOLDER
unpack_artemis() {
    maven dependency:copy -Dartifact="$1:apache-artemis:$2:tar.gz:bin" -DoutputDirectory="$3"
    tar -xzf "$3"/*.tar.gz -C "$3"
    rm "$3"/*.tar.gz
}

# Maven's local repository is not safe for concurrent downloads, so everything is fetched before the suites start.
fetch_java_libraries() {
    local profile project
    # jakarta is Artemis's client 2.57, which the HA suites use too; server is its broker.
    for profile in old jakarta server hornetq qpid-jakarta matrix; do
        maven --file conformance/interop/protocols/jms/pom.xml --activate-profiles "$profile" dependency:resolve
    done
    for project in arbiters bodies tracing web; do maven --file "conformance/interop/$project/pom.xml" dependency:resolve; done
    # That example's test has no network.
    maven --file examples/gateway/pom.xml dependency:copy-dependencies -DoutputDirectory="$1"
}

install_java() {
    needs java mvn "$python"
    cached artemis "$artemis_version" unpack_artemis org.apache.activemq "$artemis_version"
    cached java-libraries "$(cat conformance/interop/{protocols/jms,*}/pom.xml examples/gateway/pom.xml | cksum && ls -d ~/.m2)" fetch_java_libraries
    # The HA suites run side by side and share these classes.
    (cd conformance/interop && "$python" -c 'from ha.programs import USUAL, build_jms; build_jms(USUAL)')
}

needs_commit() { git cat-file -e "$1^{commit}" 2>/dev/null || skip "this clone lacks the commit $1; run git fetch --unshallow"; }

# build_release COMMIT FOLDER: builds that commit's program as FOLDER/hind. Its own crates are not optimised, and it reuses the
# dependencies that the tests have built.
build_release() {
    local source="$scratch/source-$1" shared
    needs_commit "$1"
    shared=$(realpath -m "${CARGO_TARGET_DIR:-target}")
    mkdir "$source"
    git archive "$1" | tar -xm -C "$source"
    # The release's own profiles may differ, which would build the dependencies again.
    sed -i '/^\[profile\./,$d' "$source/Cargo.toml"
    sed -n '/^hind-[a-z-]*\.opt-level/d; /^\[profile\.dev]/,$p' Cargo.toml >>"$source/Cargo.toml"
    (cd "$source" && CARGO_BUILD_BUILD_DIR=$shared CARGO_TARGET_DIR=target CARGO_INCREMENTAL=0 cargo build --quiet --locked --bin hind)
    cp "$source/target/debug/hind" "$2"
    rm -rf "$source"
}

install_release() { cached "release-$1" "$1" build_release "$1"; }

# make_conda_prefix PACKAGE… FOLDER
make_conda_prefix() {
    micromamba create --yes --quiet --channel conda-forge --prefix "${*: -1}/prefix" "${@:1:$#-1}"
}

# install_conda NAME PACKAGE…: installs them in the cache's folder NAME/prefix.
install_conda() {
    needs micromamba
    cached "$1" "${*:2}" make_conda_prefix "${@:2}"
}

# Unoptimised, which builds in a fraction of the time, except for the rpm's checksums.
build_packagers() {
    local optimised=("--config=profile.dev.package."{keccak,sha2,sha3}.opt-level=3)
    export CARGO_TARGET_DIR="$1/target" CARGO_PROFILE_DEV_DEBUG=false
    cargo install --quiet --locked --debug --root "$1" --no-default-features --features lzma cargo-deb@3.8.0
    cargo install --quiet --locked --debug --root "$1" "${optimised[@]}" cargo-generate-rpm@0.21.1
    rm -rf "$1/target"
}

install_packagers() {
    install_debian umoci:umoci skopeo:skopeo mmdebstrap:mmdebstrap lintian:lintian dpkg-shlibdeps:dpkg-dev xz:xz-utils \
        libdeflate-gzip:libdeflate-tools
    cached packagers "$(declare -f build_packagers)" build_packagers
}

# run_pytest ARGUMENT…: tests the program in $hind. All tests together may take $suite_seconds, and each one $test_seconds if that is set.
run_pytest() {
    needs "$python"
    within "${suite_seconds:-2400}" "${wrapper[@]}" "$python" -m pytest --hind="${hind:?}" --artemis="$artemis" \
        ${test_seconds:+--timeout="$test_seconds"} "$@"
}

# packaging_tests ARGUMENT…: pytest, with the tools that build and run the packages.
packaging_tests() {
    PATH="$PATH:$cache/packagers/bin:$cache/kubernetes/prefix/bin" run_pytest "$@"
}

# install_tools CONDITION: installs the usual tools, and those of each subject for which `CONDITION SUBJECT…` succeeds.
install_tools() {
    required "install: Debian packages" install_packages
    required "install: Python" install_python
    required "install: Node.js" install_node
    required "install: Java" install_java
    required "install: mdBook and cargo-deny" install_conda linters mdbook=0.5 cargo-deny=0.19
    if "$1" lint; then required "install: linters of Perl and PHP" install_debian perlcritic:libperl-critic-perl phpcs:php-codesniffer; fi
    if "$1" libraries; then
        required "install: client libraries" install_debian /usr/share/perl5/Net/Stomp.pm:libnet-stomp-perl php:php-cli mosquitto:mosquitto
    fi
    if "$1" web web/test_console sites; then required "install: Chromium and Prometheus" install_debian chromium:chromium prometheus:prometheus; fi
    if "$1" sites; then required "install: RabbitMQ" install_conda rabbitmq rabbitmq-server=4; fi
    if "$1" packaging/linux; then required "install: packaging tools" install_packagers; fi
    if "$1" packaging/linux packaging/kubernetes; then
        required "install: Kubernetes" install_conda kubernetes kubernetes-{server,client}=1.34 kubernetes-helm=4.2 docker-compose=5
    fi
}

# interop PATH OPTION…: runs a file or folder of conformance/interop.
interop() { run_pytest "$(cd conformance/interop && realpath "$1")" "${@:2}"; }
