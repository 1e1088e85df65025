#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the golden data of a format level with a given `hind` program. See conformance/golden/README.md.

The expectations come from what this script sent, not from what the broker answers.
"""

import argparse
import base64
import json
import shutil
import struct
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from sites.mirror_link import MirrorLink, command, long, message
from support import raw_amqp, raw_core, raw_mqtt
from support.broker import ACTIVE, PASSWORD, USER, Broker, free_offset, limit_time, wait_until
from support.raw_mqtt import CONNACK, CONNECT, PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, SUBSCRIBE, UNSUBACK, UNSUBSCRIBE, RawMqtt
from upgrade.clients import SECONDS, Stomp, commit_branch, is_retained, prepare_large_branch, retain
from upgrade.journal import segments

GOLDEN = Path(__file__).resolve().parents[2] / "golden"
IN_SYNC = "AMQ221024"
WAITS_FOR_PEER = "waiting for the other broker"
YEAR_2100 = 4102444800000
NEVER = 0xFFFFFFFF
Json = dict[str, Any]


class Instance(Broker):
    """A broker with the golden configuration, whose one port serves every protocol."""

    def __init__(self, program: Path, offset: int, role: str = "", peer_offset: int = 0, node: str | None = None) -> None:
        """It is a broker of a pair if it has a `role`, and a cluster node with these further settings if it has `node`."""
        pair = (GOLDEN / "pair.xml").read_text() if role else "" if node is None else (GOLDEN / "cluster.xml").read_text() + node
        xml = (GOLDEN / "broker.xml").read_text().replace("@PAIR@", pair).replace("@ROLE@", role)
        xml = xml.replace("@PORT@", str(61616 + offset)).replace("@PEER_PORT@", str(61616 + peer_offset))
        super().__init__(program, ["--no-autotune"], offset=offset, configure=lambda _: xml)
        self.ready = IN_SYNC if role == "backup" else ACTIVE

    def port(self, name: str = "") -> int:
        return int(super().port("core"))

    def keep_histories(self) -> None:
        """Adds the address settings of history.xml. Call it before the start."""
        xml = self.configure("") if self.configure else ""
        self.configure = lambda _: xml.replace("<address-settings>", "<address-settings>" + (GOLDEN / "history.xml").read_text())

    def command(self, *words: str) -> str:
        return subprocess.run([self.instance / "bin" / "artemis", *words], check=True, capture_output=True, text=True, timeout=60).stdout

    def start_until(self, line: str) -> int:
        """Starts the broker and waits for a log line. Returns where this run's log begins."""
        mark = int(self.launch())
        self.wait_for(line, mark)
        return mark

    def wait_for(self, line: str, mark: int) -> None:
        wait_until(lambda: line in self.log_text(mark), 60, f"the log line {line}")

    def save(self, folder: Path) -> None:
        """Copies the data, without lock files and without the journal files that wait for use."""
        for path in sorted((self.instance / "data").rglob("*")):
            if path.is_file() and "lock" not in path.name and path.suffix != ".tmp" and path.read_bytes().strip(b"\0"):
                assert str(self.home).encode() not in path.read_bytes(), f"{path} names a path of this machine"
                copy = folder / path.relative_to(self.instance / "data")
                copy.parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(path, copy)


class Writer:
    """Fills a broker, and collects the steps by which the test checks the result."""

    def __init__(self, broker: Instance) -> None:
        self.steps: list[Json] = []
        self.held: list[RawMqtt] = []
        self.connect(broker)

    def connect(self, broker: Instance) -> None:
        self.broker, self.port = broker, broker.port()
        self.stomp = Stomp(self.port)
        self.manage, self.create_queue = self.stomp.manage, self.stomp.create_queue

    def lose_consumer(self, queue: str, count: int, acknowledged: list[str]) -> None:
        """Receives `count` messages, acknowledges some and drops the connection, which counts as a delivery of the others."""
        with Stomp(self.port) as consumer:
            consumer.subscribe(queue)
            for headers, body in [consumer.message() for _ in range(count)]:
                if body.decode() in acknowledged:
                    consumer.command("ACK", {"id": headers["ack"]})
        wait_until(lambda: self.manage(f"queue.{queue}", "getConsumerCount") == 0, 30, f"the end of the consumer of {queue}")

    def expect_result(self, resource: str, operation: str, parameters: list[object], result: object) -> None:
        self.steps.append({"manage": [resource, operation, parameters], "expect": result})

    def expect_messages(self, protocol: str, queue: str, messages: list[Any]) -> None:
        """The queue holds exactly these messages. The test consumes them with this protocol."""
        self.expect_result(f"queue.{queue}", "getMessageCount", [], len(messages))
        if messages:
            self.steps.append({protocol: queue, "expect": messages})

    def expect_bodies(self, queue: str, bodies: list[str]) -> None:
        self.expect_messages("stomp", queue, [{"body": body} for body in bodies])

    def expect_packets(self, packets: list[bytes], answers: list[Json]) -> None:
        """An MQTT connection that sends these packets gets exactly these answers."""
        self.steps.append({"mqtt": [packet.hex() for packet in packets], "expect": answers})

    def save(self, file: Path, **facts: object) -> None:
        head = "".join(f" {json.dumps(name)}: {json.dumps(value)},\n" for name, value in facts.items())
        steps = ",\n".join(f"  {json.dumps(step, ensure_ascii=False)}" for step in self.steps)
        file.write_text(f'{{\n{head} "steps": [\n{steps}\n ]\n}}\n', encoding="utf-8")


