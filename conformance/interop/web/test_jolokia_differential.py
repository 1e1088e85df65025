# SPDX-License-Identifier: Apache-2.0
"""The same Jolokia requests to Artemis and to Hind give the same answers.

An exception that can break a migration has a row in docs/reference/differences.md.
"""

import json
import re
import subprocess
import tomllib
import uuid
from collections import defaultdict
from pathlib import Path

import proton
import pytest
from proton.utils import BlockingConnection

from support import qpid_proton
from support.broker import PASSWORD, USER
from support.jolokia import BASE, BROKER, DOMAIN, SEND, Managed, address, execute, queue, read, url, write

HERE = Path(__file__).parent
ROLES = f"""<management-context xmlns="http://activemq.apache.org/schema"><authorisation>
  <allowlist><entry domain="hawtio"/><entry domain="java.lang" key="type=Runtime"/></allowlist>
  <default-access><access method="get*" roles="amq,viewer"/><access method="is*" roles="amq,viewer"/></default-access>
  <role-access>
    <match domain="{DOMAIN}">
      <access method="*" roles="amq"/> <access method="list*" roles="amq,viewer"/> <access method="get*" roles="amq,viewer"/>
      <access method="is*" roles="amq,viewer"/> <access method="listConnectionIDs" roles="amq"/>
      <access method="getMessageCount" roles="amq,viewer,scaler"/>
    </match>
    <match domain="{DOMAIN}" key="queue=orders*"><access method="*" roles="amq,orders"/></match>
    <match domain="{DOMAIN}" key="queue=orders.secret"><access method="*" roles="amq"/></match>
    <match domain="{DOMAIN}" key="address=shop"><access method="*" roles="amq,scaler"/></match>
  </role-access>
</authorisation></management-context>"""
RESTRICTIONS = f"""<restrict>
  <cors><allow-origin>*://localhost*</allow-origin><strict-checking/></cors>
  <remote><host>127.0.0.0/8</host></remote>
  <deny><mbean><name>{DOMAIN}:queue="denied",*</name><attribute>Filter</attribute><operation>removeAll*</operation></mbean></deny>
  <filter><mbean>{DOMAIN}:queue="hidden",*</mbean></filter>
</restrict>"""
AWKWARD = 'a/b!c,d=e:"f"? é'
Q, A, SLASH = queue("q"), address("q"), queue("a/b")
ACCEPTOR = f'{BROKER},component=acceptors,name="stomp"'
DIVERT = f'{address("shop")},subcomponent=diverts,divert="d"'
QUEUES = f"{DOMAIN}:broker=*,component=addresses,address=*,subcomponent=queues,routing-type=*,queue="
MEMORY = "java.lang:type=Memory"

# Attributes whose values depend on the machine, the time or the implementation: only their JSON types are compared.
INCOMPARABLE = {
    BROKER: """Acceptors AcceptorsAsJSON AddressMemoryUsage CurrentTimeMillis DiskStoreUsage GlobalMaxSize NodeID Status Uptime UptimeMillis
        Version AuthenticationCacheSize AuthenticationSuccessCount AuthorizationCacheSize AuthorizationSuccessCount TotalSessionCount
        AddressCount AddressNames QueueCount QueueNames""",
    A: "AddressSize Id",
    Q: "DurablePersistentSize FirstMessageAge FirstMessageAsJSON FirstMessageTimestamp ID PersistentSize",
    ACCEPTOR: "Parameters",
    DIVERT: "",
}
# Members of results that are compared by type only, for the same reasons.
VARYING = {"id", "messageID", "timestamp", "persistentSize"}
UNSUPPORTED = {"createConnectorService", "destroyConnectorService", "freezeReplication"}
# Later versions of Artemis have these, by name and number of parameters.
LATER_SIGNATURES = {("addSecuritySettings", 2), ("retryMessages", 1)}
LATER_ATTRIBUTES = {"BlockedViaManagement"}
ADDED = {"explainClient",
         "explainQueue", "explainBroker", "explainRoute", "listQueueStates", "listAddressSettings", "listSecuritySettings",
         "listLockCoordinatorsAsJSON", "startLockCoordinator", "stopLockCoordinator", "listMqttSessions",
         "deleteMqttSession", "browseMessage", "browseMessageBody", "browseMessages", "countMessagesByOrigin", "listClusterNodes", "forgetNode",
         "listBrokerConnectionLinks", "startReplay", "listReplays", "cancelReplay", "listHistories", "getHistoryInfo", "browseHistory",
         "purgeHistory", "removeStoredOffset", "setStoredOffset", "compareMirror", "takeOverMirrors", "standByForMirrors",
         "setMqttSessionOwner", "getSiteStatus", "switchSite", "explainConfiguration", "removeSavedChange",
         "forgetAbsentBrokers"}


