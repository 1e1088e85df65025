# SPDX-License-Identifier: Apache-2.0
"""What arrives of a message: each pair of protocols, body type, size and route."""

import itertools
import re
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing
from typing import Any

from differential.messages import amqp, core, mqtt, openwire, stomp
from differential.messages.cell import HOUR_MS, WAIT_SECONDS, Cell, Client, stable
from differential.messages.intended_bodies import BODY_DIFFERENCES
from differential.messages.intended_headers import HEADER_DIFFERENCES
from differential.part import Answer, Part, Run
from support.broker import acceptor_parameters, core_settings

ROUTES = ("plain", "paged", "diverted", "scheduled", "dead-lettered", "expired", "moved", "expiry-capped")
BODIES = {"core": core.BODIES, "amqp": amqp.BODIES, "stomp": stomp.BODIES, "mqtt": mqtt.BODIES, "openwire": openwire.BODIES}
# These have no payload, or are there for their headers.
ONLY_SMALL = ("null-text", "none", "null", "number", "bare", "jms-text")
# Each broker numbers its messages in its own way.
BROKER_IDS = re.compile(r"header message-id|header ack|ORIG.MESSAGE.ID|__HDR_COMMAND_ID")


def all_cells() -> list[Cell]:
    cells: list[Cell] = []
    for sender, receiver, route in itertools.product(BODIES, BODIES, ROUTES):
        sizes = ["small", "large", *(["compressed", "compressed-large"] if sender in ("core", "openwire") else [])]
        for size, body in itertools.product(sizes, BODIES[sender]):
            cell = Cell(len(cells), route, sender, receiver, size, body)
            if exists(cell):
                cells.append(cell)
    return cells


def exists(cell: Cell) -> bool:
    """MQTT cannot schedule, and a message without headers neither expires nor is scheduled."""
    if cell.size != "small" and cell.body in ONLY_SMALL:
        return False
    if (cell.sender, cell.body) == ("openwire", "stream") and cell.size.startswith("compressed"):
        # Artemis misreads a byte array in a compressed stream, and refuses the message.
        return False
    if "openwire" in (cell.sender, cell.receiver) and cell.route != "plain":
        # The other protocols' cells show that routes keep every body. These show the headers.
        is_wanted = cell.size == "small" or (cell.size == "large" and cell.sender == cell.receiver)
        if not is_wanted or cell.body not in ("text", "string"):
            return False
    if cell.route == "expiry-capped":
        return cell.body in ("text", "string", "bare")
    if cell.body == "bare":
        return cell.route not in ("scheduled", "expired")
    return (cell.sender, cell.route) != ("mqtt", "scheduled")


def configure(xml: str) -> str:
    addresses, settings, diverts = "", "", ""
    for cell in all_cells():
        kind = "multicast" if cell.is_topic else "anycast"
        queues = "" if cell.is_topic else f'<queue name="{cell.target}"/>'
        if cell.route == "paged":
            queues += f'<queue name="{cell.target}.filler"><filter string="filler = true"/></queue>'
        addresses += f'<address name="{cell.target}"><{kind}>{queues}</{kind}></address>\n'
        if cell.source != cell.target:
            addresses += f'<address name="{cell.source}"><{kind}><queue name="{cell.source}"/></{kind}></address>\n'
        if cell.route == "diverted":
            diverts += (f'<divert name="{cell.source}.divert"><address>{cell.source}</address>'
                        f"<forwarding-address>{cell.target}</forwarding-address><exclusive>true</exclusive></divert>\n")
        setting = {
            "paged": "<max-size-messages>1</max-size-messages>",
            "dead-lettered": f"<dead-letter-address>{cell.target}</dead-letter-address><max-delivery-attempts>1</max-delivery-attempts>",
            "expiry-capped": f"<max-expiry-delay>{HOUR_MS}</max-expiry-delay>",
            "expired": f"<expiry-address>{cell.target}</expiry-address>",
        }.get(cell.route)
        if setting:
            settings += f'<address-setting match="{cell.source}">{setting}</address-setting>\n'
    xml = xml.replace("</addresses>", f"{addresses}</addresses><diverts>{diverts}</diverts>")
    xml = xml.replace("</address-settings>", f"{settings}</address-settings>")
    # With smaller frames, each large AMQP body arrives in several transfers.
    xml = acceptor_parameters("amqp", maxFrameSize=65536)(xml)
    return str(core_settings(message_expiry_scan_period=200, max_disk_usage=100)(xml))


def cells(run: Run) -> Iterator[tuple[str, Answer]]:
    wanted = [cell for cell in all_cells() if run.wants(cell.name)]
    # The cells of a batch wait for their messages together.
    for (sender, receiver, _), batch in itertools.groupby(wanted, lambda cell: (cell.sender, cell.receiver, cell.route)):
        with ExitStack() as stack:
            operator = stack.enter_context(closing(amqp.Amqp(run)))
            clients = {name: stack.enter_context(closing(connect(run, name))) for name in {sender, receiver}}
            subscribed = [(cell, stack.enter_context(closing(clients[receiver].subscribe(cell)))) for cell in batch]
            sent = [send(cell, clients[sender], operator) for cell, _ in subscribed]
            deadline = time.monotonic() + WAIT_SECONDS
            for (cell, subscription), (sent_id, effects) in zip(subscribed, sent, strict=True):
                answer = subscription.receive(max(3, int(deadline - time.monotonic()))) | effects
                yield cell.name, {field: stable(numbered(field, value), sent_id) for field, value in answer.items()}


def connect(run: Run, protocol: str) -> Client:
    clients: dict[str, Any] = {"core": core.Core, "amqp": amqp.Amqp, "stomp": stomp.Stomp, "mqtt": mqtt.Mqtt, "openwire": openwire.OpenWire}
    client: Client = clients[protocol](run)
    return client


def send(cell: Cell, sender: Client, operator: amqp.Amqp) -> tuple[str | None, Answer]:
    """Sends the message and takes it along its route. Returns its id, and what shows that it took the route."""
    manage = operator.client.manage
    effects: Answer = {}
    if cell.route == "paged":
        operator.fill(cell)
        effects["paging"] = manage(f"address.{cell.target}", "isPaging")
    sent_id = sender.send(cell)
    if cell.route == "dead-lettered":
        # Artemis cannot convert every Core message to AMQP.
        fail_next = sender.roll_back_next if isinstance(sender, core.Core) else operator.reject_next
        fail_next(cell.source, cell.source)
    elif cell.route in ("moved", "scheduled"):
        [queue] = manage(f"address.{cell.target}", "getQueueNames")
        if cell.route == "moved":
            effects["moved"] = manage(f"queue.{cell.source}", "moveMessages", "", queue)
        else:
            effects["scheduled"] = manage(f"queue.{queue}", "getScheduledCount")
            manage(f"queue.{queue}", "deliverScheduledMessages", "")
    return sent_id, effects


def numbered(field: str, value: Any) -> Any:
    return re.sub(r"\d+", "<number>", value) if BROKER_IDS.search(field) else value


PART = Part("messages", configure, cells, BODY_DIFFERENCES + HEADER_DIFFERENCES)
