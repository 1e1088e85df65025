# SPDX-License-Identifier: Apache-2.0
"""paho-mqtt with its answers in queues, so that a test reads as a sequence of commands."""

import queue
import socket
from collections.abc import Callable, Mapping
from typing import Any, Self

from paho.mqtt.client import Client, MQTTMessage, MQTTv5, MQTTv31, MQTTv311
from paho.mqtt.enums import CallbackAPIVersion
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.reasoncodes import ReasonCode
from paho.mqtt.subscribeoptions import SubscribeOptions

from support.broker import PASSWORD, USER

VERSIONS = {"3.1": MQTTv31, "3.1.1": MQTTv311, "5": MQTTv5}
WAIT = 10
SILENCE = 0.3  # seconds in which nothing may arrive; what does arrive comes within milliseconds


class Refused(Exception):
    """The broker did not let the client in; `reason` is its code."""

    def __init__(self, reason: ReasonCode) -> None:
        super().__init__(str(reason))
        self.reason: int = reason.value


def properties(packet: int, values: Mapping[str, Any]) -> Properties:
    """Properties of that packet type, by paho's names (`SessionExpiryInterval=…`)."""
    made = Properties(packet)
    for name, value in values.items():
        setattr(made, name, value)
    return made


class Will:
    """What CONNECT leaves behind; the rest are its properties by paho's names."""

    def __init__(self, topic: str, payload: str | bytes, qos: int = 0, retain: bool = False, **values: Any) -> None:
        self.topic, self.payload, self.qos, self.retain, self.values = topic, payload, qos, retain, values


