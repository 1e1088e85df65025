# SPDX-License-Identifier: Apache-2.0
"""`hind config`, its page and its warnings: what is in force, compared with the files and with the other broker of a pair."""

import json
import re
import subprocess
from contextlib import ExitStack

import pytest
from playwright.sync_api import expect

from support.broker import PASSWORD, USER, address_setting, changes, core_settings, wait_until
from support.console import BROKER_BEAN, MARKUP, WithViewer, confirm, execute, follow, go, log_in, outcome, press, rows, watched
from support.replicated_pair import ReplicatedPair, log_end, wait_for_log
from support.stomp_py import Client, over_stomp

pytestmark = pytest.mark.hind_only
FLAGS = ["--no-autotune", "--no-fsync", "--name", "console", "--queues", "orders,out"]
SECRET = "hunter2"
HEADERS = {"class-name": "org.apache.activemq.artemis.core.server.transformer.AddHeadersTransformer", "properties": {"via": "a&b"}}
ORDERS = '<security-setting match="orders"><permission type="send" roles="amq,shop"/></security-setting>'
DIVERT = '<diverts><divert name="copy"><address>orders</address><forwarding-address>out</forwarding-address></divert></diverts>'
rewrite = WithViewer.rewrite


def hind(broker, *words):
    login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
    done = subprocess.run([broker.instance / "bin" / "artemis", *words, *login], capture_output=True, text=True, timeout=60, check=False)
    assert SECRET not in done.stdout + done.stderr
    return done


def diff(broker):
    return json.loads(hind(broker, "config", "diff", "--json").stdout)


def states(broker):
    return {f"{it['kind']} {it['name']}": it["state"] for it in diff(broker)["changes"]}


def causes(broker):
    return [it["cause"] for it in json.loads(hind(broker, "why", "--json").stdout)["findings"]]


def call(broker, operation, *arguments):
    texts = [json.dumps(it) if isinstance(it, dict) else it for it in arguments]
    return execute(broker, f"{operation}({','.join(['java.lang.String'] * len(texts))})", *texts)


def reload(broker, pattern, replacement):
    """Edits broker.xml, and returns the log of its reload."""
    mark = log_end(broker)
    rewrite(broker, "broker.xml", pattern, replacement)
    hind(broker, "manage", "broker", "reloadConfigurationFile")
    wait_until(lambda: re.search("AMQ221087|HIND1102", broker.log_text(mark)), 30, "the reload")
    return broker.log_text(mark)


def restart(broker):
    broker.kill9()
    broker.start()
    broker.wait_for_web()


@pytest.fixture
def broker(start_broker):
    """It reloads only on request."""
    configure = changes(core_settings(configuration_file_refresh_period=-1), address_setting("orders", max_delivery_attempts=3),
                        lambda xml: xml.replace("</security-settings>", f"{ORDERS}</security-settings>{DIVERT}"),
                        lambda xml: xml.replace('type="browse" roles="amq"', 'type="browse" roles="amq,audit"'))
    started = start_broker(WithViewer, create_flags=FLAGS, configure=configure, anonymous=False)
    started.wait_for_web()
    return started


def test_a_failed_reload_is_named_until_the_file_is_corrected(broker):
    assert hind(broker, "config", "diff").returncode == 0
    assert "AMQ224069" in reload(broker, ">PAGE<", ">PAGED<")
    assert causes(broker) == ["reload-failed"]
    listed = hind(broker, "config", "diff")
    assert listed.returncode == 1 and re.search(r"broker\.xml:\d+:\d+: .*PAGED", listed.stdout)
    reload(broker, ">PAGED<", ">PAGE<")
    assert causes(broker) == [] and hind(broker, "config", "diff").returncode == 0
    reload(broker, "</acceptors>", f'<acceptor name="bad">tcp//a?keyStorePassword={SECRET}</acceptor></acceptors>')
    assert diff(broker)["errors"]


