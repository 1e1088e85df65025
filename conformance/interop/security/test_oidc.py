# SPDX-License-Identifier: Apache-2.0
"""OIDCLoginModule against a real provider: valid and bad tokens, key rotation and outages."""

import base64
import contextlib
import hashlib
import json
import ssl
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from security.certificates import ANN, AUTHORITY, SERVER, STORE
from security.logins import admits, answer, identity, timed
from support.broker import PASSWORD, USER, wait_until
from support.jms import Project
from support.oidc import Provider, WithLogins, module, properties_module
from support.paho import Mqtt
from support.paho import Refused as MqttRefused
from support.paths import TLS_SAMPLES
from support.qpid_proton import is_let_in
from support.stomp_py import Client, describe, text

pytestmark = [pytest.mark.needs("node"), pytest.mark.hind_only]

GUEST = module("GuestLoginModule", "sufficient")
MUTUAL = f";sslEnabled=true;keyStorePath={TLS_SAMPLES / 'server.p12'};{STORE};wantClientAuth=true;trustStorePath={AUTHORITY}"


@pytest.fixture(scope="module")
def provider():
    with Provider(tls=True) as running:
        yield running


@pytest.fixture(scope="module")
def broker(share_broker, provider):
    further_roles = module("PropertiesLoginModule", "optional", **{"org.apache.activemq.jaas.properties.role": "further.properties"})
    domains = {
        "guests": provider.module() + GUEST,
        "guests-first": module("GuestLoginModule", "optional") + provider.module("optional"),
        "bound": provider.module(requireOAuth2MTLS="true", caCertificate="provider.der"),
        "mapped": provider.module("required", identityPaths="email, sub", roleMapping="admins=amq") + further_roles,
        "unsigned": provider.module(allowPlainJWT="true"),
        "exact": provider.module(maxClockSkew=0),
        "distrustful": provider.module(caCertificate=AUTHORITY),
    }
    files = {"provider.der": ssl.PEM_cert_to_DER_cert(SERVER.read_text()), "further.properties": b"by-email=ann@example.org\nby-sub=ann\n"}
    return share_broker(WithLogins, logins=provider.module() + properties_module(), domains=domains, parameters={"bound": MUTUAL}, files=files)


@pytest.fixture
def own_provider():
    """For a test that changes it."""
    with Provider() as running:
        yield running


def admitting(broker, token):
    """Where the token is accepted as the password of a real client."""
    def over_mqtt():
        try:
            Mqtt(broker.port("mqtt"), user="any", password=token).close()
        except MqttRefused:
            return False
        return True

    attempts = {
        "amqp": lambda: is_let_in(broker, user="any", password=token),
        "mqtt": over_mqtt,
        "stomp": lambda: admits(broker.port("stomp"), "any", token),
        "web": lambda: broker.http("/console/jolokia/version", login=("any", token)).status == 200,
    }
    return {name for name, attempt in attempts.items() if attempt()}


EVERYWHERE = {"amqp", "mqtt", "stomp", "web"}


def test_the_token_gives_the_user_and_the_roles(broker, provider):
    port = broker.port("stomp")
    assert identity(broker, port, "someone-else", provider.token("bob", ["amq", "view"])) == "bob(amq,view)"
    assert identity(broker, port, None, provider.token()) == "ann(amq)"
    assert identity(broker, port, USER, PASSWORD) == f"{USER}(amq)"
    mapped = provider.token(roles=["admins", "other"], email="ann@example.org")
    assert identity(broker, broker.door("mapped"), "any", mapped) == "ann@example.org(amq,by-email,by-sub,other)"
    with Client(port, login="any", passcode=provider.token(roles=["none"])) as client, pytest.raises(Exception, match="AMQ2290"):
        client.send("guarded", "x")


