# SPDX-License-Identifier: Apache-2.0
"""SASL GSSAPI with an MIT KDC. The clients are Qpid JMS, and MIT's library over raw AMQP. `--against=artemis` runs the same on Artemis."""

import subprocess
import time

import jpype
import pytest
from stomp.exception import ConnectFailedException

from differential.jvm import java_class
from security.kdc import ENCRYPTION_TYPES, REALM, Initiator, Kdc
from security.ldap import Directory, with_permissions
from support.broker import Broker, acceptor_parameters, core_settings, wait_until
from support.raw_amqp import CHALLENGE, INIT, OUTCOME, RESPONSE, RawAmqp, binary, encoded, symbol
from support.stomp_py import Client

pytestmark = [pytest.mark.needs("krb5kdc", "kadmin.local", "kinit", "slapd", "java"), pytest.mark.step("GSSAPI")]

SERVICE, BRIEF, ROTATED = "amqp/localhost", "brief/localhost", "rotated/localhost"
CLIENTS = ("ann", "bob", "carl")
ANY, LDAP, LASTING = 1, 2, 3  # the further ports for every service of the keytab, with roles from a directory, and with outliveTicket
LOGIN = """
activemq {{
   org.apache.activemq.artemis.spi.core.security.jaas.Krb5LoginModule required;
   org.apache.activemq.artemis.spi.core.security.jaas.PropertiesLoginModule optional
       org.apache.activemq.jaas.properties.user="artemis-users.properties"
       org.apache.activemq.jaas.properties.role="kerberos-roles.properties";
}};
directory {{
   org.apache.activemq.artemis.spi.core.security.jaas.Krb5LoginModule required;
   org.apache.activemq.artemis.spi.core.security.jaas.LDAPLoginModule optional
       initialContextFactory=com.sun.jndi.ldap.LdapCtxFactory connectionURL="{directory}/dc=example,dc=org" connectionProtocol=""
       authentication=simple connectionUsername="cn=broker,dc=example,dc=org" connectionPassword=secret authenticateUser=false
       userBase="ou=people" userSearchMatching="(description={{0}})" userSearchSubtree=true
       roleBase="ou=roles" roleName=cn roleSearchMatching="(member={{0}})" roleSearchSubtree=false;
}};
amqp-sasl-gssapi {{
   com.sun.security.auth.module.Krb5LoginModule required isInitiator=false storeKey=true useKeyTab=true principal="amqp/localhost";
}};
lasting {{
   com.sun.security.auth.module.Krb5LoginModule required isInitiator=false storeKey=true useKeyTab=true principal="*" outliveTicket=true;
}};
any {{
   com.sun.security.auth.module.Krb5LoginModule required isInitiator=false storeKey=true useKeyTab=true principal="*"
       keyTab="{home}/service.keytab";
}};
"""
CLIENT = """{name} {{
   com.sun.security.auth.module.Krb5LoginModule required principal={name} useKeyTab=true keyTab="{home}/clients.keytab";
}};
"""
ENTRIES = f"""
dn: uid=carl,ou=people,dc=example,dc=org
objectClass: account
uid: carl
description: carl@{REALM}

dn: cn=visitors,ou=roles,dc=example,dc=org
objectClass: groupOfNames
cn: visitors
member: uid=carl,ou=people,dc=example,dc=org
"""


@pytest.fixture(scope="module")
def kdc(tmp_path_factory):
    with Kdc(tmp_path_factory.mktemp("kdc")) as kdc, pytest.MonkeyPatch.context() as patch:
        for client in CLIENTS:
            kdc.add(client, "clients.keytab")
        for service in (SERVICE, ROTATED):
            kdc.add(service, "service.keytab")
        for kind in ENCRYPTION_TYPES:
            kdc.add(f"{kind}/localhost", "service.keytab", kind=kind)
        kdc.add(BRIEF, "service.keytab", "-maxlife", "2 seconds")
        kdc.add("foreign/localhost", "foreign.keytab")
        kdc.kinit("ann")
        for name, value in kdc.environment.items():
            patch.setenv(name, value)
        yield kdc


@pytest.fixture(scope="module")
def directory(tmp_path_factory):
    with Directory(tmp_path_factory.mktemp("directory"), entries=ENTRIES) as directory:
        yield directory


def kerberised(kdc, directory, defaults=""):
    """A kind of broker. `defaults` is a further line of its krb5.conf."""

    class Kerberised(Broker):
        def create(self):
            super().create()
            etc = self.instance / "etc"
            (etc / "login.config").write_text(LOGIN.format(home=kdc.home, directory=directory.url))
            (etc / "kerberos-roles.properties").write_text(f"sales = ann@{REALM}\n")
            (etc / "krb5.conf").write_text(kdc.configuration.read_text().replace("[libdefaults]", f"[libdefaults]\n{defaults}"))
            with (etc / "artemis.profile").open("a") as profile:
                profile.write(f'\nJAVA_ARGS="$JAVA_ARGS -Djava.security.krb5.conf={etc}/krb5.conf"\n')
            further = "".join(
                f'<acceptor name="port{port}">tcp://127.0.0.1:{self.further_port(port)}?protocols=AMQP;saslMechanisms=GSSAPI;{more}</acceptor>'
                for port, more in [(ANY, "saslLoginConfigScope=any"), (LDAP, "securityDomain=directory"), (LASTING, "saslLoginConfigScope=lasting")])
            xml = acceptor_parameters("amqp", saslMechanisms="GSSAPI,PLAIN")((etc / "broker.xml").read_text())
            (etc / "broker.xml").write_text(with_permissions(xml).replace("<acceptors>", f"<acceptors>{further}", 1))

    return Kerberised