def stomp_messages(writer: Writer) -> None:
    headers = {"priority": "7", "expires": str(YEAR_2100), "correlation-id": "c-1", "colour": "grün"}
    writer.stomp.put("stomp", "text: grün", headers)
    writer.stomp.put("stomp", "bytes", {"content-length": "5"})
    writer.stomp.put("stomp", "not persistent", {"persistent": "false"})
    writer.expect_messages("stomp", "stomp", [headers | {"body": "text: grün", "persistent": "true"}, {"body": "bytes"}])


def core_messages(writer: Writer) -> None:
    values = {"boolean": True, "byte": -8, "short": 16, "int": 32, "long": 1 << 40, "float": 1.5, "double": 2.25, "string": "grün"}
    typed = [{"type": kind, "key": f"a_{kind}", "value": json.dumps(value, ensure_ascii=False).strip('"')} for kind, value in values.items()]
    url = f"tcp://127.0.0.1:{writer.port}?minLargeMessageSize=2048"
    producer = ["producer", "--url", url, "--message-count", "1", "--destination"]
    writer.broker.command(*producer, "core", "--message", "by Core", "--group", "g-1", "--properties", json.dumps(typed))
    writer.broker.command(*producer, "core.large", "--message", "large by Core " * 100)
    properties = {f"a_{kind}": value for kind, value in values.items()}
    writer.expect_messages("core", "core", [{"body": "by Core", "durable": True, "properties": properties | {"_AMQ_GROUP_ID": "g-1"}}])
    writer.expect_messages("stomp", "core.large", [{"body": {"$repeat": ["large by Core ", 100]}}])


def amqp_messages(writer: Writer) -> None:
    def section(code: int, value: bytes) -> bytes:
        return bytes([0, 0x53, code]) + value

    def mapping(entry: bytes) -> bytes:
        return bytes([0xC1, len(entry) + 1, 2]) + entry

    text, symbol = raw_amqp.text, raw_amqp.symbol
    annotation = symbol("x-opt-origin") + text("golden")
    head = raw_amqp.described(0x70, raw_amqp.truth(True)) + section(0x72, mapping(annotation))
    properties = raw_amqp.described(0x73, text("id-1"), None, None, text("a subject")) + section(0x74, mapping(text("n") + raw_amqp.uint(7)))
    value = properties + section(0x77, text("by AMQP")) + section(0x78, mapping(symbol("x-footer") + text("f")))
    large = b"large by AMQP " * 200
    data = properties + section(0x75, struct.pack(">BI", 0xB0, len(large)))
    with raw_amqp.RawAmqp(writer.port, seconds=60).log_in() as link:
        target = raw_amqp.described(raw_amqp.TARGET, text("amqp"), None, None, None, None, None, symbol("queue"))
        link.say(raw_amqp.ATTACH, text("in"), raw_amqp.uint(0), raw_amqp.truth(False), None, None, raw_amqp.described(raw_amqp.SOURCE),
                 target, None, None, raw_amqp.uint(0))
        link.answer(raw_amqp.ATTACH)
        link.expect_credit()
        for number, bare in enumerate([value, data + large]):
            # A message that arrives in one frame is never stored as a large one.
            transfer = [raw_amqp.uint(0), raw_amqp.uint(number), bytes([0xA0, 1, number]), raw_amqp.uint(0), raw_amqp.truth(False)]
            link.say(raw_amqp.TRANSFER, *transfer, raw_amqp.truth(True), payload=head + bare[:-1])
            link.say(raw_amqp.TRANSFER, *transfer, raw_amqp.truth(False), payload=bare[-1:])
            assert link.answer(raw_amqp.DISPOSITION).fields[4][0] == raw_amqp.ACCEPTED
    # A broker must not change the bare message (AMQP 1.0, 3.2).
    writer.expect_messages("amqp", "amqp", [{"$contains": [annotation.hex(), value.hex()]},
                                            {"$contains": [annotation.hex(), data.hex(), {"$repeat": [b"large by AMQP ".hex(), 200]}]}])


def large_body(writer: Writer) -> None:
    """Longer than one chunk of a large message's file."""
    writer.stomp.put("large", "0123456789" * 13200, {"content-length": "132000"})
    writer.expect_messages("stomp", "large", [{"body": {"$repeat": ["0123456789", 13200]}}])


def deliveries(writer: Writer) -> None:
    for body in ["acknowledged", "delivered once"]:
        writer.stomp.put("redelivered", body)
    writer.lose_consumer("redelivered", 2, ["acknowledged"])
    writer.stomp.put("redelivered", "new")
    writer.expect_messages("stomp", "redelivered", [{"body": "delivered once", "redelivered": "true"}, {"body": "new", "redelivered": "false"}])
    writer.stomp.put("delayed", "waits for its redelivery")
    writer.lose_consumer("delayed", 1, [])
    writer.stomp.put("scheduled", "waits for the year 2100", {"AMQ_SCHEDULED_TIME": str(YEAR_2100)})
    for queue, body in [("delayed", "waits for its redelivery"), ("scheduled", "waits for the year 2100")]:
        writer.expect_result(f"queue.{queue}", "getScheduledCount", [], 1)
        writer.expect_result(f"queue.{queue}", "deliverScheduledMessages", [""], None)
        writer.expect_bodies(queue, [body])


def duplicate_ids(writer: Writer) -> None:
    for queue in ["unique", "cleared"]:
        writer.stomp.put(queue, "first", {"_AMQ_DUPL_ID": "d-1"})
    writer.manage("address.cleared", "clearDuplicateIdCache")
    for queue, bodies in [("unique", ["first"]), ("cleared", ["first", "second"])]:
        writer.steps.append({"send": {"destination": queue, "_AMQ_DUPL_ID": "d-1"}, "body": "second"})
        writer.expect_bodies(queue, bodies)


