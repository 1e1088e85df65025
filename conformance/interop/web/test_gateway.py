# SPDX-License-Identifier: Apache-2.0
"""The commands of the gateway's guide, with Mosquitto's client, Artemis's JMS client and Chromium."""

import re
import shutil
from contextlib import closing, contextmanager

import pytest
from playwright.sync_api import expect

from support import maven
from support.broker import wait_until
from support.manual import Terminal, blocks, examples, require_free
from support.paths import REPOSITORY

pytestmark = [pytest.mark.hind_only, pytest.mark.fixed_ports, pytest.mark.needs("openssl", "keytool", "mvn", "java", "mosquitto_pub")]

PAGE = "docs/guides/gateway.md"
EXAMPLE = REPOSITORY / "examples" / "gateway"
SECONDS = 180


@pytest.fixture
def terminal(hind, tmp_path):
    require_free([8883, 61614, 61617, 8161])
    shutil.copytree(EXAMPLE, tmp_path, dirs_exist_ok=True, ignore=shutil.ignore_patterns("target", "hind-instance"))
    with closing(Terminal(hind, tmp_path, SECONDS)) as terminal:
        terminal.start(examples(PAGE, "## Start the broker"), "Server is now active")
        yield terminal


@contextmanager
def opened_page(terminal, chromium):
    """The page and the password. Playwright must start the browser itself, so it is given the arguments of the guide's command."""
    script = "chromium() { printf '%s\\n' \"$@\"; }\n" + examples(PAGE, "## Open the page")
    password, profile, *options, file = terminal.run(script).splitlines()
    folder = terminal.folder / profile.removeprefix("--user-data-dir=")
    with chromium.browser_type.launch_persistent_context(folder, executable_path=shutil.which("chromium"), args=options) as browser:
        page = browser.new_page()
        page.goto((terminal.folder / file).as_uri())
        yield page, password


def log_in(page, password, status):
    page.get_by_label("Password").fill(password)
    page.get_by_role("button", name="Watch").click()
    expect(page.get_by_role("status")).to_contain_text(status, timeout=SECONDS * 1000)


def test_the_service_and_the_page_get_only_what_a_device_may_publish(terminal, chromium):
    maven.class_path("gateway", pom=EXAMPLE / "pom.xml")  # downloads the libraries under the suite's lock
    service, printed = terminal.launch(examples(PAGE, "## Start the service"))
    with opened_page(terminal, chromium) as (page, password):
        log_in(page, "wrong", "Security Error")
        log_in(page, password, "Watching")
        # `hind why` fails if it has a finding. The last reading claims another sender, and would arrive after the refused ones.
        output = terminal.run(examples(PAGE, "## Publish as a device") + examples(PAGE, "## See a refusal").rstrip() + """ && exit 1
            d1 -i d2 -t devices/d1/temperature -m 98 && exit 1
            d1 -t devices/d1/state -m last -D publish user-property JMSXUserID d2 -D publish user-property _AMQ_VALIDATED_USER d2""")
        for part in examples(PAGE, "## See a refusal", "console").split("…"):
            assert part.strip() in output
        expect(page.get_by_role("listitem")).to_have_text(["devices.d1.temperature: 21.5", "devices.d1.state: last"], timeout=SECONDS * 1000)
    wait_until(lambda: "reports last" in printed.read_text() or service.poll() is not None, SECONDS, "the last reading", pause=0.1)
    assert re.findall(r"(d\d) reports (.*)", printed.read_text()) == [("d1", "21.5"), ("d1", "last")], printed.read_text()
    terminal.run("hind check config hind-instance --production --strict")


@pytest.mark.parametrize(("heading", "language", "file"), [("## How the broker is configured", "xml", "broker.xml"),
                                                           ("## Start the service", "java", "Service.java")], ids=["xml", "java"])
def test_the_guide_quotes_the_files_of_the_example(heading, language, file):
    for block in blocks(PAGE, heading, language):
        assert " ".join(block.split()) in " ".join((EXAMPLE / file).read_text().split())
