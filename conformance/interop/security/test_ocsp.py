# SPDX-License-Identifier: Apache-2.0
"""Revocation checks by OCSP, of clients by an acceptor and of brokers by a bridge and by the command line."""

import contextlib
import socket
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from security.responder import Authority, Responder
from support.broker import Broker, wait_until
from support.raw_stomp import login

pytestmark = [pytest.mark.needs("openssl"), pytest.mark.hind_only]

SOFT = "crcOptions=SOFT_FAIL"
# The acceptor's parameters, and which of the clients `good`, `revoked`, `unknown` and `bare` it admits. `bare` names no responder.
RULES = {
    "unchecked": ("", "good revoked unknown bare"),
    "named": ("crcOptions=ONLY_END_ENTITY", "good"),
    "named-soft": (SOFT, "good unknown bare"),
    "issuer": ("ocspResponderURL={url}/authority", "good bare"),
    "delegate": ("ocspResponderURL={url}/delegate", "good bare"),
    "https": ("ocspResponderURL={secure}/authority", "good bare"),
    "forged": (f"ocspResponderURL={{url}}/impostor;{SOFT}", ""),
    "not-delegated": (f"ocspResponderURL={{url}}/good;{SOFT}", ""),
    "dead": ("ocspResponderURL={dead}", ""),
    "dead-soft": (f"ocspResponderURL={{dead}};{SOFT}", "good revoked unknown bare"),
    "dead-with-list": ("ocspResponderURL={dead};crlPath={folder}/list.pem", "good unknown bare"),
    "dead-no-fallback": ("ocspResponderURL={dead};crlPath={folder}/list.pem;crcOptions=NO_FALLBACK", ""),
    "failing": ("ocspResponderURL={url}/failing", ""),
    "huge": ("ocspResponderURL={url}/huge", ""),
}
OTHERS = {
    "silent": f"ocspResponderURL={{url}}/silent;{SOFT};sslHandshakeTimeout=4",
    "counted": "ocspResponderURL={url}/authority/counted",
}
CROWD = [f"client-{number}" for number in range(20)]


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("authority"))


@pytest.fixture(scope="module")
def responder(authority):
    with Responder(authority) as responder:
        for name in ["good", "revoked", "unknown"]:
            authority.issue(name, f"authorityInfoAccess=OCSP;URI:{responder.url}/authority/named")
        for name in ["bare", *CROWD]:
            authority.issue(name)
        authority.ca("-revoke", "revoked.pem")
        authority.ca("-gencrl", "-out", "list.pem")
        authority.forget("unknown")
        yield responder


def bound(stack):
    """A port that refuses connections, and that only a listener with SO_REUSEADDR can take."""
    unused = stack.enter_context(socket.socket())
    unused.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    unused.bind(("127.0.0.1", 0))
    return unused.getsockname()[1]


@pytest.fixture(scope="module")
def broker(share_broker, authority, responder):
    """`broker.ports` has its TLS acceptors. Those named `as-NAME` present that certificate, and ask for none."""
    with contextlib.ExitStack() as stack:
        secure = stack.enter_context(Responder(authority, "good"))
        values = {"url": responder.url, "secure": secure.url, "dead": f"http://127.0.0.1:{bound(stack)}", "folder": authority.folder}
        keys = "keyStorePath={folder}/%s.p12;keyStorePassword=secret"
        checking = {name: rule for name, (rule, _) in RULES.items()} | OTHERS
        all_ = {name: f"{keys % 'good'};needClientAuth=true;trustStorePath={{folder}}/authority.pem;{it}" for name, it in checking.items()}
        all_ |= {f"as-{name}": keys % name for name in ["good", "revoked"]}
        ports = {name: bound(stack) for name in all_}
        acceptors = "".join(f'<acceptor name="{name}">tcp://127.0.0.1:{ports[name]}?sslEnabled=true;{it.format(**values)}</acceptor>'
                            for name, it in all_.items())
        broker = share_broker(Broker, configure=lambda xml: xml.replace("<acceptors>", f"<acceptors>{acceptors}", 1))
        broker.ports = ports
        yield broker


