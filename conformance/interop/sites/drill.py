# SPDX-License-Identifier: Apache-2.0
"""The brokers and the client programs of the drill, and the operator's steps."""

import json
import os
import shutil
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from ha.mqtt_link import topic
from sites.drill_ledger import BRIDGED, JOBS, RESULTS, Disaster, DrillLedger
from sites.dual import await_agreement, mirror_to, other_site, site, start_on, switch
from sites.linked import SECONDS, Site, addresses
from support.broker import LOGS, PASSWORD, USER, Broker, Change, address_setting, core_settings, die_with_parent, free_offset, wait_until
from support.maven import JAVA, class_path, sources
from support.paho import Mqtt
from support.paths import INTEROP

HOSTS, SINK = ["127.0.0.2", "127.0.0.3"], "127.0.0.1"
QUEUES = [JOBS, RESULTS, BRIDGED, "amqp.flow", "amqp.hold"]
DEVICES = ["mqtt.flow", "mqtt.hold"]
FLOWING = [JOBS, BRIDGED, "amqp.flow", "mqtt.flow"]
PAGED = address_setting("amqp.hold", max_size_messages=20, page_size_bytes=20_000, address_full_policy="PAGE")


def bridge_to(sink: Broker, host: str) -> Change:
    bridge = (f'<bridge name="out"><queue-name>{BRIDGED}</queue-name><forwarding-address>from.{host}</forwarding-address>'
              f"<retry-interval>100</retry-interval><user>{USER}</user><password>{PASSWORD}</password>"
              "<static-connectors><connector-ref>sink</connector-ref></static-connectors></bridge>")
    return core_settings(connectors=f'<connector name="sink">tcp://{SINK}:{sink.port("core")}</connector>', bridges=bridge)


