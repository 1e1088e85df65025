# SPDX-License-Identifier: Apache-2.0
"""Real clients of all five protocols read histories as streams, each by its own conventions.

All tests are in one file, so that they share one JVM.
"""

import itertools
import json
import re
import subprocess
import threading
import time
from contextlib import ExitStack, contextmanager, suppress

import pytest
from jpype import JException
from proton import Described, Message, symbol, ulong
from proton.reactor import Filter

from history.streams import CONSUMER, FILTER_VALUE, OFFSET, Read, Refused, Wanted, jms_session, of_jms, of_mqtt, readers, subscribe
from migration.clients import AUTO, JMS_PROTOCOLS, PROTOCOLS, TRANSACTED, receive
from protocols.topic_clients import topic_clients
from support import stomp_py
from support.broker import USER, Broker, address_setting, changes, wait_until
from support.paho import Mqtt
from support.qpid_proton import Capability
from support.qpid_proton import Client as Proton
from support.replicated_pair import ReplicatedPair

pytestmark = pytest.mark.hind_only

KEPT = address_setting("kept.#", history_enabled="true")
# Above the size from which every protocol's message is a large one.
LARGE = "x" * 300_000
SESSION_TAKEN_OVER = 0x8E
addresses = (f"kept.a{number}" for number in itertools.count())


class Keeping(Broker):
    """Besides its administrator it has the user `browser`, who may only browse, and `taker`, who may do all but that."""

    def create(self):
        permissions = '<permission type="browse" roles="amq,browser"/>' + "".join(
            f'<permission type="{kind}" roles="amq,taker"/>'
            for kind in ["send", "consume", "createAddress", "createDurableQueue", "createNonDurableQueue", "deleteDurableQueue"])
        setting = f'<security-settings><security-setting match="kept.#">{permissions}</security-setting>'
        self.configure = changes(KEPT, lambda xml: xml.replace("<security-settings>", setting, 1))
        self.anonymous = False
        super().create()
        for name in ["users", "roles"]:
            with (self.instance / "etc" / f"artemis-{name}.properties").open("a") as file:
                file.write("\nbrowser = browser\ntaker = taker\n")


@pytest.fixture(scope="module")
def keeping(share_broker):
    return share_broker(Keeping)


@pytest.fixture
def reader(artemis):
    with readers(artemis) as reader_of:
        yield reader_of


@pytest.fixture
def session(artemis, keeping):
    with ExitStack() as stack:
        yield lambda protocol, mode=AUTO, broker=keeping, **more: jms_session(artemis.parents[1] / "lib", broker, protocol, mode, stack, **more)


def send(broker, address, *bodies, routing="MULTICAST", **headers):
    with stomp_py.Client(broker.port("stomp")) as client:
        for body in bodies:
            client.send(address, body, routing=routing, persistent="true", **headers)


def filled(broker, *bodies):
    send(broker, address := next(addresses), *bodies)
    return address


def numbered(bodies, first=0):
    return [Read(*it) for it in enumerate(bodies, first)]


def test_all_protocols_read_what_all_have_written_and_go_on_into_live_messages(artemis, keeping, reader):
    address, written = next(addresses), []
    with topic_clients(artemis) as connect, Proton(keeping) as proton:
        producers = {protocol: proton if protocol == "amqp" else connect(keeping, protocol, f"writer-{protocol}") for protocol in PROTOCOLS}

        def write(kind, padding=""):
            for protocol, producer in producers.items():
                written.append((Read(len(written), body := f"{protocol} {kind}{padding}"), kind))
                # A stale offset is what a consumer of another stream would pass on.
                marks = {FILTER_VALUE: kind, OFFSET: "99"}
                if protocol == "amqp":
                    message = Message(body, durable=True, properties={"kind": kind}, annotations=marks)
                    producer.send(address, message, options=[Capability("topic")])
                elif protocol == "core":
                    # Its JMS layer refuses to set a property with a hyphen.
                    message = producer.message(body, {"kind": kind})
                    for mark in marks.items():
                        message.getCoreMessage().putStringProperty(*mark)
                    producer.session.createProducer(producer.session.createTopic(address)).send(message)
                else:
                    producer.send(address, body, {"kind": kind} | marks)

        write("red")
        write("blue", LARGE)
        after = round(time.time() + 0.002, 3)
        wait_until(lambda: time.time() > after + 0.002)
        write("red")
        starts = [("first", 0, None), ("first", 0, "red"), (7, 7, "blue"), (after, 10, "red"), ("last", 14, None), ("next", 15, None)]
        opened = [(protocol, first, kind, reader(keeping, protocol, Wanted(address, start, kind=kind, user="browser")))
                  for protocol in PROTOCOLS for start, first, kind in starts]
        write("blue")
        write("red")
    for protocol, first, kind, consumer in opened:
        expected = [read for read, own in written[first:] if kind in (None, own)]
        assert consumer.take(len(expected)) == expected, (protocol, first, kind)


