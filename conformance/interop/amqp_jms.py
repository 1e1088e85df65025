#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs JMS scenarios over AMQP with Qpid's clients, that of javax and that of jakarta.

Most are the ones that Artemis's own clients run, out of `jms/`. Needs `mvn` and `java`; Maven fetches the clients.
"""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from amqp_broker import amqp_arguments, amqp_broker, is_artemis
from support.broker import limit_time

PROJECT = Path(__file__).parent / "amqp_jms"
SHARED = Path(__file__).parent / "jms" / "src" / "main" / "java" / "hind" / "interop"
SHARED_SCENARIOS = ["Acknowledging", "Client", "Delivering", "Expect", "Messages", "Subscriptions"]
CLIENTS = {"qpid-jms-client-1.15.0": "javax", "qpid-jms-client-2.10.0": "jakarta"}
JAVA = ["java", "-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off"]


def compiled(profile, scratch):
    """The class path of the scenarios, compiled against one client."""
    sources, output = scratch / profile / "src", scratch / profile / "target"
    shutil.copytree(PROJECT / "src" / "main" / "java", sources)
    for name in SHARED_SCENARIOS:
        shutil.copy(SHARED / f"{name}.java", sources / "hind" / "interop")
    if profile == "jakarta":
        for source in sources.rglob("*.java"):
            source.write_text(source.read_text(encoding="utf-8").replace("javax.jms", "jakarta.jms"), encoding="utf-8")
    subprocess.run(
        ["mvn", "-q", "-B", "-f", str(PROJECT / "pom.xml"), "-P", profile, f"-Dsources={sources}", f"-Doutput={output}",
         f"-DoutputDirectory={output / 'lib'}", "compile", "dependency:copy-dependencies"],
        check=True, timeout=600, stdin=subprocess.DEVNULL)
    return f"{output / 'classes'}:{output / 'lib'}/*"


class Attempts:
    """Qpid's client, which tries one thing after the other, each over a connection of its own: for the suites about who may what."""

    def __init__(self, profile="jakarta"):
        self.scratch = tempfile.TemporaryDirectory(prefix="hind-amqp-attempts.")
        command = [*JAVA, "-cp", compiled(profile, Path(self.scratch.name)), "hind.interop.Attempts"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    @staticmethod
    def are_possible():
        """Says so if they are not."""
        found = shutil.which("mvn") and shutil.which("java")
        if not found:
            print("skipped: no mvn or no java for JMS over AMQP")
        return bool(found)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.communicate(timeout=60)
        self.scratch.cleanup()

    def __call__(self, url, act, name, user="-", password="-"):
        """`done`, `refused: …` for reasons of security, or `failed: …`."""
        self.process.stdin.write(f"{url} {user} {password} {act} {name}\n")
        self.process.stdin.flush()
        return self.process.stdout.readline().strip()


def main():
    parser = amqp_arguments(__doc__.splitlines()[0])
    parser.add_argument("--client", action="append", choices=CLIENTS, help="only this one; may be given again")
    options = parser.parse_args()
    limit_time(options.seconds)
    failed = []
    with tempfile.TemporaryDirectory(prefix="hind-amqp-jms.") as scratch, amqp_broker(options) as broker:
        for label in options.client or CLIENTS:
            print(f"{label}:", flush=True)
            classes = compiled(CLIENTS[label], Path(scratch))
            command = [*JAVA, f"-Dhind.host={broker.host}", f"-Dhind.artemis={str(is_artemis(options)).lower()}",
                       "-cp", classes, "hind.interop.Run", str(broker.port("amqp")), options.only]
            if subprocess.run(command, check=False, timeout=options.seconds, stdin=subprocess.DEVNULL).returncode:
                failed.append(label)
            broker.assert_alive()
        if failed:
            broker.print_log()
    print(f"FAILED with {', '.join(failed)}" if failed else "every scenario passed with every client")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
