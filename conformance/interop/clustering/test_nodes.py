# SPDX-License-Identifier: Apache-2.0
"""Nodes that are gone, replaced or cloned, and nodes without cluster credentials."""

import json
import re
import shutil
import subprocess
import time

import pytest

from clustering.members import await_bridges, await_remote_queues, backlog, causes, command, queues, wait, without_credentials
from support import jolokia
from support.broker import changes, core_settings
from support.browser import Browser
from support.jolokia import BROKER, execute, read
from support.stomp_py import Client

NEWS, READER = queues("news", "multicast"), queues("news", "multicast", "reader")


def listed(node):
    return {it["nodeID"]: (it["state"], it["messagesWaiting"]) for it in json.loads(command(node, "cluster", "nodes", "--json").stdout)}


def publish(node, count, **headers):
    with Client(node.port("stomp")) as producer:
        for number in range(count):
            producer.send("news", str(number), routing="MULTICAST", persistent="true", **headers)


def forget_by_command(node, gone):
    assert re.search(rf"\|{gone}\|unreachable\|127.0.0.1:\d+\| *\|3 *\|", command(node, "cluster", "nodes").stdout)
    assert f"Node {gone} is forgotten" in command(node, "cluster", "forget", gone[:13].upper()).stdout


def forget_in_console(node, gone):
    browser = Browser(node)
    browser.log_in()
    assert browser.request("/console/").text.count("/console/node/forget") == 1
    browser.request("/console/node/forget", {"node": gone, "confirmed": "yes", "csrf": browser.token("/console/")})


@pytest.mark.parametrize("forget", [forget_by_command, forget_in_console])
def test_all_nodes_forget_a_node_and_keep_its_messages(start_mesh, forget):
    *others, lost = start_mesh(NEWS, NEWS, READER)
    gone = lost.value(read(BROKER, "NodeID"))
    assert "it is running" in command(others[0], "cluster", "forget", gone).stderr
    for node in others:
        await_remote_queues(node, "news")
    lost.kill9()
    for node in others:
        publish(node, 3)
    wait(lambda: all(listed(it)[gone] == ("unreachable", 3) for it in others), "the waiting messages")
    forget(others[0], gone)
    wait(lambda: all(gone not in listed(it) for it in others), "both nodes forget it")
    others[1].stop()
    others[1].start()
    await_bridges(others)
    for node in others:
        publish(node, 1)
        assert (backlog(node), len(listed(node))) == ({"DLQ": 3}, 2)


def test_the_non_durable_subscriptions_of_a_replaced_node_end(start_mesh):
    first, second = start_mesh(NEWS, NEWS)
    with Client(second.port("stomp")) as subscriber:
        subscriber.subscribe("news", routing="MULTICAST")
        await_remote_queues(first, "news")
        second.kill9()
        wait(lambda: not subscriber.connection.is_connected(), "the end of the connection")
    shutil.rmtree(second.instance / "data")
    second.start()
    await_remote_queues(first, "news", 0)
    publish(first, 3)
    assert backlog(first) == {}


def test_a_message_that_expires_on_its_way_is_retried_to_its_queue(start_mesh):
    first, second = nodes = start_mesh(changes(NEWS, core_settings(message_expiry_scan_period=100)), READER)
    await_remote_queues(first, "news")
    second.kill9()
    publish(first, 3, expires=str(int(time.time() * 1_000) + 2_000))
    wait(lambda: backlog(first) == {"ExpiryQueue": 3}, "the expiry")
    second.start()
    await_bridges(nodes)
    assert first.value(execute(jolokia.queue("ExpiryQueue"), "retryMessages()")) == 3
    wait(lambda: (backlog(first), backlog(second)) == ({}, {"reader": 3}), "the retried messages")


def test_two_nodes_with_one_id_both_log_an_error(start_mesh):
    _, original, copy = start_mesh(None, None, None)
    for node in [original, copy]:
        node.stop()
    shutil.rmtree(copy.instance / "data")
    shutil.copytree(original.instance / "data", copy.instance / "data")
    for node in [original, copy]:
        node.start()
    wait(lambda: all(re.search("ERROR.*HIND5107", it.log_text()) for it in [original, copy]), "both errors")


def test_default_credentials_are_reported_everywhere(start_mesh):
    node, _ = start_mesh(without_credentials, None, is_awaited=False)
    assert re.search("ERROR.*HIND1105.*<cluster-user>.*<cluster-password>", node.log_text())
    health = node.http("/healthz")
    assert (health.status, [it["cause"] for it in health.json()["faults"]]) == (503, ["cluster-credentials"])
    assert node.http("/readyz").status == 200
    assert "cluster-credentials" in causes(node, "DLQ")
    node.stop()
    for words in [["check", "config"], ["upgrade"]]:
        done = subprocess.run([node.program, *words, node.instance], capture_output=True, text=True, timeout=60, check=True)
        assert "<cluster-password>" in done.stdout + done.stderr, words


def test_nodes_that_accept_the_default_credentials_form_a_cluster(start_mesh):
    accepting = changes(without_credentials, core_settings(accept_default_cluster_credentials="true"))
    first, second = start_mesh(changes(accepting, NEWS), changes(accepting, READER))
    await_remote_queues(first, "news")
    publish(first, 1)
    wait(lambda: backlog(second) == {"reader": 1}, "the message")
    assert first.http("/healthz").status == 200
