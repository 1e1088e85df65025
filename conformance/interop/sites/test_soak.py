# SPDX-License-Identifier: Apache-2.0
"""A replicated pair with a mirror needs no more after 10 N cycles of churn than after N.

`--set=minutes=60` is the least length, and `--set=churn=files,queues` selects kinds of churn. `-s` shows the table.
A restart hides a leak, so the failovers come at the start of each of the two parts. The mirror never restarts.
"""

import math
import os
import time
from contextlib import ExitStack, suppress
from statistics import median

import pytest
from measure.process import cpu_seconds

from sites import churn
from sites.linked import connected
from support import jolokia
from support.broker import address_setting, changes, core_settings, wait_until
from support.replicated_pair import ReplicatedPair

pytestmark = [pytest.mark.hind_only, pytest.mark.exclusive, pytest.mark.given("--long")]

PLUGIN = '<plugin class-name="com.redhat.amq.broker.core.server.metrics.plugins.ArtemisPrometheusMetricsPlugin"/>'
SETTINGS = changes(churn.SETTINGS, core_settings(metrics=PLUGIN, configuration_file_refresh_period=-1), address_setting("reloaded.0", max_delivery_attempts=3))
EVENTS = "$ACTIVEMQ_ARTEMIS_MIRROR_far"
# Spread over the run. Their number does not depend on its length, so the tolerances need not either.
STRAGGLERS = 3_000
SAMPLES, CYCLES_PER_RELOAD = 9, 5
# A machine's speed can vary by half within an hour. The clients do the same work in each cycle, so their CPU time is the reference.
CPU, RELATIVE_CPU = "CPU per cycle, ms", "CPU, % of the clients'"
# A figure at 10 N may be its value at N times the first number, plus the second. A broker trims its heap only for 8 MiB or more.
# The files must hold the stragglers, and the mirror's 20,000 receipts, which a short run has not reached at N.
# Each MQTT session that has ended leaves two tombstones, which reach their limit only after 50,000 cycles.
# Compaction rewrites those records and the stragglers, which adds CPU time until it has at most doubled the journal's writes.
TOLERANCES = {"memory, MiB": (1.1, 16), "descriptors": (1, 6), "files": (1, 10), "disk, MiB": (1, 10), "scrape, KiB": (1.2, 16),
              CPU: (1, math.inf), RELATIVE_CPU: (1.5, 1)}


def ask(broker, request):
    answer = broker.http(jolokia.BASE, request).json()
    assert answer["status"] == 200, answer
    return answer["value"]


def count(broker, queue):
    return ask(broker, jolokia.read(jolokia.queue(queue), "MessageCount"))


def sample(broker):
    sizes = []
    for folder, _, names in os.walk(broker.instance / "data"):
        for name in names:
            with suppress(FileNotFoundError):
                sizes.append(os.stat(f"{folder}/{name}").st_size)
    scrape = broker.http("/metrics", login=None)
    assert scrape.status == 200, scrape.text
    return {"memory, MiB": broker.memory_kib("RssAnon") / 1024, "descriptors": len(os.listdir(f"/proc/{broker.process.pid}/fd")),
            "files": len(sizes), "disk, MiB": sum(sizes) / 2**20, "scrape, KiB": len(scrape.body) / 1024}


