# SPDX-License-Identifier: Apache-2.0
"""Each client sends to each client: text, bytes and maps over queues and topics, transactions, and selectors.

`artemis-2.44.0.json` has the grade of each of the 512 cells with Artemis: `ok`, a list of what changed on the way, `FAIL …`, or `n/a`
if a client cannot express the cell. Hind's grade must be as good or better. `--against=artemis --set record=FILE` writes such a file.
"""

import json
import uuid
from contextlib import ExitStack, closing
from functools import cache
from pathlib import Path

import pytest

from protocols.matrix.agents import MAP, PROPERTIES, Unsupported, body_of, start, typed, typed_body

pytestmark = pytest.mark.needs("mvn", "java", "node", "go")

ARTEMIS = json.loads(Path(__file__).with_name("artemis-2.44.0.json").read_text(encoding="utf-8"))
ARRIVAL_MS = 5000


@pytest.fixture(scope="module")
def agent(share_broker, tmp_path_factory):
    """A function from the name of a client to its agent, which starts at the first use."""
    broker = share_broker()
    with ExitStack() as agents:
        yield cache(lambda name: agents.enter_context(closing(start(name, broker, tmp_path_factory.mktemp(name)))))


@pytest.fixture(scope="module")
def grades(setting):
    collected = {}
    yield collected
    if file := setting("record", ""):
        Path(file).write_text(json.dumps(collected, indent=1, ensure_ascii=False, sort_keys=True), encoding="utf-8")


def body_changes(kind, id, body):
    (form, value), (sent_form, sent) = body, typed_body(body_of(kind, id))
    if form != sent_form:
        is_same = ((sent_form, form) == ("text", "bytes") and value == sent.encode().hex()
                   or (sent_form, form) == ("bytes", "text") and value.encode("latin1", "replace").hex() == sent)
        return [f"body:{sent_form}->{form}" + "(value differs)" * (not is_same)]
    if kind == "map":
        return [f"map.{name}:{value.get(name, ['missing'])[0]}" for name in MAP if value.get(name) != sent[name]]
    return ["body value differs"] * (value != sent)


def property_changes(found):
    missing = [name for name in PROPERTIES if name not in found]
    other_value = [name for name, sent in PROPERTIES.items() if name in found and str(found[name][1]).lower() != str(typed(sent)[1]).lower()]
    other_type = [name for name, sent in PROPERTIES.items() if name not in missing + other_value and found[name] != typed(sent)]
    if missing:
        yield "props:none" if len(missing) == len(PROPERTIES) else f"props missing:{','.join(missing)}"
    if other_type:
        yield "props as str" if len(other_type) == len(PROPERTIES) - 1 else f"props type:{','.join(other_type)}"
    if other_value:
        yield f"props value:{','.join(other_value)}"


def transfer(sender, receiver, address, domain, kind):
    id = uuid.uuid4().hex[:8]
    if domain == "topic":
        receiver.sub(address, domain)
    sender.send(address, domain, kind, id)
    if domain == "queue":
        receiver.sub(address, domain)
    if not (message := receiver.recv(address, ARRIVAL_MS)):
        return "FAIL nothing arrived"
    notes = [*body_changes(kind, id, message["body"]), *property_changes(message["props"])]
    notes += ["not durable"] * (not message["durable"])
    notes += [f"corr:{(message['corr'] or 'none')[:24]}"] * (message["corr"] != f"corr-{id}")
    notes += [f"type:{message['type']}"] * (message["type"] != f"kind-{kind}")
    return "; ".join(notes) or "ok"


def transaction(sender, receiver, observer, address):
    sender.send(address, "queue", "text", "c", tx="commit")
    sender.send(address, "queue", "text", "r", tx="rollback")
    receiver.sub(address, "queue", tx="begin")
    faults = []
    message = receiver.recv(address, ARRIVAL_MS)
    if not message or not str(message["body"][1]).endswith(("c", b"c".hex())):
        faults.append("committed message did not arrive")
    if receiver.recv(address, 400):
        faults.append("rolled-back message arrived")
    receiver.end(address, "rollback")
    if not (message := receiver.recv(address, ARRIVAL_MS)):
        faults.append("not redelivered after rollback")
    elif not message["redelivered"]:
        faults.append("redelivered flag not set")
    receiver.end(address, "commit")
    receiver.unsub(address)
    observer.sub(address, "queue")
    if observer.recv(address, 300):
        faults.append("message still there after commit")
    observer.unsub(address)
    return f"FAIL {'; '.join(faults)}" if faults else "ok"


def selection(sender, receiver, address, has_types):
    for id in "one", "two":
        sender.send(address, "queue", "text", id)
    receiver.sub(address, "queue", "p_id = 'two' AND p_str LIKE 'v%'" + " AND p_int BETWEEN 5 AND 9 AND p_bool = TRUE" * has_types)
    message, extra = receiver.recv(address, ARRIVAL_MS), receiver.recv(address, 200)
    if not message:
        return "FAIL nothing arrived"
    if message["props"].get("p_id") != ["str", "two"]:
        return "FAIL wrong message"
    return "FAIL extra message" if extra else "ok"


def grade_of(cell, agent):
    subject, kind, sending, receiving = parts = cell.replace(">", "/").split("/")
    address, sender, receiver = ".".join(["matrix", *parts]), agent(sending), agent(receiving)
    try:
        if subject == "tx":
            return transaction(sender, receiver, agent("core"), address)
        if subject == "selector":
            return selection(sender, receiver, address, has_types=sending not in ("stomp", "mqtt"))
        return transfer(sender, receiver, address, subject, kind)
    except Unsupported:
        return "n/a"
    finally:
        receiver.unsub(address)


def is_as_good(grade, baseline):
    def rank(it):
        return 0 if it.startswith("FAIL") else {"n/a": 1, "ok": 3}.get(it, 2)

    if rank(grade) == rank(baseline) == 2:
        # Properties that arrive as strings are better than none.
        return set(grade.split("; ")) <= set(baseline.replace("props:none", "props:none; props as str").split("; "))
    return rank(grade) >= rank(baseline)


@pytest.mark.parametrize("cell", ARTEMIS)
def test_cell_is_as_good_as_with_artemis(agent, grades, cell):
    grade = grades[cell] = grade_of(cell, agent)
    assert is_as_good(grade, ARTEMIS[cell]), f"{grade}; with Artemis: {ARTEMIS[cell]}"
