# SPDX-License-Identifier: Apache-2.0
"""Every way from management to a body or a property, against each kind of rule that denies a queue's `browse`.

The user `viewer` may use all of management, except `browse` on the queues `pay` and `audit`. The queue `open` has the same messages.
"""

import base64
import json
import re
from contextlib import ExitStack
from urllib.parse import urlencode

import pytest

from sites.linked import addresses
from support import manual, members
from support.broker import PASSWORD, USER, acceptor_parameters, address_setting, changes, core_settings, wait_until
from support.browser import Browser
from support.jolokia import BROKER, DOMAIN, Managed, address, execute, queue, read
from support.paho import Mqtt, Will
from support.paths import REPOSITORY
from support.raw_core import XaSession, xid
from support.stomp_py import Client, over_stomp

pytestmark = pytest.mark.hind_only

RBAC = "-Djavax.management.builder.initial=org.apache.activemq.artemis.core.server.management.ArtemisRbacMBeanServerBuilder"
PLUGIN = ('<broker-plugins><broker-plugin class-name="org.apache.activemq.artemis.core.server.plugin.impl.BrokerMessageAuthorizationPlugin"/>'
          "</broker-plugins>")
ADDRESSES = '<address name="ledger"><multicast><queue name="audit"/></multicast></address>'
DENIED = ["pay", "audit"]


def access(methods):
    return "".join(f'<access method="{method}" roles="{roles}"/>' for method, roles in methods.items())


def roles(general, **by_queue):
    """The options of a broker with this management.xml."""
    keyed = "".join(f'<match domain="{DOMAIN}" key="queue={name}">{it}</match>' for name, it in by_queue.items())
    matches = f'<match domain="{DOMAIN}">{general}</match>{keyed}'
    return {"files": {"management.xml": f"<management-context><authorisation><role-access>{matches}</role-access></authorisation></management-context>"}}


def restrictions(inside):
    """The same for jolokia-access.xml."""
    return {"files": {"management.xml": "<management-context/>", "jolokia-access.xml": f"<restrict>{inside}</restrict>"}}


def permissions(matches, more=""):
    """The same for the view and edit permissions, of the web server and of management messages."""
    rules = "".join(f'<security-setting match="{match}"><permission type="view" roles="{it}"/><permission type="edit" roles="{it}"/></security-setting>'
                    for match, it in {"mops.#": "amq,viewer", **matches}.items())
    change = changes(core_settings(management_message_rbac="true"), lambda xml: xml.replace("<security-settings>", f"<security-settings>{rules}{more}"))
    return {"files": {"management.xml": "<management-context/>"}, "java_args": RBAC, "rules": change}


def mbean(name, *operations):
    return f'<mbean><name>{DOMAIN}:queue="{name}",*</name>{"".join(f"<operation>{it}</operation>" for it in operations)}</mbean>'


EVERYTHING = access({"*": "amq,viewer"})
NO_BROWSE = EVERYTHING + access({"browse": "amq"})
DENIALS = {
    "management.xml": roles(EVERYTHING, pay=NO_BROWSE, audit=NO_BROWSE),
    "jolokia-access.xml": restrictions(f"<deny>{mbean('pay', 'browse')}{mbean('audit', 'browse(*)')}</deny>"),
    "permissions": permissions({f"mops.queue.{it}.browse": "amq" for it in DENIED}),
}


def started(start, rules=str, **options):
    def for_viewer(xml):
        return xml.replace('roles="amq"', 'roles="amq,viewer"').replace("<addresses>", f"{PLUGIN}<addresses>{ADDRESSES}")

    histories = [address_setting(it, history_enabled="true", dead_letter_address=it) for it in ("pay", "open", "ledger")]
    # The stuck consumers send nothing for as long as the tests run.
    no_ttl = acceptor_parameters("stomp", connectionTtl=-1)
    return start(Managed, flags=["--no-fsync"], configure=changes(for_viewer, rules, no_ttl, core_settings(max_disk_usage=100), *histories), **options)


