#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the JMS scenarios of `jms/` with Artemis's own clients, of several releases, and with HornetQ's.

Needs `mvn` and `java`; Maven fetches the clients from its registry. The other halves of two stories are paho-mqtt's and proton's.
"""

import io
import shutil
import subprocess
import sys
import tempfile
from contextlib import ExitStack, redirect_stdout
from pathlib import Path

from amqp_proton.client import Capability
from amqp_proton.client import Client as Amqp
from support.broker import Broker, arguments, limit_time
from cutter import Cutter
from support.paho import Mqtt, user_properties
from proton import Message
from support.replicated_pair import ReplicatedPair

PROJECT = Path(__file__).parent / "jms"
# Label → profile of pom.xml, the folder of its factory, and the acceptor it dials.
CLIENTS = {
    "artemis-jms-client-2.44.0": ("artemis", "artemis", "core"),
    "artemis-jms-client-2.6.4": ("old", "artemis", "core"),
    "artemis-jakarta-client-2.57.0": ("jakarta", "artemis", "core"),
    "hornetq-jms-client-2.4.7": ("hornetq", "hornetq", "hornetq"),
}
# Those whose sessions are to survive their connection.
CUT = {"artemis-jms-client-2.44.0"}
STORIES = {"xa", "cuts", "mqtt", "amqp", "pair"}
FULL = """<address-setting match="q.full-{policy}"><max-size-bytes>300000</max-size-bytes><address-full-policy>{word}</address-full-policy></address-setting>"""


class Project:
    """The scenarios, compiled against one client."""

    def __init__(self, label, scratch, clients=CLIENTS):
        self.label = label
        profile, family, self.acceptor = clients[label]
        sources, self.output = scratch / label / "src", scratch / label / "target"
        for folder in ["main", family]:
            shutil.copytree(PROJECT / "src" / folder / "java", sources, dirs_exist_ok=True)
        if profile in {"jakarta", "openwire-6"}:
            for source in sources.rglob("*.java"):
                source.write_text(source.read_text(encoding="utf-8").replace("javax.jms", "jakarta.jms"), encoding="utf-8")
        subprocess.run(
            ["mvn", "-q", "-B", "-f", str(PROJECT / "pom.xml"), "-P", profile, f"-Dsources={sources}", f"-Doutput={self.output}",
             f"-DoutputDirectory={self.output / 'lib'}", "compile", "dependency:copy-dependencies"],
            check=True, timeout=600, stdin=subprocess.DEVNULL)

    def command(self, *words):
        # HornetQ's client opens java.nio for Netty.
        flags = ["-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
        return ["java", *flags, "-cp", f"{self.output / 'classes'}:{self.output / 'lib'}/*", "hind.interop.Run", *map(str, words)]

    def names(self):
        listed = subprocess.run(self.command("names"), check=True, capture_output=True, text=True, timeout=60)
        return listed.stdout.split()

    def run(self, broker, *names, seconds=900, port=None, url=None, properties=()):
        """Whether all of them passed; each prints its line. `url`: what follows `?` in the client's URL."""
        command = self.command(self.label, port or broker.port(self.acceptor), *names)
        command[1:1] = [f"-D{it}" for it in properties]
        if url:
            command.insert(1, f"-Dhind.url={url}")
        return subprocess.run(command, check=False, timeout=seconds, stdin=subprocess.DEVNULL).returncode == 0


def resources(names):
    """A change of broker.xml: two queues and a topic for each scenario, because HornetQ's client makes none, and small full addresses."""
    def queue(name):
        return f'<address name="{name}"><anycast><queue name="{name}"/></anycast></address>'

    def change(xml):
        scenarios = sorted({name.split(":")[0] for name in names})
        made = "".join(queue(f"q.{name}") + queue(f"r.{name}") + f'<address name="t.{name}"><multicast/></address>' for name in scenarios)
        made += queue("q.replies")
        full = "".join(FULL.format(policy=policy, word=policy.upper()) for policy in ["block", "fail"])
        xml = xml.replace("<address-settings>", f"<address-settings>\n{full}", 1)
        return xml.replace("<addresses>", f"<addresses>\n{made}", 1)
    return change


