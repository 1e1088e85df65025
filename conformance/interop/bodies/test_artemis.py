# SPDX-License-Identifier: Apache-2.0
"""Bodies on their way from Artemis to Hind and back, as docs/getting-started/migrating.md describes it."""

import re
import subprocess
from contextlib import ExitStack, closing
from dataclasses import replace
from pathlib import Path

import pytest

from bodies import check, clients, routes
from bodies.artemis import instance, is_exported_unchanged, is_stored_unchanged
from support.broker import PASSWORD, USER, address_setting
from support.manual import Terminal, examples, filled
from support.maven import class_path

pytestmark = pytest.mark.hind_only

DERBY = Path(__file__).with_name("pom.xml")


def fill(broker, trip, is_wanted):
    """Sends the wanted samples, of which the later half is paged, and stops Artemis."""
    trip = replace(trip, samples=list(filter(is_wanted, trip.samples)))
    clients.subscribe_mqtt(broker).close()
    trip.send(broker)
    routes.assert_paging(broker)
    broker.stop(120)
    return trip.samples


def paging(trip):
    return address_setting(clients.TOPIC, max_size_messages=len(trip.samples) // 2)


def upgrade(hind, broker):
    return subprocess.run([hind, "upgrade", broker.instance], capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.needs("mvn")
def test_a_jdbc_store_is_refused_with_the_steps_that_move_its_messages(trip, hind, artemis):
    libraries = Path(class_path("derby", pom=DERBY).split(":")[1]).parent
    with instance(artemis, clients.QUEUES, paging(trip), flags=["--jdbc"], jars=libraries.glob("*.jar")) as broker, ExitStack() as terminals:
        sent = fill(broker, trip, is_exported_unchanged)
        start = subprocess.run([hind, "run", "--instance", broker.instance], capture_output=True, text=True, timeout=120, check=False)
        for refused in [start, upgrade(hind, broker)]:
            assert refused.returncode == 1
            assert re.search(r"database-store.*`artemis data exp`.*remove <store>.*`hind data imp`", refused.stdout + refused.stderr)

        values = {"INSTANCE": str(broker.instance), "USER": USER, "PASSWORD": PASSWORD}
        # The first command counts the messages of the running Artemis.
        _, script = filled(examples("docs/getting-started/migrating.md", "## A JDBC store"), values).split("\n", 1)
        counts = terminals.enter_context(closing(Terminal(hind, broker.home, seconds=300))).run(script)
        assert len(re.findall(rf"^\|for-\S+ *\|bodies *\| *0 *\| *{len(sent)} *\|", counts, re.MULTILINE)) == len(clients.RECEIVERS), counts
        found = check.problems(trip.jars, broker, sent)
    assert not found, "\n".join(found)


@pytest.mark.given("--full")
def test_every_body_of_artemiss_files_is_imported(trip, hind, artemis):
    with instance(artemis, clients.QUEUES, paging(trip)) as broker:
        sent = fill(broker, trip, is_stored_unchanged)
        assert upgrade(hind, broker).returncode == 0
        broker.start()
        found = check.problems(trip.jars, broker, sent)
    assert not found, "\n".join(found)


@pytest.mark.given("--full")
def test_artemis_loads_every_body_of_hinds_export(trip, artemis):
    export = routes.export(trip)
    with instance(artemis) as broker:
        # The other consumers would test Artemis's conversions.
        found = check.problems(trip.jars, routes.load(broker, export, "--commit-interval", "1"), trip.samples, ["core"])
    assert not found, "\n".join(found)
