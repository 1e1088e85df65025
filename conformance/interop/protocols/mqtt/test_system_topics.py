# SPDX-License-Identifier: Apache-2.0
"""The statistics and client events under $SYS."""

import json

import pytest

from support.broker import wait_until
from support.console import WithViewer
from support.paho import Mqtt
from support.stomp_py import Client, Refused

pytestmark = pytest.mark.hind_only
LAST = "$SYS/broker/bytes/sent"


def statistics(client):
    client.subscribe("$SYS/broker/#")
    values = {}
    while LAST not in values:
        message = client.message()
        assert message.retain
        values[message.topic] = message.payload.decode()
    return {topic.removeprefix("$SYS/broker/"): value for topic, value in values.items()}


def test_a_new_subscription_gets_all_values_and_then_the_changes(broker):
    with Mqtt(broker.port("mqtt"), "away", session=60) as away:
        away.subscribe("news")
        away.publish("other", "kept", retain=True)
    with Mqtt(broker.port("mqtt")) as client:
        client.publish("news", "waits")
        values = statistics(client)
        expected = {"clients/connected": "1", "clients/disconnected": "1", "clients/total": "2", "retained messages/count": "1",
                    "store/messages/count": "2", "publish/messages/received": "2", "subscriptions/count": "2"}
        assert values.items() >= expected.items() and values["version"].startswith("hind version") and int(values["bytes/received"]) > 50
        client.publish("news", "again")
        changes = {}
        while LAST not in changes:
            message = client.message(30)
            changes[message.topic] = message.payload
        assert changes["$SYS/broker/publish/messages/received"] == b"3" and "$SYS/broker/version" not in changes


def test_events_name_the_client_and_the_reason(broker):
    port = broker.port("mqtt")
    with Mqtt(port) as watcher:
        watcher.subscribe("$SYS/brokers/+/clients/+/+")

        def event():
            message = watcher.message()
            members = json.loads(message.payload)
            assert (members["clientid"], members["username"], members["ipaddress"]) == ("a/b", "a", "127.0.0.1")
            assert message.topic.split("/")[-2:] == ["a%2Fb", "disconnected" if "reason" in members else "connected"]
            return members.get("reason")

        Mqtt(port, "a/b").close()
        assert [event(), event()] == [None, "normal"]
        first, second = Mqtt(port, "a/b"), Mqtt(port, "a/b")
        first.gone()
        first.client.loop_stop()
        second.drop()
        assert [event() for _ in range(4)] == [None, "takenover", None, "tcp_closed"]


def test_only_a_permitted_user_sees_them_and_no_client_can_forge_them(start_broker):
    class WithDevice(WithViewer):
        def create(self):
            super().create()
            self.rewrite("artemis-users.properties", r"\Z", "\ndevice=device")
            self.rewrite("artemis-roles.properties", r"\Z", "\ndevices=device")
            self.rewrite("broker.xml", r'(<permission type="(?!manage|view|edit)\w+" roles="amq)', r"\1,devices")

    broker = start_broker(WithDevice, anonymous=False)
    with Mqtt(broker.port("mqtt"), user="device", password="device") as device, Mqtt(broker.port("mqtt")) as operator:
        device.subscribe("$SYS/#")
        statistics(operator)
        with Client(broker.port("stomp")) as forger, pytest.raises(Refused):
            forger.send("$SYS.broker.version", "forged", routing="MULTICAST")
        assert device.publish("$SYS/broker/version", "forged") >= 0x80
        device.publish("$SYS/broker/connection/edge/state", "1")
        assert (device.message().topic, device.messages.empty()) == ("$SYS/broker/connection/edge/state", True)
        wait_until(lambda: operator.message().payload == b"1")
