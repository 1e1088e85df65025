# SPDX-License-Identifier: Apache-2.0
"""A stand-in for the kubelets of all workers and for the cluster's DNS, for the pods of one namespace.

It runs each scheduled pod on a host of the test network, restarts a container that ends, reports readiness from the pod's own probe,
and stops a deleted pod with SIGTERM. A new broker's pod gets the address that has been free longest. A hook's pod runs once.
"""

import base64
import ctypes
import http.client
import json
import os
import ssl
import subprocess
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Self

import container
from api_server import ApiServer

from ha.network import NAMESPACES, Network, address

HOOK_HOST = "clients"
RESTART_SECONDS = 1
PERIOD_SECONDS = 0.25


def in_namespace[Result](name: str, work: Callable[[], Result]) -> Result:
    """Calls `work` on a thread whose sockets belong to this network namespace."""

    def entered() -> Result:
        with (NAMESPACES / name).open() as namespace:
            if ctypes.CDLL(None, use_errno=True).setns(namespace.fileno(), 0) != 0:
                raise OSError(ctypes.get_errno(), f"cannot enter the network namespace {name}")
        return work()

    with ThreadPoolExecutor(1) as thread:
        return thread.submit(entered).result()


def request(server: ApiServer, method: str, path: str, body: object = None, token: str | None = None) -> tuple[int, Any]:
    """The status and body of a request to the API, by default as the administrator. kubectl is too costly for polling."""
    kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
    headers = {"Authorization": f"Bearer {token or server.admin_token}", "Content-Type": kind}

    def exchange() -> tuple[int, Any]:
        connection = http.client.HTTPSConnection(server.host, server.port, timeout=60, context=ssl.create_default_context(cafile=server.ca))
        try:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, json.load(response)
        finally:
            connection.close()

    return in_namespace(server.prefix[-1], exchange)


def selected(source: dict[str, Any], data: dict[str, bytes]) -> dict[str, bytes]:
    """The files that a volume takes from the data of its ConfigMap or Secret."""
    return {item["path"]: data[item["key"]] for item in source["items"]} if "items" in source else data


@dataclass
class Pod:
    manifest: dict[str, Any]
    host: str
    folder: Path
    mounts: list[container.Mount] = field(default_factory=list)
    process: subprocess.Popen[bytes] | None = None
    ready: bool | None = None
    stopping: bool = False
    started: float = 0

    @property
    def name(self) -> str:
        return str(self.manifest["metadata"]["name"])

    @property
    def address(self) -> str:
        return str(address(self.host))

    def log(self) -> str:
        file = self.folder / "log"
        return file.read_text(errors="replace") if file.exists() else ""


