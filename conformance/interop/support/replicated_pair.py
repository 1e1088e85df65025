# SPDX-License-Identifier: Apache-2.0
"""A replicated pair on loopback whose brokers can be restarted with another program."""

import re
import time
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path

from support.broker import ACTIVE, Broker, Change, Standby, free_offset, wait_until

PASSIVE = "AMQ221109"
IN_SYNC = "AMQ221024"
CREDENTIALS = ("--cluster-user", "pair", "--cluster-password", "pair-secret")
# Flags of `create` for a pair whose passive broker listens on every port. Releases before 0.3.0 do that without them.
REDIRECT = ("--while-passive", "redirect")
# Release 0.1.0 logs IN_SYNC up to one heartbeat (0.25 s) before it may take over from a killed broker, and logs nothing then.
FIRST_HEARTBEAT_SECONDS = 1


def use_program(broker: Broker, program: Path) -> None:
    """Makes the instance's launcher run this program from its next start on."""
    launcher = broker.instance / "bin" / "artemis"
    script, count = re.subn(r"hind='.*'", lambda _: f"hind='{program}'", launcher.read_text())
    assert count == 1, script
    launcher.write_text(script)


def log_end(broker: Broker) -> int:
    return int(broker.log.stat().st_size)


def wait_for_log(broker: Broker, mark: int, *texts: str) -> None:
    """Waits until the log has these texts, in this order, after `mark`."""
    pattern = re.compile(".*".join(map(re.escape, texts)), re.DOTALL)
    wait_until(lambda: pattern.search(broker.log_text(mark)), 60, f"{texts} in {broker.log}", pause=0.02)


def half(kind: type[Broker], program: str | Path, offset: int, peer: int, *flags: str, configure: Change | None = None,
         anonymous: bool = True) -> Broker:
    """One broker of a pair, not yet created. `peer` is the port offset of the other."""
    member = [*CREDENTIALS, "--static-cluster", f"tcp://127.0.0.1:{61616 + peer}"]
    return kind(program, ["--replicated", *flags, *member], offset=offset, configure=configure, anonymous=anonymous)


class ReplicatedPair:
    """Starts in sync, with the primary active. `stack` removes both brokers."""

    def __init__(self, stack: ExitStack, program: Path, configure: Change | None = None, flags: Sequence[str] = (), anonymous: bool = True,
                 prints_logs: bool = True, is_hind: bool = True) -> None:
        def start(kind: type[Broker], offset: int, peer: int, *role: str) -> Broker:
            broker = stack.enter_context(half(kind, program, offset, peer, "--no-autotune", *role, *flags, configure=configure, anonymous=anonymous))
            if prints_logs:
                stack.callback(broker.print_log)
            return broker

        first, second = free_offset(), free_offset()
        self.primary = start(Broker, first, second)
        self.backup = start(Standby, second, first, "--backup")
        # Of Artemis's brokers, only the backup logs this.
        wait_for_log(self.primary if is_hind else self.backup, 0, IN_SYNC)
        self.in_sync_since = time.monotonic()

    def end(self, broker: Broker, kill: bool) -> None:
        if kill:
            time.sleep(max(0, self.in_sync_since + FIRST_HEARTBEAT_SECONDS - time.monotonic()))
        end(broker, kill)

    def fail_over(self, kill: bool) -> None:
        """Ends the primary and waits until the backup serves."""
        mark = log_end(self.backup)
        self.end(self.primary, kill)
        wait_for_log(self.backup, mark, ACTIVE)

    def rejoin(self, broker: Broker) -> None:
        """Starts a broker that is down, and waits until the primary serves and the backup is in sync."""
        primary_mark, backup_mark = log_end(self.primary), log_end(self.backup)
        broker.launch()
        wait_for_log(self.backup, backup_mark, PASSIVE, IN_SYNC)
        wait_for_log(self.primary, primary_mark, *([ACTIVE] if broker is self.primary else []), IN_SYNC)
        self.in_sync_since = time.monotonic()


def end(broker: Broker, kill: bool) -> None:
    if kill:
        broker.kill9()
    else:
        assert broker.stop() == 0
