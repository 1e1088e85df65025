# SPDX-License-Identifier: Apache-2.0
"""The rights of an open connection end when its user loses them: on each protocol, and with each kind of login module."""

import subprocess
import threading
import time
from contextlib import ExitStack

import pytest
from proton import Delivery
from proton.utils import LinkDetached

from security.ldap import LOGIN, Directory, with_permissions
from security.test_http_logins import ALLOW, ANSWERS, Service
from sites.linked import Site, addresses
from support import qpid_proton
from support.broker import changes, core_settings, wait_until
from support.oidc import Provider, WithLogins, properties_module
from support.paho import Mqtt, Will
from support.raw_core import CREATE_CONSUMER, XaSession, simple_string, xid
from support.raw_openwire import CONSUMER_INFO, RawOpenWire, accepted
from support.stomp_py import Client, Refused

pytestmark = pytest.mark.hind_only

PROTOCOLS = ["stomp", "mqtt", "amqp", "core", "openwire"]
QUICK = core_settings(security_invalidation_interval=1000, configuration_file_refresh_period=100)
WITHDRAWN = "HIND2108"
SECONDS = 30


def replace(broker, name, old, new):
    file = broker.instance / "etc" / name
    assert old in file.read_text()
    (written := file.with_suffix(".new")).write_text(file.read_text().replace(old, new))
    written.replace(file)


def with_ann(start_broker, *more):
    users = {"artemis-users.properties": b"a = a\nann = ann\n", "artemis-roles.properties": b"amq = a,ann\n"}
    logins = properties_module().replace(";", " reload=true;")
    configure = changes(QUICK, addresses(" ".join(["out", *PROTOCOLS[:1], *PROTOCOLS[2:]]), "mqtt"), *more)
    return start_broker(WithLogins, logins=logins, files=users, configure=configure)


def stomp_sends(client, address="out"):
    try:
        client.send(address, "x")
    except Refused:
        return False
    return True


def open_clients(stack, broker):
    """Ann has a consumer and a producer on each protocol. Returns, for each, a function that tells whether a send is accepted."""
    stomp, stomp_consumer = (stack.enter_context(Client(broker.port("stomp"), login="ann", passcode="ann")) for _ in range(2))
    stomp_consumer.subscribe("stomp")
    mqtt, mqtt_consumer = (stack.enter_context(Mqtt(broker.port("mqtt"), it, user="ann", password="ann", session=600)) for it in ("out", "in"))
    mqtt_consumer.subscribe("mqtt")
    amqp, amqp_consumer = (qpid_proton.Client(broker, user="ann", password="ann") for _ in range(2))
    stack.callback(amqp.forget)
    stack.callback(amqp_consumer.forget)
    amqp_consumer.receiver("amqp")
    link = amqp.sender("out")
    core = stack.enter_context(XaSession(broker.port("core"), "ann", "ann"))
    core.write(CREATE_CONSUMER, bytes(8) + simple_string("core") + b"\0\0\0")
    core.start(xid(1, b"g", b"b"))
    openwire, openwire_consumer = (stack.enter_context(RawOpenWire(broker.port("core"))).open("ann", "ann") for _ in range(2))
    assert accepted(openwire_consumer.request(CONSUMER_INFO, openwire_consumer.subscription("openwire")))

    def core_sends():
        try:
            core.send("out", "x")
        except AssertionError:
            return False
        return True

    def amqp_sends():
        try:
            return link.send("x").state == Delivery.ACCEPTED
        except LinkDetached:
            return False

    return {"stomp": lambda: stomp_sends(stomp), "mqtt": lambda: mqtt.publish("elsewhere") < 0x80, "amqp": amqp_sends, "core": core_sends,
            "openwire": lambda: accepted(openwire.send("out", b"x"))}


@pytest.mark.parametrize("change", [("artemis-roles.properties", "a,ann", "a"), ("artemis-users.properties", "ann = ann", ""),
                                    ("artemis-users.properties", "ann = ann", "ann = new")], ids=["role", "user", "password"])
def test_sends_and_consumers_end_on_every_protocol(start_broker, change):
    broker = with_ann(start_broker)
    site, queues = Site(broker), [it.replace("mqtt", "in.mqtt") for it in PROTOCOLS]
    with ExitStack() as stack:
        senders = open_clients(stack, broker)
        for queue in queues:
            site.await_consumers(queue, 1)
        assert [name for name, sends in senders.items() if sends()] == PROTOCOLS
        replace(broker, *change)
        for queue in queues:
            site.await_consumers(queue, 0)
        assert [name for name, sends in senders.items() if sends()] == []
    site.send("stomp", "kept")
    assert site.count("stomp") == 1


