# SPDX-License-Identifier: Apache-2.0
"""Management asked over STOMP and over MQTT 5.0, with stomp.py and paho-mqtt."""

import json

import pytest

from support.paho import Mqtt, user_properties
from support.stomp_py import Client, over_stomp

pytestmark = pytest.mark.hind_only


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker()


def test_stomp(broker):
    """STOMP: attributes are read, operations carried out, and refusals say why."""
    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", routing="ANYCAST", ack="auto")
        assert over_stomp(client, "broker", _AMQ_Attribute="Started") == (True, True)
        create = {"_AMQ_OperationName": "createQueue", "parameters": ["made", "made", True, "ANYCAST"]}
        assert over_stomp(client, "broker", **create) == (True, None)
        done, why = over_stomp(client, "broker", **create)
        assert not done and why.startswith("AMQ229019"), why
        client.send("made", "one", routing="ANYCAST")
        assert over_stomp(client, "queue.made", _AMQ_Attribute="MessageCount") == (True, 1)
        assert over_stomp(client, "queue.made", _AMQ_OperationName="removeAllMessages") == (True, 1)


def over_mqtt(client, resource, **asked):
    """The same with user properties and a response topic."""
    parameters = json.dumps(asked.pop("parameters", []))
    client.publish("activemq/management", parameters, 1, ResponseTopic="answers/mine", CorrelationData=resource.encode(),
                   UserProperty=[("_AMQ_ResourceName", resource), *asked.items()])
    answer = client.message()
    assert answer.properties.CorrelationData == resource.encode(), answer.properties
    succeeded = dict(user_properties(answer))["_AMQ_OperationSucceeded"]
    return succeeded == "true", json.loads(answer.payload)[0] if answer.payload else None


def test_mqtt(broker):
    """MQTT 5.0: the same, answered to the response topic with the correlation data."""
    with Mqtt(broker.port("mqtt"), "operator") as client:
        client.subscribe("answers/mine", 1)
        assert over_mqtt(client, "broker", _AMQ_Attribute="Started") == (True, True)
        create = {"_AMQ_OperationName": "createQueue", "parameters": ["mine", "mine", True, "ANYCAST"]}
        assert over_mqtt(client, "broker", **create) == (True, None)
        done, why = over_mqtt(client, "broker", **create)
        assert not done and why.startswith("AMQ229019"), why
        names = over_mqtt(client, "broker", _AMQ_OperationName="getQueueNames", parameters=["ANYCAST"])
        assert "mine" in names[1], names


def test_parameters_of_one_mebibyte_are_taken_and_longer_ones_are_refused(broker):
    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", routing="ANYCAST", ack="auto")
        assert over_stomp(client, "broker", _AMQ_OperationName="createQueue", parameters=["big", "big", True, "ANYCAST"]) == (True, None)

        def send(size):
            return over_stomp(client, "queue.big", _AMQ_OperationName="sendMessage", parameters=[{}, 3, "x" * size, True, None, None])

        assert send(1_000_000)[0]
        done, why = send(1_050_000)
        assert not done and "must not exceed 1048576 bytes" in why, why
        assert over_stomp(client, "queue.big", _AMQ_Attribute="MessageCount") == (True, 1)
