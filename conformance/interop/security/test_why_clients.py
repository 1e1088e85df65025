# SPDX-License-Identifier: Apache-2.0
"""`hind why` names why a client cannot connect or was dropped, and a certificate that ends. Commands find their own TLS acceptor."""

import json
import re
import socket
import ssl
import subprocess
import time
from contextlib import ExitStack, suppress

import pytest
from proton import ConnectionException

from security.fleet import rule
from security.logins import admits
from security.test_rechecks import WITHDRAWN, replace, with_ann
from support import paho, qpid_proton
from support.broker import acceptor_parameters, changes, core_settings, wait_until
from support.paho import Mqtt
from support.raw_openwire import RawOpenWire, accepted
from support.stomp_py import Client, Refused

pytestmark = pytest.mark.hind_only
ADMIN = ("--user", "a", "--password", "a")


def run(broker, *words):
    return subprocess.run([broker.instance / "bin" / "artemis", *words], capture_output=True, text=True, timeout=60, check=False,
                          stdin=subprocess.DEVNULL)


def why(broker, *words):
    done = run(broker, "why", "--json", *ADMIN, *words)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def finding(broker, cause, *words):
    """The text and the remedy of the first finding with this cause."""
    found = wait_until(lambda: [it for it in why(broker, *words)["findings"] if it["cause"] == cause], 20, f"{cause} for {words}", 0.2)[0]
    return f"{found['text']} {found['remedy']}"


def until_closed(port, sent):
    with socket.create_connection(("127.0.0.1", port), 30) as connection, suppress(ConnectionError):
        connection.sendall(sent)
        while connection.recv(4096):
            pass


def connect_frame(client_id, password="ann", more=""):
    return f"CONNECT\naccept-version:1.2\nhost:h\nlogin:ann\npasscode:{password}\nclient-id:{client_id}\n{more}\n\0".encode()


def key_store(path, seconds, password=None):
    """A self-signed certificate for another host, which ends after so many seconds. Returns that time."""
    def openssl(words):
        subprocess.run(["openssl", *words.split()], cwd=path.parent, check=True, capture_output=True)

    # Before OpenSSL 3.4, only `ca` takes an end in seconds.
    path.with_name("index").write_text("")
    path.with_name("ca.cnf").write_text("[own]\ndatabase=index\nserial=serial\npolicy=names\n[names]\ncommonName=supplied\n")
    openssl("req -new -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=broker.example -keyout key -out request")
    end = int(time.time()) + seconds
    openssl("ca -batch -notext -config ca.cnf -name own -selfsign -keyfile key -in request -out certificate -outdir . -md sha256 "
            f"-create_serial -enddate {time.strftime('%y%m%d%H%M%SZ', time.gmtime(end))}")
    if password:
        openssl(f"pkcs12 -export -inkey key -in certificate -passout pass:{password} -out {path.name}")
    else:
        path.write_text(path.with_name("key").read_text() + path.with_name("certificate").read_text())
    return end


def test_a_wrong_password_is_named_on_each_protocol_until_the_client_logs_in(start_broker):
    broker = with_ann(start_broker, core_settings(login_throttling_enabled="false"))
    until_closed(broker.port("stomp"), connect_frame("STOMP", "s3cret"))
    with pytest.raises(paho.Refused):
        Mqtt(broker.port("mqtt"), "MQTT", user="ann", password="s3cret")
    assert run(broker, "queue", "stat", "--clientID", "CORE", "--user", "ann", "--password", "s3cret").returncode
    with RawOpenWire(broker.port("core"), name="OPENWIRE") as openwire:
        assert not accepted(openwire.log_in("ann", "s3cret", False))
    with pytest.raises(ConnectionException):
        qpid_proton.Client(broker, "AMQP", user="ann", password="s3cret")
    for protocol in ["STOMP", "MQTT", "CORE", "OPENWIRE", "AMQP"]:
        assert f"({protocol}, user ann, from 127.0.0.1:" in finding(broker, "login-refused", "--client", protocol)
    report = why(broker, "--for-user", "ann")
    assert len(report["events"]) == 5 and "s3cret" not in str(report)
    url = f"tcp://127.0.0.1:{broker.port('core')}?user=a&password=a"
    assert json.loads(run(broker, "why", "--json", "--url", url, "--user", "ann").stdout)["events"] == report["events"]
    with Mqtt(broker.port("mqtt"), "MQTT", user="ann", password="ann"):
        assert why(broker, "--client", "MQTT")["findings"] == []
    assert "--for-user NAME" in run(broker, "why", "--user", "ann").stderr


