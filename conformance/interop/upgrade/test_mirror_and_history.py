# SPDX-License-Identifier: Apache-2.0
"""A pair of --previous-hind and the program under test keeps a history, and is the source or the target of a mirror."""

import pytest

from sites.dual import await_agreement, mirror_to, site, start_on, switch
from sites.linked import addresses, connected
from support.broker import Broker, changes, free_offsets, wait_until
from support.replicated_pair import ReplicatedPair
from upgrade.clients import SECONDS, Stomp
from upgrade.journal import format_level
from upgrade.load import CONFIGURE, PADDING
from upgrade.steps import replace, start_load, use_program

pytestmark = [pytest.mark.given("--previous-hind"), pytest.mark.previous_level(3, or_later=True)]

# The load's queues that are mirrored. Only `consumed` has a consumer.
MIRRORED = list(PADDING)
MIRROR = f'<mirror address-filter="{",".join(MIRRORED)}"/>'
STREAM = "paged;x-stream-offset=first"
READER = f"{STREAM};x-stream-consumer=reader"
HISTORY = changes(CONFIGURE, addresses(" ".join(MIRRORED)),
                  lambda xml: xml.replace('match="paged">', 'match="paged"><history-enabled>true</history-enabled>'))


def take(broker, name, count):
    """Consumes messages of a queue or stream, and returns their headers and ids."""
    with Stomp(broker.port("stomp")) as reader:
        reader.subscribe(name, "auto")
        return [(headers, body.decode().rstrip(".")) for headers, body in (reader.message() for _ in range(count))]


def counts(broker):
    with Stomp(broker.port("stomp")) as client:
        return {queue: client.count(queue) for queue in MIRRORED}


class Reader:
    """A named stream consumer that reads a few messages at each visit, and must continue where it stopped."""

    def __init__(self):
        self.next = 0

    def visit(self, broker):
        with Stomp(broker.port("stomp")) as client:
            offsets = [int(it["x-stream-offset"]) for it in client.read_stream(READER, 5)]
        assert offsets == list(range(self.next, self.next + 5))
        self.next += 5


def fail_over_both_ways(pair, load, programs):
    """Each broker takes over from the other, and each rejoins after `kill -9`. The backup serves in the end."""
    visit = Reader().visit
    visit(pair.primary)
    replace(pair, load, pair.primary, programs["primary"], kill=True, while_down=lambda _: visit(pair.backup))
    visit(pair.primary)
    replace(pair, load, pair.backup, programs["backup"], kill=True)
    pair.fail_over(kill=True)
    load.make_progress()
    visit(pair.backup)


def assert_mirrored_and_kept(load, source, target):
    """Both sites have the same messages in their queues, and each acknowledged one in their histories."""
    load.stop()
    with Stomp(source.port("stomp")) as client:
        wait_until(lambda: client.count("$ACTIVEMQ_ARTEMIS_MIRROR_far") == 0, SECONDS, "an idle mirror", pause=0.05)
    wait_until(lambda: counts(target) == counts(source), SECONDS, "equal queues", pause=0.05)
    for queue, count in counts(source).items():
        # The target first, because the source's acknowledgements empty it.
        copies, ids = ([name for _, name in take(site, queue, count)] for site in [target, source])
        assert copies == ids, queue
        load.consumed += ids
        if queue == "paged":
            for broker in [source, target]:
                history = [(int(headers["x-stream-offset"]), name) for headers, name in take(broker, STREAM, count)]
                assert history == list(enumerate(ids))
    assert load.lost(source) == {}


@pytest.mark.parametrize(("upgraded", "is_other_new"), [("primary", False), ("backup", False), ("primary", True)])
def test_a_mixed_pair_that_mirrors_fails_over_both_ways(stack, previous, hind, upgraded, is_other_new):
    target = stack.enter_context(Broker(hind if is_other_new else previous, ["--no-autotune"], configure=HISTORY))
    pair = ReplicatedPair(stack, previous, connected(target.port("amqp"), MIRROR, HISTORY))
    load = start_load(stack, pair.primary, pair.backup)
    programs = {"primary": previous, "backup": previous, upgraded: hind}
    replace(pair, load, getattr(pair, upgraded), hind)
    fail_over_both_ways(pair, load, programs)
    assert_mirrored_and_kept(load, pair.backup, target)


@pytest.mark.parametrize(("upgraded", "is_other_new"), [("primary", False), ("backup", False), ("primary", True)])
def test_a_mixed_pair_that_is_mirrored_to_fails_over_both_ways(stack, previous, hind, upgraded, is_other_new):
    pair = ReplicatedPair(stack, previous, HISTORY)
    first, second = (f"tcp://127.0.0.1:{it.port('amqp')}" for it in [pair.primary, pair.backup])
    configure = connected(pair.primary.port("amqp"), MIRROR, HISTORY, lambda xml: xml.replace(first, f"{first}#{second}"))
    source = stack.enter_context(Broker(hind if is_other_new else previous, ["--no-autotune"], configure=configure))
    load = start_load(stack, source)
    programs = {"primary": previous, "backup": previous, upgraded: hind}
    replace(pair, load, getattr(pair, upgraded), hind)
    fail_over_both_ways(pair, load, programs)
    assert_mirrored_and_kept(load, source, pair.backup)


@pytest.mark.previous_level(4, or_later=True)
def test_a_dual_mirror_is_upgraded_one_site_at_a_time_and_can_then_switch(stack, previous, hind):
    offsets = free_offsets(2)
    new, old = (start_on(stack, program, "127.0.0.1", own, mirror_to(other, is_sync=True), addresses("orders dead"))
                for program, own, other in zip([hind, previous], offsets, offsets[::-1], strict=True))
    for broker, body in [(new, "from new"), (old, "from old")]:
        with Stomp(broker.port("stomp")) as client:
            client.put("orders", body)
            assert client.manage("queue.orders", "moveMessages", "", "dead") == 1
    if format_level(str(previous)) < 5:
        assert "0.5.0" in site(new, "switch").stderr
    else:
        for broker in [old, new]:
            await_agreement(new, old)
            switch(broker)
    old.stop()
    use_program(old, hind)
    old.program = hind
    old.start()
    await_agreement(new, old)
    switch(old)
    assert [body for _, body in take(old, "dead", 2)] == ["from new", "from old"]
