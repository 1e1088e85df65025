# SPDX-License-Identifier: Apache-2.0
"""Runs the workloads of some seeds on either broker, and drains the data that they leave."""

import shutil
from contextlib import closing
from pathlib import Path

from migration.clients import Clients
from migration.drain import Drain, State
from migration.instance import Instance, Program
from migration.traffic import kill_in_traffic
from migration.workload import Workload


class Site:
    """One instance and the jars of its clients."""

    def __init__(self, instance: Instance, jars: Path, rounds: int) -> None:
        self.instance, self.jars, self.rounds = instance, jars, rounds

    def write(self, program: Program, seeds: range) -> Path:
        """Returns a copy of the data that the killed broker left."""
        self.instance.run(program, None)
        with closing(Clients(self.jars, self.instance)) as clients:
            for seed in seeds:
                Workload(clients, seed, self.rounds).run()
            kill_in_traffic(clients, seeds)
        killed = self.instance.home / f"killed-{program}"
        shutil.rmtree(killed, ignore_errors=True)
        return Path(shutil.move(self.instance.data, killed))

    def drain(self, program: Program, data: Path, seeds: range) -> dict[int, State]:
        self.instance.run(program, data)
        with closing(Clients(self.jars, self.instance)) as clients:
            return {seed: Drain(clients, seed).run() for seed in seeds}
