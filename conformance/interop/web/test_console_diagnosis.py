# SPDX-License-Identifier: Apache-2.0
"""The console of a broker in trouble: findings, routes, bridges, settings, users, the log, operations, and every page's accessibility.

NODE_PATH names the folder that holds `axe-core`.
"""

import json
import os
import re
from pathlib import Path

import pytest
from playwright.sync_api import expect

from support.broker import address_setting, changes, core_settings, wait_until
from support.browser import Browser
from support.console import MARKUP, WithViewer, confirm, create_queue, execute, follow, go, log_in, outcome, press, rows, watched
from support.stomp_py import Client

pytestmark = pytest.mark.exclusive

PHONE = {"width": 360, "height": 740}
BRIDGES = ["blocked", "refused", "locked", *(f"fine{number:02}" for number in range(17))]
ORDERS = """<address name="orders.eu"><multicast><queue name="large"><filter string="amount &gt; 100"/></queue>
    <queue name="small"><filter string="amount &lt;= 100"/></queue></multicast></address>"""
DIVERTS = "".join(f'<divert name="{name}"><address>orders.eu</address><forwarding-address>audit</forwarding-address></divert>'
                  for name in ["Copy", "spare"])


def addresses(*names, more=""):
    made = "".join(f'<address name="{name}"><anycast><queue name="{name}"/></anycast></address>' for name in names)
    return lambda xml: xml.replace("<addresses>", f"<addresses>{made}{more}", 1)


def bridge(name):
    """Forwards the queue of its name to the address of that name."""
    return f"""<bridge name="{name}"><queue-name>{name}</queue-name><forwarding-address>{name}</forwarding-address>
        <retry-interval>500</retry-interval><user>a</user><password>{"wrong" if name == "locked" else "a"}</password>
        <static-connectors><connector-ref>target</connector-ref></static-connectors></bridge>"""


@pytest.fixture(scope="module")
def target(share_broker):
    configure = changes(addresses(*BRIDGES), address_setting("blocked", max_size_messages=5, address_full_policy="BLOCK"),
                        address_setting("refused", max_size_messages=5, address_full_policy="FAIL"))
    return share_broker(create_flags=["--no-autotune"], configure=configure, anonymous=False)


@pytest.fixture(scope="module")
def broker(share_broker, target):
    configure = changes(
        addresses(*BRIDGES, "audit", more=ORDERS),
        core_settings(connectors=f'<connector name="target">tcp://127.0.0.1:{target.port("core")}</connector>',
                      bridges="".join(map(bridge, BRIDGES)), diverts=DIVERTS),
        address_setting("orders.#", max_delivery_attempts=3, redelivery_delay=5000),
        address_setting("orders.eu", max_delivery_attempts=7),
        address_setting("kept.#", history_enabled="true"),
        address_setting("leaky", max_size_messages=3, address_full_policy="DROP"),
        address_setting("haystack", max_size_messages=1, page_size_bytes=12_000, max_read_page_messages=1),
        address_setting("tight", max_size_messages=3, address_full_policy="BLOCK"),
    )
    broker = share_broker(WithViewer, create_flags=["--no-autotune", "--name", "console"], configure=configure)
    with Client(broker.port("stomp")) as producer:
        for queue in ["refused", "fine00", "Forgotten"] * 20:
            producer.send(queue, "x", persistent="true")
        for number in range(60):
            producer.send("kept.orders", f"{number} {MARKUP}", persistent="true", kind=MARKUP if number % 10 == 0 else "plain")
        # More than the credit that the bridge has when the target blocks.
        for _ in range(100):
            producer.send("blocked", "x" * 90_000)
    return broker


@pytest.fixture
def page(chromium, broker):
    with watched(chromium, broker) as opened:
        log_in(opened)
        yield opened


def row(page, name):
    return rows(page).filter(has=page.locator("td:first-child").get_by_text(name, exact=True))


