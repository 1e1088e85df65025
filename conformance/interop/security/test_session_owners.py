# SPDX-License-Identifier: Apache-2.0
"""An MQTT session keeps its owner through a restart, a failover, a move between nodes, a mirror and an upgrade."""

import json
import struct
from contextlib import ExitStack
from pathlib import Path

import pytest

from security.fleet import rule
from sites.linked import Site, connected
from sites.mirror_link import LinkClosed, MirrorLink, command
from support import raw_amqp, stomp_py
from support.broker import Broker, address_setting, changes, core_settings, wait_until
from support.loopback_cluster import SINGLE, LoopbackCluster
from support.paho import Mqtt, Refused, Will
from support.replicated_pair import ReplicatedPair, use_program
from upgrade.journal import format_level

pytestmark = pytest.mark.hind_only

KEPT = {"clean": False, "session": 3600}
SUBSCRIBE = "createAddress createDurableQueue createNonDurableQueue consume browse send"
# d1 and d2 may do the same, which does not include deleting a queue.
RULES = changes(rule("plant.#", "device", SUBSCRIBE), rule("open.#", "device", f"{SUBSCRIBE} deleteDurableQueue"),
                address_setting("plant.log", history_enabled="true"))
RISE = "rises to format level 5"


@pytest.fixture(autouse=True)
def with_users(monkeypatch):
    def create(broker, plain=Broker.create):
        plain(broker)
        for name, lines in [("users", "d1 = p\nd2 = p\nstranger = p"), ("roles", "device = d1,d2\nother = stranger")]:
            with (broker.instance / "etc" / f"artemis-{name}.properties").open("a") as file:
                file.write(f"\n{lines}\n")

    monkeypatch.setattr(Broker, "create", create)


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def previous(pytestconfig):
    return Path(pytestconfig.getoption("--previous-hind")).resolve()


def connect(broker, user, client_id="unit", **options):
    return Mqtt(broker.port("mqtt"), client_id, user=user, password="p", **options)


def leave_message(broker, user="d1", topic="plant/x", client_id="unit"):
    with connect(broker, user, client_id, **KEPT) as client:
        assert client.subscribe(topic) == 1
    with Mqtt(broker.port("mqtt")) as sender:
        sender.publish(topic, "waiting")


def assert_waiting(broker, user="d1", client_id="unit"):
    """The message stays unacknowledged for the next call."""
    with connect(broker, user, client_id, manual=True, **KEPT) as client:
        assert client.present and client.payloads(1) == ["waiting"]


def assert_refused(broker, user="d2", client_id="unit"):
    for options in [{}, {"clean": False}, KEPT]:
        with pytest.raises(Refused, match="Not authorized"):
            connect(broker, user, client_id, **options)


def owners(broker):
    return {it["clientID"]: it.get("owner") for it in json.loads(Site(broker).manage("broker", "listMqttSessions", "", 1, 10))["data"]}


def await_links(nodes, topic):
    """Waits until each node has the bindings of each other node, and a message of each has reached the others."""
    with ExitStack() as stack:
        clients = [stack.enter_context(Mqtt(it.port("mqtt"))) for it in nodes]
        for client in clients:
            client.subscribe(topic)
        for node, sender in zip(nodes, clients, strict=True):
            wait_until(lambda it=node: len(Site(it).manage(f"address.{topic}", "getRemoteQueueNames")) == len(nodes) - 1, 60, "the links", 0.05)
            sender.publish(topic, "linked")
            assert all(it.payloads(1) == ["linked"] for it in clients)


def cluster(stack, hind, names, *edits, first=None):
    maker = LoopbackCluster(stack, hind, names)
    nodes = [maker.create(name, SINGLE, RULES, *edits) for name in names]
    use_program(nodes[0], first or hind)
    for node in nodes:
        node.start()
    await_links(nodes, "started")
    return nodes


