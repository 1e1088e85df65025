# SPDX-License-Identifier: Apache-2.0
"""`/metrics`: its values, and the dashboard and alert rules against a real Prometheus."""

import gzip
import json
import re
import subprocess
import urllib.parse
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import pytest

from support.broker import address_setting, changes, core_settings, wait_until
from support.paths import REPOSITORY
from support.servers import Server, free_port
from support.stomp_py import Client, over_stomp
from support.witnessed_pair import WitnessedPair

RULES, DASHBOARD = REPOSITORY / "monitoring/alerts.yml", REPOSITORY / "monitoring/grafana-dashboard.json"
SECONDS = 60
AWKWARD = 'a"} 1,b="\\n <é€>\\'
PLUGIN = '<plugin class-name="com.redhat.amq.broker.core.server.metrics.plugins.ArtemisPrometheusMetricsPlugin"/>'
# The gauges of Artemis 2.44, from BrokerMetricNames, AddressMetricNames and QueueMetricNames.
OF_ARTEMIS = {
    ("broker",): """connection_count total_connection_count session_count total_session_count address_memory_usage
        address_memory_usage_percentage disk_store_usage replica_sync active""",
    ("broker", "result"): "authentication_count authorization_count",
    ("address", "broker"): "routed_message_count unrouted_message_count address_size number_of_pages limit_percent",
    ("address", "broker", "queue"): """message_count durable_message_count persistent_size durable_persistent_size delivering_message_count
        delivering_durable_message_count delivering_persistent_size delivering_durable_persistent_size scheduled_message_count
        scheduled_durable_message_count scheduled_persistent_size scheduled_durable_persistent_size messages_acknowledged messages_added
        messages_killed messages_expired consumer_count""",
}

needs_prometheus = pytest.mark.needs("prometheus")


@pytest.fixture(scope="module")
def broker(share_broker):
    settings = changes(
        core_settings(metrics=PLUGIN, message_expiry_scan_period=50),
        address_setting("hidden", enable_metrics="false"),
        address_setting("full", max_size_bytes=1, address_full_policy="DROP"),
        address_setting("lossy", max_delivery_attempts=1, dead_letter_address="nowhere", expiry_address="nowhere"),
        address_setting("ring", default_ring_size=1))
    return share_broker(configure=settings)


@pytest.fixture
def client(broker):
    with Client(broker.port("stomp")) as client:
        yield client


def scrape(broker):
    reply = broker.http("/metrics", login=None)
    assert reply.status == 200
    return reply.text


def value(text, name, **labels):
    """The one sample with these labels, or None."""
    samples = re.findall(rf"^artemis_{name}\{{(.*)\}} (\S+)$", text, re.MULTILINE)
    found = [float(number) for given, number in samples if all(f'{key}="{wanted}"' in given for key, wanted in labels.items())]
    assert len(found) <= 1, found
    return found[0] if found else None


def create_queues(broker, names):
    with Client(broker.port("stomp")) as client:
        client.subscribe("answers", ack="auto")
        for name in names:
            assert over_stomp(client, "broker", _AMQ_OperationName="createQueue", parameters=[name, name, False, "ANYCAST"])[0]


def test_every_gauge_of_artemis_has_its_name_and_labels(broker):
    text = scrape(broker)
    for labels, names in OF_ARTEMIS.items():
        for name in names.split():
            assert f"# TYPE artemis_{name} gauge\n" in text
            sample = re.search(rf"^artemis_{name}\{{(.*)\}}", text, re.MULTILINE)[1]
            assert tuple(re.findall(r'(\w+)="', sample)) == labels, name
    assert not re.search("WARN.*metrics", broker.log_text())


def test_a_queue_reports_its_messages_and_the_age_of_the_oldest_that_is_due(broker, client):
    client.send("orders", "later", AMQ_SCHEDULED_DELAY=3_600_000)
    assert value(scrape(broker), "oldest_message_age_seconds", queue="orders") is None
    client.send("orders", "old", persistent="true")
    client.send("orders", "new")
    wait_until(lambda: value(scrape(broker), "oldest_message_age_seconds", queue="orders") > 0.1, SECONDS, "an age")
    client.subscribe("orders")
    client.settle(client.message())
    client.message()
    text = scrape(broker)
    expected = {"message_count": 2, "messages_added": 3, "messages_acknowledged": 1, "scheduled_message_count": 1, "delivering_message_count": 1,
                "consumer_count": 1, "routed_message_count": 3}
    assert {name: value(text, name, address="orders") for name in expected} == expected
    assert value(text, "journal_sync_duration_seconds_count") > 0
    assert value(text, "turn_duration_seconds_count") > 0


def test_an_address_with_metrics_disabled_is_left_out(broker, client):
    client.send("hidden", "one")
    client.send("shown", "one")
    text = scrape(broker)
    assert '"hidden"' not in text
    assert value(text, "message_count", queue="shown") == 1


