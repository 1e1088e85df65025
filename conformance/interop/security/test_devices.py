# SPDX-License-Identifier: Apache-2.0
"""The manual's broker for devices: two devices try each row of its table of owned things on each other, with and without its safeguards."""

import json
import uuid
from contextlib import ExitStack, closing, nullcontext, suppress
from pathlib import Path

import jpype
import pytest
from proton import Link

from differential.jvm import java_class
from security.fleet import FIRST_USE, RULES, SET_UP, Device, Fleet, rule, rules, safeguards
from sites.linked import Site
from support import manual, paho, qpid_proton, stomp_py
from support.broker import address_setting, changes, core_settings, wait_until
from support.paho import Will
from support.qpid_proton import Capability, Shape

pytestmark = [pytest.mark.hind_only, pytest.mark.needs("openssl", "keytool")]

LIBRARIES = ["core", "openwire", "qpid"]
KEPT = {"clean": False, "session": 3600}
NOT_AUTHORIZED = 0x87
WAIT_MS = 15_000
NO_FLAGS, JOIN, SUCCESS, START_SCAN = 0, 0x200000, 0x4000000, 0x1000000
ALL = "createAddress createDurableQueue createNonDurableQueue deleteDurableQueue deleteNonDurableQueue send consume browse"
# Addresses on which the permissions do not separate the devices.
COMMON = changes(rule("common.#", "device", ALL), rule("temporary.#", "device", ALL), rule("telemetry.#", "device", "createAddress createDurableQueue send"),
                 rule("common.jobs::workers.common.jobs", "device", ALL), core_settings(temporary_queue_namespace="temporary"),
                 address_setting("common.log.#", history_enabled="true"))


@pytest.fixture(scope="module", params=[True, False], ids=["recipe", "defaults"])
def is_strict(request):
    return request.param


@pytest.fixture(scope="module")
def broker(share_broker, is_strict):
    return share_broker(Fleet, configure=changes(COMMON, *[safeguards] * is_strict))


@pytest.fixture(scope="module")
def devices(broker, artemis):
    return [Device(broker, name, Path(artemis).parent.parent / "lib") for name in ("d1", "d2")]


@pytest.fixture(params=[0, 1], ids=["d1", "d2"])
def owner(request, devices):
    return devices[request.param]


@pytest.fixture
def other(owner, devices):
    return next(it for it in devices if it is not owner)


@pytest.fixture
def site(broker):
    return Site(broker)


@pytest.fixture
def name():
    return f"n{uuid.uuid4().hex[:8]}"


def refused_if(condition, kind, match="may not use"):
    return pytest.raises(kind, match=match) if condition else nullcontext()


def await_offline(site, client_id):
    def is_offline():
        options = json.dumps({"field": "clientID", "operation": "EQUALS", "value": client_id})
        return not any(it["connected"] for it in json.loads(site.manage("broker", "listMqttSessions", options, 1, 1))["data"])

    wait_until(is_offline, what=f"the disconnection of {client_id}")


@pytest.mark.fixed_ports
@pytest.mark.needs("mosquitto_pub")
def test_the_recipe_runs_as_it_is_written(hind, tmp_path):
    manual.require_free([61616, 8161])
    with closing(manual.Terminal(hind, tmp_path)) as terminal:
        terminal.run(SET_UP)
        file = tmp_path / "fleet/etc/broker.xml"
        file.write_text(changes(rules(RULES), safeguards)(file.read_text()))
        try:
            terminal.run(FIRST_USE)
            as_d2 = manual.filled(FIRST_USE[FIRST_USE.index("mosquitto_pub"):], {"-i d1": "-i d2"})
            assert "not authorised" in terminal.run(f"! {as_d2}")
            terminal.await_log("fleet", "User d1 may not use the client id d2")
        finally:
            terminal.run("fleet/bin/artemis-service stop")


def test_an_mqtt_session_is_not_ended_resumed_or_taken_over(owner, other, site, name):
    client_id, topic = f"{owner.name}:{name}", f"devices/{owner.name}/{name}"

    def assert_refused(client_id):
        for options in [{}, {"clean": False}, KEPT, {"version": "3.1.1"}]:
            with pytest.raises(paho.Refused, match="Not authorized"):
                other.mqtt(client_id, **options)

    with owner.mqtt(client_id, will=Will(topic, "will", 1), **KEPT) as client:
        assert client.subscribe(topic) == 1
        assert_refused(client_id)
        assert client.subscribe("news") == 1
    await_offline(site, client_id)
    with owner.mqtt(f"{client_id}-sender", will=Will(topic, "will", 1)) as sender:
        assert_refused(f"{client_id}-sender")
        assert sender.publish(topic, "waiting") == 0
    assert_refused(client_id)
    with owner.mqtt(client_id, **KEPT) as client:
        assert client.present and client.payloads(1) == ["waiting"]


