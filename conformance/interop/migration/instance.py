# SPDX-License-Identifier: Apache-2.0
"""One Artemis instance that either broker can run, with files so small that a few hundred messages recycle and compact them."""

import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Literal, Self

from support.broker import PASSWORD, USER, Broker, acceptor_parameters, address_setting, changes, core_settings

Program = Literal["artemis", "hind"]

LARGE_BYTES = 4096
COMPACT_MIN_FILES = 4
JVM_FLAGS = ["-Xmx512m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xshare:auto", "-Xlog:disable"]
# Unlike JAAS, this one stores in the bindings journal the users that management adds.
SECURITY = f"""<security-manager class-name="org.apache.activemq.artemis.spi.core.security.ActiveMQBasicSecurityManager">
      <property key="bootstrapUser" value="{USER}"/>
      <property key="bootstrapPassword" value="{PASSWORD}"/>
      <property key="bootstrapRole" value="amq"/>
   </security-manager>"""

configure = changes(
    core_settings(journal_file_size=65536, journal_buffer_size=32768, journal_buffer_timeout=100_000, journal_min_files=2,
                  journal_pool_files=4, journal_compact_percentage=60, max_disk_usage=100,
                  journal_type="NIO", journal_datasync="false", jmx_management_enabled="false"),
    acceptor_parameters("artemis", amqpMinLargeMessageSize=LARGE_BYTES),
    acceptor_parameters("stomp", stompMinLargeMessageSize=LARGE_BYTES),
    address_setting("*.paged.#", max_size_bytes=12000, page_size_bytes=6000),
    # Each broker would delete idle queues and addresses at a moment of its own.
    lambda xml: re.sub(r"<auto-delete-(queues|addresses)>\w+</auto-delete-\1>", "", xml),
    lambda xml: xml.replace('<address-setting match="#">', '<address-setting match="#">'
                            "<auto-delete-queues>false</auto-delete-queues><auto-delete-addresses>false</auto-delete-addresses>"),
)


class Instance(Broker):
    """Created once by the Artemis in `distribution`. Each `run` starts from a given data folder, or afresh."""

    def __init__(self, distribution: Path, hind: Path) -> None:
        flags = ["--nio", "--no-autotune", "--no-web", "--no-hornetq-acceptor"]
        super().__init__(distribution / "bin" / "artemis", flags, start_seconds=180, configure=configure, anonymous=False)
        self.distribution, self.hind = distribution, hind
        self.running: Program = "artemis"
        self.data = self.instance / "data"
        self.class_archive = self.home / "classes.jsa"

    @property
    def version(self) -> str:
        [jar] = (self.distribution / "lib").glob("artemis-server-*.jar")
        return jar.stem.removeprefix("artemis-server-")

    def __enter__(self) -> Self:
        self.create()
        bootstrap = self.instance / "etc" / "bootstrap.xml"
        text = re.sub(r"<jaas-security [^>]*/>", SECURITY, bootstrap.read_text())
        # The instance stays valid when it is copied.
        bootstrap.write_text(re.sub(r'configuration="[^"]*"', 'configuration="file:${artemis.instance}/etc/broker.xml"', text))
        # Without JMX authorisation, the broker starts sooner.
        management = self.instance / "etc" / "management.xml"
        management.write_text(re.sub(r"<authorisation>.*</authorisation>", "", management.read_text(), flags=re.DOTALL))
        shutil.copytree(self.instance / "etc", self.home / "etc")
        return self

    def run(self, program: Program, data: Path | None) -> None:
        self.end()
        shutil.rmtree(self.data, ignore_errors=True)
        if data:
            shutil.copytree(data, self.data)
        else:
            # Hind writes users into files there.
            shutil.rmtree(self.instance / "etc")
            shutil.copytree(self.home / "etc", self.instance / "etc")
        # After a kill, the compactor of Artemis 2.19 can fail on an update record with a negative id, and the broker then hangs.
        compacts = program == "hind" or data is None
        xml = self.instance / "etc" / "broker.xml"
        xml.write_text(core_settings(journal_compact_min_files=COMPACT_MIN_FILES if compacts else 0)(xml.read_text()))
        self.running = program
        self.start()

    def share_classes(self) -> None:
        """After Artemis has served a drain: ends it so that it archives its classes, which halves the cost of each later start."""
        if not self.class_archive.exists():
            self.stop(120)

    def launch(self) -> int:
        self.log.write_bytes(b"")
        command = self.java() if self.running == "artemis" else [str(self.hind)]
        environment = os.environ | {"ARTEMIS_INSTANCE": str(self.instance)}
        with self.log.open("ab") as log:
            self.process = subprocess.Popen([*command, "run"], stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT,
                                            cwd=self.instance, env=environment, start_new_session=True, preexec_fn=self.before_program)
        return 0

    def java(self) -> list[str]:
        """The launcher's command with a flat class path, which class-data sharing needs."""
        etc = self.instance / "etc"
        jars = sorted(str(jar) for jar in (self.distribution / "lib").glob("*.jar"))
        properties = {"artemis.home": self.distribution, "artemis.instance": self.instance, "artemis.instance.etc": etc,
                      "data.dir": self.data, "log4j2.configurationFile": etc / "log4j2.properties", "log4j2.disableJmx": "true"}
        if (etc / "logging.properties").exists():
            properties |= {"java.util.logging.manager": "org.jboss.logmanager.LogManager",
                           "logging.configuration": f"file:{etc / 'logging.properties'}"}
        sharing = "SharedArchiveFile" if self.class_archive.exists() else "ArchiveClassesAtExit"
        return ["java", *JVM_FLAGS, f"-XX:{sharing}={self.class_archive}", *(f"-D{name}={value}" for name, value in properties.items()),
                "-classpath", ":".join(jars), "org.apache.activemq.artemis.cli.Artemis"]
