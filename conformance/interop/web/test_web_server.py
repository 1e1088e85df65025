# SPDX-License-Identifier: Apache-2.0
"""The web server of a real process: bindings, logins, sessions, cross-site requests, limits, TLS and its management."""

import gzip
import re
import shutil
import socket
import ssl
import subprocess
import time
from contextlib import ExitStack

import pytest

from support.broker import ACTIVE, PASSWORD, USER, WEB_PORT, WEB_STARTED, Broker, free_offset, wait_until
from support.browser import Browser
from support.paths import TLS_SAMPLES
from support.stomp_py import Client, over_stomp

VERSION = "/console/jolokia/version"
BROWSER = "Mozilla/5.0 (X11; Linux x86_64)"
CERTIFICATE_REALM = """
certificates {
   org.apache.activemq.artemis.spi.core.security.jaas.TextFileCertificateLoginModule required
       org.apache.activemq.jaas.textfiledn.user="cert-users.properties"
       org.apache.activemq.jaas.textfiledn.role="cert-roles.properties";
};
"""


class Edited(Broker):
    """An instance whose `prepare` changes its files before the first start."""

    def __init__(self, program, prepare, **options):
        super().__init__(program, ["--no-autotune", "--name", "web"], **options)
        self.prepare = prepare

    def create(self):
        super().create()
        self.prepare(self)

    def edit(self, name, old, new):
        path = self.instance / "etc" / name
        text = path.read_text(encoding="utf-8")
        assert old in text
        path.write_text(text.replace(old, new), encoding="utf-8")

    def append(self, name, text):
        with (self.instance / "etc" / name).open("a", encoding="utf-8") as file:
            file.write(text)

    def command(self, *words):
        return subprocess.run([self.instance / "bin" / "artemis", *words], check=True, capture_output=True, text=True, timeout=30).stdout

    def read_log(self, name):
        path = self.instance / "log" / name
        return path.read_text(encoding="utf-8") if path.exists() else ""


@pytest.fixture(scope="module")
def web(share_broker):
    """A broker that admits guests on its acceptors, with an audit log and a request log."""
    def prepare(broker):
        broker.append("artemis-users.properties", "\nann = one\nbob = two\n")
        broker.edit("artemis-roles.properties", f"amq = {USER}", f"other = bob\namq = {USER},ann")
        broker.edit("log4j2.properties", "audit_resource.level = OFF", "audit_resource.level = INFO")
        broker.append("artemis.profile", 'JAVA_ARGS="$JAVA_ARGS -Dhawtio.http.strictTransportSecurity=max-age=60"\n')
        log = '<request-log filename="${artemis.instance}/log/requests.log" extended="true" ignorePaths="/unlogged/*"/>'
        broker.edit("bootstrap.xml", "</web>", f"{log}</web>")

    broker = share_broker(Edited, prepare=prepare)
    broker.wait_for_web()
    return broker


def connect(broker, sent=b""):
    client = socket.create_connection((broker.host, broker.web_port), timeout=20)
    client.sendall(sent)
    return client


def status_of(client):
    with client, client.makefile("rb") as stream:
        return int(stream.readline().split()[1])


def test_the_addresses_are_logged_after_the_acceptors_are_open(web):
    url = f"http://localhost:{web.web_port}"
    wait_until(lambda: f"AMQ241004: Artemis Console available at {url}/console\n" in web.log_text())
    log = web.log_text()
    assert f"AMQ241002: Artemis Jolokia REST API available at {url}/console/jolokia\n" in log
    assert log.rindex("AMQ221020") < log.index(f"AMQ241001: HTTP Server started at {url}\n")


def test_the_root_leads_to_the_login_and_every_response_has_the_security_headers(web):
    for path, status, location in [("/", 302, "/console"), ("/console", 301, "/console/"), ("/nothing", 404, None), (VERSION, 403, None),
                                   ("/console/", 302, "/console/login?next=%2Fconsole%2F"), ("/console/login", 200, None),
                                   ("/console/index.html", 200, None)]:
        reply = web.http(path, login=None)
        assert (reply.status, reply.headers["Location"]) == (status, location)
        assert "default-src 'none'" in reply.headers["Content-Security-Policy"]
        assert (reply.headers["X-Content-Type-Options"], reply.headers["Strict-Transport-Security"]) == ("nosniff", "max-age=60")


@pytest.mark.parametrize("login", [(USER, "wrong"), ("stranger", "x"), ("", ""), ("bob", "two")])
def test_a_wrong_password_or_a_missing_role_is_refused_late_and_audited(web, login):
    began = time.monotonic()
    reply = web.http(VERSION, login=login)
    assert time.monotonic() - began >= 0.3
    assert (reply.status, reply.headers["Hawtio-Forbidden-Reason"], reply.body) == (403, "NONE", b"")
    wait_until(lambda: f"AMQ601716: User {login[0]}@127.0.0.1:" in web.read_log("audit.log"))
    browser = Browser(web)
    assert browser.log_in(*login).status == 403
    assert not browser.is_logged_in()


