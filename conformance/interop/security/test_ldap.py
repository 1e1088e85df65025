# SPDX-License-Identifier: Apache-2.0
"""Logins against a real slapd: TLS and its stores, several servers, referrals, and where roles come from."""

import subprocess

import pytest

from security import ldap
from support.broker import free_offset, ports_at

pytestmark = pytest.mark.needs("slapd")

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
JAAS = "org.apache.activemq.artemis.spi.core.security.jaas"


def certify(folder, name, *options):
    """A self-signed certificate for 127.0.0.1, and its key."""
    certificate, key = folder / f"{name}.pem", folder / f"{name}-key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate,
                    "-subj", f"/CN={name}", "-addext", "subjectAltName=IP:127.0.0.1", *options], check=True, capture_output=True)
    return certificate, key


@pytest.fixture
def slapd_settings():
    """Further lines of slapd.conf; `{folder}` is the folder of the certificates."""
    return ""


@pytest.fixture
def directory(tmp_path, monkeypatch, slapd_settings):
    """A slapd that speaks only TLS, with a certificate that the system trusts. Returns its port."""
    certificate, key = certify(tmp_path, "directory", "-addext", "basicConstraints=critical,CA:FALSE")
    certify(tmp_path, "broker")
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    tls = f"TLSCertificateFile {certificate}\nTLSCertificateKeyFile {key}\n{slapd_settings.format(folder=tmp_path)}\n"
    with ldap.Directory(tmp_path, "ldaps", tls, EVE) as server:
        yield server.port


@pytest.fixture
def start_asking(start_broker, directory):
    """A function that starts a broker whose `login.config` names the directory with this scheme and `connectionProtocol`.

    `change` is given the text of `login.config` and returns it changed.
    """

    def start(scheme="ldaps", protocol="", change=lambda login: login):
        broker = start_broker(anonymous=False, configure=ldap.with_permissions)
        login = ldap.LOGIN.format(port=directory).replace("ldap://", f"{scheme}://")
        login = login.replace('connectionProtocol=""', f'connectionProtocol="{protocol}"')
        broker.stop()
        (broker.instance / "etc" / "login.config").write_text(change(login), encoding="utf-8")
        broker.start()
        return broker

    return start


def check_config(broker):
    return subprocess.run([broker.instance / "bin" / "artemis", "check", "config"], capture_output=True, text=True, check=False)


@pytest.mark.parametrize(("scheme", "protocol", "uses_tls"), [("ldap", "ssl", True), ("ldap", "SSL", True), ("ldaps", "", True),
                                                              ("ldap", "s", False)])
def test_the_scheme_or_the_connection_protocol_selects_tls(start_asking, scheme, protocol, uses_tls):
    assert ldap.is_let_in(start_asking(scheme, protocol), "ann", "of-ann") == uses_tls


def test_an_escaped_comma_in_a_group_name_gives_no_further_role(start_asking):
    broker = start_asking("ldaps", "")
    assert ldap.may(broker, "visitors.a", "eve", "of-eve")
    assert not ldap.may(broker, "sales.a", "eve", "of-eve")


def test_a_protocol_that_selects_no_tls_is_a_warning_of_the_start_and_of_check_config(start_asking):
    broker = start_asking("ldap", "starttls")
    warning = "login.config:9:8: connectionProtocol has no effect"
    assert any("WARN" in line and warning in line for line in broker.log_text().splitlines())
    checked = check_config(broker)
    assert checked.returncode == 0 and checked.stdout.startswith("warn: ") and warning in checked.stdout


