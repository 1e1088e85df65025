# SPDX-License-Identifier: Apache-2.0
"""The command line of Artemis 2.44, unchanged, against Hind: every command prints what it prints with Artemis on the other end.

The tests run in their order, and each uses the address and the queue that the earlier ones left.
"""

import re
import subprocess
from base64 import b64encode
from struct import pack

import pytest

from support.broker import PASSWORD, USER

QUEUE = (r"Queue \[name=jq, address=jaddr, routingType=ANYCAST, durable=true, {}purgeOnNoConsumers=false, autoCreateAddress=false, "
         r"exclusive=false, lastValue=false, lastValueKey=null, nonDestructive=false, consumersBeforeDispatch=0, "
         r"delayBeforeDispatch=-1, autoCreateAddress=false\] {} successfully\.")

IMPORTED = "brought in"

# As `data exp` writes it: the body is that of the Core protocol, in base 64.
EXPORT = f"""<?xml version="1.0"?>
<activemq-journal>
   <bindings>
      <address-binding routing-types="ANYCAST" name="brought" id="20"/>
      <queue-binding address="brought" filter-string="" name="brought" id="21" routing-type="ANYCAST"/>
   </bindings>
   <messages>
      <message id="603" priority="4" expiration="0" timestamp="1797525062119" type="text" user-id="3f879063-fa37-11f1-ab33-02fc00000001">
         <properties>
            <property name="_AMQ_ROUTING_TYPE" value="1" type="byte"/>
            <property name="count" value="7" type="long"/>
         </properties>
         <queues>
            <queue name="brought"/>
         </queues>
         <body>
            <![CDATA[{b64encode(b"%c" % 1 + pack(">i", 2 * len(IMPORTED)) + IMPORTED.encode("utf-16-le")).decode()}]]>
         </body>
      </message>
   </messages>
</activemq-journal>
"""


class Artemis:
    """The program, told where the broker is."""

    def __init__(self, program, broker):
        self.program, self.broker = program, broker

    def __call__(self, *command, status=0, silent=True):
        """Runs a command; what it said, without the line that names the URL. A silent one asks for nothing."""
        url = f"tcp://127.0.0.1:{self.broker.port('core')}"
        told = [*["--silent"] * silent, "--url", url, "--user", USER, "--password", PASSWORD]
        run = subprocess.run([self.program, *command, *told], capture_output=True, text=True, timeout=180, check=False, cwd=self.broker.home)
        said = run.stdout + run.stderr
        assert run.returncode == status, f"{' '.join(command)}: status {run.returncode}\n{said}"
        return said.replace(f"Connection brokerURL = {url}\n", "", 1)


@pytest.fixture(scope="module")
def cli(artemis, share_broker):
    return Artemis(artemis, share_broker())


def expect(said, *patterns):
    """Every pattern is found, each after the one before."""
    at = 0
    for pattern in patterns:
        found = re.compile(pattern).search(said, at)
        assert found, f"nothing like {pattern!r} in:\n{said}"
        at = found.end()


def test_addresses(cli):
    """address create, show, update"""
    described = r"Address \[name=jaddr, routingTypes=\{%s\}, autoCreated=false\]"
    expect(cli("address", "create", "--name", "jaddr", "--anycast", "--multicast"), described % "MULTICAST,ANYCAST" + " created successfully")
    expect(cli("address", "show", "--name", "jaddr"), described % "MULTICAST,ANYCAST")
    expect(cli("address", "show"), "DLQ\n", "ExpiryQueue\n", "jaddr\n")
    expect(cli("address", "update", "--name", "jaddr", "--anycast", "--no-multicast"), described % "ANYCAST" + " updated successfully")


def test_queues(cli):
    """queue create, update"""
    create = ["queue", "create", "--name", "jq", "--address", "jaddr", "--anycast", "--durable", "--preserve-on-no-consumers", "--auto-create-address"]
    expect(cli(*create), QUEUE.format("", "created"))
    expect(cli("queue", "update", "--name", "jq", "--anycast", "--max-consumers", "5"), QUEUE.format("maxConsumers=5, ", "updated"))