def test_a_changed_security_setting_ends_a_consumer_and_returns_its_message(start_broker):
    broker = with_ann(start_broker)
    site = Site(broker)
    site.send("stomp", "unacknowledged")
    with Client(broker.port("stomp"), login="ann", passcode="ann") as client:
        client.subscribe("stomp")
        client.message()
        replace(broker, "broker.xml", "<security-settings>", '<security-settings><security-setting match="stomp"/>')
        with pytest.raises(Refused, match="CONSUME"):
            client.message(SECONDS)
    site.await_consumers("stomp", 0)
    assert site.count("stomp") == 1


def test_the_will_of_a_removed_user_is_not_published(start_broker):
    broker = with_ann(start_broker)
    with Mqtt(broker.port("mqtt"), "watcher") as watcher:
        watcher.subscribe("wills")
        removed = Mqtt(broker.port("mqtt"), "removed", user="ann", password="ann", will=Will("wills", "of ann"))
        replace(broker, "artemis-users.properties", "ann = ann", "")
        wait_until(lambda: removed.publish("elsewhere") >= 0x80, SECONDS, "the refusal", pause=0.1)
        removed.drop()
        Mqtt(broker.port("mqtt"), "stays", will=Will("wills", "of a")).drop()
        assert watcher.payloads(1) == ["of a"]
        watcher.assert_silent()


def test_a_setting_turns_the_rechecks_off(start_broker):
    checked, unchecked = with_ann(start_broker), with_ann(start_broker, core_settings(security_recheck_enabled="false"))
    with Client(unchecked.port("stomp"), login="ann", passcode="ann") as keeps, Client(checked.port("stomp"), login="ann", passcode="ann") as loses:
        for broker in (unchecked, checked):
            replace(broker, "artemis-users.properties", "ann = ann", "")
        wait_until(lambda: not stomp_sends(loses), SECONDS, "the refusal", pause=0.1)
        assert stomp_sends(keeps) and WITHDRAWN not in unchecked.log_text()


@pytest.mark.needs("node")
def test_a_token_ends_with_its_expiry_also_while_its_provider_is_down(start_broker):
    with Provider() as provider:
        broker = start_broker(WithLogins, logins=provider.module(maxClockSkew=0, cacheKeysSeconds=1) + properties_module(), configure=QUICK)
        expiry = int(time.time()) + 8
        with Client(broker.port("stomp"), passcode=provider.sign(provider.claims(exp=expiry))[0]) as client:
            provider.fail("reset")
            wait_until(lambda: not stomp_sends(client), SECONDS, "the refusal", pause=0.1)
        assert time.time() >= expiry
    assert "its token has expired" in broker.log_text()


def test_the_last_verdict_of_a_login_service_stands_while_it_fails(start_broker, monkeypatch):
    with Service() as service:
        threading.Thread(target=service.serve_forever, daemon=True).start()
        broker = start_broker(WithLogins, logins=service.module(), configure=QUICK)
        with Client(broker.port("stomp"), login="ann", passcode="right") as client:
            monkeypatch.setitem(ANSWERS, "right", (500, ALLOW))
            asked = len(service.requests)
            wait_until(lambda: len(service.requests) > asked + 2, SECONDS, "three failed checks")
            assert stomp_sends(client)
            monkeypatch.setitem(ANSWERS, "right", (200, ALLOW | {"roles": []}))
            wait_until(lambda: not stomp_sends(client), SECONDS, "the refusal", pause=0.1)
        service.shutdown()


@pytest.mark.needs("slapd", "slapadd", "slapmodify")
def test_a_role_ends_when_the_directory_has_withdrawn_it(start_broker, tmp_path):
    with Directory(tmp_path) as directory:
        modules = LOGIN.format(port=directory.port).strip().removeprefix("activemq {").removesuffix("};")
        broker = start_broker(WithLogins, logins=modules, configure=changes(QUICK, with_permissions))
        with Client(broker.port("stomp"), login="ann", passcode="of-ann") as client:
            directory.stop()
            wait_until(lambda: "Cannot query the LDAP server" in broker.log_text(), SECONDS, "a failed check")
            assert stomp_sends(client, "staff.a")
            removal = b"dn: cn=staff,ou=roles,dc=example,dc=org\nchangetype: modify\nreplace: member\nmember: cn=nobody\n"
            subprocess.run(["slapmodify", "-f", directory.configuration], input=removal, check=True, timeout=60)
            directory.start()
            wait_until(lambda: not stomp_sends(client, "staff.a"), SECONDS, "the refusal", pause=0.1)
