# SPDX-License-Identifier: Apache-2.0
"""One broker process that plays many histories, in batches that share their reloads and restarts."""

import itertools
from collections import defaultdict
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from queue import Empty, SimpleQueue

from differential.generated.configuration import COMMON, with_entries, without_entries
from differential.generated.history import History
from differential.generated.player import Player
from differential.jvm import java_class
from differential.management.client import Client as Manager
from differential.part import Answer, Run
from differential.record import ARTEMIS_FLAGS
from support.broker import Broker, core_settings

# A list or a scan costs time for each queue of the batch, and a restart of Artemis costs ten seconds.
BATCH_MAX, RESTART_BATCH_MAX = 25, 100
# A history with a timer mostly waits.
THREADS, TIMER_THREADS = 6, 25
# The slowness with which a difference is confirmed.
SLOW = 15
# A broker ends with the thread that has started it, so restarts use one that stays.
STARTER = ThreadPoolExecutor(1)


class Stage:
    def __init__(self, broker: Broker, jars: Path) -> None:
        self.run = Run(broker, jars, lambda _: True)
        self.file = broker.instance / "etc" / "broker.xml"
        self.xml = without_entries(self.file.read_text(encoding="utf-8"))
        self.prefixes = (f"h{number:06}x" for number in itertools.count())
        self.managers: SimpleQueue[Manager] = SimpleQueue()

    def play(self, histories: Sequence[History], slowness: int = 1) -> list[list[Answer]]:
        """The answers to each history. `slowness` multiplies the time for which the broker must be quiet after a step."""
        players = [Player(history, next(self.prefixes), slowness) for history in histories]
        groups: dict[object, list[Player]] = defaultdict(list)
        for player in players:
            history = player.history
            groups[player if history.needs_whole_broker else (history.events, history.has_timer)].append(player)
        for group in groups.values():
            size = RESTART_BATCH_MAX if "restart" in group[0].history.events else BATCH_MAX
            for at in range(0, len(group), size):
                self.play_batch(group[at:at + size])
        return [player.answers for player in players]

    def play_batch(self, players: list[Player]) -> None:
        for event in ("reload", *players[0].history.events):
            if event == "reload":
                self.file.write_text(with_entries(self.xml, [entry for it in players for entry in it.entries]), encoding="utf-8")
                with self.manager() as manager:
                    reply = manager.call("broker", "reloadConfigurationFile")
                assert reply.succeeded, f"the reload failed: {reply.value}"
            else:
                self.close()
                self.run.broker.stop(120)
                STARTER.submit(self.run.broker.start).result()
            with ThreadPoolExecutor(TIMER_THREADS if players[0].history.has_timer else THREADS) as pool:
                list(pool.map(self.play_part, players))

    def play_part(self, player: Player) -> None:
        with self.manager() as manager:
            try:
                player.play(manager)
            except Exception as error:
                raise AssertionError(f"{player.history.name} broke off at step {len(player.answers)}:\n{player.history}") from error

    @contextmanager
    def manager(self) -> Iterator[Manager]:
        try:
            manager = self.managers.get_nowait()
        except Empty:
            manager = Manager(self.run)
        yield manager
        self.managers.put(manager)

    def close(self) -> None:
        while not self.managers.empty():
            self.managers.get().close()


@contextmanager
def stage(program: Path, artemis: Path) -> Iterator[Stage]:
    """Starts a broker of this program. `artemis` is the launcher of the distribution that has the Java clients."""
    def configure(xml: str) -> str:
        xml = with_entries(COMMON(without_entries(xml)), [])
        return xml if program == artemis else core_settings(login_throttling_enabled="false")(xml)

    jars = artemis.resolve().parents[1] / "lib"
    # The JVM must start before the threads do. Two threads that initialise the client's JSON classes at once would deadlock.
    java_class(jars, "org.apache.activemq.artemis.api.core.JsonUtil").readJsonArray("[{}]")
    with Broker(program, ARTEMIS_FLAGS, start_seconds=300, configure=configure, anonymous=False) as broker:
        started = Stage(broker, jars)
        yield started
        started.close()
