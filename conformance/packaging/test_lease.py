# SPDX-License-Identifier: Apache-2.0
"""The Kubernetes lock manager against a real API server. A lock coordinator opens the STOMP acceptor while the broker holds the Lease."""

import contextlib
import itertools
import json
import shutil
import time

import pytest
from api_server import PROGRAMS, ApiServer, KubectlFailure

from arbiters.services import Locked, await_lock, await_log, locked, manager
from conftest import needs
from ha.node import policy
from support.broker import ACTIVE, Broker, Standby, free_offset, wait_until
from support.replicated_pair import IN_SYNC, half, log_end, wait_for_log

SECONDS = 90
LEASE = "the-lock"
namespaces = (f"lease-{number}" for number in itertools.count())


@pytest.fixture(scope="module")
def server():
    needs(*PROGRAMS)
    with ApiServer() as running:
        yield running


class Namespace:
    """A service account that may use one Lease, and brokers that compete for it under one host name."""

    def __init__(self, server, hind, token, stack):
        self.server, self.hind, self.token, self.stack = server, hind, token, stack
        self.name = next(namespaces)
        server.kubectl("create", "namespace", self.name)
        self.kubectl("create", "serviceaccount", "broker")
        self.kubectl("create", "role", "lease", "--verb=get,create,update", "--resource=leases", f"--resource-name={LEASE}")
        self.kubectl("create", "rolebinding", "lease", "--role=lease", f"--serviceaccount={self.name}:broker")
        token.write_text(server.token(self.name, "broker"))

    def kubectl(self, *words):
        return self.server.kubectl(*words, f"--namespace={self.name}")

    def lease(self):
        return self.server.get("lease", LEASE, f"--namespace={self.name}")

    def compete(self, **properties):
        properties = {"namespace": self.name, "hostname": "pod", "lease-timeout": 6, **properties}
        service = manager("org.apache.artemis.lock.kube.KubeLockManager", **properties)
        return self.stack.enter_context(Locked(self.hind, configure=locked(service)))

    def await_renewals(self, count):
        for _ in range(count):
            before = self.lease()["spec"]["renewTime"]
            wait_until(lambda before=before: self.lease()["spec"]["renewTime"] != before, SECONDS, "a renewal", pause=0.5)


@pytest.fixture
def namespace(server, hind, tmp_path, monkeypatch):
    monkeypatch.setenv("KUBERNETES_API_URI", server.url)
    monkeypatch.setenv("KUBERNETES_CA_PATH", str(server.ca))
    monkeypatch.setenv("KUBERNETES_TOKEN_PATH", str(tmp_path / "token"))
    with contextlib.ExitStack() as stack:
        yield Namespace(server, hind, tmp_path / "token", stack)


def test_the_lease_is_created_excludes_a_namesake_and_expires_after_a_kill(namespace):
    first = namespace.compete()
    await_lock(first)
    second = namespace.compete()
    namespace.await_renewals(4)
    assert first.accepts("stomp") and not second.accepts("stomp")
    held = namespace.lease()["spec"]
    assert held["holderIdentity"].startswith("pod_") and held["leaseDurationSeconds"] == 6
    first.process.kill()
    await_lock(second)
    assert namespace.lease()["spec"]["leaseTransitions"] == 1
    assert "HIND5201" not in first.log_text() + second.log_text()


def test_an_orderly_stop_releases_the_lease(namespace):
    first = namespace.compete(**{"lease-timeout": 3600})
    await_lock(first)
    second = namespace.compete()
    assert first.stop() == 0
    await_lock(second)


def test_the_lease_of_another_program_is_taken_after_its_duration_whatever_its_clock_says(namespace):
    spec = {"holderIdentity": "artemis-0", "leaseDurationSeconds": 3, "renewTime": "2001-01-01T00:00:00.000000Z"}
    metadata = {"name": LEASE, "namespace": namespace.name, "labels": {"kept": "yes"}}
    namespace.server.apply({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec})
    began = time.monotonic()
    await_lock(namespace.compete())
    assert time.monotonic() - began >= 3
    assert namespace.lease()["metadata"]["labels"] == {"kept": "yes"}


def test_the_server_refuses_a_second_creation_as_the_broker_expects(namespace, tmp_path):
    await_lock(namespace.compete())
    body = tmp_path / "lease.json"
    body.write_text(json.dumps({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": LEASE}}))
    path = f"/apis/coordination.k8s.io/v1/namespaces/{namespace.name}/leases/{LEASE}"
    with pytest.raises(KubectlFailure, match=r"metadata\.resourceVersion"):
        namespace.server.kubectl("replace", f"--raw={path}", f"--filename={body}")


def test_a_refused_token_closes_the_acceptor_and_a_new_one_opens_it(namespace):
    broker = namespace.compete()
    await_lock(broker)
    namespace.token.write_text("expired")
    await_log(broker, "HTTP 401")
    wait_until(lambda: not broker.accepts("stomp"), SECONDS, "the end of the lease")
    namespace.token.write_text(namespace.server.token(namespace.name, "broker") + "\n")
    await_lock(broker)


def test_a_missing_permission_or_server_is_logged_with_its_remedy(namespace, monkeypatch):
    await_log(namespace.compete(**{"lease-name": "another"}), "allow this in the Role")
    monkeypatch.delenv("KUBERNETES_API_URI")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    await_log(namespace.compete(), "run the broker in a pod")


@pytest.mark.parametrize("named", [{"lease-name": LEASE}, {}], ids=["named", "unnamed"])
def test_an_empty_primary_waits_for_the_pair_that_a_lease_states(namespace, hind, named):
    if not named:
        namespace.kubectl("create", "role", "leases", "--verb=get,create,update", "--resource=leases")
        namespace.kubectl("create", "rolebinding", "leases", "--role=leases", f"--serviceaccount={namespace.name}:broker")
    service = manager("org.apache.artemis.lock.kube.KubeLockManager", namespace=namespace.name, **{"lease-timeout": 3}, **named)
    configure, first, second = policy(service), free_offset(), free_offset()
    primary = namespace.stack.enter_context(half(Broker, hind, first, second, configure=configure))
    backup = namespace.stack.enter_context(half(Standby, hind, second, first, "--backup", configure=configure))
    wait_for_log(primary, 0, IN_SYNC)
    backup.kill9()
    primary.kill9()
    shutil.rmtree(primary.instance / "data")
    mark = log_end(primary)
    primary.launch()
    wait_for_log(primary, mark, "its arbiter knows the pair")
    backup.launch()
    wait_for_log(primary, mark, IN_SYNC, ACTIVE)