class Kubelet:
    def __init__(self, server: ApiServer, network: Network, hosts: list[str], namespace: str, folder: Path, program: Path) -> None:
        self.server, self.network, self.namespace, self.folder, self.program = server, network, namespace, folder, program
        self.free_hosts = list(hosts)
        self.pods: dict[str, Pod] = {}
        self.history: list[Pod] = []
        self.hooks: dict[str, Pod] = {}  # by uid, in the order of their start
        self.held: set[str] = set()  # the pods whose containers are not started
        self.token_secret = ""
        self.lock, self.ended = threading.Lock(), threading.Event()
        self.executor = ThreadPoolExecutor(1)

    def __enter__(self) -> Self:
        self.rotate_tokens()
        self._write_hosts()
        self.loop = self.executor.submit(self._run)
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.executor.shutdown()
        for pod in [*self.history, *self.hooks.values()]:
            if pod.process:
                pod.process.kill()
                pod.process.wait()
            print(f"--- {pod.name} at {pod.address}\n{pod.log()[-8000:]}")
        self.loop.result()

    def api(self, method: str, path: str, body: object = None, group: str = "api/v1") -> Any:
        status, answer = request(self.server, method, f"/{group}/namespaces/{self.namespace}/{path}", body)
        assert status < 300, answer
        return answer

    def probe(self, pod: Pod, path: str) -> bool:
        def passes() -> bool:
            connection = http.client.HTTPConnection(pod.address, 8161, timeout=5)
            try:
                connection.request("GET", path)
                return connection.getresponse().status == 200
            except (OSError, http.client.HTTPException):
                return False
            finally:
                connection.close()

        return in_namespace(self.network.namespace(pod.host), passes)

    def rotate_tokens(self) -> None:
        """Gives each pod a new token and revokes the former ones, by deleting the Secret that they are bound to."""
        former, self.token_secret = self.token_secret, f"token-{uuid.uuid4()}"
        self.api("POST", "secrets", {"metadata": {"name": self.token_secret}})
        self.refresh_volumes()
        if former:
            self.api("DELETE", f"secrets/{former}")

    def refresh_volumes(self) -> None:
        """Fails if a ConfigMap, a Secret or a key is gone, without which a kubelet could not mount the pod's volumes again."""
        with self.lock:
            for pod in self.pods.values():
                self._write_volumes(pod)

    def _run(self) -> None:
        while not self.ended.wait(PERIOD_SECONDS):
            with self.lock:
                for manifest in self.api("GET", "pods")["items"]:
                    if "nodeName" in manifest["spec"]:
                        (self._run_hook if manifest["spec"]["restartPolicy"] == "Never" else self._synchronize)(manifest)

    def _run_hook(self, manifest: dict[str, Any]) -> None:
        uid = manifest["metadata"]["uid"]
        if "deletionTimestamp" in manifest["metadata"]:
            return
        if uid not in self.hooks:
            self.hooks[uid] = Pod(manifest, HOOK_HOST, self.folder / uid)
            self._mount(self.hooks[uid])
            self._start(self.hooks[uid])
        pod = self.hooks[uid]
        if manifest["status"]["phase"] == "Pending" and pod.process and pod.process.poll() is not None:
            self.api("PATCH", f"pods/{pod.name}/status", {"status": {"phase": "Failed" if pod.process.returncode else "Succeeded"}})

    def _start(self, pod: Pod) -> None:
        service = {"KUBERNETES_SERVICE_HOST": self.server.host, "KUBERNETES_SERVICE_PORT": str(self.server.port)}
        pod.process = container.start(pod.manifest, pod.folder, self.network.namespace(pod.host), pod.mounts, service)
        pod.started = time.monotonic()

    def _synchronize(self, manifest: dict[str, Any]) -> None:
        pod = self.pods.get(manifest["metadata"]["name"]) or self._admit(manifest)
        runs = pod.process is not None and pod.process.poll() is None
        if "deletionTimestamp" not in manifest["metadata"]:
            if not runs and pod.name not in self.held and time.monotonic() > pod.started + RESTART_SECONDS:
                self._start(pod)
            self._report(pod, runs and self.probe(pod, manifest["spec"]["containers"][0]["readinessProbe"]["httpGet"]["path"]))
        elif not runs:
            self.api("DELETE", f"pods/{pod.name}?gracePeriodSeconds=0")
            self.free_hosts.append(self.pods.pop(pod.name).host)
            self._write_hosts()
        elif pod.process and not pod.stopping:
            pod.stopping = True
            pod.process.terminate()

    def _admit(self, manifest: dict[str, Any]) -> Pod:
        pod = Pod(manifest, self.free_hosts.pop(0), self.folder / manifest["metadata"]["uid"])
        self._mount(pod)
        self.pods[pod.name] = pod
        self.history.append(pod)
        self._write_hosts()
        return pod

    def _mount(self, pod: Pod) -> None:
        folders = self._write_volumes(pod)
        for mount in pod.manifest["spec"]["containers"][0]["volumeMounts"]:
            pod.mounts.append(container.Mount(folders[mount["name"]], mount["mountPath"], mount.get("readOnly", False)))
        pod.mounts += [container.Mount(self.folder / "hosts", "/etc/hosts"), container.Mount(self.program, container.PROGRAM)]

    def _report(self, pod: Pod, ready: bool) -> None:
        if ready != pod.ready:
            condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": pod.manifest["metadata"]["creationTimestamp"]}
            status = {"phase": "Running", "podIP": pod.address, "podIPs": [{"ip": pod.address}], "conditions": [condition]}
            self.api("PATCH", f"pods/{pod.name}/status", {"status": status})
            pod.ready = ready

    def _write_hosts(self) -> None:
        """In place, because the containers have this file mounted."""
        lines = ["127.0.0.1 localhost"]
        for pod in self.pods.values():
            lines.append(f"{pod.address} {pod.name}.{pod.manifest['spec']['subdomain']}.{self.namespace}.svc.cluster.local {pod.name}")
        (self.folder / "hosts").write_text("\n".join(lines) + "\n")

    def _write_volumes(self, pod: Pod) -> dict[str, Path]:
        folders = {}
        for volume in pod.manifest["spec"]["volumes"]:
            claim = volume.get("persistentVolumeClaim")
            folder = folders[volume["name"]] = self.folder / claim["claimName"] if claim else pod.folder / volume["name"]
            folder.mkdir(parents=True, exist_ok=True)
            os.chown(folder, 0, pod.manifest["spec"]["securityContext"]["fsGroup"])
            folder.chmod(0o2775)
            for name, content in self._files(pod, volume).items():
                (folder / "..new").write_bytes(content)
                (folder / "..new").replace(folder / name)
        return folders

    def _files(self, pod: Pod, volume: dict[str, Any]) -> dict[str, bytes]:
        if source := volume.get("configMap"):
            path = f"configmaps/{source['name']}"
            if source.get("optional") and request(self.server, "GET", f"/api/v1/namespaces/{self.namespace}/{path}")[0] == 404:
                return {}
            return selected(source, {key: text.encode() for key, text in self.api("GET", path)["data"].items()})
        if source := volume.get("secret"):
            data = self.api("GET", f"secrets/{source['secretName']}")["data"]
            return selected(source, {key: base64.b64decode(text) for key, text in data.items()})
        if "projected" in volume:
            bound = {"spec": {"boundObjectRef": {"apiVersion": "v1", "kind": "Secret", "name": self.token_secret}}}
            token = self.api("POST", f"serviceaccounts/{pod.manifest['spec']['serviceAccountName']}/token", bound)["status"]["token"]
            return {"token": token.encode(), "ca.crt": self.server.ca.read_bytes(), "namespace": self.namespace.encode()}
        return {}
