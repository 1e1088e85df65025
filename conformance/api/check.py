#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the public Rust items of each release still work, and that the working tree documents no new ones.

It runs cargo-semver-checks and compares types. A finding fails the check unless accepted.txt lists it.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import rustdoc
from rustdoc import output
from surface import HIDDEN, Surface, changed_types, new_items

HERE = Path(__file__).resolve().parent
# The embedding guide says that enums gain variants.
ALLOWED_LINTS = {"enum_variant_added"}


def describe_release(repository: Path, commit: str, file: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        # New modification times, because Cargo tells two releases with the same version apart only by those.
        output(repository, "bash", "-o", "pipefail", "-c", 'git archive "$0" | tar -xm -C "$1"', commit, folder)
        # With the profiles and the target folder of the working tree, the dependencies are checked only once.
        manifest = Path(folder) / "Cargo.toml"
        profiles = (repository / "Cargo.toml").read_text().partition("\n[profile.")[1:]
        manifest.write_text("".join([manifest.read_text().partition("\n[profile.")[0], *profiles]))
        rustdoc.describe(Path(folder), file.with_suffix(".new"), repository)
    file.with_suffix(".new").rename(file)


def lints(baseline: Path, current: Path) -> Iterator[str]:
    # Below 1.0, the change of the minor version would allow everything.
    command = ["cargo-semver-checks", "semver-checks", "--release-type=minor", "--color=never"]
    done = subprocess.run([*command, "--baseline-rustdoc", baseline, "--current-rustdoc", current], capture_output=True, text=True, check=False)
    failures = re.findall(r"^--- failure (\w+):.*?^Failed in:\n(.*?)(?:\n\n|\Z)", done.stdout, re.MULTILINE | re.DOTALL)
    if not re.search(r"[1-9]\d* checks:", done.stderr) or bool(failures) != bool(done.returncode):
        sys.exit(f"cargo-semver-checks ended with status {done.returncode}:\n{done.stdout}{done.stderr}")
    for lint, lines in failures:
        if lint not in ALLOWED_LINTS:
            for line in lines.splitlines():
                text = re.sub(r",? (previously |now )?(in file|in|at) \S+\.rs:\d+", "", line.strip())
                yield f"{lint}: {text.replace(f'{rustdoc.ROOT}::', '')}"


def findings(repository: Path, releases: list[str], cache: Path, scratch: Path) -> Iterator[str]:
    file = scratch / "current.json"
    rustdoc.describe(repository, file, repository)
    current = Surface(json.loads(file.read_bytes()))
    # A released item that is hidden now still works, and must still be compared.
    index = {key: item | {"attrs": [it for it in item["attrs"] if it != HIDDEN]} for key, item in current.crate["index"].items()}
    file.write_text(json.dumps(current.crate | {"index": index}))
    for release in releases:
        baseline = cache / f"{release}.json"
        if not baseline.exists():
            describe_release(repository, release, baseline)
        released = Surface(json.loads(baseline.read_bytes()))
        print(f"{release}: {len(released.documented)} documented paths", flush=True)
        yield from (f"{release} {line}" for line in lints(baseline, file))
        yield from (f"{release} type_changed: {path}" for path in changed_types(released, current))
        if release == releases[-1]:
            yield from (f"{release} new_item: {path}" for path in new_items(released, current))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cache", type=Path, required=True, help="folder for the descriptions of the releases")
    parser.add_argument("releases", nargs="+", metavar="COMMIT", help="the oldest first")
    options = parser.parse_args()
    options.cache.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        found = set(findings(HERE.parents[1], options.releases, options.cache, Path(scratch)))
    accepted = {line for line in (HERE / "accepted.txt").read_text().splitlines() if line.partition(" ")[0] in options.releases}
    for line in sorted(found - accepted):
        print(line)
    for line in sorted(accepted - found):
        print(f"no longer found; remove it from accepted.txt: {line}")
    print(f"{len(found - accepted)} findings, {len(found & accepted)} accepted")
    if found - accepted:
        print("Restore a released item. Make a new one private or #[doc(hidden)], or list it in conformance/api/accepted.txt.")
    return int(found != accepted)


if __name__ == "__main__":
    sys.exit(main())