def secret(name):
    """Its length is a multiple of three, so that a body in base64 begins with the same characters."""
    return f"secret-of-{name}".ljust(18, "x")


def shows(name, result):
    return any(it in str(result) for it in (secret(name), base64.b64encode(secret(name).encode()).decode()))


def send(broker, name, **headers):
    with Client(broker.port("stomp")) as client:
        client.send(name, secret(name), persistent="true", card=secret(name), _AMQ_ORIG_QUEUE=secret(name), **headers)


def fill(stack, broker, name):
    """Gives the queue messages that are prepared, delivering, scheduled, pinned to a stuck consumer, and held back for a role."""
    send(broker, name)
    with XaSession(broker.port("core"), USER, PASSWORD) as session:
        session.start(branch := xid(1, name.encode(), b"b"))
        session.consume_one(name)
        session.prepare(branch)
    stuck, idle = (stack.enter_context(Client(broker.port("stomp"))) for _ in range(2))
    stuck.subscribe(name, consumer__window__size="1")
    for headers in [{"JMSXGroupID": secret(name)}] * 2 + [{"requiredRole": secret(name)}, {"AMQ_SCHEDULED_DELAY": "3600000"}]:
        send(broker, name, **headers)
    idle.subscribe(name)
    return int(stuck.message().headers["message-id"].rpartition(",")[2])


def causes(broker, name):
    return {it["cause"] for it in json.loads(broker.value(execute(BROKER, "explainQueue(String)", name), "viewer"))["findings"]}


@pytest.fixture(scope="module")
def brokers(share_broker):
    """One for each denial, and one without. Each has `ids`: that of one message of each queue."""
    with ExitStack() as stack:
        all_brokers = {name: started(share_broker, **it) for name, it in {**DENIALS, "none": roles(EVERYTHING)}.items()}
        for broker in all_brokers.values():
            broker.ids = {name: fill(stack, broker, name) for name in ("pay", "open")}
            send(broker, "ledger", routing="MULTICAST")
            device = stack.enter_context(Mqtt(broker.port("mqtt"), "device", session=600, will=Will("state", secret("mqtt"))))
            device.publish("state", secret("mqtt"), retain=True)
        wait_until(lambda: all({"group-pinned", "missing-role"} <= causes(it, "open") for it in all_brokers.values()), 30, "stuck consumers", 0.1)
        yield all_brokers


def calls(broker, name):
    """Each declared member of the broker, the address and the queue that changes nothing, with arguments that ask for the messages."""
    values = {"filter": f"card = '{secret(name)}'", "groupByProperty": "card", "messageID": broker.ids[name], "state": "ready",
              "skipped": 0, "offset": 0, "queue": name, "address": name, "addressMatch": name}
    return [(it, it.arguments(values)) for it in members.harmless() if it.kind in ("Broker", "Address", "Queue")]


def by_jolokia(broker, name):
    beans = {"Broker": BROKER, "Address": address(name), "Queue": queue(name)}
    for member, arguments in calls(broker, name):
        if not member.is_internal:
            yield member, broker.ask(member.request(beans[member.kind], arguments), "viewer").get("value")


def by_message(broker, name):
    with Client(broker.port("stomp"), login="viewer", passcode="viewer") as client:
        client.subscribe("answers", ack="auto")
        for member, arguments in calls(broker, name):
            resource = "broker" if member.kind == "Broker" else f"{member.kind.lower()}.{name}"
            forms = [{"_AMQ_OperationName": member.name}]
            if member.parameters is None:
                forms = [{"_AMQ_Attribute": member.name}, {"_AMQ_OperationName": f"get{member.name}"}]
            for form in forms:
                succeeded, result = over_stomp(client, resource, parameters=arguments, **form)
                yield member, result if succeeded else None