def pages(writer: Writer) -> None:
    bodies = [f"paged {number:02} " + "." * 40 for number in range(20)]
    for body in bodies:
        writer.stomp.put("paged.kept", body)
    acknowledged = bodies[0:20:3]
    writer.lose_consumer("paged.kept", len(bodies), acknowledged)
    # These stay in a page that is still open, and so in the journal.
    late = ["late 1", "late 2"]
    for body in late:
        writer.stomp.put("paged.kept", body)
    left = [{"body": body, "redelivered": "true"} for body in bodies if body not in acknowledged]
    writer.expect_messages("stomp", "paged.kept", left + [{"body": body, "redelivered": "false"} for body in late])
    for body in bodies[:10]:
        writer.stomp.put("paged.purged", body)
    assert writer.manage("queue.paged.purged", "removeAllMessages") == 10
    writer.expect_bodies("paged.purged", [])


def branch_name(global_id: str) -> str:
    """A branch as management names it."""
    return base64.urlsafe_b64encode(b"branch" + global_id.encode() + bytes([7, 0, 0, 0])).decode()


def xa_branches(writer: Writer) -> None:
    """One branch is committed, one is committed by an operator, and two stay in doubt."""
    name = branch_name
    writer.create_queue("xa.out")
    for global_id in ["committed", "heuristic", "to commit", "to roll back"]:
        writer.stomp.put("xa.in", f"taken by {global_id}")
        branch = raw_core.xid(7, global_id.encode(), b"branch")
        session = raw_core.XaSession(writer.port, USER, PASSWORD)
        session.start(branch)
        session.consume_one("xa.in")
        session.send("xa.out", f"sent by {global_id}")
        session.prepare(branch)
        if global_id == "committed":
            session.commit(branch)
        session.close()
    assert writer.manage("broker", "commitPreparedTransaction", name("heuristic"))
    writer.expect_result("broker", "listHeuristicCommittedTransactions", [], [name("heuristic")])
    writer.expect_result("broker", "listPreparedTransactions", [], [{"$contains": [name(it)]} for it in ["to commit", "to roll back"]])
    writer.expect_result("broker", "commitPreparedTransaction", [name("to commit")], True)
    writer.expect_result("broker", "rollbackPreparedTransaction", [name("to roll back")], True)
    writer.expect_bodies("xa.in", ["taken by to roll back"])
    writer.expect_bodies("xa.out", ["sent by committed", "sent by heuristic", "sent by to commit"])


def resources_and_settings(writer: Writer) -> None:
    writer.create_queue("options", **{"filter-string": "colour = 'red'", "max-consumers": 3, "ring-size": 5, "last-value-key": "key"})
    writer.manage("queue.options", "pause", True)
    for operation, result in {"getFilter": "colour = 'red'", "getMaxConsumers": 3, "getRingSize": 5, "getLastValueKey": "key",
                              "isPaused": True}.items():
        writer.expect_result("queue.options", operation, [], result)
    writer.stomp.put("deleted", "gone with its queue")
    writer.manage("broker", "destroyQueue", "deleted", True, False)
    writer.manage("broker", "deleteAddress", "deleted")
    for operation in ["getQueueNames", "getAddressNames"]:
        writer.expect_result("broker", operation, [], {"$lacks": "deleted"})
    for match in ["set.#", "unset.#"]:
        writer.manage("broker", "addAddressSettings", match, json.dumps({"maxDeliveryAttempts": 77}))
    writer.manage("broker", "removeAddressSettings", "unset.#")
    writer.expect_result("broker", "getAddressSettingsAsJSON", ["set.a"], {"maxDeliveryAttempts": 77})
    writer.expect_result("broker", "getAddressSettingsAsJSON", ["unset.a"], {"maxDeliveryAttempts": None})
    writer.manage("broker", "addSecuritySettings", "secured.#", "senders", *[""] * 7)
    writer.expect_result("broker", "getRolesAsJSON", ["secured.a"], [{"name": "senders", "send": True, "consume": False}])
    for queue in ["divert.from", "divert.to"]:
        writer.create_queue(queue)
    writer.manage("broker", "createDivert", "divert", "divert", "divert.from", "divert.to", True, None, None)
    writer.steps.append({"send": {"destination": "divert.from"}, "body": "diverted"})
    writer.expect_bodies("divert.from", [])
    writer.expect_bodies("divert.to", ["diverted"])


def mqtt_connect(client: str, version: int = 4, clean: bool = False, will: tuple[str, str] | None = None) -> bytes:
    """A CONNECT without keep-alive. A session that is not clean never expires. A will is retained and has QoS 1."""
    flags = 0xC0 | (2 if clean else 0) | (0x2C if will else 0)
    properties = raw_mqtt.written({} if clean else {raw_mqtt.SESSION_EXPIRY: NEVER}) if version == 5 else b""
    texts = [client, *(will or ()), USER, PASSWORD]
    head = raw_mqtt.text("MQIsdp" if version == 3 else "MQTT") + bytes([version, flags, 0, 0])
    return bytes(raw_mqtt.packet(CONNECT, head + properties + b"".join(map(raw_mqtt.text, texts))))


def mqtt_client(writer: Writer, client: str, version: int = 4, clean: bool = False, will: tuple[str, str] | None = None) -> RawMqtt:
    """A client that stays connected until the broker ends."""
    connection = RawMqtt(writer.port, version, 30)
    connection.send(mqtt_connect(client, version, clean, will))
    assert connection.expect(CONNACK).reason == 0
    writer.held.append(connection)
    return connection


def publish(client: RawMqtt, topic: str, payload: str, qos: int = 1, retain: bool = False, **properties: str) -> None:
    client.publish(topic, payload, qos, identifier=1, dup=False, retain=retain, **properties)
    client.expect(PUBACK if qos == 1 else PUBREC)
    if qos == 2:
        client.answer(PUBREL, 1)
        client.expect(PUBCOMP)


