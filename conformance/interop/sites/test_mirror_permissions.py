# SPDX-License-Identifier: Apache-2.0
"""What the user of a mirror may do at its target, and what a client can make a mirror do."""

import pytest
from proton import Message, symbol

from sites.linked import PLAIN_INSTANCE, Site, addresses, connected
from sites.mirror_link import LinkClosed, MirrorLink, command, long, message
from support import qpid_proton
from support.broker import Broker, changes, core_settings
from support.oidc import WithLogins, properties_module
from support.raw_amqp import plain, text

pytestmark = pytest.mark.hind_only

USERS = {"artemis-users.properties": b"a = a\nsender = p\n", "artemis-roles.properties": b"amq = a\nsenders = sender\n"}
NAMED = '<security-setting match="$ACTIVEMQ_ARTEMIS_MIRROR_test"><permission type="send" roles="senders"/></security-setting>'
DELETION = command("deleteQueue", text(""), "orders")
COMMANDS = {
    "DELETE_DURABLE_QUEUE": DELETION,
    "CONSUME": command("postAck", long(1), "orders"),
    "CREATE_DURABLE_QUEUE": command("createQueue", text('{"name":"new","address":"orders","routing-type":"ANYCAST"}')),
    "CREATE_ADDRESS": command("addAddress", text('{"name":"new","routingTypes":["ANYCAST"]}')),
}


class SendersLink(MirrorLink):
    def log_in(self, _init=None):
        return super().log_in(plain("sender", "p"))


def target(start_broker, *more):
    def may_send(xml):
        return xml.replace('<permission type="send" roles="amq"/>', '<permission type="send" roles="amq,senders"/>', 1)

    return Site(start_broker(WithLogins, logins=properties_module(), files=USERS, configure=changes(may_send, addresses("orders"), *more)))


def test_send_on_all_addresses_lets_a_mirror_only_send(start_broker):
    site = target(start_broker)
    with SendersLink(site.broker.port("amqp")) as link:
        link.attach().event(message("orders", 1))
    for permission, event in COMMANDS.items():
        with SendersLink(site.broker.port("amqp")) as link, pytest.raises(LinkClosed, match=permission):
            link.attach().event(event)
    assert (site.count("orders"), site.count("new")) == (1, None)


@pytest.mark.parametrize("change", [lambda xml: xml.replace("<security-settings>", f"<security-settings>{NAMED}", 1),
                                    core_settings(mirror_permissions_enabled="false")], ids=["named", "unchecked"])
def test_a_setting_for_the_mirrors_address_allows_all(start_broker, change):
    site = target(start_broker, change)
    with SendersLink(site.broker.port("amqp")) as link:
        link.attach().event(DELETION)
    site.await_queues("orders", 0)


@pytest.mark.parametrize("kind", ["hind", "artemis"])
def test_a_clients_annotations_are_no_command_at_the_target(request, start_broker, kind):
    queues = addresses("inbox orders")
    with Broker(request.getfixturevalue(kind), PLAIN_INSTANCE, 180, configure=queues) as far:
        source = Site(start_broker(configure=connected(far.port("amqp"), "<mirror/>", queues)))
        source.send("orders", "kept")
        annotations = {"x-opt-amq-mr-ev-type": symbol("deleteQueue"), "x-opt-amq-mr-adr": "orders", "x-opt-amq-mr-qu": "orders"}
        with qpid_proton.Client(source.broker) as client:
            client.send("inbox", Message(body="x", durable=True, annotations={symbol(name): it for name, it in annotations.items()}))
        Site(far).await_count("inbox", 1)
        assert Site(far).count("orders") == 1
