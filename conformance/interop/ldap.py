#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Users and roles from a real directory: OpenLDAP's slapd, asked by login.config as Artemis's manual writes it.

Needs `slapd` and `slapadd`.
"""

import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from support.broker import Broker, arguments, can_bind, limit_time
from support.stomp_py import Client, Refused
from support.paho import Mqtt
from support.paho import Refused as MqttRefused
from scenarios import Scenarios

scenario = Scenarios()
SCHEMA = Path("/etc/ldap/schema")
CONFIGURATION = """
include {schema}/core.schema
include {schema}/cosine.schema
include {schema}/inetorgperson.schema
pidfile {home}/pid
modulepath /usr/lib/ldap
moduleload back_mdb
database mdb
suffix "dc=example,dc=org"
rootdn "cn=broker,dc=example,dc=org"
rootpw secret
directory {home}/data
"""
# ann is of the role sales, which is of the role staff; joe has his role in his own entry.
ENTRIES = """
dn: dc=example,dc=org
objectClass: dcObject
objectClass: organization
o: Example
dc: example

dn: ou=people,dc=example,dc=org
objectClass: organizationalUnit
ou: people

dn: ou=roles,dc=example,dc=org
objectClass: organizationalUnit
ou: roles

dn: uid=ann,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: ann
cn: Ann
sn: Example
userPassword: of-ann

dn: uid=joe (east)*,ou=people,dc=example,dc=org
objectClass: inetOrgPerson
uid: joe (east)*
cn: Joe
sn: Example
title: cn=visitors,ou=roles,dc=example,dc=org
userPassword: of-joe

dn: cn=sales,ou=roles,dc=example,dc=org
objectClass: groupOfNames
cn: sales
member: uid=ann,ou=people,dc=example,dc=org

dn: cn=staff,ou=roles,dc=example,dc=org
objectClass: groupOfNames
cn: staff
member: cn=sales,ou=roles,dc=example,dc=org
"""
LOGIN = """
activemq {{
   org.apache.activemq.artemis.spi.core.security.jaas.LDAPLoginModule required
       debug=false
       initialContextFactory=com.sun.jndi.ldap.LdapCtxFactory
       connectionURL="ldap://127.0.0.1:{port}/dc=example,dc=org"
       connectionUsername="cn=broker,dc=example,dc=org"
       connectionPassword="ENC(-41e444c3ed07d6dd)"
       connectionProtocol=""
       authentication=simple
       userBase="ou=people"
       userSearchMatching="(uid={{0}})"
       userSearchSubtree=true
       userRoleName="title"
       roleBase="ou=roles"
       roleName="cn"
       roleSearchMatching="(member={{0}})"
       roleSearchSubtree=false
       expandRoles=true
       expandRolesMatching="(member={{0}})"
       ;
}};
"""
PERMISSIONS = "".join(
    f'<security-setting match="{role}.#">' + "".join(
        f'<permission type="{kind}" roles="{role}"/>' for kind in ("createAddress", "createDurableQueue", "send", "consume"))
    + "</security-setting>" for role in ("sales", "staff", "visitors"))


class Directory:
    """A slapd of our own."""

    def __init__(self):
        self.home = Path(tempfile.mkdtemp(prefix="hind-ldap."))
        self.port = next(port for port in range(20389, 21000) if can_bind(port))
        self.process = None
        (self.home / "data").mkdir()
        (self.home / "slapd.conf").write_text(CONFIGURATION.format(schema=SCHEMA, home=self.home), encoding="utf-8")
        subprocess.run(["slapadd", "-f", str(self.home / "slapd.conf")], input=ENTRIES.encode(), check=True, timeout=60)

    def start(self):
        command = ["slapd", "-f", str(self.home / "slapd.conf"), "-h", f"ldap://127.0.0.1:{self.port}", "-d", "0"]
        self.process = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        until = time.monotonic() + 20
        while can_bind(self.port):
            assert self.process.poll() is None and time.monotonic() < until, "slapd does not listen"
            time.sleep(0.01)

    def stop(self):
        self.process.terminate()
        self.process.wait(timeout=20)

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self.home, ignore_errors=True)


class Asking(Broker):
    """One that asks a directory."""

    directory = None

    def create(self):
        super().create()
        etc = self.instance / "etc"
        (etc / "login.config").write_text(LOGIN.format(port=self.directory.port), encoding="utf-8")
        xml = etc / "broker.xml"
        text = xml.read_text(encoding="utf-8").replace("<security-settings>", f"<security-settings>{PERMISSIONS}", 1)
        # So that a login is asked for again soon.
        text = text.replace("<acceptors>", "<security-invalidation-interval>0</security-invalidation-interval><acceptors>", 1)
        xml.write_text(text, encoding="utf-8")


def may(broker, address, login, passcode):
    """Whether this user may send there."""
    with Client(broker.port("stomp"), login=login, passcode=passcode) as client:
        try:
            client.send(address, "x", routing="ANYCAST")
        except Refused:
            return False
        return True


def is_let_in(broker, login, passcode):
    try:
        Mqtt(broker.port("mqtt"), user=login, password=passcode).close()
    except MqttRefused:
        return False
    return True


@scenario("users log in with the directory's passwords, and with nothing else")
def passwords(broker):
    assert is_let_in(broker, "ann", "of-ann")
    for login, passcode in (("ann", "of-joe"), ("ann", ""), ("ann", None), ("nobody", "of-ann"), ("*", "of-ann"), ("ann)(uid=*", "of-ann"),
                            ("", "of-ann")):
        assert not is_let_in(broker, login, passcode), (login, passcode)


@scenario("roles: of the entry, of groups, and of the groups that those are in")
def roles(broker):
    assert may(broker, "sales.a", "ann", "of-ann") and may(broker, "staff.a", "ann", "of-ann")
    assert not may(broker, "visitors.a", "ann", "of-ann")
    joe = ("joe (east)*", "of-joe")
    assert may(broker, "visitors.a", *joe) and not may(broker, "sales.a", *joe)


@scenario("a directory that is down lets nobody in, and everybody again when it is back")
def down(broker):
    broker.directory.stop()
    try:
        assert not is_let_in(broker, "ann", "of-ann")
        said = broker.log_text()
        assert "Cannot query the LDAP server" in said and "as cn=broker,dc=example,dc=org" in said and "secret" not in said
    finally:
        broker.directory.start()
    assert is_let_in(broker, "ann", "of-ann")


def main():
    parser = arguments(__doc__.splitlines()[0])
    options = parser.parse_args()
    limit_time(options.seconds)
    with Directory() as directory:
        Asking.directory = directory
        with Asking(options.hind, anonymous=False) as broker:
            return scenario.run(broker)


if __name__ == "__main__":
    sys.exit(main())
