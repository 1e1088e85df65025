# SPDX-License-Identifier: Apache-2.0
"""Producers of all five protocols are slowed to their user's rate, and lose nothing. Times are only bounded from below."""

import fcntl
import itertools
import json
import re
import subprocess
import termios
import time
from contextlib import closing

import pytest

from differential.jvm import java_class
from migration.clients import FACTORIES
from support import paho, qpid_proton, stomp_py
from support.broker import PASSWORD, USER, Broker, core_settings, wait_until
from support.raw_stomp import RawStomp, encode, login

pytestmark = pytest.mark.hind_only

MESSAGES, BYTES = 100, 400_000  # in a second
RATES = {"counted": ("messages", MESSAGES), "weighed": ("bytes", BYTES), "stalled": ("messages", 1), "trickling": ("bytes", 30_000)}
USERS = 30  # of each role, so that each test begins with a full burst
NON_PERSISTENT, AUTO_ACKNOWLEDGE, TRANSACTED = 1, 1, 0
numbers = itertools.count()


class Limited(Broker):
    """Each role of `RATES` has its rate. The password of a user is its name."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        users = {role: [f"{role}{number}" for number in range(USERS)] for role in RATES}
        with (etc / "artemis-users.properties").open("a") as file:
            file.writelines(f"\n{user} = {user}" for names in users.values() for user in names)
        with (etc / "artemis-roles.properties").open("a") as file:
            file.writelines(f"\n{role} = {','.join(names)}" for role, names in users.items())
        roles = "".join(f'<role-limit-setting match="{role}"><max-{unit}-per-second>{rate}</max-{unit}-per-second></role-limit-setting>'
                        for role, (unit, rate) in RATES.items())
        self.change(lambda xml: xml.replace('roles="amq"', f'roles="amq,{",".join(RATES)}"'))
        self.change(core_settings(role_limit_settings=roles, resource_limit_settings="", configuration_file_refresh_period=100))

    def change(self, change):
        xml = self.instance / "etc" / "broker.xml"
        (new := xml.with_suffix(".new")).write_text(change(xml.read_text()))
        new.replace(xml)

    def lift_limits(self, user):
        unlimited = "".join(f"<max-{unit}-per-second>-1</max-{unit}-per-second>" for unit in ("messages", "bytes"))
        start = "<resource-limit-settings>"
        self.change(lambda xml: xml.replace(start, f'{start}<resource-limit-setting match="{user}">{unlimited}</resource-limit-setting>'))

    def causes(self, *queue):
        command = [self.program, "why", *queue, "--json", "--url", f"tcp://{self.host}:{self.port('core')}", "--user", USER, "--password", PASSWORD]
        findings = json.loads(subprocess.run(command, capture_output=True, text=True, timeout=60, check=False).stdout)["findings"]
        return [(finding["cause"], finding["text"]) for finding in findings]


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Limited, anonymous=False)


@pytest.fixture
def topic(broker):
    """A new topic, on which a user without a limit receives."""
    with Topic(broker) as opened:
        yield opened


class Topic(RawStomp):
    def __init__(self, broker):
        super().__init__(broker.port("stomp"), 60)
        self.number = next(numbers)
        self.name = f"topic{self.number}"
        self.connect("1.2", "heart-beat:600000,0")
        self.confirm("SUBSCRIBE", "id:1", f"destination:{self.name}", "subscription-type:MULTICAST")

    def user(self, role):
        return f"{role}{self.number}"

    def frame_of(self, body, *headers):
        return encode("SEND", f"destination:{self.name}", "destination-type:MULTICAST", f"content-length:{len(body)}", *headers, body=body)

    def take(self, count):
        return [self.expect("MESSAGE").body for _ in range(count)]


def numbered(count, size=0):
    return [str(number).encode().ljust(size, b".") for number in range(count)]


def stomp_of(broker, user, *headers):
    client = RawStomp(broker.port("stomp"), 60)
    client.send(login(*headers, user=user, password=user))
    client.expect("CONNECTED")
    return client


def send_by_jms(broker, jars, client, user, topic, bodies):
    """Sends without waiting, in one transaction if `client` says so, and closes at once."""
    protocol, _, variant = client.partition(" ")
    options = {"without credit": "?producerWindowSize=-1", "with a window": "?jms.producerWindowSize=8192"}.get(variant, "")
    url = f"{'amqp' if protocol == 'amqp' else 'tcp'}://{broker.host}:{broker.port('amqp' if protocol == 'amqp' else 'core')}{options}"
    with closing(java_class(jars, FACTORIES[protocol][0])(url).createConnection(user, user)) as connection:
        is_transacted = variant == "transacted"
        session = connection.createSession(is_transacted, TRANSACTED if is_transacted else AUTO_ACKNOWLEDGE)
        producer = session.createProducer(session.createTopic(topic))
        producer.setDeliveryMode(NON_PERSISTENT)
        began = time.monotonic()
        for body in bodies:
            message = session.createBytesMessage()
            message.writeBytes(body)
            producer.send(message)
        if is_transacted:
            session.commit()
    return began


def send(broker, artemis, client, user, topic, bodies):
    """Returns when the first message was sent."""
    began = time.monotonic()
    if client.startswith("mqtt"):
        with paho.Mqtt(broker.port("mqtt"), user, user=user, password=user) as mqtt:
            for sent in [mqtt.client.publish(topic, body, int(client[-1])) for body in bodies]:
                sent.wait_for_publish(60)
    elif client == "stomp":
        with stomp_py.Client(broker.port("stomp"), login=user, passcode=user) as stomp:
            for body in bodies:
                stomp.connection.send(topic, body, headers={"destination-type": "MULTICAST"})
    else:
        began = send_by_jms(broker, artemis.parents[1] / "lib", client, user, topic, bodies)
    return began


@pytest.mark.parametrize("client", ["core", "core transacted", "core without credit", "amqp", "amqp transacted", "openwire",
                                    "openwire transacted", "openwire with a window", "mqtt 0", "mqtt 1", "mqtt 2", "stomp"])
def test_messages_beyond_the_burst_arrive_in_order_at_the_rate(broker, artemis, topic, client):
    bodies = numbered(MESSAGES + 60)
    began = send(broker, artemis, client, topic.user("counted"), topic.name, bodies)
    assert topic.take(len(bodies)) == bodies
    assert time.monotonic() - began >= 60 / MESSAGES


@pytest.mark.parametrize("client", ["core", "amqp", "openwire", "mqtt 1", "stomp"])
def test_a_large_message_beyond_one_second_of_bytes_arrives_at_the_rate(broker, artemis, topic, client):
    bodies = [b"x" * int(1.7 * BYTES), b"last"]
    began = send(broker, artemis, client, topic.user("weighed"), topic.name, bodies)
    assert topic.take(2) == bodies
    assert time.monotonic() - began >= 0.7


def test_connections_that_close_after_their_last_send_share_one_rate(broker, topic):
    began, bodies = time.monotonic(), numbered(MESSAGES + 60)
    for first in range(0, len(bodies), 20):
        with stomp_of(broker, topic.user("counted")) as client:
            client.send(b"".join(map(topic.frame_of, bodies[first:first + 20])))
    assert sorted(topic.take(len(bodies))) == sorted(bodies)
    assert time.monotonic() - began >= 60 / MESSAGES


def test_an_mqtt_client_that_reconnects_at_once_keeps_its_messages_in_order(broker, topic):
    user, bodies = topic.user("stalled"), numbered(21)
    for part in (bodies[:20], bodies[20:]):
        with paho.Mqtt(broker.port("mqtt"), "device", user=user, password=user) as mqtt:
            for body in part:
                mqtt.publish(topic.name, body, qos=0)
    assert topic.take(len(bodies)) == bodies


def test_amqp_link_credit_is_one_second_of_the_rate(broker, topic):
    user = topic.user("counted")
    with qpid_proton.Client(broker, user=user, password=user) as client:
        link = client.sender(topic.name, qpid_proton.Capability("topic")).link
        client.wait(lambda: link.credit, "credit")
        assert link.credit == MESSAGES


@pytest.mark.parametrize("is_reset", [False, True])
def test_an_unread_client_outlasts_its_heartbeats_and_a_reset_of_its_socket(broker, topic, is_reset):
    """A message takes 2 s, in which the broker reads nothing. A client times out after 1 s, and a reset socket is read for 3 s."""
    user, bodies = topic.user("trickling"), numbered(12, 60_000)
    with stomp_of(broker, user, "heart-beat:500,500") as client:
        client.send(b"".join(map(topic.frame_of, bodies)) + encode("DISCONNECT", "receipt:bye"))
        early = 3 if is_reset else 2
        if is_reset:
            wait_until(lambda: fcntl.ioctl(client.socket, termios.TIOCOUTQ, bytes(4)) == bytes(4), what="an empty send buffer")
            client.close()
        assert topic.take(early) == bodies[:early]
        broker.lift_limits(user)
        assert topic.take(len(bodies) - early) == bodies[early:]
        if not is_reset:
            client.expect("RECEIPT", receipt_id="bye")


def test_a_slowed_user_consumes_and_is_reported_while_another_sends_freely(broker, topic):
    user, held, others = topic.user("stalled"), numbered(600), numbered(300)
    with paho.Mqtt(broker.port("mqtt"), user, user=user, password=user, ReceiveMaximum=1) as slowed:
        slowed.subscribe("others")
        for body in held:
            slowed.publish(topic.name, body, qos=0)
        with paho.Mqtt(broker.port("mqtt"), "free") as free:
            for body in others:
                free.publish("others", body)
        assert [slowed.message().payload for _ in others] == others

        def is_named(*queue):
            return any(cause == "rate-limited" and f"user {user} " in text and "max-messages-per-second 1." in text
                       for cause, text in broker.causes(*queue))

        wait_until(is_named, what="the finding about the broker", pause=0.2)
        assert is_named(topic.name)
        delayed = re.search(rf'^artemis_user_delayed_messages_total\{{.*user="{user}"\}} (\d+)$', broker.http("/metrics").text, re.MULTILINE)
        assert 0 < int(delayed[1]) < len(held) - 1, "it is still slowed"
        assert broker.log_text().count("HIND3105") <= 20
        broker.lift_limits(user)
        assert topic.take(len(held)) == held


def test_held_messages_are_stored_when_the_broker_stops(start_broker):
    broker, bodies = start_broker(Limited, anonymous=False), numbered(300)
    with stomp_of(broker, "stalled0") as client:
        client.send(b"".join(encode("SEND", "destination:kept", "destination-type:ANYCAST", "persistent:true", body=it) for it in bodies))
        wait_until(lambda: "HIND3105" in broker.log_text(), what="the line about the slowed user")
        assert broker.stop() == 0
    broker.start()
    with stomp_of(broker, USER) as consumer:
        consumer.send(encode("SUBSCRIBE", "id:1", "destination:kept", "subscription-type:ANYCAST"))
        assert [consumer.expect("MESSAGE").body for _ in bodies] == bodies