@pytest.mark.parametrize("protocol", PROTOCOLS)
def test_a_refusal_says_why_and_consumes_nothing(keeping, reader, protocol):
    kept, plain = next(addresses), f"plain.{protocol}"
    for address in [kept, plain]:
        send(keeping, address, "queued", routing="ANYCAST")
    holder = reader(keeping, protocol, Wanted(kept, name="held", user="browser"))
    for wanted, why in [(Wanted(kept, "soon"), "expected first, last, next"), (Wanted(plain), "keeps no history"),
                        (Wanted(kept, name="held"), "held belongs to another user"), (Wanted(kept, user="taker"), "BROWSE|Not authorized")]:
        with pytest.raises(Refused, match=why):
            reader(keeping, protocol, wanted)
    assert holder.read() == (0, "queued")
    holder.acknowledge()
    with Proton(keeping) as client:
        assert [client.manage(f"queue.{it}", "getMessageCount") for it in [kept, plain]] == [1, 1]
        assert not [name for name in client.manage("broker", "getAddressNames") if "x-stream" in name]


@pytest.mark.parametrize("protocol", JMS_PROTOCOLS)
def test_jms_polls_browses_and_commits(keeping, session, protocol):
    bodies = ["a", LARGE, "c"]
    address = filled(keeping, *bodies)
    name = Wanted(address, name="billing").destination
    plain = session(protocol, user="browser")
    consumer = plain.createConsumer(plain.createQueue(Wanted(address).destination))
    # OpenWire's client asks the broker only without prefetch.
    for expected in numbered(bodies):
        message = receive(consumer) if protocol == "openwire" else consumer.receiveNoWait()
        assert (of_jms(message), str(message.getJMSDestination()).strip("]").endswith(address)) == (expected, True)
    assert consumer.receiveNoWait() is None
    browser = plain.createBrowser(plain.createQueue(Wanted(address, 1).destination))
    assert [of_jms(it) for it in browser.getEnumeration()] == numbered(bodies)[1:]
    transacted = session(protocol, TRANSACTED, user="browser")
    consumer = transacted.createConsumer(transacted.createQueue(name))
    assert of_jms(receive(consumer)) == (0, "a")
    transacted.rollback()
    assert of_jms(receive(consumer)) == (0, "a")
    transacted.commit()
    assert of_jms(receive(consumer)).offset == 1
    transacted.close()
    assert of_jms(receive(plain.createConsumer(plain.createQueue(name)))).offset == 1


@pytest.mark.parametrize("protocol", JMS_PROTOCOLS)
def test_a_jms_topic_with_options_is_read_or_refused(keeping, session, protocol):
    own = session(protocol)
    topic = own.createTopic(Wanted(filled(keeping, "a")).destination)
    if protocol == "core":
        with pytest.raises(JException, match="for consumers of a queue destination"):
            own.createConsumer(topic)
    else:
        assert of_jms(receive(own.createConsumer(topic))) == (0, "a")
    with pytest.raises(JException, match="Invalid stream option"):
        own.createDurableSubscriber(topic, "durable")
    with pytest.raises(JException, match="Invalid stream option"):
        own.createProducer(own.createQueue(topic.getTopicName())).send(own.createTextMessage("lost"))


