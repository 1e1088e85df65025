# SPDX-License-Identifier: Apache-2.0
"""Logins against a real slapd: TLS by `connectionProtocol`, and group names with escaped separators."""

import shutil
import subprocess

import pytest

import ldap
from broker import can_bind, die_with_parent, free_offset, ports_at, wait_until

pytestmark = pytest.mark.skipif(not shutil.which("slapd"), reason="slapd is not installed")

EVE = r"""
dn: uid=eve,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: eve
cn: Eve
sn: Example
title: cn=club\,cn=sales,ou=roles,dc=example,dc=org
title: cn=visitors,ou=roles,dc=example,dc=org
userPassword: of-eve
"""


@pytest.fixture
def directory(tmp_path, monkeypatch):
    """A slapd that speaks only TLS, with a certificate that brokers trust. Returns its port."""
    certificate, key, settings = tmp_path / "certificate.pem", tmp_path / "key.pem", tmp_path / "slapd.conf"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate,
                    "-subj", "/CN=directory", "-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"],
                   check=True, capture_output=True)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    (tmp_path / "data").mkdir()
    tls = f"TLSCertificateFile {certificate}\nTLSCertificateKeyFile {key}\n"
    settings.write_text(tls + ldap.CONFIGURATION.format(schema=ldap.SCHEMA, home=tmp_path), encoding="utf-8")
    subprocess.run(["slapadd", "-f", settings], input=(ldap.ENTRIES + EVE).encode(), check=True, timeout=60)
    port = ports_at(free_offset())[0]
    server = subprocess.Popen(["slapd", "-f", settings, "-h", f"ldaps://127.0.0.1:{port}", "-d", "0"], preexec_fn=die_with_parent)
    try:
        wait_until(lambda: not can_bind(port), 20, "slapd's start")
        yield port
    finally:
        server.kill()
        server.wait()


@pytest.fixture
def start_asking(start_broker, directory):
    """A function that starts a broker whose `login.config` names the directory with this scheme and `connectionProtocol`."""

    def start(scheme, protocol):
        broker = start_broker(anonymous=False,
                              configure=lambda xml: xml.replace("<security-settings>", f"<security-settings>{ldap.PERMISSIONS}", 1))
        login = ldap.LOGIN.format(port=directory).replace("ldap://", f"{scheme}://")
        login = login.replace('connectionProtocol=""', f'connectionProtocol="{protocol}"')
        broker.stop()
        (broker.instance / "etc" / "login.config").write_text(login, encoding="utf-8")
        broker.start()
        return broker

    return start


@pytest.mark.parametrize(("scheme", "protocol", "uses_tls"), [("ldap", "ssl", True), ("ldap", "SSL", True), ("ldaps", "", True),
                                                              ("ldap", "s", False)])
def test_the_scheme_or_the_connection_protocol_selects_tls(start_asking, scheme, protocol, uses_tls):
    assert ldap.is_let_in(start_asking(scheme, protocol), "ann", "of-ann") == uses_tls


def test_an_escaped_comma_in_a_group_name_gives_no_further_role(start_asking):
    broker = start_asking("ldaps", "")
    assert ldap.may(broker, "visitors.a", "eve", "of-eve")
    assert not ldap.may(broker, "sales.a", "eve", "of-eve")
