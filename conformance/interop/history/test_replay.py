# SPDX-License-Identifier: Apache-2.0
"""Replays by Jolokia, Artemis's client, `hind replay` and the console's forms, and `hind consumer --from`.

Artemis passes those that are not `hind_only`.
"""

import itertools
import json
import os
import pty
import select
import signal
import subprocess
import time
from datetime import datetime, timedelta, timezone

import pytest
from proton import Message

from differential.jvm import java_class
from support.broker import PASSWORD, USER, address_setting, wait_until
from support.browser import Browser
from support.console import WithViewer
from support.jolokia import BROKER, Managed, address, execute
from support.qpid_proton import Capability
from support.qpid_proton import Client as Proton
from support.stomp_py import Client as Stomp

REPLAY = "replay(String,String,String)"
REPLAY_DATES = "replay(String,String,String,String,String)"
RETENTION = ["--journal-retention", "1"]
ZONE = timezone(timedelta(hours=5, minutes=30))
names = (f"a{number}" for number in itertools.count())


def in_zone():
    os.environ["TZ"] = "IST-5:30"


@pytest.fixture(scope="module")
def broker(share_broker, against):
    small = address_setting("small.#", max_size_messages=3, address_full_policy="BLOCK")
    return share_broker(Managed, flags=RETENTION, configure=small, in_child=in_zone if against == "hind" else None)


def send(broker, name, numbers):
    with Stomp(broker.port("stomp")) as client:
        for number in numbers:
            client.send(name, f"m{number}", persistent="true", kind="odd" if number % 2 else "even")


def take(broker, name):
    """The bodies of all messages of a queue. The last one that this sends is not durable, and so in no history."""
    with Stomp(broker.port("stomp")) as client:
        client.send(name, "end", persistent="false")
        client.subscribe(name, ack="auto")
        return list(iter(lambda: client.bodies(1)[0], "end"))


def bodies(numbers):
    return [f"m{number}" for number in numbers]


@pytest.fixture
def consumed(broker):
    """An address whose ten messages have been consumed."""
    name = next(names)
    broker.value(execute(BROKER, "createQueue(String,String,String)", name, name, "ANYCAST"))
    send(broker, name, range(10))
    assert take(broker, name) == bodies(range(10))
    return name


