# SPDX-License-Identifier: Apache-2.0
"""The console in headless Chromium, with hostile names among the data.

Every test fails on a script error, a violation of the content security policy, or a request to another origin.
"""

import re
from contextlib import ExitStack

import paho.mqtt.client as mqtt
import proton
import pytest
from playwright.sync_api import expect
from proton.utils import BlockingConnection

from support.broker import USER, address_setting, changes, wait_until
from support.console import MARKUP, WithViewer, confirm, create_queue, execute, follow, go, log_in, outcome, press, rows, tile, watched
from support.replicated_pair import ReplicatedPair
from support.stomp_py import Client

pytestmark = pytest.mark.exclusive

# Each name, and how the console shows it.
HOSTILE = {
    MARKUP: MARKUP,
    "..": "..",
    "a/../b?c=d&e+f%2F\\": "a/../b?c=d&e+f%2F\\",
    "gpj.\u202eexe": "gpj.‹U+202E›exe",
    "long" * 2500: "long" * 30 + "…",
}


@pytest.fixture(scope="module")
def broker(share_broker):
    configure = changes(
        address_setting("paged", max_size_messages=10, address_full_policy="PAGE"),
        address_setting("secret", management_message_attribute_size_limit=0),
    )
    return share_broker(WithViewer, create_flags=["--no-autotune", "--name", "console"], configure=configure)


@pytest.fixture
def page(chromium, broker):
    with watched(chromium, broker) as opened:
        log_in(opened)
        yield opened


@pytest.fixture
def stomp(broker):
    with Client(broker.port("stomp")) as client:
        yield client


def test_a_login_leads_to_the_page_that_was_asked_for_and_a_logout_back(chromium, broker):
    with watched(chromium, broker) as page:
        page.goto("addresses")
        log_in(page, password="wrong")
        expect(page.get_by_role("alert")).to_be_visible()
        log_in(page)
        expect(page.locator("h1")).to_have_text("Addresses")
        press(page, f"Log out ({USER})")
        expect(page.get_by_label("Password")).to_be_visible()


def test_the_overview_shows_traffic_without_a_reload(page, stomp):
    expect(page.locator(".topology")).to_contain_text("active")
    page.evaluate("window.isSamePage = true")

    def shows_a_rate():
        stomp.send("traffic", "x")
        return tile(page, "In").inner_text() not in ("0/s", "–/s")

    wait_until(shows_a_rate, 30, "a rate on the overview", pause=0.1)
    expect(page.locator(".chart .in polyline")).to_have_attribute("points", re.compile(r"600\.0,\d\d?\.\d$"))
    expect(rows(page).filter(has_text="traffic")).to_have_count(1)
    assert page.evaluate("window.isSamePage")
    expect(page.locator(".chart .ticks text").first).to_have_text(re.compile(r"^\d\d:\d\d$"))
    page.keyboard.press("r")
    strip = page.locator(".chart").first.locator(".strip").last
    expect(strip.locator("text")).to_be_hidden()
    strip.locator("rect").hover()
    expect(strip.locator("text")).to_be_visible()
    expect(strip.locator("text")).to_have_text(re.compile(r"\d\d:\d\d:\d\d UTC · In [\d.,]+ · Out 0"))


def test_a_queue_is_created_explained_paused_purged_and_deleted(page, stomp):
    follow(page, "Queues")
    follow(page, "New queue")
    page.get_by_label("Name").fill("cycle")
    page.get_by_label("Filter").fill("a = = 1")
    press(page, "Create queue")
    expect(page.locator(".notice.bad")).to_contain_text("Invalid filter")
    expect(page.get_by_label("Name")).to_have_value("cycle")
    page.get_by_label("Filter").fill("")
    press(page, "Create queue")
    expect(outcome(page)).to_have_text("Created cycle.")

    stomp.send("cycle", "x")
    expect(page.locator(".notice.warning")).to_contain_text("No consumer")
    press(page, "Pause")
    expect(page.locator(".notice.warning", has_text="Paused").locator("code")).to_contain_text("cycle")
    press(page, "Resume")
    expect(outcome(page)).to_have_text("Resumed cycle.")

    press(page, "Purge")
    follow(page.get_by_role("dialog"), "Cancel")
    page.reload()
    expect(tile(page, "Messages")).to_have_text("1")
    press(page, "Purge")
    confirm(page, "Purge cycle?")
    expect(outcome(page)).to_have_text("Deleted 1 message.")
    press(page, "Delete queue")
    confirm(page, "Delete cycle?")
    expect(page.locator("h1")).to_have_text("Queues")
    assert go(page, "queue", name="cycle").status == 404


