# SPDX-License-Identifier: Apache-2.0
"""The manual's recipes, with tokens in the form that each provider documents, and the ways to a provider: proxies and closed connections."""

import json
import re
import select
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import ThreadingHTTPServer

import pytest

from security.logins import admits, identity
from security.test_http_logins import ALLOW, ANSWERS, Handler, Service
from support import manual, qpid_proton
from support.broker import wait_until
from support.oidc import Provider, WithLogins
from support.paho import Mqtt, Refused
from support.raw_amqp import RawAmqp, plain

pytestmark = [pytest.mark.needs("node"), pytest.mark.hind_only]

TENANT, APPLICATION = "https://login.microsoftonline.com/TENANT_ID/v2.0", "APPLICATION_ID"
# For each provider: an access token, its user and roles, and changes with the result for each.
TOKENS = {
    "Keycloak": ({"iss": "https://sso.example/realms/shop", "aud": ["hind", "account"], "sub": "f3a1", "typ": "Bearer", "azp": "web",
                  "preferred_username": "ann", "realm_access": {"roles": ["staff"]}, "resource_access": {"mq.shop": {"roles": ["amq"]}}},
                 "ann(amq,staff)", [({"typ": "ID"}, None), ({"resource_access": None}, "ann(staff)")]),
    "Microsoft Entra ID": ({"iss": "https://sts.windows.net/TENANT_ID/", "aud": f"api://{APPLICATION}", "sub": "x", "oid": "7c1d", "appid": "c",
                            "ver": "1.0", "roles": ["amq"]},
                           "7c1d(amq)", [({"iss": TENANT, "aud": APPLICATION, "roles": None}, "7c1d"), ({"aud": "other"}, None)]),
    "Okta": ({"iss": "https://example.okta.com/oauth2/default", "aud": "api://hind", "sub": "ann@example.org", "cid": "0oa1", "ver": 1,
              "scp": ["orders"], "groups": ["amq"]},
             "ann@example.org(amq,orders)", [({"groups": None}, "ann@example.org(orders)"), ({"aud": "0oa1"}, None)]),
    "Amazon Cognito": ({"iss": "https://cognito-idp.REGION.amazonaws.com/POOL_ID", "sub": "9b2e", "client_id": "CLIENT_ID", "token_use": "access",
                        "scope": "broker/send", "cognito:groups": ["amq"]},
                       "9b2e(amq,broker/send)", [({"token_use": "id"}, None), ({"client_id": "other"}, None)]),
}


@pytest.fixture(scope="module")
def provider():
    with Provider() as running:
        yield running


@pytest.mark.parametrize("name", TOKENS)
def test_a_recipe_of_the_manual_accepts_only_the_access_tokens_for_the_broker(start_broker, provider, name):
    recipe = manual.examples("docs/guides/token-logins.md", f"### {name}", "text")
    # Only the keys come from the local provider.
    recipe = re.sub(r'\s+jwksUri="[^"]*"', "", recipe).replace(";", f' jwksUri="{provider.url}/jwks";')
    broker = start_broker(WithLogins, logins=recipe)
    claims, expected, variants = TOKENS[name]
    for change, user in [({}, expected), *variants]:
        present = {key: value for key, value in (claims | change | {"exp": time.time() + 600}).items() if value is not None}
        assert identity(broker, broker.port("stomp"), None, provider.sign(json.dumps(present))[0]) == user, change
    assert "audience of OIDCLoginModule" not in broker.log_text()


@contextmanager
def serving(server):
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


class Tunnel(Handler):
    def do_CONNECT(self):
        self.server.targets.append(self.path)
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as far:
            other = {far: self.connection, self.connection: far}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data)
        self.close_connection = True


def test_keys_are_fetched_through_the_proxy_of_the_profile_and_a_failure_names_it(start_broker):
    with Provider(tls=True) as provider, serving(ThreadingHTTPServer(("127.0.0.1", 0), Tunnel)) as proxy:
        proxy.targets = []
        profile = f'JAVA_ARGS="-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort={proxy.server_port} -Dhttp.nonProxyHosts="\n'
        broker = start_broker(WithLogins, logins=provider.module(), files={"artemis.profile": profile.encode()})
        assert admits(broker.port("stomp"), None, provider.token())
        assert set(proxy.targets) == {provider.url.removeprefix("https://")}
    broker.stop()
    broker.start()
    wait_until(lambda: f"through the proxy 127.0.0.1:{proxy.server_port}" in broker.log_text())


def test_a_check_is_repeated_once_when_the_service_closes_an_idle_connection(start_broker):
    class OneRequest(Handler):
        is_used = False

        def reply(self, status, content):
            self.close_connection, self.is_used = self.is_used, True
            if not self.close_connection:
                super().reply(status, content)

    with serving(Service()) as service:
        service.RequestHandlerClass = OneRequest
        broker = start_broker(WithLogins, logins=service.module())
        assert all(admits(broker.port("stomp"), f"user{number}", "right") for number in range(3))
        assert [it["user"] for it in service.requests] == ["user0", "user1", "user1", "user2", "user2"]


def test_an_outage_has_each_protocols_temporary_code_and_is_no_guessing(start_broker, monkeypatch):
    def mqtt_code(version, password):
        with pytest.raises(Refused) as refusal:
            Mqtt(broker.port("mqtt"), "c", version, password=password)
        return refusal.value.reason

    with serving(Service()) as service:
        broker = start_broker(WithLogins, logins=service.module())
        # paho gives the codes of MQTT 5 for both versions.
        assert [mqtt_code(version, it) for version in ("3.1.1", "5") for it in ("broken", "wrong")] == [0x88, 0x86] * 2
        for password, outcome in [("broken", 4), ("wrong", 1)]:
            with RawAmqp(broker.port("amqp")) as client:
                client.begin_sasl()
                client.send(plain("a", password))
                assert client.frame().fields[0] == outcome
        reply = broker.http("/console/jolokia/version", login=("a", "broken"))
        assert (reply.status, reply.headers["Retry-After"]) == (503, "5")
        with ThreadPoolExecutor(40) as threads:
            assert not any(threads.map(lambda number: admits(broker.port("stomp"), f"user{number}", "broken"), range(120)))
        monkeypatch.setitem(ANSWERS, "broken", (200, ALLOW))
        assert qpid_proton.is_let_in(broker, user="user0", password="broken")
    assert "HIND2130" not in broker.log_text()
