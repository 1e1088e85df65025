# SPDX-License-Identifier: Apache-2.0
"""Every public path of a merged crate, and the two comparisons that cargo-semver-checks lacks: types, and new items."""

from collections.abc import Iterator
from typing import Any

from rustdoc import Json, kind

HIDDEN = {"other": "#[doc(hidden)]"}
# The crate whose purpose is to be public.
FACADE = "hind::"


class Surface:
    def __init__(self, crate: Json) -> None:
        self.crate = crate
        # By path and kind, since a field and a method may share a path.
        self.items: dict[tuple[str, str], Json] = {}
        self.documented: set[tuple[str, str]] = set()
        for name, module, is_hidden in self.members(self.item(crate["root"])):
            self.visit(name, module, is_hidden, ())

    def item(self, number: int) -> Json:
        """Empty for an item of another project."""
        found: Json = self.crate["index"].get(str(number), {})
        return found

    def unaliased(self, item: Json) -> Json:
        """A renamed type keeps its old name as an alias."""
        if kind(item) == "type_alias" and (path := item["inner"]["type_alias"]["type"].get("resolved_path")):
            is_plain = len((path["args"] or {}).get("angle_bracketed", {}).get("args", [])) == len(
                item["inner"]["type_alias"]["generics"]["params"])
            if is_plain and self.item(path["id"]):
                return self.unaliased(self.item(path["id"]))
        return item

    def visit(self, path: str, item: Json, is_hidden: bool, parents: tuple[int, ...]) -> None:
        is_hidden = is_hidden or HIDDEN in item["attrs"]
        item = self.unaliased(item)
        # A module's own item comes first, and shadows one of a glob import.
        if item["id"] in parents or self.items.setdefault((path, kind(item)), item) is not item:
            return
        if not is_hidden:
            self.documented.add((path, kind(item)))
        for name, member, hides in self.members(item):
            self.visit(f"{path}::{name}", member, is_hidden or hides, (*parents, item["id"]))

    def members(self, item: Json, globbed: tuple[int, ...] = ()) -> Iterator[tuple[str, Json, bool]]:
        """The public names below an item, each with its item and whether a hidden `use` or `impl` provides it."""
        content = item["inner"][kind(item)]
        if kind(item) == "module":
            children = [self.item(it) for it in content["items"]]
            yield from ((it["name"], it, False) for it in children if kind(it) != "use")
            for use in sorted((it for it in children if kind(it) == "use"), key=lambda it: it["inner"]["use"]["is_glob"]):
                yield from self.imported(use, (*globbed, item["id"]))
        elif kind(item) in ("struct", "enum", "variant", "trait"):
            for member in map(self.item, fields(content) + content.get("variants", []) + content.get("items", [])):
                if kind(item) != "struct" or member["visibility"] == "public":
                    yield member["name"], member, False
            for block in (self.item(it) for it in content.get("impls", []) if not globbed):
                inherent = [] if block["inner"]["impl"]["trait"] else map(self.item, block["inner"]["impl"]["items"])
                yield from ((it["name"], it, HIDDEN in block["attrs"]) for it in inherent if it["visibility"] == "public")

    def imported(self, use: Json, globbed: tuple[int, ...]) -> Iterator[tuple[str, Json, bool]]:
        content, hides = use["inner"]["use"], HIDDEN in use["attrs"]
        target = self.item(content["id"])
        if target and not content["is_glob"]:
            yield content["name"], target, hides
        elif target and target["id"] not in globbed:
            yield from ((name, it, hides or hidden) for name, it, hidden in self.members(target, globbed))

    def type_of(self, value: Any, names: dict[int, Any]) -> Any:
        """A type in a comparable form. `names` identifies our own types, whose definitions may move."""
        if isinstance(value, list):
            return [self.type_of(it, names) for it in value]
        if not isinstance(value, dict):
            return value
        if "id" not in value:
            return {field: self.type_of(it, names) for field, it in value.items() if field not in ("lifetime", "expr")}
        item = self.item(value["id"])
        if item and item["crate_id"] == 0:
            item = self.unaliased(item)
            return [names.get(item["id"], item["name"]), self.type_of(value["args"], names)]
        return [self.crate["paths"][str(value["id"])]["path"], self.type_of(value["args"], names)]


def fields(content: Json) -> list[int]:
    shape = content.get("kind")
    if not isinstance(shape, dict):
        return []
    listed = shape["tuple"] if "tuple" in shape else next(iter(shape.values()))["fields"]
    return [it for it in listed if it is not None]


def signature(item: Json) -> Any:
    content = item["inner"][kind(item)]
    if kind(item) == "function":
        return [[declared for _, declared in content["sig"]["inputs"]], content["sig"]["output"]]
    if kind(item) in ("constant", "assoc_const", "static", "type_alias"):
        return content["type"]
    return content if kind(item) == "struct_field" else None


def changed_types(old: Surface, new: Surface) -> Iterator[str]:
    """Documented fields, functions and constants whose types differ."""
    kept = {key: (item, new.items[key]) for key, item in old.items.items() if key in new.items}
    old_names = {before["id"]: after["id"] for before, after in kept.values()}
    new_names = {number: number for number in old_names.values()}
    differing = {}
    for key in sorted(old.documented & kept.keys(), key=lambda key: (-len(key[0]), key)):
        before, after = kept[key]
        if old.type_of(signature(before), old_names) != new.type_of(signature(after), new_names):
            differing[before["id"]] = key[0]
    yield from differing.values()


def new_items(old: Surface, new: Surface) -> Iterator[str]:
    """Documented items that no released path leads to, without their members. Modules and variants may be added freely."""
    known = {item["id"] for key, item in new.items.items() if key in old.items}
    reported: set[str] = set()
    for path, item_kind in sorted(new.documented):
        item = new.items[path, item_kind]
        if item["id"] in known or item_kind == "module" or path.startswith(FACADE):
            continue
        known.add(item["id"])
        if item_kind != "variant" and path.rpartition("::")[0] not in reported:
            yield path
        reported.add(path)