def test_messages(cli):
    """producer, browser, consumer"""
    queue = ["--destination", "jaddr::jq"]
    expect(cli("producer", *queue, "--message-count", "10"), "Produced: 10 messages", "Elapsed time in milli second")
    expect(cli("browser", *queue, "--message-count", "10"), "browsing test message: 0", "browsing test message: 9", "browsed: 10 messages")
    expect(cli("consumer", *queue, "--message-count", "7"), "until 7 messages are consumed", "Consumed: 7 messages", "Consumer thread finished")


def test_stat(cli):
    """queue stat"""
    said = cli("queue", "stat", "--queueName", "jq", "--single-line-header")
    expect(said, r"\|NAME\s*\|ADDRESS\s*\|CONSUMER_COUNT\s*\|MESSAGE_COUNT\s*\|", r"\|jq\s*\|jaddr\s*\|0\s*\|3\s*\|10\s*\|0\s*\|7\s*\|0\s*\|ANYCAST\s*\|")


def test_purge(cli):
    """queue purge"""
    expect(cli("queue", "purge", "--name", "jq"), r"Queue jq purged successfully\.")
    expect(cli("queue", "stat", "--queueName", "jq", "--single-line-header"), r"\|jq\s*\|jaddr\s*\|0\s*\|0\s*\|")


def test_imported(cli):
    """data imp of an export"""
    export = cli.broker.home / "export.xml"
    export.write_text(EXPORT, encoding="utf-8")
    cli("data", "imp", "--input", str(export))
    expect(cli("consumer", "--destination", "brought", "--message-count", "1", "--verbose"), IMPORTED, "Consumed: 1 messages")


def test_checks(cli):
    """check node, check queue"""
    expect(cli("check", "node", "--up", "--diskUsage", "99"), "Running NodeCheck", "the node is started ... success", "less then 99 ... success", "Checks run: 2, Failures: 0, Errors: 0, Skipped: 0")
    both = cli("check", "queue", "--name", "brought", "--up", "--produce", "2", "--browse", "2", "--consume", "2")
    expect(both, "exists and is not paused ... success", "can send 2 messages to the queue brought ... success", "can browse 2 messages from the queue brought ... success",
           "can consume 2 messages from the queue brought ... success", "Checks run: 4, Failures: 0, Errors: 0")
    missing = cli("check", "queue", "--name", "nope", status=1)
    expect(missing, "Failed to get queue.nope.Paused. Reason: Problem while retrieving attribute Paused")


def test_perf(cli):
    """perf client"""
    said = cli("perf", "client", "--duration", "2", "queue://PERF", silent=False)
    expect(said, "--- SUMMARY", r"result:\s+success", r"total sent:\s+[1-9]", r"total received:\s+[1-9]")


def test_over_amqp(cli):
    """producer, consumer, perf client, over AMQP"""
    amqp = ["--protocol", "AMQP"]
    expect(cli("producer", *amqp, "--destination", "over", "--message-count", "10"), "Produced: 10 messages")
    expect(cli("consumer", *amqp, "--destination", "over", "--message-count", "10"), "Consumed: 10 messages")
    said = cli("perf", "client", *amqp, "--duration", "2", "queue://PERF", silent=False)
    expect(said, "--- SUMMARY", r"result:\s+success", r"total sent:\s+[1-9]", r"total received:\s+[1-9]")


def test_deletions(cli):
    """queue delete, address delete"""
    expect(cli("queue", "delete", "--name", "jq"), r"Queue jq deleted successfully\.")
    expect(cli("queue", "delete", "--name", "jq"), "Failed to delete queue jq. Reason: AMQ229017: Queue jq does not exist")
    expect(cli("address", "delete", "--name", "jaddr"), r"Address jaddr deleted successfully\.")
