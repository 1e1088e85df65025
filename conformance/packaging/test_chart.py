# SPDX-License-Identifier: Apache-2.0
"""The Helm chart against a real API server: what it installs, keeps, permits and refuses."""

import base64
import json
import re
import subprocess
import tomllib
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from api_server import PROGRAMS, ApiServer, KubectlFailure
from release import CHART, EARLIER_CHARTS, HelmFailure, Release

from conftest import REPOSITORY, needs
from support.manual import BASH, Terminal, examples, filled

EVERY_KNOB = {
    "backup": {"schedule": "0 3 * * *", "existingClaim": "backups"},
    "tls": {"secretName": "tls"},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "antiAffinity": "required",
    "ports": {"mqtt": None},
    "persistence": {"storageClass": ""},
    "service": {"annotations": {"note": 'a: "b" {{ c }}'}},
    "podLabels": {"team": "1"},
    "podAnnotations": {"note": "true"},
    "imagePullSecrets": [{"name": "pull"}],
    "nodeSelector": {"disk": "ssd"},
    "tolerations": [{"key": "brokers", "operator": "Exists"}],
    "topologySpreadConstraints": [{"maxSkew": 1, "topologyKey": "zone", "whenUnsatisfiable": "ScheduleAnyway"}],
    "extraEnv": [{"name": "TZ", "value": "UTC"}],
    "extraVolumes": [{"name": "more", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "more", "mountPath": "/more"}],
}
# The release's name, its values, and its number of pods.
MODES: list[tuple[str, dict[str, Any], int]] = [
    ("single", {}, 1),
    ("pair", {"replicated": True}, 2),
    ("1.cluster", {"nodes": 3}, 3),
    ("x" * 53, {"nodes": 2, "replicated": True, **EVERY_KNOB}, 4),
]


def service_monitor_definition() -> dict[str, Any]:
    """The fields of a ServiceMonitor that the chart uses."""

    def record(**fields: object) -> dict[str, Any]:
        return {"type": "object", "properties": fields}

    text = {"type": "string"}
    endpoints = {"type": "array", "items": record(port=text, path=text, interval=text)}
    spec = record(selector=record(matchLabels={"type": "object", "additionalProperties": text}), jobLabel=text, endpoints=endpoints)
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": record(spec=spec)}}
    names = {"kind": "ServiceMonitor", "plural": "servicemonitors"}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": "servicemonitors.monitoring.coreos.com"},
        "spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": names, "versions": [version]},
    }


@pytest.fixture(scope="module")
def server() -> Iterator[ApiServer]:
    needs(*PROGRAMS, "helm")
    with ApiServer() as started:
        started.apply(service_monitor_definition())
        started.kubectl("wait", "--for=condition=Established", "--timeout=100s", "crd", "--all")
        yield started


@pytest.fixture
def release(server: ApiServer, tmp_path: Path) -> Release:
    return Release(server, re.sub("[^a-z0-9]", "-", tmp_path.name))


