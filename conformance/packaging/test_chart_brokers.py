# SPDX-License-Identifier: Apache-2.0
"""Brokers that run from the chart's pods, under Kubernetes's own controllers and a stand-in for the kubelet."""

import contextlib
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from api_server import PROGRAMS, ApiServer
from control_plane import CONTROL_PROGRAMS, WORKERS, start_control_plane
from kubelet import Kubelet, request
from release import CHART, EARLIER_CHARTS, HelmFailure, Release
from running_release import FURTHER_HOSTS, POD_HOSTS, SECONDS, Site

from conftest import needs, needs_namespaces
from ha.ledger import Ledger
from ha.network import Network, address
from ha.programs import Programs
from support.broker import wait_until

CONTROL_PLANE = "witness"
# The clients of the ledger log in as a/a.
PAIR: dict[str, Any] = {"replicated": True, "leaseSeconds": 4, "auth": {"existingSecret": "logins", "users": {"a": ["amq"]}}}
AWKWARD = " p&<a>s\"s' $HOME ${x} \\n é#=: "
SINGLE: dict[str, Any] = {"auth": {"existingSecret": "logins"}}
CHANGED = {"broker": {"properties": "globalMaxSize=100M"}}
BROKEN = {"broker": {"xml": "<id-cache-size>many</id-cache-size"}}
ONE_WORKER = {"nodeSelector": {"kubernetes.io/hostname": WORKERS[0]}}
RELEASED_CHART, UNRELEASED_CHART = EARLIER_CHARTS / "f18f6152.tgz", EARLIER_CHARTS / "cde6c9d9.tgz"
# These have a StatefulSet for each pair.
LATER_CHARTS = [EARLIER_CHARTS / f"{commit}.tgz" for commit in ["ca94e426", "af398302", "54498535"]]


@pytest.fixture(scope="module")
def control_plane() -> Iterator[tuple[ApiServer, Network]]:
    needs(*PROGRAMS, *CONTROL_PROGRAMS, "helm")
    needs_namespaces()
    with (
        Network([CONTROL_PLANE, "clients", *POD_HOSTS, *FURTHER_HOSTS]) as network,
        ApiServer(address(CONTROL_PLANE), network.namespace(CONTROL_PLANE)) as server,
    ):
        start_control_plane(server)
        yield server, network


@pytest.fixture
def site(control_plane: tuple[ApiServer, Network], hind: Path, tmp_path: Path) -> Iterator[Site]:
    server, network = control_plane
    release = Release(server, re.sub("[^a-z0-9]", "-", tmp_path.name))
    release.secret("logins", {"password-admin": AWKWARD, "password-a": "a", "cluster-password": f"--{AWKWARD}"})
    with Kubelet(server, network, POD_HOSTS, release.namespace, tmp_path, hind) as kubelet:
        yield Site(release, kubelet)


@contextlib.contextmanager
def load(site: Site) -> Iterator[Programs]:
    """Clients that fail over, and one for each address that sends there whether its broker is active or not."""
    programs = Programs(site.network, site.kubelet.folder, [address(host) for host in POD_HOSTS], ["stomp"], 20)
    programs.start()
    try:
        assert programs.wait_for_answers(5, SECONDS)
        yield programs
        assert programs.wait_for_answers(5, SECONDS)
        programs.finish()
        assert not programs.ended_early
    finally:
        programs.end()
        programs.print_outputs({"stomp"})


@contextlib.contextmanager
def lossless_load(site: Site) -> Iterator[Programs]:
    with load(site) as programs:
        yield programs
    ledger: Ledger = programs.ledger.read()
    print(f"{ledger.acknowledged()} acknowledged, {ledger.twice()} received twice, {len(site.activations())} activations")
    assert ledger.lost() == {}
    assert ledger.late_answers(site.activations()) == []