def context(authority, name):
    made = ssl.create_default_context(cafile=authority.folder / "authority.pem")
    made.verify_flags &= ~ssl.VERIFY_X509_STRICT
    made.load_cert_chain(authority.folder / f"{name}.pem", authority.folder / f"{name}.key")
    return made


def is_admitted(authority, port, name):
    with contextlib.suppress(ConnectionError, ssl.SSLError), socket.create_connection(("127.0.0.1", port), timeout=60) as tcp, \
            context(authority, name).wrap_socket(tcp, server_hostname="127.0.0.1") as client:
        client.sendall(login())
        return client.recv(100).startswith(b"CONNECTED")
    return False


def test_a_refusal_and_a_soft_failure_are_logged_with_the_certificate_and_the_cause(broker, authority, responder):
    """It runs first, because the broker logs only ten such lines a minute."""
    assert not is_admitted(authority, broker.ports["issuer"], "revoked")
    assert is_admitted(authority, broker.ports["named-soft"], "unknown")
    for line in [f"OCSP responder {responder.url}/authority: the certificate [CN=revoked] is revoked",
                 f"AMQ212081: Soft failure checking the certificate [CN=unknown]: OCSP responder {responder.url}/authority/named"]:
        wait_until(lambda line=line: line in broker.log_text(), what=line)


@pytest.mark.parametrize("rule", RULES)
def test_an_acceptor_admits_the_clients_that_its_rules_allow(broker, authority, rule):
    admitted = [name for name in ["good", "revoked", "unknown", "bare"] if is_admitted(authority, broker.ports[rule], name)]
    assert " ".join(admitted) == RULES[rule][1]


def test_clients_with_one_certificate_share_one_request(broker, authority, responder):
    with ThreadPoolExecutor(8) as pool:
        assert all(pool.map(lambda _: is_admitted(authority, broker.ports["counted"], "good"), range(16)))
    assert responder.requests["/authority/counted"] == 1


def test_a_silent_responder_holds_up_only_its_own_clients(broker, authority, responder):
    with ThreadPoolExecutor(len(CROWD)) as pool:
        waiting = [pool.submit(is_admitted, authority, broker.ports["silent"], name) for name in CROWD]
        wait_until(lambda: responder.requests["/silent"] >= 16, 60, "16 requests")
        assert is_admitted(authority, broker.ports["issuer"], CROWD[0])
        assert not all(it.done() for it in waiting)
        assert all(it.result() for it in waiting)


def test_a_command_and_a_bridge_do_not_connect_to_a_revoked_broker(broker, start_broker, authority, responder):
    def url(name):
        trust = f"trustStorePath={authority.folder}/authority.pem;ocspResponderURL={responder.url}/delegate"
        return f"tcp://127.0.0.1:{broker.ports[f'as-{name}']}?sslEnabled=true;{trust}"

    def run(*words):
        return subprocess.run([broker.program, *words], capture_output=True, text=True, timeout=60, check=False)

    send = ["producer", "--destination", "queue://bridged", "--message-count", "1", "--url"]
    for protocol in ["--protocol=CORE", "--protocol=AMQP"]:
        refused = run(*send, url("revoked"), protocol)
        assert refused.returncode != 0 and "the certificate [CN=revoked] is revoked" in refused.stderr, refused
        assert run(*send, url("good"), protocol).returncode == 0

    names = ["good", "revoked"]
    connectors = "".join(f'<connector name="{it}">{url(it)}</connector>' for it in names)
    bridges = "".join(f'<bridge name="{it}"><queue-name>DLQ</queue-name><forwarding-address>bridged</forwarding-address>'
                      f"<static-connectors><connector-ref>{it}</connector-ref></static-connectors></bridge>" for it in names)
    added = f"<connectors>{connectors}</connectors><bridges>{bridges}</bridges><acceptors>"
    source = start_broker(configure=lambda xml: xml.replace("<acceptors>", added, 1))
    for line in ["the certificate [CN=revoked] is revoked", "AMQ221027"]:
        wait_until(lambda line=line: line in source.log_text(), 60, line)
    assert source.log_text().count("AMQ221027") == 1
