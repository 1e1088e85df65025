# SPDX-License-Identifier: Apache-2.0
"""A full address fails a transacted producer once, and the broker stores exactly the messages of the commits that succeeded."""

import subprocess
from itertools import product

import pytest

from support.broker import address_setting, changes
from support.maven import JAVA, class_path, sources

pytestmark = pytest.mark.needs("mvn", "java")

CLIENTS = ["core", "core-xa", "openwire", "openwire-window", "openwire-xa", "amqp"]
POLICIES = {
    "fail": {"address_full_policy": "FAIL", "max_size_messages": 10},
    "page": {"address_full_policy": "PAGE", "max_size_messages": 2, "page_limit_messages": 10, "page_full_policy": "FAIL",
             "max_size_bytes": "10M", "page_size_bytes": "1M"},
}
QUEUES = [".".join(it) for it in product(POLICIES, CLIENTS, ["20011", "150001"])]


@pytest.fixture(scope="module")
def outcomes(share_broker):
    broker = share_broker(configure=changes(*(address_setting(f"{name}.#", **values) for name, values in POLICIES.items())))
    libraries = class_path("refusals", "matrix", sources("refusals"))
    command = [*JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=off", "-cp", libraries, "hind.interop.Refusals", str(broker.port("core"))]
    lines = subprocess.run([*command, *QUEUES], check=True, stdout=subprocess.PIPE, text=True, timeout=600).stdout.splitlines()
    return {queue: outcome for queue, *outcome in map(str.split, lines)}


@pytest.mark.parametrize("queue", QUEUES)
def test_only_one_commit_fails_and_the_others_are_stored_whole(outcomes, queue):
    committed, stored, *failures = outcomes[queue]
    if ".amqp." in queue:
        # AMQP gives each message an outcome, and Qpid passes every rejection to the listener.
        failures = [it for it in failures if it != "listener"]
    assert (stored, failures) == (committed, ["commit"])
