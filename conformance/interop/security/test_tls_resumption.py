# SPDX-License-Identifier: Apache-2.0
"""A client that offers the TLS session of an expired or revoked certificate gets a full handshake, at acceptors and the web server."""

import socket
import ssl
import time
from contextlib import suppress

import pytest

from security.responder import Authority, Responder
from support.broker import Broker, acceptor_parameters, changes, core_settings, wait_until
from support.raw_stomp import login

pytestmark = [pytest.mark.needs("openssl"), pytest.mark.hind_only]

# A ticket of either version, and a session id.
WAYS = [(ssl.TLSVersion.TLSv1_3, 0), (ssl.TLSVersion.TLSv1_2, 0), (ssl.TLSVersion.TLSv1_2, ssl.OP_NO_TICKET)]


class Device:
    """Offers the session of its first connection ever after."""

    def __init__(self, port, request, way):
        self.port, self.request, self.session = port, request, None
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        self.context.check_hostname, self.context.verify_mode, self.context.maximum_version = False, ssl.CERT_NONE, way[0]
        self.context.options |= way[1]

    def connect(self, certificate):
        self.context.load_cert_chain(certificate.with_suffix(".pem"), certificate.with_suffix(".key"))
        with suppress(ConnectionError, ssl.SSLError), socket.create_connection(("127.0.0.1", self.port), 30) as tcp, \
                self.context.wrap_socket(tcp, server_hostname="localhost", session=self.session) as client:
            client.sendall(self.request)
            if client.recv(4096):
                self.session = self.session or client.session
                return "resumed" if client.session_reused else "full"
        return "refused"


def outcomes(devices, authority, name):
    return {it.connect(authority.folder / name) for it in devices}


@pytest.fixture
def authority(tmp_path):
    authority = Authority(tmp_path)
    for name in ("broker", "old", "new"):
        authority.issue(name)
    return authority


def start(start_broker, authority, **parameters):
    """The broker, and devices for its STOMP acceptor."""
    stores = {"keyStorePath": authority.folder / "broker.p12", "keyStorePassword": "secret", "trustStorePath": authority.folder / "authority.pem"}

    class Mutual(Broker):
        def create(self):
            super().create()
            bootstrap, attributes = self.instance / "etc" / "bootstrap.xml", " ".join(f'{name}="{it}"' for name, it in stores.items())
            bootstrap.write_text(bootstrap.read_text().replace('uri="http:', f'{attributes} clientAuth="true" uri="https:'))

    secured = acceptor_parameters("stomp", sslEnabled="true", needClientAuth="true", **stores, **parameters)
    broker = start_broker(Mutual, configure=changes(secured, core_settings(configuration_file_refresh_period=100)))
    return broker, [Device(broker.port("stomp"), login(), way) for way in WAYS]


def test_after_the_expiry_of_its_certificate_a_client_gets_in_only_with_a_new_one(start_broker, authority):
    broker, devices = start(start_broker, authority)
    broker.wait_for_web()
    devices += [Device(broker.web_port, b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", way) for way in WAYS]
    authority.issue("old", until=(end := int(time.time()) + 6))
    assert [outcomes(devices, authority, "old") for _ in range(2)] == [{"full"}, {"resumed"}]
    wait_until(lambda: time.time() > end + 1, what="the expiry", pause=0.1)
    assert [outcomes(devices, authority, it) for it in ("new", "old")] == [{"full"}, {"refused"}]


def test_after_a_revocation_by_a_list_a_client_gets_in_only_with_a_new_certificate(start_broker, authority):
    authority.ca("-gencrl", "-out", "list.pem")
    broker, devices = start(start_broker, authority, crlPath=authority.folder / "list.pem", sslAutoReload="true")
    assert [outcomes(devices, authority, "old") for _ in range(2)] == [{"full"}, {"resumed"}]
    authority.ca("-revoke", "old.pem")
    authority.ca("-gencrl", "-out", "next.pem")
    (authority.folder / "next.pem").replace(authority.folder / "list.pem")
    wait_until(lambda: "Reloaded the key store" in broker.log_text(), what="the reload")
    assert [outcomes(devices, authority, it) for it in ("new", "old")] == [{"full"}, {"refused"}]


def test_after_a_revocation_by_ocsp_a_client_gets_in_only_with_a_new_certificate(start_broker, authority):
    with Responder(authority) as responder:
        _, devices = start(start_broker, authority, ocspResponderURL=f"{responder.url}/authority", crcOptions="SOFT_FAIL")
        # The broker caches the status "unknown" for 10 s, but "good" for a minute.
        authority.forget("old")
        assert [outcomes(devices, authority, "old") for _ in range(2)] == [{"full"}, {"resumed"}]
        authority.ca("-revoke", "old.pem")
        wait_until(lambda: outcomes(devices, authority, "new") == {"full"}, 30, "the end of the cached answer", pause=0.5)
        assert [outcomes(devices, authority, it) for it in ("old", "new")] == [{"refused"}, {"full"}]
