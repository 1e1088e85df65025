#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Brokers of one cluster see each other, whoever made them: Hind, Artemis, and another Hind that only the first one knows.

    python3 conformance/interop/cluster.py --hind target/release/hind --artemis HOME/bin/artemis

Each is asked for the topology by `check node --peers`. Then one leaves, and comes back. Without --artemis the one in the middle is
Hind, too. After that two replicated pairs are one cluster, and a primary is killed; and a pair of Artemis asks Hind for its vote.
"""

import contextlib
import re
import subprocess

from support.broker import ACTIVE, PASSWORD, USER, Broker, BrokerFailure, Standby, arguments, free_offset, limit_time, ports_at, wait_until
from support.stomp_py import Client
from support.stomp_py import over_stomp

SECONDS = 60  # a JVM on a machine that others use, too
MEMBER = ["--clustered", "--cluster-user", "cluster", "--cluster-password", "cluster-secret"]


def member(program, offset, others):
    """An instance that is told where others are."""
    static = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in others)
    return Broker(program, [*MEMBER, "--static-cluster", static, "--no-autotune", "--nio"], start_seconds=120, offset=offset)


def peers(hind, broker):
    """How many brokers it knows, itself included."""
    def knows(count):
        words = [hind, "check", "node", "--peers", str(count), "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
        return subprocess.run(words, capture_output=True, timeout=60, check=False).returncode == 0
    return max((count for count in range(1, 5) if knows(count)), default=0)


def all_know(hind, brokers, expected):
    for name, broker in brokers.items():
        wait_until(lambda broker=broker: peers(hind, broker) == expected, SECONDS, f"{name} knows {expected} brokers", pause=0.2)
        print(f"{name} knows {expected} brokers", flush=True)


def pairs(hind):
    """Two replicated pairs, each of which names all four brokers."""
    places = offsets(4)
    names = ["primary 1", "backup 1", "primary 2", "backup 2"]
    with contextlib.ExitStack() as stack:
        brokers = {}
        for name, offset in zip(names, places):
            static = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in places if other != offset)
            kind, role = (Standby, ["--backup"]) if "backup" in name else (Broker, [])
            flags = ["--replicated", *role, *MEMBER[1:], "--static-cluster", static]
            brokers[name] = stack.enter_context(kind(hind, flags, offset=offset))
        served = {name: broker for name, broker in brokers.items() if "primary" in name}
        all_know(hind, served, 4)
        brokers["primary 1"].kill9()
        # A backup that does not run is known to others, and not shown by its own node.
        all_know(hind, {"backup 1": brokers["backup 1"]}, 3)
        all_know(hind, {"primary 2": brokers["primary 2"]}, 4)
        brokers["primary 1"].start()
        all_know(hind, served, 4)


def stopped_together(hind):
    """Three pairs that vote on each other are stopped, primaries first, and started, primaries first: each has its messages."""
    names, places = ["north", "east", "south"], offsets(6)
    with contextlib.ExitStack() as stack:
        def half(number, kind, role=()):
            static = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in places if other != places[number])
            flags = ["--replicated", *role, *MEMBER[1:], "--static-cluster", static]
            return stack.enter_context(kind(hind, flags, offset=places[number], configure=grouped(names[number % 3])))

        primaries = [half(number, Broker) for number in range(3)]
        backups = [half(number, Standby, ["--backup"]) for number in range(3, 6)]
        for primary in primaries:
            wait_until(lambda primary=primary: re.search("these brokers vote.*(:.*){7}", primary.log_text()), SECONDS, "six brokers vote", pause=0.1)
        for primary, backup in zip(primaries, backups):
            client(hind, primary, backup, "producer")
        for broker in [*primaries, *backups]:
            if broker.stop() != 0:
                raise BrokerFailure("a broker did not stop in order")
        for broker in [*primaries, *backups]:
            broker.launch()
        for primary, backup in zip(primaries, backups):
            client(hind, primary, backup, "consumer", "--receive-timeout", "30000")
        print("three pairs that were stopped together have their messages", flush=True)


def grouped(name):
    """A change of broker.xml: the role of the broker, as `create` writes it, with the name of its pair."""
    def role(found):
        inside = f"<{found.group(1)}><group-name>{name}</group-name>"
        return inside if found.group(0) == f"<{found.group(1)}>" else f"{inside}</{found.group(1)}>"

    return lambda xml: re.sub(r"<(primary|backup)/?>(?:</backup>)?", role, xml, count=1)


def client(hind, primary, backup, command, *more):
    """Ten messages to or from whichever of a pair serves."""
    both = ",".join(f"tcp://127.0.0.1:{broker.port('core')}" for broker in [primary, backup])
    words = [hind, command, "--url", f"({both})?ha=true&initialConnectAttempts=-1&reconnectAttempts=-1", "--user", USER, "--password", PASSWORD,
             "--destination", "queue://kept", "--message-count", "10", *more]
    done = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)
    if done.returncode != 0 or "10 messages" not in done.stdout:
        raise BrokerFailure(f"{command}: {done.stdout}{done.stderr}")


class JavaStandby(Standby):
    """A backup of Artemis, which opens no doors before it serves."""

    def accepts(self, name="stomp"):
        return True


def votes(hind, artemis):
    """A pair of Artemis asks the only other broker, which is Hind, who serves: when its backup is gone, and when its primary is."""
    voter, first, second = offsets(3)

    def half(kind, offset, other, role=()):
        static = ",".join(f"tcp://127.0.0.1:{61616 + place}" for place in [other, voter])
        flags = ["--replicated", *role, *MEMBER[1:], "--static-cluster", static, "--no-autotune", "--nio"]
        return kind(artemis, flags, start_seconds=120, offset=offset, configure=pinging)

    with member(hind, voter, [first, second]) as broker, half(Broker, first, second) as primary:
        all_know(hind, {"the voter": broker}, 2)
        with half(JavaStandby, second, first, ["--backup"]) as backup:
            all_know(hind, {"the voter": broker}, 3)
            while not asks(primary, backup):
                backup.start()
            if "AMQ224098" in primary.log_text() or not primary.accepts():
                raise BrokerFailure("the primary does not find itself in the answer")
            backup.start()
            began = len(backup.log_text())
            primary.kill9()
            wait_until(lambda: ACTIVE in backup.log_text(began), SECONDS, "the backup serves")
            if "AMQ221068" not in backup.log_text(began):
                raise BrokerFailure("the backup serves without an answer")
            print("a pair of Artemis was told who serves", flush=True)


def pinging(xml):
    """A change of broker.xml: whoever only listens to the voter is known by its pings, which come every 30 s otherwise."""
    return re.sub("(<cluster-connection .*?</connector-ref>)", r"\1<check-period>1000</check-period>", xml, flags=re.DOTALL)


def has_replica(primary):
    """Whether it knows of a backup that has everything."""
    with Client(primary.port("stomp")) as client:
        client.subscribe("answers", routing="ANYCAST", ack="auto")
        return over_stomp(client, "broker", _AMQ_Attribute="ReplicaSync") == (True, True)


def asks(primary, backup):
    """The backup is killed: whether its primary waits for votes. It does not before it has heard of more nodes than one."""
    # The backup says that it has everything before its primary knows, and one that is killed between the two is not voted on.
    wait_until(lambda: has_replica(primary), SECONDS, "the primary has a replica")
    began = len(primary.log_text())
    backup.kill9()
    wait_until(lambda: re.search("AMQ221067|AMQ221083", primary.log_text(began)), SECONDS, "the primary thinks of a vote")
    if "AMQ221083" in primary.log_text(began):
        return False
    wait_until(lambda: "AMQ221068" in primary.log_text(began), SECONDS, "the voter answers the primary")
    return True


def offsets(count):
    """Such that no port of one is another's."""
    found, taken = [], set()
    while len(found) < count:
        offset = free_offset()
        if taken.isdisjoint(ports_at(offset)):
            taken.update(ports_at(offset))
            found.append(offset)
    return found


def main():
    parser = arguments(__doc__.splitlines()[0])
    parser.add_argument("--artemis", help="bin/artemis of a distribution")
    options = parser.parse_args()
    limit_time(options.seconds)
    first, middle, last = offsets(3)
    # The first one and the last one have not heard of each other.
    with member(options.hind, first, [middle]) as one, member(options.artemis or options.hind, middle, [first]) as other:
        all_know(options.hind, {"the first": one, "the second": other}, 2)
        with member(options.hind, last, [middle]) as newcomer:
            everybody = {"the first": one, "the second": other, "the third": newcomer}
            all_know(options.hind, everybody, 3)
            newcomer.stop()
            all_know(options.hind, {"the first": one, "the second": other}, 2)
            newcomer.start()
            all_know(options.hind, everybody, 3)
    pairs(options.hind)
    stopped_together(options.hind)
    if options.artemis:
        votes(options.hind, options.artemis)


if __name__ == "__main__":
    main()