def mqtt_sessions(writer: Writer) -> None:
    publisher, reader = mqtt_client(writer, "publisher", 5, clean=True), mqtt_client(writer, "reader")
    for topic in ["news/+", "unwanted"]:
        reader.subscribe(topic, 2)
    reader.send(raw_mqtt.packet(UNSUBSCRIBE, b"\0\2" + raw_mqtt.text("unwanted"), 2))
    reader.expect(UNSUBACK)
    ids = {}
    for payload, qos in [("completed", 2), ("received", 2), ("in flight", 1)]:
        publish(publisher, "news/a", payload, qos)
        ids[payload] = reader.expect(PUBLISH).id
        if qos == 2:
            reader.answer(PUBREC, ids[payload])
            reader.expect(PUBREL)
        if payload == "completed":
            reader.answer(PUBCOMP, ids[payload])
    leave(reader)
    publish(publisher, "news/b", "queued")
    publish(publisher, "unwanted", "not subscribed")
    # QoS 2 from the client: id 1 is released, id 9 is not.
    sender = mqtt_client(writer, "sender", 3)
    publish(sender, "nobody", "released", 2)
    sender.publish("news/c", "exactly once", 2, 9)
    sender.expect(PUBREC)
    again = raw_mqtt.packet(PUBLISH, raw_mqtt.text("news/c") + b"\0\x09exactly once", 0x0C)
    writer.expect_packets([mqtt_connect("sender", 3), again], [{"kind": CONNACK}, {"kind": PUBREC, "id": 9}])
    writer.expect_result("queue.reader.news.*", "getMessageCount", [], 3)
    writer.expect_packets([mqtt_connect("reader")], [
        {"kind": CONNACK, "present": True}, {"kind": PUBREL, "id": ids["received"]},
        {"topic": "news/a", "payload": "in flight", "qos": 1, "dup": True, "id": ids["in flight"]},
        {"topic": "news/b", "payload": "queued", "qos": 1, "dup": False}, {"topic": "news/c", "payload": "exactly once", "qos": 2}])
    for clean in [False, True]:
        leave(mqtt_client(writer, "ended", clean=clean))
    writer.expect_packets([mqtt_connect("ended")], [{"kind": CONNACK, "present": False}])


def leave(client: RawMqtt) -> None:
    client.send(raw_mqtt.packet(raw_mqtt.DISCONNECT))
    assert client.closed()


def mqtt_5_properties(writer: Writer) -> None:
    reader = mqtt_client(writer, "reader5", 5)
    subscription_id = b"\x0b\x2a"
    reader.send(raw_mqtt.packet(SUBSCRIBE, b"\0\1\2" + subscription_id + raw_mqtt.text("five") + b"\1", 2))
    reader.expect(raw_mqtt.SUBACK)
    leave(reader)
    # Content type, response topic and correlation data.
    values = {3: "text/plain", 8: "answers/five", 9: "c-1"}
    publish(mqtt_client(writer, "publisher5", 5, clean=True), "five", "by MQTT 5", 1, False, **{f"p{key}": it for key, it in values.items()})
    properties = [subscription_id.hex()] + [(bytes([key]) + raw_mqtt.text(value)).hex() for key, value in values.items()]
    writer.expect_packets([mqtt_connect("reader5", 5)], [
        {"kind": CONNACK, "present": True}, {"topic": "five", "payload": "by MQTT 5", "properties": {"$contains": properties}}])


def expect_retained(writer: Writer, topic: str, payload: str | None) -> None:
    subscribe = raw_mqtt.packet(SUBSCRIBE, b"\0\1" + raw_mqtt.text(topic) + b"\1", 2)
    retained = [{"topic": topic, "payload": payload, "retain": True}] if payload else []
    writer.expect_packets([mqtt_connect("watcher", clean=True), subscribe], [{"kind": CONNACK}, {"kind": raw_mqtt.SUBACK}, *retained])


def retained_and_wills(writer: Writer, level: int) -> None:
    publisher = mqtt_client(writer, "retainer", clean=True)
    for topic, payloads in [("state/kept", ["replaced", "current"]), ("state/cleared", ["cleared", ""])]:
        for payload in payloads:
            publish(publisher, topic, payload, retain=True)
        expect_retained(writer, topic, payloads[-1])
    # The builds of level 1 do not store the will of a clean session.
    for client, clean in [("persistent", False), ("clean", True)][:level]:
        mqtt_client(writer, client, clean=clean, will=(f"will/{client}", "offline"))
        expect_retained(writer, f"will/{client}", "offline")


def raise_level(writer: Writer, level: int) -> None:
    """A store stays at level 2 until it needs a record of a higher one."""
    if level > 2:
        writer.stomp.create_bridge("bridge")
        writer.expect_result("broker", "getBridgeNames", [], ["bridge"])


def write_single(program: Path, folder: Path, level: int) -> None:
    """A broker that was restarted once and then killed with clients connected."""
    with Instance(program, free_offset()) as broker:
        writer = Writer(broker)
        parts: list[Callable[[Writer], None]] = [core_messages, amqp_messages, large_body, duplicate_ids, resources_and_settings]
        for part in parts:
            part(writer)
        assert broker.stop() == 0
        broker.start()
        writer.connect(broker)
        for part in [stomp_messages, deliveries, pages, xa_branches, mqtt_sessions, mqtt_5_properties]:
            part(writer)
        retained_and_wills(writer, level)
        raise_level(writer, level)
        broker.kill9()
        broker.save(folder / "single")
        writer.save(folder / "single.json")