def test_the_permission_to_delete_its_queues_takes_a_session_only_by_default(owner, other, is_strict, name):
    with owner.mqtt(f"{owner.name}:{name}", **KEPT) as client:
        client.subscribe(f"common/{name}")
    with refused_if(is_strict, paho.Refused, "Not authorized"), other.mqtt(f"{owner.name}:{name}", **KEPT) as client:
        assert client.present


def test_no_client_id_or_share_name_deletes_another_users_subscription(owner, other, site, name):
    mqtt_id, stomp_id = f"{owner.name}:{name}", f"{owner.name}:s{name}"
    with owner.mqtt(mqtt_id, **KEPT) as client, owner.stomp(stomp_id) as stomp:
        client.subscribe("news")
        client.subscribe(f"devices/{owner.name}/news")
        stomp.subscribe("news", routing="MULTICAST", durable__subscription__name="news")
    await_offline(site, mqtt_id)
    own = f"{other.name}:{name}"
    for client_id, topic in [(stomp_id, "news"), (f"{mqtt_id}.devices.{owner.name}", "news"), (own, f"$share/{mqtt_id}/news"),
                             (own, f"$share/{mqtt_id}/devices/{owner.name}/news")]:
        # The recipe already refuses the first two client ids.
        with suppress(paho.Refused):
            with other.mqtt(client_id, **KEPT) as client:
                assert client.subscribe(topic) == NOT_AUTHORIZED
                client.unsubscribe(topic)
            other.mqtt(client_id).close()
    assert [site.count(f"{it}.news") for it in (mqtt_id, stomp_id, f"{mqtt_id}.devices.{owner.name}")] == [0, 0, 0]


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_jms_client_id_is_not_taken_over_and_the_recipe_reserves_it(owner, other, is_strict, name, library):
    client_id, topic = f"{owner.name}:{name}", f"common.{name}"
    with owner.jms(library, client_id) as session:
        subscriber = session.createDurableSubscriber(session.createTopic(topic), "s")
        with pytest.raises(jpype.JException), other.jms(library, client_id) as second:
            second.createDurableSubscriber(second.createTopic(topic), "t")
        session.createProducer(session.createTopic(topic)).send(session.createTextMessage("still here"))
        assert subscriber.receive(WAIT_MS).getText() == "still here"
    with ExitStack() as stack:
        with refused_if(is_strict and library == "core", jpype.JException, "jms-client-id"):
            stack.enter_context(other.jms(library, f"{client_id}-free"))
        with refused_if(not is_strict, jpype.JException, "InvalidClientID"):
            stack.enter_context(owner.jms(library, f"{client_id}-free"))


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_durable_subscription_is_not_read_replaced_or_deleted(owner, other, site, is_strict, name, library):
    client_id, topic = f"{owner.name}:{name}", f"common.{name}" if is_strict else f"devices.{owner.name}.{name}"
    with owner.jms(library, client_id) as session:
        session.createDurableSubscriber(session.createTopic(topic), "s").close()
    site.send(topic, "waiting", routing="MULTICAST")
    with other.stomp() as client, pytest.raises(stomp_py.Refused):
        client.subscribe(f"{topic}::{client_id}.s", routing="MULTICAST")
    with other.stomp(client_id) as client, suppress(stomp_py.Refused):
        client.unsubscribe(durable__subscription__name="s")
    for attempt in [lambda it: it.unsubscribe("s"), lambda it: it.createDurableSubscriber(it.createTopic(f"devices.{other.name}.x"), "s")]:
        with suppress(jpype.JException), other.jms(library, client_id) as session:
            attempt(session)
    with owner.jms(library, client_id) as session:
        with closing(session.createDurableSubscriber(session.createTopic(topic), "s")) as subscriber:
            assert subscriber.receive(WAIT_MS) is not None
        session.createDurableSubscriber(session.createTopic(f"{topic}.new"), "s").close()
        site.await_queues(topic, 0)
        session.unsubscribe("s")
        site.await_queues(f"{topic}.new", 0)


