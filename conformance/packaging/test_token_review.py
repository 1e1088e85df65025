# SPDX-License-Identifier: Apache-2.0
"""KubernetesLoginModule against a real API server."""

import pytest
from api_server import PROGRAMS, ApiServer

from conftest import needs
from security.logins import admits, identity
from support.broker import PASSWORD, USER, wait_until
from support.oidc import WithLogins, module, properties_module

ACCOUNT = "system:serviceaccount:shop:orders"
ROLES = {"org.apache.activemq.jaas.kubernetes.role": "accounts.properties"}


@pytest.fixture(scope="module")
def server():
    needs(*PROGRAMS)
    with ApiServer() as running:
        running.kubectl("create", "namespace", "shop")
        for account in ("broker", "orders", "retired"):
            running.kubectl("create", "serviceaccount", account, "--namespace=shop")
        running.kubectl("create", "clusterrolebinding", "review", "--clusterrole=system:auth-delegator", "--serviceaccount=shop:broker")
        yield running


@pytest.fixture
def broker(server, hind, tmp_path, monkeypatch):
    (tmp_path / "token").write_text(server.token("shop", "broker"))
    monkeypatch.delenv("KUBERNETES_API_URI", raising=False)
    monkeypatch.setenv("KUBERNETES_SERVICE_HOST", server.host)
    monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(server.port))
    monkeypatch.setenv("KUBERNETES_CA_PATH", str(server.ca))
    monkeypatch.setenv("KUBERNETES_TOKEN_PATH", str(tmp_path / "token"))
    logins = module("KubernetesLoginModule", "sufficient") + properties_module() + module("GuestLoginModule", "sufficient")
    strict = module("KubernetesLoginModule", "required", audience="hind", ignoreTokenReviewRoles="true", reload="true", **ROLES)
    with WithLogins(hind, logins, {"strict": strict}, files={"accounts.properties": f"amq={ACCOUNT}\n".encode()}) as running:
        yield running


def test_the_review_gives_the_user_and_the_groups_and_a_file_gives_further_roles(server, broker):
    usual, for_hind = server.token("shop", "orders"), server.token("shop", "orders", "--audience=hind")
    groups = "system:authenticated,system:serviceaccounts,system:serviceaccounts:shop"
    assert identity(broker, broker.port("stomp"), "any", usual) == f"{ACCOUNT}({groups})"
    assert identity(broker, broker.port("stomp"), USER, PASSWORD) == f"{USER}(amq)"
    assert identity(broker, broker.door("strict"), "any", for_hind) == f"{ACCOUNT}(amq)"
    (broker.instance / "etc" / "accounts.properties").write_text(f"changed={ACCOUNT}\n")
    assert identity(broker, broker.door("strict"), "any", for_hind) == f"{ACCOUNT}(changed)"
    assert not admits(broker.door("strict"), "any", usual) and not admits(broker.port("stomp"), "any", for_hind)


def test_a_forged_or_revoked_token_is_refused_and_makes_no_guest(server, broker):
    retired, valid = server.token("shop", "retired"), server.token("shop", "orders")
    server.kubectl("delete", "serviceaccount", "retired", "--namespace=shop")
    forged = valid.rpartition(".")[0] + "." + retired.rpartition(".")[2]
    assert not admits(broker.port("stomp"), "any", forged) and not admits(broker.port("stomp"), "any", retired)
    assert identity(broker, broker.port("stomp"), None, None) == "guest(guests)"
    wait_until(lambda: "HIND2120" in broker.log_text())
    assert "eyJ" not in broker.log_text() + broker.audit_text()


def test_a_broker_that_may_not_review_tokens_logs_the_remedy(server, broker, tmp_path):
    token = server.token("shop", "orders")
    (tmp_path / "token").write_text(token)
    assert not admits(broker.port("stomp"), "any", token)
    wait_until(lambda: "system:auth-delegator" in broker.log_text())
    assert admits(broker.port("stomp"), USER, PASSWORD)