@pytest.fixture(scope="module")
def pair(artemis, hind):
    """Artemis and Hind with the same files, queues and messages."""
    files = {"management.xml": ROLES, "jolokia-access.xml": RESTRICTIONS}
    jvm = {"flags": ["--java-memory", "512M"], "java_args": "-XX:TieredStopAtLevel=1"}
    with Managed(artemis, files, **jvm) as theirs, Managed(hind, files) as ours:
        for broker in (theirs, ours):
            queues = [(name, name) for name in ["q", "a/b", AWKWARD, "work", "target", "denied", "hidden"]]
            for name, on in queues + [(name, "shop") for name in ["orders.eu", "orders.secret", "returns"]]:
                broker.value(execute(BROKER, "createQueue(String)", json.dumps({"name": name, "address": on, "routing-type": "ANYCAST"})))
            broker.value(execute(BROKER, "createDivert(String,String,String,String,boolean,String,String)", "d", "d", "shop", "x", False, None, None))
            broker.value(execute(A, SEND, {"colour": "red"}, 3, "hello", True, USER, PASSWORD))
            broker.value(execute(A, SEND, None, 4, "aGk=", False, USER, PASSWORD))
        yield theirs, ours


def comparable(value):
    """Without the order of names, the ids and times, and with JSON text parsed."""
    if isinstance(value, str) and value.startswith(("{\"", "[{")):
        return {"as text": comparable(json.loads(value))}
    if isinstance(value, str):
        # For a null in place of a primitive, the JDK adds a text about its own reflection.
        value = value.partition(' : java.lang.NullPointerException: Cannot invoke "java.lang.Number.')[0]
    if isinstance(value, dict):
        return {key: type(it) if key in VARYING else comparable(it) for key, it in value.items()}
    if isinstance(value, list):
        return sorted(value) if all(isinstance(it, str) for it in value) else [comparable(it) for it in value]
    return type(value), value


def same(pair, request, user=None, **options):
    theirs, ours = (broker.ask(request, user, **options) for broker in pair)
    assert comparable(ours) == comparable(theirs), request
    return ours


def title(request):
    return re.sub(rf'{DOMAIN}|java\.lang\.|component=\w+|routing-type="\w+"|\W', "", str(request))[-70:]


@pytest.mark.parametrize("mbean", INCOMPARABLE, ids=["broker", "address", "queue", "acceptor", "divert"])
def test_every_attribute_has_the_same_type_and_value(pair, mbean):
    loose = INCOMPARABLE[mbean].split()
    theirs, ours = ({key: type(it) if key in loose else comparable(it) for key, it in broker.value(read(mbean)).items()} for broker in pair)
    assert {key: it for key, it in ours.items() if key not in LATER_ATTRIBUTES} == theirs


@pytest.mark.parametrize("kind", ["Address", "Queue"])
def test_the_broker_names_and_counts_the_same_resources_except_internal_ones(pair, kind):
    theirs, ours = (broker.value(read(BROKER, [f"{kind}Names", f"{kind}Count"])) for broker in pair)
    assert set(ours[f"{kind}Names"]) == set(theirs[f"{kind}Names"]) - {"$sys.mqtt.sessions", "activemq.notifications"}
    assert ours[f"{kind}Count"] == len(ours[f"{kind}Names"])


@pytest.mark.parametrize("mbean", INCOMPARABLE, ids=["broker", "address", "queue", "acceptor", "divert"])
def test_list_has_the_same_members_and_signatures(pair, mbean):
    def members(broker, without):
        info = broker.value(url("list", *mbean.split(":", 1)))
        operations = defaultdict(list)
        for name, overloads in info.get("op", {}).items():
            for it in overloads if isinstance(overloads, list) else [overloads]:
                if name not in without and (name, len(it["args"])) not in LATER_SIGNATURES:
                    operations[name].append(([(a["name"], a["type"]) for a in it["args"]], it["ret"], sorted(it)))
        attributes = {name: (it["type"], it["rw"], sorted(it)) for name, it in info["attr"].items() if name not in LATER_ATTRIBUTES}
        return sorted(info), info["class"], attributes, {key: sorted(it) for key, it in operations.items()}

    assert members(pair[1], ADDED) == members(pair[0], UNSUPPORTED)


