# SPDX-License-Identifier: Apache-2.0
"""MQTT 3.1.1 by paho-mqtt: QoS 1, and sessions that wait for their subscriber."""

import uuid

from paho.mqtt.client import CallbackAPIVersion, Client

from .link import CONNECT_SECONDS, HEART_BEAT_SECONDS, Broken, Link

PORT = 1883


class MqttLink(Link):
    """A subscriber's session is named by its stream and outlives the connection; a publisher's is new each time."""

    def __init__(self, host, stream, session=False, on_message=None):
        super().__init__(host, PORT, on_message)
        self.client = Client(CallbackAPIVersion.VERSION2, stream if session else f"{stream}-{uuid.uuid4().hex[:8]}",
                             clean_session=not session, reconnect_on_failure=False)
        self.client.username_pw_set("a", "a")
        self.client.connect_timeout = CONNECT_SECONDS
        self.client.on_connect = lambda _c, _u, _flags, reason, _p: self.ended() if reason.is_failure else self.answers.put("connected")
        self.client.on_publish = lambda _c, _u, number, _reason, _p: self.answers.put(number)
        self.client.on_subscribe = lambda _c, _u, number, _reasons, _p: self.answers.put(number)
        self.client.on_message = lambda _c, _u, message: self.on_message(host, message.payload.decode())
        self.client.on_disconnect = lambda *_: self.ended()
        try:
            self.client.connect(host, PORT, keepalive=HEART_BEAT_SECONDS)
            self.client.loop_start()
            self.answer(CONNECT_SECONDS)
        except (OSError, TimeoutError, Broken) as failure:
            self.close()
            raise Broken(str(failure)) from failure

    def wait_for(self, number):
        try:
            while self.answer() != number:
                pass
        except TimeoutError as silence:
            raise Broken(str(silence)) from silence

    def send(self, stream, body):
        self.wait_for(self.client.publish(topic(stream), body, qos=1).mid)

    def reserve(self, stream):
        """Makes the session that keeps the stream until somebody takes it up."""
        keeper = MqttLink(self.host, stream, session=True)
        keeper.subscribe(stream)
        keeper.close()

    def subscribe(self, stream):
        _, number = self.client.subscribe(topic(stream), qos=1)
        self.wait_for(number)

    def close(self):
        self.client.disconnect()
        self.client.loop_stop()


def topic(stream):
    return stream.replace(".", "/")
