# SPDX-License-Identifier: Apache-2.0
"""TLS with stomp.py, paho-mqtt, proton, openssl and the JMS clients of Artemis and Qpid, over files made by keytool and openssl."""

import collections
import contextlib
import random
import re
import select
import shutil
import socket
import ssl
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
import stomp.exception
from proton import Delivery

from security.certificates import ANN, AUTHORITY, SERVER, STORE, amqp_tls, mqtt_tls, stomp_tls
from support.broker import Broker, Standby, free_offset, wait_until
from support.jms import Attempts, Project
from support.paho import Mqtt
from support.paths import TLS_SAMPLES
from support.qpid_proton import Capability, is_let_in
from support.qpid_proton import Client as Amqp
from support.stomp_py import Client, Refused

STRANGERS_KIB_MAX = 12 * 1024  # resident heap that 20,000 strangers may leave behind; the broker keeps up to 8 MiB of free memory
QUEUE = Capability("queue")
# Name → what its URI says, whom its certificate is from, and the number of its further port.
ACCEPTORS = {
    "jks": (f"keyStorePath=server.jks;{STORE};keyPassword=key-secret", None, 3),
    "pkcs12": (f"keyStorePath=server.p12;{STORE};sslAutoReload=true", SERVER, 4),
    "pem": ("keyStorePath=client.pemcfg;keyStoreType=PEMCFG", AUTHORITY, 5),
    "mutual": (f"keyStorePath=server.p12;{STORE};needClientAuth=true;trustStorePath=authority.pem;securityDomain=certificates", SERVER, 6),
    # Guests get in here, but only who has a certificate may let that speak for him.
    "wanted": ((f"keyStorePath=server.p12;{STORE};wantClientAuth=true;trustStorePath=authority.pem;protocols=AMQP;"
                "saslMechanisms=EXTERNAL,PLAIN"), SERVER, 7),
    "external": ((f"keyStorePath=server.p12;{STORE};needClientAuth=true;trustStorePath=authority.pem;securityDomain=certificates;"
                  "saslMechanisms=EXTERNAL,PLAIN"), SERVER, 8),
}
DOMAIN = """
certificates {
   org.apache.activemq.artemis.spi.core.security.jaas.TextFileCertificateLoginModule required
       reload=true
       org.apache.activemq.jaas.textfiledn.user="cert-users.properties"
       org.apache.activemq.jaas.textfiledn.role="cert-roles.properties";
};
"""
PERMISSIONS = """<security-settings>
<security-setting match="certified.#">
<permission type="createAddress" roles="certified"/><permission type="createDurableQueue" roles="certified"/>
<permission type="createNonDurableQueue" roles="certified"/><permission type="send" roles="certified"/>
<permission type="consume" roles="certified"/>
</security-setting>"""