def admit_pod(release: Release) -> None:
    """Pod Security is enforced only on pods, so this submits the StatefulSet's template as one."""
    template = release.get("statefulsets")["items"][0]["spec"]["template"]
    template["spec"]["volumes"].append({"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
    pod = {"apiVersion": "v1", "kind": "Pod", "metadata": template["metadata"] | {"name": "pod"}, "spec": template["spec"]}
    release.server.kubectl("create", f"--namespace={release.namespace}", "--dry-run=server", "--filename=-", stdin=json.dumps(pod))


def test_the_manuals_commands_install_a_pair_and_delete_a_pending_rollback(server: ApiServer, hind: Path, tmp_path: Path) -> None:
    page, shell = "docs/getting-started/kubernetes.md", [*server.prefix, *BASH]
    with closing(Terminal(hind, tmp_path, seconds=300)) as terminal:
        terminal.environment |= {"KUBECONFIG": str(server.kubeconfig), "HOME": str(tmp_path)}
        terminal.run(filled(examples(page, "# Kubernetes"), {"packaging/chart": str(CHART), "REGISTRY/": ""}), shell)
        assert server.get("statefulset", "hind")["spec"]["replicas"] == 2
        server.kubectl("create", "secret", "generic", "pending")
        server.kubectl("label", "secret", "pending", "owner=helm", "name=hind", "status=pending-rollback")
        terminal.run(examples(page, "### Rollback"), shell)
        revisions = server.get("secrets", "--selector=owner=helm,name=hind")["items"]
        assert [it["metadata"]["labels"]["status"] for it in revisions] == ["deployed"]


def test_the_chart_has_the_programs_version() -> None:
    needs("helm")
    version = tomllib.loads((REPOSITORY / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    shown = subprocess.run(["helm", "--kubeconfig=/dev/null", "show", "chart", CHART], capture_output=True, text=True, check=True)
    assert {f"version: {version}", f"appVersion: {version}"} <= set(shown.stdout.splitlines())


@pytest.mark.parametrize(("name", "values", "pods"), MODES)
def test_each_mode_passes_lint_strict_validation_and_pod_security(release: Release, name: str, values: dict[str, Any], pods: int) -> None:
    release.name = name
    release.helm("lint", "--strict", str(CHART), values=values)
    rendered = release.helm("template", name, str(CHART), values=values | {"checkHooks": True})
    release.server.kubectl("create", "--validate=strict", "--dry-run=server", "--filename=-", stdin=rendered)
    assert "rollout status" in release.deploy(values)
    admit_pod(release)
    objects = release.get("statefulsets,roles,poddisruptionbudgets,servicemonitors,cronjobs")["items"]
    found, sets = {it["kind"]: it for it in objects}, [it for it in objects if it["kind"] == "StatefulSet"]
    assert sum(it["spec"]["replicas"] for it in sets) == pods
    assert all(len(it["metadata"]["name"]) <= 52 for it in sets)
    assert ("Role" in found) == ("replicated" in values)
    assert ("PodDisruptionBudget" in found) == ("affinity" in found["StatefulSet"]["spec"]["template"]["spec"]) == (pods > 1)
    assert ("ServiceMonitor" in found) == ("serviceMonitor" in values)
    assert ("CronJob" in found) == ("backup" in values)
    if "backup" in values:
        urls = found["CronJob"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0]["args"]
        assert [(it.count("tcp://"), "sslEnabled=true" in it) for it in urls] == [(2, True)] * 2


def test_the_namespace_refuses_a_pod_that_may_gain_privileges(release: Release) -> None:
    release.deploy({"securityContext": {"allowPrivilegeEscalation": True}})
    with pytest.raises(KubectlFailure, match="violates PodSecurity"):
        admit_pod(release)


def test_generated_passwords_survive_an_upgrade_and_are_not_in_the_config_map(release: Release) -> None:
    release.deploy({"nodes": 2})
    before = release.get("secret", "hind")["data"]
    release.deploy({"nodes": 3, "auth": {"users": {"shop": ["senders"]}}})
    after = release.get("secret", "hind")["data"]
    assert before.items() < after.items()
    passwords = {base64.b64decode(value).decode() for value in after.values()}
    configuration = json.dumps(release.get("configmaps"))
    assert len(passwords) == 3 and not any(password in configuration for password in passwords)


def test_upgrades_that_would_strand_messages_are_refused(release: Release) -> None:
    release.deploy({"nodes": 3})
    with pytest.raises(HelmFailure, match="allowScaleDown"):
        release.deploy({"nodes": 2})
    with pytest.raises(HelmFailure, match="replicated cannot change"):
        release.deploy({"nodes": 3, "replicated": True})
    release.deploy({"nodes": 2, "allowScaleDown": True})
    assert release.get("statefulset", "hind")["spec"]["replicas"] == 2


def add_claims(release: Release, *pods: str) -> None:
    """The claims that the StatefulSet controller makes for these pods."""
    labels = {"app.kubernetes.io/name": "hind", "app.kubernetes.io/instance": release.name}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "8Gi"}}}
    metadata = [{"name": f"data-{pod}", "namespace": release.namespace, "labels": labels} for pod in pods]
    release.server.apply(*[{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": it, "spec": spec} for it in metadata])


def replicas(release: Release) -> dict[str, int]:
    return {it["metadata"]["name"]: it["spec"]["replicas"] for it in release.get("statefulsets")["items"]}


def test_an_installation_or_a_new_name_that_leaves_claims_unused_is_refused(release: Release) -> None:
    add_claims(release, "hind-0", "hind-1", "hind-2")
    with pytest.raises(HelmFailure, match="No pod would use the claims data-hind-1, data-hind-2,"):
        release.deploy({})
    assert "No pod uses the claims data-hind-2." in release.deploy({"nodes": 2, "allowScaleDown": True})
    release.deploy({"nodes": 2})
    with pytest.raises(HelmFailure, match="No pod would use the claims data-hind-0,"):
        release.deploy({"nodes": 2, "fullnameOverride": "other"})


def test_pairs_keep_the_stateful_sets_that_their_claims_are_named_after(release: Release) -> None:
    pairs = {"nodes": 2, "replicated": True}
    add_claims(release, "hind-0", "hind-1", "hind-2", "hind-3")
    for values, complaint in [({"statefulSetPerPair": True}, "No pod would use"), ({"antiAffinity": "pairs"}, "share one StatefulSet")]:
        with pytest.raises(HelmFailure, match=complaint):
            release.deploy(pairs | values)
    release.deploy(pairs)
    assert replicas(release) == {"hind": 4}
    with pytest.raises(HelmFailure, match="statefulSetPerPair cannot change"):
        release.deploy(pairs | {"statefulSetPerPair": True})
    assert release.helm("template", "hind", str(CHART), values=pairs).count("kind: StatefulSet") == 1


@pytest.mark.parametrize(
    ("chart", "was_closed"),
    [(CHART, True), (EARLIER_CHARTS / "54498535.tgz", True), (EARLIER_CHARTS / "af398302.tgz", False)],
    ids=["present", "54498535", "af398302"],
)
def test_an_upgrade_changes_the_passive_ports_only_on_request(release: Release, chart: Path, was_closed: bool) -> None:
    def closed(manifest: str) -> set[str]:
        return set(re.findall(r'<acceptor name="(\w+)">[^<]*whilePassive=closed', manifest))

    pair, expected = {"replicated": True}, {True: {"artemis", "mqtt", "stomp"}, False: {"artemis"}}
    release.deploy(pair, chart)
    for values, closes in [({}, was_closed), ({}, was_closed), ({"closePassivePorts": not was_closed}, not was_closed), ({}, not was_closed)]:
        release.deploy(pair | values)
        assert closed(release.helm("get", "manifest", "hind")) == expected[closes]
    assert closed(release.helm("template", "hind", str(CHART), values=pair)) == expected[False]


def test_an_earlier_pair_grows_by_a_stateful_set_for_each_new_pair(release: Release) -> None:
    release.deploy({"replicated": True}, EARLIER_CHARTS / "f18f6152.tgz")
    # This gives the chart the earlier one's defaults, which lack the new values.
    release.helm("upgrade", "hind", str(CHART), "--reuse-values", values={"nodes": 3})
    assert replicas(release) == {"hind": 2, "hind-node-1": 2, "hind-node-2": 2}
    with pytest.raises(HelmFailure, match="statefulSetPerPair cannot change"):
        release.deploy({"nodes": 3, "replicated": True, "statefulSetPerPair": False})


@pytest.mark.parametrize(
    ("values", "complaint"),
    [
        ({"replicas": 2}, "replicas"),
        ({"nodes": 0}, "nodes"),
        ({"ports": {"amqp": 8161}}, "ports.amqp: 8161 is already"),
        ({"auth": {"users": {"admin": None}}}, "auth.users has no user"),
        ({"auth": {"users": {"a,b": ["amq"]}}}, "a,b"),
        ({"podLabels": {"hind/role": "active"}}, "hind/role is reserved"),
    ],
)
def test_bad_values_are_refused_by_name(release: Release, values: dict[str, Any], complaint: str) -> None:
    with pytest.raises(HelmFailure, match=complaint):
        release.deploy(values)


def test_the_role_permits_only_the_releases_own_leases_and_pods(release: Release) -> None:
    release.deploy({"replicated": True})
    server, namespace = release.server, f"--namespace={release.namespace}"
    as_pod = [namespace, f"--token={server.token(release.namespace, 'hind')}"]

    def write_lease(name: str, *verb: str) -> None:
        lease = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": name}}
        server.kubectl(*as_pod, *verb, "--filename=-", stdin=json.dumps(lease))

    leases = f"/apis/coordination.k8s.io/v1/namespaces/{release.namespace}/leases"
    server.kubectl(namespace, "delete", "lease", "hind-node-0")
    write_lease("hind-node-0", "replace", f"--raw={leases}/hind-node-0")
    server.kubectl(*as_pod, "get", "lease", "hind-node-0")
    assert server.kubectl(*as_pod, "auth", "can-i", "patch", "pods/hind-1").strip() == "yes"
    for verb in [["replace", f"--raw={leases}/other"], ["create", f"--raw={leases}"]]:
        with pytest.raises(KubectlFailure, match="Forbidden"):
            write_lease("other", *verb)
    for words in ["get leases", "get lease other", "delete lease hind-node-0", "get secret hind", "delete pod hind-0"]:
        with pytest.raises(KubectlFailure, match="Forbidden"):
            server.kubectl(*as_pod, *words.split())
    with pytest.raises(KubectlFailure, match=r": no\n"):
        server.kubectl(*as_pod, "auth", "can-i", "patch", "pods/other-0")


def test_the_brokers_may_review_tokens_only_on_request(release: Release) -> None:
    def may_review() -> bool:
        account = f"system:serviceaccount:{release.namespace}:hind"
        attributes = {"verb": "create", "group": "authentication.k8s.io", "resource": "tokenreviews"}
        review = {"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview", "spec": {"user": account, "resourceAttributes": attributes}}
        return bool(json.loads(release.server.kubectl("create", "--output=json", "--filename=-", stdin=json.dumps(review)))["status"]["allowed"])

    for wanted in (False, True):
        release.deploy({"serviceAccount": {"reviewTokens": wanted}})
        assert may_review() == wanted
        assert release.get("statefulsets")["items"][0]["spec"]["template"]["spec"]["automountServiceAccountToken"] == wanted