def test_a_single_broker_serves_tls_and_renews_its_certificate_without_a_restart(site: Site) -> None:
    first = site.certify("first")
    queue = "a&b<c>\"'"
    broker = {"addresses": {queue: {"anycast": [queue]}}, "addressSettings": {"big.#": {"max-size-bytes": 10_000_000}}}
    texts = {"properties": "name=renamed", "xml": "<global-max-size>123456789</global-max-size>"}
    site.deploy({"tls": {"secretName": "tls"}, "auth": {"existingSecret": "logins"}, "broker": broker | texts})
    pod, options = site.kubelet.pods["hind-0"], f"?sslEnabled=true&trustStorePath={site.release.server.ca}"
    site.serves(pod)
    assert site.kubelet.probe(pod, pod.manifest["spec"]["containers"][0]["livenessProbe"]["httpGet"]["path"])
    assert not any("projected" in volume for volume in pod.manifest["spec"]["volumes"])
    assert all(text in pod.log() for text in [queue, "renamed", "123456789"])
    assert " WARN " not in pod.log()
    site.client(pod, "producer", AWKWARD, options)
    with pytest.raises(AssertionError, match="AMQ229031"):
        site.client(pod, "producer", AWKWARD.strip(), options)
    assert site.certificate(pod) == first

    process, second = pod.process, site.certify("second")
    site.kubelet.refresh_volumes()
    site.wait(lambda: site.certificate(pod) == second, "the renewal")
    assert pod.process is process

    site.kubelet.api("DELETE", "pods/hind-0")
    site.wait(lambda: len(site.kubelet.history) == 2 and site.kubelet.history[1].ready, "the new pod")
    assert "parcel" in site.client(site.kubelet.pods["hind-0"], "consumer", AWKWARD, options)


@pytest.mark.parametrize("replicated", [False, True])
def test_a_cluster_carries_a_message_to_another_node_over_tls(site: Site, replicated: bool) -> None:
    site.certify("cluster")
    site.deploy({"nodes": 2, "replicated": replicated, "tls": {"secretName": "tls"}, "auth": {"existingSecret": "logins"}})
    active = site.active_pods(2)
    options = f"?sslEnabled=true&trustStorePath={site.release.server.ca}"
    site.client(active[0], "producer", AWKWARD, options)
    assert "parcel" in site.client(active[1], "consumer", AWKWARD, options)


def test_a_pair_survives_token_rotation_kill_9_isolation_and_an_unreachable_api_server(site: Site) -> None:
    site.deploy(PAIR)
    active, replica = site.settled_pair()
    with lossless_load(site) as programs:
        revoked = next(active.folder.glob("kube-api-access-*/token")).read_text()
        site.kubelet.rotate_tokens()
        site.wait(lambda: request(site.release.server, "GET", "/api", token=revoked)[0] == 401, "the former token's revocation")
        site.kill(active)
        site.serves(replica)
        assert programs.wait_for_answers(5, SECONDS)
        site.kubelet.held.clear()

        active, replica = site.settled_pair()
        with site.cut((active.host, replica.host), (active.host, CONTROL_PLANE)):
            site.serves(replica)
            assert programs.wait_for_answers(20, SECONDS)
            assert not site.kubelet.probe(active, "/readyz")

        active, replica = site.settled_pair()
        with site.cut((active.host, CONTROL_PLANE), (replica.host, CONTROL_PLANE)):
            # At 20 messages a second, these outlast the Lease.
            assert programs.wait_for_answers(30 * PAIR["leaseSeconds"], SECONDS)
            assert site.endpoints() == [active.name]
            with site.cut((active.host, replica.host)):
                site.wait(lambda: not site.kubelet.probe(active, "/readyz"), "the suspension of the active broker")
                assert not site.kubelet.probe(replica, "/readyz")
        site.settled_pair()


