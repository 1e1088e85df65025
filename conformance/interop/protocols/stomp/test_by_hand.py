# SPDX-License-Identifier: Apache-2.0
"""The conversation that docs/getting-started/clients.md types by hand: line by line, as a terminal sends it.

CONNECT, SUBSCRIBE, SEND with a receipt, MESSAGE, ACK — with `\\n` as nc sends it and `\\r\\n` as telnet does,
with blank lines before a frame, and with `^@` on a line of its own. Then that page's own lines, as they stand there.
"""

import re
import time

import pytest

from support.paths import REPOSITORY
from support.raw_stomp import RawStomp

PAGE = REPOSITORY / "docs/getting-started/clients.md"
CONNECT = ["CONNECT", "accept-version:1.2", "host:localhost", "", "^@"]
SUBSCRIBE = ["SUBSCRIBE", "id:0", "destination:{queue}", "subscription-type:ANYCAST", "ack:client-individual", "receipt:subscribed", "", "^@"]
SEND = ["SEND", "destination:{queue}", "destination-type:ANYCAST", "persistent:true", "receipt:sent", "", "hello", "^@"]
ACK = ["ACK", "id:{ack}", "receipt:acked", "", "^@"]
DISCONNECT = ["DISCONNECT", "receipt:bye", "", "^@"]


@pytest.fixture(scope="module")
def broker(share_broker):
    return share_broker()


def type_lines(client, lines, end_of_line, **words):
    """Each line in a write of its own; the NUL is followed by the line end that Enter adds."""
    for line in lines:
        client.send(line.format(**words).replace("^@", "\0") + end_of_line)
        time.sleep(0.002)  # a hand is slower than the network: every line arrives as a read of its own


def conversation(port, queue, end_of_line, blank_lines):
    with RawStomp(port) as client:
        client.send(end_of_line * blank_lines)
        type_lines(client, CONNECT, end_of_line)
        client.expect("CONNECTED", version="1.2")
        client.send(end_of_line * blank_lines)
        type_lines(client, SUBSCRIBE, end_of_line, queue=queue)
        client.expect("RECEIPT", receipt_id="subscribed")
        type_lines(client, SEND, end_of_line, queue=queue)
        # The message is on its way before or after its receipt: both orders are right.
        frames = {}
        for _ in range(2):
            frame = client.frame()
            assert frame is not None, "the broker closed the connection after SEND"
            frames[frame[0]] = frame
        assert set(frames) == {"RECEIPT", "MESSAGE"}, f"after SEND came {frames}"
        assert frames["RECEIPT"][1]["receipt-id"] == "sent", frames
        _, headers, body = frames["MESSAGE"]
        assert headers["subscription"] == "0" and headers["destination"] == queue, headers
        assert body.strip() == b"hello", body
        client.send(end_of_line * blank_lines)
        type_lines(client, ACK, end_of_line, ack=headers["ack"])
        client.expect("RECEIPT", receipt_id="acked")
        type_lines(client, DISCONNECT, end_of_line)
        client.expect("RECEIPT", receipt_id="bye")


def nothing_left(port, queue):
    """The acknowledged message is gone: a sentinel is what comes first."""
    with RawStomp(port) as client:
        client.connect()
        client.send(f"SEND\ndestination:{queue}\ndestination-type:ANYCAST\nreceipt:s\n\nsentinel\0")
        client.expect("RECEIPT", receipt_id="s")
        client.send(f"SUBSCRIBE\nid:1\ndestination:{queue}\nsubscription-type:ANYCAST\nack:auto\n\n\0")
        assert client.expect("MESSAGE")[2] == b"sentinel"


@pytest.mark.parametrize(("name", "end_of_line", "blank_lines"), [
    ("nc", "\n", 0),
    ("telnet", "\r\n", 0),
    pytest.param("blank-lines", "\n", 3, marks=pytest.mark.hind_only),
    pytest.param("telnet-blank-lines", "\r\n", 2, marks=pytest.mark.hind_only),
])
def test_a_conversation_typed_line_by_line(broker, name, end_of_line, blank_lines):
    conversation(broker.port("stomp"), f"hand.{name}", end_of_line, blank_lines)
    nothing_left(broker.port("stomp"), f"hand.{name}")


def manual_blocks():
    """The indented blocks of the manual's typed conversation: what is typed first, and the ACK."""
    chapter = PAGE.read_text(encoding="utf-8").split("typed by hand", 1)[1]
    blocks, block = [], []
    for line in chapter.splitlines():
        if line.startswith("    "):
            block.append(line[4:])
        elif not line and block:
            block.append("")
        elif block:
            blocks.append(block)
            block = []
        if len(blocks) == 2:
            return [(block if block[-1] else block[:-1]) for block in blocks]
    raise AssertionError("docs/getting-started/clients.md has no typed conversation of two blocks")


@pytest.mark.parametrize("end_of_line", ["\n", "\r\n"], ids=["nc", "telnet"])
def test_the_lines_of_the_manual_work_as_typed(broker, end_of_line):
    first, acknowledgement = manual_blocks()
    with RawStomp(broker.port("stomp")) as client:
        type_lines(client, first, end_of_line)
        client.expect("CONNECTED", version="1.2")
        frames = {frame[0]: frame for frame in (client.frame(), client.frame()) if frame}
        assert set(frames) == {"RECEIPT", "MESSAGE"}, f"after SEND came {frames}"
        assert frames["MESSAGE"][2].strip() == b"Hello", frames
        ack = frames["MESSAGE"][1]["ack"]
        type_lines(client, [re.sub(r"^id:\(.*\)$", lambda _: f"id:{ack}", line) for line in acknowledgement], end_of_line)
        client.expect("RECEIPT")
