# SPDX-License-Identifier: Apache-2.0
"""An instance of Artemis, its etc/ taken over unchanged: every user gets in or stays out as before, with the same permissions.

Artemis itself makes the instance and serves it first; then Hind does, from the same folder. Both answer the same questions.
"""

import itertools
import shutil
import subprocess
from pathlib import Path

from support.broker import PASSWORD, USER, Broker
from support.paho import Mqtt
from support.paho import Refused as MqttRefused
from support.paths import TLS_SAMPLES
from support.stomp_py import Client, Refused

SECURE = 7  # the number of the further port with TLS
USERS = {USER: PASSWORD, "ann": "of-ann", "joe": "of-joe", "eve": "of-eve", "nobody": "x"}
ROLES = "ops = ann,eve\nguests = joe,eve\n"
SETTINGS = """<security-settings>
<security-setting match="ops.#">{ops}</security-setting>
<security-setting match="ops.read.#"><permission type="consume" roles="ops"/><permission type="createNonDurableQueue" roles="ops"/>
<permission type="createAddress" roles="ops"/></security-setting>
<security-setting match="mapped.#">{mapped}</security-setting>"""
MAPPING = '<role-mapping from="guests" to="mapped"/></security-settings>'
KINDS = ("createAddress", "createDurableQueue", "createNonDurableQueue", "deleteDurableQueue", "deleteNonDurableQueue", "send", "consume", "browse")
ADDRESSES = ("ops.one", "ops.read.one", "mapped.one", "other.one")


def granted(role):
    return "".join(f'<permission type="{kind}" roles="{role}"/>' for kind in KINDS)


class Instance(Broker):
    """Made by Artemis."""

    def create(self):
        super().create()
        etc = self.instance / "etc"
        hashed = subprocess.run([self.program, "mask", "--hash", "of-joe"], capture_output=True, text=True, check=True, timeout=60)
        hashed = hashed.stdout.split("result:")[1].strip()
        for name, lines in (("users", f"ann = of-ann\njoe = ENC({hashed})\neve = of-eve\n"), ("roles", ROLES)):
            with (etc / f"artemis-{name}.properties").open("a", encoding="utf-8") as file:
                file.write("\n" + lines)
        shutil.copy(TLS_SAMPLES / "server.jks", etc)
        xml = etc / "broker.xml"
        text = xml.read_text(encoding="utf-8").replace("<security-settings>", SETTINGS.format(ops=granted("ops"), mapped=granted("mapped")), 1)
        text = text.replace("</security-settings>", MAPPING, 1)
        door = (f'<acceptor name="secure">tcp://127.0.0.1:{self.further_port(SECURE)}?sslEnabled=true;keyStorePath=server.jks;'
                "keyStorePassword=store-secret;keyPassword=key-secret</acceptor>")
        xml.write_text(text.replace("<acceptors>", f"<acceptors>{door}", 1), encoding="utf-8")

    def hand_over(self, program):
        """The same folder, without what only Java reads: its journal."""
        assert self.stop() in (0, 143)
        shutil.rmtree(self.instance / "data")
        launcher = self.instance / "bin" / "artemis"
        launcher.write_text(f'#!/bin/sh\nARTEMIS_INSTANCE="{self.instance}" exec "{Path(program).resolve()}" "$@"\n', encoding="utf-8")
        self.start()


def stomp(port, user, act, **more):
    try:
        client = Client(port, login=user, passcode=USERS[user], **more)
    except Exception:  # noqa: BLE001 - stomp.py has several for a CONNECT that fails
        return "kept out"
    try:
        act(client)
    except Refused:
        return "refused"
    client.close()
    return "done"


def mqtt(broker, user, act):
    try:
        with Mqtt(broker.port("mqtt"), f"{user}-{next(NUMBERS)}", user=user, password=USERS[user]) as client:
            return f"{act(client):#x}"
    except MqttRefused as refusal:
        return f"kept out {refusal.reason:#x}"


NUMBERS = itertools.count()


def attempts(broker, user, address):
    port, topic = broker.port("stomp"), f"{address.replace('.', '/')}/mqtt"
    return {
        "STOMP send": stomp(port, user, lambda client: client.send(address, "x")),
        "STOMP subscribe": stomp(port, user, lambda client: client.subscribe(f"{address}.topic", routing="MULTICAST", ack="auto")),
        "MQTT publish": mqtt(broker, user, lambda client: client.publish(topic, b"x", 1)),
        "MQTT subscribe": mqtt(broker, user, lambda client: client.subscribe(topic, 1)),
    }


def answers(broker):
    """What becomes of every user who tries everything."""
    found = {}
    for user, address in itertools.product(USERS, ADDRESSES):
        found |= {(user, address, act): answer for act, answer in attempts(broker, user, address).items()}
    tls = {"ca_certs": str(TLS_SAMPLES / "server-certificate.pem")}
    for user in USERS:
        found[user, "ops.one", "TLS"] = stomp(broker.further_port(SECURE), user, lambda client: client.send("ops.one", "x"), tls=tls)
    return found


def test_every_user_gets_the_same_answers(hind, artemis):
    with Instance(artemis, ["--no-amqp-acceptor", "--no-hornetq-acceptor"], start_seconds=120, anonymous=False) as broker:
        before = answers(broker)
        broker.hand_over(hind)
        assert answers(broker) == before
