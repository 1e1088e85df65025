# SPDX-License-Identifier: Apache-2.0
"""A real Kubernetes API server with its own etcd, certificate authority and service account key. RBAC is on."""

import json
import secrets
import shutil
import subprocess
import tempfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Self

from support.broker import die_with_parent, wait_until
from support.servers import free_port

PROGRAMS = ["etcd", "kube-apiserver", "kubectl", "openssl"]
START_SECONDS = 180


class KubectlFailure(Exception):
    """kubectl ended with an error; the text is its output."""


def openssl(folder: Path, *words: str) -> None:
    subprocess.run(["openssl", *words], cwd=folder, check=True, capture_output=True)


def make_authority(folder: Path) -> None:
    """Writes `ca.crt` and `ca.key`."""
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "ca.key"]
    usage = ["-addext", "keyUsage=critical,keyCertSign"]
    openssl(folder, "req", "-x509", *key, *usage, "-subj", "/CN=test authority", "-days", "2", "-out", "ca.crt")


def issue_certificate(folder: Path, name: str, alternative_names: Sequence[str]) -> None:
    """Writes `NAME.crt` and `NAME.key`, signed by the folder's authority, for names such as `IP:127.0.0.1` or `DNS:a.example`."""
    key = ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", f"{name}.key"]
    extensions = ["-addext", f"subjectAltName={','.join(alternative_names)}", "-addext", "basicConstraints=critical,CA:FALSE"]
    signer = ["-CA", "ca.crt", "-CAkey", "ca.key"]
    openssl(folder, "req", "-x509", *key, *signer, *extensions, "-subj", f"/CN={name}", "-days", "2", "-out", f"{name}.crt")


class ApiServer:
    """`with ApiServer() as server` serves at `server.url` until the block ends.

    By default it listens on loopback. With `network_namespace` (a name of `ip netns`), the server, etcd and kubectl run there,
    and `host` is an address of that namespace.
    """

    def __init__(self, host: str = "127.0.0.1", network_namespace: str | None = None) -> None:
        self.host = host
        self.port = free_port()
        self.url = f"https://{host}:{self.port}"
        self.prefix = ["ip", "netns", "exec", network_namespace] if network_namespace else []
        self.folder = Path(tempfile.mkdtemp(prefix="hind-kubernetes."))
        self.ca = self.folder / "ca.crt"
        self.kubeconfig = self.folder / "admin.kubeconfig"
        self.admin_token = secrets.token_hex(16)
        self.etcd_url = f"http://127.0.0.1:{free_port()}"
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> Self:
        try:
            self._write_credentials()
            self._start_etcd()
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for program in reversed(list(self.processes)):
            self.kill(program)
        shutil.rmtree(self.folder, ignore_errors=True)

    def start(self) -> None:
        """Starts the API server, at the same address and with the same objects as before, and waits until it is ready."""
        options = {
            "etcd-servers": self.etcd_url,
            "bind-address": self.host,
            "advertise-address": self.host,
            "secure-port": self.port,
            "tls-cert-file": "server.crt",
            "tls-private-key-file": "server.key",
            "token-auth-file": "tokens.csv",
            "authorization-mode": "RBAC",
            "service-account-issuer": "https://kubernetes.default.svc",
            "service-account-key-file": "accounts.key",
            "service-account-signing-key-file": "accounts.key",
            "service-cluster-ip-range": "10.96.0.0/24",
            # The reconciler refuses a loopback address.
            "endpoint-reconciler-type": "none",
        }
        self.launch("kube-apiserver", [f"--{name}={value}" for name, value in options.items()])
        wait_until(self._is_ready, START_SECONDS, "the API server's start", pause=0.5)

    def stop(self) -> None:
        """Kills the API server, so that its port refuses connections. etcd keeps the objects."""
        self.kill("kube-apiserver")

    def launch(self, program: str, arguments: Sequence[str]) -> None:
        """Starts a program of the control plane in the server's folder and network. It ends with the server."""
        with (self.folder / f"{program}.log").open("ab") as log:
            self.processes[program] = subprocess.Popen(
                [*self.prefix, program, *arguments],
                cwd=self.folder,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                preexec_fn=die_with_parent,
            )

    def kill(self, program: str) -> None:
        process = self.processes.pop(program)
        process.kill()
        process.wait()

    def kubectl(self, *words: str, stdin: str | None = None) -> str:
        """Runs kubectl as the administrator and returns its output, or raises `KubectlFailure`."""
        command = [*self.prefix, "kubectl", f"--kubeconfig={self.kubeconfig}", f"--cache-dir={self.folder / 'cache'}", *words]
        done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=120, check=False)
        if done.returncode != 0:
            raise KubectlFailure(f"kubectl {' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    def get(self, *words: str) -> Any:
        """The parsed result of `kubectl get WORDS`."""
        return json.loads(self.kubectl("get", *words, "--output=json"))

    def apply(self, *objects: dict[str, Any]) -> None:
        self.kubectl("apply", "--filename=-", stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))

    def token(self, namespace: str, account: str, *options: str) -> str:
        """A new token of a service account. `options` are those of `kubectl create token`, such as `--bound-object-kind=Secret`."""
        return self.kubectl("create", "token", account, f"--namespace={namespace}", *options).strip()

    def _write_credentials(self) -> None:
        make_authority(self.folder)
        issue_certificate(self.folder, "server", [f"IP:{self.host}", "DNS:localhost"])
        openssl(self.folder, "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", "accounts.key")
        (self.folder / "tokens.csv").write_text(f"{self.admin_token},admin,admin,system:masters\n")
        configuration = {
            "apiVersion": "v1",
            "kind": "Config",
            "clusters": [{"name": "test", "cluster": {"server": self.url, "certificate-authority": str(self.ca)}}],
            "users": [{"name": "admin", "user": {"token": self.admin_token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "admin"}}],
            "current-context": "test",
        }
        self.kubeconfig.touch(mode=0o600)
        self.kubeconfig.write_text(json.dumps(configuration))

    def _start_etcd(self) -> None:
        peer = f"http://127.0.0.1:{free_port()}"
        clients = [f"--listen-client-urls={self.etcd_url}", f"--advertise-client-urls={self.etcd_url}"]
        peers = [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}"]
        self.launch("etcd", ["--data-dir=etcd", *clients, *peers])

    def _is_ready(self) -> bool:
        for program, process in self.processes.items():
            if process.poll() is not None:
                log = (self.folder / f"{program}.log").read_text(errors="replace")
                raise RuntimeError(f"{program} ended with status {process.returncode}:\n{log[-3000:]}")
        try:
            self.kubectl("get", "--raw=/readyz")
            # The server creates this namespace a moment after it is ready.
            self.kubectl("get", "--raw=/api/v1/namespaces/default")
        except KubectlFailure:
            return False
        return True