@pytest.mark.parametrize("mbean", [f"java.lang:type={it}" for it in ["Memory", "OperatingSystem", "Runtime", "Threading"]])
def test_the_attributes_of_the_process_have_the_types_of_a_jvm(pair, mbean):
    def shape(value):
        return {key: shape(it) for key, it in value.items()} if isinstance(value, dict) else type(value)

    ours = pair[1].value(read(mbean))
    assert shape(ours) == shape(pair[0].value(read(mbean, list(ours))))


READS = [
    # KEDA
    url("read", Q, "MessageCount"), url("read", SLASH, "MessageCount"), url("read", queue("missing"), "MessageCount"),
    # Telegraf
    [read(QUEUES + '"q"', ["MessageCount", "ConsumerCount"], config={}), read(f"{DOMAIN}:broker=*", "TotalMessageCount"), read("a:b=*", "X")],
    read(QUEUES + '"orders*"', ["MessageCount", "Nope"]), read(QUEUES + '"?"', "MessageCount"), read(f'{DOMAIN}:address="q",*', "Paused"),
    read(queue(AWKWARD), "Name"), read(Q, ["Name"]), read(Q, "Name,Durable"), url("read", Q, "Name,Durable") + "/",
    "/?p=" + url("read", SLASH, "Name"), read(queue("q", on="work"), "Name"), read(queue("q", routing="multicast"), "Name"),
    read(f"{DOMAIN}:broker=b", "Name"), read(f'{DOMAIN}:broker="other"'), read("a:b=c", "X"), read(Q, "Nope"), read(Q, "messageCount"),
    read(Q, ["Nope", "Name"]), read(Q, ["Nope", "Name"], config={"ignoreErrors": True}), read(f"{DOMAIN}:broker=*", "Nope"),
    read(f"{BROKER},component=addresses,address=q*", "Paused"),
    url("read", Q, "Name", "x"), url("read", Q, "Name,Durable", "Name"), url("read", A, "RoutingTypes", "0"), url("read", A, "RoutingTypes", "9"),
    read(QUEUES + '"orders*"', "Name", path="*/Name"), read(QUEUES + '"orders*"', "Name", path="x"), read(A, "Roles", path="*/0"),
    *(url("read", Q, "MessageCount,Durable") + "?" + it for it in
      ["includeRequest=false", "canonicalNaming=false", "serializeLong=string", "maxDepth=1", "maxDepth=7&maxCollectionSize=500&x=y"]),
    read(QUEUES + '"q"', "Name", config={"canonicalNaming": False}),
    url("search", f"{DOMAIN}:broker=*"), url("search", f'{DOMAIN}:address="shop",*'), url("search", f"{DOMAIN}:component=acceptors,*"),
    url("search", "*:type=Mem?ry"), url("search", "a:*"), url("search", QUEUES + '"hidden"'), {"type": "search", "mbean": QUEUES + '"a*"'},
    url("list", "nope"), url("list", "java.lang", "type=Nope"), url("list", "java.lang", "type=Memory", "nope"),
    url("list", DOMAIN, 'broker="b"', "class"), url("list", *ACCEPTOR.split(":"), "attr") + "?maxDepth=1&mimeType=application/json",
    "/read", "/search", url("exec", BROKER), url("write", BROKER), "/read/x", "/read/a:b", "/read/a:b=c,b=d", url("read", 'a:b="c'),
    {}, [], {"type": "read"}, [read("x"), read(BROKER, "Name")],
    write(BROKER, "Name", "x"), write(BROKER, "Nope", "x"), write(BROKER, "MessageCounterMaxDayCount", "x"),
]
CALLS = [
    execute(Q, "browse()"), execute(Q, "browse(int,int,String)", 1, "1", "colour='red'"), execute(Q, "browse()", path="0/text"),
    execute(Q, "listMessages", ""), execute(Q, "listMessagesAsJSON", None), execute(Q, "listScheduledMessages"),
    execute(Q, "listDeliveringMessages"), execute(Q, "peekFirstMessageAsJSON"), execute(Q, "countMessages(String, String)", "", "colour"),
    url("exec", Q, "countMessages()"), url("exec", Q, "countMessages(java.lang.String)", '""'),
    url("exec", Q, "countMessages(java.lang.String)", "[null]"), execute(Q, "listConsumersAsJSON"), execute(Q, "listGroupsAsJSON"),
    execute(BROKER, "getRoles", "q"), execute(BROKER, "getRolesAsJSON", "q"), execute(BROKER, "getAddressSettingsAsJSON", "q"),
    execute(BROKER, "listConnectionIDs"), execute(BROKER, "listPreparedTransactions"), execute(BROKER, "closeConnectionWithID", "x"),
    execute(Q, "nope"), execute(Q, "nope()"), execute(Q, "getMessageCount"), execute(Q, "countMessages()", 1), execute(Q, "removeMessage"),
    *(execute(Q, "removeMessage", it) for it in ["x", None, 1.5, True, [1], "999999"]), execute(Q, "browse(int,int)", 1, 2**40),
    execute(queue("missing"), "resume"), execute("a:b=*", "x"), execute(Q, "moveMessages(String,String)", "", "nope"),
    execute(BROKER, "destroyQueue(String)", "nope"), execute(BROKER, "deleteAddress(String)", "nope"), execute(BROKER, "deleteAddress(String)", "q"),
    execute(BROKER, "createAddress", "q", "ANYCAST"), execute(BROKER, "createQueue(String,String,String)", "q", "q", "ANYCAST"),
    execute(BROKER, "updateQueue(String)", {"name": "nope"}), execute(BROKER, "getAddressInfo", "nope"),
    read(queue("denied"), "Filter"), read(queue("denied"), ["Filter", "Name"], config={"ignoreErrors": True}),
    execute(queue("denied"), "removeAllMessages"), execute(queue("denied"), "resume"),
]


