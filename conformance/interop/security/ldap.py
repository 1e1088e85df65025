# SPDX-License-Identifier: Apache-2.0
"""OpenLDAP's slapd with a few users and roles, and the configuration of a broker that asks it."""

import subprocess
from pathlib import Path
from typing import Self

from support.broker import Broker, can_bind, die_with_parent, free_offset, ports_at, wait_until
from support.paho import Mqtt
from support.paho import Refused as MqttRefused
from support.stomp_py import Client, Refused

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
    """A slapd in the folder `home`. `settings` go before its configuration, and `entries` after its entries."""

    def __init__(self, home: Path, scheme: str = "ldap", settings: str = "", entries: str = "") -> None:
        self.port = ports_at(free_offset())[0]
        self.url = f"{scheme}://127.0.0.1:{self.port}"
        self.configuration = home / "slapd.conf"
        (home / "data").mkdir()
        self.configuration.write_text(settings + CONFIGURATION.format(schema=SCHEMA, home=home), encoding="utf-8")
        subprocess.run(["slapadd", "-f", self.configuration], input=(ENTRIES + entries).encode(), check=True, timeout=60)

    def start(self) -> None:
        self.process = subprocess.Popen(["slapd", "-f", self.configuration, "-h", self.url, "-d", "0"], preexec_fn=die_with_parent)
        wait_until(lambda: self.process.poll() is not None or not can_bind(self.port), 20, "slapd's start")
        assert self.process.poll() is None, "slapd does not listen"

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait(timeout=20)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()


def with_permissions(xml: str) -> str:
    return xml.replace("<security-settings>", f"<security-settings>{PERMISSIONS}", 1)


def may(broker: Broker, address: str, login: str, passcode: str) -> bool:
    """Whether this user may send there."""
    with Client(broker.port("stomp"), login=login, passcode=passcode) as client:
        try:
            client.send(address, "x", routing="ANYCAST")
        except Refused:
            return False
        return True


def is_let_in(broker: Broker, login: str, passcode: str | None) -> bool:
    try:
        Mqtt(broker.port("mqtt"), user=login, password=passcode).close()
    except MqttRefused:
        return False
    return True
