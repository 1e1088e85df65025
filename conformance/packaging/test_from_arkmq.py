# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/guides/from-arkmq.md, on the objects that the operator makes and the data of a real Artemis cluster."""

import re
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Any

import pytest
from api_server import PROGRAMS, ApiServer
from control_plane import CONTROL_PROGRAMS, start_control_plane
from kubelet import Kubelet, Pod, in_namespace
from release import CHART, HelmFailure, Release
from running_release import POD_HOSTS, SECONDS, Site

from conftest import needs, needs_namespaces
from ha.network import Network, address
from support.broker import PASSWORD, Broker, address_setting, changes, core_settings, free_offsets, wait_until
from support.manual import BASH, Terminal, blocks, examples, filled
from support.paths import INTEROP
from support.raw_stomp import RawStomp, encode, login
from support.replicated_pair import CREDENTIALS

pytestmark = pytest.mark.long

PAGE = "docs/guides/from-arkmq.md"
TAKEOVER: dict[str, Any] = {"nodes": 2, "persistence": {"arkmqResource": "shop"}}
PROPERTIES = [
    "# Only the operator's role may use the orders.",
    'securityRoles."orders".admin.consume=true',
    'addressConfigurations."shop.returns".routingTypes=ANYCAST',
    'addressConfigurations."shop.returns".queueConfigs."shop.returns".routingType=ANYCAST',
    "broker-1.addressConfigurations.second.queueConfigs.second.routingType=ANYCAST",
    "clusterConfigurations.my-cluster.retryInterval=200",
]
# For each queue of the first broker. `remote` is on the second one, so its messages wait in a store-and-forward queue.
BODIES = {"orders": [b"first", b"large" * 50_000, b"last"], "paged": [b"%1000d" % n for n in range(100)], "remote": [b"one", b"two"]}


@pytest.fixture
def site(hind: Path, tmp_path: Path) -> Iterator[Site]:
    needs(*PROGRAMS, *CONTROL_PROGRAMS, "helm")
    needs_namespaces()
    with Network(["witness", "clients", *POD_HOSTS]) as network, ApiServer(address("witness"), network.namespace("witness")) as server:
        # Before the garbage collector starts, which looks for new kinds only every 30 s.
        define_resource(server)
        start_control_plane(server)
        release = Release(server, "shop")
        server.kubectl("config", "set-context", "--current", "--namespace=shop")
        create_objects(server)
        with Kubelet(server, network, POD_HOSTS, release.namespace, tmp_path, hind) as kubelet:
            yield Site(release, kubelet)


def define_resource(server: ApiServer) -> None:
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    spec = {"group": "broker.amq.io", "scope": "Namespaced", "names": {"kind": "ActiveMQArtemis", "plural": "activemqartemises"},
            "versions": [{"name": "v1beta1", "served": True, "storage": True, "schema": schema}]}
    name = "activemqartemises.broker.amq.io"
    server.apply({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": name}, "spec": spec})
    server.kubectl("wait", "--for=condition=Established", f"crd/{name}")


def create_objects(server: ApiServer) -> None:
    """The resource, the Secret and StatefulSet that it owns, and the claims. Artemis runs outside, so there are no pods."""
    kind = {"apiVersion": "broker.amq.io/v1beta1", "kind": "ActiveMQArtemis"}
    spec = {"deploymentPlan": {"size": 2, "persistenceEnabled": True}, "brokerProperties": PROPERTIES}
    server.apply({**kind, "metadata": {"name": "shop"}, "spec": spec})
    owner = {**kind, "name": "shop", "uid": server.get("activemqartemis", "shop")["metadata"]["uid"], "blockOwnerDeletion": True}
    labels = {"ActiveMQArtemis": "shop", "application": "shop-app"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "shop-container", "image": "artemis"}]}}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}}
    server.apply(
        {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "shop-credentials-secret", "ownerReferences": [owner]},
         "stringData": {"AMQ_USER": "admin", "AMQ_PASSWORD": PASSWORD}},
        {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "shop-ss", "ownerReferences": [owner]},
         "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": pod}},
        *[{"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": f"shop-shop-ss-{n}", "labels": labels}, "spec": claim}
          for n in range(2)],
    )


def knows_remote_queue(client: RawStomp) -> bool:
    request = ["_AMQ_ResourceName:broker", "_AMQ_OperationName:listBindingsForAddress"]
    client.send(encode("SEND", "destination:activemq.management", "reply-to:replies", *request, body=b'["remote"]'))
    return b"RemoteQueueBinding" in client.expect("MESSAGE").body


