# SPDX-License-Identifier: Apache-2.0
"""The ZooKeeper and file lock managers beside Artemis's own. The STOMP acceptor is open while the broker holds the lock."""

import os
import shutil
import subprocess
from pathlib import Path
from types import SimpleNamespace

import pytest

from arbiters.services import POM, Locked, await_lock, await_log, locked, manager, run_zookeeper, self_signed
from support.broker import die_with_parent, wait_until
from support.servers import free_port

CACHE = Path(os.environ.get("HIND_CI_CACHE") or Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "hind-ci")
LIBRARIES = next(CACHE.glob("artemis/*/lib"), None)
pytestmark = pytest.mark.skipif(not (shutil.which("mvn") and LIBRARIES), reason="needs Maven, and the Artemis that .ci/run installs")

SECONDS = 60
ZOOKEEPER = "org.apache.activemq.artemis.lockmanager.zookeeper.CuratorDistributedLockManager"
FILES = "org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager"


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """A ZooKeeper with a plain port, and a TLS port with a self-signed certificate."""
    home, port, tls_port = tmp_path_factory.mktemp("zookeeper"), free_port(), free_port()
    certificate, key = self_signed(home)
    (home / "keys.pem").write_bytes(key.read_bytes() + certificate.read_bytes())
    (home / "locks").mkdir()
    tls = (f"secureClientPortAddress=127.0.0.1\nsecureClientPort={tls_port}\nssl.keyStore.location={home}/keys.pem\nssl.clientAuth=none\n"
           "serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\n")
    with run_zookeeper(home, port, tls):
        yield SimpleNamespace(plain=f"127.0.0.1:{port}", tls=f"127.0.0.1:{tls_port}", certificate=certificate, locks=home / "locks")


@pytest.fixture(scope="module")
def artemis(server):
    """A function that gives ArtemisLock.java a command and returns its result."""
    words = ["java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-cp", f"{LIBRARIES}/*", POM.with_name("ArtemisLock.java")]
    with subprocess.Popen([*words, server.plain, server.locks], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                          preexec_fn=die_with_parent) as process:

        def command(line):
            print(line, file=process.stdin, flush=True)
            return next(reply for reply in process.stdout if reply.startswith("result ")) == "result true\n"

        yield command
        process.kill()


@pytest.fixture
def compete(start_broker):
    return lambda kind=ZOOKEEPER, **properties: start_broker(Locked, configure=locked(manager(kind, **properties)))


def assert_stays(broker, holds):
    """Observes the acceptor for five of the coordinator's check periods."""
    with pytest.raises(AssertionError):
        wait_until(lambda: broker.accepts("stomp") != holds, 1, pause=0.02)


@pytest.mark.parametrize("kind", ["zookeeper", "file"])
def test_hind_and_artemis_exclude_each_other(server, artemis, compete, kind):
    name = "-file the-lock" if kind == "file" else " shared/the-lock"
    assert artemis(f"lock{name}")
    broker = compete(FILES, locks_folder=server.locks) if kind == "file" else compete(connect_string=server.plain, namespace="shared")
    assert_stays(broker, holds=False)
    artemis(f"unlock{name}")
    await_lock(broker)
    for _ in range(20):
        assert not artemis(f"lock{name}")
    assert_stays(broker, holds=True)
    broker.stop()
    wait_until(lambda: artemis(f"lock{name}"), SECONDS, "Artemis's lock", pause=0.05)


def test_the_lock_is_taken_after_zookeeper_has_deleted_curators_containers(server, artemis, compete):
    broker = compete(connect_string=server.plain, namespace="containers")
    await_lock(broker)
    broker.stop()
    artemis("delete /containers/the-lock/locks")
    assert artemis("lock containers/the-lock")
    artemis("unlock containers/the-lock")
    wait_until(lambda: not artemis("exists /containers/the-lock/locks"), SECONDS, "the containers' deletion", pause=0.05)
    broker.start()
    await_lock(broker)


def test_a_blank_after_a_comma_is_ignored(server, compete):
    await_lock(compete(connect_string=f"127.0.0.1:{free_port()}, {server.plain}", namespace="blank"))


def test_a_missing_chroot_is_named_and_used_once_it_exists(server, artemis, compete):
    broker = compete(connect_string=f"{server.plain}/chroot")
    await_log(broker, "the chroot /chroot does not exist")
    artemis("create /chroot")
    await_lock(broker)


def test_a_znode_that_the_broker_may_not_use_is_named(server, artemis, compete):
    artemis("protect /protected")
    await_log(compete(connect_string=server.plain, namespace="protected"), "NoAuth for /protected/the-lock")


def test_a_self_signed_certificate_is_accepted_only_from_the_trust_store(server, compete, tmp_path):
    other, _ = self_signed(tmp_path)
    tls = {"connect_string": server.tls, "namespace": "tls", "sslEnabled": "true"}
    await_log(compete(trustStorePath=other, **tls), f"{server.tls}: invalid peer certificate")
    await_lock(compete(trustStorePath=server.certificate, **tls))