def test_a_blocked_or_refused_bridge_is_an_alarm_until_it_forwards(page, broker, target):
    follow(page, "Bridges")
    for name, state in [("blocked", "blocked"), ("refused", "refused"), ("locked", "refused"), ("fine00", "connected")]:
        expect(row(page, name).locator(".state .tag")).to_have_text(state)
    expect(row(page, "refused")).to_contain_text("is full")
    follow(page, "Queues")
    expect(page.locator(".alarms")).to_contain_text("3 bridges do not forward")

    def alarms():
        return {it["bridge"]: it["cause"] for it in broker.http("/healthz").json().get("bridges", [])}

    expected = {"blocked": "bridge-blocked", "refused": "bridge-refused", "locked": "bridge-refused"}
    wait_until(lambda: alarms() == expected, 20, "the alarms in the health report", pause=0.2)
    assert broker.http("/healthz").status == 200

    follow(page, "Show the bridges")
    with Client(target.port("stomp")) as consumer:
        consumer.subscribe("refused", ack="auto")
        expect(row(page, "refused").locator(".state .tag")).to_have_text("connected")
    press(row(page, "locked"), "Stop")
    expect(outcome(page)).to_have_text("Stopped locked.")
    expect(page.locator(".alarms")).to_contain_text("Bridge blocked. blocked has")
    press(row(page, "locked"), "Start")
    expect(row(page, "locked").locator(".state .tag")).to_have_text("refused")


def test_the_overview_begins_with_the_findings_and_keeps_the_queues_on_the_first_screen(page):
    expect(page.locator(".attention")).to_contain_text("Bridge blocked")
    expect(page.locator(".neighbours li")).to_have_count(20)
    expect(rows(page).nth(2)).to_be_in_viewport(ratio=1)
    page.locator(".attention header a").click()
    expect(page.locator(".attention li", has_text="Bridge blocked").first.locator(".remedy code")).to_contain_text("hind why")
    assert "`" not in page.locator("main").inner_text()
    follow(page.locator(".attention"), "Forgotten")
    expect(page.locator(".notice.warning")).to_contain_text("No consumer")


def test_queues_have_a_state_and_are_sorted_by_rate(page, broker):
    go(page, "queues", q="forgotten")
    expect(rows(page).locator(".state")).to_have_text(["stuck"])
    follow(page, "All")
    expect(row(page, "fine01").locator(".state")).to_have_text("idle")
    follow(page, "In/s")
    with Client(broker.port("stomp")) as client:
        client.subscribe("busy", ack="auto")

        def leads():
            client.send("busy", "x")
            return rows(page).first.inner_text().split()[:2] == ["busy", "flowing"]

        wait_until(leads, 30, "the busy queue on top", pause=0.05)


def test_the_route_of_a_message_is_a_tree_and_nothing_is_sent(page, broker):
    go(page, "address", name="orders.eu")
    follow(page.locator(".tabs"), "Route")
    page.get_by_label("Properties").fill("amount=500")
    press(page, "Show the route")
    expect(page.locator(".result .notice")).to_contain_text("Routed")

    def mark(name):
        return page.locator(f".steps li:has(> p a:text-is('{name}')) > .mark").first

    expect(mark("large")).to_have_accessible_name("Yes")
    expect(mark("small")).to_have_accessible_name("No")
    expect(page.locator(".steps li:has(> p a:text-is('Copy')) .steps")).to_contain_text(["audit"])
    page.get_by_label("Properties").fill("amount='500'")
    press(page, "Show the route")
    expect(mark("large")).to_have_accessible_name("No")
    page.get_by_label("Priority").fill(MARKUP)
    press(page, "Show the route")
    expect(page.locator(".result .notice.bad")).to_have_text("A priority is a number from 0 to 9.")
    assert execute(broker, "countMessages()", queue="audit") == 0


def test_each_effective_setting_names_its_match(page, broker):
    def cells(name):
        return row(page, name).locator("td")

    execute(broker, "addAddressSettings(java.lang.String,java.lang.String)", "*.eu", json.dumps({"expiryAddress": MARKUP}))
    go(page, "address", name="orders.eu")
    follow(page, "Settings")
    expect(cells("max-delivery-attempts")).to_have_text(["max-delivery-attempts", "7", "orders.eu", "3 from orders.#"])
    expect(cells("redelivery-delay")).to_contain_text(["5000 (5 s)", "orders.#"])
    expect(cells("expiry-address")).to_contain_text([MARKUP, "*.euset at run time", "ExpiryQueue from #"])
    expect(rows(page).filter(has_text="amq")).to_contain_text("send, consume")
    expect(cells("max-redelivery-delay")).to_have_count(0)
    follow(page, "With defaults")
    expect(cells("max-redelivery-delay")).to_contain_text(["50000 (50 s)", "default"])

    follow(page, "Address settings")
    expect(row(page, "orders.#")).to_contain_text("max-delivery-attempts: 3")
    page.get_by_role("searchbox").fill("orders.unborn")
    press(page, "Search")
    expect(cells("max-delivery-attempts")).to_contain_text(["3", "orders.#"])


