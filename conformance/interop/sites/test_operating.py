# SPDX-License-Identifier: Apache-2.0
"""Broker connections as an operator sees them: logins, alternative addresses, reload, start and stop, locks, metrics and `why`."""

import json
import shutil
import subprocess

import pytest

from arbiters.services import manager
from security.certificates import STORE
from support.broker import PASSWORD, USER, address_setting, changes, core_settings, free_offset, wait_until
from support.console import go, log_in, press, rows, watched
from support.jolokia import BROKER, Managed, execute, queue, read
from support.paths import TLS_SAMPLES
from support.stomp_py import Client
from web.conftest import chromium

__all__ = ["chromium"]

SECONDS = 20
JAAS = "org.apache.activemq.artemis.spi.core.security.jaas"
REALMS = f"""
proofs {{ {JAAS}.SCRAMPropertiesLoginModule required
    org.apache.activemq.jaas.properties.user="scram-users.properties" org.apache.activemq.jaas.properties.role="site-roles.properties"; }};
proved {{ {JAAS}.SCRAMLoginModule required; }};
certificates {{ {JAAS}.TextFileCertificateLoginModule required
    org.apache.activemq.jaas.textfiledn.user="cert-users.properties" org.apache.activemq.jaas.textfiledn.role="site-roles.properties"; }};
"""
FILES = {"scram-users.properties": "ann = of-ann\n", "site-roles.properties": "amq = ann\n",
         "cert-users.properties": "ann=CN=ann, OU=Clients, O=Hind, C=CH\n"}
SCRAM = "securityDomain=proved;saslLoginConfigScope=proofs;saslMechanisms=SCRAM-SHA-"
# The number of each acceptor's further port, and its parameters.
ACCEPTORS = {
    "scram256": (3, f"{SCRAM}256"),
    "scram512": (4, f"{SCRAM}512"),
    "external": (5, (f"sslEnabled=true;keyStorePath=server.p12;{STORE};needClientAuth=true;trustStorePath=authority.pem;trustStoreType=PEM;"
                     "securityDomain=certificates;saslMechanisms=EXTERNAL")),
}
LOGIN = f'user="{USER}" password="{PASSWORD}"'


class Site(Managed):
    """It has the sample keys, and with `acceptors` those of `ACCEPTORS`."""

    def __init__(self, program, *more, acceptors=False, **options):
        super().__init__(program, FILES, configure=changes(*more, *[self.add_acceptors] * acceptors), **options)

    def add_acceptors(self, xml):
        listed = "".join(f'<acceptor name="{name}">{self.uri(name)}?protocols=AMQP;{says}</acceptor>' for name, (_, says) in ACCEPTORS.items())
        return xml.replace("<acceptors>", f"<acceptors>{listed}", 1)

    def create(self):
        super().create()
        shutil.copytree(TLS_SAMPLES, self.instance / "etc", dirs_exist_ok=True)
        with (self.instance / "etc" / "login.config").open("a", encoding="utf-8") as config:
            config.write(REALMS)

    def uri(self, acceptor="amqp"):
        return f"tcp://127.0.0.1:{self.further_port(ACCEPTORS[acceptor][0]) if acceptor in ACCEPTORS else self.port(acceptor)}"

    def call(self, operation, *arguments):
        return self.value(execute(BROKER, operation, *arguments))

    def connected(self):
        return sorted(it["name"] for it in json.loads(self.call("listBrokerConnections")) if it["connected"])

    def produce(self, name):
        with Client(self.port("stomp")) as client:
            client.send(name, "x", routing="ANYCAST", persistent="true")

    def count(self, name):
        return self.value(read(queue(name), "MessageCount"))

    def why(self, *words):
        command = [self.program, "why", *words, "--json", "--url", self.uri("core"), "--user", USER, "--password", PASSWORD]
        report = json.loads(subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout)
        return [it["cause"] for it in report["findings"]]

    def metric(self, name, *labels):
        lines = self.http("/metrics").text.splitlines()
        return [float(it.split()[-1]) for it in lines if it.startswith(f"artemis_broker_connection_{name}{{") and all(label in it for label in labels)]


def queues(*names):
    listed = "".join(f'<address name="{it}"><anycast><queue name="{it}"/></anycast></address>' for it in names)
    return lambda xml: xml.replace("<addresses>", f"<addresses>{listed}", 1)


def connection(name, uri, attributes=LOGIN, inside=None):
    """It sends the queue of its own name."""
    inside = f'<sender queue-name="{name}"/>' if inside is None else inside
    return f'<amqp-connection name="{name}" uri="{uri}" retry-interval="200" {attributes}>{inside}</amqp-connection>'


def eventually(condition, what):
    wait_until(condition, SECONDS, what, pause=0.05)


@pytest.fixture(scope="module")
def far(hind):
    with Site(hind, queues("one", "two", "locked"), address_setting("lost", auto_create_addresses="false", auto_create_queues="false")) as broker:
        yield broker


