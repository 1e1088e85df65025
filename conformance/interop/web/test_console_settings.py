# SPDX-License-Identifier: Apache-2.0
"""The forms for address settings and permissions, and the overview of a broker with other sites."""

import json
import re
from collections.abc import Iterator
from typing import Any

import pytest
from playwright.sync_api import Browser as Chromium
from playwright.sync_api import Page, expect

from support.broker import PASSWORD, USER, Broker, Change, address_setting, changes, core_settings, wait_until
from support.browser import Browser
from support.console import MARKUP, WithViewer, create_queue, execute, follow, go, log_in, outcome, press, tile, watched
from support.stomp_py import Client

pytestmark = pytest.mark.hind_only
FLAGS = ["--no-autotune", "--no-fsync", "--name", "console"]
ADD_SETTINGS = "addAddressSettings(java.lang.String,java.lang.String)"


class Audited(WithViewer):
    def create(self) -> None:
        super().create()
        self.rewrite("log4j2.properties", "audit_base.level = OFF", "audit_base.level = INFO")


def queues(*names: str) -> Change:
    made = "".join(f'<address name="{it}"><anycast><queue name="{it}"/></anycast></address>' for it in names)
    return lambda xml: xml.replace("<addresses>", f"<addresses>{made}", 1)


@pytest.fixture(scope="module")
def broker(share_broker: Any) -> Any:
    configure = changes(
        queues(*(f"orders.{it}" for it in range(12)), "orders.own", "pay.eu", "shared.a", "home.viewer", *(f"many.{it}" for it in range(700))),
        address_setting("orders.#", max_delivery_attempts=3, slow_consumer_check_period=7, redelivery_delay_multiplier=1.5,
                        dead_letter_queue_prefix="", stamp_node_id="true", history_enabled="true"),
        address_setting("orders.own", max_delivery_attempts=7),
        lambda xml: xml.replace('type="send" roles="amq"', 'type="send" roles="amq,monitor"'))
    return share_broker(Audited, create_flags=FLAGS, configure=configure, anonymous=False)


@pytest.fixture
def page(chromium: Chromium, broker: Broker) -> Iterator[Page]:
    with watched(chromium, broker) as opened:
        log_in(opened)
        yield opened


def values(broker: Broker, match: str, kind: str = "Address") -> Any:
    return {it["match"]: it["values"] for it in json.loads(execute(broker, f"list{kind}Settings()"))["matches"]}.get(match)


def preview(page: Page, **fields: str) -> None:
    for name, value in fields.items():
        page.get_by_label(name.replace("_", "-"), exact=True).fill(value)
    press(page, "Preview")


def restart(page: Page, broker: Broker) -> None:
    page.goto("about:blank")
    broker.kill9()
    broker.start()
    broker.wait_for_web()
    log_in(page)


def test_a_change_keeps_the_other_settings_and_wins_over_broker_xml_until_it_is_removed(page: Page, broker: Audited) -> None:
    before = values(broker, "orders.#")
    follow(page, "Address settings")
    follow(page, "orders.#")
    preview(page, max_delivery_attempts="many")
    expect(page.locator(".notice.bad")).to_contain_text("Enter a whole number")
    preview(page, max_delivery_attempts="5")
    expect(page.locator(".effect h2")).to_have_text("12 queues and 12 addresses change")
    expect(page.locator(".effect td")).to_have_text(["max-delivery-attempts", "3", "5"])
    expect(page.locator("main")).to_contain_text("This change wins.")
    assert values(broker, "orders.#") == before
    press(page, "Back to the form")
    page.get_by_label("history-enabled").select_option("")
    preview(page)
    expect(page.locator("main")).to_contain_text("history-enabled stays")
    press(page, "Save")
    expect(outcome(page)).to_have_text("Saved the address settings of orders.#.")
    audit = broker.instance / "log" / "audit.log"
    wait_until(lambda: re.search(rf"AMQ601122: User {USER}\(.*orders\.#", audit.read_text()), what="the audit line")

    broker.rewrite("broker.xml", "<max-delivery-attempts>3<", "<max-delivery-attempts>4<")
    execute(broker, "reloadConfigurationFile")
    assert values(broker, "orders.#") == before | {"max-delivery-attempts": 5}
    restart(page, broker)
    assert values(broker, "orders.#") == before | {"max-delivery-attempts": 5}

    go(page, "settings/change", match="orders.#")
    press(page, "Return to broker.xml")
    expect(page.locator(".effect td")).to_have_text(["max-delivery-attempts", "5", "4"])
    press(page, "Return to broker.xml")
    expect(outcome(page)).to_contain_text("Removed")
    restart(page, broker)
    assert values(broker, "orders.#") == before | {"max-delivery-attempts": 4}