def command(broker, *words):
    return [broker.program, *map(str, words), "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]


def run(broker, *words, status=0):
    done = subprocess.run(command(broker, *words), capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == status, done
    return done.stdout + done.stderr


@pytest.mark.parametrize(("target", "selector"), [("", None), (None, ""), (" ", "kind IS NOT NULL")])
def test_without_a_target_jolokia_replays_to_the_address_itself(broker, consumed, target, selector):
    assert broker.value(execute(BROKER, REPLAY, consumed, target, selector)) is None
    assert take(broker, consumed) == bodies(range(10))


def test_a_selector_chooses_among_amqp_messages(broker, consumed):
    source = next(names)
    with Proton(broker) as client:
        messages = [Message(body=f"m{number}", durable=True, properties={"n": number}) for number in range(6)]
        client.send(source, *messages, options=[Capability("queue")])
        broker.value(execute(address(source), "replay(String,String)", consumed, "n > 3"))
        assert client.take(consumed) == bodies([4, 5])


def test_bad_parameters_fail_with_their_reason(broker, consumed, against):
    for request, reason in [(execute(BROKER, REPLAY, consumed, "", "kind ="), "AMQ229020"),
                            (execute(BROKER, REPLAY_DATES, "today", "now", consumed, "", ""), 'Unparseable date: "today"')]:
        assert reason in broker.ask(request)["error"]
    assert against != "hind" or "has no history" in broker.ask(execute(BROKER, REPLAY, "never.used", "", ""))["error"]
    assert take(broker, consumed) == []


def test_without_retention_a_replay_is_refused(start_broker):
    answer = start_broker(Managed).ask(execute(BROKER, REPLAY, "DLQ", "", ""))
    assert (answer["status"], answer["error_type"]) == (400, "java.lang.IllegalArgumentException")
    assert "AMQ229239: There is no retention configured." in answer["error"]


def test_artemis_s_client_gets_its_reply_after_the_replay(broker, consumed, artemis):
    def api(name):
        return java_class(artemis.parent.parent / "lib", f"org.apache.activemq.artemis.api.core.{name}")

    locator = api("client.ActiveMQClient").createServerLocator(f"tcp://127.0.0.1:{broker.port('core')}")
    try:
        session = locator.createSessionFactory().createSession(USER, PASSWORD, False, True, True, True, 0).start()
        helper, request = api("management.ManagementHelper"), session.createMessage(False)
        helper.putOperationInvocation(request, "broker", "replay", "20000101000000", "21000101000000", consumed, consumed, "kind = 'odd'")
        reply = api("client.ClientRequestor")(session, "activemq.management").request(request, 30_000)
        assert helper.hasOperationSucceeded(reply), helper.getResult(reply)
    finally:
        locator.close()
    assert take(broker, consumed) == bodies(range(1, 10, 2))


@pytest.mark.hind_only
def test_dates_are_in_the_zone_of_the_broker(broker, consumed):
    def date(minutes):
        return (datetime.now(ZONE) + timedelta(minutes=minutes)).strftime("%Y%m%d%H%M%S")

    for minutes, expected in [((-20, -10), []), ((10, 20), []), ((-10, 0), bodies(range(10)))]:
        broker.value(execute(BROKER, REPLAY_DATES, *map(date, minutes), consumed, "", ""))
        assert take(broker, consumed) == expected


@pytest.mark.hind_only
def test_the_command_counts_replays_and_reports_a_failure(broker, consumed):
    selection = ["replay", consumed, "--from", 2, "--to", 8, "--filter", "kind = 'even'", "--target", f"{consumed}.copy"]
    assert f"Would replay 4 messages (8 bytes) from {consumed} to {consumed}.copy." in run(broker, *selection, "--dry-run")
    assert "Replayed 4 messages" in run(broker, *selection)
    assert take(broker, f"{consumed}.copy") == bodies([2, 4, 6, 8])
    wait_until(lambda: f"of address {consumed} to {consumed}.copy is done; sent messages: 4." in broker.log_text(), what="the log line")
    for bounds, count in [(["--from", "1h"], 10), (["--to", "1h"], 0), (["--to", datetime.now(ZONE).isoformat(timespec="seconds")], 10)]:
        assert json.loads(run(broker, "replay", consumed, *bounds, "--dry-run", "--json"))["messages"] == count, bounds
    broker.value(execute(BROKER, "createAddress", "nobody.listens", "MULTICAST"))
    assert "failed at offset 0: Address nobody.listens has no queue" in run(broker, "replay", consumed, "--target", "nobody.listens", status=1)
    assert "Address never.used has no history" in run(broker, "replay", "never.used", status=1)
    assert "Invalid value for option '--from'" in run(broker, "replay", consumed, "--from", "yesterday", status=1)


@pytest.mark.hind_only
def test_on_a_terminal_the_command_shows_its_progress_and_ctrl_c_cancels_it(broker, consumed):
    terminal, child = pty.openpty()
    shown = bytearray()

    def shows(text):
        if select.select([terminal], [], [], 0.1)[0]:
            shown.extend(os.read(terminal, 4096))
        return text in shown

    words = command(broker, "replay", consumed, "--target", "small.a")
    with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=child, stderr=child, env=os.environ | {"TERM": "xterm"}) as process:
        try:
            wait_until(lambda: shows(b"30% 3 messages, waiting"), 30, "the progress bar")
            process.send_signal(signal.SIGINT)
            wait_until(lambda: shows(b"cancelled. To go on, use --from 3"), 30, "the end of the command")
            assert process.wait(30) == 1
        finally:
            process.kill()
            os.close(terminal)
            os.close(child)
    assert b"address small.a is full" in shown
    assert json.loads(broker.value(execute(BROKER, "listReplays")))[0]["state"] == "cancelled"


@pytest.mark.hind_only
@pytest.mark.parametrize("protocol", ["CORE", "AMQP"])
def test_the_consumer_reads_from_a_position_and_a_named_one_resumes(broker, protocol):
    name = next(names)
    with Proton(broker) as client:
        messages = [Message(body=f"m{number}", durable=True, properties={"n": number}) for number in range(10)]
        client.send(name, *messages, options=[Capability("queue")])

    def read(count, *options):
        lines = run(broker, "consumer", "--protocol", protocol, "--destination", name, "--message-count", count, *options).splitlines()
        return [line.removeprefix("Offset ") for line in lines if line.startswith("Offset ")]

    assert read(2, "--from", 7) == ["7: m7", "8: m8"]
    assert read(1, "--from", "last") == ["9: m9"]
    assert read(1, "--from", time.strftime("%Y-%m-%dT%H:%M:%S", time.localtime(time.time() - 600)), "--filter", "n > 0") == ["1: m1"]
    assert [read(2, "--from", "first", "--stream-consumer", "a b") for _ in range(2)] == [["0: m0", "1: m1"], ["2: m2", "3: m3"]]
    line = run(broker, "consumer", "--protocol", protocol, "--destination", name, "--message-count", 1, "--from", 5, "--json")
    assert json.loads(line)["properties"]["x-stream-offset"] == 5


@pytest.mark.hind_only
def test_the_console_replays_only_for_a_permitted_user_with_a_token_and_a_confirmation(start_broker):
    broker = start_broker(WithViewer, create_flags=["--no-autotune", *RETENTION], anonymous=False)
    send(broker, "orders", range(3))
    broker.wait_for_web()
    path, admin, viewer = "/console/history?name=orders", Browser(broker), Browser(broker)
    admin.log_in()
    viewer.log_in("viewer", "viewer")
    refused = viewer.request(path)
    assert (refused.status, "offsets 0 to 2" in refused.text, "m1" in refused.text, "/history/replay" in refused.text) == (422, True, False, False)

    def post(user, **form):
        return user.request("/console/history/replay", {"name": "orders", "from": "1", "target": "copy", **form}).status

    assert post(admin, confirmed="yes") == 403
    assert post(viewer, csrf=viewer.token(path), confirmed="yes") == 403
    assert post(admin, csrf=admin.token(path)) == 200
    assert "Replays" not in admin.request(path).text
    assert post(admin, csrf=admin.token(path), confirmed="yes") == 303
    wait_until(lambda: ">done<" in admin.request(path).text, what="the end of the replay", pause=0.05)
    assert take(broker, "copy") == bodies([1, 2])
    assert 'artemis_address_history_bytes{address="orders"' in broker.http("/metrics").text
