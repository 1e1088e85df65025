# SPDX-License-Identifier: Apache-2.0
"""`check config --production` on every kind of endpoint, store and password. No broker starts, and nothing is connected to."""

import json
import re
import subprocess

import pytest

from support.oidc import module, properties_module
from support.paths import REPOSITORY

pytestmark = pytest.mark.hind_only

CERTIFICATES = REPOSITORY / "tls" / "tests" / "certificates"
STRONG = "r8-Qz-41"


class Instance:
    """An instance that passes. Its `etc` has the key stores `valid.pem`, `expired.pem` and `expired-chain.pem`."""

    def __init__(self, hind, folder):
        self.hind, self.folder, self.etc = hind, folder, folder / "etc"
        self.run("create", folder, "--silent", "--no-autotune", "--user=ann", f"--password={STRONG}", "--require-login", "--host=127.0.0.1")
        for name, chain in {"valid": ["policies"], "expired": ["expired"], "expired-chain": ["policies", "expired"]}.items():
            (self.etc / f"{name}.pem").write_text("".join((CERTIFICATES / f"{it}.pem").read_text() for it in ["key", *chain]))
        self.originals = {it: it.read_text() for it in self.etc.iterdir()}

    def run(self, *words):
        return subprocess.run([self.hind, *words], capture_output=True, text=True, check=False).stdout

    def report(self, *edits):
        """An edit is a file, a pattern and its replacement. Those of earlier calls are undone."""
        texts = dict(self.originals)
        for name, pattern, replacement in edits:
            texts[self.etc / name], count = re.subn(pattern, replacement.replace("ETC", str(self.etc)), texts[self.etc / name], count=1)
            assert count, pattern
        for path, text in texts.items():
            path.write_text(text)
        return json.loads(self.run("check", "config", self.folder, "--production", "--json"))

    def violated(self, *edits):
        errors = self.report(*edits)["errors"]
        print(errors)
        return " ".join(sorted({it["element"] for it in errors}))


@pytest.fixture(scope="module")
def instance(hind, tmp_path_factory):
    return Instance(hind, tmp_path_factory.mktemp("production") / "instance")


def inside(element, xml):
    return "broker.xml", f"(?=</{element}>)", xml


def logins(modules):
    return "login.config", "(?s).+", f"activemq {{ {modules} }};"


def login(name, **options):
    return logins(properties_module() + module(name, "sufficient", **options))


def exported(variables):
    return "artemis.profile", r"\Z", f"\nexport {variables}\n"


def acceptor(uri):
    return inside("acceptors", f'<acceptor name="more">{uri}</acceptor>')


def connector(uri):
    return inside("core", f'<connectors><connector name="far">{uri}</connector></connectors>')


def mirror(uri, password=STRONG):
    return inside("core", f'<broker-connections><amqp-connection name="dr" uri="{uri}" user="m" password="{password}"><mirror/>'
                          "</amqp-connection></broker-connections>")


def lock(kind, properties):
    written = "".join(f'<property key="{key}" value="{value}"/>' for key, value in properties.items())
    return inside("core", f'<lock-coordinators><lock-coordinator name="l"><class-name>{kind}</class-name><lock-id>l</lock-id>'
                          f"<properties>{written}</properties></lock-coordinator></lock-coordinators>")


def zookeeper(servers, **more):
    return lock("org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager", {"connect-string": servers} | more)


def ldap(url, password=STRONG):
    return login("LDAPLoginModule", connectionURL=url, connectionUsername="cn=broker", connectionPassword=password, userSearchMatching="(uid={0})")


def binding(attributes):
    return "bootstrap.xml", 'uri="http://[^"]*"', attributes


def kubernetes(url, authority="valid.pem"):
    return exported(f"KUBERNETES_API_URI={url} KUBERNETES_TOKEN_PATH=ETC/valid.pem KUBERNETES_CA_PATH=ETC/{authority}")


def filled(edits, placeholder, value):
    return [(name, pattern, text.replace(placeholder, value)) for name, pattern, text in edits]


PLAIN = {
    "acceptor": [acceptor("tcp://HOST:1")],
    "web": [binding('uri="http://HOST:1"')],
    "connector": [connector("tcp://HOST:1")],
    "mirror": [mirror("tcp://HOST:1")],
    "failover": [mirror("tcp://localhost:1#tcp://HOST:2")],
    "zookeeper": [zookeeper("localhost:1,HOST:2/root")],
    "etcd": [lock("etcd", {"endpoints": "localhost:1,HOST:2"})],
    "lease": [lock("org.apache.artemis.lock.kube.KubeLockManager", {"namespace": "n"}), kubernetes("http://HOST:1")],
    "token review": [login("KubernetesLoginModule"), kubernetes("http://HOST:1")],
    "ldap": [ldap("ldap://localhost ldap://HOST")],
    "oidc": [login("OIDCLoginModule", provider="http://HOST/realm", audience="hind")],
    "oidc keys": [login("OIDCLoginModule", provider="http://localhost", jwksUri="http://HOST/keys", audience="hind")],
    "http": [login("hind.HttpLoginModule", url="http://HOST?key=1")],
    "traces": [exported("OTEL_EXPORTER_OTLP_ENDPOINT=http://HOST:1")],
}