@pytest.mark.parametrize("library", ["core", "qpid"])
def test_a_shared_jms_subscription_is_joined_only_by_default(owner, other, site, is_strict, name, library):
    topic = f"common.{name}"
    with owner.jms(library) as first, owner.jms(library) as second, other.jms(library) as foreign:
        for session in (first, second):
            session.createSharedDurableConsumer(session.createTopic(topic), name)
        with refused_if(is_strict, jpype.JException):
            foreign.createSharedDurableConsumer(foreign.createTopic(topic), name)
        [queue] = site.await_queues(topic, 1)
        site.await_consumers(queue, 2 if is_strict else 3)


def test_a_share_group_is_joined_by_default_or_with_a_setting_for_its_queue(owner, other, site, is_strict, name):
    group = f"$share/{name}/common/{name}"
    with owner.mqtt(f"{owner.name}:{name}", **KEPT) as first, other.mqtt(f"{other.name}:{name}", **KEPT) as second:
        assert [it.subscribe(group) for it in (first, first, second)] == [1, 1, NOT_AUTHORIZED if is_strict else 1]
        assert [it.subscribe("$share/workers/common/jobs") for it in (first, second)] == [1, 1]
    with owner.mqtt(f"{owner.name}:{name}", **KEPT) as first, other.mqtt(f"{other.name}:{name}") as second:
        assert second.publish(f"common/{name}", "job") == 0 and first.payloads(1) == ["job"]
        first.unsubscribe(group)
    site.await_queues(f"common.{name}", 0)


@pytest.mark.parametrize("routing", ["ANYCAST", "MULTICAST"])
def test_an_fqqn_captures_no_queue_name(owner, other, site, name, routing):
    topic = f"devices.{owner.name}.{name}"
    names = [name, f"{topic}.inbox", f"{owner.name}:{name}.{topic}"]
    with other.stomp() as client:
        for queue in names:
            client.subscribe(f"devices.{other.name}.{name}::{queue}", queue, ack="auto", routing=routing)
        for queue, user in zip(names, [site.client(), owner.stomp()], strict=False):
            with user:
                user.subscribe(queue, ack="auto")
                client.send(f"devices.{other.name}.{name}::{queue}", "forged", routing=routing)
                user.send(queue, "real")
                assert (user.bodies(1), client.bodies(1)) == (["real"], ["forged"])
        with owner.mqtt(f"{owner.name}:{name}", **KEPT) as device:
            assert device.subscribe(topic.replace(".", "/")) == 1


@pytest.mark.parametrize("library", LIBRARIES)
def test_a_jms_client_uses_its_fqqn_and_captures_no_queue_name(owner, other, site, name, library):
    queue, address = f"devices.{owner.name}.{name}", f"devices.{other.name}.{name}"
    with other.jms(library) as first, owner.jms(library) as second:
        ends = [(first, first.createQueue(f"{address}::{queue}"), "forged"), (second, second.createQueue(queue), "real")]
        for session, destination, text in ends:
            session.createProducer(destination).send(session.createTextMessage(text))
        for session, destination, text in reversed(ends):
            assert session.createConsumer(destination).receive(WAIT_MS).getText() == text
        assert site.await_queues(address, 1) == [f"{queue}@{address}"]


@pytest.mark.parametrize("is_strict", [True], ids=["recipe"], indirect=True)
def test_a_queue_that_another_device_has_set_up_is_not_used_for_a_subscription(owner, other, site, name):
    topic, client_id = f"common.{name}", f"{owner.name}:{name}"
    with other.stomp() as client:
        for queue in (f"{client_id}.{topic}", f"{client_id}.s"):
            client.subscribe(f"{topic}::{queue}", queue, routing="MULTICAST", selector="1 = 2")
    with owner.mqtt(client_id, **KEPT) as device, owner.jms("core", client_id) as session:
        assert device.subscribe(f"common/{name}") == 1
        subscriber = session.createDurableSubscriber(session.createTopic(topic), "s")
        site.send(topic, "news", routing="MULTICAST")
        assert device.payloads(1) == ["news"] and subscriber.receive(WAIT_MS) is not None


def test_a_subscriptions_name_captures_no_queue_name(other, site, name):
    with other.jms("core") as session:
        topic = session.createTopic(f"devices.{other.name}.{name}")
        subscriber = session.createSharedDurableConsumer(topic, name)
        session.createProducer(topic).send(session.createTextMessage("own"))
        site.send(name, "real")
        assert (subscriber.receive(WAIT_MS).getText(), site.count(name)) == ("own", 1)