def test_a_preview_names_who_loses_a_permission_and_the_change_survives_a_restart(page: Page, broker: Audited) -> None:
    go(page, "permissions")
    follow(page, "New match")
    page.get_by_label("Match").fill("pay.#.eu")
    press(page, "Continue")
    expect(page.locator(".notice.bad")).to_contain_text("not the last character")
    page.get_by_label("Match").fill("pay.#")
    press(page, "Continue")
    preview(page, send="amq", browse=json.dumps(["monitor", f"cn={MARKUP},o=x"]))
    expect(page.locator(".effect h2")).to_have_text("1 queue and 1 address change")
    expect(page.locator(".effect .notice")).to_have_text([f"Your user {USER} loses browse.", "The user viewer loses send and gains browse."])
    press(page, "Save")
    expect(outcome(page)).to_have_text("Saved the permissions of pay.#.")
    other = '<security-setting match="pay.#"><permission type="send" roles="monitor"/></security-setting>'
    broker.rewrite("broker.xml", "<security-settings>", f"<security-settings>{other}")
    execute(broker, "reloadConfigurationFile")
    saved = values(broker, "#", "Security") | {"send": ["amq"], "browse": [f"cn={MARKUP},o=x", "monitor"]}
    assert values(broker, "pay.#", "Security") == saved
    restart(page, broker)
    assert values(broker, "pay.#", "Security") == saved


@pytest.mark.parametrize(("match", "title"), [
    ("home.{user}", "1 queue and 1 address change"), ("shared.a::shared.a", "1 queue and 0 addresses change"),
    ("many.*", "700 queues and 700 addresses change"), ("later.{user}.#", "An address of this match would change")])
def test_permissions_are_previewed_and_removed_for_each_kind_of_match(page: Page, broker: Broker, match: str, title: str) -> None:
    go(page, "permissions/change", match=match)
    preview(page, send="amq")
    expect(page.locator(".effect h2")).to_have_text(title)
    expect(page.locator(".effect .notice")).to_have_text("The user viewer loses send.")
    press(page, "Save")
    follow(page, match)
    press(page, "Remove")
    expect(page.locator(".effect .notice")).to_have_text("The user viewer gains send.")
    press(page, "Remove")
    expect(outcome(page)).to_contain_text("Removed")
    assert values(broker, match, "Security") is None


def test_a_preview_warns_of_what_the_check_for_production_reports(page: Page) -> None:
    warnings = page.locator("main .notice.warning")
    go(page, "settings/change", match="pay.eu")
    page.get_by_label("address-full-policy").select_option("DROP")
    preview(page, dead_letter_address=MARKUP)
    expect(warnings).to_contain_text([f"dead-letter address {MARKUP}, which has no queue", "address-full-policy DROP"])
    go(page, "settings/change", match="pay.eu")
    preview(page, dead_letter_address="orders.own")
    expect(page.locator(".effect h2")).to_have_text("1 queue and 1 address change")
    expect(warnings).to_have_count(0)
    go(page, "permissions/change", match="home.{username}")
    preview(page, browse="amq,monitor")
    expect(warnings).to_contain_text("write {user} or {clientId}")


