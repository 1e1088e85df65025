# SPDX-License-Identifier: Apache-2.0
"""Each recipe of token-logins.md, with tokens in the form that its provider documents: some to accept, and some to refuse."""

import json
import re
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from security.logins import identity
from support import manual
from support.oidc import Provider, WithLogins

pytestmark = [pytest.mark.needs("node"), pytest.mark.hind_only]

PAGE = "docs/guides/token-logins.md"
KEYCLOAK = {"iss": "https://sso.example/realms/shop", "aud": ["hind", "account"], "sub": "f3a1", "typ": "Bearer", "azp": "web",
            "preferred_username": "ann", "realm_access": {"roles": ["staff"]}, "resource_access": {"mq.shop": {"roles": ["amq"]}}}
ENTRA = {"aud": "APPLICATION_ID", "sub": "x", "oid": "7c1d", "tid": "TENANT_ID", "roles": ["amq"]}
ENTRA_1 = ENTRA | {"iss": "https://sts.windows.net/TENANT_ID/", "ver": "1.0", "appid": "c"}
ENTRA_2 = ENTRA | {"iss": "https://login.microsoftonline.com/TENANT_ID/v2.0", "ver": "2.0", "azp": "c"}
OKTA = {"iss": "https://example.okta.com/oauth2/default", "aud": "api://hind", "sub": "ann@example.org", "cid": "0oa1", "ver": 1,
        "scp": ["orders"], "groups": ["amq"]}
COGNITO = {"iss": "https://cognito-idp.REGION.amazonaws.com/POOL_ID", "sub": "9b2e", "client_id": "CLIENT_ID", "token_use": "access",
           "scope": "broker/send", "cognito:groups": ["amq"]}
# For each token: what it is, its claims, and its user with the roles, or None for a refusal. A claim that is None is left out.
TOKENS = {
    "Keycloak": [
        ("access token", KEYCLOAK, "ann(amq,staff)"),
        ("another client's roles", KEYCLOAK | {"resource_access": {"other": {"roles": ["amq"]}}}, "ann(staff)"),
        *((f"{kind} token", KEYCLOAK | {"typ": kind}, None) for kind in ("ID", "Refresh", "Offline", "Logout")),
        ("client without the mapper", KEYCLOAK | {"aud": "account"}, None),
        ("another realm", KEYCLOAK | {"iss": "https://sso.example/realms/shop2"}, None),
    ],
    "Microsoft Entra ID": [
        ("the URI as audience", ENTRA_1 | {"aud": "api://APPLICATION_ID"}, "7c1d(amq)"),
        *(row for token in (ENTRA_1, ENTRA_2) for row in [
            ("application with a role", token, "7c1d(amq)"),
            ("user with a role", token | {"scp": "connect"}, "7c1d(amq)"),
            ("application without a role", token | {"roles": None}, None),
            ("user without a role", token | {"roles": None, "scp": "amq"}, None),
            ("ID token", token | {"appid": None, "azp": None, "nonce": "n"}, None),
            ("another API", token | {"aud": "OTHER_ID"}, None),
            ("another tenant", token | {"iss": token["iss"].replace("TENANT_ID", "OTHER_ID"), "tid": "OTHER_ID"}, None),
        ]),
    ],
    "Okta": [
        ("access token", OKTA, "ann@example.org(amq,orders)"),
        ("no groups", OKTA | {"groups": None}, "ann@example.org(orders)"),
        ("ID token", OKTA | {"aud": "0oa1", "cid": None, "scp": None}, None),
        ("another API", OKTA | {"aud": "api://default"}, None),
        ("the organisation's server", OKTA | {"iss": "https://example.okta.com"}, None),
    ],
    "Amazon Cognito": [
        row for token in (COGNITO, COGNITO | {"iss": "https://issuer-cognito-idp.REGION.amazonaws.com/POOL_ID"}) for row in [
            ("user", token, "9b2e(amq,broker/send)"),
            ("machine", token | {"sub": "CLIENT_ID", "cognito:groups": None}, "CLIENT_ID(broker/send)"),
            ("ID token", token | {"token_use": "id", "aud": "CLIENT_ID", "scope": None}, None),
            ("another client", token | {"client_id": "OTHER_ID"}, None),
            ("another pool", token | {"iss": token["iss"] + "2"}, None),
        ]
    ],
}


