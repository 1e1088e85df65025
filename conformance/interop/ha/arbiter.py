# SPDX-License-Identifier: Apache-2.0
"""The arbiters of a pair: a witness, other brokers, servers of ZooKeeper or etcd, or locks in a folder that both see."""

import re
import shutil
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from pathlib import Path

from arbiters.services import manager, zookeeper_class_path
from ha.network import Network, address
from ha.node import Node
from support.broker import wait_until
from support.maven import JAVA
from support.servers import Server

HOST, PORT = "witness", 7000
SERVERS = range(3)
MEMBER = ["--cluster-user", "pair", "--cluster-password", "pair-secret"]


class Arbiter(ABC):
    """`policy` goes into the replication policy of both brokers, and `connector` into their connectors."""

    policy = connector = ""
    # For the URLs of Core clients.
    core_options = ""

    @abstractmethod
    def start(self) -> None: ...

    @abstractmethod
    def kill(self) -> None: ...

    def agree(self, a: Node, b: Node) -> None:  # noqa: B027 - most arbiters need nothing
        """Waits for whatever the pair has to find out before it relies on the arbiter."""


class Processes(Arbiter):
    """On the arbiter's host; all are killed and started together."""

    def __init__(self, network: Network, home: Path, name: str) -> None:
        self.network, self.folder, self.log = network, home / name, home / f"{name}.log"
        self.folder.mkdir(parents=True, exist_ok=True)
        self.servers: list[Server] = []

    def run(self, words: Sequence[object]) -> None:
        self.servers.append(Server(self.log, self.network.command(HOST, words)))

    def kill(self) -> None:
        for server in self.servers:
            server.process.kill()
        while self.servers:
            self.servers.pop().process.wait(30)

    def kill_one(self) -> None:
        """The first of several: the others are still a majority."""
        self.servers[0].process.kill()
        self.servers[0].process.wait(30)

    def said(self, text: bytes) -> bool:
        return text in self.log.read_bytes()


class Witness(Processes):
    """`hind witness`."""

    policy = f"<witness>{HOST}</witness>"
    connector = f'<connector name="{HOST}">tcp://{address(HOST)}:{PORT}</connector>'

    def __init__(self, network: Network, program: Path, home: Path) -> None:
        super().__init__(network, home, "witness")
        self.program = program

    def start(self) -> None:
        self.log.write_bytes(b"")
        self.run([self.program, "witness", "--listen", f"{address(HOST)}:{PORT}", "--data", self.folder,
                  "--cluster-user", "pair", "--cluster-password", "pair-secret"])
        wait_until(lambda: self.said(b"witness at"), 10, "the witness listens", pause=0.02)


class Voters(Processes):
    """Three brokers that belong to no pair, named by this one as those who vote on it."""

    kinds: list[list[str]] = [[]] * 3
    policy = "".join(f"<witness>voter-{number}</witness>" for number in SERVERS)
    connector = "".join(f'<connector name="voter-{number}">tcp://{address(HOST)}:{PORT + number}</connector>' for number in SERVERS)

    def __init__(self, network: Network, program: Path, home: Path) -> None:
        super().__init__(network, home, "voters")
        for number, kind in enumerate(self.kinds):
            instance = self.folder / str(number)
            shutil.rmtree(instance, ignore_errors=True)
            words = [program, "create", instance, "--silent", "--user", "a", "--password", "a", "--allow-anonymous", "--no-web",
                     "--no-autotune", "--nio", "--host", address(HOST), "--default-port", PORT + number, "--no-amqp-acceptor",
                     "--no-hornetq-acceptor", "--no-mqtt-acceptor", "--no-stomp-acceptor", *kind]
            subprocess.run(list(map(str, words)), check=True, stdout=subprocess.DEVNULL, timeout=180)
            configuration = instance / "etc" / "broker.xml"
            xml = configuration.read_text(encoding="utf-8")
            if "<cluster-user>" not in xml:
                members = "<cluster-user>pair</cluster-user><cluster-password>pair-secret</cluster-password>"
                xml = xml.replace("<acceptors>", f"{members}<acceptors>")
            # Whoever is half of a pair belongs to its neighbour.
            xml = xml.replace("<backup/>", "<backup></backup>")
            xml = re.sub("<(primary|backup)>", rf"\g<0><group-name>pair-{number // 2}</group-name>", xml)
            configuration.write_text(xml, encoding="utf-8")

    def start(self) -> None:
        self.log.write_bytes(b"")
        for number in range(len(self.kinds)):
            self.run([self.folder / str(number) / "bin" / "artemis", "run"])
        serve = sum("--backup" not in kind for kind in self.kinds)
        wait_until(lambda: self.log.read_bytes().count(b"Server is now active") == serve, 30, "the voters serve", pause=0.02)


class Cluster(Voters):
    """Three brokers that are in one cluster with the pair, which nobody has told that they vote."""

    kinds = [["--clustered", *MEMBER]] * 3
    policy = connector = ""
    # Core clients would also send to these nodes, and the ledger reads only the pair's queues.
    core_options = "&useTopologyForLoadBalancing=false"

    def agree(self, a: Node, b: Node) -> None:
        """The pair knows all who vote, itself included, and is whole."""
        def agreed() -> bool:
            votes = re.findall("these brokers vote .*", a.log.read_text(encoding="utf-8"))
            since = a.moments("these brokers vote")
            knows_all = bool(votes) and votes[-1].count(":") == len(self.kinds) + 3
            return knows_all and max(b.moments(b.standing_by), default=0) > since[-1]
        wait_until(agreed, 60, "the cluster votes on the pair", pause=0.1)