class Secured(Broker):
    """One with an acceptor for each form of key store."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        for sample in TLS_SAMPLES.iterdir():
            shutil.copy(sample, etc)
        with (etc / "login.config").open("a", encoding="utf-8") as config:
            config.write(DOMAIN)
        (etc / "cert-users.properties").write_text("ann=CN=ann,OU=Clients,O=Hind,C=CH\n", encoding="utf-8")
        (etc / "cert-roles.properties").write_text("certified=ann\n", encoding="utf-8")
        xml = etc / "broker.xml"
        doors = "".join(f'<acceptor name="{name}">tcp://127.0.0.1:{self.door(name)}?sslEnabled=true;{says}</acceptor>'
                        for name, (says, _, _) in ACCEPTORS.items())
        text = xml.read_text(encoding="utf-8").replace("<acceptors>", f"<acceptors>{doors}", 1)
        text = text.replace("<security-settings>", PERMISSIONS, 1)
        text = text.replace("<acceptors>", "<configuration-file-refresh-period>200</configuration-file-refresh-period><acceptors>", 1)
        xml.write_text(text, encoding="utf-8")

    def door(self, name):
        return self.further_port(ACCEPTORS[name][2])


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Secured)


def test_forms(broker):
    """stomp.py, paho-mqtt and proton over each form of key store."""
    for name in ("jks", "pkcs12", "pem"):
        authority = ACCEPTORS[name][1]
        # The certificate of `pem` is for localhost alone.
        with Client(broker.door(name), tls=stomp_tls(None if name == "pem" else authority)) as client:
            client.subscribe(f"over.{name}", routing="ANYCAST", ack="auto")
            client.send(f"over.{name}", "x" * 100_000, routing="ANYCAST")
            assert len(client.message().body) == 100_000
        if authority and name != "pem":
            with Mqtt(broker.door(name), tls=mqtt_tls(authority)) as client:
                client.subscribe(f"over/{name}", 1)
                client.publish(f"over/{name}", b"one", 1)
                assert client.message().payload == b"one"
    for name in ("jks", "pkcs12", "wanted"):
        with Amqp(broker, port=broker.door(name), ssl_domain=amqp_tls(ACCEPTORS[name][1])) as client:
            client.send(f"amqp.{name}", "x" * 100_000, options=[QUEUE])
            assert client.receiver(f"amqp.{name}", QUEUE).accept().body == "x" * 100_000


def openssl(broker, name, *options):
    """What openssl says of a handshake."""
    command = ["openssl", "s_client", "-connect", f"127.0.0.1:{broker.door(name)}", *options]
    done = subprocess.run(command, input=b"", capture_output=True, timeout=20, check=False)
    return (done.stdout + done.stderr).decode("utf-8", "replace")


@pytest.mark.needs("openssl")
def test_versions(broker):
    """openssl s_client: both versions, a certificate that verifies, and nothing older."""
    for option, version in (("-tls1_2", "TLSv1.2"), ("-tls1_3", "TLSv1.3")):
        said = openssl(broker, "pkcs12", option, "-CAfile", str(SERVER))
        assert version in said and "Verify return code: 0 (ok)" in said, said
    said = openssl(broker, "pkcs12", "-tls1_1", "-cipher", "ALL:@SECLEVEL=0")
    assert "Cipher is (NONE)" in said, said


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize("name", ["jks", "mutual"])
def test_a_client_resumes_its_session_and_keeps_its_identity(broker, name, version):
    context = ssl.create_default_context()
    context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, version
    context.load_cert_chain(ANN["cert"], ANN["key"])
    queue = "certified.resumed" if name == "mutual" else "resumed"
    frames = f"CONNECT\naccept-version:1.2\n\n\0SEND\ndestination:{queue}\nreceipt:sent\n\n\0".encode()
    session, reused = None, []
    for _ in range(3):
        with context.wrap_socket(socket.create_connection(("127.0.0.1", broker.door(name)), 10), session=session) as client:
            assert not select.select([client], [], [], 0.1)[0], "a ticket must not arrive during the client's first write"
            client.sendall(frames)
            answers = b""
            while answers.count(b"\0") < 2 and (more := client.recv(4096)):
                answers += more
            assert b"receipt-id:sent" in answers and b"ERROR" not in answers, answers
            session = client.session
            reused.append(client.session_reused)
    assert reused == [False, True, True]


def test_mutual(broker):
    """Mutual TLS: a client is who its certificate says, and without one it is turned away."""
    port = broker.door("mutual")
    with Client(port, login="whoever", tls=stomp_tls(SERVER, ANN)) as client:
        client.subscribe("certified.a", routing="ANYCAST", ack="auto")
        client.send("certified.a", "from ann", routing="ANYCAST")
        assert client.message().body == b"from ann"
    with Mqtt(port, user=None, tls=mqtt_tls(SERVER, ANN)) as client:
        client.subscribe("certified/b", 1)
        client.publish("certified/b", b"from ann", 1)
        assert client.message().payload == b"from ann"
    try:
        Client(port, tls=stomp_tls(SERVER)).close()
    except (stomp.exception.StompException, OSError):
        pass
    else:
        raise AssertionError("a client without a certificate was let in")
    with Client(broker.port("stomp")) as client:
        try:
            client.send("certified.a", "from somebody", routing="ANYCAST")
        except Refused as refusal:
            assert "AMQ229032" in str(refusal) or "permission" in str(refusal), refusal
        else:
            raise AssertionError("somebody without the role was let send")


def test_external(broker):
    """SASL EXTERNAL: lets in whom the certificate names, and nobody else."""
    unsaid = {"user": None, "password": None, "allowed_mechs": "EXTERNAL"}

    def comes(name, certificate=None, **options):
        return is_let_in(broker, port=broker.door(name), ssl_domain=amqp_tls(SERVER, certificate), **unsaid | options)

    with Amqp(broker, port=broker.door("external"), ssl_domain=amqp_tls(SERVER, ANN), **unsaid) as client:
        client.send("certified.amqp", "from ann", options=[QUEUE])
        assert client.receiver("certified.amqp", QUEUE).accept().body == "from ann"
    assert not comes("external"), "somebody without a certificate was let in"
    assert comes("wanted", ANN) and not comes("wanted"), "somebody without a certificate was let in"
    users = broker.instance / "etc" / "cert-users.properties"
    known = users.read_text(encoding="utf-8")
    users.write_text(known.replace("CN=ann", "CN=joe"), encoding="utf-8")
    try:
        assert not comes("external", ANN), "a certificate that names nobody was let in"
        assert not comes("external", ANN, user="a", password="a", allowed_mechs="PLAIN"), "a password counted where certificates do"
    finally:
        users.write_text(known, encoding="utf-8")


def test_replaced(broker):
    """Key stores replaced on disk under load: new connections see the new certificate, and none is dropped."""
    port, etc = broker.door("pkcs12"), broker.instance / "etc"

    def shown():
        return ssl.PEM_cert_to_DER_cert(ssl.get_server_certificate(("127.0.0.1", port)))

    sent, over = collections.Counter(), threading.Event()

    def stomp_sends():
        with Client(port, tls=stomp_tls(None)) as client:
            while not over.is_set():
                client.send("under.load", "x", routing="ANYCAST")
                sent["STOMP"] += 1
            assert not client.inbox.disconnected

    def amqp_sends():
        with Amqp(broker, port=port, ssl_domain=amqp_tls(None)) as client:
            sender = client.sender("under.load", QUEUE)
            while not over.is_set():
                assert sender.send("x").state == Delivery.ACCEPTED
                sent["AMQP"] += 1

    before = shown()
    with ThreadPoolExecutor() as threads:
        senders = {"STOMP": threads.submit(stomp_sends), "AMQP": threads.submit(amqp_sends)}
        try:
            # The broker is shared, so it must show its own certificate again before the next test verifies that.
            for store in ("client.p12", "server.p12") * 2:
                was, count = shown(), dict(sent)
                fresh = etc / "fresh.p12"
                shutil.copy(TLS_SAMPLES / store, fresh)
                fresh.replace(etc / "server.p12")
                until = time.monotonic() + 10
                while shown() == was:
                    assert time.monotonic() < until, "the new key store was not read"
                while any(sent[name] < count.get(name, 0) + 10 for name in senders):
                    dropped = any(sender.done() for sender in senders.values())
                    assert time.monotonic() < until and not dropped, "a connection that was up was dropped"
        finally:
            over.set()
    assert [sender.result() for sender in senders.values()] == [None, None] and shown() == before


def hello():
    """The first flight of a client."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = ssl.create_default_context()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(incoming, outgoing, server_hostname="localhost").do_handshake()
    return outgoing.read()