def test_a_rotated_password_is_named_and_neither_a_role_nor_a_purge_is_advised(start_broker):
    broker = with_ann(start_broker)
    with Client(broker.port("stomp"), login="ann", passcode="ann") as consumer, Client(broker.port("stomp")) as producer:
        consumer.subscribe("stomp")
        replace(broker, "artemis-users.properties", "ann = ann", "ann = rotated")
        wait_until(lambda: WITHDRAWN in broker.log_text(), 30)
        for words in [["stomp"], [], ["--for-user", "ann"]]:
            assert "password" in finding(broker, "login-ended", *words)
        producer.send("stomp", "x")
    assert not re.search("role|purge", str(why(broker, "stomp")) + str(why(broker)))
    assert not admits(broker.port("stomp"), "ann", "ann")
    assert "probably changed" in finding(broker, "login-refused")
    with Client(broker.port("stomp"), login="ann", passcode="rotated") as consumer:
        consumer.subscribe("stomp", ack="auto")
        assert why(broker)["findings"] == why(broker, "stomp")["findings"] == []


def test_a_denied_client_is_not_offered_the_role_of_administrators(start_broker):
    broker = with_ann(start_broker, rule("out", "shop", "send"))
    replace(broker, "artemis-roles.properties", "amq = a,ann", "amq = a\nshop = ann")
    broker.stop()
    broker.start()
    with Client(broker.port("stomp"), login="ann", passcode="ann", **{"client-id": "till"}) as client, pytest.raises(Refused):
        client.send("stomp", "x")
    for words in [["stomp"], [], ["--client", "till"]]:
        text = finding(broker, "permission-denied", *words)
        assert "grant send" in text and "amq" not in text


def test_a_shared_client_id_and_the_holders_at_a_limit_are_named(start_broker):
    sessions = '<resource-limit-setting match="ann"><max-sessions>2</max-sessions></resource-limit-setting>'
    broker = with_ann(start_broker, acceptor_parameters("stomp", connectionsAllowed=2), core_settings(resource_limit_settings=sessions))
    with ExitStack() as stack:
        for _ in range(4):
            stack.enter_context(Mqtt(broker.port("mqtt"), "pump"))
        assert re.search("client pump .* The other is the client pump", finding(broker, "client-id-conflict"))
        stack.enter_context(RawOpenWire(broker.port("core"), name="twin")).open()
        with RawOpenWire(broker.port("core"), name="twin") as twin:
            assert not accepted(twin.log_in("ann", "ann", False))
        assert "The other is the client twin (OPENWIRE" in finding(broker, "client-id-conflict", "--client", "twin")
        for _ in range(2):
            stack.enter_context(Client(broker.port("stomp"), login="ann", passcode="ann"))
        until_closed(broker.port("stomp"), connect_frame("third"))
        for words in [[], ["--client", "third"]]:
            assert "The user ann at 127.0.0.1 holds 2 connections" in finding(broker, "connection-limit", *words)
        until_closed(broker.port("core"), connect_frame("third"))
        assert "holds 2 sessions" in finding(broker, "session-limit")


