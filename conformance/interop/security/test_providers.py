# SPDX-License-Identifier: Apache-2.0
"""The ways to a login provider: proxies and closed connections."""

import select
import socket
import ssl
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import ThreadingHTTPServer

import pytest

from security.logins import admits
from security.test_http_logins import ALLOW, ANSWERS, Handler, Service
from support import qpid_proton
from support.broker import BrokerFailure, wait_until
from support.oidc import Provider, WithLogins, module
from support.paho import Mqtt, Refused
from support.raw_amqp import RawAmqp, plain
from support.servers import Server, free_port

pytestmark = [pytest.mark.needs("node"), pytest.mark.hind_only]


@contextmanager
def serving(server):
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


class Tunnel(Handler):
    def do_CONNECT(self):
        self.server.targets.append(self.path)
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        with socket.create_connection(("127.0.0.1", int(self.path.rpartition(":")[2]))) as far:
            other = {far: self.connection, self.connection: far}
            while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
                other[ready].sendall(data)
        self.close_connection = True


def test_keys_are_fetched_through_the_proxy_of_the_profile_and_a_failure_names_it(start_broker):
    with Provider(tls=True) as provider, serving(ThreadingHTTPServer(("127.0.0.1", 0), Tunnel)) as proxy:
        proxy.targets = []
        profile = f'JAVA_ARGS="-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort={proxy.server_port} -Dhttp.nonProxyHosts="\n'
        broker = start_broker(WithLogins, logins=provider.module(), files={"artemis.profile": profile.encode()})
        assert admits(broker.port("stomp"), None, provider.token())
        assert set(proxy.targets) == {provider.url.removeprefix("https://")}
    broker.stop()
    broker.start()
    wait_until(lambda: f"through the proxy 127.0.0.1:{proxy.server_port}" in broker.log_text())


HOST = "login.corp.localhost"


class WithHost(WithLogins):
    """Resolves `HOST` to loopback, which the name `localhost` would exempt from every proxy."""

    def on_host(self, words):
        return with_host(self.home, words)


def with_host(folder, words):
    (folder / "hosts").write_text(f"127.0.0.1 localhost {HOST}\n")
    return ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(folder / "hosts"), *words]


@pytest.fixture
def named_service(tmp_path):
    """A login service at `https://HOST`. `peers` has the addresses from which it was reached."""
    certificate, key = tmp_path / "service.pem", tmp_path / "key.pem"
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", f"/CN={HOST}", "-keyout", key, "-out", certificate], check=True)
    context, service = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), Service()
    context.load_cert_chain(certificate, key)
    service.socket, service.peers = context.wrap_socket(service.socket, server_side=True), set()
    service.verify_request = lambda _, peer: service.peers.add(peer[0]) or True
    service.logins = module("hind.HttpLoginModule", "required", url=f"https://{HOST}:{service.server_port}/", caCertificate=certificate)
    with serving(service):
        yield service


def exporting(variables):
    return {"artemis.profile": f"unset HTTPS_PROXY https_proxy NO_PROXY no_proxy\nexport {variables}\n".encode()}