@pytest.mark.parametrize("kind", PLAIN)
def test_an_endpoint_without_tls_passes_only_on_loopback(instance, kind):
    hosts = ["127.0.0.2", "[::1]", "far.invalid"]
    assert [instance.violated(*filled(PLAIN[kind], "HOST", it)) for it in hosts] == ["", "", "no-tls"]


TLS, HTTPS = "tcp://far.invalid:1?sslEnabled=true", "https://far.invalid:1"
TRACES = f"OTEL_EXPORTER_OTLP_ENDPOINT={HTTPS} OTEL_EXPORTER_OTLP"
STORES = {
    "acceptor key": [acceptor(f"{TLS};keyStorePath=FILE")],
    "acceptor trust": [acceptor(f"{TLS};keyStorePath=valid.pem;needClientAuth=true;trustStorePath=FILE")],
    "web key": [binding(f'uri="{HTTPS}" keyStorePath="ETC/FILE"')],
    "oidc trust": [login("OIDCLoginModule", provider=HTTPS, audience="hind", caCertificate="FILE")],
    "token review trust": [login("KubernetesLoginModule"), kubernetes(HTTPS, "FILE")],
    "traces trust": [exported(f"{TRACES}_CERTIFICATE=ETC/FILE")],
    "traces key": [exported(f"{TRACES}_CLIENT_CERTIFICATE=ETC/FILE OTEL_EXPORTER_OTLP_CLIENT_KEY=ETC/FILE")],
} | {f"{kind} {store}": edits for store in ("key", "trust") for kind, edits in {
    "connector": [connector(f"{TLS};{store}StorePath=FILE")],
    "mirror": [mirror(f"{TLS};{store}StorePath=FILE")],
    "zookeeper": [zookeeper("far.invalid:1", sslEnabled="true", **{f"{store}StorePath": "FILE"})],
    "etcd": [lock("etcd", {"endpoints": HTTPS, f"{store}StorePath": "FILE"})],
    "ldap": [ldap("ldaps://far.invalid"), exported(f'JAVA_ARGS="$JAVA_ARGS -Djavax.net.ssl.{store}Store=FILE"')],
}.items()}


@pytest.mark.parametrize("kind", STORES)
def test_a_chain_must_be_valid_throughout_and_a_trust_store_needs_one_valid_certificate(instance, kind):
    found = [instance.violated(*filled(STORES[kind], "FILE", f"{it}.pem")) for it in ("valid", "expired", "expired-chain")]
    assert found == ["", "invalid-certificate", "invalid-certificate" if kind.endswith("key") else ""]


@pytest.mark.needs("keytool")
def test_a_second_key_that_is_not_valid_yet_fails_unless_the_alias_leaves_it_out(instance):
    for alias, start in [("a", "-1d"), ("b", "+9d")]:
        subprocess.run(["keytool", "-genkeypair", "-keyalg", "EC", "-alias", alias, "-dname", "CN=localhost", "-startdate", start,
                        "-keystore", instance.etc / "two.p12", "-storepass", STRONG], check=True)
    uri = f"{TLS};keyStorePath=two.p12;keyStorePassword={STRONG}"
    found = [instance.violated(acceptor(uri + it)) for it in ("", ";keyStoreAlias=a", ";keyStoreAlias=b")]
    assert found == ["invalid-certificate", "", "invalid-certificate"]


@pytest.mark.parametrize(("edit", "rule"), [
    (connector(f"{TLS};trustAll=true"), "safeguard-off"),
    (mirror(f"{TLS};verifyHost=false"), "safeguard-off"),
    (mirror(f"{TLS};verifyHost=false;trustStorePath=valid.pem"), ""),
    (login("OIDCLoginModule", provider=HTTPS, audience="hind", allowPlainJWT="true"), "safeguard-off"),
])
def test_a_peer_must_be_verified(instance, edit, rule):
    assert instance.violated(edit) == rule


