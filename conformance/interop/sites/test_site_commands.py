# SPDX-License-Identifier: Apache-2.0
"""`hind site status` and `hind site switch`, and the same status in the console."""

import json
from contextlib import ExitStack

import pytest

from sites.dual import await_agreement, mirror_to, other_site, site, switch
from sites.linked import SECONDS, Site, addresses
from support.broker import Broker, changes, free_offsets, wait_until
from support.browser import Browser
from support.loopback_cluster import SINGLE, LoopbackCluster

pytestmark = pytest.mark.hind_only


@pytest.fixture
def sites(hind):
    offsets = free_offsets(2)
    main, spare = (Broker(hind, ["--name", name], offset=own, configure=changes(mirror_to(other), addresses("orders")))
                   for name, own, other in zip(["main", "spare"], offsets, reversed(offsets), strict=True))
    with main, spare:
        await_agreement(main, spare)
        yield main, spare


def shown(broker):
    """The lines of the status, by their labels."""
    result = site(broker, "status")
    assert result.returncode == 0, result.stderr
    return {line[:17].strip(): line[17:] for line in result.stdout.splitlines()}


def test_the_status_and_the_console_show_what_a_takeover_would_leave_behind(sites):
    main, spare = sites
    status = shown(main)
    assert status["Other site"].startswith("spare (node ") and status["Other site"].endswith("connected, ready")
    assert (status["Active"], status["Takeover there"]) == ("each site for its own messages", "would leave 0 confirmed messages behind")
    spare.kill9()
    Site(main).send("orders", "one", "two", "three")
    wait_until(lambda: "NOT CONNECTED" in shown(main)["Other site"], SECONDS, "the loss of the link")
    status = shown(main)
    assert status["Mirror to there"].startswith("DOWN, sync off, lag ")
    assert status["Takeover there"] == "would leave 3 confirmed messages behind"
    browser = Browser(main)
    browser.log_in()
    page = browser.request("/console/broker-connections").text
    assert [it for it in [*status, status["This site"], status["Active"], status["Takeover there"]] if it not in page] == []


def test_a_planned_switch_waits_for_the_consumers_and_changes_nothing_if_it_times_out(sites):
    main, spare = sites
    switch(main, "--exclusive")
    with Site(main).client() as consumer:
        consumer.subscribe("orders")
        Site(main).send("orders", "held")
        held = consumer.message()
        result = site(spare, "switch", "--timeout", "1000")
        assert (result.returncode, "Switching: draining" in result.stdout, "The switch failed" in result.stderr) == (1, True, True)
        assert shown(main)["Active"] == "this site, exclusively"
        consumer.settle(held)
        Site(spare).send("orders", "still at main")
        consumer.settle(consumer.message())
        assert site(spare, "switch", "--exclusive").stdout.endswith("This site is active now.\n")
        Site(main).send("orders", "at spare")
        with Site(spare).consumer("orders") as other:
            assert other.bodies(1) == ["at spare"]
        Site(main).await_count("orders", 0)
    assert shown(main)["Active"] == "the other site, exclusively"


def test_only_a_forced_switch_works_without_the_other_site(sites):
    main, spare = sites
    main.kill9()
    wait_until(lambda: not other_site(spare)["connected"], SECONDS, "the loss of the link")
    result = site(spare, "switch", "--timeout", "1000")
    assert (result.returncode, "force" in result.stderr) == (1, True)
    [node] = json.loads(site(spare, "switch", "--force", "--json").stdout)["nodes"]
    assert (node["actsOn"], node["switch"]["phase"]) == ("all", "done")
    main.start()
    await_agreement(main, spare)
    assert other_site(main)["active"] == "there"


def test_a_broker_without_a_mirror_has_a_status_but_no_switch(broker):
    assert "has no mirror" in site(broker, "status").stdout
    result = site(broker, "switch", "--force")
    assert (result.returncode, "mirror" in result.stderr) == (1, True)
    assert "--timeout" in site(broker, "switch", "--timeout", "0").stderr


def test_both_commands_cover_a_cluster_and_name_the_node_that_is_down(hind):
    with ExitStack() as stack:
        clusters = [LoopbackCluster(stack, hind, "ab") for _ in range(2)]
        main, spare = ([own.create(it, SINGLE, mirror_to(other.offsets[it])) for it in "ab"] for own, other in (clusters, clusters[::-1]))
        for node in main + spare:
            node.start()
        wait_until(lambda: len(main[0].topology()) == len(spare[0].topology()) == 2, SECONDS, "two clusters", pause=0.1)
        await_agreement(*main, *spare)
        switch(spare[0])
        nodes = json.loads(site(main[0], "status", "--json").stdout)["nodes"]
        assert [it["sites"][0]["active"] for it in nodes] == ["there", "there"]
        main[1].kill9()
        for words, outcome, active in [(["status"], "incomplete", "there"), (["switch"], "Nothing was switched", "there"),
                                       (["switch", "--force"], "Only 1 of 2 nodes", "here")]:
            result = site(main[0], *words)
            assert result.returncode == 1 and outcome in result.stderr and nodes[1]["nodeID"] in result.stderr, result.stderr
            assert other_site(main[0])["active"] == active
