# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/getting-started/migrating.md, read from the page and run on an instance of a real Artemis."""

import re
from contextlib import closing

from support.broker import ACTIVE, DEFAULT_PORTS, PASSWORD, USER, free_offset
from support.manual import Terminal, examples, filled

PAGE = "docs/getting-started/migrating.md"
LIGHT_JVM = "-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Xmx512m"


def commands(script):
    return [line.split(" #")[0].strip() for line in script.splitlines()]


def test_the_readme_has_the_commands_of_the_page():
    assert commands(examples("README.md", "## An existing Artemis instance")) == commands(examples(PAGE, "## A single broker"))


def test_the_messages_move_to_hind_and_back(hind, artemis, tmp_path):
    offset = free_offset()
    address = f"127.0.0.1:{DEFAULT_PORTS['core'] + offset}"
    client = f"--url tcp://{address} --user {USER} --password {PASSWORD} --destination queue://orders"
    data = tmp_path / "INSTANCE" / "data"
    with closing(Terminal(hind, tmp_path, seconds=300)) as terminal:
        terminal.environment |= {"JAVA_ARGS": LIGHT_JVM, "JAVA_ARGS_APPEND": "-Dbrokerconfig.maxDiskUsage=100 -Dbrokerconfig.journalFileSize=1048576"}
        terminal.run(f"'{artemis}' create INSTANCE --silent --user {USER} --password {PASSWORD} --require-login --host 127.0.0.1 "
                     f"--port-offset {offset} --nio --no-autotune --no-web --queues orders; INSTANCE/bin/artemis-service start")
        terminal.await_log("INSTANCE", ACTIVE)
        terminal.run(f"hind producer {client} --message-count 9; hind producer {client} --message-count 1 --message-size 200001")

        terminal.run(examples(PAGE, "## A single broker"))
        terminal.await_log("INSTANCE", ACTIVE, 2)
        assert "Consumed: 3 messages" in terminal.run(f"hind consumer {client} --message-count 3")

        def files_of_artemis():
            return [*data.glob("*/activemq-*"), *data.glob("large-messages/[0-9]*.msg")]

        assert {path.parent.name for path in files_of_artemis()} == {"journal", "bindings", "large-messages"}
        terminal.run(examples(PAGE, "### Removing Artemis's files"))
        assert files_of_artemis() == []

        values = {"bkp.N": "bkp.0", "HOST:PORT": address, "USER": USER, "PASSWORD": PASSWORD}
        terminal.run(filled(examples(PAGE, "### With Hind's messages"), values))
        assert files_of_artemis() != []
        output = terminal.run(f"hind consumer {client} --break-on-null --receive-timeout 2000")
        assert re.findall(r"Consumed: (\d+) messages", output)[-1] == "7", output
