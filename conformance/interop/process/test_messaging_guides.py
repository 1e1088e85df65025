# SPDX-License-Identifier: Apache-2.0
"""Follows each page of docs/messaging from top to bottom, on the instance that its setup.md describes.

An `xml` block is added to broker.xml and applied. A `python` block is saved under the name in its first line. An `sh` block
must succeed and print exactly the `text` block after it, or nothing if there is none.
"""

import sys
from contextlib import closing
from itertools import pairwise
from pathlib import Path

import pytest

from support.broker import ACTIVE, ports_at
from support.manual import Terminal, all_blocks, examples, require_free, with_sections
from support.paths import REPOSITORY

pytestmark = [pytest.mark.fixed_ports, pytest.mark.needs("jq", "mosquitto_sub")]

SETUP = "docs/messaging/setup.md"
PAGES = sorted(page.name for page in (REPOSITORY / SETUP).parent.glob("*.md"))


@pytest.fixture
def terminal(hind, tmp_path):
    require_free(ports_at(0))
    with closing(Terminal(hind, tmp_path)) as opened:
        opened.environment["PATH"] = f"{Path(sys.executable).parent}:{opened.environment['PATH']}"  # has the client libraries
        opened.start("hind", ACTIVE)
        yield opened


def configure(terminal, example):
    file = terminal.folder / "hind-instance/etc/broker.xml"
    edited = file.with_suffix(".new")
    edited.write_text(with_sections(file.read_text(encoding="utf-8"), example), encoding="utf-8")
    edited.replace(file)  # The periodic reload must not see half a file.
    assert terminal.run(examples(SETUP, "## Apply the change")) == examples(SETUP, "## Apply the change", "text")


@pytest.mark.parametrize("page", PAGES)
def test_the_commands_print_what_the_page_shows(terminal, page):
    blocks = all_blocks(f"docs/messaging/{page}")
    assert {"xml", "sh", "text"} <= {language for language, _ in blocks}
    shortcuts = examples(SETUP, "## Two shortcuts")
    for (language, block), (next_language, next_block) in pairwise([("", ""), *blocks, ("", "")]):
        assert next_language != "text" or language == "sh", f"no command prints {next_block}"
        if language == "xml":
            configure(terminal, block)
        elif language == "python":
            name = block.splitlines()[0].removeprefix("# ")
            assert any(f"python3 {name}" in text for kind, text in blocks if kind == "sh"), f"no command runs {name}"
            (terminal.folder / name).write_text(block, encoding="utf-8")
        elif language == "sh":
            assert terminal.run(shortcuts + block) == (next_block if next_language == "text" else ""), block
        else:
            assert language in {"", "text"}, f"cannot run a block of {language}"