def main():
    parser = arguments(__doc__.splitlines()[0])
    parser.add_argument("--client", action="append", choices=CLIENTS, help="only this one; may be given again")
    parser.add_argument("names", nargs="*", help="only these scenarios; also xa, cuts, mqtt, amqp and pair")
    options = parser.parse_args()
    limit_time(options.seconds)
    failed = []
    with tempfile.TemporaryDirectory(prefix="hind-jms.") as scratch:
        for label in options.client or CLIENTS:
            project = Project(label, Path(scratch))
            configure = resources(project.names())
            if (not options.names or "pair" in options.names) and not with_pair(project, options.hind, configure):
                failed.append(f"{label} and a pair")
            with Broker(options.hind, configure=configure) as broker:
                plain = [name for name in options.names if name not in STORIES]
                passed = project.run(broker, *plain) if plain or not options.names else True
                if not options.names or "xa" in options.names:
                    passed &= killed_between_phases(project, broker)
                if not options.names or "mqtt" in options.names:
                    passed &= asked_over_mqtt(project, broker)
                if not options.names or "amqp" in options.names:
                    passed &= asked_over_amqp(project, broker)
                if not options.names and label in CUT or "cuts" in options.names:
                    passed &= cut_each_second(project, broker)
                broker.assert_alive()
                if not passed:
                    failed.append(label)
                    broker.print_log()
    print(f"FAILED with {', '.join(failed)}" if failed else "every scenario passed with every client")
    return 1 if failed else 0


def with_pair(project, hind, configure):
    """The client names both brokers of a pair; then it is relayed by the passive one, which is killed."""
    with redirect_stdout(io.StringIO()) as broker_logs, ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, configure)
        passive = [f"hind.passive.port={pair.backup.port(project.acceptor)}", f"hind.passive.pid={pair.backup.process.pid}"]
        passed = project.run(pair.primary, "pair:connect", "pair:outlive-relay", properties=passive)
    if not passed:
        print(broker_logs.getvalue())
    return passed


def killed_between_phases(project, broker):
    """XA: what was prepared is there after `kill -9`, and can be committed or rolled back."""
    if not project.run(broker, "xa:prepare"):
        return False
    broker.kill9()
    broker.start()
    return project.run(broker, "xa:recover")


def asked_over_mqtt(project, broker):
    """A client of JMS finds the question by its user property and answers where the client of MQTT asked for it."""
    with Mqtt(broker.port("mqtt"), "asking") as asking:
        asking.subscribe("answers/mine", 1)  # HornetQ's client sends only where an address is
        for colour in ("red", "blue"):
            asking.publish("q/mqtt", b"which?", 1, ResponseTopic="answers/mine", CorrelationData=b"c-1", UserProperty=[("colour", colour)])
        if not project.run(broker, "mqtt:answer"):
            return False
        answer = asking.message()
        assert (answer.topic, answer.payload) == ("answers/mine", b"this one"), (answer.topic, answer.payload)
        back = answer.properties.ResponseTopic.removeprefix("jms/queue/")  # HornetQ's word for a queue, which `anycastPrefix` takes
        assert (answer.properties.CorrelationData, back) == (b"c-1", "q/mqtt"), answer.properties
        assert ("number", "42") in user_properties(answer), user_properties(answer)
    return True


def asked_over_amqp(project, broker):
    """The same of a client of AMQP, whose message has an id of its own and more than JMS has a place for."""
    queue = [Capability("queue")]
    with Amqp(broker) as asking:
        for colour in ("red", "blue"):
            question = Message(body="which?", id=f"{colour}-1", content_type="a/b", content_encoding="gzip", reply_to_group_id="g",
                               properties={"colour": colour})
            asking.send("q.amqp", question, options=queue)
        if not project.run(broker, "amqp:answer"):
            return False
        answer = asking.receiver("r.amqp", *queue).accept().message
        assert (answer.body, answer.correlation_id, answer.reply_to_group_id) == ("this one", "blue-1", "h"), answer
    return True


def cut_each_second(project, broker):
    """For a minute; nothing is lost and nothing comes twice."""
    with Cutter(broker.port(project.acceptor), 1) as cutter:
        passed = project.run(broker, "cuts:load", port=cutter.port)
        print(f"        {cutter.cuts} cuts")
    return passed


if __name__ == "__main__":
    sys.exit(main())
