# SPDX-License-Identifier: Apache-2.0
"""Lock managers and witnesses under TLS: each has a certificate that the broker checks, and demands one of the broker."""

import socket
import subprocess
from functools import partial

import pytest

from arbiters.services import Locked, locked, manager, zookeeper_class_path
from support.broker import Broker, wait_until
from support.servers import Server, free_port

pytestmark = [pytest.mark.needs("openssl"), pytest.mark.hind_only]

SECONDS = 30
SECRET = "store-secret"


class Certificates:
    """An authority, a key for servers on this host and one for their clients, made by openssl."""

    def __init__(self, home):
        self.home = home
        self.openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "ca.key", "-out", "ca.pem",
                     "-subj", "/CN=authority", "-days", "2")
        for name in ("server", "client"):
            (home / f"{name}.ext").write_text("subjectAltName=IP:127.0.0.1,DNS:localhost\n", encoding="utf-8")
            self.openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", f"{name}.key", "-out", f"{name}.csr", "-subj", f"/CN={name}")
            self.openssl("x509", "-req", "-in", f"{name}.csr", "-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial", "-days", "2",
                         "-extfile", f"{name}.ext", "-out", f"{name}.pem")
            self.openssl("pkcs12", "-export", "-in", f"{name}.pem", "-inkey", f"{name}.key", "-certfile", "ca.pem", "-out", f"{name}.p12",
                         "-passout", f"pass:{SECRET}")

    def openssl(self, *words):
        subprocess.run(["openssl", *words], cwd=self.home, check=True, capture_output=True)

    def file(self, name):
        return self.home / name

    def told(self):
        """What a lock manager's properties say of them."""
        return {"trustStorePath": self.file("ca.pem"), "trustStoreType": "PEM",
                "keyStorePath": self.file("client.p12"), "keyStorePassword": SECRET}


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    return Certificates(tmp_path_factory.mktemp("certificates"))


def holds(program, service, what):
    with Locked(program, configure=locked(service)) as broker:
        wait_until(lambda: broker.accepts("stomp"), SECONDS, f"the broker holds a lock of {what}", pause=0.05)


def refuses(program, service, what):
    """Whoever speaks without the right certificate is given no lock."""
    with Locked(program, configure=locked(service)) as broker, pytest.raises(AssertionError, match="did not come true"):
        wait_until(lambda: broker.accepts("stomp"), 3, f"a lock of {what}", pause=0.05)


@pytest.mark.needs("etcd")
def test_etcd(hind, tmp_path, certificates):
    port, peer = free_port(), free_port()
    url = f"https://127.0.0.1:{port}"
    words = ["etcd", "--data-dir", tmp_path / "etcd", "--listen-client-urls", url, "--advertise-client-urls", url,
             "--listen-peer-urls", f"http://127.0.0.1:{peer}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
             "--initial-cluster", f"default=http://127.0.0.1:{peer}", "--cert-file", certificates.file("server.pem"),
             "--key-file", certificates.file("server.key"), "--client-cert-auth", "--trusted-ca-file", certificates.file("ca.pem")]
    told = certificates.told()
    with Server(tmp_path / "etcd.log", words) as server:
        wait_until(lambda: b"ready to serve client requests" in server.log.read_bytes(), SECONDS, "etcd serves", pause=0.1)
        service = partial(manager, "etcd", endpoints=url, **{"lease-ttl": 2})
        holds(hind, service(**told), "etcd")
        refuses(hind, service(trustStorePath=told["trustStorePath"]), "etcd")


@pytest.mark.needs("mvn", "java", "keytool")
def test_zookeeper(hind, tmp_path, certificates):
    port, data = free_port(), tmp_path / "zookeeper"
    data.mkdir()
    stores = "".join(f"ssl.{kind}.location={certificates.file(file)}\nssl.{kind}.password={SECRET}\nssl.{kind}.type=PKCS12\n"
                     for kind, file in (("keyStore", "server.p12"), ("trustStore", "trust.p12")))
    subprocess.run(["keytool", "-importcert", "-noprompt", "-alias", "ca", "-file", certificates.file("ca.pem"), "-keystore",
                    certificates.file("trust.p12"), "-storetype", "PKCS12", "-storepass", SECRET], check=True, capture_output=True)
    settings = tmp_path / "zookeeper.cfg"
    settings.write_text(f"tickTime=500\nadmin.enableServer=false\ndataDir={data}\nsecureClientPort={port}\n{stores}"
                        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n", encoding="utf-8")
    words = ["java", "-Xmx96m", "-XX:TieredStopAtLevel=1", "-cp", zookeeper_class_path(),
             "org.apache.zookeeper.server.quorum.QuorumPeerMain", settings]
    with Server(tmp_path / "zookeeper.log", words):
        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        wait_until(listens, SECONDS, "ZooKeeper serves", pause=0.1)
        name = "org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager"
        service = partial(manager, name, **{"connect-string": f"127.0.0.1:{port}", "session-ms": 4000})
        holds(hind, service(sslEnabled="true", **certificates.told()), "ZooKeeper")
        refuses(hind, service(sslEnabled="true", trustStorePath=certificates.file("ca.pem")), "ZooKeeper")


def test_witness(hind, tmp_path, certificates):
    """A primary that has a witness serves when that lets it."""
    port = free_port()
    words = [hind, "witness", "--listen", f"127.0.0.1:{port}", "--data", tmp_path / "witness",
             "--ssl-key", certificates.file("server.p12"), "--ssl-key-password", SECRET, "--ssl-trust", certificates.file("ca.pem")]
    tls = f"sslEnabled=true;trustStorePath={certificates.file('ca.pem')}"
    tls += f";keyStorePath={certificates.file('client.p12')};keyStorePassword={SECRET}"

    def asks(xml):
        xml = xml.replace("<connectors>", f'<connectors><connector name="witness">tcp://127.0.0.1:{port}?{tls}</connector>', 1)
        return xml.replace("<primary/>", "<primary></primary>", 1).replace("<primary>", "<primary><witness>witness</witness>", 1)

    with Server(tmp_path / "witness.log", words) as server:
        wait_until(lambda: b"witness at" in server.log.read_bytes(), SECONDS, "the witness listens", pause=0.05)
        flags = ["--replicated", "--cluster-user", "pair", "--cluster-password", "pair-secret"]
        with Broker(hind, flags, configure=asks) as broker:
            assert broker.accepts("stomp"), "the primary does not serve"