def test_diverts_are_searched_and_deleted(page):
    follow(page, "Diverts")
    page.get_by_role("searchbox").fill("SPARE")
    expect(rows(page)).to_have_count(1)
    press(rows(page), "Delete")
    confirm(page, "Delete the divert spare?")
    expect(outcome(page)).to_have_text("Deleted spare.")
    expect(page.locator(".empty")).to_have_text("Nothing matches.")


def test_a_user_is_created_changed_and_removed(page, broker):
    def may_log_in(password):
        return Browser(broker).log_in("bo", password).status == 303

    follow(page, "Users and roles")
    follow(page, "New user")
    page.get_by_label("Name").fill("bo")
    page.get_by_label("Password").fill("first")
    page.get_by_label("Roles").fill("monitor")
    press(page, "Create user")
    follow(rows(page), "bo")
    page.get_by_label("Roles").fill("monitor, sales")
    press(page, "Save")
    expect(row(page, "bo")).to_contain_text("monitor, sales")
    assert may_log_in("first")
    press(row(page, "bo"), "Remove")
    confirm(page, "Remove the user bo?")
    expect(outcome(page)).to_have_text("Removed bo.")
    expect(row(page, "bo")).to_have_count(0)


def test_a_connection_shows_its_consumers_and_producers_and_is_closed(page, broker):
    with Client(broker.port("stomp"), **{"client-id": MARKUP}) as client, Client(broker.port("stomp")) as other:
        client.subscribe("mine")
        client.send("mine.too", "x")
        other.subscribe("theirs")
        go(page, "consumers", q="MINE")
        rows(page).get_by_role("link").nth(1).click()
        expect(page.locator("dt:text-is('Client ID') + dd")).to_have_text(MARKUP)
        expect(page.locator(".table", has_text="Selector").locator("tbody a")).to_have_text(["mine"])
        expect(rows(page).last).to_contain_text("mine.too")
        url = page.url
        press(page, "Close connection")
        confirm(page, re.compile("Close the connection of"))
        expect(page.locator("h1")).to_have_text("Connections")
        wait_until(lambda: page.request.get(url).status == 404, what="the end of the connection", pause=0.1)


def test_the_log_is_searched_and_filtered(page):
    follow(page, "Log")
    page.get_by_role("searchbox").fill("amq221007")
    expect(rows(page)).to_have_count(1)
    follow(page, "Warnings and errors")
    expect(page.locator(".empty")).to_have_text("Nothing matches.")
    page.get_by_role("searchbox").fill("locked")
    expect(rows(page).first).to_contain_text("WARN")


def test_a_generated_form_reads_at_once_and_changes_after_a_confirmation(page, broker):
    create_queue(broker, "work")
    with Client(broker.port("stomp")) as producer:
        producer.send("work", "x", kind=MARKUP)
    go(page, "queue", name="work")
    follow(page.locator(".tabs"), "Operations")
    follow(page, "listMessagesAsJSON")
    press(page, "Call")
    assert json.loads(page.locator("pre").inner_text())[0]["kind"] == MARKUP

    page.locator(".parent").click()
    follow(page, "changeMessagesPriority")
    page.get_by_label("newPriority").fill("high")
    press(page, "Call")
    expect(page.locator("#page > .notice.bad")).to_contain_text("Invalid newPriority")
    page.get_by_label("newPriority").fill("9")
    press(page, "Call")
    expect(page.get_by_role("dialog")).to_contain_text("newPriority = 9")
    assert execute(broker, "countMessages(java.lang.String)", "AMQPriority = 9", queue="work") == 0
    confirm(page, "Call changeMessagesPriority on work?")
    expect(outcome(page)).to_have_text("Called changeMessagesPriority on work. Result: 1")
    assert page.request.post(page.url, form={"p1": "1", "confirmed": "yes"}).status == 403
    assert execute(broker, "countMessages(java.lang.String)", "AMQPriority = 9", queue="work") == 1

    follow(page.locator(".side"), "Operations")
    follow(page, "Acceptors")
    follow(page, "mqtt")
    follow(page, "Attributes")
    expect(row(page, "Name")).to_contain_text("mqtt")