def write_volumes(artemis: Path, folder: Path) -> None:
    """The operator's image passes the volume's mount path to `artemis create --data`."""
    offsets, volumes = free_offsets(2), [folder / f"shop-shop-ss-{n}" for n in range(2)]
    small = changes(core_settings(max_disk_usage=100, journal_file_size="1M"), address_setting("paged", max_size_messages=10),
                    address_setting("remote", auto_create_queues="false"))
    with ExitStack() as stack:
        brokers = []
        for offset, peer, volume, queues in zip(offsets, reversed(offsets), volumes, ["orders,paged", "remote"], strict=True):
            flags = ["--data", str(volume), "--role", "admin", "--name", "amq-broker", "--nio", "--no-autotune", "--no-web", "--clustered",
                     *CREDENTIALS, "--static-cluster", f"tcp://127.0.0.1:{61616 + peer}", "--max-hops", "1", "--queues", queues]
            brokers.append(stack.enter_context(Broker(artemis, flags, start_seconds=SECONDS, offset=offset, configure=small)))
        with RawStomp(brokers[0].port("stomp"), SECONDS) as client:
            client.connect()
            client.confirm("SUBSCRIBE", "id:1", "destination:replies", "subscription-type:ANYCAST")
            wait_until(lambda: knows_remote_queue(client), SECONDS, "the remote binding", pause=0.2)
            # A frozen broker stays in the cluster, and confirms nothing.
            brokers[1].process.send_signal(signal.SIGSTOP)
            for queue, bodies in BODIES.items():
                for body in bodies:
                    client.confirm("SEND", f"destination:{queue}", "persistent:true", body=body)
        for broker in brokers:
            broker.kill9()
    assert list(volumes[0].glob("paging/*/*.page")) and list(volumes[0].glob("large-messages/*.msg"))
    # The image's user, and what a kubelet does for `fsGroup`.
    subprocess.run(["chown", "-R", "185:1001", *volumes], check=True)
    subprocess.run(["chmod", "-R", "g+rwX", *volumes], check=True)


def receive(site: Site, pod: Pod, queue: str) -> list[bytes]:
    with in_namespace(site.network.namespace("clients"), lambda: RawStomp(61613, SECONDS, pod.address)) as client:
        client.send(login(user="admin"))
        client.expect("CONNECTED")
        client.send(encode("SUBSCRIBE", "id:1", f"destination:{queue}"))
        return [client.expect("MESSAGE").body for _ in BODIES[queue]]


def test_a_cluster_moves_with_its_messages_and_properties(site: Site, artemis: Path, hind: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    server, folder, claims = site.release.server, site.kubelet.folder, site.claims()
    monkeypatch.setenv("JAVACMD", str(INTEROP / "support" / "short-lived-java"))
    write_volumes(artemis, folder)
    (folder / "values.yaml").write_text(examples(PAGE, "## Write the values", "yaml"))
    save, replace = blocks(PAGE, "## Move the data")
    with closing(Terminal(hind, folder, 2 * SECONDS)) as terminal:
        terminal.environment |= {"KUBECONFIG": str(server.kubeconfig), "HOME": str(folder)}
        assert re.search(r"shop-shop-ss-1 +<none>", terminal.run(save, [*server.prefix, *BASH]))
        terminal.run(filled(replace, {"packaging/chart": str(CHART), "REGISTRY/": ""}), [*server.prefix, *BASH])
        first, second = (site.kubelet.pods[f"shop-ss-{n}"] for n in range(2))
        assert re.search(r"HIND4303.*sf\.my-cluster.* 2 messages", first.log())
        assert {queue: receive(site, second if queue == "remote" else first, queue) for queue in BODIES} == BODIES
        for pod in first, second:
            assert "HIND4304" in pod.log() and "HIND4305" not in pod.log()
            stat = f"hind queue stat --url tcp://{pod.address}:61616 --user admin --password {PASSWORD}"
            queues = terminal.run(stat, [*server.prefix, *BASH])
            assert "shop.returns" in queues
            assert ("|second" in queues) == (pod is second)
    with pytest.raises(HelmFailure, match="arkmqResource cannot change"):
        site.release.deploy({"nodes": 2})
    site.deploy(TAKEOVER | {"auth": {"existingSecret": "shop-logins"}})
    assert site.claims() == claims


def test_an_installation_that_would_miss_the_data_is_refused(site: Site) -> None:
    with pytest.raises(HelmFailure, match="shop-ss still uses the claims"):
        site.release.deploy(TAKEOVER)
    site.release.server.kubectl("delete", "activemqartemis", "shop", "--cascade=foreground")
    for values, refusal in [
        ({"nodes": 1}, "No pod would use the claims shop-shop-ss-1,"),
        ({"persistence": {"arkmqResource": "shpo"}}, "no claim shpo-shpo-ss-0"),
        ({"persistence": {"arkmqResource": "instance"}}, "another volume named instance"),
        ({"replicated": True}, "excludes replicated"),
        ({"fullnameOverride": "other"}, "excludes replicated and fullnameOverride"),
    ]:
        with pytest.raises(HelmFailure, match=refusal):
            site.release.deploy(TAKEOVER | values)
