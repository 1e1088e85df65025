# SPDX-License-Identifier: Apache-2.0
"""acknowledgement-timeout, with a real client of each protocol."""

import subprocess
import time
from contextlib import ExitStack, closing

import pytest
from proton import ConnectionException

from differential.jvm import java_class
from ha.programs import AMQP, CORE, OPENWIRE
from support.broker import PASSWORD, USER, address_setting, die_with_parent, wait_until
from support.maven import JAVA, class_path, sources
from support.paho import Mqtt
from support.qpid_proton import Capability
from support.qpid_proton import Client as Amqp
from support.stomp_py import Client, text

pytestmark = pytest.mark.hind_only
SECONDS = 2
URLS = {"core": (CORE, "tcp://{}?reconnectAttempts=-1&retryInterval=100"), "amqp": (AMQP, "failover:(amqp://{})"),
        # If the worker finishes before its client notices the close, the check would reject the redelivery.
        "openwire": (OPENWIRE, "failover:(tcp://{})?jms.checkForDuplicates=false")}


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(configure=address_setting("work.#", acknowledgement_timeout=SECONDS * 1000, auto_delete_queues="false"))


def send(broker, queue, *bodies):
    with Client(broker.port("stomp")) as client:
        for body in bodies:
            client.send(queue, body, persistent="true")


def closed(broker, queue):
    return [line for line in broker.log_text().splitlines() if "HIND3011" in line and queue in line]


def test_stomp_is_closed_and_the_next_worker_gets_the_message(broker):
    send(broker, "work.stomp", "job")
    with Client(broker.port("stomp")) as hung, Client(broker.port("stomp")) as other:
        began = time.monotonic()
        hung.subscribe("work.stomp")
        hung.message()
        other.subscribe("work.stomp")
        again = other.message(30)
        assert (text(again), again.headers["redelivered"]) == ("job", "true") and time.monotonic() - began >= SECONDS
        other.settle(again)
        wait_until(lambda: hung.inbox.disconnected)
    assert "STOMP from 127.0.0.1" in wait_until(lambda: closed(broker, "work.stomp"))[0]


def test_the_wait_in_a_prefetch_buffer_and_other_addresses_do_not_count(broker):
    send(broker, "work.slow", *"abcdefgh")
    send(broker, "unlimited", "job")
    with Client(broker.port("stomp")) as worker:
        worker.subscribe("unlimited", "other")
        worker.message()
        worker.subscribe("work.slow")
        for frame in [worker.message() for _ in range(8)]:
            time.sleep(SECONDS / 4)  # the work
            worker.settle(frame)
    assert not closed(broker, "work.slow")


@pytest.mark.parametrize("version", ["3.1.1", "5"])
def test_mqtt_gets_the_message_again_in_its_session(broker, version):
    topic, session = f"work/mqtt{version[0]}", {"client": f"worker-{version}", "version": version, "clean": False, "session": 60, "manual": True}
    hung = Mqtt(broker.port("mqtt"), **session)
    hung.subscribe(topic)
    hung.publish(topic, "job")
    hung.message()
    hung.gone(30)
    hung.client.loop_stop()
    with Mqtt(broker.port("mqtt"), **session) as worker:
        again = worker.message()
        assert (again.payload, again.dup) == (b"job", True)
        worker.settle(again)


def test_amqp_is_disconnected_and_its_message_returns(broker):
    hung = Amqp(broker)
    hung.send("work.proton", "job", options=[Capability("queue")])
    hung.receiver("work.proton", Capability("queue")).message()
    with pytest.raises(ConnectionException, match="disconnected"):
        hung.wait(lambda: False, "the close")
    hung.forget()
    with Amqp(broker) as worker:
        assert worker.take("work.proton") == ["job"]


@pytest.mark.needs("java", "mvn")
@pytest.mark.parametrize("transacted", ["false", "true"])
@pytest.mark.parametrize("name", URLS)
def test_a_jms_client_reconnects_and_finishes_the_message(broker, name, transacted):
    (provider, url), queue = URLS[name], f"work.{name}.{transacted}"
    send(broker, queue, "job")
    command = [*JAVA, "-cp", class_path("worker", provider.profile, sources("worker", provider.folder)), "hind.interop.Worker"]
    with ExitStack() as stack:
        worker = stack.enter_context(subprocess.Popen([*command, url.format(f"127.0.0.1:{broker.port('core')}"), queue, transacted],
                                                      stdin=subprocess.PIPE, preexec_fn=die_with_parent))
        stack.callback(worker.kill)
        wait_until(lambda: closed(broker, queue), 60, "the close", pause=0.05)
        worker.stdin.close()
        manager = stack.enter_context(Amqp(broker))
        wait_until(lambda: manager.manage(f"queue.{queue}", "countMessages") == 0, 60, "the acknowledgement", pause=0.2)
        assert manager.manage(f"queue.{queue}", "getMessagesKilled") == 0


@pytest.mark.needs("java")
def test_a_prepared_branch_is_left_alone(broker, artemis):
    def find(name):
        return java_class(artemis.parents[1] / "lib", f"org.apache.activemq.artemis.{name}")

    send(broker, "work.xa", "job")
    factory = find("jms.client.ActiveMQXAConnectionFactory")(f"tcp://127.0.0.1:{broker.port('core')}")
    with closing(factory.createXAConnection(USER, PASSWORD)) as connection:
        connection.start()
        session, branch = connection.createXASession(), find("core.transaction.impl.XidImpl")(b"branch", 1, b"global")
        resource = session.getXAResource()
        resource.start(branch, 0)
        assert session.createConsumer(session.createQueue("work.xa")).receive(30_000)
        resource.end(branch, resource.TMSUCCESS)
        resource.prepare(branch)
        # Two timeouts pass for another consumer.
        send(broker, "work.clock", "job")
        for count in (1, 2):
            with Client(broker.port("stomp")) as hung:
                hung.subscribe("work.clock")
                wait_until(lambda count=count: len(closed(broker, "work.clock")) == count and hung.inbox.disconnected, 30)
        resource.commit(branch, False)
    assert not closed(broker, "work.xa")
