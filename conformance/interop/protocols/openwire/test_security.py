# SPDX-License-Identifier: Apache-2.0
"""Logins, permissions, the audit log and TLS apply to OpenWire clients."""

import ssl
import subprocess

from support.broker import Broker, acceptor_parameters, wait_until
from support.raw_openwire import BYTES_MESSAGE, CONSUMER_INFO, DESTINATION_INFO, RawOpenWire, accepted, queue, refused

SECURITY = b"SecurityException"


class Audited(Broker):
    """A broker that audits everything. Its user `guest` has no permission."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        for name in ("users", "roles"):
            with (etc / f"artemis-{name}.properties").open("a", encoding="utf-8") as file:
                file.write("\nguest = guest\n")
        log = etc / "log4j2.properties"
        levels = log.read_text(encoding="utf-8")
        for logger in ("base", "resource", "message"):
            levels = levels.replace(f"logger.audit_{logger}.level = OFF", f"logger.audit_{logger}.level = INFO")
        log.write_text(levels, encoding="utf-8")

    def await_audit(self, *words):
        log = self.instance / "log" / "audit.log"
        wait_until(lambda: any(all(word in line for word in words) for line in log.read_text(encoding="utf-8").splitlines()), 30,
                   f"an audit line with {words}", pause=0.05)


def test_nothing_is_served_without_a_login(start_broker):
    port = start_broker(anonymous=False).port("core")
    with RawOpenWire(port) as client:
        assert refused(client.log_in(password="wrong"), SECURITY)
        assert not accepted(client.send("q", b"after a refused login"))
    with RawOpenWire(port) as client:
        assert not accepted(client.request(BYTES_MESSAGE, client.message("q", b"without a login")))
    with RawOpenWire(port) as client:
        assert accepted(client.open().send("q", b"first"))
        assert accepted(client.request(CONSUMER_INFO, client.subscription("q")))
        assert b"first" in client.dispatch()


def test_permissions_are_checked_and_operations_are_audited(start_broker):
    broker = start_broker(Audited, anonymous=False)
    with RawOpenWire(broker.port("core")) as member, RawOpenWire(broker.port("core")) as guest:
        assert accepted(member.open().send("guarded", b"secret"))
        guest.open("guest", "guest")
        assert refused(guest.send("guarded", b"x"), SECURITY)
        assert refused(guest.request(CONSUMER_INFO, guest.subscription("guarded")), SECURITY)
        for name, operation in [("new", b"\0"), ("guarded", b"\1")]:
            assert refused(guest.request(DESTINATION_INFO, guest.connection + queue(name) + operation + bytes(9)), SECURITY)
        assert accepted(member.request(CONSUMER_INFO, member.subscription("guarded")))
        assert b"secret" in member.dispatch()
    for words in [("AMQ601767", "OPENWIRE connection"), ("AMQ601715", "User a(amq)@127.0.0.1:"), ("AMQ601500", "guarded"),
                  ("AMQ601501", "guarded"), ("AMQ601264", "guest"), ("AMQ601768", "OPENWIRE")]:
        broker.await_audit(*words)


def test_a_large_message_travels_over_tls(start_broker, tmp_path):
    keys = tmp_path / "keys.pem"
    made = subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "-",
                           "-subj", "/CN=broker", "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    keys.write_bytes(made.stdout)
    broker = start_broker(configure=acceptor_parameters("artemis", sslEnabled="true", keyStorePath=keys))
    content = bytes(range(256)) * 4096
    with RawOpenWire(broker.port("core"), ssl.create_default_context(cafile=keys)) as client:
        assert accepted(client.open().send("q", content))
        assert accepted(client.request(CONSUMER_INFO, client.subscription("q")))
        assert content in client.dispatch()
