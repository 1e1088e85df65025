# SPDX-License-Identifier: Apache-2.0
"""Two sites that mirror to each other, and the command `hind site`."""

import json
import subprocess
from contextlib import ExitStack
from pathlib import Path
from typing import Any

from sites.linked import SECONDS, connection
from support.broker import DEFAULT_PORTS, PASSWORD, USER, Broker, Change, changes, core_settings, wait_until


def mirror_to(offset: int, is_sync: bool = False, host: str = "127.0.0.1") -> Change:
    """A change of broker.xml: a mirror to the broker with this port offset."""
    element = connection(DEFAULT_PORTS["amqp"] + offset, f'<mirror sync="{str(is_sync).lower()}"/>')
    return core_settings(broker_connections=element.replace("127.0.0.1", host))


def start_on(stack: ExitStack, hind: Path, host: str, offset: int, *edits: Change) -> Broker:
    """A running broker on an address of loopback, without a web server."""
    broker = Broker(hind, ["--no-web", "--no-autotune"], offset=offset, configure=changes(core_settings(journal_file_size="1M"), *edits))
    broker.host = broker.create_host = host
    return stack.enter_context(broker)


def site(broker: Broker, *words: str) -> subprocess.CompletedProcess[str]:
    """Runs `hind site` with the URL of this broker."""
    login = ["--url", f"tcp://{broker.host}:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
    return subprocess.run([broker.program, "site", *words, *login], capture_output=True, text=True, timeout=120, check=False)


def switch(broker: Broker, *flags: str) -> None:
    result = site(broker, "switch", "--timeout", str(SECONDS * 1000), *flags)
    assert result.returncode == 0, result.stdout + result.stderr


def other_site(broker: Broker) -> Any:
    """What a broker reports of the site that it mirrors to."""
    result = site(broker, "status", "--json")
    assert result.stdout, result.stderr
    return next(it for it in json.loads(result.stdout)["nodes"][0]["sites"] if it["outgoing"])


def await_agreement(*brokers: Broker) -> None:
    """Waits until each broker has caught up, and has found no difference."""
    def agrees(broker: Broker) -> bool:
        other = other_site(broker)
        mirror = other["outgoing"]
        return bool(other["stateHere"] == other["stateThere"] == "ready" and mirror["connected"] and mirror["sync"] != "suspended"
                    and mirror["compared"] and mirror["differences"] == 0)

    try:
        wait_until(lambda: all(map(agrees, brokers)), SECONDS, "the agreement of the sites", pause=0.1)
    except AssertionError as failure:
        failure.add_note("\n".join(site(it, "status").stdout for it in brokers))
        raise
