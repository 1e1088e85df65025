#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes the certificates of this folder, with OpenSSL 3.0 (from 3.2 on it no longer writes version 1).
#
#   bash make.sh
#
# NAME.pem holds a certificate for localhost and its intermediates. Its key is key.pem, except in rsa-1024.pem.

set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
rm -f -- *.pem
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

: >"$work/index"
echo 01 | tee "$work/number" >"$work/serial"
printf '%s\n' '[ca]' default_ca=a '[a]' "database=$work/index" "crlnumber=$work/number" "serial=$work/serial" "new_certs_dir=$work" \
    default_md=sha256 default_crl_days=36500 unique_subject=no policy=p '[p]' commonName=supplied >"$work/config"

as() { openssl ca -config "$work/config" -cert "$1.pem" -keyfile "$work/$1.key" "${@:2}"; }
ec() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out "$1"; }
root() { openssl req -x509 -key "$work/$1.key" -subj "/CN=$2" -days 36500 -out "$1.pem"; }

# issue NAME ISSUER EXTENSIONS [OPTION…]; the variables KEY, SUBJECT and UNTIL replace the defaults.
issue() {
    local extensions=()
    [ -z "$3" ] || { printf '%b\n' "$3" >"$work/extensions" && extensions=(-extfile "$work/extensions"); }
    openssl req -new -key "${KEY:-key.pem}" -subj "/CN=${SUBJECT:-localhost}" -out "$work/request"
    as "$2" -batch -notext -in "$work/request" -startdate 20200101000000Z -enddate "${UNTIL:-21200101000000Z}" \
        "${extensions[@]}" "${@:4}" -out "$1.pem"
}

ec key.pem
for name in authority impostor intermediate; do ec "$work/$name.key"; done
openssl genrsa -out "$work/short-authority.key" 1024
openssl genrsa -out rsa-1024-key.pem 1024
root authority Authority
root impostor Authority
root short-authority Short

ca='basicConstraints=critical,CA:TRUE'
policies='certificatePolicies=critical,2.999.1'
issue version-1 authority ''
issue ca authority "$ca,pathlen:0"
issue policies authority "$policies"
KEY="$work/intermediate.key" SUBJECT=Intermediate issue intermediate authority "$ca\n$policies"
issue below-policies intermediate 'basicConstraints=CA:FALSE'
cat intermediate.pem >>below-policies.pem

issue forged impostor "$ca"
issue forged-version-1 impostor ''
UNTIL=20210101000000Z issue expired authority "$ca"
issue revoked authority "$ca"
issue only-signs-certificates authority "$ca\nkeyUsage=keyCertSign"
issue only-signs-code authority "$ca\nextendedKeyUsage=codeSigning"
issue unknown-critical authority "$policies\n2.999.2=critical,ASN1:NULL"
# A version 1 certificate must not become an issuer.
KEY="$work/intermediate.key" SUBJECT=Intermediate issue intermediate authority ''
issue below-version-1 intermediate "$policies"
cat intermediate.pem >>below-version-1.pem

issue sha-1 authority 'basicConstraints=CA:FALSE' -md sha1
KEY=rsa-1024-key.pem issue rsa-1024 authority 'basicConstraints=CA:FALSE'
issue below-rsa-1024 short-authority 'basicConstraints=CA:FALSE'

as authority -revoke revoked.pem
as authority -gencrl -out revocations.pem
cat rsa-1024-key.pem >>rsa-1024.pem
rm impostor.pem intermediate.pem rsa-1024-key.pem
