# SPDX-License-Identifier: Apache-2.0
"""Routing as each protocol sees it: refusals, clients that do not wait, and properties that the engine acts on."""

import fcntl
import socket
import struct

import pytest
from proton import Message, byte, symbol
from proton.utils import BlockingConnection

from support import raw_amqp as amqp
from support import raw_mqtt as mqtt
from support.broker import address_setting, changes, wait_until
from support.raw_amqp import described, encoded, text, truth, uint
from support.raw_stomp import RawStomp

SETTINGS = changes(
    address_setting("fixed.#", auto_create_queues="false", default_address_routing_type="ANYCAST"),
    address_setting("latest", default_last_value_queue="true"))
FRAME_PAYLOAD = 60_000
SIOCOUTQNSD = 0x894B


def stomp_send(destination, body, headers=""):
    return f"SEND\ndestination:{destination}\ndestination-type:ANYCAST\n{headers}\n".encode() + body + b"\0"


def subscribe(broker, queue):
    client = RawStomp(broker.port("stomp"))
    client.connect()
    client.send(f"SUBSCRIBE\nid:0\ndestination:{queue}\nsubscription-type:ANYCAST\nreceipt:1\n\n\0")
    client.expect("RECEIPT")
    return client


def stomp_conversation(bodies):
    return b"CONNECT\naccept-version:1.2\nhost:h\n\n\0" + b"".join(stomp_send("q", body) for body in bodies) + b"DISCONNECT\n\n\0"


def mqtt_conversation(bodies):
    connect = mqtt.packet(1, mqtt.text("MQTT") + b"\4\2\0\x3c" + mqtt.text("hasty"))
    return connect + b"".join(mqtt.packet(3, mqtt.text("q") + body) for body in bodies) + mqtt.packet(14)


def amqp_conversation(bodies):
    data = amqp.SASL + amqp.plain("a", "a") + amqp.AMQP + encoded(amqp.OPEN, text("hasty"))
    data += encoded(amqp.BEGIN, None, uint(0), uint(1 << 30), uint(1 << 30))
    source, target = described(amqp.SOURCE), described(amqp.TARGET, text("q"))
    data += encoded(amqp.ATTACH, text("link"), uint(0), truth(False), None, None, source, target, None, None, uint(0))
    for number, body in enumerate(bodies):
        section = b"\0\x53\x75\xb0" + struct.pack(">I", len(body)) + body
        for at in range(0, len(section), FRAME_PAYLOAD):
            end = at + FRAME_PAYLOAD
            fields = uint(0), uint(number), b"\xa0\1t", uint(0), truth(True), truth(end < len(section))
            data += encoded(amqp.TRANSFER, *fields, payload=section[at:end])
    return data + encoded(amqp.DETACH, uint(0), truth(True)) + encoded(amqp.END) + encoded(amqp.CLOSE)


CONVERSATIONS = {"stomp": stomp_conversation, "mqtt": mqtt_conversation, "amqp": amqp_conversation}


def is_sent(client):
    """Whether the socket has transmitted everything, its FIN included. A reset would discard the rest."""
    return fcntl.ioctl(client, SIOCOUTQNSD, bytes(4)) == bytes(4)


@pytest.mark.parametrize("protocol", CONVERSATIONS)
def test_messages_of_a_client_that_sends_and_closes_without_reading_are_kept(broker, protocol):
    with subscribe(broker, "q") as consumer:
        for bodies in [b"one"], [b"x" * 300] * 300, [b"x" * 110_000, b"last"]:
            with socket.create_connection(("127.0.0.1", broker.port(protocol))) as client:
                client.sendall(CONVERSATIONS[protocol](bodies))
                client.shutdown(socket.SHUT_WR)
                wait_until(lambda client=client: is_sent(client), what="an empty send queue", pause=0)
            assert [consumer.expect("MESSAGE")[2] for _ in bodies] == bodies


def test_an_anycast_message_without_a_queue_is_refused_on_each_protocol(start_broker):
    broker = start_broker(configure=SETTINGS)
    with RawStomp(broker.port("stomp")) as client:
        client.connect()
        client.send(stomp_send("fixed.a", b"x", "receipt:1\n"))
        client.expect("ERROR", message="AMQ339001: Destination does not exist: fixed.a".replace(":", "\\c"))
    connection = BlockingConnection(f"127.0.0.1:{broker.port('amqp')}", timeout=10)
    message = Message(address="fixed.a", body="x", annotations={symbol("x-opt-jms-dest"): byte(0)})
    delivery = connection.create_sender(None).send(message, error_states=[])
    assert (delivery.remote_state, delivery.remote.condition.name) == (delivery.REJECTED, "amqp:not-found")
    connection.close()
    with mqtt.RawMqtt(broker.port("mqtt")) as publisher:
        publisher.connect("publisher")
        publisher.publish("fixed/a", b"x")
        topic_name_invalid = 0x90
        assert publisher.expect(mqtt.PUBACK).reason == topic_name_invalid


def test_duplicate_ids_and_last_values_are_shared_between_protocols(start_broker):
    broker = start_broker(configure=SETTINGS)
    connection = BlockingConnection(f"127.0.0.1:{broker.port('amqp')}", timeout=10)
    for queue, name, kept in ("once", "_AMQ_DUPL_ID", b"stomp"), ("latest", "_AMQ_LVQ_NAME", b"amqp"):
        with RawStomp(broker.port("stomp")) as client:
            client.connect()
            client.send(stomp_send(queue, b"stomp", f"{name}:key\nreceipt:1\n"))
            client.expect("RECEIPT")
        sender = connection.create_sender(queue)
        sender.send(Message(body="amqp", properties={name: "key"}))
        sender.send(Message(body="end"))
        with subscribe(broker, queue) as consumer:
            assert [consumer.expect("MESSAGE")[2] for _ in range(2)] == [kept, b"end"]
    connection.close()


def test_an_amqp_group_sequence_of_minus_one_closes_the_group(broker):
    connection = BlockingConnection(f"127.0.0.1:{broker.port('amqp')}", timeout=10)
    with subscribe(broker, "q") as first, subscribe(broker, "q") as second:
        sender = connection.create_sender("q")
        for sequence in 1, 0xFFFF_FFFF, 1:
            sender.send(Message(body="x", group_id="g", group_sequence=sequence))
        for consumer in first, first, second:
            consumer.expect("MESSAGE", JMSXGroupID="g")
    connection.close()
