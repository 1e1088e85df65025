# SPDX-License-Identifier: Apache-2.0
"""Artemis 2.57, of which Maven has the libraries but no distribution."""

import shlex

from support.broker import Broker
from support.maven import JAVA, class_path, sources


class NewestArtemis(Broker):
    """Hind's `create` writes the instance, so the program is Hind's. It has Core, AMQP and STOMP, and no web server."""

    def create(self) -> None:
        self.start_seconds = 180
        self.create_flags += ["--no-web", "--no-autotune", "--nio", "--no-mqtt-acceptor", "--no-hornetq-acceptor"]
        super().create()
        etc = self.instance / "etc"
        properties = {"artemis.instance": self.instance, "java.security.auth.login.config": etc / "login.config",
                      "org.slf4j.simpleLogger.log.org.apache.activemq.audit": "off"}
        words = [*JAVA, "-Xmx256m", *(f"-D{name}={value}" for name, value in properties.items()),
                 "-cp", class_path("server", "server", sources("server")), "hind.interop.Server", str(etc / "broker.xml")]
        (self.instance / "bin" / "artemis").write_text(f"#!/bin/sh\nexec {shlex.join(words)}\n", encoding="utf-8")
