# SPDX-License-Identifier: Apache-2.0
"""The declared attributes and operations of management, for tests that must also cover those that are added later."""

import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from support.jolokia import Request, execute, read
from support.paths import REPOSITORY

HARMLESS = ("get", "is", "count", "list", "browse", "peek", "explain", "read")
DEFAULTS = {"String": "", "int": 1, "long": 1, "boolean": False}


class Member(NamedTuple):
    """An attribute, or one signature of an operation."""

    kind: str
    name: str
    parameters: dict[str, str] | None  # the Java type by the name; None for an attribute
    is_internal: bool
    shows: str | None

    def arguments(self, values: Mapping[str, object]) -> list[object]:
        """The value of each parameter, by its name or else by its type."""
        return [values.get(name, DEFAULTS.get(of)) for name, of in (self.parameters or {}).items()]

    def request(self, mbean: str, arguments: list[object]) -> Request:
        if self.parameters is None:
            return read(mbean, self.name)
        return execute(mbean, f"{self.name}({','.join(self.parameters.values())})", *arguments)


def declared() -> Iterator[Member]:
    kind = ""
    above: dict[str, str] = {}
    for line in (REPOSITORY / "model/src/management/members.txt").read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            kind = line[1:].split()[0]
        elif found := re.match(r"\w\S* (\w+)(?:\((.*?)\))?", line):
            own = {name: of or "String" for name, of in re.findall(r"(\w+):?([^,]*)", found[2] or "")}
            above = above | own if "(..." in line else own
            shows = re.search(r"\| shows (\w+)", line)
            yield Member(kind, found[1], None if found[2] is None else above, "| internal" in line, shows[1] if shows else None)


def harmless() -> list[Member]:
    """Those that change nothing."""
    return [it for it in declared() if it.parameters is None or it.name.startswith(HARMLESS)]
