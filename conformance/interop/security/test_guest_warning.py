# SPDX-License-Identifier: Apache-2.0
"""A broker that admits guests on an outside address says so at every start."""

import re

import pytest

from security.certificates import AUTHORITY, STORE
from support.broker import core_settings
from support.oidc import WithLogins, module, properties_module
from support.paths import TLS_SAMPLES

pytestmark = [pytest.mark.hind_only, pytest.mark.namespaces("net"), pytest.mark.needs("ip")]

GUESTS = properties_module() + module("GuestLoginModule", "sufficient")
USERS = properties_module("required")
MUTUAL = f";sslEnabled=true;keyStorePath={TLS_SAMPLES / 'server.p12'};{STORE};needClientAuth=true;trustStorePath={AUTHORITY}"


class Isolated(WithLogins):
    """Runs in a network of its own. The acceptors `stomp` and `own` listen on all addresses, and the others on loopback."""

    def create(self):
        super().create()
        xml = self.instance / "etc" / "broker.xml"
        xml.write_text(re.sub(r'(name="(?:stomp|own)">tcp://)127.0.0.1', r"\g<1>0.0.0.0", xml.read_text()))

    def on_host(self, words):
        return ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *words]

    def accepts(self, name="stomp"):
        return True


@pytest.mark.parametrize(("options", "named"), [
    ({"logins": GUESTS, "domains": {"own": USERS}}, ["stomp"]),
    ({"logins": USERS, "domains": {"own": GUESTS}}, ["own"]),
    ({"logins": USERS, "domains": {"own": GUESTS}, "parameters": {"own": MUTUAL}}, []),
    ({"logins": USERS + module("GuestLoginModule", "sufficient")}, []),
    ({"logins": USERS, "configure": core_settings(security_enabled="false")}, ["stomp"]),
])
def test_each_start_names_the_outside_acceptors_that_need_no_login(start_broker, options, named):
    broker = start_broker(Isolated, **options)
    broker.stop()
    broker.start()
    warnings = re.findall("WARN.*HIND1106.*", broker.log_text())
    assert [re.findall(r"(\w+) \([\d.:]+\)", it) for it in warnings] == ([named] * 2 if named else [])
