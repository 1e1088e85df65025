# SPDX-License-Identifier: Apache-2.0
"""MQTT 5 by Paho, at QoS 1."""

import queue
from typing import Any

from differential.messages.cell import Cell
from differential.part import Answer, Run
from support import paho as mqtt_client

BODIES = ("text", "bytes", "bare")


class Mqtt:
    def __init__(self, run: Run) -> None:
        self.run, self.client = run, mqtt_client.Mqtt(run.broker.port("mqtt"), "sender")

    def send(self, cell: Cell) -> None:
        properties: dict[str, Any] = {"ResponseTopic": "replies/a", "CorrelationData": b"order-7", "UserProperty": [("string", "grün")],
                                      "MessageExpiryInterval": max(1, cell.ttl_ms // 1000)}
        properties |= {"PayloadFormatIndicator": 1, "ContentType": "text/plain"} if cell.body == "text" else {"ContentType": "image/png"}
        payload = cell.binary if cell.body == "bytes" else cell.text.encode()
        reason = self.client.publish(topic(cell.source), payload, **({} if cell.body == "bare" else properties))
        if reason >= 0x80:
            raise AssertionError(f"{cell.name}: PUBACK {reason:#x}")

    def subscribe(self, cell: Cell) -> Subscriber:
        return Subscriber(self.run, cell)

    def close(self) -> None:
        self.client.close()


class Subscriber:
    def __init__(self, run: Run, cell: Cell) -> None:
        self.cell, self.client = cell, mqtt_client.Mqtt(run.broker.port("mqtt"), f"receiver{cell.number}")
        self.client.subscribe(topic(cell.target))

    def receive(self, seconds: int) -> Answer:
        try:
            message = self.client.message(seconds)
        except queue.Empty:
            return {"failure": "no message"}
        properties = vars(message.properties)
        plain = ["ResponseTopic", "ContentType", "PayloadFormatIndicator"]
        answer = {name: properties[name] for name in plain if name in properties}
        if "CorrelationData" in properties:
            answer["CorrelationData"] = self.cell.describe(properties["CorrelationData"])
        if "MessageExpiryInterval" in properties:
            answer["MessageExpiryInterval"] = f"{round(properties['MessageExpiryInterval'] / 3600)} h"
        answer |= {f"user property {name}": value for name, value in properties.get("UserProperty", [])}
        return answer | {"topic": message.topic, "qos": message.qos, "retain": message.retain, "body": self.cell.describe(bytes(message.payload))}

    def close(self) -> None:
        self.client.close()


def topic(address: str) -> str:
    return address.replace(".", "/")
