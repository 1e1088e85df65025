# SPDX-License-Identifier: Apache-2.0
"""Addresses and queues that belong to one client: `{user}` and `{clientId}` in a match, private temporary queues, and `createAddress`."""

import struct
import subprocess

import pytest

from sites.linked import Site, addresses
from support import manual, qpid_proton, raw_openwire
from support.broker import PASSWORD, USER, address_setting, changes, core_settings
from support.oidc import WithLogins, properties_module
from support.paho import Mqtt
from support.raw_core import EXCEPTION, XaSession, simple_string
from support.raw_openwire import CONSUMER_INFO, RawOpenWire, accepted
from support.stomp_py import Client, Refused

pytestmark = pytest.mark.hind_only

DEVICES = ["d1", "d2", "#", "+", "*", "d1/x", "d1.x"]
CREATE_QUEUE, TOPIC = -12, 101
QUEUE_PERMISSIONS = ["send", "consume", "createDurableQueue", "createNonDurableQueue"]
WITHOUT_ADDRESSES = "".join(f'<permission type="{it}" roles="device"/>' for it in QUEUE_PERMISSIONS)


@pytest.fixture(scope="module")
def broker(share_broker):
    by_user = manual.examples("docs/guides/security.md", "### One rule for all devices", "xml")
    rules = by_user + by_user.replace("devices.{user}", "clients.{clientId}")
    rules += f'<security-setting match="fixed.#">{WITHOUT_ADDRESSES}</security-setting>'
    users = "".join(f"\\{it} = p\n" for it in DEVICES)
    files = {"artemis-users.properties": f"a = a\n{users}".encode(), "artemis-roles.properties": f"amq = a\ndevice = {','.join(DEVICES)}\n".encode()}
    configure = changes(lambda xml: xml.replace("<security-settings>", f"<security-settings>{rules}", 1), addresses("fixed.queue", "fixed.topic"),
                        address_setting("fixed.manual", auto_create_addresses="false"), core_settings(temporary_queues_private="true"))
    return share_broker(WithLogins, logins=properties_module(), files=files, configure=configure)


def device(broker, user, client_id=""):
    return Mqtt(broker.port("mqtt"), client_id, user=user, password="p")


def test_a_device_reaches_only_its_own_topics(broker):
    with device(broker, "d1") as own, device(broker, "d2", "unit") as other:
        assert own.subscribe("devices/d1/#") == 1
        assert own.publish("devices/d1/state", "on") == 0 and own.payloads(1) == ["on"]
        assert other.publish("devices/d1/state") == other.subscribe("devices/d1/#") == 0x87
        assert {other.subscribe(it) for it in ["devices/+/state", "devices/#", "#", "clients/else/x", "devices/{user}/x"]} == {0x87}
        assert other.subscribe("clients/unit/#") == other.subscribe("devices/d2/+") == 1


@pytest.mark.parametrize("name", DEVICES[2:])
def test_a_name_with_a_wildcard_or_a_delimiter_widens_nothing(broker, name):
    with device(broker, name) as client:
        assert {client.subscribe(it) for it in ["devices/#", "devices/+/#", "devices/d1/#", "devices/d1/x/#"]} == {0x87}
        assert client.publish("devices/d1/x/y") == 0x87


def test_why_and_route_name_the_rule(broker, hind):
    def run(*words):
        login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
        return subprocess.run([hind, *words, *login], capture_output=True, text=True, timeout=60, check=False).stdout

    with device(broker, "d1"):
        assert "devices.{user}.#" in run("route", "devices.d1.state", "--for-user", "d1")
    with Client(broker.port("stomp")) as administrator, pytest.raises(Refused):
        administrator.send("devices.a.state", "x")
    assert "devices.{user}.#" in run("why", "devices.a.state")


def test_a_temporary_queue_has_consumers_only_on_its_connection(broker):
    with qpid_proton.Client(broker) as owner, qpid_proton.Client(broker) as other:
        replies = owner.receiver(None, qpid_proton.Shape(qpid_proton.dynamic))
        assert qpid_proton.refused(lambda: other.receiver(replies.address)) == "amqp:unauthorized-access"
        other.send(replies.address, "reply")
        assert replies.bodies(1) == ["reply"]
        owner.receiver(replies.address).close()


def test_no_client_adds_an_address_or_a_routing_type_without_the_permission(broker):
    for is_temporary in (False, True):
        with XaSession(broker.port("core"), "d1", "p") as core:
            multicast = struct.pack(">?bi?", False, 0, -1, False)
            core.write(CREATE_QUEUE, simple_string("fixed.queue") + simple_string("fixed.added") + bytes([0, 0, is_temporary, 1]) + multicast)
            assert core.packet()[0] == EXCEPTION
    with Client(broker.port("stomp"), login="d1", passcode="p") as stomp, pytest.raises(Refused):
        stomp.subscribe("fixed.queue", routing="MULTICAST")
    with Client(broker.port("stomp"), login="d1", passcode="p") as stomp, pytest.raises(Refused):
        stomp.send("fixed.topic", "x", routing="ANYCAST")
    for topic, exists in [("fixed.manual", False), ("fixed.topic", True)]:
        with RawOpenWire(broker.port("core")) as client:
            fields = client.consumer + b"\0" + raw_openwire.nested(TOPIC, raw_openwire.string(topic)) + struct.pack(">i", 100) + bytes(18)
            assert accepted(client.open("d1", "p").request(CONSUMER_INFO, fields)) == exists
    site = Site(broker)
    assert [site.manage(f"address.fixed.{it}", "getRoutingTypesAsJSON") for it in ("queue", "topic", "manual")] == ['["ANYCAST"]', '["MULTICAST"]', None]
