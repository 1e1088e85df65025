# SPDX-License-Identifier: Apache-2.0
"""Writes the golden data of release 0.3.0: three killed brokers with all that level 3 added. See conformance/golden/README.md.

The expectations come from what this script sent, not from what the broker answers.
"""

import argparse
import json
from pathlib import Path

from sites.mirror_link import MirrorLink, command, long
from support.broker import free_offsets, limit_time, wait_until
from support.loopback_cluster import SECONDS, wait
from support.raw_mqtt import CONNACK, PUBLISH
from upgrade.journal import segments, stated_level
from upgrade.write_golden import GOLDEN, Instance, Writer, leave, mqtt_client, mqtt_connect, publish

MIRRORED = "paged.mirrored"
MULTICAST = {"destination-type": "MULTICAST"}


def await_result(writer: Writer, resource: str, operation: str, parameters: list[object], result: object) -> None:
    """The test repeats the request until it has this result."""
    writer.expect_result(resource, operation, parameters, result)
    writer.steps[-1]["await"] = True


def states(node: Writer) -> dict[str, str]:
    return {it["nodeID"]: it["state"] for it in json.loads(node.manage("broker", "listClusterNodes"))}


def forgotten_node(node: Writer, member: Writer, gone: Writer) -> None:
    """The message that waited for the node is on a local subscription afterwards, because there is no dead-letter address."""
    name = gone.manage("broker", "getNodeID")
    wait(lambda: [state for state in states(node).values() if state == "connected"] == ["connected"] * 2, "the cluster")
    node.manage("broker", "createAddress", "news", "MULTICAST")
    gone.stomp.create_subscription("orphaned", "news")
    node.stomp.wait_for_binding("news", "orphaned")
    gone.broker.kill9()
    node.stomp.put("news", "for the forgotten node", MULTICAST)
    wait(lambda: all(states(it)[name] == "unreachable" for it in [node, member]), "the loss of the node")
    node.manage("broker", "forgetNode", name)
    wait(lambda: all(name not in states(it) for it in [node, member]), "both nodes forget it")
    wait(lambda: "orphaned" in node.manage("broker", "getQueueNames") and node.stomp.count("orphaned") == 1, "the message's new queue")
    node.expect_result("address.news", "getRemoteQueueNames", [], [])
    node.expect_result("queue.orphaned", "getMessageCount", [], 1)
    node.steps.append({"core": "fqqn://news::orphaned", "expect": [{"body": "for the forgotten node"}]})


def moved_session(node: Writer, member: Writer) -> None:
    """A session of the member, with a message in flight and one that waits, moves to the node."""
    queue = "roamer.devices.*"
    roamer, publisher = mqtt_client(member, "roamer"), mqtt_client(member, "publisher", 5, clean=True)
    roamer.subscribe("devices/+", 1)
    publish(publisher, "devices/a", "in flight")
    sent = roamer.expect(PUBLISH).id
    leave(roamer)
    publish(publisher, "devices/b", "waiting")
    leave(publisher)
    roamer = mqtt_client(node, "roamer")
    ids = [roamer.expect(PUBLISH).id for _ in range(2)]
    assert ids[0] == sent
    leave(roamer)
    wait(lambda: not any("roamer" in it for it in member.manage("broker", "getQueueNames")), "the end of the move")
    member.expect_result("broker", "getQueueNames", [], {"$lacks": queue})
    node.expect_result(f"queue.{queue}", "getMessageCount", [], 2)
    node.expect_packets([mqtt_connect("roamer")], [
        {"kind": CONNACK, "present": True}, {"topic": "devices/a", "payload": "in flight", "dup": True, "id": ids[0]},
        {"topic": "devices/b", "payload": "waiting", "dup": True, "id": ids[1]}])


def router_cache(node: Writer) -> None:
    """The test asks for the keys of one target first, which a round robin without the cache would answer differently."""
    def target(key: str) -> str:
        answer = wait_until(lambda: node.manage("connectionrouter.cached", "getTargetAsJSON", key), SECONDS, "the quorum", pause=0.05)
        return str(json.loads(answer)["nodeID"])

    targets = {key: target(key) for key in [f"key-{number}" for number in range(4)]}
    assert len(set(targets.values())) == 2
    # The answer does not wait for the journal.
    wait(lambda: any(b"cached\0key-3" in it for it in segments(node.broker.instance / "data")), "the stored cache")
    for key in sorted(targets, key=lambda key: targets[key]):
        await_result(node, "connectionrouter.cached", "getTargetAsJSON", [key], {"nodeID": targets[key]})