def write_pair(program: Path, folder: Path, level: int) -> None:
    """A pair that was split by a forced activation, has merged, and was stopped backup first."""
    def fill(writer: Writer, label: str) -> list[str]:
        bodies = [f"{label} {number} " + "." * 200 for number in range(4)]
        for body in bodies:
            writer.stomp.put("paged.pair", body)
        writer.stomp.put("large", f"{label} " * 400)
        return bodies

    first, second = free_offset(), free_offset()
    with Instance(program, first, "primary", second) as primary, Instance(program, second, "backup", first) as backup:
        writer = Writer(primary)
        node_id = writer.manage("broker", "getNodeID")
        primary.wait_for(IN_SYNC, 0)
        raise_level(writer, level)
        common = fill(writer, "common")
        backup.kill9()
        of_primary = fill(writer, "primary")
        primary.kill9()
        mark = backup.start_until(WAITS_FOR_PEER)
        backup.command("activation", "force", "--node-id", node_id)
        backup.wait_for(ACTIVE, mark)
        writer.connect(backup)
        of_backup = fill(writer, "backup")
        mark = len(backup.log_text().encode())
        primary.launch()
        backup.wait_for(IN_SYNC, mark)
        assert "merged from" in primary.log_text(), "the primary has the higher epoch, so the backup should have yielded"
        assert backup.stop() == 0
        assert primary.stop() == 0
        writer.expect_result("broker", "getNodeID", [], node_id)
        writer.expect_bodies("paged.pair", common + of_primary + of_backup)
        writer.expect_messages("stomp", "large", [{"body": {"$repeat": [f"{label} ", 400]}} for label in ["common", "primary", "backup"]])
        primary.save(folder / "primary")
        backup.save(folder / "backup")
        writer.save(folder / "pair.json", node_id=node_id)


def write_set(program: Path, folder: Path) -> None:
    """The killed primary of a set of three, whose spare has replaced its replica."""
    first, second = free_offset(), free_offset()
    with Instance(program, first, "primary", second) as primary, Instance(program, second, "backup", first) as backup:
        spare = Instance(program, free_offset(), "backup", first)
        spare.ready = "Waiting as a spare"
        with spare:
            backup.kill9()
            spare.wait_for(IN_SYNC, 0)
            primary.wait_for("rises to format level 6", 0)
            Writer(primary).stomp.put("set", "synced")
            primary.kill9()
            primary.save(folder / "set")


def cluster_state(node: Instance, member: Instance) -> None:
    """Remote bindings, a group, deletions of retained messages, a connector and a bridge."""
    with Stomp(node.port()) as here, Stomp(member.port()) as there:
        for address, routing in [("news", "MULTICAST"), ("grouped", "ANYCAST")]:
            here.manage("broker", "createAddress", address, routing)
        there.create_subscription("daily", "news")
        there.create_subscription("red", "news", **{"filter-string": "colour = 'red'"})
        there.create_subscription("gone", "news")
        there.create_queue("grouped")
        here.wait_for_binding("grouped", "grouped")
        there.manage("broker", "destroyQueue", "gone")
        here.wait_for_binding("news", "gone", is_bound=False)
        here.put("grouped", "the first of its group", {"JMSXGroupID": "g"})
        here.create_bridge("bridge")
    for topic, deleter in [("own", node), ("foreign", member)]:
        for payload in ["to be deleted", ""]:
            retain(deleter.port(), topic, payload)
            wait_until(lambda: is_retained(node.port(), topic) == bool(payload), SECONDS, topic, pause=0.05)  # noqa: B023


def large_transactions(node: Instance) -> None:
    """A large commit, and large XA branches that are committed, ended by an operator either way, and in doubt."""
    with Stomp(node.port()) as client:
        client.create_wide_address("wide")
        client.begin_large_commit("wide", 3)
        client.expect("RECEIPT")
        for name in ["committed", "forced", "undone", "in doubt"]:
            client.put("taken", f"taken by {name}")
        for name in ["committed", "forced", "undone", "in doubt"]:
            prepare_large_branch(node.port(), name, "wide", "taken")
        commit_branch(node.port(), "committed")
        assert client.manage("broker", "commitPreparedTransaction", branch_name("forced"))
        assert client.manage("broker", "rollbackPreparedTransaction", branch_name("undone"))


def write_cluster(program: Path, folder: Path) -> None:
    """A killed node of a cluster of three, and a node that has scaled down to the third."""
    decides = '<grouping-handler name="g"><type>LOCAL</type><address>grouped</address></grouping-handler>'
    departs = "<ha-policy><primary-only><scale-down><connectors><connector-ref>peer</connector-ref></connectors></scale-down></primary-only></ha-policy>"
    first, second, third = free_offset(), free_offset(), free_offset()
    with (Instance(program, first, "", second, decides) as node, Instance(program, second, "", first, "") as member,
          Instance(program, third, "", second, departs) as departed):
        with Stomp(node.port()) as here, Stomp(departed.port()) as there:
            here.manage("broker", "createAddress", "leaving", "MULTICAST")
            there.create_subscription("leaving", "leaving")
            here.wait_for_binding("leaving", "leaving")
        cluster_state(node, member)
        large_transactions(node)
        assert departed.stop() == 0
        target = Stomp(member.port()).manage("broker", "getNodeID")
        # Both forms of the entry end with a space and the target's id.
        wait_until(lambda: any(f" {target}".encode() in it for it in segments(node.instance / "data")), SECONDS, "the redirect")
        node.kill9()
        node.save(folder / "node")
        departed.save(folder / "departed")