@pytest.fixture(scope="module")
def broker(share_broker, kdc, directory):
    return share_broker(kerberised(kdc, directory), create_flags=["--no-web", "--no-autotune"])


@pytest.fixture(scope="module")
def echo(artemis, kdc):
    """`echo(port, client, queue)` sends a message with Qpid JMS and receives it. The result is `done`, or the class of the exception."""
    jars = artemis.parents[1] / "lib"
    (kdc.home / "clients.config").write_text("".join(CLIENT.format(name=name, home=kdc.home) for name in CLIENTS))
    system = java_class(jars, "java.lang.System")
    system.setProperty("java.security.krb5.conf", str(kdc.configuration))
    system.setProperty("java.security.auth.login.config", str(kdc.home / "clients.config"))

    def attempt(port, client, queue, service="amqp"):
        options = f"amqp.saslMechanisms=GSSAPI&sasl.options.configScope={client}&sasl.options.protocol={service}"
        factory = java_class(jars, "org.apache.qpid.jms.JmsConnectionFactory")(f"amqp://localhost:{port}?{options}&jms.forceSyncSend=true")
        try:
            with factory.createContext() as context:
                context.createProducer().send(context.createQueue(queue), "hello")
                assert context.createConsumer(context.createQueue(queue)).receive(20_000).getText() == "hello"
        except jpype.JException as error:
            return str(error.getClass().getSimpleName())
        return "done"

    return attempt


class Exchange(RawAmqp):
    """The SASL frames of one login."""

    def begin(self, token):
        self.begin_sasl()
        self.send(encoded(INIT, symbol("GSSAPI"), binary(token), kind=1))
        return self.frame()

    def respond(self, data):
        self.send(encoded(RESPONSE, binary(data), kind=1))
        return self.frame()


def is_success(frame):
    assert frame.code == OUTCOME, frame
    return frame.fields[0] == 0


def is_let_in(port, initiator, choice=b"\x01\0\0\0", is_sealed=False):
    """Leaves the last message in `initiator.last`."""
    with Exchange(port) as exchange:
        frame = exchange.begin(initiator.first)
        if frame.code != CHALLENGE:
            return is_success(frame)
        if initiator.is_mutual:
            frame = exchange.respond(initiator.step(frame.fields[0]))
        assert initiator.unwrap(frame.fields[0])[0] == 1, "only the layer none is offered"
        initiator.last = initiator.wrap(choice, is_sealed)
        return is_success(exchange.respond(initiator.last))


def assert_logged(broker, against, text):
    if against == "hind":
        wait_until(lambda: any("HIND2140" in line and text in line for line in broker.log_text().splitlines()), what=text)


def test_qpid_jms_has_the_roles_of_its_principal_from_a_file_or_a_directory(broker, echo):
    refused = "JMSSecurityRuntimeException"
    rows = [(broker.port("amqp"), "ann", "sales.q", "done"), (broker.port("amqp"), "ann", "visitors.q", refused),
            (broker.port("amqp"), "bob", "sales.q", refused), (broker.further_port(LDAP), "carl", "visitors.q", "done"),
            (broker.further_port(LDAP), "ann", "visitors.q", refused)]
    assert [(*row[:3], echo(*row[:3])) for row in rows] == rows


@pytest.mark.parametrize("kind", ENCRYPTION_TYPES)
def test_both_clients_log_in_with_each_encryption_type(broker, echo, kind):
    assert echo(broker.further_port(ANY), "ann", "sales.q", kind) == "done"
    for is_mutual in (True, False):
        for is_sealed in (False, True):
            assert is_let_in(broker.further_port(ANY), Initiator(f"{kind}/localhost", is_mutual), is_sealed=is_sealed), (is_mutual, is_sealed)


def test_a_ticket_for_another_service_is_refused(broker, echo, against):
    assert echo(broker.further_port(ANY), "ann", "sales.q", "foreign") == "JMSSecurityRuntimeException"
    assert_logged(broker, against, f"no key in the keytab decrypts the ticket for foreign/localhost@{REALM}")
    assert not is_let_in(broker.port("amqp"), Initiator(ROTATED)), "its key is in the keytab, but it is not this acceptor's principal"


def test_a_client_can_act_only_as_itself(broker):
    for name, expected in [("ann", True), ("bob", False)]:
        assert is_let_in(broker.port("amqp"), Initiator(SERVICE), b"\x01\0\0\0" + f"{name}@{REALM}".encode()) == expected


