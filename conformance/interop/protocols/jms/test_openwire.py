# SPDX-License-Identifier: Apache-2.0
"""The JMS scenarios, and those of OpenWire, with ActiveMQ Classic's client of several releases.

`--set only=NAME,NAME` selects among the scenarios of `test_scenarios`.
"""


import pytest
from proton import Message, byte, symbol

from protocols.jms.cutter import Cutter
from protocols.jms.stories import asked_over_amqp, asked_over_mqtt, killed_between_phases, resources
from support.broker import acceptor_parameters, address_setting, changes
from support.jms import OPENWIRE, Project
from support.qpid_proton import Capability, Shape, dynamic
from support.qpid_proton import Client as Amqp

pytestmark = pytest.mark.needs("mvn", "java")
newest_client_only = pytest.mark.parametrize("project", ["activemq-client-6.4.0"], indirect=True)


def forbid(xml):
    """A change of broker.xml: no role has a permission on the address `forbidden`."""
    setting = '<security-setting match="forbidden"><permission type="send" roles="none"/></security-setting>'
    return xml.replace("<security-settings>", f"<security-settings>\n{setting}", 1)


@pytest.fixture(scope="module", params=OPENWIRE)
def project(request):
    return Project(request.param)


@pytest.fixture(scope="module")
def configure(project):
    names = project.names()
    small = [(f"q.{name}", "BLOCK") for name in names if name.startswith("blocked-")] + [("q.exceptions", "FAIL")]
    full = [address_setting(match, max_size_bytes=300_000, address_full_policy=policy) for match, policy in small]
    early_checks = acceptor_parameters("artemis", maxInactivityDurationInitalDelay=100)
    endless = [address_setting(match, max_delivery_attempts=-1) for match in ["q.cuts", "q.cuts-xa"]]
    return changes(resources(names), forbid, early_checks, *endless, *full)


@pytest.fixture
def broker(start_broker, configure):
    broker = start_broker(configure=configure, anonymous=False)
    yield broker
    broker.assert_alive()


def test_scenarios(project, broker, setting):
    assert project.run(broker, *filter(None, setting("only", "").split(",")))


def test_prepared_branches_survive_a_kill(project, broker):
    killed_between_phases(project, broker)


@newest_client_only
@pytest.mark.parametrize("story", [asked_over_mqtt, asked_over_amqp])
def test_story(project, broker, story):
    story(project, broker)


@newest_client_only
def test_cut_repeatedly(project, broker):
    """The sockets of `failover:` clients are cut four times a second."""
    direct = broker.port(project.acceptor)
    with Cutter(direct, 0.25) as cutter:
        assert project.run(broker, "cuts:local", "cuts-xa:branches", port=cutter.port, properties=[f"hind.direct.port={direct}"])


@newest_client_only
def test_answered_at_dynamic_node(project, broker):
    """An OpenWire client replies to the temporary queue of an AMQP client, which names it as Qpid JMS does."""
    with Amqp(broker) as asking:
        answers = asking.receiver(None, Shape(dynamic))
        question = Message(body="which?", reply_to=answers.address, annotations={symbol("x-opt-jms-reply-to"): byte(2)})
        asking.send("q.dynamic", question, options=[Capability("queue")])
        assert project.run(broker, "dynamic:answer")
        assert [answers.accept().message.body for _ in range(2)] == ["named", "anonymous"]


def classic_features(xml):
    """A change of broker.xml: advisories, virtual topics, and a retroactive address."""
    rules = "Consumer.*.%3E%3B2,Aware.*.%3E%3B2%3BselectorAware=true"
    xml = xml.replace("supportAdvisory=false", f"supportAdvisory=true;virtualTopicConsumerWildcards={rules}", 1)
    return address_setting("retroactive", retroactive_message_count=2)(xml)


@newest_client_only
def test_classic_features(project, start_broker):
    names = [f"classic:{name}" for name in ["connections", "destinations", "consumers", "virtual-topics", "retroactive"]]
    assert project.run(start_broker(configure=classic_features, anonymous=False), *names)
