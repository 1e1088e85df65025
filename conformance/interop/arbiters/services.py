# SPDX-License-Identifier: Apache-2.0
"""Lock services on loopback: brokers that use one, single etcd and ZooKeeper servers, and a proxy that can lose a reply of etcd."""

import base64
import http.client
import json
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from support.broker import Broker, Change, can_bind, wait_until
from support.maven import JAVA, class_path
from support.servers import Server, free_port

POM = Path(__file__).with_name("pom.xml")
START_SECONDS = 120
LOCK_SECONDS = 90


def manager(name: str, **properties: object) -> str:
    listed = "".join(f'<property key="{key.replace("_", "-")}" value="{value}"/>' for key, value in properties.items())
    return f"<manager><class-name>{name}</class-name><properties>{listed}</properties></manager>"


def locked(service: str) -> Change:
    """A change of broker.xml: STOMP's acceptor is open while a lock of this service is held."""
    service = service.removeprefix("<manager>").removesuffix("</manager>")
    lock = (f'<lock-coordinators><lock-coordinator name="clients">{service}<lock-id>the-lock</lock-id><check-period>200</check-period>'
            "</lock-coordinator></lock-coordinators>")
    return lambda xml: (xml.replace("<acceptors>", f"{lock}<acceptors>", 1)
                        .replace('<acceptor name="stomp"', '<acceptor name="stomp" lock-coordinator="clients"'))


class Locked(Broker):
    """It has started when its other acceptors are open."""

    def accepts(self, name: str = "core") -> bool:
        return super().accepts(name)


def zookeeper_class_path() -> str:
    return class_path("zookeeper", pom=POM)


def await_lock(broker: Locked) -> None:
    wait_until(lambda: broker.accepts("stomp"), LOCK_SECONDS, "the lock")


def await_log(broker: Locked, text: str) -> None:
    wait_until(lambda: text in broker.log_text(), LOCK_SECONDS, f"the log line {text!r}")


def self_signed(home: Path) -> tuple[Path, Path]:
    """A certificate (CA:TRUE) and its key, made with OpenSSL as docs/guides/security.md says."""
    certificate, key = home / "server.pem", home / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=server.test", "-addext",
                    "subjectAltName=IP:127.0.0.1", "-keyout", key, "-out", certificate], check=True, capture_output=True)
    return certificate, key


def post(port: int, path: str, body: bytes, headers: dict[str, str]) -> tuple[int, bytes]:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request("POST", path, body, headers)
        response = connection.getresponse()
        return response.status, response.read()
    finally:
        connection.close()


class Etcd:
    """A running etcd, reached without TLS and without a login."""

    def __init__(self, port: int) -> None:
        self.port = port
        self.url = f"http://127.0.0.1:{port}"

    def call(self, method: str, **fields: object) -> Any:
        status, reply = post(self.port, f"/v3/{method}", json.dumps(fields).encode(), {})
        assert status == 200, reply
        return json.loads(reply)

    def get(self, key: str) -> Any:
        return self.call("kv/range", key=base64.b64encode(key.encode()).decode())

    def enable_authentication(self, password: str) -> None:
        self.call("auth/user/add", name="root", password=password)
        self.call("auth/role/add", name="root")
        self.call("auth/user/grant", user="root", role="root")
        self.call("auth/enable")


@contextmanager
def run_etcd(home: Path, *flags: object, tls_port: int | None = None) -> Iterator[Etcd]:
    etcd, peer = Etcd(free_port()), f"http://127.0.0.1:{free_port()}"
    urls = etcd.url + (f",https://127.0.0.1:{tls_port}" if tls_port else "")
    words = ["etcd", "--data-dir", home / "etcd", "--listen-client-urls", urls, "--advertise-client-urls", urls,
             "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", f"default={peer}",
             "--heartbeat-interval", 20, "--election-timeout", 100, "--bcrypt-cost", 4, *flags]
    with Server(home / "etcd.log", words) as server:
        wait_until(lambda: b"ready to serve client requests" in server.log.read_bytes(), START_SECONDS, "etcd's start", pause=0.05)
        yield etcd


@contextmanager
def run_zookeeper(home: Path, port: int, settings: str) -> Iterator[None]:
    """A ZooKeeper that deletes empty container nodes at once."""
    file = home / "zookeeper.cfg"
    file.write_text(f"tickTime=1000\nadmin.enableServer=false\ndataDir={home}\nclientPortAddress=127.0.0.1\nclientPort={port}\n{settings}",
                    encoding="utf-8")
    words = [*JAVA, "-Xmx96m", "-Dznode.container.checkIntervalMs=100", "-cp", zookeeper_class_path(),
             "org.apache.zookeeper.server.ZooKeeperServerMain", file]
    with Server(home / "zookeeper.log", words):
        wait_until(lambda: not can_bind(port), START_SECONDS, "ZooKeeper's start", pause=0.05)
        yield


class EtcdProxy(ThreadingHTTPServer):
    """Forwards requests to etcd and records the method and status of each."""

    def __init__(self, etcd: Etcd) -> None:
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.etcd = etcd
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.seen: list[tuple[str, int]] = []
        self.writes_to_lose = 0
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.shutdown()
        self.server_close()

    def await_more(self, method: str, count: int) -> None:
        """Waits for `count` further successful requests of this method."""
        goal = self.seen.count((method, 200)) + count
        wait_until(lambda: self.seen.count((method, 200)) >= goal, 60, f"{count} more requests of {method}")


class Forwarder(BaseHTTPRequestHandler):
    server: EtcdProxy

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        token = self.headers["Authorization"]
        status, reply = post(self.server.etcd.port, self.path, body, {"Authorization": token} if token else {})
        self.server.seen.append((self.path.removeprefix("/v3/"), status))
        if b"requestPut" in body and self.server.writes_to_lose:
            self.server.writes_to_lose -= 1
            return
        self.send_response(status)
        self.send_header("Content-Length", str(len(reply)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(reply)

    def log_message(self, format: str, *args: object) -> None:
        """Requests are in `seen`."""