@pytest.mark.parametrize("kind", ["hind", "artemis"])
def test_it_logs_in_by_scram_or_certificate_at_the_first_address_that_answers(request, hind, kind):
    names = [*ACCEPTORS, "second"]
    jvm = {"flags": ["--java-memory", "512M"], "java_args": "-XX:TieredStopAtLevel=1"} if kind == "artemis" else {}
    with Site(request.getfixturevalue(kind), queues(*names), acceptors=True, **jvm) as target:
        tls = f"sslEnabled=true;trustStorePath=server-certificate.pem;verifyHost=false;keyStorePath=client.p12;{STORE}"
        connections = [
            *(connection(name, target.uri(name), 'user="ann" password="of-ann"') for name in ("scram256", "scram512")),
            connection("external", f"{target.uri('external')}?{tls}", ""),
            connection("second", f"tcp://127.0.0.1:{5672 + free_offset()}#{target.uri()}"),
            connection("guess", target.uri("scram256"), 'user="ann" password="guess" reconnect-attempts="1"', ""),
            connection("careful", f"{target.uri()}?saslMechanisms=SCRAM-SHA-512", inside=""),
        ]
        with Site(hind, queues(*names), core_settings(broker_connections="".join(connections))) as near:
            for name in names:
                near.produce(name)
            eventually(lambda: [target.count(it) for it in names] == [1] * len(names), "a message over each connection")
            eventually(lambda: "AMQ111001" in near.log_text(), "the end of the attempts with a wrong password")
            assert near.connected() == sorted(names)
            log = near.log_text()
            assert "none of the server's SASL mechanisms" in log and log.count("AMQ111003") == len(names)
            assert "store-secret" not in log + near.call("listBrokerConnections")


def test_a_stopped_or_failed_connection_shows_everywhere_and_a_reload_changes_only_what_differs(hind, far, chromium):
    missing = '<bridge name="b"><bridge-to-queue name="p"><include address-match="#" queue-match="lost"/></bridge-to-queue></bridge>'
    down = connection("two", f"tcp://127.0.0.1:{5672 + free_offset()}")
    configured = core_settings(broker_connections=connection("one", far.uri()) + down + connection("&lt;lost>", far.uri(), inside=missing))
    with Site(hind, queues("one", "two", "lost"), configured) as near, watched(chromium, near) as page:
        near.produce("one")
        near.produce("two")
        eventually(lambda: near.metric("messages_total", 'connection="one"') == [1], "the message in the metrics")
        eventually(lambda: near.metric("links", 'policy="p"', 'stage="failed"') == [1], "the failed link in the metrics")
        assert (near.metric("up", '"one"'), near.metric("up", '"two"')) == ([1], [0])
        assert (near.why("two"), near.why("lost")) == (["link-down"], ["link-failed"])
        assert near.why() == ["site-disconnected", "link-failed"]
        alarms = [{"cause": "site-disconnected", "connection": "two", "faultyLinks": 0}, {"cause": "link-failed", "connection": "<lost>", "faultyLinks": 1}]
        eventually(lambda: near.http("/healthz").json().get("brokerConnections") == alarms, "the alarms of the health report")
        assert near.log_text().count("HIND5702") == 1

        log_in(page)
        assert page.locator(".neighbours", has_text="Other sites").locator("li.bad").count() == 2
        go(page, "broker-connections")
        assert rows(page).filter(has_text="<lost>").filter(has_text="failed").count() == 2
        press(rows(page).filter(has=page.get_by_text("one", exact=True)).first, "Stop")
        bean = f'{BROKER},component=broker-connections,name="one"'
        eventually(lambda: near.value(read(bean, ["Started", "Connected"])) == {"Started": False, "Connected": False}, "the stop")
        near.produce("one")
        assert (near.why("one"), near.metric("wanted", '"one"')) == (["link-down"], [0])

        xml = near.instance / "etc" / "broker.xml"
        xml.write_text(xml.read_text(encoding="utf-8").replace(down, connection("two", far.uri())), encoding="utf-8")
        near.call("reloadConfigurationFile")
        eventually(lambda: far.count("two") == 1, "the message over the changed connection")
        assert near.connected() == ["<lost>", "two"] and near.log_text().count("AMQ111003") == 3
        near.call("startBrokerConnection", "one")
        eventually(lambda: far.count("one") == 2, "the message that has waited")


def test_only_the_holder_of_the_lock_is_connected(hind, far, tmp_path):
    files = manager("org.apache.activemq.artemis.lockmanager.file.FileBasedLockManager", locks_folder=tmp_path)
    lock = f'<lock-coordinator name="l">{files.removeprefix("<manager>").removesuffix("</manager>")}<check-period>100</check-period></lock-coordinator>'
    configured = [queues("locked"), core_settings(lock_coordinators=lock, broker_connections=connection("locked", far.uri(), f'{LOGIN} lock-coordinator="l"'))]
    with Site(hind, *configured) as first:
        eventually(first.connected, "the holder's connection")
        with Site(hind, *configured) as second:
            second.produce("locked")
            assert (second.connected(), second.why("locked"), far.count("locked")) == ([], ["link-down"], 0)
            first.call("stopLockCoordinator", "l")
            eventually(lambda: far.count("locked") == 1 and not first.connected(), "the hand-over of the connection")