def test_an_address_is_created_sent_to_and_deleted(page):
    go(page, "address/new")
    page.get_by_label("Name").fill("news")
    page.get_by_label("Routing type").select_option("MULTICAST")
    press(page, "Create address")
    follow(page, "Send")
    press(page, "Send message")
    expect(tile(page, "Unrouted")).to_have_text("1")
    press(page, "Delete address")
    confirm(page, "Delete news?")
    expect(outcome(page)).to_have_text("Deleted news.")


def test_queues_are_searched_sorted_and_paged(page, broker, stomp):
    for number in range(60):
        create_queue(broker, f"many.{number:02}")
    stomp.send("many.57", "x")
    follow(page, "Queues")
    page.get_by_role("searchbox").fill("MANY.")
    expect(page.locator(".table footer")).to_contain_text("1–50 of 60")
    follow(page, "Next")
    expect(rows(page)).to_have_count(10)
    follow(page.locator("thead"), "Messages")
    expect(rows(page).first).to_contain_text("many.57")
    page.get_by_role("searchbox").fill("nowhere")
    expect(page.locator(".empty")).to_contain_text("Nothing matches")


@pytest.mark.parametrize(("name", "shown"), HOSTILE.items(), ids=["markup", "dots", "url", "bidi", "long"])
def test_a_hostile_name_stays_text_and_reaches_its_queue(page, broker, name, shown):
    create_queue(broker, name)
    go(page, "addresses", q=name[:20])
    follow(rows(page), shown)
    expect(page.locator("h1")).to_have_text(shown)
    follow(rows(page), shown)
    expect(page.locator(".parent")).to_have_text("Queues")
    follow(page, "Send")
    page.get_by_label("Body").fill(f"</pre></textarea>{MARKUP}")
    page.get_by_label("Properties").fill(f"<b>={MARKUP}")
    press(page, "Send message")
    rows(page).get_by_role("link").click()
    expect(page.locator("pre")).to_have_text(f"</pre></textarea>{MARKUP}")
    expect(page.locator("dt:text-is('<b>') + dd")).to_have_text(MARKUP)
    page.locator(".parent").click()
    expect(page.locator("h1")).to_have_text(shown)
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    press(page, "Delete queue")
    confirm(page, f"Delete {shown}?")
    expect(outcome(page)).to_have_text(f"Deleted {shown}.")


def test_bodies_are_shown_as_json_text_or_hex_and_long_ones_are_cut(page, stomp):
    for body in ['{"a":[1,2]}', b"\x00\xff<", "x" * 70_000, "bell\a\u202e", "x" * 300_000]:
        stomp.send("bodies", body)
    stomp.send("secret", "password", token="letmein")

    def open_message(queue, index):
        go(page, "messages", name=queue)
        rows(page).nth(index).get_by_role("link").click()
        return page.locator(".body")

    body = open_message("bodies", 0)
    assert body.locator("pre").inner_text() == '{\n  "a": [\n    1,\n    2\n  ]\n}'
    follow(body, "Text")
    expect(body.locator("pre")).to_have_text('{"a":[1,2]}')
    expect(open_message("bodies", 1).locator("pre")).to_have_text("00000000 00 ff 3c ..<")
    expect(open_message("bodies", 2).locator(".notice")).to_have_text("The body is cut: this is the first 64.0 KiB of 68.4 KiB.")
    expect(open_message("bodies", 3).locator("pre")).to_have_text("bell‹U+0007›‹U+202E›")
    expect(open_message("bodies", 4).locator(".notice")).to_contain_text("293.0 KiB")
    expect(open_message("secret", 0).locator(".notice")).to_contain_text("hidden")
    assert "letmein" not in page.content()