def write_mirror(program: Path, folder: Path) -> None:
    """The middle of a chain, whose own target is down."""
    broker = Instance(program, free_offset())
    connection = '<amqp-connection name="dr" uri="tcp://127.0.0.1:1" auto-start="false"><mirror address-filter="!answers,!replies"/></amqp-connection>'
    xml = broker.configure("") if broker.configure else ""
    broker.configure = lambda _: xml.replace("<acceptors>", f"<broker-connections>{connection}</broker-connections><acceptors>")
    with broker, MirrorLink(broker.port()) as link:
        queue = {"name": "paged.mirrored", "routing-type": "ANYCAST"}
        link.attach().event(command("createQueue", raw_amqp.text(json.dumps(queue))))
        for number in range(1, 21):
            link.event(message("paged.mirrored", number))
        link.event(command("postAck", long(21), "paged.mirrored"))
        client = Stomp(broker.port())
        client.put("own", "own")
        client.subscribe("own", "auto")
        client.message()
        client.command("UNSUBSCRIBE", {"id": "own"})
        wait_until(lambda: client.count("own") == 0, SECONDS, "the acknowledgement")
        client.manage("broker", "destroyQueue", "own")
        broker.kill9()
        broker.save(folder / "mirror")
        broker.start()


def write_stamps(program: Path, folder: Path) -> None:
    """Address settings with stamps that management has set, replaced and removed, and a stamped message."""
    with Instance(program, free_offset()) as broker:
        client = Stomp(broker.port())
        every = dict.fromkeys(("stampArrivalTime", "stampNodeId", "stampClientId", "stampSourceAddress"), True)
        anonymous = {"stampClientId": False, "stampSourceAddress": False}
        for match, stamps in (("stamped.#", anonymous), ("stamped.#", every), ("stamped.anonymous", anonymous), ("removed", every)):
            client.manage("broker", "addAddressSettings", match, json.dumps(stamps))
        client.manage("broker", "removeAddressSettings", "removed")
        client.put("stamped.all", "stamped")
        broker.kill9()
        broker.save(folder / "stamps")


def write_counts(program: Path, folder: Path) -> None:
    """Address settings that preserve delivery counts, which management has set, replaced, unset and removed."""
    with Instance(program, free_offset()) as broker:
        client = Stomp(broker.port())
        for match, value in (("kept.#", False), ("kept.#", True), ("kept.not", False), ("unset", True), ("unset", None), ("removed", True)):
            client.manage("broker", "addAddressSettings", match, json.dumps({"preserveDeliveryCountOnRedistribution": value}))
        client.manage("broker", "removeAddressSettings", "removed")
        broker.kill9()
        broker.save(folder / "counts")


def write_history(program: Path, folder: Path) -> None:
    """A killed broker with sealed and open pages of histories, a large body, a trimmed history, and a stored and a removed offset."""
    def expect(stream: str, bodies: list[Any], first: int) -> None:
        messages = [{"x-stream-offset": str(offset), "body": body} for offset, body in enumerate(bodies)]
        writer.steps.append({"stomp": stream, "expect": messages[first:]})

    broker = Instance(program, free_offset())
    broker.keep_histories()
    with broker:
        writer = Writer(broker)
        kept, trimmed = ([f"{name} {number:02} " + "." * 40 for number in range(count)] for name, count in [("kept", 24), ("trimmed", 40)])
        # A message without a queue is in its entry; the others are in the record that follows it.
        for body in kept[:-1]:
            writer.stomp.put("history.kept", body)
        writer.stomp.put("history.kept", kept[-1], {"destination-type": "MULTICAST"})
        for body in trimmed:
            writer.stomp.put("history.trimmed", body, {"destination-type": "MULTICAST"})
        for body in ["large " * 500, "small"]:
            writer.stomp.put("history.large", body, {"destination-type": "MULTICAST"})
        for consumer in ["billing", "removed"]:
            writer.stomp.read_stream(f"history.kept;x-stream-offset=first;x-stream-consumer={consumer}", 5)
        assert writer.manage("broker", "removeStoredOffset", "history.kept", "removed")
        # Only the broker knows where its pages begin.
        oldest = int(writer.stomp.read_stream("history.trimmed;x-stream-offset=first", 1)[0]["x-stream-offset"])
        assert oldest > 0
        broker.kill9()
        broker.save(folder / "history")
    writer.steps.append({"send": {"destination": "history.kept"}, "body": "new"})
    for options, first in [("first", 0), ("17", 17), ("first;x-stream-consumer=billing", 5), ("first;x-stream-consumer=removed", 0)]:
        expect(f"history.kept;x-stream-offset={options}", [*kept, "new"], first)
    expect("history.trimmed;x-stream-offset=first", trimmed, oldest)
    expect("history.large;x-stream-offset=first", [{"$repeat": ["large ", 500]}, "small"], 0)
    writer.save(folder / "history.json")


def write_quiet(program: Path, folder: Path) -> None:
    """A killed broker whose history compaction has rewritten, before and after its last message."""
    broker = Instance(program, free_offset())
    broker.keep_histories()
    xml = broker.configure("") if broker.configure else ""
    broker.configure = lambda _: xml.replace("<journal-compact-min-files>0<", "<journal-compact-min-files>2<")
    bodies = ["first", "second", "third"]
    with broker:
        writer = Writer(broker)
        for body in bodies:
            writer.stomp.put("history.quiet", body, {"destination-type": "MULTICAST"})
            for _ in range(80):
                writer.stomp.put("passing", "." * 400)
                writer.manage("queue.passing", "removeAllMessages")
        broker.kill9()
        broker.save(folder / "quiet")
    messages = [{"x-stream-offset": str(offset), "body": body} for offset, body in enumerate([*bodies, "new"])]
    writer.steps.append({"send": {"destination": "history.quiet"}, "body": "new"})
    writer.steps.append({"stomp": "history.quiet;x-stream-offset=first", "expect": messages})
    writer.save(folder / "quiet.json")