def test_a_pair_survives_a_rolling_update_a_lost_volume_and_a_full_stop(site: Site) -> None:
    site.deploy(PAIR)
    before = site.settled_pair()
    with lossless_load(site):
        site.deploy(PAIR | CHANGED)
        active, replica = site.settled_pair()
        assert {active.address, replica.address}.isdisjoint(pod.address for pod in before)
        assert [pod.process and pod.process.returncode for pod in before] == [0, 0]

        def disruptions() -> int:
            return int(site.kubelet.api("GET", "poddisruptionbudgets/hind", group="apis/policy/v1")["status"]["disruptionsAllowed"])

        site.wait(lambda: disruptions() == 1, "a budget that allows one eviction")
        site.kill(active, replica)
        site.wait(lambda: disruptions() == 0 and not active.ready and not replica.ready, "a budget that allows no eviction")
        site.empty_volume(active)
        logged = len(active.log())
        site.kubelet.held.remove(active.name)
        site.wait(lambda: "HIND5001" in active.log()[logged:], "the emptied broker's refusal to serve without its peer")
        site.kubelet.held.clear()
        site.settled_pair()


def test_a_pair_that_lost_both_volumes_starts_after_its_lease_is_deleted(site: Site) -> None:
    site.deploy(PAIR)
    pods = site.settled_pair()
    site.kill(*pods)
    site.wait(lambda: not any(pod.ready for pod in pods), "the end of both brokers")
    for pod in pods:
        site.empty_volume(pod)
    site.kubelet.api("DELETE", "leases/hind-node-0", group="apis/coordination.k8s.io/v1")
    site.kubelet.held.clear()
    active, _ = site.settled_pair()
    assert site.release.get("lease", "hind-node-0")["spec"]["holderIdentity"].startswith(active.name)


def test_the_ledger_notices_two_active_brokers(site: Site) -> None:
    """Two brokers that are no pair both answer, as after a split brain."""
    site.deploy(PAIR | {"replicated": False, "nodes": 2})
    with load(site) as programs:
        assert programs.wait_for_answers(20, SECONDS)
    assert programs.ledger.read().late_answers(site.activations())


def test_no_upgrade_or_rollback_stops_pod_1_while_pod_0_is_down(site: Site) -> None:
    site.deploy(PAIR)
    survivor, stopped = site.serve_alone("hind-1")
    site.client(survivor, "producer", AWKWARD)
    with pytest.raises(HelmFailure, match="would stop hind-1, the only broker"):
        site.release.deploy(PAIR | CHANGED)
    site.release.deploy(PAIR | {"service": {"annotations": {"restarts": "nothing"}}})
    assert site.is_untouched(survivor)

    # The way that the refusal names, for a pod 0 that needs the new values.
    assert "delete pod hind-0\n" in site.release.deploy(PAIR | CHANGED | {"updateStrategy": "OnDelete"})
    assert "would stop hind-1, the only broker" in site.refused_rollback()
    repaired = site.replace(stopped)
    site.kubelet.held.clear()
    site.settled_pair()
    assert site.is_untouched(survivor)

    site.deploy(PAIR | CHANGED)
    assert site.settled_pair()[0] is repaired
    assert "parcel" in site.client(repaired, "consumer", AWKWARD)


