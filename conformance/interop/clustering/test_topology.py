# SPDX-License-Identifier: Apache-2.0
"""Brokers of one cluster know each other, whether Hind or Artemis. `check node --peers` asks each for its topology."""

import contextlib
import re
import subprocess

import pytest

from clustering.members import MEMBER
from support.broker import (
    ACTIVE,
    PASSWORD,
    USER,
    Broker,
    Standby,
    free_offsets,
    wait_until,
)
from support.stomp_py import Client, over_stomp

SECONDS = 60  # a JVM on a machine that others use, too

pytestmark = pytest.mark.hind_only


def member(program, offset, others):
    """An instance that is told where others are."""
    static = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in others)
    return Broker(program, [*MEMBER, "--static-cluster", static, "--no-autotune", "--nio"], start_seconds=120, offset=offset)


def peers(hind, broker):
    """How many brokers it knows, itself included."""
    def knows(count):
        words = [hind, "check", "node", "--peers", str(count),
                 "--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
        return subprocess.run(words, capture_output=True, timeout=60, check=False).returncode == 0
    return max((count for count in range(1, 5) if knows(count)), default=0)


def all_know(hind, brokers, expected):
    for name, broker in brokers.items():
        wait_until(lambda broker=broker: peers(hind, broker) == expected, SECONDS, f"{name} knows {expected} brokers", pause=0.2)
        print(f"{name} knows {expected} brokers", flush=True)


def test_two_pairs_know_each_other_through_a_kill(hind):
    """Two replicated pairs, each of which names all four brokers."""
    places = free_offsets(4)
    names = ["primary 1", "backup 1", "primary 2", "backup 2"]
    with contextlib.ExitStack() as stack:
        brokers = {}
        for name, offset in zip(names, places, strict=True):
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


def test_pairs_that_stop_together_keep_their_messages(hind):
    """Three pairs that vote on each other are stopped, primaries first, and started, primaries first: each has its messages."""
    names, places = ["north", "east", "south"], free_offsets(6)
    with contextlib.ExitStack() as stack:
        def half(number, kind, role=()):
            static = ",".join(f"tcp://127.0.0.1:{61616 + other}" for other in places if other != places[number])
            flags = ["--replicated", *role, *MEMBER[1:], "--static-cluster", static]
            return stack.enter_context(kind(hind, flags, offset=places[number], configure=grouped(names[number % 3])))

        primaries = [half(number, Broker) for number in range(3)]
        backups = [half(number, Standby, ["--backup"]) for number in range(3, 6)]
        for primary in primaries:
            wait_until(lambda primary=primary: re.search("these brokers vote.*(:.*){7}", primary.log_text()),
                       SECONDS, "six brokers vote", pause=0.1)
        for primary, backup in zip(primaries, backups, strict=True):
            client(hind, primary, backup, "producer")
        for broker in [*primaries, *backups]:
            assert broker.stop() == 0, "a broker did not stop in order"
        for broker in [*primaries, *backups]:
            broker.launch()
        for primary, backup in zip(primaries, backups, strict=True):
            client(hind, primary, backup, "consumer", "--receive-timeout", "30000")


def grouped(name):
    """A change of broker.xml: the role of the broker, as `create` writes it, with the name of its pair."""
    def role(found):
        inside = f"<{found.group(1)}><group-name>{name}</group-name>"
        return inside if found.group(0) == f"<{found.group(1)}>" else f"{inside}</{found.group(1)}>"

    return lambda xml: re.sub(r"<(primary|backup)/?>(?:</backup>)?", role, xml, count=1)


def client(hind, primary, backup, command, *more):
    """Ten messages to or from whichever of a pair serves."""
    both = ",".join(f"tcp://127.0.0.1:{broker.port('core')}" for broker in [primary, backup])
    words = [hind, command, "--url", f"({both})?ha=true&initialConnectAttempts=-1&reconnectAttempts=-1",
             "--user", USER, "--password", PASSWORD, "--destination", "queue://kept", "--message-count", "10", *more]
    done = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.returncode == 0 and "10 messages" in done.stdout, f"{command}: {done.stdout}{done.stderr}"


def test_hind_votes_on_a_pair_of_artemis(hind, artemis):
    """A pair of Artemis asks the only other broker, which is Hind, who serves: when its backup is gone, and when its primary is."""
    voter, first, second = free_offsets(3)

    def half(kind, offset, other, role=()):
        static = ",".join(f"tcp://127.0.0.1:{61616 + place}" for place in [other, voter])
        flags = ["--replicated", *role, *MEMBER[1:], "--static-cluster", static, "--no-autotune", "--nio"]
        return kind(artemis, flags, start_seconds=120, offset=offset, configure=pinging)

    with member(hind, voter, [first, second]) as broker, half(Broker, first, second) as primary:
        all_know(hind, {"the voter": broker}, 2)
        with half(Standby, second, first, ["--backup"]) as backup:
            all_know(hind, {"the voter": broker}, 3)
            for _ in range(8):
                if asks(primary, backup):
                    break
                backup.start()
            else:
                pytest.fail("the primary never asks for votes")
            assert "AMQ224098" not in primary.log_text() and primary.accepts(), "the primary does not find itself in the answer"
            backup.start()
            began = len(backup.log_text())
            primary.kill9()
            wait_until(lambda: ACTIVE in backup.log_text(began), SECONDS, "the backup serves")
            assert "AMQ221068" in backup.log_text(began), "the backup serves without an answer"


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
    wait_until(lambda: "AMQ222092" in primary.log_text(began), SECONDS, "the primary notices the loss")
    # Artemis handles the failure and the close of the connection on two threads. If the close comes first, it silently skips the vote.
    with contextlib.suppress(AssertionError):
        wait_until(lambda: re.search("AMQ221067|AMQ221083", primary.log_text(began)), 15)
    if "AMQ221067" not in primary.log_text(began):
        return False
    wait_until(lambda: "AMQ221068" in primary.log_text(began), SECONDS, "the voter answers the primary")
    return True


def test_a_newcomer_is_known_to_a_broker_that_it_does_not_name(hind, artemis):
    """Artemis is in the middle. The newcomer leaves, and comes back."""
    first, middle, last = free_offsets(3)
    with member(hind, first, [middle]) as one, member(artemis, middle, [first]) as other:
        all_know(hind, {"the first": one, "the second": other}, 2)
        with member(hind, last, [middle]) as newcomer:
            everybody = {"the first": one, "the second": other, "the third": newcomer}
            all_know(hind, everybody, 3)
            newcomer.stop()
            all_know(hind, {"the first": one, "the second": other}, 2)
            newcomer.start()
            all_know(hind, everybody, 3)
