# SPDX-License-Identifier: Apache-2.0
"""The console in headless Chromium: a page that must not misbehave, and the steps of a user."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any
from urllib.parse import urlencode

from playwright.sync_api import Browser, ConsoleMessage, Dialog, Locator, Page, Request, Response, expect

from support.broker import PASSWORD, USER, Broker

MARKUP = """<img src=x onerror="alert(1)">'&amp;</td>"""
BROKER_BEAN = 'org.apache.activemq.artemis:broker="console"'
expect.set_options(timeout=20_000)


class WithViewer(Broker):
    """An instance with the further user `viewer`, who may change nothing."""

    def create(self) -> None:
        super().create()
        self.rewrite("artemis-users.properties", r"\Z", "\nviewer = viewer\n")
        self.rewrite("artemis-roles.properties", r"\Z", "\nmonitor = viewer\n")
        self.rewrite("artemis.profile", r"(HAWTIO_ROLES=['\"]?)amq", r"\1amq,monitor")
        self.rewrite("management.xml", r'(method="(?:list|get|is|browse|count)\*" roles="amq)', r"\1,monitor")

    def rewrite(self, name: str, pattern: str, replacement: str) -> None:
        path = self.instance / "etc" / name
        text, count = re.subn(pattern, replacement, path.read_text(encoding="utf-8"))
        assert count, f"{pattern} is not in {name}"
        path.write_text(text, encoding="utf-8")


@contextmanager
def watched(chromium: Browser, broker: Broker, **options: Any) -> Iterator[Page]:
    """A page that fails on a script error, a violation of the content security policy, or a request to another origin."""
    broker.wait_for_web()
    problems: list[str] = []

    def on_console(message: ConsoleMessage) -> None:
        # Chromium also logs the status of the pages that report a refusal.
        if message.type in ("error", "warning") and not re.search(r"status of (401|403|404|422)", message.text):
            problems.append(message.text)

    def on_request(request: Request) -> None:
        if not request.url.startswith(broker.url("/")):
            problems.append(f"a request for {request.url}")

    def on_response(response: Response) -> None:
        if response.status >= 400 and response.request.resource_type not in ("document", "fetch"):
            problems.append(f"status {response.status} for {response.url}")

    def on_dialog(dialog: Dialog) -> None:
        problems.append(f"a script has opened {dialog.type}")
        dialog.dismiss()

    with chromium.new_context(base_url=broker.url("/console/"), **options) as context:
        page = context.new_page()
        page.on("console", on_console)
        page.on("request", on_request)
        page.on("response", on_response)
        page.on("pageerror", lambda error: problems.append(error.message))
        page.on("dialog", on_dialog)
        yield page
    assert not problems


def log_in(page: Page, user: str = USER, password: str = PASSWORD) -> None:
    if "/login" not in page.url:
        page.goto("")
    page.get_by_label("User").fill(user)
    page.get_by_label("Password").fill(password)
    press(page, "Log in")


def execute(broker: Broker, operation: str, *arguments: object, queue: str | None = None) -> Any:
    """Calls an operation of a broker named `console`, or of its queue."""
    bean = BROKER_BEAN
    if queue:
        bean += f',component=addresses,address="{queue}",subcomponent=queues,routing-type="anycast",queue="{queue}"'
    answer = broker.http("/console/jolokia", {"type": "exec", "mbean": bean, "operation": operation, "arguments": arguments}).json()
    assert answer["status"] == 200, answer
    return answer["value"]


def create_queue(broker: Broker, name: str) -> None:
    execute(broker, "createQueue(java.lang.String,java.lang.String,java.lang.String)", name, name, "ANYCAST")


def go(page: Page, path: str, **parameters: object) -> Any:
    """Opens a page, and returns the response."""
    return page.goto(f"{path}?{urlencode(parameters)}")


def press(within: Page | Locator, label: str) -> None:
    within.get_by_role("button", name=label, exact=True).click()


def follow(within: Page | Locator, label: str) -> None:
    within.get_by_role("link", name=label, exact=True).first.click()


def confirm(page: Page, question: str | re.Pattern[str]) -> None:
    expect(page.locator("#question")).to_have_text(question)
    page.locator("#confirmation button").click()


def outcome(page: Page) -> Locator:
    return page.get_by_role("status")


def rows(page: Page) -> Locator:
    return page.locator("tbody tr")


def tile(page: Page, label: str) -> Locator:
    return page.locator(".tiles > div").filter(has=page.get_by_text(label, exact=True)).locator(".value")