def test_a_failed_periodic_reload_is_named_and_so_is_one_of_the_log_settings(start_broker):
    broker = start_broker(create_flags=FLAGS, configure=core_settings(configuration_file_refresh_period=100))
    rewrite(broker, "broker.xml", ">PAGE<", ">PAGED<")
    wait_for_log(broker, 0, "AMQ224069", "PAGED")
    assert causes(broker) == ["reload-failed"]
    rewrite(broker, "log4j2.properties", r"\Z", r"\nbroken = \\uZZZZ\n")
    wait_until(lambda: "log4j2.properties" in diff(broker)["errors"][-1], 30, "the error of the log settings", 0.5)


def test_an_edit_is_listed_until_a_reload_or_restart_applies_it(broker):
    rewrite(broker, "broker.xml", "<max-delivery-attempts>3<", "<max-delivery-attempts>4<")
    report = diff(broker)
    assert report["awaitsReload"] and report["pending"] == [{"name": "address-settings[orders]/max-delivery-attempts", "file": "4", "inForce": "3"}]
    reload(broker, "</core>", "<id-cache-size>7</id-cache-size></core>")
    assert hind(broker, "config", "diff").stdout == 'Edits that need a restart:\n  id-cache-size: "7" in the files, "20000" in force\n'
    restart(broker)
    assert diff(broker)["pending"] == []


def test_a_saved_match_that_hides_a_revocation_is_named_until_it_is_dropped(broker):
    call(broker, "addSecuritySettings", "orders", {"send": ["amq", "shop"], "consume": ["amq"]})
    wait_for_log(broker, 0, f"HIND1113: User {USER}(", 'saved the security-setting orders: consume is "amq"')
    assert "HIND1114" not in reload(broker, "<max-delivery-attempts>3<", "<max-delivery-attempts>4<")
    assert re.search('HIND1114: The security-setting orders .*send is "amq, shop" instead of "amq"', reload(broker, "amq,shop", "amq"))
    assert causes(broker) == ["edit-hidden"]
    mark = log_end(broker)
    restart(broker)
    wait_for_log(broker, mark, "HIND1114: The security-setting orders")
    assert states(broker) == {"security-setting orders": "overrides"}
    assert hind(broker, "config", "drop", "security-setting", "orders").returncode == 0
    wait_for_log(broker, mark, "dropped the saved security-setting orders")
    assert "shop" not in call(broker, "getRolesAsJSON", "orders") and states(broker) == {}
    assert "No security-setting orders is saved" in hind(broker, "config", "drop", "security-setting", "orders").stderr


def test_hidden_edits_of_a_wider_match_and_of_address_settings_are_named_until_the_match_is_saved_again(broker):
    call(broker, "addSecuritySettings", "pay.#", {"browse": ["amq", "audit"]})
    call(broker, "addAddressSettings", "orders", {"maxDeliveryAttempts": 5})
    assert re.search("HIND1114: The security-setting pay.# .*audit keeps browse", reload(broker, "amq,audit", "amq"))
    assert "HIND1114: The address-setting orders" in reload(broker, "<max-delivery-attempts>3<", "<max-delivery-attempts>4<")
    assert causes(broker) == ["edit-hidden"] * 2
    call(broker, "addSecuritySettings", "pay.#", {"browse": ["amq", "audit"]})
    assert "HIND1114" not in reload(broker, "<max-delivery-attempts>4<", "<max-delivery-attempts>5<")
    assert causes(broker) == []


def every_address_setting(broker):
    """The defaults, and another value for each setting."""
    def other(field):
        value = field["effective"]
        return field["choices"][-1] if field["choices"] else {bool: not value, int: 4096, float: 0.25, str: "é<&\"'>"}[type(value)]

    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", ack="auto")
        fields = json.loads(over_stomp(client, "broker", _AMQ_OperationName="explainAddressSettings", parameters=["x"])[1])["fields"]
    assert len(fields) > 80
    inexpressible = re.compile("idCacheSize|maxRedeliveryDelay|prefetch")
    return {it["member"]: it["effective"] for it in fields if not inexpressible.match(it["member"])}, {it["member"]: other(it) for it in fields}


