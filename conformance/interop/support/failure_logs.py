# SPDX-License-Identifier: Apache-2.0
"""A pytest plugin that keeps a folder for each failed test: its report, the whole logs of its brokers, and its clients' output."""

import os
import re
import shutil
import tempfile
from collections.abc import Generator
from pathlib import Path

import pytest

from support.broker import LOGS

# What the clients and servers of a test write into `tmp_path`.
OUTPUT_SUFFIXES = {".log", ".out", ".records"}
NAME_LENGTH_MAX = 200


def pytest_addoption(parser: pytest.Parser) -> None:
    default = os.environ.get("HIND_FAILURE_LOGS", Path(tempfile.gettempdir()) / "hind-failures")
    parser.getgroup("hind").addoption("--failure-logs", type=Path, default=default, metavar="FOLDER",
                                      help="receives the logs of each failed test (default: HIND_FAILURE_LOGS, or %(default)s)")


def keep(folder: Path, report: pytest.TestReport, tmp_path: Path | None) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    sections = "".join(f"\n--- {title}\n{text}" for title, text in report.sections)
    (folder / f"{report.when}.txt").write_text(report.longreprtext + sections, encoding="utf-8", errors="replace")
    written = [file for file in tmp_path.rglob("*") if file.suffix in OUTPUT_SUFFIXES] if tmp_path else []
    for file in {*LOGS, *written}:
        copy = folder / file.relative_to(file.anchor)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.is_file():
            shutil.copyfile(file, copy)
        elif text := LOGS.get(file):
            copy.write_bytes(text)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(item: pytest.Item) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed:
        folder = item.config.getoption("--failure-logs") / re.sub(r"[^\w.-]+", "_", item.nodeid)[:NAME_LENGTH_MAX]
        keep(folder, report, (getattr(item, "funcargs", None) or {}).get("tmp_path"))
        report.sections.append(("Kept logs", str(folder)))
    if report.when == "teardown":
        for file in [file for file in LOGS if not file.parent.exists()]:
            del LOGS[file]
    return report
