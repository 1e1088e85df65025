# SPDX-License-Identifier: Apache-2.0
"""How each protocol and the web server carry a token: its mechanisms, its size, its expiry and its renewal."""

import queue
import subprocess
import time
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from urllib.parse import urlencode

import jpype
import pytest

from differential.jvm import java_class
from support.broker import acceptor_parameters, wait_until
from support.oidc import Provider, WithLogins, module
from support.paho import Mqtt
from support.paho import Refused as MqttRefused
from support.raw_amqp import INIT, OUTCOME, RawAmqp, binary, encoded, symbol
from support.raw_openwire import RawOpenWire
from support.raw_stomp import RawStomp, encode
from support.stomp_py import Client

pytestmark = [pytest.mark.hind_only, pytest.mark.needs("node", "java"), pytest.mark.step("tokens")]

LARGEST = 32 * 1024
# ActiveMQ Classic's client refuses to encode a longer string.
LARGEST_OF_OPENWIRE = 32766
LIFETIME = 7
FACTORIES = {
    "core": ("org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory", "tcp://127.0.0.1:{}"),
    "core over HTTP": ("org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory", "tcp://127.0.0.1:{}?httpEnabled=true"),
    "openwire": ("org.apache.activemq.ActiveMQConnectionFactory", "tcp://127.0.0.1:{}"),
    "PLAIN": ("org.apache.qpid.jms.JmsConnectionFactory", "amqp://127.0.0.1:{}?amqp.saslMechanisms=PLAIN"),
    "XOAUTH2": ("org.apache.qpid.jms.JmsConnectionFactory", "amqp://127.0.0.1:{}?amqp.saslMechanisms=XOAUTH2"),
    "XOAUTH2 over WebSocket": ("org.apache.qpid.jms.JmsConnectionFactory", "amqpws://127.0.0.1:{}?amqp.saslMechanisms=XOAUTH2"),
}


@pytest.fixture(scope="module")
def provider():
    with Provider() as provider:
        yield provider


