# SPDX-License-Identifier: Apache-2.0
"""What the user of a mirror may do at its target, and what a client can make a mirror do."""

import re

import pytest
from proton import Message, symbol

from sites.linked import PLAIN_INSTANCE, SECONDS, Site, addresses, connected
from sites.mirror_link import LinkClosed, MirrorLink, command, long, message
from support import qpid_proton
from support.broker import Broker, changes, core_settings, wait_until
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


def diverting_sites(start_broker, roles):
    """A source and a target that divert `inbox` to `orders`. At the target, only these roles may send to `inbox`."""
    divert = "<divert name='d'><address>inbox</address><forwarding-address>orders</forwarding-address><exclusive>true</exclusive></divert>"
    diverted = changes(addresses("inbox orders"), core_settings(diverts=divert))
    rule = f'<security-setting match="inbox"><permission type="send" roles="{roles}"/></security-setting>'
    far = Site(start_broker(WithLogins, logins=properties_module(), files=USERS, configure=changes(
        diverted, lambda xml: xml.replace("<security-settings>", f"<security-settings>{rule}", 1))))
    source = Site(start_broker(configure=connected(far.broker.port("amqp"), '<mirror queue-creation="false"/>', diverted)))
    # The source knows the target's format level once an event has arrived.
    source.send("orders", "first")
    far.await_count("orders", 1)
    return source, far


def test_a_target_discards_the_repetition_of_a_diverted_send(start_broker):
    source, far = diverting_sites(start_broker, "amq")
    source.send("inbox", "once", _AMQ_DUPL_ID="same")
    far.await_count("orders", 2)
    source.broker.kill9()
    far.send("inbox", "once", _AMQ_DUPL_ID="same")
    far.send("inbox", "other", _AMQ_DUPL_ID="other")
    with far.consumer("orders") as consumer:
        assert consumer.bodies(3) == ["first", "once", "other"]


def test_the_duplicate_id_of_a_diverted_send_needs_send_on_its_address(start_broker):
    source, far = diverting_sites(start_broker, "senders")
    source.send("inbox", "once", _AMQ_DUPL_ID="same")
    wait_until(lambda: re.search("HIND5702.*SEND.*inbox", source.broker.log_text()), SECONDS, "the refusal")
    assert far.count("orders") == 1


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