def test_dropped_messages_are_counted_by_reason(broker, client):
    for destination in ["full", "ring"] * 3:
        client.send(destination, "one")
    client.send("lossy", "expires", expires=1)
    client.send("lossy", "rejected")
    client.subscribe("lossy")
    client.message()
    client.drop()
    expected = {("full", "full"): 2, ("lossy", "expired"): 1, ("lossy", "undeliverable"): 1}
    wait_until(lambda: value(scrape(broker), "dropped_messages_total", reason="undeliverable"), SECONDS, "the last attempt")
    text = scrape(broker)
    for (address, reason), count in expected.items():
        assert value(text, "address_dropped_messages_total", address=address, reason=reason) == count
        assert value(text, "dropped_messages_total", reason=reason) == count
    assert value(text, "replaced_messages_total", queue="ring") == 2
    assert value(text, "dead_lettered_messages_total", queue="lossy", reason="attempts") == 1


def test_duplicates_are_counted(broker, client):
    for _ in range(3):
        client.send("once", "one", _AMQ_DUPL_ID="same")
    assert value(scrape(broker), "duplicate_messages_total", address="once") == 2


def test_long_responses_are_complete_side_by_side_and_compressed(broker):
    create_queues(broker, (f"many.{number}" for number in range(300)))

    def fetch(encoding):
        reply = broker.http("/metrics", login=None, headers={"Accept": "application/openmetrics-text", "Accept-Encoding": encoding})
        assert (reply.headers["Transfer-Encoding"], reply.headers.get("Content-Encoding", "identity")) == ("chunked", encoding)
        return gzip.decompress(reply.body) if encoding == "gzip" else reply.body

    with ThreadPoolExecutor(6) as pool:
        for body in pool.map(fetch, ["gzip", "identity"] * 3):
            assert body.count(b'queue="many.') == 300 * 17
            assert body.endswith(b"\n# EOF\n")


@needs_prometheus
def test_promtool_objects_only_to_artemiss_own_names(broker):
    create_queues(broker, [AWKWARD])
    checked = subprocess.run(["promtool", "check", "metrics"], input=scrape(broker).encode(), capture_output=True, check=False)
    inherited = [name for names in OF_ARTEMIS.values() for name in names.split() if name.endswith("_count")]
    remark = 'non-histogram and non-summary metrics should not have "_count" suffix'
    expected = {f"{name} {remark}" for name in ["system_cpu_count", *(f"artemis_{name}" for name in inherited)]}
    assert set(checked.stderr.decode().splitlines()) == expected
    subprocess.run(["promtool", "check", "rules", RULES], check=True)


def scraped(job, instance, broker, minutes, then):
    """The series of a broker that answers for some minutes. `then` are the further values of `up`."""
    target = f'job="{job}",instance="{instance}"'
    return {f"up{{{target}}}": f"1x{minutes} {then}", f'artemis_build_info{{{target},broker="{broker}"}}': f"1x{minutes} stale"}


# The series, with one value a minute, and the alerts that fire at some minutes.
HEALTHY = scraped("brokers", "z", "other", 200, "1")
OUTAGES = {
    "the only pod stays pending": (scraped("hind", "a", "hind-0", 10, "stale"), {9: [], 20: ["HindBrokerMissing", "HindNoBroker"]}),
    "one pod of several stays pending": (HEALTHY | scraped("brokers", "a", "hind-0", 10, "stale"), {190: ["HindBrokerMissing"]}),
    "the new pod never starts": (
        HEALTHY | scraped("hind", "a", "hind-0", 10, "stale") | {'up{job="hind",instance="b"}': "_x11 0x200"},
        {20: ["HindBrokerMissing", "HindDown"]},
    ),
    "the new pod starts": (
        HEALTHY | scraped("hind", "a", "hind-0", 10, "stale")
        | {'artemis_build_info{job="hind",instance="b",broker="hind-0"}': "_x13 1x200"},
        {13: [], 20: [], 190: []},
    ),
    "a host stays down for hours": (
        HEALTHY | scraped("brokers", "a", "one", 10, "0x200"),
        {13: ["HindDown"], 190: ["HindDown"]},
    ),
    "a host comes back": (
        HEALTHY | {'up{job="brokers",instance="a"}': "1x10 0x100 1x100",
                   'artemis_build_info{job="brokers",instance="a",broker="one"}': "1x10 stale _x100 1x100"},
        {100: ["HindDown"], 115: []},
    ),
    "a broker never answers": (HEALTHY | {'up{job="prod/hind-eu",instance="a"}': "0x200"}, {5: ["HindDown"]}),
    "a certificate ends after an hour": (
        HEALTHY | {'artemis_certificate_expiry_timestamp_seconds{listener="a"}': "9999999x20 3600x100"},
        {15: [], 30: ["HindCertificateExpiring"], 65: ["HindCertificateExpired"]},
    ),
    "no broker is a target": ({}, {5: ["HindNoBroker"]}),
    "another program is down": (HEALTHY | {'up{job="brokers",instance="a"}': "0x200", 'up{job="behind",instance="b"}': "0x200"}, {20: []}),
}