class Mqtt:
    """One connection of paho-mqtt that waits for the answer to each thing it asks.

    `session` is how long the session outlives the connection, in seconds; in 3.x any but 0 means CleanSession=0.
    `tls`: what paho is to know of certificates (`ca_certs`, `certfile`, `keyfile`). Further keywords are properties of CONNECT
    by paho's names. `on_message` gets each message, before its acknowledgement, instead of the queue `messages`.
    `listen` sets its own callbacks on paho's client, and the constructor then does not wait for CONNACK.
    """

    def __init__(self, port: int, client: str = "", version: str = "5", clean: bool = True, session: int = 0, will: Will | None = None,
                 keepalive: int = 60, manual: bool = False, websocket: bool = False, user: str | None = USER,
                 password: str | None = PASSWORD, tls: Mapping[str, Any] | None = None, host: str = "127.0.0.1",
                 on_message: Callable[[MQTTMessage], None] | None = None, listen: Callable[[Client], None] | None = None,
                 **values: Any) -> None:
        self.version = version
        self.messages: queue.Queue[MQTTMessage] = queue.Queue()
        self.acks: queue.Queue[tuple[int, list[ReasonCode]]] = queue.Queue()
        self.disconnects: queue.Queue[tuple[bool, ReasonCode]] = queue.Queue()
        self.connects: queue.Queue[tuple[bool, ReasonCode, Any]] = queue.Queue()
        self.published: dict[int, ReasonCode] = {}
        old: dict[str, Any] = {} if version == "5" else {"clean_session": clean and not session}
        self.client = Client(CallbackAPIVersion.VERSION2, client_id=client, protocol=VERSIONS[version], manual_ack=manual,
                             transport="websockets" if websocket else "tcp", reconnect_on_failure=False, **old)
        if websocket:
            self.client.ws_set_options(path="/mqtt")
        if user is not None:
            self.client.username_pw_set(user, password)
        if tls is not None:
            self.client.tls_set(**tls)
        if will:
            self.client.will_set(will.topic, will.payload, will.qos, will.retain,
                                 properties(PacketTypes.WILLMESSAGE, will.values) if version == "5" else None)
        self.client.on_connect = lambda _c, _u, flags, reason, given: self.connects.put((flags.session_present, reason, given))
        self.client.on_message = lambda _c, _u, message: (on_message or self.messages.put)(message)
        self.client.on_subscribe = self.client.on_unsubscribe = lambda _c, _u, mid, reasons, given: self.acks.put((mid, reasons))
        self.client.on_publish = lambda _c, _u, mid, reason, given: self.published.__setitem__(mid, reason)
        self.client.on_disconnect = lambda _c, _u, flags, reason, given: self.disconnects.put((flags.is_disconnect_packet_from_server, reason))
        extra: dict[str, Any] = {}
        if version == "5":
            if session:
                values["SessionExpiryInterval"] = session
            extra = {"clean_start": clean, "properties": properties(PacketTypes.CONNECT, values)}
        if listen:
            listen(self.client)
        self.client.connect(host, port, keepalive, **extra)
        self.client.loop_start()
        if listen:
            return
        self.present, reason, self.given = self.connects.get(timeout=WAIT)
        if reason.is_failure:
            self.client.loop_stop()
            raise Refused(reason)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self, reason: int = 0, **values: Any) -> None:
        """DISCONNECT, and wait until the broker closes: what it does then is done, whatever another connection says next."""
        if self.client.is_connected():
            watched = self.watched()
            extra: dict[str, Any] = {}
            if self.version == "5":
                extra = {"reasoncode": ReasonCode(PacketTypes.DISCONNECT, identifier=reason),
                         "properties": properties(PacketTypes.DISCONNECT, values) if values else None}
            self.client.disconnect(**extra)
            self.gone()
            if watched:
                wait_for_end(watched)
        self.client.loop_stop()

    def watched(self) -> socket.socket | None:
        """The connection's socket once more, which stays open when paho closes its own."""
        sock = self.client.socket()
        return sock.dup() if type(sock) is socket.socket else None  # one of TLS cannot be

    def drop(self) -> None:
        """Ends the connection without DISCONNECT."""
        sock: Any = self.client.socket()
        sock.shutdown(socket.SHUT_RDWR)
        self.gone()
        self.client.loop_stop()

    def gone(self, seconds: float = WAIT) -> tuple[bool, int]:
        """Waits for the end of the connection: whether the broker said so with a DISCONNECT, and its reason."""
        said, reason = self.disconnects.get(timeout=seconds)
        return said, reason.value

    def publish(self, topic: str, payload: str | bytes = b"", qos: int = 1, retain: bool = False, **values: Any) -> int:
        """Publishes and waits until the exchange is over; the answer is the reason code."""
        extra: dict[str, Any] = {"properties": properties(PacketTypes.PUBLISH, values)} if values else {}
        info = self.client.publish(topic, payload, qos, retain, **extra)
        info.wait_for_publish(WAIT)
        assert info.is_published(), f"no acknowledgement of {payload[:40]!r} to {topic}"
        reason = self.published.get(info.mid)
        return reason.value if reason else 0

    def subscribe(self, topic: str, qos: int = 1, identifier: int | None = None, **options: Any) -> int:
        """Subscribes; the answer is the reason code. `options` by paho's names (`noLocal`, `retainAsPublished`, `retainHandling`)."""
        if self.version == "5":
            extra: dict[str, Any] = {"options": SubscribeOptions(qos, **options)}
            if identifier:
                extra["properties"] = properties(PacketTypes.SUBSCRIBE, {"SubscriptionIdentifier": identifier})
            _, mid = self.client.subscribe(topic, **extra)
        else:
            _, mid = self.client.subscribe(topic, qos)
        return self.ack(mid)

    def unsubscribe(self, topic: str) -> int:
        _, mid = self.client.unsubscribe(topic)
        return self.ack(mid)

    def ack(self, mid: int | None) -> int:
        acknowledged, reasons = self.acks.get(timeout=WAIT)
        assert acknowledged == mid, (acknowledged, mid)
        return reasons[0].value if reasons else 0

    def message(self, seconds: float = WAIT) -> MQTTMessage:
        """The next message; raises `queue.Empty` when none comes."""
        return self.messages.get(timeout=seconds)

    def payloads(self, count: int) -> list[str]:
        return [self.message().payload.decode() for _ in range(count)]

    def settle(self, message: MQTTMessage) -> None:
        """Acknowledges, where the client was made with `manual=True`."""
        self.client.ack(message.mid, message.qos)

    def assert_silent(self, seconds: float = SILENCE) -> None:
        try:
            message = self.messages.get(timeout=seconds)
        except queue.Empty:
            return
        raise AssertionError(f"nothing should arrive, came {message.topic}: {message.payload[:80]!r}")


def wait_for_end(sock: socket.socket) -> None:
    """Reads until the peer closes."""
    sock.settimeout(WAIT)
    try:
        while sock.recv(65536):
            pass
    except ConnectionError:
        pass
    finally:
        sock.close()


def user_properties(message: MQTTMessage) -> list[tuple[str, str]]:
    return getattr(message.properties, "UserProperty", [])