def test_a_history_is_searched_replayed_and_purged(page, broker):
    def table(heading):
        return page.locator(".table", has=page.get_by_role("columnheader", name=heading, exact=True)).locator("tbody tr")

    with Client(broker.port("stomp")) as client:
        client.subscribe("kept.orders;x-stream-offset=55;x-stream-consumer=<b>")
    go(page, "address", name="kept.orders")
    follow(page, "History")
    expect(table("Offset")).to_have_count(50)
    follow(page, "Next")
    follow(table("Offset"), "50")
    expect(page.locator("pre")).to_have_text(f"50 {MARKUP}")
    expect(page.locator("dt:text-is('kind') + dd")).to_have_text(MARKUP)
    page.locator(".parent").click()
    expect(table("Consumer").locator("td")).to_have_text(["<b>", "a", "55", "5", "Remove"])

    page.get_by_label("From:").fill(MARKUP)
    press(page, "Search")
    expect(page.locator("#page > .notice.bad")).to_contain_text(f"{MARKUP} is not an offset")
    page.get_by_label("From:").fill("1h")
    page.get_by_label("To:").fill("45")
    page.get_by_label("Selector").fill("kind <> 'plain'")
    press(page, "Search")
    expect(table("Offset").locator("td:first-child")).to_have_text(["0", "10", "20", "30", "40"])
    press(page, "Dry run")
    expect(table("Progress").locator("td")).to_contain_text(["dry run", "done", "100 %", "5"])
    page.get_by_label("Address to replay to").fill("tight")
    press(page, "Replay the results")
    expect(page.get_by_role("dialog")).to_contain_text("from 1h up to 45 that match kind <> 'plain' are sent to tight")
    confirm(page, "Replay the history of kept.orders?")
    expect(table("Progress").first).to_contain_text("address tight is full")
    press(page, "Cancel")
    expect(table("Progress").first.locator("td")).to_contain_text(["tight", "cancelled", "3"])
    expect(table("Offset")).to_have_count(5)
    assert execute(broker, "countMessages()", queue="tight") == 3

    with Client(broker.port("stomp")) as client:
        client.send("kept.gone", "x", persistent="true")
        client.subscribe("kept.gone;x-stream-consumer=late")
    execute(broker, "deleteAddress(java.lang.String,boolean)", "kept.gone", True)
    follow(page, "Histories")
    follow(page, "kept.gone")
    page.get_by_label("Consumer").fill("late")
    page.get_by_label("Resume at").fill("first")
    press(page, "Set offset")
    confirm(page, "Set the offset of late?")
    expect(outcome(page)).to_have_text("Set the offset of late.")
    expect(table("Consumer").locator("td")).to_contain_text(["late", "a", "0", "1"])
    press(page, "Purge history")
    confirm(page, "Purge the history of kept.gone?")
    expect(page.locator(".empty")).to_have_text("No message matches.")
    press(page, "Remove")
    confirm(page, "Remove the offset of late?")
    expect(outcome(page)).to_have_text("Removed the offset of late.")


def test_a_dropped_client_is_listed_and_explained(page, broker):
    Client(broker.port("stomp"), **{"client-id": "<b>pump"}).drop()
    follow(page, "Client failures")
    follow(page, "<b>pump")
    expect(page.locator(".notice", has_text="Connection lost")).to_contain_text("The client <b>pump (STOMP, user a, from 127.0.0.1:")
    expect(rows(page).locator(".state")).to_have_text(["connection-lost"])


def test_a_full_address_that_drops_is_not_called_blocked(page, broker):
    with Client(broker.port("stomp")) as client:
        for _ in range(5):
            client.send("leaky", "x")
    go(page, "queues", q="leaky")
    expect(rows(page).locator(".state")).to_have_text(["dropping"])