def test_strangers(broker):
    """20,000 handshakes begun and left, whole, cut off, changed and made up: no memory, and an honest client is served meanwhile."""
    port, flight, chance = broker.door("pkcs12"), hello(), random.Random(9)

    def mangled():
        bytes_ = bytearray(flight)
        for _ in range(chance.randrange(4)):
            bytes_[chance.randrange(len(bytes_))] = chance.randrange(256)
        return bytes(bytes_[:chance.choice([len(bytes_), chance.randrange(1, len(bytes_))])])

    def fill(count, open_max):
        left = collections.deque()
        for number in range(count):
            stranger = socket.create_connection(("127.0.0.1", port), timeout=5)
            stranger.sendall(chance.randbytes(200) if number % 5 == 0 else mangled())
            left.append(stranger)
            if len(left) > open_max:
                left.popleft().close()
        for stranger in left:
            stranger.close()

    with Client(port, tls=stomp_tls(SERVER)) as client:
        client.subscribe("among.strangers", routing="ANYCAST", ack="auto")
        before = broker.memory_kib("RssAnon")
        for number in range(10):
            fill(2_000, 100)
            client.send("among.strangers", str(number), routing="ANYCAST")
            assert client.message().body == str(number).encode()
    # Thousands of handshakes can still be queued, and the broker returns free memory only every five seconds.
    wait_until(lambda: broker.memory_kib("RssAnon") - before < STRANGERS_KIB_MAX, 60, "the return of the strangers' memory", 0.1)


@pytest.mark.needs("mvn", "java")
def test_jms(broker):
    """Artemis's JMS client: server and mutual TLS."""
    trust = f"sslEnabled=true&trustStorePath={TLS_SAMPLES / 'trust-JKS.jks'}&trustStorePassword=store-secret"
    own = f"&keyStoreType=PKCS12&keyStorePath={TLS_SAMPLES / 'client.p12'}&keyStorePassword=store-secret"
    project = Project("artemis-jms-client-2.44.0")
    names = [name for name in project.names() if ":" not in name][:6]
    assert project.run(broker, *names, port=broker.door("jks"), url=trust + "&verifyHost=false&trustAll=true")
    assert project.run(broker, *names, port=broker.door("pkcs12"), url=trust)
    assert project.run(broker, "client-id", port=broker.door("mutual"), url=trust + own)
    assert project.run(broker, "client-id", port=broker.door("mutual"), url=trust + own + "&httpEnabled=true")


