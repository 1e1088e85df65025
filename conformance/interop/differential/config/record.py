# SPDX-License-Identifier: Apache-2.0
"""Records what Artemis makes of edits of the files in config/tests/data/differential, for `cargo test -p hind-config differential`.

    PYTHONPATH=conformance/interop python3 -m differential.config.record --artemis apache-artemis-2.44.0

Needs a JVM and the Python package jpype1. Each NAME.xml gets a NAME.jsonl. Its first line has the file's SHA-256, the variables and
the values that Artemis reads. Each further line is [kind, subject, splices, answer]: the answer is the reason of a refusal, or the
values that differ from the first line, with null for those that are gone.
"""

import argparse
import hashlib
import json
import os
import tempfile
from pathlib import Path

from differential.config.edits import generated, listed
from differential.config.oracle import Oracle, Refused, Values
from support.paths import REPOSITORY

DATA = REPOSITORY / "config" / "tests" / "data" / "differential"
VARIABLES = {
    "plain": "value",
    "indirect": "${plain}",
    "escaped": "a&amp;b",
    "ampersand": "a&b",
    "markup": "<id-cache-size>7</id-cache-size>",
    "role": "primary",
    "folder": "parts",
}


def changes(base: Values, edited: Values) -> dict[str, dict[str, str | None] | None]:
    changed: dict[str, dict[str, str | None] | None] = {group: None for group in base if group not in edited}
    for group, new in edited.items():
        old = base.get(group, {})
        if group not in base or old != new:
            changed[group] = {name: new.get(name) for name in old | new if old.get(name) != new.get(name)}
    return changed


def record(oracle: Oracle, source: Path, scratch: Path) -> None:
    text = source.read_text(encoding="ascii")
    base = oracle.read(source)
    table = source.with_suffix(".tsv")
    edits = listed(text, table.read_text(encoding="utf-8")) if table.exists() else generated(source.stem, text)
    lines: list[object] = [{"sha256": hashlib.sha256(text.encode()).hexdigest(), "variables": VARIABLES, "values": base}]
    seen = {text}
    for edit in edits:
        edited = edit.apply(text)
        if edited in seen:
            continue
        seen.add(edited)
        scratch.write_bytes(edited.encode())
        answer: object
        try:
            answer = changes(base, oracle.read(scratch))
        except Refused as refusal:
            answer = str(refusal)
        lines.append([edit.kind, edit.subject, edit.splices, answer])
    source.with_suffix(".jsonl").write_text("".join(json.dumps(line, separators=(",", ":"), sort_keys=True) + "\n" for line in lines))
    print(f"{source.name}: {len(lines) - 1} edits", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--artemis", type=Path, required=True, help="the folder of the Artemis 2.44 distribution")
    parser.add_argument("names", nargs="*", help="the files to record, without .xml; all by default")
    options = parser.parse_args()
    home = options.artemis.resolve()
    # Artemis resolves a relative xi:include from the working directory.
    os.chdir(DATA)
    oracle = Oracle(home, VARIABLES)
    with tempfile.TemporaryDirectory() as folder:
        for source in [DATA / f"{name}.xml" for name in options.names] or sorted(DATA.glob("*.xml")):
            record(oracle, source, Path(folder) / "broker.xml")


if __name__ == "__main__":
    main()