@pytest.mark.parametrize("request_", READS + CALLS, ids=title)
def test_a_request_gets_the_same_answer(pair, request_):
    same(pair, request_)


@pytest.mark.parametrize("request_", [
    execute(Q, "countMessages"), execute(Q, "countMessages(int)", 1), execute(Q, "countMessages(String)", "a b c"), execute(Q, "browse(String)", "a b c"),
    execute(Q, "changeMessagesPriority", "", 11), execute(BROKER, "createAddress", "z", "X"), execute(BROKER, "createQueue(String)", "{}"),
    execute(BROKER, "destroyDivert", "nope"), execute(BROKER, "updateAddress", "nope", "ANYCAST"), {"type": "exec", "mbean": Q},
    write(BROKER, "MessageCounterMaxDayCount", -1), read(BROKER, 5), [1],
], ids=title)
def test_a_failure_in_other_words_has_the_same_status_and_exception(pair, request_):
    theirs, ours = ({key: it for key, it in broker.ask(request_).items() if key in ("status", "error_type")} for broker in pair)
    assert ours == theirs


@pytest.mark.parametrize("request_", ["/nope", "/version?maxDepth=x", {"type": "x"}, 5, b""], ids=title)
def test_a_malformed_request_gets_the_same_http_status(pair, request_):
    assert [broker.send(request_).status for broker in pair] == [400, 400]


@pytest.mark.parametrize("request_", ["/version", "/version?mimeType=text/plain", "/read/a:b=c", "/nope"], ids=title)
def test_an_answer_has_the_same_content_type(pair, request_):
    theirs, ours = (broker.send(request_).headers.get_content_type() for broker in pair)
    assert ours == theirs


def test_version_and_the_top_of_list_have_the_same_shape(pair):
    for path in ("", "/", "/version"):
        theirs, ours = (broker.value(path) for broker in pair)
        assert (sorted(ours), ours["agent"], ours["protocol"]) == (sorted(theirs), theirs["agent"], theirs["protocol"])
    for path in ("/list?maxDepth=1", "/list/java.lang?maxDepth=1", f"/list/{DOMAIN}?maxDepth=1"):
        theirs, ours = (broker.value(path) for broker in pair)
        assert ours and ours.items() <= theirs.items()