def test_a_session_lasts_until_the_logout_and_does_not_open_jolokia(web):
    browser = Browser(web)
    reply = browser.log_in(next="/console/queues?page=2")
    assert (reply.status, reply.headers["Location"]) == (303, "/console/queues?page=2")
    assert {"HttpOnly", "SameSite=Lax", "Path=/console"} <= set(reply.headers["Set-Cookie"].split("; "))
    assert browser.is_logged_in()
    assert browser.request(VERSION).status == 403
    earlier = dict(browser.cookies)
    assert browser.request("/console/logout", {"csrf": browser.token("/console/")}).status == 303
    browser.cookies = earlier
    assert not browser.is_logged_in()


@pytest.mark.parametrize("target", ["//other.invalid/", "https://other.invalid/console/", "/console//other.invalid", "/console/\\x", "/metrics"])
def test_the_login_leads_only_to_the_console(web, target):
    assert Browser(web).log_in(next=target).headers["Location"] == "/console/"


def test_a_session_ends_with_its_own_password_only(web):
    ann, admin = Browser(web), Browser(web)
    ann.log_in("ann", "one")
    admin.log_in()
    assert ann.is_logged_in()
    web.command("user", "reset", "--user-command-user", "ann", "--user-command-password", "new", "--role", "amq")
    assert (ann.is_logged_in(), admin.is_logged_in()) == (False, True)


def test_a_form_needs_the_token_of_its_session_and_its_own_origin(web):
    browser, other = Browser(web), Browser(web)
    assert browser.request("/console/login", {"user": USER, "password": PASSWORD, "csrf": ""}).status == 403
    browser.log_in()
    other.log_in()
    for form, site in [({}, None), ({"csrf": other.token("/console/")}, None), ({"csrf": browser.token("/console/")}, "same-site")]:
        assert browser.request("/console/logout", form, **{"Sec-Fetch-Site": site}).status == 403
    assert browser.request("/console/logout").status == 405
    assert browser.is_logged_in()


@pytest.mark.parametrize("origin", ["http://other.invalid", "http://localhost:1", "null"])
def test_a_form_with_a_valid_token_and_a_foreign_origin_is_refused(web, origin):
    browser, own = Browser(web), f"http://{web.host}:{web.web_port}"
    login = {"user": USER, "password": PASSWORD, "csrf": browser.token("/console/login")}
    assert [browser.request("/console/login", login, Origin=it).status for it in (origin, own)] == [403, 303]
    logout = {"csrf": browser.token("/console/")}
    assert [browser.request("/console/logout", logout, Origin=it).status for it in (origin, own)] == [403, 303]


def test_bookmarks_of_the_console_of_artemis_lead_to_the_overview(web):
    browser = Browser(web)
    browser.log_in()
    assert "<title>Overview" in browser.request("/console/index.html").text
    for path in ("/console/auth/login", "/console/artemis/artemisQueues?nid=root"):
        assert browser.request(path).headers["Location"] == "/console/"


@pytest.mark.parametrize(("headers", "status"), [
    ({}, 200),
    ({"Sec-Fetch-Site": "none", "User-Agent": BROWSER}, 200),
    ({"Sec-Fetch-Site": "cross-site", "Origin": None}, 403),
    ({"Sec-Fetch-Site": "cross-site", "Origin": "http://other.invalid"}, 403),
    ({"User-Agent": BROWSER, "Origin": "http://other.invalid"}, 403),
    ({"User-Agent": BROWSER, "Origin": None, "Referer": "http://other.invalid/page"}, 403),
])
def test_jolokia_refuses_credentials_that_a_browser_adds_for_another_site(web, headers, status):
    assert web.http(VERSION, headers=headers).status == status


def test_a_large_response_is_compressed_if_the_client_accepts_that(web):
    plain, packed = (web.http("/metrics", headers={"Accept-Encoding": accepted}) for accepted in ("identity", "gzip"))
    assert (plain.headers["Content-Encoding"], packed.headers["Content-Encoding"]) == (None, "gzip")
    assert b"artemis_message_count" in gzip.decompress(packed.body)