@pytest.fixture(scope="module")
def provider():
    with Provider() as running:
        yield running


def test_every_provider_of_the_manual_has_tokens_here():
    assert len(manual.blocks(PAGE, "## OpenID Connect", "text")) == len(TOKENS)


@pytest.mark.parametrize("name", TOKENS)
def test_a_providers_recipe_accepts_only_the_access_tokens_for_the_broker(start_broker, provider, name):
    def user_of(claims, **signing):
        present = {key: value for key, value in ({"exp": time.time() + 600} | claims).items() if value is not None}
        return identity(broker, broker.port("stomp"), None, provider.sign(json.dumps(present), **signing)[0])

    # Only the keys come from the local provider.
    recipe = re.sub(r'\s+jwksUri="[^"]*"', "", manual.examples(PAGE, f"### {name}", "text"))
    broker = start_broker(WithLogins, logins=recipe.replace(";", f' jwksUri="{provider.url}/jwks";'))
    assert [(what, user_of(claims)) for what, claims, _ in TOKENS[name]] == [(what, user) for what, _, user in TOKENS[name]]
    for valid in {claims["iss"]: claims for _, claims, user in TOKENS[name] if user}.values():
        for change in [{"exp": time.time() - 600}, {"exp": None}, {"iss": None}]:
            assert user_of(valid | change) is None, change
        for signing in [{"foreign": True}, {"alg": "none"}]:
            assert user_of(valid, **signing) is None, signing
    assert "audience of OIDCLoginModule" not in broker.log_text()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        body = self.server.answer(request).encode()
        self.send_response(200 if self.headers["Authorization"] == "Bearer of-broker" else 401)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@pytest.fixture
def service():
    """Replies with `answer(request)` to a broker that has the key `of-broker`."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        server.url = f"http://127.0.0.1:{server.server_port}"
        yield server
        server.shutdown()


def test_the_http_recipe_admits_only_whom_the_service_allows(start_broker, service):
    request, allowed = manual.blocks(PAGE, "## HTTP", "json")
    service.answer = lambda it: allowed if it == json.loads(request) | {"certificate": None} else '{"allow": false}'
    recipe = manual.filled(manual.examples(PAGE, "## HTTP", "text"), {"https://auth.example": service.url})
    files = {"login.config": recipe.encode(), "artemis.profile": b"export LOGIN_SERVICE_KEY=of-broker\n"}
    broker = start_broker(WithLogins, logins="", files=files)
    logins = [("ann", "secret"), ("ann", "wrong"), ("bob", "secret"), (None, None)]
    assert [identity(broker, broker.port("stomp"), *it) for it in logins] == ["ann(orders)", None, None, None]


def test_the_kubernetes_recipe_admits_only_a_reviewed_token(start_broker, service, tmp_path):
    """`conformance/packaging/test_token_review.py` has the module against a real API server."""
    user = "system:serviceaccount:shop:web"
    known = {"authenticated": True, "user": {"username": user, "groups": ["system:authenticated"]}}
    service.answer = lambda it: json.dumps(it | {"status": known if it["spec"]["token"] == "of-pod" else {"user": {}}})
    (tmp_path / "token").write_text("of-broker")
    files = {
        "login.config": manual.examples(PAGE, "## Kubernetes", "text"),
        "k8s-roles.properties": f"amq={user}\n",
        "artemis.profile": "unset KUBERNETES_SERVICE_HOST KUBERNETES_SERVICE_PORT\n"
                           f"export KUBERNETES_API_URI={service.url} KUBERNETES_TOKEN_PATH={tmp_path}/token KUBERNETES_CA_PATH={tmp_path}/ca\n",
    }
    broker = start_broker(WithLogins, logins="", files={name: text.encode() for name, text in files.items()})
    users = [identity(broker, broker.port("stomp"), user, it) for it in ("of-pod", "unknown", None)]
    assert users == [f"{user}(amq,system:authenticated)", None, None]