def test_the_operator_manages_addresses_and_queues(pair):
    configuration = {"name": "op.2", "address": "op", "routing-type": "ANYCAST"}
    for operation, *arguments in [
        ("createAddress(String,String)", "op", "ANYCAST"), ("createQueue(String,String,String)", "op", "op.1", "ANYCAST"),
        ("createQueue(String,boolean)", json.dumps(configuration), True), ("updateQueue(String)", json.dumps(configuration | {"max-consumers": 3})),
        ("listBindingsForAddress(String)", "op"), ("destroyQueue(String)", "op.1"), ("destroyQueue(String)", "op.2"), ("deleteAddress(String)", "op"),
    ]:
        theirs, ours = (broker.ask(execute(BROKER, operation, *arguments, type="EXEC")) for broker in pair)
        assert (ours["status"], ours["request"], type(ours["value"])) == (200, theirs["request"], type(theirs["value"]))
        same(pair, read(f'{DOMAIN}:address="op",*', ["MaxConsumers", "QueueCount"]))
    theirs, ours = (json.loads(broker.value(url("read", BROKER, "Status")))["server"] for broker in pair)
    assert {key: type(theirs[key]) for key in ours} == {key: type(it) for key, it in ours.items()}
    assert ours["state"] == theirs["state"]


def test_operations_on_messages_have_the_same_results_and_effects(pair):
    work = queue("work")
    for broker in pair:
        for number in range(5):
            broker.value(execute(address("work"), SEND, json.dumps({"n": str(number)}), "3", "text", "true", USER, PASSWORD))
    for request in [
        execute(work, "pause(boolean)", "true"), execute(work, "resume"), execute(work, "moveMessages(String,String)", "n='0'", "target"),
        execute(work, "changeMessagesPriority", "n='4'", "9"), execute(work, "removeMessages(String)", "n='1'"),
        execute(work, "sendMessagesToDeadLetterAddress", "n='2'"), execute(queue("DLQ"), "retryMessages"), execute(work, "expireMessages", "n='3'"),
        execute(queue("ExpiryQueue"), "removeAllMessages"), execute(address("target"), "purge"), execute(work, "removeAllMessages"),
        write(BROKER, "MessageCounterMaxDayCount", 5), url("write", BROKER, "MessageCounterMaxDayCount", "10"),
    ]:
        assert same(pair, request)["status"] == 200
        same(pair, [read(it, ["MessageCount", "Paused"]) for it in (work, queue("target"), queue("DLQ"))])


@pytest.mark.parametrize("user", ["viewer", "orders", "scaler", "nobody"])
def test_each_role_is_allowed_and_denied_the_same(pair, user):
    queues = [queue("target"), *(queue(name, "shop") for name in ["orders.eu", "orders.secret", "returns"])]
    requests = [request for it in [*queues, address("shop")] for request in
                (read(it, "MessageCount"), read(it, "Address"), read(it, "Paused"), execute(it, "resume"))]
    requests += [
        read(DIVERT, "Address"), read(ACCEPTOR, "Started"), read(BROKER, "Name"), execute(BROKER, "listDivertNames"),
        execute(BROKER, "listConnectionIDs"), write(BROKER, "MessageCounterMaxDayCount", 10), read(MEMORY, "ObjectPendingFinalizationCount"),
        read("java.lang:type=Runtime", "Pid", path="x"), read(Q, ["MessageCount", "Name"], config={"ignoreErrors": True}),
        read(QUEUES + '"q"', "MessageCount"), {"type": "search", "mbean": f'{DOMAIN}:address="shop",*'},
    ]
    assert {same(pair, request, user)["status"] for request in requests} == {200, 403}


@pytest.mark.parametrize("headers", [
    {}, {"Origin": None}, {"Origin": "null"}, {"Origin": "http://other.invalid"}, {"Origin": "https://localhost"},
    {"Origin": None, "Referer": "http://localhost/page"},
], ids=str)
def test_origins_are_checked_alike(pair, headers):
    same(pair, url("read", BROKER, "Name"), headers=headers)
    theirs, ours = (broker.http(BASE, headers=headers).headers["Access-Control-Allow-Origin"] for broker in pair)
    assert ours == theirs


@pytest.mark.parametrize("method", ["GET", "HEAD"])
def test_a_probe_gets_the_same_status(pair, method):
    for path in ["/console", "/console/", "/console/index.html", "/console/login", "/console/auth/login", "/console/artemis", BASE, "/nothing"]:
        theirs, ours = (broker.http(path, method=method, login=None).status for broker in pair)
        assert ours == theirs, path
    assert [broker.http(f"{BASE}/version", method=method).status for broker in pair] == [200, 200]


