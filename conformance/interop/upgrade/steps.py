# SPDX-License-Identifier: Apache-2.0
"""The steps of an upgrade under load."""

from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from support.broker import Broker
from support.replicated_pair import ReplicatedPair, use_program
from upgrade.journal import format_level
from upgrade.load import Load


def start_load(stack: ExitStack, *brokers: Broker) -> Load:
    load = Load(list(brokers))
    stack.callback(load.stop)
    load.make_progress()
    return load


def replace(pair: ReplicatedPair, load: Load, broker: Broker, program: Path, kill: bool = False,
            while_down: Callable[[Broker], None] | None = None) -> None:
    """Restarts one broker with `program`. The clients work both while it is down and when it is back."""
    if broker is pair.primary:
        pair.fail_over(kill)
    else:
        pair.end(broker, kill)
    load.make_progress()
    use_program(broker, program)
    if while_down:
        while_down(broker)
    pair.rejoin(broker)
    assert Path(f"/proc/{broker.process.pid}/exe").resolve() == program
    load.make_progress()


def keep_level(broker: Broker, previous: Path, is_upgraded: bool) -> None:
    """Sets `ownership-policy` to `none` for the program under test, so that the data stays readable, or removes that for `previous`.

    A program of level 5 reads the owners, so going back to it must work with the configuration as it is.
    """
    if format_level(str(previous)) >= 5:
        return
    file, setting = broker.instance / "etc" / "broker.xml", "<ownership-policy>none</ownership-policy>"
    file.write_text(file.read_text().replace(setting, "").replace("</core>", setting * is_upgraded + "</core>"))


def assert_nothing_lost(load: Load, broker: Broker) -> None:
    lost = load.lost(broker)
    assert not lost, f"lost: {lost}"
    print(f"{sum(map(len, load.acknowledged.values()))} messages acknowledged, 0 lost")