class Soak:
    def __init__(self, pair, mirror, kinds, seconds):
        self.pair, self.kinds, self.seconds, self.began = pair, kinds, seconds, time.monotonic()
        self.brokers = {"primary": pair.primary, "backup": pair.backup, "mirror": mirror}
        self.cycles = self.stragglers = self.reloads = 0

    def cycle(self, active=None):
        active = active or self.pair.primary
        self.cycles += 1
        due = int(STRAGGLERS * min(1, (time.monotonic() - self.began) / self.seconds))
        stragglers = min(due - self.stragglers, churn.BURSTS)
        churn.traffic(active, stragglers)
        self.stragglers += stragglers
        for kind in self.kinds:
            kind(active, f"c{self.cycles}")
        if self.cycles % CYCLES_PER_RELOAD == 0:
            self.reload(active)
        # A mirror that falls behind would look like growth.
        wait_until(lambda: count(active, EVENTS) == 0, churn.SECONDS, "an empty backlog of the mirror", pause=0.02)

    def reload(self, active):
        self.reloads += 1
        for broker in self.brokers.values():
            xml = broker.instance / "etc" / "broker.xml"
            xml.write_text(xml.read_text().replace(f'"reloaded.{self.reloads - 1}"', f'"reloaded.{self.reloads}"'))
        for broker in (active, self.brokers["mirror"]):
            ask(broker, jolokia.execute(jolokia.BROKER, "reloadConfigurationFile"))
            assert '"maxDeliveryAttempts":3' in ask(broker, jolokia.execute(jolokia.BROKER, "getAddressSettingsAsJSON", f"reloaded.{self.reloads}"))

    def disturb(self, times):
        for number in range(times):
            self.pair.end(self.pair.backup, kill=number % 2 == 1)
            self.pair.rejoin(self.pair.backup)
        for number in range(times):
            self.cycle()
            self.pair.fail_over(kill=number % 2 == 0)
            self.cycle(self.pair.backup)
            self.pair.rejoin(self.pair.primary)

    def measure(self, cycles_per_sample):
        """The median of each broker's figures, which rise and fall with compaction and the scans."""
        samples = {name: [] for name in self.brokers}
        for _ in range(SAMPLES):
            before = {name: cpu_seconds(it.process.pid) for name, it in self.brokers.items()}
            began = time.process_time()
            for _ in range(cycles_per_sample):
                self.cycle()
            of_clients = time.process_time() - began
            for name, it in self.brokers.items():
                spent = cpu_seconds(it.process.pid) - before[name]
                samples[name].append({CPU: 1000 * spent / cycles_per_sample, RELATIVE_CPU: 100 * spent / of_clients} | sample(it))
        return {(name, figure): median(it[figure] for it in samples[name]) for name in samples for figure in TOLERANCES}


@pytest.mark.timeout(0)
def test_a_pair_and_its_mirror_do_not_grow_under_churn(hind, start_broker, setting):
    minutes = setting("minutes", 60.0)
    kinds = [churn.KINDS[it] for it in setting("churn", ",".join(churn.KINDS)).split(",")]
    failovers = max(1, int(minutes / 12))
    mirror = start_broker(create_flags=["--no-autotune", "--name", "b"], configure=SETTINGS)
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, connected(mirror.port("amqp"), "<mirror/>", SETTINGS), flags=["--name", "b"])
        soak = Soak(pair, mirror, kinds, 60 * minutes)
        soak.disturb(failovers)
        while time.monotonic() - soak.began < soak.seconds / 20:
            soak.cycle()
        cycles_per_sample = max(1, soak.cycles // SAMPLES)
        early, n = soak.measure(cycles_per_sample), soak.cycles
        soak.disturb(9 * failovers)
        while soak.cycles < 10 * n - SAMPLES * cycles_per_sample or time.monotonic() - soak.began < soak.seconds:
            soak.cycle()
        late = soak.measure(cycles_per_sample)
        seconds = time.monotonic() - soak.began
        parked = [count(it, churn.PARKED) for it in (pair.primary, mirror)]

    print(f"\n{soak.cycles} cycles in {seconds:.0f} s, with {10 * failovers} failovers, {soak.reloads} reloads and {soak.stragglers} stragglers")
    print(f"\n| Broker | Figure | N = {n} | {soak.cycles / n:.0f} N | Limit | |\n|---|---|--:|--:|--:|---|")
    limits = {key: value * TOLERANCES[key[1]][0] + TOLERANCES[key[1]][1] for key, value in early.items()}
    grown = [key for key in limits if late[key] > limits[key]]
    for key, limit in limits.items():
        print(f"| {key[0]} | {key[1]} | {early[key]:.1f} | {late[key]:.1f} | {limit:.1f} | {'grows' * (key in grown)} |")
    assert parked == [soak.stragglers] * 2
    assert not grown
