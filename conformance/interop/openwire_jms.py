#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the JMS scenarios of `jms/`, and those of OpenWire, with ActiveMQ Classic's client of several releases.

Needs `mvn` and `java`; Maven fetches the clients from its registry.
"""

import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from proton import Message, byte, symbol

from amqp_proton.client import Capability, Shape, dynamic
from amqp_proton.client import Client as Amqp
from cutter import Cutter
from jms import Project, asked_over_amqp, asked_over_mqtt, killed_between_phases, resources
from support.broker import Broker, acceptor_parameters, address_setting, arguments, changes, limit_time

# Label → profile of pom.xml, the folder of its factory, and the acceptor it dials.
CLIENTS = {
    "activemq-client-5.15.16": ("openwire-5.15", "openwire", "core"),
    "activemq-client-5.19.1": ("openwire-5.19", "openwire", "core"),
    "activemq-client-6.3.1": ("openwire-6", "openwire", "core"),
}
# The stories that take long run only with this client, unless they are named.
NEWEST = "activemq-client-6.3.1"


def forbid(xml: str) -> str:
    """A change of broker.xml: no role has a permission on the address `forbidden`."""
    setting = '<security-setting match="forbidden"><permission type="send" roles="none"/></security-setting>'
    return xml.replace("<security-settings>", f"<security-settings>\n{setting}", 1)


def configuration(names: list[str]) -> Callable[[str], str]:
    small = [(f"q.{name}", "BLOCK") for name in names if name.startswith("blocked-")] + [("q.exceptions", "FAIL")]
    full = [address_setting(match, max_size_bytes=300_000, address_full_policy=policy) for match, policy in small]
    early_checks = acceptor_parameters("artemis", maxInactivityDurationInitalDelay=100)
    endless = [address_setting(match, max_delivery_attempts=-1) for match in ["q.cuts", "q.cuts-xa"]]
    configure: Callable[[str], str] = changes(resources(names), forbid, early_checks, *endless, *full)
    return configure


def cut_repeatedly(project: Project, broker: Broker) -> bool:
    """The sockets of `failover:` clients are cut four times a second."""
    direct = broker.port(project.acceptor)
    with Cutter(direct, 0.25) as cutter:
        passed: bool = project.run(broker, "cuts:local", "cuts-xa:branches", port=cutter.port, properties=[f"hind.direct.port={direct}"])
        print(f"        {cutter.cuts} cuts")
    return passed


def answered_at_dynamic_node(project: Project, broker: Broker) -> bool:
    """An OpenWire client replies to the temporary queue of an AMQP client, which names it as Qpid JMS does."""
    with Amqp(broker) as asking:
        answers = asking.receiver(None, Shape(dynamic))
        question = Message(body="which?", reply_to=answers.address, annotations={symbol("x-opt-jms-reply-to"): byte(2)})
        asking.send("q.dynamic", question, options=[Capability("queue")])
        if not project.run(broker, "dynamic:answer"):
            return False
        assert [answers.accept().message.body for _ in range(2)] == ["named", "anonymous"]
    return True


def classic_features(xml: str) -> str:
    """A change of broker.xml: advisories, virtual topics, and a retroactive address."""
    rules = "Consumer.*.%3E%3B2,Aware.*.%3E%3B2%3BselectorAware=true"
    xml = xml.replace("supportAdvisory=false", f"supportAdvisory=true;virtualTopicConsumerWildcards={rules}", 1)
    return str(address_setting("retroactive", retroactive_message_count=2)(xml))


def with_classic_features(project: Project, broker: Broker) -> bool:
    """These scenarios need another acceptor, and so a broker of their own."""
    names = [f"classic:{name}" for name in ["connections", "destinations", "consumers", "virtual-topics", "retroactive"]]
    with Broker(broker.program, configure=classic_features, anonymous=False) as configured:
        passed: bool = project.run(configured, *names)
        if not passed:
            configured.print_log()
    return passed


STORIES = {"xa": killed_between_phases, "mqtt": asked_over_mqtt, "amqp": asked_over_amqp, "cuts": cut_repeatedly,
           "dynamic": answered_at_dynamic_node, "classic": with_classic_features}


def main() -> int:
    parser = arguments(__doc__.splitlines()[0])
    parser.add_argument("--client", action="append", choices=CLIENTS, help="only this one; may be given again")
    parser.add_argument("names", nargs="*", help=f"only these scenarios; also {', '.join(STORIES)}")
    options = parser.parse_args()
    limit_time(options.seconds)
    failed = []
    with tempfile.TemporaryDirectory(prefix="hind-openwire.") as scratch:
        for label in options.client or CLIENTS:
            project = Project(label, Path(scratch), CLIENTS)
            plain = [name for name in options.names if name not in STORIES]
            by_default = STORIES if label == NEWEST else ["xa"]
            stories = [name for name in STORIES if name in (options.names or by_default)]
            with Broker(options.hind, configure=configuration(project.names()), anonymous=False) as broker:
                passed = project.run(broker, *plain) if plain or not options.names else True
                for story in stories:
                    passed &= STORIES[story](project, broker)
                broker.assert_alive()
                if not passed:
                    failed.append(label)
                    broker.print_log()
    print(f"FAILED with {', '.join(failed)}" if failed else "every scenario passed with every client")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
