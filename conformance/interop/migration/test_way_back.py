# SPDX-License-Identifier: Apache-2.0
"""The way back: Hind imports a killed Artemis's data, `data exp` exports it, and an empty Artemis imports that with `data imp`."""

import os
import shutil
import subprocess
from contextlib import closing
from pathlib import Path

from migration import mqtt
from migration.clients import Clients
from migration.drain import Drain
from migration.instance import Instance
from support.broker import PASSWORD, USER
from support.raw_mqtt import PUBACK, SUBACK, SUBSCRIBE, packet, text

RECORDED = Path(__file__).resolve().parents[2] / "golden" / "artemis" / "2.44.0"
SEED = 1
NOT_CARRIED = {
    # Artemis's importer gives each message a new id.
    "JMSMessageID",
    # The format has no delivery counts.
    "JMSRedelivered", "property JMSXDeliveryCount",
    # Each broker adds these when it delivers or stores a message.
    "property _AMQ_LARGE_SIZE", "property first",
}


class CoreDrain(Drain):
    """The queues, the schedules and every message of a seed as a Core consumer receives it, and its retained messages."""

    def run(self):
        for name, queue in self.queues().items():
            self.state[f"queue {name}"] = {field: queue[field] or "" for field in ("address", "routingType", "filter")}
        self.read_schedules()
        self.end_branches()
        self.release()
        self.drain("all")
        self.read_mqtt("new", "mqtt/#", "mqtt/last")
        self.read_mqtt("reader", "retained/#", "retained/last")
        return {cell: {name: value for name, value in fields.items() if name not in NOT_CARRIED} for cell, fields in self.state.items()}

    def consumer(self, address, queue):
        session = self.sessions["core"]
        return session.createConsumer(session.createQueue(queue if address == queue else f"{address}::{queue}"))

    def read_mqtt(self, name, topic_filter, last_topic):
        client, _ = mqtt.resume(self.clients, self.prefix, name)
        client.send(packet(SUBSCRIBE, b"\0\1" + client.properties({}) + text(f"{self.prefix}/{topic_filter}") + b"\2", 2))
        early = list(iter(lambda: mqtt.next_packet(client, until=SUBACK), None))
        sender = self.clients.mqtt(4)
        sender.connect(f"{self.prefix}-ends-{name}")
        sender.publish(f"{self.prefix}/{last_topic}", mqtt.LAST)
        sender.expect(PUBACK)
        received = [(it.topic, it.qos, it.payload) for it in mqtt.read(client, mqtt.LAST, 1, early)[0]]
        # Retained messages have no order.
        self.state[f"mqtt {name}"] = {"messages": sorted(received) if name == "reader" else received}


def drain(instance, jars):
    with closing(Clients(jars, instance)) as clients:
        return CoreDrain(clients, SEED).run()


def run(instance, *command):
    environment = os.environ | {"ARTEMIS_INSTANCE": str(instance.instance)}
    done = subprocess.run(command, env=environment, capture_output=True, text=True, timeout=300, check=False)
    print(done.stdout, done.stderr)
    assert done.returncode == 0
    return done


def test_every_message_of_artemis_comes_back_through_hinds_export(hind, artemis):
    distribution = artemis.parents[1]
    jars = distribution / "lib"
    with Instance(distribution, hind) as instance:
        export, served = instance.home / "export.xml", instance.home / "served"
        instance.run("hind", RECORDED)
        with closing(Clients(jars, instance)) as clients:
            # An operator ends the prepared branches before the export, which cannot carry them.
            Drain(clients, SEED).end_branches()
        assert instance.stop() == 0
        assert "XA branches" not in run(instance, hind, "data", "exp", "--output", export).stderr
        shutil.move(instance.data, served)
        instance.run("hind", served)
        expected = drain(instance, jars)

        instance.run("artemis", None)
        url = f"tcp://{instance.host}:{instance.port('core')}"
        java = [word for word in instance.java() if "ArchiveClassesAtExit" not in word]
        # At a commit Artemis releases the paged messages before it queues others of the transaction, so they can overtake those.
        run(instance, *java, "data", "imp", "--input", export, "--commit-interval", "1",
            "--url", url, "--user", USER, "--password", PASSWORD)
        found = drain(instance, jars)

    messages = [cell for cell in expected if cell.startswith("message ")]
    print(f"{len(messages)} messages")
    assert len(messages) > 100
    assert all(len(expected[f"mqtt {name}"]["messages"]) > 1 for name in ("new", "reader"))
    assert sorted(found) == sorted(expected)
    differences = [(cell, name, expected[cell].get(name), found[cell].get(name)) for cell in expected
                   for name in expected[cell].keys() | found[cell].keys() if expected[cell].get(name) != found[cell].get(name)]
    assert differences == []