def test_paged_messages_are_selected_opened_moved_and_deleted(page, broker, stomp):
    create_queue(broker, "aside")
    for number in range(70):
        stomp.send("paged", f"body {number}", parity="odd" if number % 2 else "even")
    go(page, "messages", name="paged")
    follow(page, "Next")
    expect(page.locator(".table footer")).to_contain_text("51–70 of 70")
    rows(page).last.get_by_role("link").click()
    expect(page.locator("pre")).to_have_text("body 69")
    page.get_by_label("Queue to move to").fill("nowhere")
    press(page, "Move")
    expect(outcome(page)).to_contain_text("No queue found for nowhere")

    for index in (0, 2):
        rows(page).nth(index).get_by_role("checkbox").check()
    page.get_by_label("Queue to move to").fill("aside")
    press(page, "Move")
    expect(outcome(page)).to_have_text("Moved 2 messages.")

    page.get_by_role("searchbox").fill("parity = = ")
    press(page, "Search")
    expect(page.locator(".notice.bad")).to_be_visible()
    page.get_by_role("searchbox").fill("parity = 'odd'")
    press(page, "Search")
    expect(rows(page)).to_have_count(35)
    page.get_by_label("Messages to change").select_option("all")
    press(page, "Delete")
    confirm(page, "Delete all messages that match parity = 'odd'?")
    expect(outcome(page)).to_have_text("Deleted 35 messages.")

    go(page, "messages", name="aside")
    press(page, "Delete")
    expect(outcome(page)).to_have_text("Select between 1 and 50 messages.")
    page.get_by_label("This page").check()
    press(page, "Delete")
    confirm(page, "Delete 2 messages?")
    expect(page.locator(".empty")).to_have_text("No message is ready.")


def test_scheduled_and_delivering_messages_can_be_read(page, stomp):
    stomp.send("states", "later", AMQ_SCHEDULED_DELAY="3600000")
    stomp.send("states", "held")
    stomp.subscribe("states")
    stomp.message()
    for state, body in [("Scheduled 1", "later"), ("Delivering 1", "held")]:
        go(page, "messages", name="states")
        follow(page, state)
        rows(page).get_by_role("link").click()
        expect(page.locator("pre")).to_have_text(body)


def test_dead_letters_are_grouped_by_origin_and_retried_in_one_step(page, broker, stomp):
    # More than the 200 messages that Artemis's countMessages examines.
    for _ in range(205):
        stomp.send("failing", "x")
    create_queue(broker, "it's")
    connection = BlockingConnection(f"amqp://127.0.0.1:{broker.port('amqp')}")
    connection.create_sender("it's").send(proton.Message(body="from AMQP"))
    connection.close()
    for queue in ("failing", "it's"):
        execute(broker, "sendMessagesToDeadLetterAddress", "", queue=queue)

    follow(page, "Dead letters")
    expect(rows(page)).to_have_text([re.compile(r"failing\s*205"), re.compile(r"it's\s*1\D")])
    press(rows(page).last, "Retry")
    expect(outcome(page)).to_have_text("Retried 1 message.")
    assert execute(broker, "countMessages()", queue="it's") == 1
    follow(rows(page), "205")
    rows(page).first.get_by_role("link").click()
    press(page, "Retry")
    expect(outcome(page)).to_have_text("Retried 1 message.")
    follow(page, "Dead letters")
    press(rows(page), "Delete")
    confirm(page, "Delete all messages that match _AMQ_ORIG_QUEUE = 'failing'?")
    expect(page.locator(".empty")).to_contain_text("There are no dead letters")


def test_a_consumer_and_a_connection_are_closed(page, broker):
    with Client(broker.port("stomp"), **{"client-id": "<b>one</b>"}) as one, Client(broker.port("stomp")) as other:
        one.send("watched", "x")
        other.subscribe("watched")
        go(page, "producers", by="clientID", q="<b>")
        expect(rows(page)).to_contain_text(["watched"])
        go(page, "queue", name="watched")
        press(rows(page), "Close")
        confirm(page, re.compile("Close the consumer of"))
        expect(page.locator(".empty")).to_have_text("No consumer is attached.")

        go(page, "connections", by="clientID", q="<b>")
        expect(rows(page)).to_contain_text(["<b>one</b>"])
        press(rows(page), "Close")
        confirm(page, re.compile("Close the connection of"))
        wait_until(lambda: one.inbox.disconnected, what="the end of the connection")
        expect(page.locator(".empty")).to_contain_text("Nothing matches")


def test_an_mqtt_session_is_closed_stays_offline_and_is_deleted(page, broker, stomp):
    def connect():
        """Returns the client, and whether its session was present."""
        present = []
        client = mqtt.Client(mqtt.CallbackAPIVersion.VERSION2, MARKUP, clean_session=False)
        client.on_connect = lambda _client, _data, flags, *_: present.append(flags.session_present)
        client.connect("127.0.0.1", broker.port("mqtt"))
        wait_until(lambda: (client.loop(0.1), present)[1], what="CONNACK")
        return client, present[0]

    client, _ = connect()
    client.subscribe("plant/+", qos=1)
    follow(page, "MQTT sessions")
    expect(rows(page)).to_contain_text([f"{MARKUP}online{USER}plant/+"])
    press(rows(page), "Close")
    confirm(page, f"Close the connection of {MARKUP}?")
    expect(rows(page).locator(".tag")).to_have_text("offline")
    stomp.send("plant.boiler", "x", routing="MULTICAST")
    expect(rows(page).locator("td").nth(4)).to_have_text("1")
    press(rows(page), "Delete")
    confirm(page, f"Delete the session of {MARKUP}?")
    expect(page.locator(".empty")).to_contain_text("There are no MQTT sessions")
    client.socket().close()
    client, was_present = connect()
    client.disconnect()
    assert not was_present