def write_owner(program: Path, folder: Path) -> None:
    """A killed broker with the owner of a stored offset, which an operator has set to a time between two messages."""
    broker = Instance(program, free_offset())
    broker.keep_histories()
    with broker:
        writer = Writer(broker)
        writer.stomp.put("history.owned", "old", {"destination-type": "MULTICAST"})
        between = round(time.time() + 0.002, 3)
        wait_until(lambda: time.time() > between + 0.002)
        writer.stomp.put("history.owned", "new", {"destination-type": "MULTICAST"})
        assert writer.manage("broker", "setStoredOffset", "history.owned", "reader", f"timestamp={between:.3f}") == 0
        broker.kill9()
        broker.save(folder / "owner")
    writer.steps.append({"stomp": "history.owned;x-stream-offset=first;x-stream-consumer=reader", "expect": [{"body": "new"}]})
    writer.save(folder / "owner.json")


def write_drained(program: Path, folder: Path) -> None:
    """A killed cluster node that has deleted its queue of a shared subscription, which continues on the other node."""
    first, second = free_offset(), free_offset()
    with Instance(program, first, "", second, "") as node, Instance(program, second, "", first, "") as member:
        here, there = Writer(node), Writer(member)
        leaving = mqtt_client(here, "leaving", 5)
        for client in (leaving, mqtt_client(there, "staying", 5)):
            client.subscribe("$share/group/news", 1)
        for writer in (here, there):
            writer.stomp.wait_for_binding("news", "group.news")
        leave(leaving)
        leave(mqtt_client(here, "leaving", clean=True))
        there.stomp.wait_for_binding("news", "group.news", is_bound=False)
        node.kill9()
        node.save(folder / "drained")


def write_stand_in(program: Path, folder: Path) -> None:
    """A killed cluster node with the stand-in for a subscription of a node that it has forgotten."""
    first, second = free_offset(), free_offset()
    with Instance(program, first, "", second, "") as node, Instance(program, second, "", first, "") as member:
        here, there = Writer(node), Writer(member)
        here.stomp.manage("broker", "createAddress", "news", "MULTICAST")
        mqtt_client(there, "away", 5).subscribe("news", 1)
        here.stomp.wait_for_binding("news", "away.news")
        name = there.stomp.manage("broker", "getNodeID")
        member.kill9()
        here.stomp.put("news", "waiting", {"destination-type": "MULTICAST"})
        wait_until(lambda: "unreachable" in here.stomp.manage("broker", "listClusterNodes"), SECONDS, "the loss of the node")
        here.stomp.manage("broker", "forgetNode", name)
        wait_until(lambda: "away.news" in here.stomp.manage("broker", "getQueueNames"), SECONDS, "the stand-in")
        here.stomp.put("news", "synced", {"destination-type": "MULTICAST"})
        node.kill9()
        node.save(folder / "stand-in")


def mirror_to(source: Instance, target: Instance) -> Instance:
    xml = (source.configure("") if source.configure else "").replace("<acceptors>", (GOLDEN / "mirror.xml").read_text() + "<acceptors>")
    source.configure = lambda _: xml.replace("@TARGET_PORT@", str(target.port()))
    return source


def write_source_and_standby(program: Path, folder: Path) -> None:
    """Both ends of a mirror, killed one after the other. The source has an event of each extended kind left."""
    target = Instance(program, free_offset())
    source = mirror_to(Instance(program, free_offset()), target)
    with target, source:
        here, there = Writer(source), Writer(target)
        for body in ("first", "second"):
            here.stomp.put("mirrored.orders", body)
        wait_until(lambda: here.stomp.count("$ACTIVEMQ_ARTEMIS_MIRROR_dr") == 0, SECONDS, "the confirmations")
        target.kill9()
        here.stomp.put("mirrored.orders", "third")
        here.lose_consumer("mirrored.orders", 3, ["first"])
        here.manage("broker", "updateQueue", json.dumps({"name": "mirrored.orders", "max-consumers": 7}))
        device = mqtt_client(here, "device")
        device.subscribe("mirrored/news", 1)
        leave(device)
        publish(mqtt_client(here, "publisher", clean=True), "mirrored/news", "news", retain=True)
        here.stomp.put("mirrored.deleted", "gone")
        here.manage("broker", "destroyQueue", "mirrored.deleted")
        source.kill9()
        source.save(folder / "source")
        target.save(folder / "standby")
    there.expect_result("queue.mirrored.orders", "getMessageCount", [], 2)
    there.expect_result("broker", "takeOverMirrors", [], 1)
    there.expect_result("broker", "standByForMirrors", [], 1)
    there.save(folder / "standby.json")
    here.steps.append({"manage": ["queue.$ACTIVEMQ_ARTEMIS_MIRROR_dr", "getMessageCount", []], "await": True, "expect": 0})
    here.save(folder / "source.json")
    there.steps.clear()
    there.expect_result("queue.mirrored.orders", "getMaxConsumers", [], 7)
    there.expect_bodies("mirrored.orders", ["second", "third"])
    there.expect_packets([mqtt_connect("device")], [{"kind": CONNACK, "present": True}, {"topic": "mirrored/news", "payload": "news", "qos": 1}])
    there.save(folder / "caught-up.json")


