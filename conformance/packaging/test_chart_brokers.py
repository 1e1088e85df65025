# SPDX-License-Identifier: Apache-2.0
"""Brokers that run from the chart's pods, under Kubernetes's own controllers and a stand-in for the kubelet."""

import contextlib
import datetime
import re
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from api_server import PROGRAMS, ApiServer, issue_certificate
from kubelet import NODE, Kubelet, Pod, in_namespace, request
from release import Release

from conftest import needs, needs_namespaces
from ha.ledger import Ledger
from ha.network import Network, address
from ha.programs import Programs
from support.broker import wait_until

CONTROL_PLANE = "witness"
POD_HOSTS = ["a", "b", "north-a", "north-b"]
SECONDS = 120
# The clients of the ledger log in as a/a.
PAIR: dict[str, Any] = {"replicated": True, "leaseSeconds": 4, "auth": {"existingSecret": "logins", "users": {"a": ["amq"]}}}
AWKWARD = " p&<a>s\"s' $HOME ${x} \\n é#=: "


class Site:
    """A release with running pods."""

    def __init__(self, release: Release, kubelet: Kubelet) -> None:
        self.release, self.kubelet, self.network = release, kubelet, kubelet.network

    def wait(self, condition: Callable[[], Any], what: str) -> Any:
        """Also ends if the kubelet has failed."""
        return wait_until(lambda: self.kubelet.loop.result() if self.kubelet.loop.done() else condition(), SECONDS, what, pause=0.2)

    def deploy(self, values: dict[str, Any]) -> None:
        self.release.deploy(values)
        self.wait(self.rolled_out, "the rollout")

    def rolled_out(self) -> bool:
        found = self.kubelet.api("GET", "statefulsets/hind", group="apis/apps/v1")
        status, count = found["status"], found["spec"]["replicas"]
        current = status.get("observedGeneration") == found["metadata"]["generation"]
        return bool(current and status.get("updatedReplicas") == status.get("readyReplicas") == count)

    def endpoints(self) -> list[str]:
        """The pods that the clients' Service leads to."""
        slices = self.kubelet.api("GET", "endpointslices?labelSelector=kubernetes.io/service-name=hind", group="apis/discovery.k8s.io/v1")
        return sorted(it["targetRef"]["name"] for part in slices["items"] for it in part["endpoints"] or [] if it["conditions"]["ready"])

    def settled_pair(self) -> tuple[Pod, Pod]:
        """The active broker and its replica, once they are in sync and the Service leads to the active one alone."""

        def settled() -> tuple[Pod, Pod] | None:
            pods = sorted(self.kubelet.pods.values(), key=lambda pod: not self.kubelet.probe(pod, "/readyz"))
            healthy = len(pods) == 2 and all(pod.ready and not pod.stopping and self.kubelet.probe(pod, "/healthz") for pod in pods)
            return (pods[0], pods[1]) if healthy and self.endpoints() == [pods[0].name] else None

        pair: tuple[Pod, Pod] = self.wait(settled, "a pair in sync")
        return pair

    def serves(self, pod: Pod) -> None:
        self.wait(lambda: self.kubelet.probe(pod, "/readyz") and self.endpoints() == [pod.name], f"the service by {pod.name} alone")

    def kill(self, *pods: Pod) -> None:
        """SIGKILL. The containers stay down until they leave `kubelet.held`."""
        for pod in pods:
            assert pod.process
            self.kubelet.held.add(pod.name)
            pod.process.kill()
            pod.process.wait()

    def empty_volume(self, pod: Pod) -> None:
        for entry in list((self.kubelet.folder / f"data-{pod.name}").iterdir()):
            shutil.rmtree(entry)

    @contextlib.contextmanager
    def cut(self, *links: tuple[str, str]) -> Iterator[None]:
        directions = [*links, *[(target, source) for source, target in links]]
        for direction in directions:
            self.network.cut(*direction)
        try:
            yield
        finally:
            for direction in directions:
                self.network.heal(*direction)

    def client(self, pod: Pod, command: str, password: str, options: str = "") -> str:
        """Runs `hind producer` or `hind consumer` for one message."""
        words = [self.kubelet.program, command, f"--url=tcp://{pod.address}:61616{options}", "--user=admin", f"--password={password}"]
        words += ["--destination=queue://orders", "--message-count=1", "--message=parcel" if command == "producer" else "--verbose"]
        done = subprocess.run(self.network.command("clients", words), capture_output=True, text=True, timeout=SECONDS, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def certify(self, name: str) -> bytes:
        """Writes a new certificate into the Secret `tls`, and returns it."""
        server = self.release.server
        names = [f"DNS:*.hind-headless.{self.release.namespace}.svc.cluster.local", *[f"IP:{address(host)}" for host in POD_HOSTS]]
        issue_certificate(server.folder, name, names)
        files = {"tls.crt": f"{name}.crt", "tls.key": f"{name}.key", "ca.crt": "ca.crt"}
        data = {key: (server.folder / file).read_text() for key, file in files.items()}
        self.release.secret("tls", data, "kubernetes.io/tls")
        return ssl.PEM_cert_to_DER_cert(data["tls.crt"])

    def certificate(self, pod: Pod) -> bytes | None:
        def shown() -> bytes | None:
            context = ssl.create_default_context(cafile=self.release.server.ca)
            with context.wrap_socket(socket.create_connection((pod.address, 5672), SECONDS), server_hostname=pod.address) as connection:
                return connection.getpeercert(binary_form=True)

        return in_namespace(self.network.namespace("clients"), shown)

    def activations(self) -> list[tuple[float, str]]:
        """When which address became active, on the clock of the ledger. The containers' time zone is UTC."""
        offset = time.time() - time.monotonic()
        return [
            (datetime.datetime.fromisoformat(f"{stamp}+00:00").timestamp() - offset, pod.address)
            for pod in self.kubelet.history
            for stamp in re.findall(r"^(\S+ \S+) .*AMQ221007", pod.log(), re.MULTILINE)
        ]


@pytest.fixture(scope="module")
def control_plane() -> Iterator[tuple[ApiServer, Network]]:
    needs(*PROGRAMS, "helm", "kube-controller-manager")
    needs_namespaces()
    with (
        Network([CONTROL_PLANE, "clients", *POD_HOSTS]) as network,
        ApiServer(address(CONTROL_PLANE), network.namespace(CONTROL_PLANE)) as server,
    ):
        server.apply({"apiVersion": "v1", "kind": "Node", "metadata": {"name": NODE}})
        options = ["--controllers=statefulset,endpointslice,disruption", "--leader-elect=false", "--secure-port=0"]
        server.launch("kube-controller-manager", [f"--kubeconfig={server.kubeconfig}", *options])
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
    active = [pod for _, pod in sorted(site.kubelet.pods.items()) if site.kubelet.probe(pod, "/readyz")]
    assert len(active) == 2
    site.wait(lambda: site.endpoints() == [pod.name for pod in active], "a Service that leads to both nodes")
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
        site.deploy(PAIR | {"broker": {"properties": "globalMaxSize=100M"}})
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