NEAR, REFERENCE = connector("tcp://localhost:1"), "<static-connectors><connector-ref>far</connector-ref></static-connectors>"
PASSWORDS = {
    "cluster": [inside("core", "<cluster-user>c</cluster-user><cluster-password>WORD</cluster-password>")],
    "mirror": [mirror(TLS, "WORD")],
    "bridge": [NEAR, inside("core", '<bridges><bridge name="b"><queue-name>DLQ</queue-name><user>u</user><password>WORD</password>'
                                    f"{REFERENCE}</bridge></bridges>")],
    "federation": [NEAR, inside("core", f'<federations><federation name="f" user="u" password="WORD"><upstream name="u">{REFERENCE}'
                                        '<policy ref="p"/></upstream><queue-policy name="p"/></federation></federations>')],
    "router": [NEAR, inside("core", '<connection-routers><connection-router name="r"><policy name="FIRST_ELEMENT"/><pool><username>u</username>'
                                    f"<password>WORD</password>{REFERENCE}</pool></connection-router></connection-routers>")],
    "etcd": [lock("etcd", {"endpoints": "localhost:1", "user": "u", "password": "WORD"})],
    "ldap": [ldap("ldap://localhost", "WORD")],
}


@pytest.mark.parametrize("kind", PASSWORDS)
def test_an_example_fails_in_each_place_for_a_password(instance, kind):
    assert [instance.violated(*filled(PASSWORDS[kind], "WORD", it)) for it in (STRONG, "secret")] == ["", "default-password"]


@pytest.mark.needs("openssl")
@pytest.mark.parametrize(("password", "rule"), [(STRONG, ""), ("secret", "default-password")])
def test_an_example_fails_as_the_password_of_a_key_store(instance, password, rule):
    subprocess.run(["openssl", "pkcs12", "-export", "-in", "valid.pem", "-out", "one.p12", "-passout", f"pass:{password}"], cwd=instance.etc, check=True)
    assert instance.violated(acceptor(f"{TLS};keyStorePath=one.p12;keyStorePassword={password}")) == rule


@pytest.mark.parametrize(("password", "rule"), [(STRONG, ""), ("PASSWORD", "default-password"), ("bob", "default-password")])
def test_the_password_behind_scram_keys_is_checked(instance, password, rule):
    keys = "\n".join(re.findall(r"bob\|.*", instance.run("mask", "--scram", "bob", password)))
    scram = "login.config", r"\.PropertiesLoginModule", ".SCRAMPropertiesLoginModule"
    assert instance.violated(scram, ("artemis-users.properties", "(?s).+", keys)) == rule


def test_every_password_of_the_manual_and_the_examples_fails(instance):
    written = re.compile(r"""(--[a-z-]*password |-storepass |password=["']?|[a-z-]*password>|"password": ")(\w[\w-]*)(?![\w(:-])""", re.IGNORECASE)
    files = [REPOSITORY / "README.md", *REPOSITORY.glob("docs/**/*.md"), *REPOSITORY.glob("examples/*/*"), *REPOSITORY.glob("examples/*/src/**/*")]
    found = {it for path in files if path.is_file() for it in written.findall(path.read_text(errors="replace"))}
    of_clusters, passwords = ({it for place, it in found if ("cluster" in place) == is_cluster} for is_cluster in (True, False))
    assert "YOUR-SECRET" in of_clusters and {"CHANGE-ME", "secret"} <= passwords
    for password in of_clusters:
        assert instance.violated(*filled(PASSWORDS["cluster"], "WORD", password)) == "default-password", password
    report = instance.report(("artemis-users.properties", r"\Z", "".join(f"\nwith-{it}={it}" for it in passwords)))
    assert set(re.findall(r"password of with-(\S+)", str(report["errors"]))) == passwords


@pytest.mark.parametrize(("match", "permission", "rule"), [
    ("news", "deleteDurableQueue", "anonymous-admin"), ("news", "deleteNonDurableQueue", "anonymous-admin"),
    ("#", "consume", "anonymous-admin"), ("#", "browse", "anonymous-admin"), ("news.#", "consume", ""),
])
def test_a_guest_may_read_chosen_addresses_but_delete_no_queue(instance, match, permission, rule):
    granted = f'<security-setting match="{match}"><permission type="{permission}" roles="guests"/></security-setting>'
    assert instance.violated(login("GuestLoginModule"), inside("security-settings", granted)) == rule


def test_the_roles_that_a_later_module_gives_a_guest_count(instance):
    guest = module("GuestLoginModule", "optional", **{"org.apache.activemq.jaas.guest.user": "ann"})
    assert instance.violated(logins(guest + properties_module("optional"))) == "anonymous-admin"


@pytest.mark.parametrize(("kind", "word", "is_warned"), [
    *(("security", it, True) for it in ("{username}", "{clientid}", "{User}", "{client-id}", "{user", "d1-{user}", "%u", "%c")),
    *(("security", it, False) for it in ("{user}", "{clientId}", "user", "{3f2504e0-4f89}")),
    ("address", "{user}", True),
])
def test_a_word_that_only_looks_like_a_placeholder_is_a_warning(instance, kind, word, is_warned):
    notes = instance.report(inside(f"{kind}-settings", f'<{kind}-setting match="devices.{word}.#"/>'))["notes"]
    assert [f"{word} in the match" in it["message"] for it in notes if it["level"] == "warn"] == [True] * is_warned