def bad_tokens(provider):
    """Each with the reason in the log."""
    valid, now = provider.claims(), int(time.time())
    header, _, signature = provider.token().split(".")
    changed = provider.token("bob").split(".")[1]
    return {
        "forged": (provider.sign(valid, foreign=True)[0], "its signature is wrong"),
        "changed": (f"{header}.{changed}.{signature}", "its signature is wrong"),
        "unknown key": (provider.sign(valid, foreign=True, kid="other")[0], "none of the provider's keys"),
        "unsigned": (provider.sign(valid, alg="none")[0], "it is not signed"),
        "HS256 with the public key": (provider.sign(valid, alg="HS256")[0], "its algorithm"),
        "unknown algorithm": (provider.sign(valid, alg="XS512")[0], "its algorithm"),
        "expired": (provider.sign(provider.claims(exp=now - 61))[0], "it has expired"),
        "foreign issuer": (provider.sign(provider.claims(iss="https://other.example"))[0], 'its issuer is "https://other.example"'),
        "foreign audience": (provider.token(audience="other"), "its audience is not hind"),
        "nested": (provider.sign(valid[:-1] + ', "x": ' + "[" * 9000 + "]" * 9000 + "}")[0], "nested too deeply"),
    }


def test_bad_tokens_are_refused_with_their_reason_and_make_no_guest(broker, provider):
    bad = bad_tokens(provider)
    others = [provider.sign(provider.claims(x="x" * 25_000))[0], provider.token()[:-9], provider.token()[1:], "a password"]
    tokens = [token for token, _ in bad.values()] + others
    with ThreadPoolExecutor(len(tokens)) as threads:
        assert not any(threads.map(lambda token: admits(broker.door("guests"), "any", token), tokens[:len(bad)]))
        for _, reason in bad.values():
            wait_until(lambda reason=reason: any("HIND2120" in it and reason in it for it in broker.log_text().splitlines()), what=reason)
        assert not any(threads.map(lambda token: admits(broker.door("guests"), "any", token), others))
    assert not admits(broker.door("guests-first"), "any", bad["forged"][0])
    assert not admits(broker.door("guests"), provider.token(), None)
    assert identity(broker, broker.door("guests"), None, None) == "guest(guests)"
    assert admitting(broker, bad["forged"][0]) == set()
    assert admits(broker.door("unsigned"), "any", bad["unsigned"][0]) and not admits(broker.door("unsigned"), "any", bad["forged"][0])


def test_no_token_is_shown_even_if_it_is_sent_as_the_user_name(broker, provider):
    token, shown = provider.token(), []
    with Client(broker.port("stomp"), login=USER, passcode=PASSWORD) as observer:
        observer.subscribe("activemq.notifications", ack="auto", routing="MULTICAST")
        assert admits(broker.port("stomp"), token, token)
        shown += [answer(broker.port("stomp"), name, "guess") for name in (token, f"Bearer {token}")]
        shown.append(broker.http("/console/jolokia/version", login=(token, "guess")).text)
        assert not is_let_in(broker, user=token[:200], password="guess")
        violations = 0
        while violations < 3:
            frame = observer.message()
            violations += frame.headers["_AMQ_NotifType"] == "SECURITY_AUTHENTICATION_VIOLATION"
            shown += [describe(frame), text(frame), str(frame.headers)]
    wait_until(lambda: "(token)" in broker.audit_text())
    assert "(token)" in shown[0]
    assert [it for it in (*shown, broker.audit_text(), broker.log_text()) if "eyJ" in it] == []


def test_a_bound_token_needs_its_certificate(broker, provider):
    thumbprint = base64.urlsafe_b64encode(hashlib.sha256(ssl.PEM_cert_to_DER_cert(ANN["cert"].read_text())).digest()).rstrip(b"=").decode()
    with_certificate, without = ssl.create_default_context(cafile=SERVER), ssl.create_default_context(cafile=SERVER)
    with_certificate.load_cert_chain(ANN["cert"], ANN["key"])
    port = broker.door("bound")
    for name in ("x5t#S256", "x5t#256"):
        token = provider.sign(provider.claims(cnf={name: thumbprint}))[0]
        assert admits(port, "any", token, with_certificate)
        assert not admits(port, "any", token, without) and not admits(broker.port("stomp"), "any", token)
    for claims in (provider.claims(), provider.claims(cnf={"x5t#S256": "other"})):
        assert not admits(port, "any", provider.sign(claims)[0], with_certificate)


def test_the_login_cache_does_not_outlive_the_token(broker, provider):
    end = time.time() + 3
    token = provider.sign(provider.claims(exp=end))[0]
    assert admits(broker.door("exact"), "any", token)
    wait_until(lambda: time.time() > end, what="the expiry")
    assert not admits(broker.door("exact"), "any", token)


def test_a_provider_with_an_untrusted_certificate_gives_no_keys(broker, provider):
    assert not admits(broker.door("distrustful"), "any", provider.token())
    assert any("HIND2121" in it and "certificate" in it for it in broker.log_text().splitlines())