@pytest.mark.parametrize(("sent", "status"), [
    (b"\x00\x01garbage\r\n\r\n", 400),
    (b"GET / HTTP/1.1\r\nX: " + b"x" * 9000 + b"\r\n\r\n", 431),
    (b"POST / HTTP/1.1\r\nContent-Length: 9000000\r\n\r\n", 413),
    (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n900000\r\n" + b"x" * 0x900000, 413),
    (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", 400),
    (b"DELETE /livez HTTP/1.1\r\n\r\n", 405),
], ids=["garbage", "headers", "length", "chunks", "chunk size", "method"])
def test_a_malformed_or_oversized_request_is_refused(web, sent, status):
    assert status_of(connect(web, sent)) == status


def test_a_client_that_stalls_in_the_headers_or_the_body_gets_408(web):
    clients = [connect(web, b"GET / HTTP/1.1\r\nHo"), connect(web, b"POST / HTTP/1.1\r\nContent-Length: 9\r\n\r\nabc")]
    assert [status_of(client) for client in clients] == [408, 408]


def test_idle_connections_do_not_lock_out_a_health_check(web):
    with ExitStack() as stack:
        idle = [stack.enter_context(connect(web)) for _ in range(270)]
        assert web.http("/livez").status == 200
        assert idle[0].recv(1) == b""
    wait_until(lambda: "HIND2202" in web.log_text())


def test_the_request_log_quotes_what_the_client_has_sent(web):
    web.http("/unlogged/page")
    web.http("/logged?a=b", headers={"User-Agent": 'say "hi"'})
    wait_until(lambda: '"GET /logged?a=b HTTP/1.1" 404 10 "-" "say \\"hi\\""\n' in web.read_log("requests.log"))
    assert "unlogged" not in web.read_log("requests.log")


def test_management_stops_starts_and_restarts_the_server(broker):
    def call(operation):
        name = broker.http("/console/jolokia/search/org.apache.activemq.artemis:broker=*").json()["value"][0]
        return broker.http("/console/jolokia", {"type": "exec", "mbean": name, "operation": operation}).json()["status"]

    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", ack="auto")

        def ask(operation):
            return over_stomp(client, "broker", _AMQ_OperationName=operation, parameters=[])

        assert call("restartEmbeddedWebServer()") == 200
        assert ask("isEmbeddedWebServerStarted") == (True, True)
        assert call("stopEmbeddedWebServer()") == 200
        assert ask("isEmbeddedWebServerStarted") == (True, False)
        with socket.create_server(("127.0.0.1", broker.web_port)):
            succeeded, error = ask("startEmbeddedWebServer")
            assert not succeeded and "Address already in use" in error
        assert ask("startEmbeddedWebServer") == (True, None)
        assert ask("isEmbeddedWebServerStarted") == (True, True)
    assert broker.http("/livez").status == 200


def test_a_fault_in_the_web_element_is_a_warning(start_broker):
    bindings = '<binding uri="ftp://localhost:1"/><binding uri="https://localhost:0" keyStorePath="absent.p12"/></web>'
    broker = start_broker(Edited, prepare=lambda it: it.edit("bootstrap.xml", "</web>", bindings))
    assert broker.http("/livez").status == 200
    assert re.search("ERROR.*HIND2201.*absent.p12", broker.log_text())
    report = broker.command("check", "config", broker.instance)
    assert "expected http://HOST:PORT" in report and "absent.p12: there is no such file" in report


def test_a_busy_port_is_an_error_and_is_taken_when_it_is_free(start_broker):
    offset = free_offset()
    with socket.create_server(("127.0.0.1", WEB_PORT + offset)):
        broker = start_broker(offset=offset)
        wait_until(lambda: re.search(rf"ERROR.*HIND2201.*:{broker.web_port}: Address already in use", broker.log_text()))
        assert ACTIVE in broker.log_text()
        assert WEB_STARTED not in broker.log_text()
    assert broker.http("/livez").status == 200


def test_a_client_certificate_logs_in_under_tls_with_a_masked_store_password(start_broker):
    def prepare(broker):
        for name in ("server.p12", "authority.pem"):
            shutil.copy(TLS_SAMPLES / name, broker.instance / "etc")
        masked = broker.command("mask", "store-secret").split("result:")[1].strip()
        stores = f'keyStorePath="server.p12" keyStorePassword="ENC({masked})" clientAuth="true" trustStorePath="authority.pem"'
        broker.edit("bootstrap.xml", 'uri="http:', f'{stores} uri="https:')
        broker.append("login.config", CERTIFICATE_REALM)
        broker.append("cert-users.properties", "ann=CN=ann, OU=Clients, O=Hind, C=CH\n")
        broker.append("cert-roles.properties", "certified=ann\n")
        broker.edit("management.xml", '"amq"', '"certified"')
        # The spelling of Artemis's older profiles.
        broker.edit("artemis.profile", "HAWTIO_ROLES=", "HAWTIO_ROLE=certified\n#")
        broker.append("artemis.profile", 'JAVA_ARGS="$JAVA_ARGS -Dhawtio.realm=certificates"\n')

    broker = start_broker(Edited, prepare=prepare)
    tls = ssl.create_default_context(cafile=TLS_SAMPLES / "server-certificate.pem")
    with pytest.raises((ssl.SSLError, ConnectionError)):
        broker.http("/livez", tls=tls)
    tls.load_cert_chain(TLS_SAMPLES / "client.pem", TLS_SAMPLES / "client-key.pem")
    assert broker.http(VERSION, login=None, tls=tls).json()["status"] == 200
    browser = Browser(broker, tls)
    assert "; Secure" in browser.request("/console/login").headers["Set-Cookie"]
    assert browser.is_logged_in()


def test_the_console_needs_a_login_even_without_the_security_of_the_broker(start_broker):
    broker = start_broker(Edited, prepare=lambda it: it.edit("broker.xml", "<acceptors>", "<security-enabled>false</security-enabled><acceptors>"))
    assert (broker.http(VERSION, login=(USER, "wrong")).status, broker.http(VERSION).status) == (403, 200)
