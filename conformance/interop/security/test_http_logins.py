# SPDX-License-Identifier: Apache-2.0
"""hind.HttpLoginModule against a login service on loopback."""

import contextlib
import json
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from security.certificates import ANN, AUTHORITY, SERVER, STORE
from security.logins import admits, identity, timed
from support.broker import PASSWORD, USER, wait_until
from support.oidc import WithLogins, module, properties_module
from support.paths import TLS_SAMPLES
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only

MUTUAL = f";sslEnabled=true;keyStorePath={TLS_SAMPLES / 'server.p12'};{STORE};needClientAuth=true;trustStorePath={AUTHORITY}"
ALLOW = {"allow": True, "roles": ["amq"]}
# The answer to each password.
ANSWERS = {
    "right": (200, ALLOW),
    "renamed": (200, ALLOW | {"user": "other"}),
    "once": (200, ALLOW | {"expiresIn": 0}),
    "wrong": (200, {"allow": False}),
    "forbidden": (403, ALLOW),
    "broken": (500, ALLOW),
    "moved": (302, ALLOW),
    "huge": (200, ALLOW | {"padding": "x" * (1 << 20)}),
    "page": (200, "<html>"),
    None: (200, ALLOW),
}


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        request = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.server.requests.append(request | {"path": self.path, "authorization": self.headers["Authorization"]})
        self.server.awake.wait()
        self.reply(*ANSWERS[request["password"]])

    def do_GET(self):
        """Where a redirect leads."""
        self.reply(200, ALLOW)

    def reply(self, status, content):
        body = json.dumps(content).encode()
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            self.send_header("Location", "/elsewhere")
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass


class Service(ThreadingHTTPServer):
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests, self.awake = [], threading.Event()
        self.awake.set()

    def module(self, **options):
        return module("hind.HttpLoginModule", "sufficient", url=f"http://localhost:{self.server_port}/login?key=of-url", **options)

    @contextlib.contextmanager
    def asleep(self):
        self.awake.clear()
        try:
            yield
        finally:
            self.awake.set()


@pytest.fixture(scope="module")
def service():
    with Service() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture(scope="module")
def broker(share_broker, service):
    guest = module("GuestLoginModule", "sufficient")
    domains = {
        "certificates": service.module(),
        "patient": properties_module() + service.module(httpTimeout=60_000),
        "impatient": service.module(httpTimeout=2_000) + properties_module() + guest,
    }
    logins = service.module(authorization="Bearer of-broker") + guest
    return share_broker(WithLogins, logins=logins, domains=domains, parameters={"certificates": MUTUAL})


def test_the_service_decides_the_user_and_the_roles(broker, service):
    port = broker.port("stomp")
    assert identity(broker, port, 'an"n', "right") == 'an"n(amq)'
    assert service.requests[-1] == {"domain": "activemq", "user": 'an"n', "password": "right", "certificate": None,
                                    "path": "/login?key=of-url", "authorization": "Bearer of-broker"}
    assert identity(broker, port, "ann", "renamed") == "other(amq)"
    assert broker.http("/console/jolokia/version", login=("ann", "right")).status == 200


def test_a_certificate_is_passed_on(broker, service):
    tls = ssl.create_default_context(cafile=SERVER)
    tls.load_cert_chain(ANN["cert"], ANN["key"])
    found = identity(broker, broker.door("certificates"), None, None, tls)
    certificate = service.requests[-1]["certificate"]
    assert "CN=ann" in certificate["subject"] and found == f"{certificate['subject']}(amq)"
    assert ssl.PEM_cert_to_DER_cert(certificate["pem"]) == ssl.PEM_cert_to_DER_cert(ANN["cert"].read_text())


def test_an_admission_is_cached_unless_it_has_expired(broker, service):
    for password, requests in (("right", 1), ("once", 2)):
        before = len(service.requests)
        assert admits(broker.port("stomp"), "cached", password) and admits(broker.port("stomp"), "cached", password)
        assert len(service.requests) - before == requests


def test_any_other_answer_refuses_and_makes_no_guest(broker, service):
    for password in ("wrong", "forbidden", "broken", "moved", "huge", "page"):
        assert not admits(broker.port("stomp"), f"user-{password}", password), password
    before = len(service.requests)
    assert identity(broker, broker.port("stomp"), None, None) == "guest(guests)" and len(service.requests) == before
    lines = [it for it in broker.log_text().splitlines() if "HIND2122" in it]
    assert len(lines) == 1 and "HTTP 500" in lines[0]
    assert "of-url" not in broker.log_text() and "of-broker" not in broker.log_text()


def test_logins_that_wait_for_the_service_hold_up_no_other(broker, service):
    port, before = broker.door("patient"), len(service.requests)
    with ThreadPoolExecutor(24) as threads:
        with service.asleep():
            waiting = [threads.submit(admits, port, f"user-{it}", "right") for it in range(24)]
            wait_until(lambda: len(service.requests) - before >= 16)
            assert admits(port, USER, PASSWORD)
            assert len(service.requests) - before == 16 and not any(it.done() for it in waiting)
        assert all(it.result() for it in waiting)


def test_a_silent_service_is_asked_by_one_login_at_a_time_until_it_answers(broker, service):
    port = broker.door("impatient")
    with ThreadPoolExecutor(1) as threads, service.asleep():
        admitted, seconds = timed(lambda: admits(port, "first", "right"))
        assert not admitted and 1.8 < seconds < 10
        before = len(service.requests)
        probe = threads.submit(admits, port, "probe", "right")
        wait_until(lambda: len(service.requests) > before)
        assert admits(port, USER, PASSWORD)
        assert len(service.requests) == before + 1 and not probe.result()
    assert admits(port, "later", "right")


def test_an_uncached_login_is_checked_again_and_keeps_its_rights(broker, service):
    with Client(broker.port("stomp"), login="lasting", passcode="once") as client:
        wait_until(lambda: sum(it["user"] == "lasting" for it in service.requests) > 1, 60, "a second request")
        client.send("lasting", "still allowed")
    assert 'user "lasting" has ended' not in broker.log_text()