def test_a_stale_preview_saves_nothing_and_then_keeps_the_other_change(page: Page, broker: Broker) -> None:
    go(page, "settings/change", match="shared.a")
    preview(page, redelivery_delay="20")
    execute(broker, ADD_SETTINGS, "shared.a", '{"expiryDelay":9}')
    press(page, "Save")
    expect(page.locator(".table", has_text="Changed meanwhile").locator("td")).to_have_text(["expiry-delay", "not set", "9"])
    execute(broker, ADD_SETTINGS, "shared.#", '{"redeliveryDelay":10}')
    press(page, "Save")
    expect(page.locator("main")).to_contain_text("The effect has changed")
    assert values(broker, "shared.a") == {"expiry-delay": 9}
    press(page, "Save")
    expect(outcome(page)).to_contain_text("Saved")
    assert values(broker, "shared.a") == {"expiry-delay": 9, "redelivery-delay": 20}


@pytest.mark.parametrize("listing", ["/console/settings", "/console/permissions"])
def test_a_form_needs_its_token_and_the_right_to_change(broker: Broker, listing: str) -> None:
    admin, viewer, path = Browser(broker), Browser(broker), f"{listing}/change"
    admin.log_in()
    viewer.log_in("viewer", "viewer")
    assert [path in it.request(listing).text for it in (admin, viewer)] == [True, False]
    assert [it.request(path, {"match": "x", "csrf": it.token(listing)}).status for it in (admin, viewer)] == [200, 403]
    assert admin.request(path, {"match": "x"}).status == 403


def test_the_overview_shows_the_other_site_at_both_ends_and_counts_a_mirrored_message_once(chromium: Chromium, hind: str) -> None:
    with Broker(hind, FLAGS) as far:
        mirror = f'<amqp-connection name="dr" uri="tcp://127.0.0.1:{far.port("amqp")}" user="{USER}" password="{PASSWORD}"><mirror/></amqp-connection>'
        with Broker(hind, FLAGS, configure=core_settings(broker_connections=mirror)) as near, watched(chromium, near) as page:
            with watched(chromium, far) as other:
                log_in(other)
                expect(other.locator(".topology li")).to_contain_text("broker connection from 127.0.0.1")
            log_in(page)
            expect(page.locator(".topology li.good")).to_contain_text("mirror with")
            create_queue(near, "work")
            far.stop()
            with Client(near.port("stomp")) as client:
                for _ in range(7):
                    client.send("work", "x", persistent="true")
            page.reload()
            expect(tile(page, "Backlog")).to_have_text("7")
            expect(page.locator(".tiles").first).to_contain_text(re.compile(r"in 3 queues, plus \d+ internal"))
            expect(page.locator(".attention p").first).to_be_visible()
            assert page.locator(".attention p").evaluate_all("(all) => all.every((it) => it.scrollWidth <= it.clientWidth)")


def test_every_field_has_help_and_a_size_may_have_a_unit(page: Page, broker: Audited) -> None:
    for path in ["permissions/change", "settings/change"]:
        go(page, path, match="sized")
        helps = page.locator(".fields [name]").evaluate_all(
            "(all) => all.map((it) => [it.name, document.getElementById(it.getAttribute('aria-describedby')).textContent])")
        assert len(helps) >= 12 and [name for name, text in helps if not text] == []
    for wrong in ["10X", "1.5M", "-1M", "99999999999G"]:
        preview(page, max_size_bytes=wrong)
        expect(page.locator(".notice.bad")).to_contain_text(f"cannot be {wrong}. Enter a whole number of bytes, or a size")
    preview(page, max_size_bytes="10M")
    press(page, "Save")
    expect(outcome(page)).to_contain_text("Saved")
    assert values(broker, "sized") == {"max-size-bytes": 10 << 20}
