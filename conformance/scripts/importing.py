#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures the import of Artemis's data: its time beside Artemis's own start on the same files, and its memory.

Artemis writes the data, with syncs turned off, and is killed. It then starts on the data, is killed again, and Hind starts on
the same instance, and again after `kill -9`. The times run from the start of the process until the broker is active. Hind's import is the part of its time
that it logs; Artemis's load is what it takes longer than on an empty instance. The data needs twice its size on the disk.
"""

import argparse
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from measure.report import header, row

from support.broker import PASSWORD, USER, Broker, address_setting, changes, core_settings

QUEUE = "imported"
KIB, MIB = 1 << 10, 1 << 20
SECONDS = 1800


def measure(options: argparse.Namespace, name: str, count: int, size: int, configure: Callable[[str], str]) -> None:
    flags = ["--nio", "--no-autotune", "--no-web", "--queues", QUEUE, "--java-memory", options.java_memory]
    unsynced = core_settings(journal_datasync="false", journal_sync_non_transactional="false", max_disk_usage=100)
    with Broker(options.artemis, flags, SECONDS, configure=changes(unsynced, configure)) as broker:
        broker.kill9()
        empty = broker.start()
        login = ["--url", f"tcp://127.0.0.1:{broker.port('core')}", "--user", USER, "--password", PASSWORD]
        load = ["--destination", f"queue://{QUEUE}", "--message-count", str(count), "--message-size", str(size), "--txt-size", "1000"]
        subprocess.run([options.hind, "producer", *login, *load], check=True, capture_output=True)
        broker.kill9()
        os.sync()
        artemis, artemis_memory = broker.start(), broker.memory_kib("VmHWM")
        broker.kill9()
        xml = broker.instance / "etc" / "broker.xml"
        xml.write_text(core_settings(journal_datasync="true")(xml.read_text()))
        subprocess.run([Path(options.hind).resolve(), "upgrade", broker.instance], check=True, capture_output=True)
        hind, hind_memory = broker.start(), broker.memory_kib("VmHWM")
        log = broker.log_text(broker.log_start)
        took, found = re.search(r"HIND4304: .* in ([\d.]+) s", log), re.search(rf"queue {QUEUE} .*: (\d+) messages \((\d+) paged", log)
        if not took or not found or int(found[1]) != count:
            raise AssertionError(f"{count} messages were not imported")
        broker.kill9()
        restart = broker.start()
        row(name, f"{int(found[2]):,}", f"{artemis - empty:.2f} s", f"{artemis:.2f} s", f"{artemis_memory // KIB:,} MiB",
            f"{float(took[1]):.2f} s", f"{hind:.2f} s", f"{hind_memory // KIB:,} MiB", f"{restart:.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--hind", required=True, metavar="PATH")
    parser.add_argument("--artemis", required=True, metavar="PATH", help="bin/artemis of a distribution")
    parser.add_argument("--messages", type=int, default=1_000_000, help="of 1 KiB, in the journal; 0 skips them (default: %(default)s)")
    parser.add_argument("--paged-mib", type=int, default=5 * 1024, help="in pages; 0 skips them (default: %(default)s)")
    parser.add_argument("--paged-kib", type=int, default=8, help="the size of a paged message, below 100 (default: %(default)s)")
    parser.add_argument("--java-memory", default="4G", help="Artemis's heap (default: %(default)s)")
    options = parser.parse_args()
    header("Data", "Paged", "Artemis: load", "Active after", "Peak memory", "Hind: import", "Active after", "Peak memory", "Restart")
    if options.messages:
        measure(options, f"{options.messages:,} messages of 1 KiB", options.messages, KIB, core_settings(global_max_size="16G"))
    if options.paged_mib:
        count, size = options.paged_mib * KIB // options.paged_kib, options.paged_kib * KIB
        measure(options, f"{options.paged_mib:,} MiB of pages", count, size, address_setting(QUEUE, max_size_bytes=MIB))


if __name__ == "__main__":
    main()
