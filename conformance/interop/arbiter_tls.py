#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lock managers and witnesses under TLS: etcd, ZooKeeper and `hind witness`, each with a certificate that is checked and one that it asks for.

    python3 conformance/interop/arbiter_tls.py --hind target/release/hind

Needs `openssl`; `etcd` (Debian: etcd-server) for the first, `mvn` and `java` for the second.
"""

import shutil
import socket
import subprocess
import tempfile
from pathlib import Path

from support.broker import Broker, BrokerFailure, arguments, die_with_parent, limit_time, wait_until
from ha.arbiter import JARS, PARENT, kill_all, manager

SECONDS = 30
SECRET = "store-secret"


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


class Certificates:
    """An authority, a key for servers on this host and one for their clients, made by openssl."""

    def __init__(self, home):
        self.home = home
        self.openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "ca.key", "-out", "ca.pem", "-subj", "/CN=authority", "-days", "2")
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
        return {"trustStorePath": self.file("ca.pem"), "trustStoreType": "PEM", "keyStorePath": self.file("client.p12"), "keyStorePassword": SECRET}


class Server:
    """A process that is killed in the end."""

    def __init__(self, log, words):
        self.log = log
        with log.open("ab") as out:
            self.process = subprocess.Popen(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=out, stderr=subprocess.STDOUT,
                                            start_new_session=True, preexec_fn=die_with_parent)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        kill_all([self.process])


def locked(service):
    """A change of broker.xml: STOMP's acceptor is open while a lock of this service is held."""
    service = service.removeprefix("<manager>").removesuffix("</manager>")
    lock = (f'<lock-coordinators><lock-coordinator name="clients">{service}<lock-id>the-lock</lock-id><check-period>200</check-period>'
            "</lock-coordinator></lock-coordinators>")
    return lambda xml: (xml.replace("<acceptors>", f"{lock}<acceptors>", 1)
                        .replace('<acceptor name="stomp"', '<acceptor name="stomp" lock-coordinator="clients"'))


class Locked(Broker):
    """It has started when its other acceptors are open."""

    def accepts(self, name="core"):
        return super().accepts(name)


def holds(program, service, what):
    with Locked(program, configure=locked(service)) as broker:
        wait_until(lambda: broker.accepts("stomp"), SECONDS, f"the broker holds a lock of {what}", pause=0.05)


def refuses(program, service, what):
    """Whoever speaks without the right certificate is given no lock."""
    with Locked(program, configure=locked(service)) as broker:
        try:
            wait_until(lambda: broker.accepts("stomp"), 3, "a lock", pause=0.05)
        except AssertionError:
            return
        raise BrokerFailure(f"{what} gave a lock without a certificate")


def etcd(program, home, certificates):
    port, peer = free_port(), free_port()
    url = f"https://127.0.0.1:{port}"
    words = ["etcd", "--data-dir", home / "etcd", "--listen-client-urls", url, "--advertise-client-urls", url,
             "--listen-peer-urls", f"http://127.0.0.1:{peer}", "--initial-advertise-peer-urls", f"http://127.0.0.1:{peer}",
             "--initial-cluster", f"default=http://127.0.0.1:{peer}", "--cert-file", certificates.file("server.pem"),
             "--key-file", certificates.file("server.key"), "--client-cert-auth", "--trusted-ca-file", certificates.file("ca.pem")]
    told = certificates.told()
    with Server(home / "etcd.log", words) as server:
        wait_until(lambda: b"ready to serve client requests" in server.log.read_bytes(), SECONDS, "etcd serves", pause=0.1)
        service = lambda **more: manager("etcd", endpoints=url, **{"lease-ttl": 2}, **more)
        holds(program, service(**told), "etcd")
        refuses(program, service(trustStorePath=told["trustStorePath"]), "etcd")


def zookeeper(program, home, certificates):
    if not list(JARS.glob("zookeeper-3*.jar")):
        subprocess.run(["mvn", "-q", "-B", "-f", PARENT, f"-DoutputDirectory={JARS}", "dependency:copy-dependencies"],
                       check=True, timeout=900, stdin=subprocess.DEVNULL)
    port, data = free_port(), home / "zookeeper"
    data.mkdir()
    stores = "".join(f"ssl.{kind}.location={certificates.file(file)}\nssl.{kind}.password={SECRET}\nssl.{kind}.type=PKCS12\n"
                     for kind, file in (("keyStore", "server.p12"), ("trustStore", "trust.p12")))
    subprocess.run(["keytool", "-importcert", "-noprompt", "-alias", "ca", "-file", certificates.file("ca.pem"), "-keystore",
                    certificates.file("trust.p12"), "-storetype", "PKCS12", "-storepass", SECRET], check=True, capture_output=True)
    settings = home / "zookeeper.cfg"
    settings.write_text(f"tickTime=500\nadmin.enableServer=false\ndataDir={data}\nsecureClientPort={port}\n{stores}"
                        "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n", encoding="utf-8")
    words = ["java", "-Xmx96m", "-XX:TieredStopAtLevel=1", "-cp", f"{JARS}/*", "org.apache.zookeeper.server.quorum.QuorumPeerMain", settings]
    with Server(home / "zookeeper.log", words):
        def listens():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0
        wait_until(listens, SECONDS, "ZooKeeper serves", pause=0.1)
        name = "org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager"
        service = lambda **more: manager(name, **{"connect-string": f"127.0.0.1:{port}", "session-ms": 4000}, **more)
        holds(program, service(sslEnabled="true", **certificates.told()), "ZooKeeper")
        refuses(program, service(sslEnabled="true", trustStorePath=certificates.file("ca.pem")), "ZooKeeper")


def witness(program, home, certificates):
    """A primary that has a witness serves when that lets it."""
    port = free_port()
    words = [program, "witness", "--listen", f"127.0.0.1:{port}", "--data", home / "witness", "--ssl-key", certificates.file("server.p12"),
             "--ssl-key-password", SECRET, "--ssl-trust", certificates.file("ca.pem")]
    tls = f"sslEnabled=true;trustStorePath={certificates.file('ca.pem')};keyStorePath={certificates.file('client.p12')};keyStorePassword={SECRET}"

    def asks(xml):
        xml = xml.replace("<connectors>", f'<connectors><connector name="witness">tcp://127.0.0.1:{port}?{tls}</connector>', 1)
        return xml.replace("<primary>", "<primary><witness>witness</witness>", 1).replace("<primary/>", "<primary><witness>witness</witness></primary>", 1)

    with Server(home / "witness.log", words) as server:
        wait_until(lambda: b"witness at" in server.log.read_bytes(), SECONDS, "the witness listens", pause=0.05)
        flags = ["--replicated", "--cluster-user", "pair", "--cluster-password", "pair-secret"]
        with Broker(program, flags, configure=asks) as broker:
            if not broker.accepts("stomp"):
                raise BrokerFailure("the primary does not serve")


def main():
    options = arguments(__doc__.splitlines()[0]).parse_args()
    limit_time(options.seconds)
    home = Path(tempfile.mkdtemp(prefix="hind-arbiter-tls."))
    program = Path(options.hind).resolve()
    needed = {witness: [], etcd: ["etcd"], zookeeper: ["mvn", "java", "keytool"]}
    try:
        certificates = Certificates(home)
        for play, tools in needed.items():
            missing = [tool for tool in tools if not shutil.which(tool)]
            if missing:
                print(f"skipped: {play.__name__} needs {', '.join(missing)}")
                continue
            play(program, home, certificates)
            print(f"passed: {play.__name__}")
    finally:
        shutil.rmtree(home, ignore_errors=True)


if __name__ == "__main__":
    main()
