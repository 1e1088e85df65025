# SPDX-License-Identifier: Apache-2.0
"""The manual's broker for devices, and the clients of a device with its certificate."""

import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

from differential.jvm import java_class
from security.certificates import amqp_tls, mqtt_tls, stomp_tls
from support import manual, qpid_proton, stomp_py
from support.broker import PASSWORD, USER, Broker, Change
from support.paho import Mqtt

RECIPE = ("docs/guides/ownership.md", "## A broker for devices")
SET_UP, FIRST_USE = manual.blocks(*RECIPE)
RULES, SAFEGUARDS = manual.blocks(*RECIPE, "xml")
STORE_PASSWORD = "secret"


def rules(xml: str) -> Change:
    """A change of broker.xml: further security settings."""
    return lambda text: text.replace("<security-settings>", f"<security-settings>{xml}", 1)


def rule(match: str, roles: str, permissions: str) -> Change:
    """A change of broker.xml: a security setting for these roles and for administrators."""
    granted = "".join(f'<permission type="{it}" roles="amq,{roles}"/>' for it in permissions.split())
    return rules(f'<security-setting match="{match}">{granted}</security-setting>')


def safeguards(xml: str) -> str:
    """A change of broker.xml: the recipe's settings in `<core>`."""
    return xml.replace("</core>", f"{SAFEGUARDS}</core>")


class Fleet(Broker):
    """The recipe's instance without its safeguards, on free ports. The administrator of the tests also has plain acceptors."""

    def create(self) -> None:
        values = {"$(openssl rand -hex 16)": PASSWORD, "--user admin": f"--user {USER}", "fleet": self.instance.name,
                  "--no-amqp-acceptor --no-mqtt-acceptor --no-stomp-acceptor": f"--host {self.host} --port-offset {self.offset} --no-autotune"}
        manual.Terminal(Path(self.program), self.home).run(manual.filled(SET_UP, values))
        file = self.instance / "etc" / "broker.xml"
        file.write_text(rules(RULES)((self.configure or str)(file.read_text())))
        subprocess.run(["keytool", "-importcert", "-noprompt", "-file", "authority.pem", "-keystore", "trust.p12", "-storepass", STORE_PASSWORD],
                       cwd=self.home, check=True, capture_output=True)


class Device:
    """Connects to the recipe's acceptor without a password."""

    def __init__(self, broker: Fleet, name: str, jars: Path) -> None:
        self.broker, self.name, self.jars, self.port = broker, name, jars, broker.port("core")
        self.tls = broker.home / "authority.pem", {"cert": broker.home / f"{name}.pem", "key": broker.home / f"{name}.key"}
        subprocess.run(["openssl", "pkcs12", "-export", "-in", f"{name}.pem", "-inkey", f"{name}.key", "-out", f"{name}.p12",
                        "-passout", f"pass:{STORE_PASSWORD}"], cwd=broker.home, check=True)

    def mqtt(self, client_id: str, **options: Any) -> Mqtt:
        return Mqtt(self.port, client_id, user=None, tls=mqtt_tls(*self.tls), **options)

    def stomp(self, client_id: str | None = None) -> stomp_py.Client:
        headers: dict[str, Any] = {"client-id": client_id} if client_id else {}
        return stomp_py.Client(self.port, login=None, passcode=None, tls=stomp_tls(*self.tls), **headers)

    def amqp(self, container_id: str | None = None) -> qpid_proton.Client:
        return qpid_proton.Client(self.broker, container_id, port=self.port, user=None, password=None, allowed_mechs="EXTERNAL",
                                  ssl_domain=amqp_tls(*self.tls))

    def factory(self, library: str, is_xa: bool = False) -> Any:
        """A connection factory of the JMS client `core`, `openwire` or `qpid`."""
        keys, trust, at = str(self.broker.home / f"{self.name}.p12"), str(self.broker.home / "trust.p12"), f"localhost:{self.port}"
        stores = f"&keyStorePath={keys}&keyStorePassword={STORE_PASSWORD}&trustStorePath={trust}&trustStorePassword={STORE_PASSWORD}"
        if library == "core":
            return java_class(self.jars, "org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory")(f"tcp://{at}?sslEnabled=true{stores}")
        if library == "qpid":
            stores = stores.replace("&", "&transport.").replace("Path=", "Location=")
            return java_class(self.jars, "org.apache.qpid.jms.JmsConnectionFactory")(f"amqps://{at}?amqp.saslMechanisms=EXTERNAL{stores}")
        made = java_class(self.jars, f"org.apache.activemq.ActiveMQ{'XA' * is_xa}SslConnectionFactory")(f"ssl://{at}?jms.watchTopicAdvisories=false")
        made.setKeyStore(keys)
        made.setKeyStorePassword(STORE_PASSWORD)
        made.setTrustStore(trust)
        made.setTrustStorePassword(STORE_PASSWORD)
        return made

    @contextmanager
    def jms(self, library: str, client_id: str | None = None) -> Iterator[Any]:
        """A session on a started connection."""
        with closing(self.factory(library).createConnection()) as connection:
            if client_id:
                connection.setClientID(client_id)
            connection.start()
            yield connection.createSession(False, 1)

    @contextmanager
    def xa(self, library: str) -> Iterator[Any]:
        with closing(self.factory(library, is_xa=True).createXAConnection()) as connection:
            connection.start()
            yield connection.createXASession()