def test_an_operator_changes_a_devices_user_and_that_survives_kill_9(start_broker):
    broker = start_broker(configure=RULES)
    with connect(broker, "d1", **KEPT) as client:
        assert client.subscribe("plant/log;x-stream-offset=first") == 1
    leave_message(broker)
    assert_refused(broker)
    assert [Site(broker).manage("broker", "setMqttSessionOwner", it, "d2") for it in ("unit", "missing")] == [True, False]
    broker.kill9()
    broker.start()
    assert_refused(broker, "d1")
    with connect(broker, "d2", **KEPT) as client:
        assert client.payloads(1) == ["waiting"]
        client.publish("plant/log", "entry")
        assert client.payloads(1) == ["entry"]


def test_a_refused_login_leaves_the_session(start_broker):
    broker = start_broker(configure=RULES, anonymous=False)
    leave_message(broker)
    with pytest.raises(Refused, match="Bad user name"):
        Mqtt(broker.port("mqtt"), "unit", user="d1", password="wrong")
    assert_waiting(broker)


def test_the_backup_knows_the_owner(stack, hind):
    pair = ReplicatedPair(stack, hind, RULES)
    leave_message(pair.primary)
    pair.fail_over(kill=True)
    assert_refused(pair.backup)
    assert_waiting(pair.backup)


def test_every_node_refuses_another_user_wherever_the_session_moves(stack, hind):
    nodes = cluster(stack, hind, "abc")
    leave_message(nodes[0])
    sensor = connect(nodes[0], "d1", "sensor", will=Will("plant/x", "will", 1))
    for home in [*nodes, nodes[0]]:
        assert_waiting(home)
        for node in nodes:
            assert_refused(node)
        assert_refused(home, client_id="sensor")
    assert sensor.subscribe("plant/y") == 1
    connect(nodes[1], "d1", "sensor").close()
    assert sensor.gone() == (True, 0x8E)
    leave_message(nodes[0], topic="open/x", client_id="open")
    assert_waiting(nodes[1], "d2", "open")
    assert owners(nodes[1]) == {"open": "d2"}
    connect(nodes[2], "d1").close()
    wait_until(lambda: not owners(nodes[0]), what="the end of the session after its owner's clean start")


@pytest.mark.parametrize("session", [0, 3600])
def test_a_clean_start_of_another_user_while_the_sessions_node_is_down_ends_nothing(stack, hind, session):
    home, other = nodes = cluster(stack, hind, "ab")
    leave_message(home)
    await_links(nodes, "announced")
    home.kill9()
    with connect(other, "d2", session=session):
        home.start()
        await_links(nodes, "returned")
        assert_waiting(home)


def test_a_scale_down_hands_the_owner_over(stack, hind):
    leaving, target = cluster(stack, hind, "ab", core_settings(ha_policy="<primary-only><scale-down/></primary-only>"))
    leave_message(leaving)
    assert leaving.stop() == 0
    assert_refused(target)
    assert_waiting(target)


def test_the_strict_policy_keeps_another_user_out_of_a_subscription_on_another_node(stack, hind):
    home, other = nodes = cluster(stack, hind, "ab", core_settings(ownership_policy="strict"))
    leave_message(home)
    await_links(nodes, "announced")
    with stomp_py.Client(other.port("stomp"), login="d2", passcode="p") as client, pytest.raises(stomp_py.Refused, match="another user"):
        client.subscribe("plant.x::unit.plant.x", routing="MULTICAST")
    with connect(home, "d1", "first", **KEPT) as first, connect(other, "d1", "second", **KEPT) as second:
        assert [it.subscribe("$share/group/plant/jobs") for it in (first, second)] == [1, 1]
        assert [Site(it).await_queues("plant.jobs", 1) for it in nodes] == [["group.plant.jobs@plant.jobs"]] * 2
    assert_waiting(other)