def history_and_stamps(node: Writer) -> None:
    bodies = [f"kept {number:02} " + "." * 40 for number in range(24)]
    for body in bodies:
        node.stomp.put("history.kept", body, MULTICAST)
    stream = "history.kept;x-stream-offset=first"
    node.stomp.read_stream(f"{stream};x-stream-consumer=billing", 5)
    messages = [{"x-stream-offset": str(offset), "body": body} for offset, body in enumerate(bodies)]
    node.steps.append({"stomp": stream, "expect": messages})
    node.steps.append({"stomp": f"{stream};x-stream-consumer=billing", "expect": messages[5:]})

    node.manage("broker", "addAddressSettings", "stamped", json.dumps({"stampNodeId": True}))
    node.stomp.put("stamped", "stored")
    node.steps.append({"send": {"destination": "stamped"}, "body": "new"})
    stamp = {"_HIND_NODE_ID": node.manage("broker", "getNodeID")}
    node.expect_messages("stomp", "stamped", [stamp | {"body": body} for body in ["stored", "new"]])


def mirror(node: Writer, target: Writer, folder: Path) -> None:
    """The target dies with paged messages and an early acknowledgement. The source then has sends and acknowledgements for it."""
    bodies = [f"mirrored {number:02} " + "." * 40 for number in range(30)]
    for body in bodies[:20]:
        node.stomp.put(MIRRORED, body)
    node.lose_consumer(MIRRORED, 20, bodies[:2])
    wait(lambda: node.stomp.count("$ACTIVEMQ_ARTEMIS_MIRROR_dr") == 0, "the mirror's events")
    wait(lambda: target.stomp.count(MIRRORED) == 18, "the acknowledgements")
    with MirrorLink(target.port) as other_site:
        other_site.attach().event(command("postAck", long(21), MIRRORED))
    target.broker.kill9()
    target.broker.save(folder / "mirror-target")
    target.expect_result(f"queue.{MIRRORED}", "getMessageCount", [], 18)
    target.expect_result("broker", "getPendingMirrorAcks", [], 1)
    target.save(folder / "mirror-target.json")

    acknowledged = [*bodies[:2], bodies[5], bodies[12]]
    node.lose_consumer(MIRRORED, 18, acknowledged)
    for body in bodies[20:]:
        node.stomp.put(MIRRORED, body)
    left = [body for body in bodies if body not in acknowledged]
    await_result(node, "queue.$ACTIVEMQ_ARTEMIS_MIRROR_dr", "getMessageCount", [], 0)
    node.expect_result(f"queue.{MIRRORED}", "getMessageCount", [], len(left))
    target.steps.clear()
    await_result(target, f"queue.{MIRRORED}", "getMessageCount", [], len(left))
    target.expect_bodies(MIRRORED, left)
    target.save(folder / "caught-up.json")


def write(program: Path, folder: Path) -> None:
    first, second, third, fourth = free_offsets(4)
    links = (GOLDEN / "links.xml").read_text().replace("@TARGET_PORT@", str(61616 + fourth))
    brokers = [Instance(program, fourth), Instance(program, second, "", first, ""), Instance(program, first, "", second, links),
               Instance(program, third, "", second, "")]
    brokers[2].keep_histories()
    with brokers[0], brokers[1], brokers[2], brokers[3]:
        target, member, node, gone = map(Writer, brokers)
        forgotten_node(node, member, gone)
        moved_session(node, member)
        router_cache(node)
        history_and_stamps(node)
        folder.mkdir()
        mirror(node, target, folder)
        for name, writer in [("node", node), ("member", member)]:
            writer.broker.kill9()
            assert stated_level(writer.broker.instance / "data") == 3
            writer.broker.save(folder / name)
            writer.save(folder / f"{name}.json")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--hind", required=True, type=Path, help="the program of release 0.3.0")
    parser.add_argument("--into", type=Path, default=GOLDEN / "release-0.3.0", help="a new folder (default: %(default)s)")
    options = parser.parse_args()
    if options.into.exists():
        parser.error(f"{options.into} exists. Golden data is never rewritten; name another folder with --into.")
    limit_time(300)
    write(options.hind, options.into)


if __name__ == "__main__":
    main()