@pytest.mark.long
def test_the_hook_for_argo_cd_refuses_what_a_rendered_manifest_cannot_see(site: Site) -> None:
    def run_hook(values: dict[str, Any]) -> str:
        """What Argo CD does before a sync. Returns the output of a hook that fails."""
        rendered = site.release.helm("template", "hind", str(CHART), values=values | {"checkHooks": True})
        hook = "\n---".join(part for part in rendered.split("\n---") if '"pre-upgrade"' in part)
        site.release.server.kubectl("apply", "--filename=-", stdin=hook)
        phases = {"Succeeded", "Failed"}
        phase = site.wait(lambda: {site.kubelet.api("GET", "pods/hind-upgrade-check")["status"]["phase"]} & phases, "the hook's end")
        site.kubelet.api("DELETE", "pods/hind-upgrade-check")
        return site.hook_log() if "Failed" in phase else ""

    assert run_hook(PAIR) == ""
    site.release.server.kubectl("apply", "--filename=-", stdin=site.release.helm("template", "hind", str(CHART), values=PAIR))
    site.settled_pair()
    assert run_hook(PAIR | CHANGED) == ""
    assert "changes the value replicated" in run_hook(SINGLE)
    survivor, _ = site.serve_alone("hind-1")
    assert "would stop hind-1" in run_hook(PAIR | CHANGED)

    manual = site.release.helm("template", "hind", str(CHART), values=PAIR | CHANGED | {"updateStrategy": "OnDelete"})
    site.release.server.kubectl("apply", "--filename=-", stdin=manual)
    assert site.is_untouched(survivor)

    site.kubelet.api("PATCH", "configmaps/hind-nodes", {"data": {"nodes": "3", "layout": "own"}})
    assert "changes the value statefulSetPerPair" in run_hook(PAIR | {"nodes": 3})


@pytest.mark.parametrize("chart", [pytest.param(CHART, marks=pytest.mark.long), RELEASED_CHART], ids=["present", "released"])
def test_a_bad_upgrade_leaves_pod_0_able_to_restart_and_can_be_repaired(site: Site, chart: Path) -> None:
    generated = {"replicated": True, "leaseSeconds": 4, "auth": {"users": {"shop": ["amq"]}}}
    site.deploy(generated, chart)
    passwords = site.release.get("secret", "hind")["data"]
    survivor, replaced = site.kubelet.pods["hind-0"], site.kubelet.pods["hind-1"]
    # The second upgrade also makes the generated Secret needless.
    for values in [generated | BROKEN | {"auth": {}}, PAIR | BROKEN]:
        site.release.deploy(values)
        replaced = site.successor(replaced)
        site.wait(lambda pod=replaced: "broker.xml:" in pod.log(), "the failure of pod 1")
        site.kubelet.refresh_volumes()
    site.kill(survivor)
    site.kubelet.held.clear()
    site.serves(survivor)

    site.deploy(generated | CHANGED)
    site.settled_pair()
    assert site.release.get("secret", "hind")["data"] == passwords
    site.release.deploy(generated | CHANGED)
    assert len(site.release.get("configmaps", "--selector=app.kubernetes.io/name=hind")["items"]) == len(["in use", "hind-nodes"])


def test_a_rollback_repairs_a_bad_upgrade_and_an_upgrade_repairs_a_pair_that_is_down(site: Site) -> None:
    site.deploy(PAIR)
    survivor, replaced = site.kubelet.pods["hind-0"], site.kubelet.pods["hind-1"]
    site.client(site.settled_pair()[0], "producer", AWKWARD)
    site.release.deploy(PAIR | BROKEN)
    replaced = site.successor(replaced)
    site.kubelet.refresh_volumes()
    site.kill(survivor)
    site.kubelet.held.clear()
    site.serves(survivor)
    site.roll_back()
    assert site.is_untouched(survivor)

    replaced = site.successor(replaced)
    site.release.deploy(PAIR | BROKEN)
    site.successor(replaced)
    site.serves(survivor)
    broken = site.replace(survivor)
    # Pod 1 waits for the newer data of pod 0, and the controller for pod 1.
    assert "delete pod hind-0 hind-1\n" in site.release.deploy(PAIR | CHANGED)
    site.replace(broken)
    site.wait(site.rolled_out, "the rollout")
    assert "parcel" in site.client(site.settled_pair()[0], "consumer", AWKWARD)


