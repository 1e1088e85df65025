# SPDX-License-Identifier: Apache-2.0
"""Describes the libraries of a workspace as one crate in rustdoc's JSON, with a module for each library.

rustdoc leaves a re-export from another crate unresolved, so cargo-semver-checks would report a moved item as removed, and
would not compare it. In the merged crate, every such re-export leads to its item.
"""

import json
import os
import shlex
import subprocess
import tempfile
from pathlib import Path
from typing import Any

Json = dict[str, Any]
ROOT = "workspace"
UNRELEASED = {"hind-conformance", "hind-ha-model", "hind-test-driver", "hind-tidy"}
ID_FIELDS = {"id", "items", "impls", "fields", "variants", "implementations", "tuple"}
FLAGS = "-Zunstable-options --output-format=json --document-private-items --document-hidden-items --cap-lints=allow"


def output(folder: Path, *command: str) -> str:
    return subprocess.run(command, cwd=folder, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def metadata(workspace: Path) -> Any:
    return json.loads(output(workspace, "cargo", "metadata", "--no-deps", "--format-version=1"))


def document(workspace: Path, repository: Path) -> dict[str, Json]:
    """Runs rustdoc, and returns its output for each library."""
    packages = [package for package in metadata(workspace)["packages"] if package["name"] not in UNRELEASED]
    target_folder = Path(metadata(repository)["target_directory"])
    options = [f"--package={it['name']}" for it in packages]
    if workspace != repository:
        # A setting of their own keeps a release's crates from replacing those of a working tree with the same version.
        options += [f"--config=profile.dev.package.{it['name']}.codegen-units=251" for it in packages]
    with tempfile.TemporaryDirectory() as folder:
        # Only rustdoc may see RUSTC_BOOTSTRAP: build scripts watch it, and would rebuild the dependencies.
        wrapper = Path(folder) / "rustdoc"
        wrapper.write_text(f'#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec {shlex.quote(os.environ.get("RUSTDOC", "rustdoc"))} "$@"\n')
        wrapper.chmod(0o755)
        command = ["cargo", "doc", "--quiet", "--locked", "--no-deps", "--lib", *options]
        environment = {"RUSTDOC": str(wrapper), "RUSTDOCFLAGS": FLAGS, "CARGO_TARGET_DIR": str(target_folder)}
        subprocess.run(command, cwd=workspace, check=True, env=os.environ | environment)
    crates = {}
    for name in (target["name"] for package in packages for target in package["targets"] if "lib" in target["kind"]):
        file = target_folder / "doc" / f"{name}.json"
        crates[name] = json.loads(file.read_bytes())
        # A later run for another commit must not find it.
        file.unlink()
    return crates


def kind(item: Json) -> str:
    return str(next(iter(item["inner"])))


class Merger:
    """Copies the items that public paths lead to, and whatever those mention, with new ids."""

    def __init__(self, crates: dict[str, Json]) -> None:
        self.crates = crates
        self.definitions = {(summary["kind"], *summary["path"]): (name, int(key)) for name, crate in crates.items()
                            for key, summary in crate["paths"].items() if summary["crate_id"] == 0}
        self.ids: dict[tuple[Any, ...], int] = {}
        self.pending: list[tuple[str, int, int]] = []
        self.index: dict[int, Json] = {}
        self.paths: dict[int, Json] = {}
        self.external: dict[str, int] = {}

    def merged(self) -> Json:
        modules = [self.new_id(name, crate["root"]) for name, crate in self.crates.items()]
        # cargo-semver-checks looks up `Sized` and other standard traits, whether or not an item mentions them.
        for name, crate in self.crates.items():
            for key, summary in crate["paths"].items():
                if summary["kind"] == "trait" and summary["path"][0] == "core":
                    self.new_id(name, int(key))
        while self.pending:
            self.copy(*self.pending.pop())
        for module in modules:
            self.index[module]["inner"]["module"]["is_crate"] = False
        inner = {"module": {"is_crate": True, "items": modules, "is_stripped": False}}
        self.index[0] = self.index[modules[0]] | {"id": 0, "name": ROOT, "attrs": [], "inner": inner}
        self.paths[0] = {"crate_id": 0, "path": [ROOT], "kind": "module"}
        external = {number: {"name": name, "html_root_url": None, "path": ""} for name, number in self.external.items()}
        return next(iter(self.crates.values())) | {"root": 0, "index": self.index, "paths": self.paths, "external_crates": external}

    def new_id(self, crate: str, old: int) -> int:
        key: tuple[Any, ...] = (crate, old)
        summary = self.crates[crate]["paths"].get(str(old))
        if summary and summary["crate_id"] != 0:
            name = (summary["kind"], *summary["path"])
            key = self.definitions.get(name, name)
            if name in self.definitions:
                crate, old = self.definitions[name]
        if key not in self.ids:
            self.ids[key] = len(self.ids) + 1
            self.pending.append((crate, old, self.ids[key]))
        return self.ids[key]

    def copy(self, crate: str, old: int, new: int) -> None:
        source = self.crates[crate]
        if summary := source["paths"].get(str(old)):
            is_ours = summary["crate_id"] == 0
            path = [ROOT, *summary["path"]] if is_ours else summary["path"]
            self.paths[new] = summary | {"crate_id": self.crate_id(crate, summary["crate_id"]), "path": path}
        if item := source["index"].get(str(old)):
            inner = {kind(item): self.pruned(source["index"], item)}
            own: Json = {"id": new, "crate_id": self.crate_id(crate, item["crate_id"]), "docs": None, "links": {}}
            if isinstance(item["visibility"], dict):
                own["visibility"] = "crate"
            self.index[new] = item | own | {"inner": self.renumbered(crate, inner)}

    def crate_id(self, crate: str, old: int) -> int:
        if old == 0:
            return 0
        return self.external.setdefault(self.crates[crate]["external_crates"][str(old)]["name"], len(self.external) + 1)

    @staticmethod
    def pruned(index: Json, item: Json) -> Any:
        """The item's content without what no lint looks at: a module's private items, and blanket implementations."""
        content = item["inner"][kind(item)]
        if kind(item) == "module":
            return content | {"items": [it for it in content["items"] if index[str(it)]["visibility"] == "public"]}
        if kind(item) in ("struct", "enum", "union"):
            return content | {"impls": [it for it in content["impls"] if not index[str(it)]["inner"]["impl"]["blanket_impl"]]}
        return content

    def renumbered(self, crate: str, value: Any, field: str = "") -> Any:
        if isinstance(value, dict):
            return {name: self.renumbered(crate, it, name) for name, it in value.items()}
        if isinstance(value, list):
            return [self.renumbered(crate, it, field) for it in value]
        return self.new_id(crate, value) if field in ID_FIELDS and type(value) is int else value


def describe(workspace: Path, file: Path, repository: Path) -> None:
    """Writes the merged crate to the file. It builds in the repository's target folder."""
    file.write_text(json.dumps(Merger(document(workspace, repository)).merged()))
