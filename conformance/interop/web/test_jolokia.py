# SPDX-License-Identifier: Apache-2.0
"""Jolokia beyond the comparison with Artemis: limits, the files of the access rules, permissions and names."""

import json
import re
import subprocess
import time

import pytest

from support.broker import PASSWORD, USER, WEB_STARTED, wait_until
from support.jolokia import BASE, BROKER, DOMAIN, SEND, Managed, address, execute, queue, read, url, write

READERS = f"""<management-context><authorisation><role-access>
  <match domain="{DOMAIN}"><access method="*" roles="amq"/>
    {"".join(f'<access method="{it}*" roles="amq,viewer"/>' for it in ["list", "get", "is", "browse", "count"])}</match>
  <match domain="{DOMAIN}" key="queue=ExpiryQueue"><access method="*" roles="amq"/></match>
</role-access><default-access><access method="get*" roles="amq"/></default-access></authorisation></management-context>"""
NO_ROLES = "<management-context/>"
RBAC = "-Djavax.management.builder.initial=org.apache.activemq.artemis.core.server.management.ArtemisRbacMBeanServerBuilder"
DLQ = queue("DLQ")
QUEUES = f"{DOMAIN}:subcomponent=queues,*"


@pytest.fixture(scope="module")
def web(share_broker):
    audit = "logger.resource.name = org.apache.activemq.audit.resource\nlogger.resource.level = INFO\n"
    log = "rootLogger = INFO, console\nappender.console.type = Console\nappender.console.name = console\n" + audit
    return share_broker(Managed, files={"management.xml": READERS, "log4j2.properties": log})


def statuses(broker, requests, user=None):
    return [broker.ask(request, user)["status"] for request in requests]


def test_a_reader_is_denied_every_operation_that_is_not_a_read(web):
    defaults = {"java.lang.String": "DLQ", "java.util.Map": {}, "boolean": True}
    requests = [write(BROKER, "MessageCounterMaxDayCount", 3)]
    for mbean in (BROKER, address("DLQ"), DLQ, f'{BROKER},component=acceptors,name="stomp"'):
        for name, overloads in web.value(url("list", *mbean.split(":", 1), "op")).items():
            for overload in overloads if isinstance(overloads, list) else [overloads]:
                types = [it["type"] for it in overload["args"]]
                if not name.startswith(("list", "get", "browse", "count", "explain")):
                    requests.append(execute(mbean, f"{name}({','.join(types)})", *(defaults.get(it, 1) for it in types)))
    assert len(requests) > 100
    assert [it for it in web.ask(requests, "viewer") if it["status"] != 403] == []
    wait_until(lambda: re.search(rf"AMQ601718: User viewer.* {re.escape(DLQ)} on management object pause", web.log_text()))
    assert statuses(web, [execute(DLQ, "browse()"), execute(BROKER, "explainQueue(String)", "DLQ")], "viewer") == [200, 200]
    assert web.ask(execute(BROKER, "explainQueue(String)", "DLQ"), "nobody")["status"] == 403


def test_every_listed_operation_reaches_the_engine(start_broker):
    broker = start_broker(Managed)
    # These end the broker, or its web server.
    skipped = ("forceFailover", "stopEmbedded", "restartEmbedded")
    defaults = {"java.lang.String": "x", "java.util.Map": {}, "boolean": False}
    for mbean in (DLQ, address("DLQ"), f'{BROKER},component=acceptors,name="mqtt"', BROKER):
        for name, overloads in broker.value(url("list", *mbean.split(":", 1), "op")).items():
            for overload in overloads if isinstance(overloads, list) else [overloads]:
                types = [it["type"] for it in overload["args"]]
                if not name.startswith(skipped):
                    answer = broker.ask(execute(mbean, f"{name}({','.join(types)})", *(defaults.get(it, 1) for it in types)))
                    assert "AMQ229069" not in answer.get("error", ""), answer


def test_a_pattern_leaves_out_the_queues_that_a_key_denies(web):
    names = {user: {it["Name"] for it in web.value(read(QUEUES, "Name"), user).values()} for user in (None, "viewer")}
    assert names[None] - names["viewer"] == {"ExpiryQueue"}
    assert web.ask(read(QUEUES, "Name"), "nobody")["status"] == 403