def test_a_broker_without_a_replica_is_not_stopped_for_values_that_it_cannot_start_with(site: Site) -> None:
    site.deploy({})
    pod = site.kubelet.pods["hind-0"]
    site.release.secret("empty", {"password-admin": ""})
    of_one_node = {"nodes": 2, "broker": {"properties": "broker-1.persistenceEnabled=bad"}}
    for values, complaint in [(BROKEN, "broker.xml:"), ({"auth": {"existingSecret": "empty"}}, "password-admin of the credentials"),
                              (of_one_node, "hind-1 could not start with its properties")]:
        with pytest.raises(HelmFailure, match="hind-upgrade-check"):
            site.release.deploy(values)
        assert complaint in site.hook_log()
        assert site.is_untouched(pod)
    site.certify("single")
    site.deploy({"auth": {"users": {"new": ["amq"]}}, "tls": {"secretName": "tls"}})
    assert pod.stopping
    assert "broker.xml:" in site.refused_rollback("2")


def test_a_rollback_that_would_remove_nodes_is_refused(site: Site) -> None:
    site.deploy(SINGLE)
    site.deploy(SINGLE | {"nodes": 2})
    assert "lowers nodes from 2 to 1" in site.refused_rollback()
    assert site.is_untouched(site.kubelet.pods["hind-1"])
    assert "No pod uses the claims data-hind-1" in site.deploy(SINGLE | {"allowScaleDown": True})


@pytest.mark.parametrize("chart", [pytest.param(CHART, marks=pytest.mark.long), RELEASED_CHART], ids=["present", "released"])
def test_a_single_brokers_claim_is_not_reinstalled_as_a_pair(site: Site, chart: Path) -> None:
    site.deploy(SINGLE, chart)
    site.client(site.kubelet.pods["hind-0"], "producer", AWKWARD)
    site.uninstall()
    with pytest.raises(HelmFailure, match="from a release with replicated=false"):
        site.release.deploy(PAIR)
    site.deploy(SINGLE)
    assert "parcel" in site.client(site.kubelet.pods["hind-0"], "consumer", AWKWARD)


@pytest.mark.parametrize("volume", ["lost", pytest.param("outdated", marks=pytest.mark.long)])
def test_a_reinstalled_pair_waits_for_the_pod_with_the_messages(site: Site, volume: str) -> None:
    site.deploy(PAIR)
    site.client(site.serve_alone("hind-1")[0], "producer", AWKWARD)
    site.uninstall()
    with pytest.raises(HelmFailure, match="from a release with replicated=true"):
        site.release.deploy(SINGLE | {"nodes": 2})
    if volume == "lost":
        site.delete_claim("data-hind-0")
    site.kubelet.held = {"hind-1"}
    site.release.deploy(PAIR)
    first = site.wait(lambda: site.kubelet.pods.get("hind-0"), "pod 0")
    site.wait(lambda: re.search("waits for hind-1|HIND5001", first.log()), "the wait of pod 0")
    assert not site.kubelet.probe(first, "/readyz")
    site.kubelet.held.clear()
    assert "parcel" in site.client(site.settled_pair()[0], "consumer", AWKWARD)


def earlier_releases() -> Iterator[Any]:
    for chart in [RELEASED_CHART, UNRELEASED_CHART, *LATER_CHARTS]:
        for nodes in [1, 3]:
            for replicated in [False, True]:
                is_quick = (chart, nodes, replicated) in [(RELEASED_CHART, 3, True), (UNRELEASED_CHART, 1, False), (LATER_CHARTS[-1], 1, True)]
                marks = [] if is_quick else [pytest.mark.long]
                yield pytest.param(chart, nodes, replicated, marks=marks, id=f"{chart.stem}-{nodes}-{replicated}")


