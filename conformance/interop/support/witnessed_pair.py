# SPDX-License-Identifier: Apache-2.0
"""A replicated pair and its witness on loopback."""

import re
from contextlib import ExitStack
from pathlib import Path

from support.broker import DEFAULT_PORTS, Broker, Standby, free_offset, wait_until
from support.servers import Server, free_port

CREDENTIALS = ("--cluster-user", "pair", "--cluster-password", "pair-secret")


class WitnessedPair:
    """Starts all three, and returns when the backup is in sync. `stack` ends them."""

    def __init__(self, hind: Path, home: Path, stack: ExitStack, backup_flags: tuple[str, ...] = (), *, witness_data: Path | None = None,
                 witness_program: Path | None = None) -> None:
        self.hind, self.home, self.stack = hind, home, stack
        self.witness_data, self.witness_program = witness_data or home / "witness", witness_program or hind
        self.witness_port = free_port()
        self.start_witness()
        first, second = free_offset(), free_offset()
        self.primary = self.start(Broker, first, second)
        self.backup = self.start(Standby, second, first, "--backup", *backup_flags)

    def start_witness(self) -> None:
        log = self.home / "witness.log"
        log.write_bytes(b"")
        words = [self.witness_program, "witness", "--listen", f"127.0.0.1:{self.witness_port}", "--data", self.witness_data, *CREDENTIALS]
        self.witness = self.stack.enter_context(Server(log, words))
        wait_until(lambda: b"witness at" in log.read_bytes(), 60, "the start of the witness")

    def kill_witness(self) -> None:
        self.witness.process.kill()
        self.witness.process.wait()

    def start(self, kind: type[Broker], offset: int, peer_offset: int, *flags: str) -> Broker:
        peer = f"tcp://127.0.0.1:{DEFAULT_PORTS['core'] + peer_offset}"
        member = ["--replicated", *CREDENTIALS, "--static-cluster", peer, *flags]
        broker = kind(self.hind, member, offset=offset, configure=self.add_witness)
        self.stack.enter_context(broker)
        self.stack.callback(broker.print_log)
        return broker

    def add_witness(self, xml: str) -> str:
        xml = xml.replace("<connectors>", f'<connectors><connector name="witness">tcp://127.0.0.1:{self.witness_port}</connector>', 1)
        xml = re.sub(r"<(primary|backup)/>", r"<\1></\1>", xml)
        return re.sub(r"<(primary|backup)>", r"<\1><witness>witness</witness>", xml, count=1)
