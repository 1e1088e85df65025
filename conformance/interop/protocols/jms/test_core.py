# SPDX-License-Identifier: Apache-2.0
"""The JMS scenarios with Artemis's own clients of several releases, and with HornetQ's.

`--set only=NAME,NAME` selects among the scenarios of `test_scenarios`.
"""

from contextlib import ExitStack

import pytest

from protocols.jms.cutter import Cutter
from protocols.jms.stories import asked_over_amqp, asked_over_mqtt, killed_between_phases, resources
from support.broker import acceptor_parameters, changes
from support.jms import CORE, Project
from support.replicated_pair import REDIRECT, ReplicatedPair

pytestmark = pytest.mark.needs("mvn", "java")


@pytest.fixture(scope="module", params=CORE)
def project(request):
    return Project(request.param)


@pytest.fixture(scope="module")
def configure(project):
    return resources(project.names())


@pytest.fixture
def broker(start_broker, configure):
    broker = start_broker(configure=configure)
    yield broker
    broker.assert_alive()


def test_scenarios(project, broker, setting):
    assert project.run(broker, *filter(None, setting("only", "").split(",")))


@pytest.mark.parametrize("story", [killed_between_phases, asked_over_mqtt, asked_over_amqp])
def test_story(project, broker, story):
    story(project, broker)


@pytest.mark.hind_only
def test_a_client_of_a_pair_outlives_the_passive_broker_that_relays_it(project, hind, configure):
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, configure, REDIRECT, anonymous=False)
        passive = [f"hind.passive.port={pair.backup.port(project.acceptor)}", f"hind.passive.pid={pair.backup.process.pid}"]
        assert project.run(pair.primary, "pair:connect", "pair:outlive-relay", properties=passive)


@pytest.mark.hind_only
def test_clients_of_a_secured_pair_fail_over(project, hind, configure):
    # HornetQ's client takes a backup only if it has connected to the port that the broker announces.
    prefixes = acceptor_parameters("artemis", anycastPrefix="jms.queue.", multicastPrefix="jms.topic.")
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, changes(configure, prefixes), REDIRECT, anonymous=False)
        properties = [f"hind.passive.port={pair.backup.port('core')}", f"hind.active.pid={pair.primary.process.pid}"]
        assert project.run(pair.primary, "pair:fail-over", port=pair.primary.port("core"), properties=properties)


@pytest.mark.parametrize("project", ["artemis-jms-client-2.44.0"], indirect=True)
def test_a_session_survives_a_cut_each_second(project, start_broker, configure):
    """For a minute; nothing is lost and nothing comes twice."""
    broker = start_broker(configure=changes(configure, acceptor_parameters("artemis", coreReattachWithoutLogin="true")))
    with Cutter(broker.port(project.acceptor), 1) as cutter:
        assert project.run(broker, "cuts:load", port=cutter.port), f"after {cutter.cuts} cuts"
    broker.assert_alive()


@pytest.mark.parametrize("project", ["artemis-jms-client-2.44.0", "artemis-jakarta-client-2.57.0"], indirect=True)
def test_a_session_that_cannot_reattach_holds_no_message_back(project, broker):
    """2.44 cannot prove its password, and 2.57 does not ask."""
    with Cutter(broker.port(project.acceptor), 1) as cutter:
        assert project.run(broker, "cuts:recreate", port=cutter.port, properties=["hind.cuts.seconds=5"])
    assert cutter.cuts > 0