def test_a_core_topic_with_options_is_refused_by_a_broker_without_histories(broker, session):
    own = session("core", broker=broker)
    with pytest.raises(JException, match="for consumers of a queue destination"):
        own.createConsumer(own.createTopic(Wanted("news").destination))
    own.close()


def test_an_openwire_failover_client_reads_a_message_again_with_its_id(keeping, session):
    address, own = next(addresses), session("openwire", url="failover:(tcp://{})?jms.prefetchPolicy.all=0")
    sent = own.createTextMessage("a")
    sent.setStringProperty(FILTER_VALUE, "red")
    own.createProducer(own.createTopic(address)).send(sent)
    for options in ["", "", ";x-stream-filter=blue,red"]:
        message = own.createConsumer(own.createQueue(Wanted(address).destination + options)).receiveNoWait()
        assert (of_jms(message), message.getJMSMessageID()) == ((0, "a"), sent.getJMSMessageID())
    with pytest.raises(JException, match="composite"):
        own.createConsumer(own.createQueue(f"other,{Wanted(address).destination}"))


def test_rabbitmq_s_address_is_a_stream_without_an_offset_and_applies_filter_expressions(keeping):
    address = filled(keeping, "old")
    filters = {symbol("sql-filter"): Described(ulong(0x120), "n IN (1, 2, 3) AND p.subject LIKE 'Order%'"),
               symbol("own"): Described(symbol("amqp:application-properties-filter"), {"ship-to": "&p:eu"})}
    with Proton(keeping, user="browser", password="browser") as client, Proton(keeping) as producer:
        receiver = client.receiver(f"/queues/{address}", Filter(filters), Capability("queue"))
        assert receiver.filters == filters
        messages = [Message(str(n), durable=True, subject=subject, properties={"n": n, "ship-to": to})
                    for n, subject, to in [(0, "Order", "eu"), (1, "Other", "eu"), (2, "Order", "us"), (3, "Orders", "eu-west")]]
        producer.send(f"/queues/{address}", *messages)
        message = receiver.accept().message
        assert (message.annotations, message.properties, message.body) == ({OFFSET: 4}, messages[3].properties, "3")


@pytest.mark.parametrize(("ack", "resumed"), [("auto", 3), ("client", 2), ("client-individual", 0)])
def test_stomp_stores_the_first_unacknowledged_offset_in_each_ack_mode(keeping, ack, resumed):
    address = filled(keeping, "a", "b", "c")
    headers = {OFFSET: "offset=0", CONSUMER: "billing", "prefetch-count": "10"}
    with stomp_py.Client(keeping.port("stomp")) as client:
        client.subscribe(address, ack=ack, **headers)
        frames = [client.message() for _ in range(3)]
        if ack != "auto":
            client.settle(frames[1])
        client.unsubscribe()
        send(keeping, address, "d")
        client.subscribe(address, ack=ack, **headers)
        assert client.message().headers[OFFSET] == str(resumed)


@pytest.mark.parametrize("qos", [0, 1, 2])
def test_mqtt_reads_at_each_qos_without_retained_copies(keeping, qos):
    topic = next(addresses).replace(".", "/")
    with Mqtt(keeping.port("mqtt"), "own") as client, Mqtt(keeping.port("mqtt"), version="3.1.1") as old:
        old.publish(topic, "retained", qos=2, retain=True)
        client.publish(topic, "local", qos=2)
        subscribe(client, topic, {OFFSET: "first"}, qos, noLocal=True)
        assert old.subscribe(f"{topic};{OFFSET}=first", qos) == qos
        send(keeping, topic.replace("/", "."), "live")
        messages = [client.message(), client.message()]
        assert [(of_mqtt(it), it.topic, it.qos, it.retain) for it in messages] == [(it, topic, qos, False) for it in [(0, "retained"), (2, "live")]]
        assert old.payloads(3) == ["retained", "local", "live"]
        for other, why in [("kept/+", "without wildcards"), (f"$share/group/{topic}", "shared subscription")]:
            with pytest.raises(Refused, match=why):
                subscribe(client, other, {OFFSET: "first"})


