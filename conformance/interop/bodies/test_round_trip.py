# SPDX-License-Identifier: Apache-2.0
"""Every body arrives at a consumer of every protocol as it was sent. `--set seed=N` draws other bodies, and `--set rounds=N` more."""

import base64
import re
from dataclasses import replace

import pytest

from bodies import check, routes
from bodies.clients import RECEIVERS, TOPIC
from bodies.samples import samples

pytestmark = pytest.mark.hind_only


@pytest.mark.parametrize("route", routes.ROUTES.values(), ids=routes.ROUTES)
def test_every_body_arrives_unchanged(trip, route):
    found = check.problems(trip.jars, route(trip), trip.samples)
    assert not found, "\n".join(found)


def test_a_compressed_body_that_was_stored_with_its_compressed_length_arrives_whole(trip):
    """Artemis's `data imp` stores it so, as `producer --data` does if the file states no length."""
    trip = replace(trip, samples=[it for it in trip.samples if it.sender == "core-compressed" and it.size > 200_000])
    target = trip.start_target(routes.ENTRY_QUEUE)
    file = routes.consume_to_file(trip, target)
    messages = file.read_text(encoding="utf-8").split("</message>")
    # The Base64 of a body that stays large is longer than this.
    changed = [re.sub(r'<property name="_AMQ_LARGE_SIZE".*', "", it) if len(it) > 140_000 else it for it in messages]
    assert changed != messages
    file.write_text("</message>".join(changed), encoding="utf-8")

    routes.produce(target, file, TOPIC)
    routes.produce(trip.start(routes.bridging(target)), file, routes.ENTRY)
    found = check.problems(trip.jars, target, trip.samples * 2)
    assert not found, "\n".join(found)


def test_the_check_finds_a_body_with_one_byte_more_and_one_with_one_less(start_broker, artemis):
    chosen = [it for it in samples(1, 1) if it.sender == "openwire-compressed" and it.form == "bytes"]
    trip = routes.Trip(chosen, start_broker, artemis.parents[1] / "lib")
    file = routes.export(trip)
    messages = file.read_text(encoding="utf-8").split("</body>")
    for index, change in [(1, lambda part: part + b"\0"), (4, lambda part: part[:-1])]:
        before, last, after = re.fullmatch(r"(.*CDATA\[)(.*?)(]]>\s*)", messages[index], re.DOTALL).groups()
        messages[index] = before + base64.urlsafe_b64encode(change(base64.urlsafe_b64decode(last))).decode() + after
    file.write_text("</body>".join(messages), encoding="utf-8")

    found = check.problems(trip.jars, routes.load(trip.start(), file), chosen)
    assert found == [f"{sample} to {receiver}: sent {sample.size} bytes, received {sample.size + more} bytes, "
                     f"equal up to {sample.size + min(more, 0)}"
                     for receiver in RECEIVERS for sample, more in [(chosen[1], 1), (chosen[4], -1)]]