@pytest.mark.parametrize("library", ["core", "openwire"])
def test_an_xa_branch_is_not_listed_or_decided(owner, other, site, is_strict, name, library):
    xid = java_class(owner.jars, "org.apache.activemq.artemis.core.transaction.impl.XidImpl")(b"branch", 7, name.encode())
    with owner.xa(library) as session, other.xa(library) as second:
        own, foreign = session.getXAResource(), second.getXAResource()

        def assert_refused(*attempts):
            for attempt in attempts:
                with pytest.raises(jpype.JException, match="XAException"):
                    attempt(xid)

        own.start(xid, NO_FLAGS)
        session.createProducer(session.createQueue(f"telemetry.{name}")).send(session.createTextMessage("reading"))
        own.end(xid, SUCCESS)
        with refused_if(is_strict, jpype.JException, "XAException"):
            foreign.start(xid, JOIN)
            foreign.end(xid, SUCCESS)
        assert_refused(foreign.rollback, foreign.prepare, lambda it: foreign.commit(it, True))
        own.prepare(xid)
        assert [len(it.recover(START_SCAN)) for it in (own, foreign)] == [1, 0]
        assert_refused(foreign.rollback, foreign.forget, lambda it: foreign.commit(it, False))
        assert site.count(f"telemetry.{name}") == 0
        own.commit(xid, False)
    assert site.count(f"telemetry.{name}") == 1


def test_a_resumable_link_is_stolen_only_by_its_user(owner, other, site, name):
    def resumable(link):
        link.source.timeout, link.rcv_settle_mode = 60, Link.RCV_SECOND

    def first_body(client):
        return client.receiver(f"common.{name}", Capability("queue"), Shape(resumable), name="link", credit=1).message().body

    with owner.amqp(owner.name) as own, other.amqp(owner.name) as foreign, owner.amqp(owner.name) as again:
        own.send(f"common.{name}", "first", "second", options=[Capability("queue")])
        assert [first_body(it) for it in (own, foreign)] == ["first", "second"]
        site.await_consumers(f"common.{name}", 2)
        assert first_body(again) == "first"
        assert qpid_proton.refused(lambda: own.wait(lambda: False, "the detach")) == "amqp:link:stolen"


def test_the_name_of_a_stream_consumer_is_not_used(owner, other, site, name):
    stream = f"common.log.{name};x-stream-offset=first;x-stream-consumer=reader"
    with owner.stomp() as client:
        client.subscribe(stream)
    site.send(f"common.log.{name}", "entry", routing="MULTICAST")
    with other.stomp() as client, pytest.raises(stomp_py.Refused, match="belongs to another user"):
        client.subscribe(stream, ack="auto")
    with owner.stomp() as client:
        client.subscribe(stream)
        assert client.bodies(1) == ["entry"]


def test_a_temporary_queue_is_read_and_deleted_only_by_default(owner, other, site, is_strict):
    with owner.jms("core") as session, other.jms("core") as foreign, other.amqp() as client:
        queue = session.createTemporaryQueue().getQueueName()
        client.send(queue, "reply")
        with refused_if(is_strict, qpid_proton.LinkDetached, "CONSUME"):
            client.receiver(queue, credit=0).close()
        with refused_if(is_strict, jpype.JException, "DELETE_NON_DURABLE_QUEUE"):
            foreign.getCoreSession().deleteQueue(queue)
        assert site.count(queue) == (1 if is_strict else None)


def test_a_client_id_can_be_tied_to_the_certificate_of_a_shared_user(start_broker, artemis):
    class OneUser(Fleet):
        def create(self):
            super().create()
            (self.instance / "etc/cert-users.properties").write_text("d1=/CN=d.*/\n")

    broker = start_broker(OneUser, configure=changes(core_settings(allowed_client_ids="{commonName}"), rule("units.{clientId}.#", "device", ALL)))
    device = Device(broker, "d2", Path(artemis))
    for client_id in ("d1", ""):
        with pytest.raises(paho.Refused, match="Not authorized"):
            device.mqtt(client_id)
    with device.mqtt("d2") as client:
        assert [client.subscribe(f"units/{it}/#") for it in ("d1", "d2")] == [NOT_AUTHORIZED, 1]
    with device.stomp("d1") as client, pytest.raises(stomp_py.Refused, match="permission"):
        client.send("units.d1.state", "forged")