def test_an_mqtt_session_keeps_its_position_until_it_unsubscribes_or_starts_clean(keeping):
    address = filled(keeping, "a")
    topic, port = address.replace(".", "/"), keeping.port("mqtt")

    def confirmed(client):
        client.settle(message := client.message())
        client.publish("kept/sync")
        return of_mqtt(message)

    first = Mqtt(port, "device", session=60, manual=True)
    subscribe(first, topic, {OFFSET: "first"})
    assert confirmed(first) == (0, "a")
    with Mqtt(port, "device", clean=False, session=60, manual=True) as client:
        assert first.gone() == (True, SESSION_TAKEN_OVER)
        subscribe(client, topic, {OFFSET: "first"})
        send(keeping, address, "b")
        assert confirmed(client) == (1, "b")
        assert client.unsubscribe(topic) == 0
        subscribe(client, topic, {OFFSET: "first"})
        assert [confirmed(client), confirmed(client)] == numbered("ab")
    with Mqtt(port, "device", session=60) as client:
        subscribe(client, topic, {OFFSET: "first"})
        assert of_mqtt(client.message()) == (0, "a")


@contextmanager
def load(broker, address, prefix):
    """Sends messages until the end of the block or of the broker. Yields the bodies that the broker has confirmed."""
    confirmed, done, client = [], threading.Event(), stomp_py.Client(broker.port("stomp"))

    def produce():
        with suppress(Exception):
            while not done.is_set():
                client.send(address, body := f"{prefix}-{len(confirmed)}", routing="MULTICAST", persistent="true")
                confirmed.append(body)

    (thread := threading.Thread(target=produce)).start()
    try:
        yield confirmed
    finally:
        done.set()
        # The producer may be waiting for the receipt of a dead broker.
        client.inbox.errors.put("stopped")
        client.inbox.receipts.put(None)
        thread.join()
        client.drop()


@pytest.mark.parametrize("fault", ["kill", "failover"])
def test_consumers_resume_with_nothing_missed_or_doubled(hind, start_broker, reader, session, fault):
    address, topic, acknowledged, read = "kept.orders", "kept/orders", 30, 50
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, KEPT) if fault == "failover" else None
        before = pair.primary if pair else start_broker(configure=KEPT)
        after = pair.backup if pair else before
        own = {protocol: reader(before, protocol, Wanted(address)) for protocol in PROTOCOLS}
        named = {protocol: reader(before, protocol, Wanted(address, name=protocol)) for protocol in PROTOCOLS}
        # These two clients continue by themselves: OpenWire's reconnects, and paho keeps the state of its QoS 2 exchanges.
        url = f"failover:(tcp://{{}},tcp://{after.host}:{after.port('core')})?randomize=false&useExponentialBackOff=false&timeout=1000"
        failing_over = session("openwire", broker=before, url=url + "&jms.closeTimeout=100")
        consumer = failing_over.createConsumer(failing_over.createQueue(Wanted(address, name="failing-over").destination))
        device = Mqtt(before.port("mqtt"), "device", clean=False, session=600)
        subscribe(device, topic, {OFFSET: "first"}, qos=2)
        with load(before, address, "before") as confirmed:
            seen = {protocol: it.take(read) for protocol, it in own.items()}
            of_openwire = [of_jms(receive(consumer)) for _ in range(read)]
            for it in named.values():
                it.take(acknowledged)
                it.acknowledge()
                it.take(read - acknowledged)
            # A named consumer's offset is as durable as an acknowledgement: certainly once later messages are confirmed.
            count = len(confirmed)
            wait_until(lambda: len(confirmed) > count + 100, 30, "further messages")
            if pair:
                pair.fail_over(kill=True)
            else:
                before.kill9()
                before.start()
        device.gone()
        device.client.loop_stop()
        device.client.connect(after.host, after.port("mqtt"), clean_start=False)
        device.client.loop_start()
        with load(after, address, "after") as later:
            own = {protocol: reader(after, protocol, Wanted(address, seen[protocol][-1].offset + 1)) for protocol in PROTOCOLS}
            named = {protocol: reader(after, protocol, Wanted(address, name=protocol)) for protocol in PROTOCOLS}
            wait_until(lambda: len(later) > 20, 30, "messages after the fault")
        send(after, address, "end")

        def rest(next_read):
            """All messages up to the last one, without the last."""
            return list(itertools.takewhile(lambda it: it.body != "end", iter(next_read, None)))

        def acknowledging(it):
            found = it.read()
            if found.offset % 50 == 0:
                it.acknowledge()
            return found

        whole = seen["stomp"] + rest(lambda: acknowledging(own["stomp"]))
        # The message that each producer was sending when it stopped may be there too.
        unconfirmed = {f"before-{len(confirmed)}", f"after-{len(later)}"}
        assert [it.body for it in whole if it.body not in unconfirmed] == confirmed + later
        assert [it.offset for it in whole] == list(range(len(whole)))
        for protocol in PROTOCOLS:
            if protocol != "stomp":
                assert seen[protocol] + rest(lambda it=own[protocol]: acknowledging(it)) == whole, protocol
            assert rest(lambda it=named[protocol]: acknowledging(it)) == whole[acknowledged:], protocol
        assert of_openwire + rest(lambda: of_jms(receive(consumer))) == whole
        assert rest(lambda: of_mqtt(device.message())) == whole
        failing_over.close()
        device.close()