@pytest.fixture(scope="module")
def token(provider):
    """A function that gives a token. With `size`, a claim pads it to that many bytes, or to one less where base64 has no such length."""

    def make(user="ann", seconds=600, roles=("amq",), size=None):
        if size is None:
            return provider.token(user, roles, seconds)
        short = len(provider.token(user, roles, seconds, pad=""))
        padded = provider.token(user, roles, seconds, pad="x" * ((size - short) * 3 // 4))
        if len(padded) > size:
            padded = provider.token(user, roles, seconds, pad="x" * ((size - short) * 3 // 4 - 1))
        assert size - 1 <= len(padded) <= size
        return padded

    return make


@pytest.fixture(scope="module")
def broker(share_broker, provider):
    domains = {"lasting": provider.module(maxClockSkew=0), "guests": module("GuestLoginModule", "required")}
    return share_broker(WithLogins, logins=provider.module(maxClockSkew=0, closeOnExpiry="true"), domains=domains,
                        parameters={"guests": ";saslMechanisms=OAUTHBEARER"},
                        configure=acceptor_parameters("artemis", saslMechanisms="OAUTHBEARER,XOAUTH2,PLAIN"))


@pytest.fixture(autouse=True)
def no_token_is_logged(broker):
    yield
    for log in [broker.log, *(broker.instance / "log").iterdir()]:
        assert "eyJ" not in log.read_text(), log


@pytest.fixture(scope="module")
def jms(artemis, broker):
    """`jms(client, password)` is a context with a JMS connection. Only Qpid JMS needs a user name."""

    @contextmanager
    def connect(client, password):
        factory, url = FACTORIES[client]
        factory = java_class(artemis.parents[1] / "lib", factory)(url.format(broker.port("core")))
        connection = factory.createConnection("any" if url.startswith("amqp") else None, password)
        try:
            connection.start()
            yield connection
        finally:
            with suppress(jpype.JException):  # the broker has closed it
                connection.close()

    return connect


def echo(connection, name):
    session = connection.createSession(False, 1)
    session.createProducer(session.createQueue(name)).send(session.createTextMessage(name))
    return session.createConsumer(session.createQueue(name)).receive(20_000).getText()


def oauthbearer(token):
    return encoded(INIT, symbol("OAUTHBEARER"), binary(f"n,,\x01host=localhost\x01auth=Bearer {token}\x01\x01".encode()), kind=1)


@pytest.mark.parametrize("client", FACTORIES)
def test_a_jms_client_logs_in_with_the_largest_token_and_not_with_a_damaged_one(jms, token, client):
    largest = token(size=LARGEST_OF_OPENWIRE if client == "openwire" else LARGEST)
    with jms(client, largest) as connection:
        assert echo(connection, "tokens") == "tokens"
    with pytest.raises(jpype.JException) as refusal, jms(client, token()[:-8]):
        pass
    assert "Security" in str(refusal.value.getClass()) and "eyJ" not in str(refusal.value)


@pytest.mark.parametrize("websocket", [False, True])
def test_mqtt_and_stomp_clients_log_in_with_the_largest_token(broker, token, websocket):
    largest = token(size=LARGEST)
    for version in ("3.1.1", "5"):
        with Mqtt(broker.port("mqtt"), "large", version, websocket=websocket, user="", password=largest) as mqtt:
            assert mqtt.publish("tokens/mqtt") == 0
    with Client(broker.port("stomp"), websocket=websocket, login=None, passcode=largest) as stomp:
        stomp.send("tokens.stomp", "x", routing="ANYCAST")


def test_oauthbearer_takes_the_largest_token_and_a_bad_one_makes_no_guest(broker, token):
    with RawAmqp(broker.port("core")) as amqp:
        amqp.log_in(oauthbearer(token(size=LARGEST))).send_body("tokens.amqp", [b"x"], 1)
    guests = broker.door("guests")
    for port in (broker.port("core"), guests):
        with RawAmqp(port) as amqp:
            amqp.begin_sasl()
            amqp.send(oauthbearer("bad"))
            assert amqp.expect(OUTCOME)[0] == 1
    with Mqtt(guests, user="", password="bad"), pytest.raises(MqttRefused):
        Mqtt(guests, user=None, AuthenticationMethod="OAUTH2-JWT", AuthenticationData=b"bad")


@pytest.mark.parametrize("protocol", ["CORE", "AMQP"])
def test_the_command_line_takes_the_largest_token_without_a_user(broker, token, protocol):
    login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--protocol", protocol, "--password", token(size=LARGEST), "--silent"]
    for command in ("producer", "consumer"):
        words = [broker.program, command, *login, "--destination", "tokens.commands", "--message-count", "1"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0 and "eyJ" not in done.stdout, done.stderr


def console_session(broker, password):
    """The cookie of a login by the form, without a user."""
    form = broker.http("/console/login", login=None)
    cookie = form.headers["Set-Cookie"].partition(";")[0]
    body = urlencode({"csrf": cookie.partition("=")[2], "user": "", "password": password})
    reply = broker.http("/console/login", body, login=None, headers={"Cookie": cookie, "Origin": None})
    assert reply.status == 303
    return reply.headers["Set-Cookie"].partition(";")[0]


def console_status(broker, cookie):
    return broker.http("/console/", login=None, headers={"Cookie": cookie}).status


def test_the_web_server_takes_the_largest_token_as_bearer_basic_and_in_the_form(broker, token):
    largest, version = token(size=LARGEST), "/console/jolokia/version"
    bearer = {"Authorization": f"Bearer {largest}"}
    assert broker.http(version, headers=bearer).status == 200
    assert broker.http(version, login=("", largest)).status == 200
    assert console_status(broker, console_session(broker, largest)) == 200
    by_proxy = broker.http("/console/login", headers=bearer)
    assert console_status(broker, by_proxy.headers["Set-Cookie"].partition(";")[0]) == 200
    assert broker.http(version, headers={"Authorization": f"Bearer {token(roles=['other'])}"}).status == 403
    assert broker.http(version, headers={"Authorization": f"Bearer {token()[:-8]}"}).status == 403
    assert broker.http(version, headers=bearer | {"X": "x" * 9000}).status == 431
    assert broker.http(version, headers={"Authorization": "Bearer " + "x" * 60_000}).status == 431


def test_each_connection_and_console_session_ends_when_its_token_expires(broker, jms, token):
    clients, errors = ("core", "openwire", "XOAUTH2"), {}
    for client in clients:
        with jms(client, token()):
            pass  # loads the classes, which can take longer than the token lasts
    earliest, brief = int(time.time()) + LIFETIME, token("bob", LIFETIME)
    with ExitStack() as stack:
        for client in clients:
            errors[client] = queue.Queue()
            listener = jpype.JProxy("javax.jms.ExceptionListener", {"onException": lambda it, to=errors[client]: to.put((time.time(), str(it)))})
            stack.enter_context(jms(client, brief)).setExceptionListener(listener)
        mqtt, old_mqtt = (Mqtt(broker.port("mqtt"), version, version, user="", password=brief) for version in ("5", "3.1.1"))
        stack.callback(mqtt.client.loop_stop)
        stack.callback(old_mqtt.client.loop_stop)
        lasting = stack.enter_context(Mqtt(broker.door("lasting"), user="", password=brief))
        stomp = stack.enter_context(RawStomp(broker.port("stomp"), 20))
        stomp.send(encode("CONNECT", "accept-version:1.2", f"passcode:{brief}"))
        stomp.expect("CONNECTED")
        openwire = stack.enter_context(RawOpenWire(broker.port("core"))).open(password=brief)
        cookie = console_session(broker, brief)
        assert console_status(broker, cookie) == 200

        assert "The token has expired" in stomp.expect("ERROR").headers["message"] and time.time() > earliest - 0.1 and stomp.closed()
        assert mqtt.gone() == (True, 0xA0) and not old_mqtt.gone()[0]
        assert b"SecurityException" in (last := openwire.until_closed()[-1]) and b"The token has expired" in last
        # OpenWire's client reports that frame and the closed socket in either order.
        for client, text in zip(clients, ["AMQ219006", "JMS", "amqp:connection:forced"], strict=True):
            at, error = errors[client].get(timeout=20)
            assert text in error and at > earliest - 0.1, client
        wait_until(lambda: console_status(broker, cookie) == 302, 1, "the end of the console session")
        # Without closeOnExpiry the connection stays open, and loses its rights at the next recheck.
        wait_until(lambda: lasting.publish("tokens/lasting") == 0x87, what="the refusal of a publish", pause=0.1)
    wait_until(lambda: broker.log_text().count("the token of user bob has expired") == 7, what="one line for each connection")


def test_qpid_jms_reconnects_with_a_new_token_after_an_expiry(artemis, broker, token):
    logins = []

    def next_token(*_):
        logins.append(token("ann", 600 if logins else LIFETIME))
        return logins[-1]

    factory = java_class(artemis.parents[1] / "lib", FACTORIES["PLAIN"][0])(f"failover:({FACTORIES['PLAIN'][1].format(broker.port('core'))})")
    factory.setExtension("password", jpype.JProxy("java.util.function.BiFunction", {"apply": next_token}))
    with closing(factory.createConnection("any", None)) as connection:
        connection.start()
        wait_until(lambda: len(logins) > 1, 30, "the second login")
        assert echo(connection, "tokens.renewed") == "tokens.renewed"


@contextmanager
def renewing(broker, method):
    """A function that gives MQTT.js its next token, if any, and returns the broker's next packet."""
    words = ["node", Path(__file__).with_name("renew.js"), str(broker.port("mqtt")), method]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        def answer(token=None):
            if token:
                print(token, file=process.stdin, flush=True)
            return process.stdout.readline().strip()
        yield answer


def test_mqtt_5_renews_its_token_by_auth(broker, provider, token):
    with renewing(broker, "OAUTHBEARER") as answer:
        assert answer(token()) == "connack 0"
        earliest = int(time.time()) + LIFETIME
        longer = token(seconds=LIFETIME, size=LARGEST, roles=["amq", "more"])
        assert (answer(token(seconds=4)), answer(longer)) == ("auth 0", "auth 0")
        assert answer() == f"disconnect {0xA0}" and time.time() > earliest - 0.1
    for unfit in (token("bob"), token(roles=["other"]), provider.sign(provider.claims(exp=1))[0]):
        with renewing(broker, "OAUTH2-JWT") as answer:
            assert (answer(token()), answer(unfit)) == ("connack 0", f"disconnect {0x87}")