class Pairs(Cluster):
    """Two more pairs of the same cluster."""

    kinds = [["--replicated", *MEMBER], ["--replicated", "--backup", *MEMBER]] * 2


class ZooKeeper(Processes):
    """Three servers, whose sessions last 4 s; Maven fetches them."""

    policy = manager("org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager",
                     connect_string=",".join(f"{address(HOST)}:{2181 + number}" for number in SERVERS), namespace="hind", session_ms=4000)

    def __init__(self, network: Network, _program: Path, home: Path) -> None:
        super().__init__(network, home, "zookeeper")
        self.class_path = zookeeper_class_path()

    def start(self) -> None:
        self.log.write_bytes(b"")
        servers = "".join(f"server.{number}={address(HOST)}:{2888 + number}:{3888 + number}\n" for number in SERVERS)
        for number in SERVERS:
            data = self.folder / str(number)
            data.mkdir(exist_ok=True)
            (data / "myid").write_text(str(number), encoding="utf-8")
            settings = self.folder / f"{number}.cfg"
            settings.write_text(f"tickTime=500\ninitLimit=10\nsyncLimit=4\nadmin.enableServer=false\ndataDir={data}\n"
                                f"clientPortAddress={address(HOST)}\nclientPort={2181 + number}\n{servers}", encoding="utf-8")
            self.run([*JAVA, "-Xmx64m", "-cp", self.class_path,
                      "org.apache.zookeeper.server.quorum.QuorumPeerMain", settings])
        wait_until(self.answers, 60, "ZooKeeper has a leader", pause=0.2)

    def answers(self) -> bool:
        return self.said(b"LEADING - LEADER ELECTION TOOK") or self.said(b"FOLLOWING - LEADER ELECTION TOOK")


class PatientZooKeeper(ZooKeeper):
    """The same, with the sessions of 18 s that Artemis asks for."""

    policy = ZooKeeper.policy.replace('<property key="session-ms" value="4000"/>', "")


class Etcd(Processes):
    """Three servers, whose leases last 2 s."""

    policy = manager("etcd", endpoints=",".join(f"{address(HOST)}:{2379 + 10 * number}" for number in SERVERS), lease_ttl=2)

    def __init__(self, network: Network, _program: Path, home: Path) -> None:
        super().__init__(network, home, "etcd")

    def start(self) -> None:
        self.log.write_bytes(b"")
        cluster = ",".join(f"e{number}=http://{address(HOST)}:{2380 + 10 * number}" for number in SERVERS)
        for number in SERVERS:
            client, peer = (f"http://{address(HOST)}:{port + 10 * number}" for port in (2379, 2380))
            self.run(["etcd", "--name", f"e{number}", "--data-dir", self.folder / str(number), "--initial-cluster", cluster,
                      "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
                      "--initial-advertise-peer-urls", peer, "--heartbeat-interval", "50", "--election-timeout", "500"])
        wait_until(lambda: self.said(b"ready to serve client requests"), 60, "etcd serves", pause=0.1)


class PatientEtcd(Etcd):
    """The same, with leases of 18 s, as without any setting."""

    policy = Etcd.policy.replace('<property key="lease-ttl" value="2"/>', "")


class Files(Arbiter):
    """Locks of the file system."""

    def __init__(self, _network: Network, _program: Path, home: Path) -> None:
        self.folder = home / "locks"
        self.policy = manager("org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager", locks_folder=self.folder)

    def start(self) -> None:
        self.folder.mkdir(exist_ok=True)

    def kill(self) -> None:
        shutil.rmtree(self.folder, ignore_errors=True)


class FrozenFiles(Files):
    """Locks on a file system of their own, which can be made to hang."""

    def start(self) -> None:
        super().start()
        image = self.folder.with_suffix(".image")
        with image.open("wb") as file:
            file.truncate(64 << 20)
        subprocess.run(["mkfs.ext4", "-q", image], check=True, capture_output=True)
        subprocess.run(["mount", "-o", "loop", image, self.folder], check=True)

    def freeze(self, frozen: bool) -> None:
        subprocess.run(["fsfreeze", "-f" if frozen else "-u", self.folder], check=True)

    def kill(self) -> None:
        subprocess.run(["fsfreeze", "-u", self.folder], check=False, capture_output=True)
        subprocess.run(["umount", "-l", self.folder], check=False, capture_output=True)
        super().kill()


ARBITERS: dict[str, Callable[[Network, Path, Path], Arbiter]] = {
    "witness": Witness,
    "voters": Voters,
    "cluster": Cluster,
    "pairs": Pairs,
    "files": Files,
    "frozen-files": FrozenFiles,
    "zookeeper": ZooKeeper,
    "zookeeper-18": PatientZooKeeper,
    "etcd": Etcd,
    "etcd-18": PatientEtcd,
}