def test_a_search_marks_its_match_and_tells_of_a_skipped_page_in_every_later_step(page, broker):
    with Client(broker.port("stomp")) as client:
        for _ in range(90):
            client.send("haystack", "Größe <b>Needle</b> " + "hay " * 500, persistent="true")

    def files():
        found = [it for it in (broker.instance / "data" / "paging").glob("*.hpg") if b"Needle" in it.read_bytes()]
        return len(found) > 8 and sorted(found, key=lambda it: int(it.stem.rsplit("-", 1)[1]))

    damaged = wait_until(files, 30, "the page files", 0.1)[3]
    damaged.write_bytes(bytes(damaged.stat().st_size))
    go(page, "messages", name="haystack", q="needle")
    expect(rows(page).first.locator("mark")).to_have_text("Needle")
    expect(rows(page).first).to_contain_text("Größe <b>Needle</b> hay")
    expect(page.get_by_text("The search has skipped")).to_be_visible()
    follow(page, "Continue")
    expect(page.get_by_text("to the end of the queue")).to_be_visible()
    expect(page.get_by_text("The search has skipped")).to_be_visible()


PAGES = [
    "refusals", "refusals?by=user&q=a",
    "histories", "history?name=kept.orders", "history/message?name=kept.orders&offset=0",
    "", "attention", "queues", "queue?name=blocked", "messages?name=Forgotten", "queue/send?name=audit", "addresses", "address?name=orders.eu",
    "address/settings?name=orders.eu", "dead-letters", "route?address=orders.eu", "connections", "consumers", "producers", "mqtt", "bridges",
    "settings/change?match=orders.eu", "permissions/change?match=orders.eu", "messages?name=Forgotten&q=x",
    "configuration", "diverts", "settings", "users", "user/new", "permissions", "log", "operations?kind=bridge", "operation?operation=addUser", "nowhere",
]


@pytest.mark.parametrize("options", [{"color_scheme": "light"}, {"color_scheme": "dark", "viewport": PHONE}], ids=["light", "dark phone"])
def test_every_page_is_accessible_small_and_as_wide_as_the_screen(chromium, broker, options):
    folders = os.environ.get("NODE_PATH", "").split(os.pathsep)
    axe = next((it for it in (Path(folder, "axe-core", "axe.min.js") for folder in folders) if it.exists()), None)
    if not axe:
        pytest.skip("axe-core is not in NODE_PATH")
    assets = sum(len(broker.http(f"/console/assets/{it}").body) for it in ["console.css", "console.js", "icon.svg"])
    problems = []

    def check(name):
        page.wait_for_load_state()
        found = page.evaluate("axe.run({resultTypes: ['violations']}).then((it) => it.violations)")
        problems.extend(f"{name}: {it['id']}: {it['nodes'][0]['html']}" for it in found if it["impact"] in ("serious", "critical"))
        if page.evaluate("[document.documentElement, ...document.querySelectorAll('.scroll')].some((it) => it.scrollWidth > it.clientWidth)"):
            problems.append(f"{name}: scrolls sideways")
        if assets + len(page.content().encode()) > 300_000:
            problems.append(f"{name}: over 300 KB")

    # On a busy machine the pages take longer than the connection TTL of a client without heartbeats.
    with watched(chromium, broker, **options) as page, Client(broker.port("stomp"), heart_beats=(20_000, 0)) as client:
        client.subscribe("watched")
        client.send("watched", "x")
        page.add_init_script(path=axe)
        page.goto("login")
        check("login")
        log_in(page)
        for path in PAGES:
            assert page.goto(f"./{path}").status == (404 if path == "nowhere" else 200), path
            check(path)
        for path in ["connections", "messages?name=Forgotten"]:
            page.goto(path)
            rows(page).first.get_by_role("link").first.click()
            check(f"a row of {path}")
        go(page, "permissions/change", match="orders.#")
        page.get_by_label("send").fill("monitor")
        press(page, "Preview")
        expect(page.locator(".effect")).to_be_visible()
        check("a preview")
        go(page, "queue", name="Forgotten")
        press(page, "Purge")
        expect(page.get_by_role("dialog")).to_be_visible()
        check("a confirmation")
    assert not problems


def test_on_a_phone_the_menu_leads_to_the_numbers_of_a_queue(chromium, broker):
    with watched(chromium, broker, viewport=PHONE) as page:
        log_in(page)
        press(page, "Menu")
        follow(page, "Queues")
        page.get_by_role("searchbox").fill("Forgotten")
        expect(rows(page)).to_have_count(1)
        for label in ["State", "Messages", "Consumers", "In/s", "Out/s"]:
            expect(page.locator(f"td[data-label='{label}']")).to_be_in_viewport(ratio=1)