def test_a_pattern_covers_more_queues_than_a_turn_and_a_huge_answer_is_refused(web):
    names = [f"many.{number}" for number in range(2000)]
    creations = [execute(BROKER, "createQueue(String)", json.dumps({"name": name, "durable": False})) for name in names]
    assert {it["status"] for it in web.ask(creations)} == {200}
    assert {it["Name"] for it in web.value(read(f'{DOMAIN}:queue="many.*",*', "Name")).values()} == set(names)
    listed = web.value("/list?listCache=true")
    assert all("attr" in listed["cache"][it["cache"]] for it in listed["domains"][DOMAIN].values())
    answers = web.send([{"type": "list"}] * 12 + [execute(DLQ, "pause()")]).body
    assert b'"status":200' in answers and answers.endswith(b'"status":413}]')
    assert web.value(read(DLQ, "Paused")) is False


@pytest.mark.parametrize(("request_", "status"), [
    ([{"type": "version"}] * 10_001, 413),
    (b"[" * 100_000, 400),
    (execute(DLQ, "resume", json.loads("[" * 20 + "]" * 20)), 400),
    (read("a:b=" + "c" * 5000), 400),
    (read(BROKER, [f"A{number}" for number in range(300)]), 400),
    (b"\xff{", 400),
], ids=["bulk", "unclosed", "nesting", "name", "attributes", "encoding"])
def test_a_request_beyond_a_limit_is_refused(web, request_, status):
    assert web.send(request_).status == status


def test_any_name_stays_text_and_no_request_is_forwarded(web):
    name = '<b> "\\?,=:/!%é'
    web.value(execute(BROKER, "createQueue(String)", json.dumps({"name": name, "routing-type": "ANYCAST"})))
    reply = web.send(url("read", queue(name), "Name") + "?callback=f&mimeType=text/html")
    assert (reply.json()["value"], reply.headers.get_content_type()) == (name, "text/plain")
    assert web.ask(read(BROKER, "Name", target={"url": "service:jmx:none"}))["status"] == 403


def test_the_java_beans_describe_this_process(web):
    runtime = web.value(read("java.lang:type=Runtime"))
    assert runtime["Pid"] == web.process.pid
    assert abs(runtime["StartTime"] + runtime["Uptime"] - time.time() * 1000) < 10_000
    heap = web.value(read("java.lang:type=Memory", "HeapMemoryUsage"))
    assert 0.5 < heap["used"] / 1024 / web.memory_kib("RssAnon") < 2
    assert heap["max"] > heap["used"]


def test_only_a_listed_origin_passes_the_preflight(web):
    for origin, allowed in [("http://localhost:3000", True), ("http://other.invalid", False)]:
        headers = {"Origin": origin, "Sec-Fetch-Site": "cross-site", "Access-Control-Request-Headers": "authorization"}
        reply = web.http(BASE, method="OPTIONS", headers=headers, login=None)
        assert reply.headers["Access-Control-Allow-Headers"] == ("authorization" if allowed else None)
        assert web.http(BASE, headers=headers).status == (200 if allowed else 403)


def test_commands_methods_and_exceptions_restrict_even_the_administrator(start_broker):
    restrictions = f"""<?xml version="1.0" encoding="UTF-16"?><restrict><http><method>post</method></http>
      <commands><command>read</command></commands>
      <allow><mbean><name>{DOMAIN}:*</name><operation>pause()</operation><operation>count*</operation></mbean></allow>
      <deny><mbean><name>java.lang:*</name><attribute>Heap*</attribute></mbean></deny></restrict>""".encode("utf-16")
    broker = start_broker(Managed, files={"jolokia-access.xml": restrictions})
    assert statuses(broker, [read(DLQ, "Name"), execute(DLQ, "pause()"), execute(DLQ, "countMessages()")]) == [200] * 3
    denied = [url("read", DLQ, "Name"), {"type": "list"}, {"type": "version"}, execute(DLQ, "pause(boolean)", True),
              write(BROKER, "MessageCounterMaxDayCount", 3), read("java.lang:type=Memory", "HeapMemoryUsage")]
    assert statuses(broker, denied) == [403] * len(denied)


def test_a_denied_operation_is_denied_with_its_signature_and_under_hinds_own_name(start_broker):
    restrictions = f"<restrict><deny><mbean><name>{DOMAIN}:*</name><operation>browse</operation></mbean></deny></restrict>"
    broker = start_broker(Managed, files={"jolokia-access.xml": restrictions})
    assert statuses(broker, [execute(DLQ, "browse()"), execute(DLQ, "browseMessage", 1), execute(DLQ, "resume")]) == [403, 403, 200]