def test_a_mirrors_target_knows_the_owner_and_keeps_its_own_users_sessions(start_broker):
    target = start_broker(configure=RULES)
    source = start_broker(configure=connected(target.port("amqp"), "<mirror/>", RULES))
    leave_message(target, client_id="local", topic="plant/local")
    leave_message(source)
    wait_until(lambda: owners(target) == {"local": "d1", "unit": "d1"}, 30, "the mirrored session")
    assert_refused(target)
    connect(source, "d2", "local", **KEPT).close()
    connect(source, "d2", "local").close()
    assert Site(source).manage("broker", "setMqttSessionOwner", "unit", "d2")
    wait_until(lambda: owners(target) == {"local": "d1", "unit": "d2"}, 30, "the mirrored owner")
    source.kill9()
    assert_refused(target, "d1")
    assert_waiting(target, "d2")
    assert_waiting(target, "d1", "local")


def test_a_mirror_link_ends_no_session_whose_queues_its_user_may_not_delete(start_broker):
    class DevicesLink(MirrorLink):
        def log_in(self, _init=None):
            return super().log_in(raw_amqp.plain("d2", "p"))

    broker = start_broker(configure=changes(lambda xml: xml.replace('"send" roles="amq"', '"send" roles="amq,device"', 1), RULES))
    leave_message(broker)
    ended = struct.pack("<I4sQ?I", 4, b"unit", 2**63, False, 0)
    with DevicesLink(broker.port("amqp")) as link, pytest.raises(LinkClosed, match="DELETE_DURABLE_QUEUE"):
        link.attach().event(command("hindSession", raw_amqp.binary(ended)))
    assert_waiting(broker)


@pytest.mark.given("--previous-hind")
@pytest.mark.previous_level(4)
def test_a_session_of_the_earlier_release_goes_to_the_first_user_who_may_consume(stack, previous, hind):
    pair = ReplicatedPair(stack, previous, RULES)
    leave_message(pair.primary)
    pair.end(pair.backup, kill=False)
    use_program(pair.backup, hind)
    pair.rejoin(pair.backup)
    pair.fail_over(kill=False)
    assert_refused(pair.backup, "stranger")
    assert_waiting(pair.backup, "d2")
    assert_refused(pair.backup, "d1")
    assert RISE not in pair.backup.log_text()
    use_program(pair.primary, hind)
    pair.rejoin(pair.primary)
    assert_waiting(pair.primary, "d2")
    pair.fail_over(kill=True)
    assert_refused(pair.backup, "d1")
    use_program(pair.primary, previous)
    mark = pair.primary.launch()
    assert pair.primary.process.wait(60) != 0
    assert "the data has format level 5, and this version of Hind reads up to level 4" in pair.primary.log_text(mark)


@pytest.mark.given("--previous-hind")
@pytest.mark.previous_level(5, or_later=True)
def test_a_session_keeps_its_owner_through_an_upgrade_and_going_back(stack, previous, hind):
    pair = ReplicatedPair(stack, previous, RULES)
    leave_message(pair.primary)
    pair.end(pair.backup, kill=False)
    use_program(pair.backup, hind)
    pair.rejoin(pair.backup)
    pair.fail_over(kill=True)
    assert_refused(pair.backup)
    assert_waiting(pair.backup)
    assert Site(pair.backup).manage("broker", "setMqttSessionOwner", "unit", "d2")
    pair.rejoin(pair.primary)
    assert_refused(pair.primary, "d1")
    assert_waiting(pair.primary, "d2")


@pytest.mark.given("--previous-hind")
@pytest.mark.previous_level(4, or_later=True)
def test_a_session_with_an_owner_moves_and_is_mirrored_to_the_earlier_release(stack, previous, hind, start_broker):
    old, new = cluster(stack, hind, "ab", first=previous)
    leave_message(new)
    has_owners = format_level(str(previous)) >= 5
    for node in (old, new):
        assert_waiting(node)
        if has_owners:
            assert_refused(old)
    assert_refused(new)
    target = stack.enter_context(Broker(previous, configure=RULES))
    leave_message(start_broker(configure=connected(target.port("amqp"), "<mirror/>", RULES)))
    wait_until(lambda: "unit" in owners(target) and Site(target).count("unit.plant.x") == 1, 30, "the mirrored session")
    if has_owners:
        assert_refused(target)
    assert_waiting(target)