def showing(way, broker, name):
    """The members that show the secret, or confirm it by counting the messages that have it."""
    return {it.name for it, result in way(broker, name) if shows(name, result) or result and "filter" in (it.parameters or {})}


def test_exactly_the_members_that_declare_it_show_messages_and_the_manual_lists_them(brokers):
    declared = {it.name for it in members.declared() if it.shows not in (None, "nothing")}
    assert showing(by_message, brokers["none"], "pay") == declared
    page = (REPOSITORY / "docs/reference/jolokia.md").read_text(encoding="utf-8")
    assert declared <= set(re.findall(r"`(\w+)`", page.partition("## Reading messages")[2]))


def test_no_member_shows_a_retained_message_or_a_will(brokers):
    assert [it.name for it, result in by_message(brokers["none"], "pay") if shows("mqtt", result)] == []
    assert not shows("mqtt", brokers["none"].value(read(f"{DOMAIN}:*")))


@pytest.mark.parametrize(("way", "denial"), [*((by_jolokia, it) for it in DENIALS), (by_message, "permissions")])
def test_no_member_shows_the_denied_queue_and_other_queues_stay_readable(brokers, way, denial):
    assert showing(way, brokers[denial], "pay") == set()
    of_all_queues = {it.name for it in members.declared() if it.shows == "transactions"}
    assert showing(way, brokers["none"], "open") - showing(way, brokers[denial], "open") == of_all_queues


def pages(broker, name):
    """The text of each page of the console that can show something of the queue's messages."""
    browser, message = Browser(broker), {"id": broker.ids[name]}
    browser.log_in("viewer", "viewer")
    asked = [("messages", {}), ("messages", {"state": "delivering"}), ("messages", {"state": "scheduled"}),
             ("messages", {"q": "secret", "by": "body"}), ("messages", {"q": "card LIKE 's%'"}), ("message", message), ("message/body", message),
             ("history", {}), ("history/message", {"offset": 0}), ("dead-letters", {}), ("queue", {}), ("attention", {}),
             ("operations", {"kind": "queue", "show": "attributes"})]
    paths = [f"/console/{page}?{urlencode({'name': name, **more})}" for page, more in asked]
    texts = {it: browser.request(it).text for it in paths}
    form = {"csrf": browser.token("/console/"), "kind": "queue", "name": name, "operation": "peekFirstMessageAsJSON"}
    return texts | {"operation": browser.request("/console/operation", form).text}


@pytest.mark.parametrize("denial", DENIALS)
def test_no_page_of_the_console_shows_the_denied_queue(brokers, denial):
    assert [path for path, text in pages(brokers[denial], "open").items() if not shows("open", text)] == []
    assert [path for path, text in pages(brokers[denial], "pay").items() if shows("pay", text)] == []


@pytest.mark.parametrize("denial", DENIALS)
def test_monitoring_still_gets_the_attributes_the_count_and_the_causes(brokers, denial):
    broker = brokers[denial]
    one, every = (broker.value(read(it), "viewer") for it in (queue("pay"), f"{DOMAIN}:subcomponent=queues,*"))
    assert one["FirstMessageAsJSON"] is None and one["FirstMessageTimestamp"]
    assert shows("open", every) and not shows("pay", every) and "pay" in [it["Name"] for it in every.values()]
    assert broker.value(execute(queue("pay"), "countMessages(String)", ""), "viewer") == one["MessageCount"]
    assert causes(broker, "pay") == causes(broker, "open")
    assert not shows("pay", broker.value(execute(BROKER, "explainQueue(String)", "pay::pay"), "viewer"))


@pytest.mark.parametrize("denial", DENIALS)
def test_a_history_needs_browse_on_the_queues_of_its_address(brokers, denial):
    request = execute(BROKER, "browseHistory", "ledger", "")
    assert shows("ledger", brokers["none"].value(request, "viewer"))
    assert brokers[denial].ask(request, "viewer")["status"] == 403