@pytest.mark.needs("keytool")
def test_the_trust_store_of_the_jvm_replaces_that_of_the_system(start_asking, tmp_path, monkeypatch):
    store = tmp_path / "trust.p12"
    subprocess.run(["keytool", "-importcert", "-noprompt", "-file", tmp_path / "directory.pem", "-keystore", store, "-storepass", "secret"],
                   check=True, capture_output=True)
    monkeypatch.setenv("JAVA_ARGS_APPEND", f"-Djavax.net.ssl.trustStore={tmp_path / 'broker.pem'}")
    assert not ldap.is_let_in(start_asking(), "ann", "of-ann")

    monkeypatch.delenv("SSL_CERT_FILE")
    properties = f"-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStoreType=PKCS12 -Djavax.net.ssl.trustStorePassword="
    monkeypatch.setenv("JAVA_ARGS_APPEND", properties + "secret")
    broker = start_asking()
    assert ldap.is_let_in(broker, "ann", "of-ann")

    monkeypatch.setenv("JAVA_ARGS_APPEND", properties + "wrong")
    checked = check_config(broker)
    assert checked.returncode == 1 and f"cannot open the trust store for LDAP and login providers: {store}" in checked.stderr


@pytest.mark.parametrize("slapd_settings", ["TLSVerifyClient demand\nTLSCACertificateFile {folder}/broker.pem"], ids=["demanding"])
def test_the_key_store_of_the_jvm_is_the_client_certificate(start_asking, tmp_path, monkeypatch):
    assert not ldap.is_let_in(start_asking(), "ann", "of-ann")
    keys = tmp_path / "keys.pem"
    keys.write_bytes((tmp_path / "broker-key.pem").read_bytes() + (tmp_path / "broker.pem").read_bytes())
    monkeypatch.setenv("JAVA_ARGS_APPEND", f"-Djavax.net.ssl.keyStore={keys}")
    assert ldap.is_let_in(start_asking(), "ann", "of-ann")


def test_the_next_url_is_tried_when_a_server_is_down(start_asking):
    down = f"ldaps://127.0.0.1:{ports_at(free_offset())[0]}"
    broker = start_asking(change=lambda login: login.replace('connectionURL="', f'connectionURL="{down}/dc=other '))
    assert ldap.may(broker, "sales.a", "ann", "of-ann")
    assert not ldap.is_let_in(broker, "ann", "wrong")
    assert broker.log_text().count(f"Cannot query the LDAP server {down} ") == 1


@pytest.mark.parametrize("slapd_settings", ["referral ldap://127.0.0.1/"], ids=["referring"])
@pytest.mark.parametrize("ignored", [True, False])
def test_a_referral_for_the_role_base_fails_the_login_unless_it_is_to_be_ignored(start_asking, ignored):
    def change(login):
        login = login.replace('/dc=example,dc=org"', '"').replace('"ou=people"', '"ou=people,dc=example,dc=org"')
        return login.replace('"ou=roles"', f'"dc=elsewhere" ignorePartialResultException={ignored}')

    assert ldap.is_let_in(start_asking(change=change), "ann", "of-ann") == ignored


def test_a_later_properties_module_adds_roles_to_a_user_of_the_directory(start_asking, tmp_path):
    (tmp_path / "roles").write_text("visitors = ann\n", encoding="utf-8")
    module = (f'{JAAS}.PropertiesLoginModule optional org.apache.activemq.jaas.properties.user="artemis-users.properties" '
              f'org.apache.activemq.jaas.properties.role="{tmp_path / "roles"}";')
    broker = start_asking(change=lambda login: login.replace("};", module + "};"))
    assert ldap.may(broker, "visitors.a", "ann", "of-ann") and ldap.may(broker, "sales.a", "ann", "of-ann")
    assert not ldap.is_let_in(broker, "ann", "wrong")


def test_the_directory_adds_roles_to_a_user_of_an_earlier_module(start_asking, tmp_path):
    (tmp_path / "users").write_text("ann = local\n", encoding="utf-8")
    module = (f'{JAAS}.PropertiesLoginModule required org.apache.activemq.jaas.properties.user="{tmp_path / "users"}" '
              'org.apache.activemq.jaas.properties.role="artemis-roles.properties";')
    broker = start_asking(change=lambda login: login.replace(" required", " optional").replace("activemq {", "activemq {" + module))
    assert ldap.may(broker, "sales.a", "ann", "local")