def write_owners(program: Path, folder: Path) -> None:
    """A killed broker with the owners of a session and a branch. Its mirror has yet to report that the session has a new owner."""
    target = Instance(program, free_offset())
    source = mirror_to(Instance(program, free_offset()), target)
    with target, source:
        writer = Writer(source)
        writer.stomp.put("mirrored.orders", "first")
        wait_until(lambda: writer.stomp.count("$ACTIVEMQ_ARTEMIS_MIRROR_dr") == 0, SECONDS, "the confirmations")
        target.kill9()
        device = mqtt_client(writer, "device")
        device.subscribe("mirrored/news", 1)
        leave(device)
        assert writer.manage("broker", "setMqttSessionOwner", "device", "second user")
        writer.create_queue("xa.out")
        with raw_core.XaSession(writer.port, USER, PASSWORD) as session:
            branch = raw_core.xid(7, b"owned", b"branch")
            session.start(branch)
            session.send("xa.out", "sent")
            session.prepare(branch)
        source.kill9()
        source.save(folder / "owners")
    writer.expect_result("broker", "listMqttSessions", ["", 1, 10], {"$contains": ['"owner":"second user"']})
    writer.save(folder / "caught-up.json")
    writer.expect_result("broker", "commitPreparedTransaction", [branch_name("owned")], True)
    writer.expect_bodies("xa.out", ["sent"])
    writer.steps.append({"manage": ["queue.$ACTIVEMQ_ARTEMIS_MIRROR_dr", "getMessageCount", []], "await": True, "expect": 0})
    writer.save(folder / "owners.json")


def write_sites(program: Path, folder: Path) -> None:
    """The killed halves of a dual mirror after a switch. The main site has events of level 5 left."""
    main_site, spare = Instance(program, free_offset()), Instance(program, free_offset())
    for site, other in ((main_site, spare), (spare, main_site)):
        mirror_to(site, other)
    with main_site, spare:
        here, there = Writer(main_site), Writer(spare)
        here.create_queue("mirrored.prices", **{"last-value-key": "item"})
        here.create_queue("mirrored.deleted")
        wait_until(lambda: here.manage("broker", "getSiteStatus").count('"compared":true') == 2, SECONDS, "the meeting")
        here.manage("broker", "switchSite", False, False, 10000)
        wait_until(lambda: '"done"' in here.manage("broker", "getSiteStatus"), SECONDS, "the switch")
        for writer in (here, there):
            writer.manage("broker", "stopBrokerConnection", "dr")
        for writer, body in ((here, "older"), (there, "newer")):
            wait_until(lambda: '"connected":true' not in here.manage("broker", "getSiteStatus"), SECONDS, "the end of the links")
            writer.stomp.put("mirrored.prices", body, {"item": "tea"})
            writer.stomp.put("mirrored.orders", body, {"_AMQ_DUPL_ID": "1"})
        here.manage("broker", "destroyQueue", "mirrored.deleted")
        for number in range(40):
            here.create_queue(f"mirrored.copy{number}", address="mirrored.topic", **{"routing-type": "MULTICAST"})
        # So many copies make it a large commit.
        with raw_core.XaSession(here.port, USER, PASSWORD) as session:
            branch = raw_core.xid(7, b"large", b"branch")
            session.start(branch)
            for _ in range(110):
                session.send("mirrored.topic", "sent")
            session.prepare(branch)
        assert here.manage("broker", "commitPreparedTransaction", branch_name("large"))
        for site, name in ((main_site, "site-main"), (spare, "site-spare")):
            site.kill9()
            site.save(folder / name)
    for writer, role in ((here, "all"), (there, "none")):
        status = {"$contains": [f'"actsOn":"{role}"', '"term":1', '"stateHere":"ready"', '"stateThere":"ready"']}
        writer.steps.append({"manage": ["broker", "getSiteStatus", []], "await": True, "expect": status})
        writer.steps.append({"manage": ["queue.mirrored.prices", "getMessageCount", []], "await": True, "expect": 1})
    here.save(folder / "site-main.json")
    there.expect_result("queue.mirrored.copy0", "getMessageCount", [], 110)
    for queue in ("mirrored.prices", "mirrored.orders"):
        there.expect_bodies(queue, ["newer"])
    there.save(folder / "site-spare.json")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--hind", required=True, type=Path, help="the program that writes the data")
    parser.add_argument("--level", required=True, type=int, help="the format level that this program writes")
    parser.add_argument("--into", type=Path, help="a new folder (default: conformance/golden/level-LEVEL)")
    parser.add_argument("--only", nargs="+", metavar="FOLDER", help="writes these folders in place of those of the level")
    options = parser.parse_args()
    folder = options.into or GOLDEN / f"level-{options.level}"
    writers: dict[str, Callable[[], None]] = {
        "single": lambda: write_single(options.hind, folder, options.level),
        "primary": lambda: write_pair(options.hind, folder, options.level),
    }
    if options.level > 1:
        writers["node"] = lambda: write_cluster(options.hind, folder)
    if options.level > 2:
        writers["mirror"] = lambda: write_mirror(options.hind, folder)
        writers["stamps"] = lambda: write_stamps(options.hind, folder)
        writers["history"] = lambda: write_history(options.hind, folder)
    names = list(writers)
    if options.level == 4:
        added = {"quiet": lambda: write_quiet(options.hind, folder), "source": lambda: write_source_and_standby(options.hind, folder),
                 "owner": lambda: write_owner(options.hind, folder), "drained": lambda: write_drained(options.hind, folder)}
        writers, names = writers | added, list(added)
    if options.level == 5:
        added = {"owners": lambda: write_owners(options.hind, folder), "counts": lambda: write_counts(options.hind, folder),
                 "stand-in": lambda: write_stand_in(options.hind, folder), "site-main": lambda: write_sites(options.hind, folder)}
        writers, names = writers | added, list(added)
    if options.level == 6:
        writers, names = writers | {"set": lambda: write_set(options.hind, folder)}, ["set"]
    if not set(options.only or []) <= set(writers):
        parser.error(f"--only takes some of: {' '.join(writers)}")
    missing = [writers[name] for name in options.only or names if not (folder / name).exists()]
    if not missing:
        parser.error(f"{folder} has all its data. Golden data is never rewritten; name another folder with --into.")
    limit_time(300)
    for write in missing:
        write()


if __name__ == "__main__":
    main()
