# SPDX-License-Identifier: Apache-2.0
"""MQTT 3.1.1 by paho-mqtt: QoS 1, and sessions that wait for their subscriber."""

import uuid

from paho.mqtt.client import Client

from ha.link import CONNECT_SECONDS, HEART_BEAT_SECONDS, Broken, Link, OnMessage
from support.paho import Mqtt

PORT = 1883


class MqttLink(Link):
    """A subscriber's session is named by its stream and outlives the connection; a publisher's is new each time."""

    def __init__(self, host: str, stream: str, session: bool = False, on_message: OnMessage | None = None, port: int = PORT) -> None:
        super().__init__(host, port, on_message)
        self.port = port
        try:
            Mqtt(port, stream if session else f"{stream}-{uuid.uuid4().hex[:8]}", "3.1.1", clean=not session, keepalive=HEART_BEAT_SECONDS,
                 host=host, on_message=lambda message: self.on_message(host, message.payload.decode()), listen=self.listen)
            self.answer(CONNECT_SECONDS)
        except (OSError, TimeoutError, Broken) as failure:
            self.close()
            raise Broken(str(failure)) from failure

    def listen(self, client: Client) -> None:
        """All answers go into one queue, so that the end of the connection ends any wait at once."""
        self.client = client
        client.connect_timeout = CONNECT_SECONDS
        client.on_connect = lambda _c, _u, _flags, reason, _p: self.ended() if reason.is_failure else self.answers.put("connected")
        client.on_publish = client.on_subscribe = lambda _c, _u, number, _reason, _p: self.answers.put(number)
        client.on_disconnect = lambda *_: self.ended()

    def wait_for(self, number: int | None) -> None:
        try:
            while self.answer() != number:
                pass
        except TimeoutError as silence:
            raise Broken(str(silence)) from silence

    def send(self, stream: str, body: str) -> None:
        self.wait_for(self.client.publish(topic(stream), body, qos=1).mid)

    def reserve(self, stream: str) -> None:
        """Makes the session that keeps the stream until somebody takes it up."""
        keeper = MqttLink(self.host, stream, session=True, port=self.port)
        keeper.subscribe(stream)
        keeper.close()

    def subscribe(self, stream: str) -> None:
        _, number = self.client.subscribe(topic(stream), qos=1)
        self.wait_for(number)

    def close(self) -> None:
        self.client.disconnect()
        self.client.loop_stop()


def topic(stream: str) -> str:
    return stream.replace(".", "/")
