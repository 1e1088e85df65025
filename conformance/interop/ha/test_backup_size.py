# SPDX-License-Identifier: Apache-2.0
"""A backup's journal stays as small as its primary's, also if the backup reads a removal without the record of what was removed."""

from contextlib import ExitStack

import pytest

from support.broker import address_setting, changes, core_settings, wait_until
from support.replicated_pair import ReplicatedPair
from support.stomp_py import Client, over_stomp

pytestmark = pytest.mark.hind_only

# Eight of these fill a journal file.
FILLER = "x" * 8_000


def segments(broker):
    return {it.name for it in broker.instance.glob("data/journal/hind-data-*.hjn")}


@pytest.mark.parametrize("left", ["pages", "duplicate ids"])
def test_a_backup_that_restarts_after_the_deletion_of_an_address_goes_on_releasing_its_files(hind, left):
    paging = [address_setting("gone", max_size_messages=1)] if left == "pages" else []
    with ExitStack() as stack:
        pair = ReplicatedPair(stack, hind, changes(core_settings(journal_file_size="64K"), *paging))
        client = stack.enter_context(Client(pair.primary.port("stomp")))

        def write(count):
            for _ in range(count):
                client.send("filler", FILLER, persistent="true")
                client.settle(client.message())

        client.subscribe("filler")
        client.subscribe("answers", "2", ack="auto")
        client.send("gone", "in the first file", persistent="true")
        (first,) = segments(pair.backup)
        write(9)
        for number in range(5):
            client.send("gone", "in the second file", persistent="true", **({} if paging else {"_AMQ_DUPL_ID": number}))
        assert over_stomp(client, "broker", _AMQ_OperationName="deleteAddress", parameters=["gone", True])[0]
        client.send("kept", "keeps the second file", persistent="true")
        wait_until(lambda: write(1) or first not in segments(pair.backup), 60, "the release of the first file")
        pair.end(pair.backup, kill=True)
        pair.rejoin(pair.backup)
        write(160)
        assert len(segments(pair.backup)) <= len(segments(pair.primary)) + 2