def test_the_export_parses_back_to_the_same_settings_and_has_no_secret(broker, monkeypatch):
    for match, settings in zip(["usual.#", "other.*"], every_address_setting(broker), strict=True):
        call(broker, "addAddressSettings", match, settings)
    call(broker, "addSecuritySettings", MARKUP, {"send": ["a b", "ü"], "edit": ["amq"]})
    call(broker, "addSecuritySettings", "closed", {})
    call(broker, "createDivert", {"name": "eu", "address": "a", "forwarding-address": "b,c", "filter-string": "n < 3\nAND r = 'EU'",
                                  "exclusive": True, "routing-name": "r", "transformer-configuration": HEADERS})
    call(broker, "addConnector", "far", f"tcp://127.0.0.1:{broker.further_port(0)}?trustStorePath=/a b+50%;trustStorePassword={SECRET}")
    bridge = {"queue-name": "out", "static-connectors": ["far"]}
    call(broker, "createBridge", bridge | {"name": "plain"})
    call(broker, "createBridge", bridge | {"name": "west", "user": "w", "password": SECRET, "retry-interval-multiplier": 1.5, "call-timeout": 9000,
                                           "filter-string": "n > 1", "concurrency": 2, "transformer-configuration": HEADERS})
    saved = states(broker)
    assert list(saved.values()) == ["added"] * 8
    wait_until(lambda: broker.log_text().count("HIND1113") == 8, what="a line for each change")
    exported = hind(broker, "config", "export")
    variables = re.findall(r"Set the variable (\w+)", exported.stderr)
    assert variables == ["CONNECTOR_FAR_TRUSTSTOREPASSWORD", "BRIDGE_WEST_PASSWORD"]

    path = broker.instance / "etc" / "broker.xml"
    xml = path.read_text().replace("</core>", "<connectors></connectors><bridges></bridges></core>")
    for section, content in re.findall(r"(?ms)^<([\w-]+)>\n(.*?)^</\1>", exported.stdout):
        xml = xml.replace(f"</{section}>", f"{content}</{section}>")
    path.write_text(xml)
    for variable in variables:
        monkeypatch.setenv(variable, SECRET)
    restart(broker)
    assert [(it["state"], it["differences"]) for it in diff(broker)["changes"]] == [("same", [])] * 8
    for change in saved:
        call(broker, "removeSavedChange", *change.split(" ", 1))
    assert states(broker) == {}, "the diverts and bridges of the file keep running"
    assert SECRET not in broker.log_text()


def test_a_reload_in_which_a_password_has_no_value_is_refused(broker):
    connector = f'<connectors><connector name="far">tcp://127.0.0.1:{broker.further_port(0)}</connector></connectors>'
    bridge = ('<bridges><bridge name="west"><queue-name>out</queue-name><user>w</user><password>${WEST_PASSWORD}</password>'
              "<static-connectors><connector-ref>far</connector-ref></static-connectors></bridge></bridges>")
    log = reload(broker, "</diverts>", f"</diverts>{connector}{bridge}")
    assert "HIND1102" in log and "${WEST_PASSWORD} has no value" in log, log
    assert "reload-failed" in causes(broker)


def test_the_export_warns_of_what_broker_xml_cannot_hold(broker):
    call(broker, "addSecuritySettings", "ldap", {"send": ["cn=ops,amq", "shop"]})
    call(broker, "addAddressSettings", "${x}", {"idCacheSize": -1})
    exported = hind(broker, "config", "export")
    assert 'roles="shop"' in exported.stdout and "id-cache-size" not in exported.stdout
    assert all(it in exported.stderr for it in ["cn=ops,amq", "id-cache-size is left out", "a text with ${"])


def test_unsaved_changes_are_listed_and_a_dropped_divert_or_bridge_stops(broker):
    call(broker, "createDivert", {"name": "eu", "address": "a", "forwarding-address": "b"})
    call(broker, "addConnector", "far", f"tcp://127.0.0.1:{broker.further_port(0)}")
    call(broker, "createBridge", {"name": "west", "queue-name": "out", "static-connectors": ["far"]})
    call(broker, "removeSavedChange", "connector", "far")
    assert states(broker) == {"divert eu": "added", "bridge west": "invalid"}
    call(broker, "removeSavedChange", "divert", "eu")
    call(broker, "removeSavedChange", "bridge", "west")
    names = broker.http("/console/jolokia", {"type": "read", "mbean": BROKER_BEAN, "attribute": ["DivertNames", "BridgeNames"]}).json()
    assert names["value"] == {"DivertNames": ["copy"], "BridgeNames": []}
    call(broker, "updateDivert", {"name": "copy", "filter-string": "n = 1"})
    call(broker, "updateQueue", {"name": "orders", "max-consumers": 2})
    call(broker, "destroyQueue", "out")
    assert states(broker) == {"divert copy": "changed", "queue orders": "changed", "queue out": "missing"}
    call(broker, "reloadConfigurationFile")
    assert states(broker) == {}