def test_check_config_reports_missing_files(program):
    oidc = module("OIDCLoginModule", "sufficient", provider="https://localhost", audience="hind", caCertificate="no.pem")
    unstarted = WithLogins(program, oidc + module("KubernetesLoginModule", "sufficient", **{"org.apache.activemq.jaas.kubernetes.role": "no.roles"}))
    with contextlib.ExitStack() as stack:
        stack.push(unstarted).create()
        checked = subprocess.run([program, "check", "config", unstarted.instance], capture_output=True, text=True, check=False)
    assert checked.returncode == 1 and "no.pem" in checked.stderr and "no.roles" in checked.stdout + checked.stderr


@pytest.mark.needs("mvn", "java")
@pytest.mark.step("rotation")
def test_all_protocols_through_a_key_rotation_and_an_outage(start_broker, own_provider):
    provider = own_provider
    broker = start_broker(WithLogins, logins=provider.module(cacheKeysSeconds=1, metadataRetrySeconds=1))
    withdrawn = provider.token()
    assert admitting(broker, provider.token()) == EVERYWHERE
    provider.rotate()
    assert admitting(broker, provider.token()) == EVERYWHERE
    assert admitting(broker, withdrawn) == set()

    # A connection with a withdrawn key would lose its rights at the next recheck.
    with Client(broker.port("stomp"), login="any", passcode=provider.token()) as connected:
        provider.fail("reset")
        wait_until(lambda: admits(broker.port("stomp"), "any", provider.token()) and "HIND2121" in broker.log_text(), pause=0.2)
        assert admitting(broker, provider.token()) == EVERYWHERE
        for client in ("artemis-jms-client-2.44.0", "activemq-client-6.4.0"):
            assert Project(client).run(broker, "no-local", properties=[f"hind.password={provider.token()}"])

        provider.rotate(keep_old=True)
        assert not admits(broker.port("stomp"), "any", provider.token())
        provider.fail(None)
        wait_until(lambda: admits(broker.port("stomp"), "any", provider.token()), what="the new key")
        connected.send("still.connected", "x")


def test_a_faulty_provider_holds_up_no_other_login_and_is_asked_at_a_bounded_rate(start_broker, own_provider):
    provider = own_provider
    logins = provider.module(metadataRetrySeconds=0, httpTimeout=60_000) + properties_module()
    broker = start_broker(WithLogins, logins=logins, create_flags=["--no-web"])
    port = broker.port("stomp")
    assert admits(port, "any", provider.token())

    algorithms = ["RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES256K", "ES384", "ES512", "EdDSA"]
    keys = provider.command("extend", algorithms)
    tokens = [provider.sign(provider.claims(), alg=it)[0] for it in algorithms]
    padded = json.dumps(json.loads(keys) | {"padding": "x" * (1 << 20)})
    lies = [{"status": 302, "headers": {"Location": f"{provider.url}/jwks"}, "body": keys}, {"status": 200, "body": padded},
            {"status": 200, "body": "[" * 100_000}]
    for lie in lies:
        provider.fail(lie)
        before = provider.fetches()
        assert not admits(port, "any", tokens[0]) and provider.fetches() == before + 1
    assert admits(port, "any", provider.token())

    provider.fail({"status": 200, "body": keys})
    wait_until(lambda: admits(port, "any", tokens[0]), what="the new keys")
    assert [name for name, token in zip(algorithms, tokens, strict=True) if not admits(port, "any", token)] == []

    before = provider.fetches()
    unknown = provider.sign(*(provider.claims(jti=it) for it in range(16)), kid="unknown")
    with ThreadPoolExecutor(8) as threads:
        results, seconds = timed(lambda: list(threads.map(lambda token: admits(port, "any", token), unknown)))
    assert not any(results) and provider.fetches() - before <= 1 + seconds

    provider.fail("hang")
    before = provider.fetches()
    with ThreadPoolExecutor(len(unknown)) as threads:
        waiting = [threads.submit(admits, port, "any", token) for token in unknown]
        wait_until(lambda: provider.fetches() > before)
        assert admits(port, USER, PASSWORD) and admits(port, "any", provider.token())
        assert not any(it.done() for it in waiting) and provider.fetches() == before + 1
        provider.process.kill()
        assert not any(it.result() for it in waiting)