def test_a_host_that_is_not_listed_is_refused(start_broker):
    broker = start_broker(Managed, files={"jolokia-access.xml": "<restrict><remote><host>127.0.0.2</host></remote></restrict>"})
    assert broker.ask("/version")["error"] == "java.lang.Exception : No access from client 127.0.0.1 allowed"


@pytest.mark.parametrize(("name", "content"), [
    ("management.xml", None),
    ("management.xml", "<management-context><authorization/></management-context>"),
    ("jolokia-access.xml", "<restrict>"),
    ("jolokia-access.xml", "<restrict><deny><mbean><name>no name</name></mbean></deny></restrict>"),
])
def test_a_file_that_cannot_be_read_closes_management_only(start_broker, name, content):
    broker = start_broker(Managed, files={name: content})
    assert statuses(broker, ["/version", read(BROKER, "Name")]) == [403, 403]
    wait_until(lambda: any("ERROR" in line and "HIND2204" in line and name in line for line in broker.log_text().splitlines()))
    assert broker.accepts()


def test_without_rules_every_user_may_manage_under_the_configured_names(start_broker):
    names = "<jmx-domain>my.domain</jmx-domain><jmx-use-broker-name>false</jmx-use-broker-name></core>"
    broker = start_broker(Managed, files={"management.xml": NO_ROLES, "jolokia-access.xml": None},
                          configure=lambda xml: xml.replace("</core>", names))
    assert broker.ask("/search/*:broker=*", "nobody", headers={"Origin": None})["value"] == ["my.domain:broker=artemis"]
    assert broker.value(execute(queue("DLQ", broker="my.domain:broker=artemis"), "pause()"), "nobody") is None


def test_the_rbac_builder_selects_the_view_and_edit_permissions(start_broker):
    permissions = """<security-setting match="mops.#"><permission type="view" roles="amq,viewer"/><permission type="edit" roles="amq"/>
      </security-setting><security-setting match="mops.queue.DLQ.getMessageCount"><permission type="view" roles="amq,viewer,scaler"/>
      </security-setting></security-settings>"""
    broker = start_broker(Managed, files={"management.xml": NO_ROLES}, java_args=RBAC,
                          configure=lambda xml: xml.replace("</security-settings>", permissions))
    requests = [read(DLQ, "MessageCount"), read(DLQ, "Address"), read("java.lang:type=Runtime", "Pid"),
                execute(DLQ, SEND, None, 3, "text", True, USER, PASSWORD)]
    assert statuses(broker, requests) == [200, 200, 200, 200]
    assert statuses(broker, requests, "viewer") == [200, 200, 200, 403]
    assert statuses(broker, requests, "scaler") == [200, 403, 403, 403]
    assert statuses(broker, requests, "nobody") == [403, 403, 403, 403]
    assert broker.value(url("search", QUEUES), "nobody") == []


class Backup(Managed):
    ready = WEB_STARTED


def test_a_backup_has_only_the_brokers_mbean(start_broker, tmp_path):
    store = ["--shared-store", "--data", str(tmp_path)]
    start_broker(Managed, flags=store)
    backup = start_broker(Backup, flags=[*store, "--backup"])
    wait_until(lambda: backup.ask(read(BROKER, "Backup")).get("value"))
    assert backup.value(read(BROKER))["Active"] is False
    assert backup.value(url("search", f"{DOMAIN}:*")) == [BROKER]
    assert statuses(backup, [read(DLQ, "MessageCount"), execute(BROKER, "createAddress", "a", "ANYCAST")]) == [404, 500]


def test_a_result_that_a_limit_has_cut_says_so_here_and_on_the_command_line(start_broker):
    broker = start_broker(Managed)
    for reason in range(9):
        assert "truncated" not in broker.ask(execute(DLQ, "countMessagesByOrigin()"))
        broker.value(execute(DLQ, SEND, {"_AMQ_ORIG_ADDRESS": "a", "_HIND_DEAD_REASON": f"reason {reason}"}, 3, "x", True, USER, PASSWORD))
    assert broker.ask(execute(DLQ, "countMessagesByOrigin()"))["truncated"] is True
    login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
    command = [broker.instance / "bin" / "artemis", "manage", "queue.DLQ", "countMessagesByOrigin", *login]
    assert "is incomplete" in subprocess.run(command, capture_output=True, text=True, timeout=60, check=True).stderr