def test_what_an_acceptor_or_a_protocol_decides_is_named(start_broker):
    broker = with_ann(start_broker, acceptor_parameters("amqp", **{"handshake-timeout": 1}))
    for port, client, sent, cause in [
        ("stomp", "silent", connect_frame("silent", more="heart-beat:500,0\n"), "client-timeout"),
        ("stomp", "broken", connect_frame("broken") + b"NONSENSE\n\n\0", "protocol-error"),
        ("stomp", "picky", connect_frame("picky") + b"SUBSCRIBE\nid:1\ndestination:stomp\nselector:a = =\n\n\0", "request-refused"),
        ("mqtt", "astray", connect_frame("astray"), "wrong-protocol"),
        ("amqp", "mute", b"", "handshake-timeout"),
    ]:
        until_closed(broker.port(port), sent)
        assert f"to port {broker.port(port)}" in finding(broker, cause, "--client", client)
    with pytest.raises(OSError):
        admits(broker.port("core"), "ann", "ann", ssl.create_default_context())
    assert "it uses TLS" in finding(broker, "wrong-protocol", "--client", "secure")
    Client(broker.port("stomp"), **{"client-id": "gone"}).drop()
    assert "did not close it" in finding(broker, "connection-lost", "--client", "gone")
    with Mqtt(broker.port("mqtt"), "unwanted", user="ann", password="ann"):
        run(broker, "manage", *ADMIN, "broker", "closeConnectionsForUser", '["ann"]')
        assert "operator" in finding(broker, "closed-by-broker", "--client", "unwanted")
    assert run(broker, "queue", "stat", "--clientID", "fine", *ADMIN).returncode == 0
    assert [it["cause"] for it in wait_until(lambda: why(broker, "--client", "fine")["events"])] == ["disconnected"]


def test_a_certificate_is_reported_before_and_after_its_end_until_it_is_renewed(start_broker, tmp_path):
    key_store(store := tmp_path / "keys.pem", 86_400)
    broker = start_broker(create_flags=["--no-autotune"], configure=acceptor_parameters("artemis", sslEnabled="true", keyStorePath=store))
    assert "CN=broker.example" in finding(broker, "certificate-expiring")
    assert broker.log_text().count("HIND2109") == 1

    def renew(seconds):
        end = key_store(store, seconds)
        done = run(broker, "manage", *ADMIN, "--url", f"{url}?sslEnabled=true&trustAll=true&verifyHost=false",
                   "acceptor.artemis", "reload")
        assert done.returncode == 0, done.stderr
        assert re.search(rf'artemis_certificate_expiry_timestamp_seconds\{{.*listener="artemis"\}} {end}\n', broker.http("/metrics").text)

    url = f"tcp://127.0.0.1:{broker.port('core')}"
    broker.wait_for_web()
    renew(6)
    assert "acceptor.artemis reload" in finding(broker, "certificate-expired")
    assert wait_until(lambda: broker.log_text().count("HIND2102")) == 1
    renew(90 * 86_400)
    assert why(broker)["findings"] == []


@pytest.mark.parametrize("is_mutual", [False, True])
def test_a_command_finds_the_tls_acceptor_of_its_instance(start_broker, tmp_path, is_mutual):
    key_store(store := tmp_path / "keys.p12", 90 * 86_400, "s3cret!")
    tls = {"sslEnabled": "true", "keyStorePath": store, "keyStorePassword": "s3cret!"}
    if is_mutual:
        tls |= {"needClientAuth": "true", "trustStorePath": store, "trustStorePassword": "s3cret!", "sniHost": "broker.example"}
    renamed = changes(acceptor_parameters("artemis", **tls), lambda xml: xml.replace('acceptor name="artemis"', 'acceptor name="secure"'))
    broker = start_broker(create_flags=["--no-autotune"], configure=renamed)
    done = run(broker, "queue", "stat", *ADMIN)
    assert done.returncode == 0 and "s3cret" not in done.stdout, done.stderr
    plain = run(broker, "queue", "stat", *ADMIN, "--url", f"tcp://127.0.0.1:{broker.port('core')}")
    assert "sslEnabled=true" in plain.stderr and "shutdown" not in plain.stderr
    assert "not an SSL/TLS record" in finding(broker, "tls-failed", "--client", "any")