@pytest.mark.hind_only
def test_the_name_of_a_principal_without_a_ticket_is_refused(broker):
    """Artemis 2.44 admits it after a login of that principal."""
    assert is_let_in(broker.port("amqp"), Initiator(SERVICE))
    for passcode in (None, ""):
        with pytest.raises(ConnectFailedException):
            Client(broker.port("stomp"), login=f"ann@{REALM}", passcode=passcode)


@pytest.mark.parametrize("is_mutual", [True, False])
def test_a_replayed_request_is_refused_on_every_acceptor(broker, against, is_mutual):
    initiator = Initiator(SERVICE, is_mutual)
    assert is_let_in(broker.port("amqp"), initiator)
    for port in (broker.port("amqp"), broker.further_port(ANY)):
        with Exchange(port) as exchange:
            assert not is_success(exchange.begin(initiator.first))
    assert_logged(broker, against, "the request is a replay")


def test_a_new_key_applies_without_a_restart_and_the_old_one_until_it_is_removed(broker, kdc):
    port = broker.further_port(ANY)
    early, late = Initiator(ROTATED), Initiator(ROTATED)
    kdc.new_key(ROTATED, "service.keytab")
    kdc.kinit("ann")
    assert is_let_in(port, Initiator(ROTATED)) and is_let_in(port, early)
    kdc.run("kadmin.local", "ktremove", "-k", kdc.home / "service.keytab", ROTATED, "old")
    assert is_let_in(port, Initiator(ROTATED)) and not is_let_in(port, late)


def test_another_broker_refuses_a_recorded_login_an_expired_ticket_and_an_old_request(broker, start_broker, kdc, directory, against):
    recorded = Initiator(SERVICE)
    assert is_let_in(broker.port("amqp"), recorded)
    expired, old, made = Initiator(BRIEF), Initiator(SERVICE), time.time()
    strict = start_broker(kerberised(kdc, directory, "clockskew = 2"), create_flags=["--no-web", "--no-autotune"])
    if against == "hind":
        # Artemis has only its replay cache, which a restart empties.
        broker.kill9()
        broker.start()
        with Exchange(broker.port("amqp")) as exchange:
            assert (exchange.begin(recorded.first).code, exchange.respond(b"").code) == (CHALLENGE, CHALLENGE)
            assert not is_success(exchange.respond(recorded.last))
    wait_until(lambda: time.time() > made + 5, what="the end of the ticket and of the skew", pause=0.1)
    for initiator, text in [(expired, "the ticket has expired"), (old, "the allowed clock skew is 2 s")]:
        assert not is_let_in(strict.further_port(ANY), initiator)
        assert_logged(strict, against, text)


@pytest.mark.hind_only
@pytest.mark.usefixtures("echo")
def test_a_connection_ends_with_its_ticket_and_a_failover_client_gets_a_new_one(start_broker, kdc, directory):
    kind = kerberised(kdc, directory, "clockskew = 3")
    broker, unchecked = start_broker(kind), start_broker(kind, configure=core_settings(security_recheck_enabled="false"))

    def connect(port, form="{}"):
        url = f"amqp://localhost:{port}?amqp.saslMechanisms=GSSAPI&sasl.options.configScope=ann&sasl.options.protocol=brief"
        return jpype.JClass("org.apache.qpid.jms.JmsConnectionFactory")(form.format(url)).createContext()

    def sends(context):
        try:
            context.createProducer().send(context.createQueue("sales.long"), "x")
        except jpype.JException:
            return False
        return True

    # The last ticket ends last.
    with connect(broker.further_port(LASTING)) as lasting, connect(unchecked.further_port(ANY)) as unwatched, \
            connect(broker.further_port(ANY), "failover:({})") as reconnecting, connect(broker.further_port(ANY)) as plain:
        clients = [lasting, unwatched, reconnecting, plain]
        assert all(map(sends, clients))
        wait_until(lambda: not sends(plain), 30, "the end of the ticket", pause=0.1)
        wait_until(lambda: broker.log_text().count(f"the Kerberos ticket of user ann@{REALM} has expired") >= 2, what="both lines")
        assert list(map(sends, clients)) == [True, True, True, False]


@pytest.mark.hind_only
def test_the_check_of_the_configuration_names_a_missing_key_or_entry(hind, kdc, directory, tmp_path):
    broker = kerberised(kdc, directory)(hind, home=tmp_path)
    broker.create()
    login = broker.instance / "etc" / "login.config"
    original = login.read_text()
    rows = [("amqp/localhost", "amqp/elsewhere", False, f"has no AES key of amqp/elsewhere@{REALM}"),
            ("service.keytab", "none.keytab", False, "cannot read the keytab"),
            ("any {", "some {", True, f"so acceptor port{ANY} cannot offer GSSAPI")]
    for old, new, is_error, text in rows:
        login.write_text(original.replace(old, new))
        done = subprocess.run([broker.instance / "bin" / "artemis", "check", "config"], capture_output=True, text=True, timeout=60, check=False)
        assert (done.returncode != 0, text in done.stdout + done.stderr) == (is_error, True), done