@pytest.mark.parametrize(("chart", "nodes", "replicated"), list(earlier_releases()))
def test_an_earlier_chart_upgrades_in_place(site: Site, chart: Path, nodes: int, replicated: bool) -> None:
    site.kubelet.free_hosts += FURTHER_HOSTS
    values = PAIR | {"nodes": nodes, "replicated": replicated, "broker": {"loadBalancing": "OFF"}}
    site.deploy(values, chart)
    for pod in site.active_pods(nodes):
        site.client(pod, "producer", AWKWARD)
    claims, before = site.claims(), list(site.kubelet.pods.values())
    notes = site.deploy(values)
    assert ("The pairs share one StatefulSet" in notes) == (replicated and nodes > 1 and chart not in LATER_CHARTS)
    assert site.claims() == claims
    assert all(pod.stopping for pod in before)
    for pod in site.active_pods(nodes):
        assert "parcel" in site.client(pod, "consumer", AWKWARD)


@pytest.mark.long
def test_an_earlier_pair_on_one_worker_upgrades_with_a_warning_and_rolls_back(site: Site) -> None:
    site.deploy(PAIR | ONE_WORKER, RELEASED_CHART)
    site.client(site.settled_pair()[0], "producer", AWKWARD)
    survivor, _ = site.serve_alone("hind-1")
    with pytest.raises(HelmFailure, match="--server-side=false"):
        site.release.deploy(PAIR | ONE_WORKER)
    site.release.helm("upgrade", "hind", str(CHART), "--server-side=false", values=PAIR | ONE_WORKER | {"updateStrategy": "OnDelete"})
    assert site.is_untouched(survivor)
    site.kubelet.held.clear()
    site.settled_pair()
    assert "hind-0 and hind-1 share the worker worker-0" in site.deploy(PAIR | ONE_WORKER)
    site.roll_back("1")
    assert "parcel" in site.client(site.settled_pair()[0], "consumer", AWKWARD)


@pytest.mark.long
def test_three_pairs_in_their_own_stateful_sets_upgrade_roll_back_and_reinstall(site: Site) -> None:
    site.kubelet.free_hosts += FURTHER_HOSTS
    site.certify("pairs")
    values = PAIR | {"nodes": 3, "tls": {"secretName": "tls"}, "broker": {"loadBalancing": "OFF"}}
    options = f"?sslEnabled=true&trustStorePath={site.release.server.ca}"
    site.deploy(values)
    for pod in site.active_pods(3):
        site.client(pod, "producer", AWKWARD, options)
    site.deploy(values | {"podLabels": {"changed": "yes"}})
    site.roll_back()
    assert len(site.kubelet.history) == 3 * 6
    site.uninstall()
    site.deploy(values)
    for pod in site.active_pods(3):
        assert "parcel" in site.client(pod, "consumer", AWKWARD, options)


def test_the_scheduler_never_puts_a_pair_on_one_worker_unless_that_is_allowed(control_plane: tuple[ApiServer, Network]) -> None:
    def placement(release: Release, count: int) -> list[str | None]:
        """The workers of the pods in the order of their nodes, once the scheduler has decided on each."""

        def decided() -> list[str | None] | None:
            pods = request(release.server, "GET", f"/api/v1/namespaces/{release.namespace}/pods")[1]["items"]
            return [pod["spec"].get("nodeName") for pod in pods] if sum("conditions" in pod["status"] for pod in pods) == count else None

        workers: list[str | None] = wait_until(decided, SECONDS, "the scheduling", pause=0.1)
        return workers

    server = control_plane[0]
    three = Release(server, "three-pairs")
    three.deploy({"nodes": 3, "replicated": True})
    for _ in range(5):
        workers = placement(three, 6)
        assert None not in workers and all(first != second for first, second in zip(workers[::2], workers[1::2], strict=True)), workers
        request(server, "DELETE", "/api/v1/namespaces/three-pairs/pods?gracePeriodSeconds=0")

    for namespace, values, scheduled in [("default-rule", {}, 2), ("preferred", {"antiAffinity": "preferred"}, 4)]:
        release = Release(server, namespace)
        release.deploy({"nodes": 2, "replicated": True} | ONE_WORKER | values)
        assert placement(release, 4).count(WORKERS[0]) == scheduled