class Drill:
    """A dual mirror under load, whose first site is active. `rate` is in messages a second for each producer."""

    def __init__(self, stack: ExitStack, hind: Path, folder: Path, is_sync: bool, rate: float) -> None:
        classes = class_path("drill", "artemis", [*sources("ha", "ha-artemis"), Path(__file__).with_name("DrillLoad.java")])
        self.stack, self.folder, offset = stack, folder, free_offset()
        self.sink = start_on(stack, hind, SINK, offset, addresses(" ".join(f"from.{it}" for it in HOSTS)))
        self.sites = [start_on(stack, hind, own, offset, mirror_to(offset, is_sync, other), addresses(" ".join(QUEUES)), PAGED,
                               bridge_to(self.sink, own)) for own, other in zip(HOSTS, reversed(HOSTS), strict=True)]
        first = self.sites[0]
        await_agreement(*self.sites)
        for stream in DEVICES:
            with Mqtt(first.port("mqtt"), stream, "3.1.1", clean=False, host=first.host) as device:
                device.subscribe(topic(stream))
        switch(first, "--exclusive")
        self.programs: dict[str, subprocess.Popen[bytes]] = {}
        self.launch("python", [sys.executable, "-m", "sites.drill_load"], rate, offset, SINK)
        flags = ["-Xmx96m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", classes]
        self.launch("java", [*JAVA, *flags, "hind.interop.DrillLoad"], rate, first.port("core"))
        self.ledger = DrillLedger([folder / f"{it}.records" for it in self.programs], is_sync)
        # On a busy machine the JVM's start alone can take as long as a producer may stall.
        wait_until(lambda: all(it.exists() and it.stat().st_size for it in self.ledger.read_so_far), 4 * SECONDS, "the clients' start", pause=0.1)
        self.await_flow()

    def launch(self, name: str, command: list[str], *arguments: object) -> None:
        records, output = self.folder / f"{name}.records", self.folder / f"{name}.out"
        LOGS.update({records: b"", output: b""})
        with output.open("wb") as out:
            self.programs[name] = self.stack.enter_context(subprocess.Popen(
                [*command, *map(str, [records, *arguments]), *HOSTS], bufsize=0, stdin=subprocess.PIPE, stdout=out, stderr=out, cwd=INTEROP,
                preexec_fn=die_with_parent))
        self.stack.callback(self.programs[name].kill)

    def write_line(self, program: str, line: str) -> None:
        pipe = self.programs[program].stdin
        assert pipe
        pipe.write(f"{line}\n".encode())

    def await_none(self, what: str, remaining: Callable[[], list[object]]) -> None:
        """Waits until a list is empty. A failure shows its start, and the state of the sites."""
        try:
            wait_until(lambda: self.ledger.read() and not remaining(), SECONDS, f"the end of {what}", pause=0.1)
        except AssertionError as failure:
            failure.add_note(f"{len(remaining())} {what}: {remaining()[:10]}\n{self.ledger.disasters[-2:]}")
            for broker in filter(Broker.runs, self.sites):
                failure.add_note(f"{site(broker, 'status').stdout}queues: {backlog(broker)}")
            raise

    def await_flow(self) -> None:
        """Waits until every running site has confirmed new messages, and those and all earlier ones have arrived."""
        began, hosts = time.monotonic(), [it.host for it in self.sites if it.runs()]
        self.await_none("stalled producers", lambda: [(it, host) for it in FLOWING for host in hosts if self.ledger.newest[it, host] < began])
        now = time.monotonic()
        self.await_none("lost or stuck messages", lambda: [it for it in self.ledger.missing(now).items() if not it[0][0].endswith("hold")])

    def switch_to(self, broker: Broker, *flags: str) -> None:
        """Consumers are connected to both sites, so every switch is exclusive."""
        switch(broker, "--exclusive", *flags)
        self.write_line("python", broker.host)
        self.await_flow()

    def kill(self, victim: Broker, data: str, backup: tuple[float, float] | None) -> None:
        self.ledger.disasters.append(Disaster(victim.host, data, mirrored_until(victim), time.monotonic(), backup))
        victim.kill9()

    def bring_back(self, victim: Broker) -> None:
        disaster = self.ledger.disasters[-1]
        if disaster.data != "intact":
            shutil.rmtree(victim.instance / "data")
        if disaster.data == "restored":
            (victim.home / "data-before").rename(victim.instance / "data")
        disaster.started = time.monotonic()
        victim.start()
        await_agreement(*self.sites)
        disaster.caught_up = time.monotonic()
        self.await_flow()

    def drain(self) -> None:
        """Stops the producers, and waits until all has arrived and every queue is empty."""
        for name in self.programs:
            self.write_line(name, "")
        self.await_none("producers", lambda: [it for it in self.programs if "stopped" not in (self.folder / f"{it}.out").read_text().splitlines()])
        self.await_none("lost or stuck messages", lambda: list(self.ledger.missing().items()))
        self.await_none("stuck queues", lambda: [left for it in [*self.sites, self.sink] if (left := backlog(it))])
        self.ledger.read()


def mirrored_until(source: Broker) -> float:
    """The time up to which the other site has all changes of this one."""
    return time.monotonic() - float(other_site(source)["outgoing"]["lagMillis"]) / 1000


def back_up(broker: Broker, other: Broker) -> tuple[float, float]:
    """Copies the data of a running broker, as a snapshot of its volume would. Returns the times for `Disaster.backup`."""
    complete_until = mirrored_until(other)
    os.killpg(broker.process.pid, signal.SIGSTOP)
    os.waitid(os.P_PID, broker.process.pid, os.WSTOPPED)
    taken = time.monotonic()
    broker.snapshot()
    os.killpg(broker.process.pid, signal.SIGCONT)
    return complete_until, taken


def backlog(broker: Broker) -> dict[str, int]:
    """The queues that are not empty."""
    rows = json.loads(Site(broker).manage("broker", "listQueues", '{"field":"","operation":"","value":""}', 1, 200))["data"]
    return {it["name"]: int(it["messageCount"]) for it in rows if it["messageCount"] != "0" and it["temporary"] != "true"}