def test_a_standby_of_each_protocol_takes_over_a_name_that_stays_its_user_s_across_a_failover(hind, reader):
    address = "kept.standby"
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, KEPT)
        send(pair.primary, address, "a", "b")
        with stomp_py.Client(pair.primary.port("stomp")) as client:
            client.send(address, "not durable", routing="MULTICAST")
        for protocol in PROTOCOLS:
            words = ["seek", address, protocol, "--to", "1", "--url", f"tcp://{pair.primary.host}:{pair.primary.port('core')}", "--user", USER, "--password", USER]
            assert subprocess.run([hind, *words], capture_output=True, text=True, timeout=30, check=True).stdout.endswith("at offset 1.\n")
        pair.fail_over(kill=True)
        for protocol in PROTOCOLS:
            with stomp_py.Client(pair.backup.port("stomp")) as first:
                first.subscribe(address, **{CONSUMER: protocol})
                standby = reader(pair.backup, protocol, Wanted(address, name=protocol))
                first.settle(first.message())
            assert standby.read() == (2, "not durable"), protocol


def test_a_lagging_name_shows_in_the_metrics_and_each_protocol_is_told_of_its_gap(start_broker, reader):
    broker = start_broker(configure=address_setting("kept.#", history_enabled="true", history_max_bytes=8_000))
    address = filled(broker, "first")
    with Proton(broker) as client:
        for name in [*PROTOCOLS, "gap"]:
            client.manage("broker", "setStoredOffset", address, name, "first")
        send(broker, address, *["." * 200] * 60)
        first = json.loads(client.manage("broker", "getHistoryInfo", address))["firstOffset"]
    broker.wait_for_web()
    labels = f'{{address="{address}",broker="[^"]*",consumer="gap"}}'
    found = re.findall(rf"^artemis_stream_consumer_(up|lag_messages|retention_percent){labels} (.*)$", broker.http("/metrics").text, re.MULTILINE)
    assert dict(found) == {"up": "0", "lag_messages": str(61 - first), "retention_percent": "100"}
    for protocol in PROTOCOLS:
        consumer = reader(broker, protocol, Wanted(address, name=protocol))
        assert (consumer.read().offset, consumer.gap()) == (first, first), protocol


def test_an_openwire_failover_client_takes_a_replay_for_new_messages(keeping, session):
    address, own = next(addresses), session("openwire", url="failover:(tcp://{})")
    consumer = own.createConsumer(own.createQueue(address))
    own.createProducer(own.createQueue(address)).send(sent := own.createTextMessage("a"))
    receive(consumer)
    with Proton(keeping) as client:
        client.manage("broker", "replay", address, "", "")
    assert receive(consumer).getJMSMessageID() == sent.getJMSMessageID()
