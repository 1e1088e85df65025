# SPDX-License-Identifier: Apache-2.0
"""Advisories of Artemis that no other suite covers. SECURITY.md names them."""

import json
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from sites.linked import addresses
from support import members
from support.broker import acceptor_parameters, changes, free_offsets
from support.jolokia import BROKER, DOMAIN, Managed, address, execute, read
from support.raw_core import EXCEPTION, NULL_RESPONSE, XaSession, simple_string
from support.stomp_py import Client, Refused

pytestmark = pytest.mark.hind_only

CREATE_SHARED_QUEUE, MULTICAST = -13, 0
SECRET = "hush"


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker(Managed, flags=["--no-fsync"], configure=addresses("fixed.queue contested", "fixed.topic"))


def grant(broker, match, *permissions):
    """Replaces the permissions of the user `viewer`."""
    broker.value(execute(BROKER, "addSecuritySettings(String,String)", match, json.dumps({it: ["viewer"] for it in permissions})))


@pytest.mark.parametrize("is_durable", [False, True])
def test_a_shared_queue_adds_no_address_or_routing_type_without_the_permission(broker, is_durable):
    def answer(name):
        with XaSession(broker.port("core"), "viewer", "viewer") as core:
            core.write(CREATE_SHARED_QUEUE, simple_string(name) + simple_string(f"{name}.{is_durable}") + bytes([0, is_durable, MULTICAST, 1]))
            return core.packet()[0]

    grant(broker, "fixed.#", "consume", "createDurableQueue", "createNonDurableQueue")
    assert [answer(f"fixed.{it}") for it in ("topic", "queue", "new")] == [NULL_RESPONSE, EXCEPTION, EXCEPTION]
    assert broker.value(read(address("fixed.queue"), "RoutingTypes")) == ["ANYCAST"]
    assert "fixed.new" not in broker.value(read(BROKER, "AddressNames"))


def test_no_send_is_accepted_after_its_permission_was_withdrawn_under_load(broker):
    def send_until_refused(busy, withdrawn):
        with Client(broker.port("stomp"), login="viewer", passcode="viewer") as client, pytest.raises(Refused, match="SEND"):
            is_late = False
            while not is_late:
                is_late = withdrawn.is_set()
                client.send("contested", "x")
                busy.set()

    for _ in range(10):
        grant(broker, "contested", "send")
        busy, withdrawn = [threading.Event() for _ in range(4)], threading.Event()
        with ThreadPoolExecutor(len(busy)) as pool:
            senders = [pool.submit(send_until_refused, it, withdrawn) for it in busy]
            try:
                assert all(it.wait(30) for it in busy)
                grant(broker, "contested", "consume")
            finally:
                withdrawn.set()
            for sender in senders:
                sender.result()


def test_no_result_of_management_has_a_password(start_broker):
    closed = f"127.0.0.1:{61616 + free_offsets(1)[0]}"
    url = f"tcp://{closed}?trustStorePassword={SECRET};keyStorePassword={SECRET}"
    others = (f'<broker-connections><amqp-connection name="far" uri="{url}" user="u" password="{SECRET}"><mirror/></amqp-connection></broker-connections>'
              f'<bridges><bridge name="far"><queue-name>DLQ</queue-name><user>u</user><password>{SECRET}</password>'
              "<static-connectors><connector-ref>artemis</connector-ref></static-connectors></bridge></bridges>")
    configure = changes(acceptor_parameters("artemis", keyStorePassword=SECRET),
                        lambda xml: xml.replace("</connector>", f"?trustStorePassword={SECRET}</connector>").replace("<addresses>", f"{others}<addresses>"))
    cluster = ["--clustered", "--cluster-user", "c", "--cluster-password", SECRET, "--static-cluster", f"tcp://{closed}"]
    broker = start_broker(Managed, flags=cluster, configure=configure)
    broker.value(execute(BROKER, "addConnector", "added", url))
    broker.value(execute(BROKER, "addUser", "ann", SECRET, "amq", True))
    with Client(broker.port("stomp"), login="ann", passcode=SECRET) as client:
        client.subscribe("q")
        results = {f"{mbean} {name}": it for mbean, values in broker.value(read(f"{DOMAIN}:*")).items() for name, it in values.items()}
        for member in members.harmless():
            if member.kind == "Broker" and not member.is_internal:
                request = member.request(BROKER, member.arguments({"queue": "DLQ", "address": "DLQ", "pageSize": 100}))
                results[str(request)] = broker.ask(request)
    for component in ("acceptors", "bridges", "broker-connections", "cluster-connections"):
        assert any(f"component={component}" in it for it in results)
    assert {name: it for name, it in results.items() if SECRET in str(it)} == {}