def test_the_page_lists_exports_and_drops_changes_for_administrators_only(broker, chromium):
    call(broker, "addSecuritySettings", MARKUP, {"send": ["amq"]})
    many = [{"type": "exec", "mbean": BROKER_BEAN, "operation": "addAddressSettings(java.lang.String,java.lang.String)", "arguments": [f"m{it}", "{}"]}
            for it in range(400)]
    assert all(it["status"] == 200 for it in broker.http("/console/jolokia", many).json())
    with watched(chromium, broker) as page:
        log_in(page)
        follow(page, "Configuration")
        expect(page.locator(".table footer")).to_contain_text("50 of 401")
        expect(page.locator("pre")).to_contain_text('<permission type="send" roles="amq"/>')
        press(rows(page).first, "Drop")
        confirm(page, f"Drop the saved security-setting {MARKUP}?")
        expect(outcome(page)).to_contain_text("Dropped")
        expect(page.locator(".table footer")).to_contain_text("50 of 400")
    with watched(chromium, broker) as page:
        log_in(page, "viewer", "viewer")
        assert go(page, "configuration").status == 403
        expect(page.get_by_role("link", name="Configuration")).to_have_count(0)


def test_a_pair_reports_a_user_a_setting_and_a_failed_reload_that_only_one_broker_has(program, chromium):
    def peer(of):
        return next(iter(diff(of)["peers"]), {})

    with ExitStack() as stack:
        pair = ReplicatedPair(stack, program, core_settings(configuration_file_refresh_period=200), anonymous=False)
        primary, backup = pair.primary, pair.backup
        for it in (primary, backup):
            added = hind(it, "user", "add", "--user-command-user", "leaver", "--user-command-password", SECRET, "--role", "amq")
            assert "Only the files of this broker" in added.stderr
        wait_until(lambda: peer(primary).get("users") == [], 30, "the backup's users", 0.5)
        assert peer(primary)["settings"] == [] and hind(primary, "config", "diff").returncode == 0
        hind(primary, "manage", "broker", "resetUser", json.dumps(["leaver", SECRET, "amq"]))
        with watched(chromium, primary) as page:
            log_in(page)
            go(page, "users")
            press(rows(page).filter(has_text="leaver"), "Remove")
            expect(page.get_by_role("dialog")).to_contain_text("this broker only")
            confirm(page, "Remove the user leaver?")
            expect(outcome(page)).to_contain_text("Removed leaver. This applies to this broker only.")
            follow(page, "Configuration")
            expect(rows(page).locator("td")).to_have_text(["leaver", "absent", "amq"])
        wait_for_log(primary, 0, "HIND1116", "removed the user leaver on this broker only")
        assert causes(primary) == ["users-differ"]

        rewrite(backup, "broker.xml", 'type="send" roles="amq"', 'type="send" roles="amq,shop"')
        differing = wait_until(lambda: peer(primary)["settings"], 30, "the backup's reload", 0.5)
        assert differing == [{"name": "security-settings[#]/send", "here": "amq", "there": "amq,shop"}]
        rewrite(backup, "broker.xml", ">PAGE<", ">PAGED<")
        wait_until(lambda: "reload-failed" in causes(primary), 30, "the backup's error", 0.5)
        pair.fail_over(kill=False)
        report = diff(backup)
        assert report["errors"] and report["peers"] == [] and "not connected" in report["notes"][0]
        pair.rejoin(primary)
        wait_until(lambda: peer(primary).get("users"), 30, "the report after a failback", 0.5)
