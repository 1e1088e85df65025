# SPDX-License-Identifier: Apache-2.0
"""The client programs of a run: started once, never again; whatever ends before it is told to would have needed a restart."""

import shutil
import subprocess
import sys
import time
from pathlib import Path
from typing import NamedTuple

from support.broker import die_with_parent, wait_until

from .ledger import Ledger

INTEROP = Path(__file__).resolve().parents[1]
JMS, AMQP_JMS = INTEROP / "jms", INTEROP / "amqp_jms"
JMS_CLASSES = INTEROP.parents[1] / "target" / "interop-ha"
PYTHON_PROTOCOLS = ["stomp", "mqtt", "amqp"]


class Provider(NamedTuple):
    """A JMS client: its Maven project and profile, the folder of what the load needs to know of it, and how it names its brokers."""

    project: Path
    profile: str
    sources: Path
    broker: str
    url: str

    @property
    def output(self):
        return JMS_CLASSES / f"{self.project.name}-{self.profile}"


CORE = Provider(JMS, "artemis", JMS / "src" / "ha-artemis", "tcp://{}:61616", "({})?ha=true&reconnectAttempts=-1")
CORE_2_57 = CORE._replace(profile="jakarta")
# Half a minute without a broker is not to cost another half, and one that is cut off is to be missed within seconds.
AMQP = Provider(AMQP_JMS, "javax", AMQP_JMS / "src" / "ha", "amqp://{}:5672?amqp.idleTimeout=8000&transport.connectTimeout=3000",
                "failover:({})?failover.maxReconnectDelay=1000")
OPENWIRE = Provider(JMS, "openwire-5.19", JMS / "src" / "ha-openwire", "tcp://{}:61616",
                    "failover:({})?maxReconnectDelay=1000&nested.connectionTimeout=3000&nested.wireFormat.maxInactivityDuration=8000")
JMS_PROVIDERS = {"core": CORE, "core57": CORE_2_57, "amqp-jms": AMQP, "openwire": OPENWIRE}
# By how many of the brokers their URL names, too; the one that they find tells them of the other.
JMS_PROTOCOLS = {f"{name}{known}": (provider, brokers) for name, provider in JMS_PROVIDERS.items()
                 for known, brokers in [("", slice(None)), ("-a", slice(0, 1)), ("-b", slice(1, 2))]}
USUAL = [*PYTHON_PROTOCOLS, "core", "core57", "amqp-jms"]
FILL = "fill"
FILL_SECONDS = 600
DRAIN_SECONDS = 300
OUTPUT_LINES = 200


class Programs:
    """One process a protocol on the clients' host; each writes its own records into `folder`."""

    def __init__(self, network, folder, hosts, protocols, rate):
        self.network, self.folder, self.hosts, self.rate = network, folder, hosts, rate
        self.protocols = protocols
        self.ledger = Ledger([self.records(program) for program in [*protocols, FILL]])
        self.processes = {}
        self.ended_early = []
        self.drain_seconds = DRAIN_SECONDS

    def start(self):
        for protocol in self.protocols:
            self.open(protocol, self.command(protocol))

    def fill(self, fill):
        """Stores that many messages; they are part of the ledger."""
        self.drain_seconds += fill.count // 1000  # one by one, and each is noted
        self.open(FILL, [sys.executable, "-m", "ha.fill", self.records(FILL), *fill, *self.hosts])
        wait_until(lambda: b"stored" in self.output(FILL).read_bytes(), FILL_SECONDS, "all that is to be there before", pause=0.1)

    def open(self, name, words):
        with self.output(name).open("wb") as out:
            self.processes[name] = subprocess.Popen(
                self.network.command("clients", words), stdin=subprocess.PIPE, stdout=out, stderr=out,
                cwd=INTEROP, start_new_session=True, preexec_fn=die_with_parent)

    def output(self, name):
        return self.folder / f"{name}.out"

    def records(self, protocol):
        return self.folder / f"{protocol}.records"

    def command(self, protocol):
        if protocol in PYTHON_PROTOCOLS:
            return [sys.executable, "-m", "ha.load", protocol, self.records(protocol), self.rate, *self.hosts]
        provider, known = JMS_PROTOCOLS[protocol]
        url = provider.url.format(",".join(map(provider.broker.format, self.hosts[known])))
        flags = ["-Xmx96m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]
        output = provider.output
        return ["java", *flags, "-cp", f"{output / 'classes'}:{output / 'lib'}/*", "hind.interop.Load", url, self.records(protocol), self.rate, protocol]

    def wait_for_answers(self, count, seconds):
        """Until each producer that knows both brokers has had `count` answers to what it sent from now on; whether it came to that."""
        since = time.monotonic()
        streams = [f"{protocol}.{kind}" for protocol in self.protocols for kind in ["flow", "hold"]]

        def answered():
            ledger = self.ledger.read()
            return all(ledger.answers_since(stream, since) >= count for stream in streams)
        try:
            wait_until(answered, seconds, "answers", pause=0.2)
        except AssertionError:
            return False
        return True

    def finish(self):
        """The producers stop, everything is consumed, the programs end."""
        for protocol, process in self.processes.items():
            if process.poll() is None:
                process.stdin.write(b"\n")
                process.stdin.close()
            else:
                self.ended_early.append(protocol)
        for protocol, process in self.processes.items():
            try:
                status = process.wait(self.drain_seconds)
            except subprocess.TimeoutExpired:
                status = "hanging"
                process.kill()
            if status != 0 and protocol not in self.ended_early:
                self.ended_early.append(protocol)

    def print_outputs(self, names: set[str]) -> None:
        """Prints the end of what these programs wrote, because the folder of a run is deleted unless `--keep` is given."""
        for name in sorted(names & self.processes.keys()):
            lines = self.output(name).read_text(encoding="utf-8", errors="replace").splitlines()
            print(f"    output of {name}:", *lines[-OUTPUT_LINES:], sep="\n        ", flush=True)

    def end(self):
        for process in self.processes.values():
            if process.poll() is None:
                process.kill()
                process.wait()


def build_jms(protocols):
    """Compiles the JMS program against the clients of these protocols; Maven fetches them."""
    for provider in {JMS_PROTOCOLS[protocol][0] for protocol in protocols if protocol in JMS_PROTOCOLS}:
        folders = [JMS / "src" / "ha", provider.sources]
        newest = max(source.stat().st_mtime for sources in folders for source in sources.rglob("*.java"))
        output = provider.output
        done = output / "built"
        if done.exists() and done.stat().st_mtime >= newest:
            continue
        shutil.rmtree(output, ignore_errors=True)
        for sources in folders:
            shutil.copytree(sources / "java", output / "src", dirs_exist_ok=True)
        if provider.profile == "jakarta":
            for source in (output / "src").rglob("*.java"):
                source.write_text(source.read_text(encoding="utf-8").replace("javax.jms", "jakarta.jms"), encoding="utf-8")
        subprocess.run(
            ["mvn", "-q", "-B", "-Dstyle.color=never", "-f", str(provider.project / "pom.xml"), "-P", provider.profile, f"-Dsources={output / 'src'}",
             f"-Doutput={output}", f"-DoutputDirectory={output / 'lib'}", "compile", "dependency:copy-dependencies"],
            check=True, timeout=900, stdin=subprocess.DEVNULL)
        done.touch()