@needs_prometheus
@pytest.mark.parametrize("outage", OUTAGES)
def test_a_dead_broker_alerts_until_it_is_back(outage, tmp_path):
    series, alerts = OUTAGES[outage]
    expectations = [{"expr": 'group by (alertname) (ALERTS{alertstate="firing"})', "eval_time": f"{minute}m",
                     "exp_samples": [{"labels": f'{{alertname="{name}"}}', "value": 1} for name in names]}
                    for minute, names in alerts.items()]
    test = {"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": expectations}
    (tmp_path / "test.yml").write_text(json.dumps({"rule_files": [str(RULES)], "evaluation_interval": "1m", "tests": [test]}))
    subprocess.run(["promtool", "test", "rules", tmp_path / "test.yml"], check=True)


class Prometheus:
    def __init__(self, home, stack, brokers):
        targets = [f"127.0.0.1:{broker.web_port}" for broker in brokers]
        settings = {"global": {"scrape_interval": "1s", "evaluation_interval": "1s"}, "rule_files": [str(RULES)],
                    "scrape_configs": [{"job_name": "hind", "static_configs": [{"targets": targets}]}]}
        (home / "prometheus.yml").write_text(json.dumps(settings))
        self.address = f"127.0.0.1:{free_port()}"
        stack.enter_context(Server(home / "prometheus.log", [
            "prometheus", "--config.file", home / "prometheus.yml", "--storage.tsdb.path", home / "series", "--web.listen-address", self.address]))

    def get(self, path, **parameters):
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{self.address}/api/v1/{path}?{urllib.parse.urlencode(parameters)}", timeout=SECONDS) as reply:
            return json.load(reply)["data"]

    def is_up(self):
        with suppress(OSError):
            return self.query("up")

    def query(self, expression):
        """The labels of the series that have a number."""
        return [series["metric"] for series in self.get("query", query=expression)["result"] if series["value"][1] != "NaN"]

    def alerts(self):
        return {alert["labels"]["alertname"] for alert in self.get("alerts")["alerts"]}


@needs_prometheus
def test_prometheus_has_data_for_the_whole_dashboard_and_raises_the_alerts(hind, tmp_path):
    panels = json.loads(DASHBOARD.read_text())["panels"]
    queries = [re.sub(r"\$(instance|queue)", ".*", target["expr"]).replace("$__rate_interval", "1m")
               for panel in panels for target in panel.get("targets", [])]
    with ExitStack() as stack:
        pair = WitnessedPair(hind, tmp_path, stack)
        prometheus = Prometheus(tmp_path, stack, [pair.primary, pair.backup])
        create_queues(pair.primary, [AWKWARD])
        client = stack.enter_context(Client(pair.primary.port("stomp")))
        client.subscribe("orders", selector="never = 'true'")
        wait_until(prometheus.is_up, SECONDS, "the first scrape", pause=0.1)

        def has_data(query):
            client.send("orders", "one", persistent="true")
            return prometheus.query(query)

        for query in queries:
            wait_until(lambda query=query: has_data(query), SECONDS, f"data for {query}", pause=0.1)
        assert AWKWARD in [series["queue"] for series in prometheus.query("artemis_message_count")]
        names = set(prometheus.get("label/__name__/values"))
        absent = {"artemis_mirror_differences", "artemis_stream_consumer_retention_percent", "artemis_certificate_expiry_timestamp_seconds",
                  "artemis_address_dropped_messages_total", "artemis_bridge_up", "artemis_bridge_waiting_messages",
                  "artemis_broker_connection_up", "artemis_broker_connection_wanted", "artemis_mirror_lag_seconds"}
        assert set(re.findall(r"\b(?:artemis|process)_\w+", RULES.read_text())) - absent <= names
        documented = set(re.findall(r"`(\w+)", (REPOSITORY / "docs/reference/metrics.md").read_text()))
        families = re.findall(r"^# TYPE (\w+)", scrape(pair.primary), re.MULTILINE)
        assert [name for name in families if name not in documented] == []

        # Messages that no selector matches are a finding.
        client.subscribe("orders", "all", ack="auto")
        # The disk's trend and speed are the machine's.
        wait_until(lambda: prometheus.alerts() <= {"HindDiskFillingUp", "HindSlowSyncs"}, SECONDS, "no alert", pause=0.1)
        pair.kill_witness()
        pair.backup.kill9()
        expected = {"HindDown", "HindArbiterUnreachable", "HindFinding"}
        wait_until(lambda: expected <= prometheus.alerts(), SECONDS, f"the alerts {expected}", pause=0.1)
        pair.start_witness()
        wait_until(lambda: "HindReplicaNotInSync" in prometheus.alerts(), SECONDS, "the alert about the replica", pause=0.1)
        assert {rule["health"] for group in prometheus.get("rules")["groups"] for rule in group["rules"]} == {"ok"}
