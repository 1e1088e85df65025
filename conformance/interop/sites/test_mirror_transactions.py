# SPDX-License-Identifier: Apache-2.0
"""A site is killed while a large commit crosses its mirror. The target has all of the commit, or none of it."""

import pytest

from sites.linked import SECONDS, Site, addresses, connected
from sites.test_mirror import LARGE, MIRROR, PAGED, compare
from support.broker import changes, wait_until

pytestmark = pytest.mark.hind_only

JOBS = 3_000
HELD = "$ACTIVEMQ_ARTEMIS_MIRROR.held"
QUEUES = changes(PAGED, addresses("in paged.out"))
DURABLE = {"persistent": "true", "destination-type": "ANYCAST", "transaction": "t"}


def jobs(site):
    return site.count("in"), site.count("paged.out")


@pytest.mark.parametrize("is_target_killed", [False, True], ids=["source", "both"])
def test_a_commit_of_3000_jobs_is_whole_at_the_target_after_kill_9(start_broker, hind, is_target_killed):
    target = Site(start_broker(configure=QUEUES))
    source = Site(start_broker(configure=connected(target.broker.port("amqp"), MIRROR.replace("/>", ' sync="true"/>'), QUEUES)))
    assert compare(hind, source, target) == (0, [])
    results = [LARGE, *map(str, range(1, JOBS))]
    worker = source.client()
    worker.begin("t")
    for job in range(JOBS):
        worker.post("SEND", DURABLE | {"destination": "in"}, str(job))
    worker.commit("t")
    assert jobs(target) == (JOBS, 0)
    worker.subscribe("in", consumer__window__size="-1")
    worker.begin("t")
    for result in results:
        worker.post("ACK", {"id": worker.message().headers["ack"], "transaction": "t"})
        worker.post("SEND", DURABLE | {"destination": "paged.out"}, result)
    before = target.manage(f"queue.{HELD}", "getMessagesAdded")
    worker.post("COMMIT", {"transaction": "t"})
    wait_until(lambda: target.manage(f"queue.{HELD}", "getMessagesAdded") > before, SECONDS, "the first event of the commit", pause=0)
    source.broker.kill9()
    worker.drop()
    if is_target_killed:
        target.broker.kill9()
        target.broker.start()
    assert target.manage("broker", "takeOverMirrors") == 1
    wait_until(lambda: jobs(target) in [(JOBS, 0), (0, JOBS)], SECONDS, "all of the commit, or none of it", pause=0.05)
    source.broker.start()
    target.await_count("in", 0)
    target.await_count(HELD, 0)
    assert jobs(target) == (0, JOBS)
    with target.consumer("paged.out") as consumer:
        assert consumer.bodies(JOBS) == results