@pytest.mark.parametrize("setting", [{}, {"autoDeleteQueues": True, "autoDeleteCreatedQueues": True}], ids=["neither", "both"])
def test_auto_delete_follows_the_settings_of_the_address(pair, setting):
    name = f"auto{len(setting)}"
    for broker in pair:
        broker.value(execute(BROKER, "addAddressSettings(String,String)", f"{name}.#", json.dumps(setting | {"autoDeleteQueuesDelay": 600_000})))
        created = broker.value(execute(BROKER, "createQueue(String)", json.dumps({"name": f"{name}.created", "routing-type": "ANYCAST"})))
        assert json.loads(created)["auto-delete"] == bool(setting)
        send_by_amqp(broker, f"{name}.used", [proton.Message(body="x")])
    for kind in ("created", "used"):
        assert same(pair, read(f'{DOMAIN}:queue="{name}.{kind}",*', "AutoDelete", path="*/AutoDelete"))["status"] == 200


def send_by_amqp(broker, name, messages):
    connection = BlockingConnection(f"amqp://{broker.host}:{broker.port('amqp')}", user=USER, password=PASSWORD)
    sender = connection.create_sender(name, options=qpid_proton.Capability("queue"))
    for message in messages:
        sender.send(message)
    connection.close()


def test_browse_has_the_same_text_for_amqp_bodies(pair):
    numbers = [-1, 2.0, 1e10, 1.5e-5, proton.float32(1.1), float("-inf"), proton.ulong(2**63)]
    others = [None, True, b"a\0\xff\\", uuid.UUID(int=5), proton.timestamp(1_700_000_000_000), proton.symbol("s"), proton.char("c")]
    values = [{"customer": "Zoë", "total": 17}, {5: {"a": []}}, numbers, others, ["x" * 300, 1], {}, 7, 1e10, None, "text", b"\0" * 100, "x" * 300_000]
    sections = [[1, "a"], b"a\0", b"x" * 300, b"x" * 300_000]
    for broker in pair:
        send_by_amqp(broker, "typed", [proton.Message(body=it) for it in values] + [proton.Message(body=it, inferred=True) for it in sections])
    theirs, ours = ([it["text"] for it in broker.value(execute(queue("typed"), "browse()"))] for broker in pair)
    assert ours == theirs and len(ours) == len(values + sections)


def login(broker):
    return [f"http://{broker.host}:{broker.web_port}{BASE}", USER, PASSWORD]


@pytest.mark.needs("node")
def test_the_javascript_client_gets_the_same_results(pair):
    def run(broker):
        return json.loads(subprocess.check_output(["node", HERE / "jolokia_client.js", *login(broker), BROKER, Q], timeout=120))

    theirs, ours = map(run, pair)
    assert ours == theirs
    assert [(it["name"], it["count"], it["bulk"]) for it in ours] == [("q", 1, [200, 404])] * 2


@pytest.mark.needs("go")
def test_telegraf_gathers_the_same_fields_with_its_examples(pair, tmp_path):
    def go(*words):
        return subprocess.check_output(["go", *words], cwd=HERE / "telegraf", text=True, timeout=590).strip()

    def gather(broker):
        tables = json.dumps([{key.replace("_", ""): value for key, value in it.items()} for it in inputs])
        lines = subprocess.check_output([tmp_path / "gather", *login(broker)], input=tables, text=True, timeout=120).splitlines()
        # Go writes a float without a fraction, such as a load of 4.00, like an integer.
        metrics = [json.loads(line, parse_int=float) for line in lines]
        return {(it["name"], it["tags"].get("queue")): {key: type(value) for key, value in it["fields"].items()} for it in metrics}

    go("build", "-mod=readonly", "-o", tmp_path / "gather", ".")
    examples = Path(go("list", "-m", "-f", "{{.Dir}}", "github.com/influxdata/telegraf")) / "plugins/inputs/jolokia2_agent/examples"
    files = [tomllib.loads((examples / name).read_text(encoding="utf-8")) for name in ("java.conf", "activemq.conf")]
    inputs = [metric for file in files for metric in file["inputs"]["jolokia2_agent"][0]["metric"]]
    # Telegraf has no example for Artemis. Its own test reads all attributes of queues, as this does.
    inputs.append({"name": "artemis", "mbean": QUEUES + '"orders*"', "tag_keys": ["queue"]})
    theirs, ours = map(gather, pair)
    assert ours == {key: it for key, it in theirs.items() if not re.search("garbage|class_loading|memory_pool", key[0])}
    assert {"java_threading", "java_memory", "OperatingSystem", "artemis"} <= {name for name, _ in ours}
