# SPDX-License-Identifier: Apache-2.0
"""Core over HTTP: Artemis's client with `httpEnabled=true`, and requests that it never sends.

`--set client=LABEL` selects another client, and `--set only=NAME,NAME` other scenarios.
"""

import re
import socket
import subprocess
from contextlib import ExitStack

import pytest

from protocols.jms.cutter import Cutter
from protocols.jms.stories import resources
from support.broker import acceptor_parameters, changes
from support.jms import Project
from support.paths import TLS_SAMPLES
from support.replicated_pair import REDIRECT, ReplicatedPair

pytestmark = pytest.mark.needs("mvn", "java")

HTTP = "httpEnabled=true"
SCENARIOS = "http-bodies:run,http-waiting:run,http-flood:run,transacted,request-reply"
POLLING = {"httpResponseTime": 300, "httpServerScanPeriod": 100}
HANDSHAKE = b"POST / HTTP/1.1\r\nContent-Length: 7\r\n\r\nARTEMIS"


@pytest.fixture(scope="module")
def project(setting):
    return Project(setting("client", "artemis-jms-client-2.44.0"))


@pytest.fixture(scope="module")
def configure(project):
    return resources(project.names())


@pytest.fixture(scope="module")
def broker(share_broker, configure):
    return share_broker(configure=changes(configure, acceptor_parameters("artemis", **POLLING)))


def test_scenarios(project, broker, setting):
    assert project.run(broker, *setting("only", SCENARIOS).split(","), url=HTTP)


@pytest.mark.hind_only
def test_a_client_that_never_polls_is_served(project, broker):
    """As those from 2.50 to 2.55. Its next ping would come too late."""
    assert project.run(broker, "http-waiting:run", "http-bodies:run", url=f"{HTTP}&httpClientIdleScanPeriod=-1")


def test_the_tunnel_runs_inside_tls(project, start_broker, configure):
    keys = acceptor_parameters("artemis", sslEnabled="true", keyStorePath=TLS_SAMPLES / "server.p12", keyStorePassword="store-secret")
    broker = start_broker(configure=changes(configure, keys))
    assert project.run(broker, "http-bodies:run", url=f"{HTTP}&sslEnabled=true&trustAll=true&verifyHost=false")


def test_a_session_reattaches_through_a_new_tunnel(project, start_broker, configure):
    broker = start_broker(configure=changes(configure, acceptor_parameters("artemis", coreReattachWithoutLogin="true", **POLLING)))
    with Cutter(broker.port("core"), 1) as cutter:
        assert project.run(broker, "cuts:load", port=cutter.port, url=f"{HTTP}&httpClientIdleTime=5&httpClientIdleScanPeriod=5",
                           properties=["hind.cuts.seconds=5"])
    assert cutter.cuts > 0


@pytest.mark.hind_only
def test_a_client_that_a_passive_broker_relays_fails_over(project, hind, configure):
    def announce_http(xml):
        return re.sub(r'(<connector name="artemis">[^<]*)', rf"\1?{HTTP}", xml)

    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, changes(configure, announce_http), REDIRECT)
        assert project.run(pair.backup, "http-bodies:run", "http-failover:run", url=HTTP,
                           properties=[f"hind.active.pid={pair.primary.process.pid}"])
        assert "relays the Core client" in pair.backup.log_text()
        assert "httpEnabled of connector artemis is passed on to clients" in pair.backup.log_text()


def statuses(broker, request):
    """The status of each response, until the broker closes the connection."""
    with socket.create_connection(("127.0.0.1", broker.port("core")), timeout=60) as client:
        client.sendall(request)
        return [int(it) for it in re.findall(rb"HTTP/1.1 (\d+)", client.makefile("rb").read())]


@pytest.mark.hind_only
@pytest.mark.parametrize(("request_", "expected"), [
    (b"POST / HTTP/9\r\n\r\n", [400]),
    (b"POST / HTTP/1.1\r\nContent-Length: -1\r\n\r\n", [400]),
    (b"POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n", [411]),
    (b"POST / HTTP/1.1\r\nCookie: " + b"x" * 100_000, [431]),
    (b"POST / HTTP/1.1\r\nContent-Length: 8\r\n\r\nCONNECT\n", [400]),
    (HANDSHAKE + b"DELETE / HTTP/1.1\r\n\r\n", [200, 405]),
    (b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", [426]),
    # Before login a Core frame has 64 KiB, however long the body is.
    (b"POST / HTTP/1.1\r\nContent-Length: 9999999999\r\n\r\nARTEMIS\0\1\0\1", []),
], ids=["version", "length", "chunked", "head", "not-core", "method", "browser", "frame"])
def test_a_bad_request_ends_its_connection(broker, request_, expected):
    assert statuses(broker, request_) == expected


@pytest.mark.hind_only
def test_each_request_gets_one_response_even_if_a_poll_is_the_first(broker):
    poll, empty = b"GET http://localhost/messaging/ActiveMQServlet HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n"
    with socket.create_connection(("127.0.0.1", broker.port("core")), timeout=60) as client, client.makefile("rb") as reader:
        client.sendall(poll + HANDSHAKE + poll * 998)
        assert reader.read(1000 * len(empty)) == 1000 * empty
        client.shutdown(socket.SHUT_WR)
        assert reader.read() == b""


@pytest.mark.hind_only
def test_a_command_says_that_it_connects_without_http(broker):
    url = f"tcp://127.0.0.1:{broker.port('core')}?{HTTP}"
    done = subprocess.run([broker.program, "producer", "--message-count", "1", "--threads", "2", "--url", url],
                          capture_output=True, text=True, timeout=60, check=True)
    assert done.stderr.count("httpEnabled=true is not used") == 1