@pytest.mark.needs("openssl", "microsocks")
@pytest.mark.namespaces("mount")
@pytest.mark.parametrize(("variables", "way"), [
    ("JAVA_ARGS='-Dhttps.proxyHost=127.0.0.1 -Dhttps.proxyPort={http} -Dhttp.nonProxyHosts=*corp*'", "direct"),
    ("JAVA_ARGS='-DproxyHost=127.0.0.1 -DproxyPort={http} -Dhttp.nonProxyHosts=*other*'", "http"),
    ("HTTPS_PROXY=127.0.0.1:{http} NO_PROXY=corp.localhost:{service}", "direct"),
    ("HTTPS_PROXY=127.0.0.1:{http} NO_PROXY=corp.localhost:1", "http"),
    ("HTTPS_PROXY=socks5://127.0.0.1:{socks} NO_PROXY='*'", "direct"),
    ("HTTPS_PROXY=ftp://127.0.0.1:{http} NO_PROXY=.corp.localhost", "direct"),
    ("HTTPS_PROXY=socks5://ann:p%40ss@127.0.0.1:{socks}", "socks"),
    ("https_proxy=socks5h://ann:p%40ss@127.0.0.1:{socks}", "socks"),
    ("HTTPS_PROXY=socks5://ann:mistyped@127.0.0.1:{socks}", None),
])
def test_a_login_takes_the_way_that_the_proxy_settings_name(start_broker, named_service, tmp_path, variables, way):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    port = free_port()
    socks = with_host(tmp_path, ["microsocks", "-i", "127.0.0.1", "-p", port, "-u", "ann", "-P", "p@ss", "-b", "127.0.0.2"])
    with Server(tmp_path / "socks.log", socks), serving(ThreadingHTTPServer(("127.0.0.1", 0), Tunnel)) as proxy:
        proxy.targets = []
        wait_until(listens, what="the SOCKS proxy")
        files = exporting(variables.format(http=proxy.server_port, socks=port, service=named_service.server_port))
        broker = start_broker(WithHost, logins=named_service.logins, files=files)
        assert admits(broker.port("stomp"), "ann", "right") == (way is not None)
        assert named_service.peers == {"socks": {"127.0.0.2"}, None: set()}.get(way, {"127.0.0.1"})
        assert bool(proxy.targets) == (way == "http")
        if way is None:
            wait_until(lambda: f"through the proxy 127.0.0.1:{port}" in broker.log_text())
            assert "mistyped" not in broker.log_text()
        broker.stop()


def test_a_malformed_proxy_that_a_module_needs_prevents_the_start(hind, tmp_path):
    logins = module("hind.HttpLoginModule", "required", url=f"https://{HOST}/")
    broker = WithLogins(hind, logins, files=exporting("HTTPS_PROXY=ftp://ann:hidden@127.0.0.1"), home=tmp_path)
    broker.create()
    with pytest.raises(BrokerFailure):
        broker.start()
    assert "HTTPS_PROXY is not" in broker.log_text() and "hidden" not in broker.log_text()


def test_a_check_is_repeated_once_when_the_service_closes_an_idle_connection(start_broker):
    class OneRequest(Handler):
        is_used = False

        def reply(self, status, content):
            self.close_connection, self.is_used = self.is_used, True
            if not self.close_connection:
                super().reply(status, content)

    with serving(Service()) as service:
        service.RequestHandlerClass = OneRequest
        broker = start_broker(WithLogins, logins=service.module())
        assert all(admits(broker.port("stomp"), f"user{number}", "right") for number in range(3))
        assert [it["user"] for it in service.requests] == ["user0", "user1", "user1", "user2", "user2"]


def test_an_outage_has_each_protocols_temporary_code_and_is_no_guessing(start_broker, monkeypatch):
    def mqtt_code(version, password):
        with pytest.raises(Refused) as refusal:
            Mqtt(broker.port("mqtt"), "c", version, password=password)
        return refusal.value.reason

    with serving(Service()) as service:
        broker = start_broker(WithLogins, logins=service.module())
        # paho gives the codes of MQTT 5 for both versions.
        assert [mqtt_code(version, it) for version in ("3.1.1", "5") for it in ("broken", "wrong")] == [0x88, 0x86] * 2
        for password, outcome in [("broken", 4), ("wrong", 1)]:
            with RawAmqp(broker.port("amqp")) as client:
                client.begin_sasl()
                client.send(plain("a", password))
                assert client.frame().fields[0] == outcome
        reply = broker.http("/console/jolokia/version", login=("a", "broken"))
        assert (reply.status, reply.headers["Retry-After"]) == (503, "5")
        with ThreadPoolExecutor(40) as threads:
            assert not any(threads.map(lambda number: admits(broker.port("stomp"), f"user{number}", "broken"), range(120)))
        monkeypatch.setitem(ANSWERS, "broken", (200, ALLOW))
        assert qpid_proton.is_let_in(broker, user="user0", password="broken")
    assert "HIND2130" not in broker.log_text()
