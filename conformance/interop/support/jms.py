# SPDX-License-Identifier: Apache-2.0
"""The JMS clients, which run the scenarios of `protocols/jms/src` in a JVM of their own."""

import subprocess
from collections.abc import Iterable
from typing import NamedTuple, Self

from support.broker import Broker
from support.maven import JAVA, class_path, sources


class Library(NamedTuple):
    profile: str  # of pom.xml
    folder: str  # of its factory
    acceptor: str = "core"


CORE = {
    "artemis-jms-client-2.44.0": Library("artemis", "artemis"),
    "artemis-jms-client-2.6.4": Library("old", "artemis"),
    "artemis-jakarta-client-2.57.0": Library("jakarta", "artemis"),
    "hornetq-jms-client-2.4.7": Library("hornetq", "hornetq", "hornetq"),
}
OPENWIRE = {
    "activemq-client-5.15.16": Library("openwire-5.15", "openwire"),
    "activemq-client-5.19.1": Library("openwire-5.19", "openwire"),
    "activemq-client-6.4.0": Library("openwire-6", "openwire"),
}
# Label → profile.
QPID = {"qpid-jms-client-1.15.0": "qpid-javax", "qpid-jms-client-2.11.0": "qpid-jakarta"}
SHARED_WITH_QPID = {"Acknowledging", "Browsed", "Client", "Delivering", "Expect", "Messages", "Subscriptions"}


class Project:
    """The scenarios, compiled against one client of Core or OpenWire."""

    def __init__(self, label: str) -> None:
        self.label = label
        profile, folder, self.acceptor = (CORE | OPENWIRE)[label]
        self.class_path = class_path("scenarios", profile, sources("main", folder))

    def command(self, *words: object) -> list[str]:
        flags = ["-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"]
        return [*JAVA, *flags, "-cp", self.class_path, "hind.interop.Run", *map(str, words)]

    def names(self) -> list[str]:
        return subprocess.run(self.command("names"), check=True, capture_output=True, text=True, timeout=60).stdout.split()

    def run(self, broker: Broker, *names: str, seconds: float = 900, port: int | None = None, url: str | None = None,
            properties: Iterable[str] = ()) -> bool:
        """Whether the named scenarios passed, or all that stand alone. `url`: what follows `?` in the client's URL."""
        command = self.command(self.label, port or broker.port(self.acceptor), *names)
        command[1:1] = [f"-D{it}" for it in properties]
        if url:
            command.insert(1, f"-Dhind.url={url}")
        return subprocess.run(command, check=False, timeout=seconds, stdin=subprocess.DEVNULL).returncode == 0


def qpid(profile: str) -> list[str]:
    """The command of a JVM with Qpid's client and its scenarios, without a main class."""
    files = [file for file in sources("main") if file.stem in SHARED_WITH_QPID] + sources("qpid")
    return [*JAVA, "-Xmx512m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", class_path("scenarios", profile, files)]


class Attempts:
    """Qpid's client, which makes each attempt over a new connection: for the tests of logins and permissions."""

    def __init__(self) -> None:
        command = [*qpid("qpid-jakarta"), "hind.interop.Attempts"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.process.communicate(timeout=60)

    def __call__(self, url: str, act: str, name: str, user: str = "-", password: str = "-") -> str:
        """`done`, `refused: …` for reasons of security, or `failed: …`."""
        assert self.process.stdin and self.process.stdout
        print(url, user, password, act, name, file=self.process.stdin, flush=True)
        return str(self.process.stdout.readline().strip())