@pytest.mark.parametrize("denial", DENIALS)
def test_a_history_stays_denied_when_its_queue_is_gone(start_broker, denial):
    broker = started(start_broker, **DENIALS[denial])
    send(broker, "pay")
    broker.value(execute(BROKER, "destroyQueue(String)", "pay"))
    assert broker.ask(execute(BROKER, "browseHistory", "pay", ""), "viewer")["status"] == 403


def test_an_explanation_that_takes_several_turns_shows_no_property(start_broker):
    def explanation(user):
        return broker.value(execute(BROKER, "explainBroker"), user)

    options = DENIALS["permissions"]
    many = addresses(" ".join(f"q{it}" for it in range(2000)))
    broker = started(start_broker, **options | {"rules": changes(options["rules"], many)})
    with Client(broker.port("stomp")) as consumer:
        consumer.subscribe("pay")
        send(broker, "pay", requiredRole=secret("pay"))
        wait_until(lambda: shows("pay", explanation(USER)), 30, "the finding", 0.1)
        seen = explanation("viewer")
    assert "missing-role" in seen and not shows("pay", seen)


def readable(broker, name="pay"):
    """Which of five ways show the viewer a new message."""
    send(broker, name)
    requests = {"list": execute(queue(name), "listMessages", ""), "json": execute(queue(name), "listMessagesAsJSON", ""),
                "first": read(queue(name), "FirstMessageAsJSON"), "console": execute(queue(name), "browseMessages", "ready", "", 0, 1),
                "history": execute(BROKER, "browseHistory", name, "")}
    return {way for way, it in requests.items() if shows(name, broker.ask(it, "viewer"))}


@pytest.mark.parametrize("options", [
    roles(NO_BROWSE + access({"listMessages": "viewer"})),
    restrictions(f"<deny>{mbean('pay', 'browse*')}</deny><allow>{mbean('pay', 'listMessages')}</allow>"),
    permissions({"mops.queue.*.browse": "amq", "mops.queue.*.listMessages": "viewer"})], ids=DENIALS)
def test_a_rule_that_grants_a_member_by_its_name_holds(start_broker, options):
    assert readable(started(start_broker, **options)) == {"list"}


def test_rules_that_do_not_name_browse_grant_what_they_grant_in_artemis(start_broker):
    broker = started(start_broker, **roles(access({"list*": "viewer", "get*": "viewer", "browse*": "amq", "*": "amq"})))
    assert readable(broker) == {"list", "json", "first"}


def test_the_manuals_rules_deny_queues_of_one_and_two_words(start_broker):
    rule, _, setting = manual.examples("docs/reference/jolokia.md", "## Reading messages", "xml").partition("\n")
    for options in (roles(EVERYTHING + rule), permissions({}, setting)):
        broker = started(start_broker, **options)
        assert readable(broker) == readable(broker, "pay.eu") == set()
        assert not shows("pay", broker.value(read(f"{DOMAIN}:subcomponent=queues,*"), "viewer"))
        assert shows("pay", broker.value(execute(queue("pay"), "listMessages", "")))


def test_an_operation_that_only_hind_has_is_denied_with_its_counterpart(start_broker):
    rules = {"mops.broker.destroyQueue": "amq", "mops.broker.deleteAddress": "amq", "mops.broker.purgeHistory": "viewer"}
    broker = started(start_broker, **permissions(rules))
    send(broker, "pay")
    request = execute(BROKER, "deleteMqttSession", "device")
    assert [broker.ask(request, user)["status"] for user in (USER, "viewer")] == [200, 403]
    with Client(broker.port("stomp"), login="viewer", passcode="viewer") as client:
        client.subscribe("answers", ack="auto")
        succeeded, reason = over_stomp(client, "broker", _AMQ_OperationName="deleteMqttSession", parameters=["device"])
    assert not succeeded and "mops.broker.destroyQueue" in reason
    assert broker.value(execute(BROKER, "purgeHistory", "pay"), "viewer") == 1
