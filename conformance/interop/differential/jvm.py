# SPDX-License-Identifier: Apache-2.0
"""A JVM in this process, for Artemis's Core client and ActiveMQ Classic's."""

import faulthandler
from functools import cache
from pathlib import Path
from typing import Any

import jpype
import jpype.config

from differential.part import Run
from support.broker import PASSWORD, USER

# -Xrs leaves SIGTERM to the suite.
FLAGS = ["-Xmx512m", "-Xrs", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dlog4j2.level=OFF", "-Dlog4j2.statusLoggerLevel=OFF"]


def java_class(jars: Path, name: str) -> Any:
    if not jpype.isJVMStarted():
        # The JVM handles SIGSEGV itself, and pytest would remove that handler at its end together with its own.
        faulthandler.disable()
        # At the exit the JVM would wait for the threads of clients whose broker was killed.
        jpype.config.destroy_jvm = False
        jpype.startJVM(*FLAGS, classpath=sorted(map(str, jars.glob("*.jar"))), convertStrings=True)
    return jpype.JClass(name)


@cache
def factory(jars: Path, url: str) -> Any:
    return java_class(jars, "org.apache.activemq.artemis.jms.client.ActiveMQConnectionFactory")(url)


def jms_connection(run: Run, *parameters: str) -> Any:
    """A started JMS connection, with these parameters in its URL."""
    query = "&".join(["useTopologyForLoadBalancing=false", *parameters])
    connection = factory(run.jars, f"tcp://{run.broker.host}:{run.broker.port('core')}?{query}").createConnection(USER, PASSWORD)
    connection.start()
    return connection
