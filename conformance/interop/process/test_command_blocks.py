# SPDX-License-Identifier: Apache-2.0
"""Each `sh` block of the README and of docs/getting-started is run by a test, or is exempt for a stated reason."""

import re
from pathlib import Path

import pytest

from support.manual import blocks
from support.paths import REPOSITORY

PAGES = [REPOSITORY / "README.md", *sorted((REPOSITORY / "docs/getting-started").glob("*.md"))]
# By page and the start of the block.
EXEMPT = {
    "README.md": {
        "cargo install --locked --git": "needs the repository's public address",
        "cargo run": "would build the workspace and run all its tests from within a test",
    },
    "containers.md": {
        "packaging/build image": "needs a Docker engine; test_image.py runs the image in namespaces",
        "export HIND_VERSION": "needs a Docker engine; test_image.py runs the compose file's services in namespaces",
    },
    "installing.md": {
        "cargo install --locked cargo-deb": "installs tools on the machine; .ci/long builds the packages with its own",
        "rustup target add": "installs tools on the machine; .ci/long builds for arm64 with its own",
    },
    "kubernetes.md": {"helm upgrade": "its `--watch` runs until the reader interrupts it"},
}


def read_by_tests(page: Path) -> set[str]:
    """The blocks under each heading that a test file quotes, if it also quotes the page's path."""
    name = str(page.relative_to(REPOSITORY))
    headings = re.findall(r"^#+ .*", page.read_text(encoding="utf-8"), re.MULTILINE)
    found: set[str] = set()
    for test in (REPOSITORY / "conformance").rglob("test_*.py"):
        source = test.read_text(encoding="utf-8")
        if f'"{name}"' in source:
            for heading in headings:
                if re.search(rf'"{re.escape(heading)}"(?!, "(?!sh"|#))', source):  # not with another language
                    found.update(blocks(name, heading))
    return found


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_block_is_run_or_exempt(page: Path) -> None:
    written = re.findall(r"^ *```(?:sh|bash|shell)\n(.*?)^ *```", page.read_text(encoding="utf-8"), re.MULTILINE | re.DOTALL)
    untested = set(written) - read_by_tests(page)
    exempt = EXEMPT.get(page.name, {})
    starts = [next((start for start in exempt if block.startswith(start)), block) for block in untested]
    assert sorted(starts) == sorted(exempt), "run a new block with support.manual.examples, or bring EXEMPT up to date"