def test_a_read_only_user_sees_no_buttons_and_a_forged_form_is_refused(chromium, broker, stomp):
    stomp.send("guarded", "x")
    stomp.subscribe("elsewhere")
    with watched(chromium, broker) as page:
        log_in(page, "viewer", "viewer")
        for path in ("", "queues", "queue", "messages", "addresses", "address", "connections", "consumers", "mqtt", "dead-letters",
                     "attention", "address/settings", "bridges", "diverts", "users", "permissions"):
            assert go(page, f"./{path}", name="guarded").status == 200, path
            expect(page.locator("main form[method=post], main .button, .notice.bad")).to_have_count(0)
        token = page.locator("[name=csrf]").get_attribute("value")
        assert page.request.post("queue/purge", form={"csrf": token, "name": "guarded", "confirmed": "yes"}).status == 403

        go(page, "operations", kind="queue", name="guarded", q="Messages")
        expect(rows(page).filter(has_text="listMessagesAsJSON")).to_have_count(1)
        expect(rows(page).filter(has_text="removeAllMessages")).to_have_count(0)
        call = {"csrf": token, "kind": "queue", "name": "guarded", "operation": "removeAllMessages", "confirmed": "yes"}
        assert page.request.post("operation", form=call).status == 403
        expect(page.get_by_role("link", name="Log", exact=True)).to_have_count(0)
        assert go(page, "log").status == 403
    assert execute(broker, "countMessages()", queue="guarded") == 1


def test_without_script_a_queue_is_found_and_purged_after_a_confirmation(chromium, broker, stomp):
    stomp.send("scriptless", "x")
    with watched(chromium, broker, java_script_enabled=False) as page:
        log_in(page)
        follow(page, "Queues")
        page.get_by_role("searchbox").fill("scriptless")
        press(page, "Search")
        follow(rows(page), "scriptless")
        press(page, "Purge")
        expect(page.locator("h1")).to_have_text("Confirm")
        assert execute(broker, "countMessages()", queue="scriptless") == 1
        confirm(page, "Purge scriptless?")
        expect(outcome(page)).to_have_text("Deleted 1 message.")


def test_the_keyboard_reaches_a_queue_and_the_theme_is_remembered(page, broker):
    def background():
        return page.evaluate("getComputedStyle(document.body).backgroundColor")

    create_queue(broker, "keys")
    light = background()
    with page.expect_navigation():
        page.keyboard.type("tgq")
    assert background() != light
    page.keyboard.type("/keys")
    expect(rows(page)).to_have_count(1)
    for key in ("Escape", "j", "Enter"):
        page.keyboard.press(key)
    expect(page.locator("h1")).to_have_text("keys")
    page.keyboard.press("?")
    expect(page.get_by_role("dialog", name="Shortcuts")).to_be_visible()


def test_a_backup_names_the_active_broker_and_shows_its_takeover(chromium, hind):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind)
        page = stack.enter_context(watched(chromium, pair.backup))
        log_in(page)
        expect(page.locator("main")).to_contain_text(f"The active broker is 127.0.0.1:{pair.primary.port('core')}.")
        expect(page.locator(".topology .link")).to_contain_text("in sync")
        go(page, "log", q="AMQ221024")
        expect(rows(page)).to_have_count(1)
        with Client(pair.primary.port("stomp")) as producer:
            for _ in range(300):
                producer.send("inherited", "x", persistent="true")
        follow(page, "Overview")
        pair.fail_over(kill=False)
        expect(page.locator(".alarms")).to_contain_text("Replica missing")
        expect(tile(page, "Backlog")).to_have_text("300")
        # The backlog that it has taken over is no traffic.
        expect(tile(page, "In")).to_have_text("0/s")
        expect(page.locator(".chart .in polyline")).to_have_attribute("points", re.compile(r"^([\d.]+,100\.0 ?)+$"))