@pytest.mark.needs("mvn", "java")
def test_amqp_jms(broker):
    """Qpid's JMS client: server and mutual TLS, and SASL EXTERNAL."""
    trust = f"transport.trustStoreLocation={TLS_SAMPLES / 'trust-JKS.jks'}&transport.trustStorePassword=store-secret"
    own = f"&transport.keyStoreType=PKCS12&transport.keyStoreLocation={TLS_SAMPLES / 'client.p12'}&transport.keyStorePassword=store-secret"

    cases = [
        ("pkcs12", trust, "over.jms", ("a", "a"), "done"),
        ("mutual", trust + own, "certified.jms", ("a", "a"), "done"),
        ("external", trust + own, "certified.jms", (), "done"),
        # Untrusted by the client, and without the certificate that the broker needs or the mechanism does.
        ("pkcs12", "", "over.jms", ("a", "a"), "failed"),
        ("external", trust, "certified.jms", (), "failed"),
        ("wanted", trust, "over.jms", (), "refused"),
    ]
    with Attempts() as attempt:
        for name, told, address, login, expected in cases:
            found = attempt(f"amqps://localhost:{broker.door(name)}?{told}", "echo", address, *login)
            assert found.startswith(expected), f"{name} {login}: expected {expected}, came {found}"


def secured(xml):
    """A change of broker.xml: the shared port and the connectors have TLS."""
    xml = re.sub(r"(<connector [^>]*>tcp://)127.0.0.1(:\d+)", rf"\1localhost\2?sslEnabled=true;trustStorePath={SERVER}", xml)
    return xml.replace("protocols=CORE", f"sslEnabled=true;keyStorePath={TLS_SAMPLES / 'server.p12'};{STORE};protocols=CORE", 1)


@pytest.mark.needs("mvn", "java")
def test_amqp_pair(start_broker):
    """Qpid's JMS client knows one broker of a pair under TLS: the backup sends it on, and the primary names the backup."""
    first, second = free_offset(), free_offset()

    def knowing(only):
        trust = f"transport.trustStoreLocation={TLS_SAMPLES / 'trust-JKS.jks'}&failover.nested.transport.trustStorePassword=store-secret"
        return f"failover:(amqps://localhost:{only.port('core')})?failover.maxReconnectAttempts=12&failover.nested.{trust}"

    def start(kind, offset, peer, *role):
        flags = ["--replicated", *role, "--while-passive", "redirect", "--cluster-user", "pair", "--cluster-password", "pair-secret",
                 "--static-cluster", f"tcp://127.0.0.1:{61616 + peer}"]
        return start_broker(kind, create_flags=flags, offset=offset, configure=secured)

    with Attempts() as attempt, ThreadPoolExecutor() as threads:
        primary, backup = start(Broker, first, second), start(Standby, second, first, "--backup")
        assert (found := attempt(knowing(backup), "echo", "sent.on", "a", "a")) == "done", found
        asking = threads.submit(attempt, knowing(primary), "ask", "changed.over", "a", "a")
        with Amqp(primary) as client:
            client.receiver("changed.over.question", QUEUE).accept()
        primary.kill9()
        wait_until(lambda: Broker.ready in backup.log_text(), what="the backup serves")
        with Amqp(backup) as client:
            client.send("changed.over", "answer", options=[QUEUE])
        assert (found := asking.result()) == "done", found


def test_unusable(broker):
    """A key store that cannot be opened: the broker says which file and why, and does not start."""
    xml = broker.instance / "etc" / "broker.xml"
    text = xml.read_text(encoding="utf-8")
    xml.write_text(text.replace("keyPassword=key-secret", "keyPassword=guess"), encoding="utf-8")
    command = [str(broker.instance / "bin" / "artemis"), "check", "config"]
    try:
        done = subprocess.run(command, capture_output=True, text=True, timeout=20, check=False)
    finally:
        xml.write_text(text, encoding="utf-8")
    said = done.stdout + done.stderr
    assert done.returncode != 0 and "server.jks: the password of the key is wrong" in said, said
    assert "guess" not in said, said
