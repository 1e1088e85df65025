# SPDX-License-Identifier: Apache-2.0
"""Edits of a valid broker.xml for record_config_edits.py: systematic ones, seeded ones, and a table of XML features."""

import random
from collections.abc import Iterator
from dataclasses import dataclass, field
from xml.parsers import expat

# Replaces the characters from start to end by a text, or by a copy of another range of the file.
Splice = tuple[int, int, str | tuple[int, int]]

NUMBERS = ["-2", "-1", "0", "1", "101", "2147483648", "+5", "1.5", "10 kb", "x"]
BOOLEANS = ["false", "0", "1", "True", "yes"]
TEXTS = ["a.#.b", "a::b", "${unset}"]
SEEDED_KINDS = ["move", "swap", "misspell", "name-case", "stray-text", "comment", "cdata", "variable", "clash"]
SEEDED_EDITS = 12


@dataclass
class Edit:
    kind: str
    # The parent and the name of the edited element or attribute.
    subject: str
    splices: list[Splice]

    def apply(self, text: str) -> str:
        edited = text
        for start, end, new in sorted(self.splices, key=lambda splice: splice[:2], reverse=True):
            edited = edited[:start] + (new if isinstance(new, str) else text[new[0] : new[1]]) + edited[end:]
        return edited


@dataclass
class Node:
    name: str
    parent: Node | None
    start: int
    content_start: int
    content_end: int = 0
    end: int = 0
    attributes: dict[str, tuple[int, int]] = field(default_factory=dict)
    children: list[Node] = field(default_factory=list)

    @property
    def subject(self) -> str:
        return f"{self.parent.name if self.parent else ''}/{self.name}"

    @property
    def is_paired(self) -> bool:
        return self.end > self.content_start

    def renamed(self, name: str) -> list[Splice]:
        starts = [self.start + 1, self.content_end + 2] if self.is_paired else [self.start + 1]
        return [(start, start + len(self.name), name) for start in starts]


def scan(text: str) -> list[Node]:
    """The elements of an ASCII file, in document order."""
    parser = expat.ParserCreate()
    nodes: list[Node] = []
    stack: list[Node] = []

    def opened(name: str, attributes: dict[str, str]) -> None:
        start = parser.CurrentByteIndex
        node = Node(name, stack[-1] if stack else None, start, text.index(">", start) + 1)
        for key in attributes:
            if not key.startswith("xmlns"):
                value = text.index(f' {key}="', start) + len(key) + 3
                node.attributes[key] = (value, text.index('"', value))
        if stack:
            stack[-1].children.append(node)
        nodes.append(node)
        stack.append(node)

    def closed(_: str) -> None:
        node = stack.pop()
        if text[node.content_start - 2] == "/":
            node.content_end = node.end = node.content_start
        else:
            node.content_end = parser.CurrentByteIndex
            node.end = text.index(">", node.content_end) + 1

    parser.StartElementHandler, parser.EndElementHandler = opened, closed
    parser.Parse(text, True)
    return nodes


def values(nodes: list[Node]) -> list[tuple[str, int, int]]:
    """The subject and range of each attribute value and element text."""
    texts = [(node.subject, node.content_start, node.content_end) for node in nodes if node.is_paired and not node.children]
    return texts + [(f"{node.name}@{key}", *span) for node in nodes for key, span in node.attributes.items()]


def systematic(text: str, nodes: list[Node]) -> Iterator[Edit]:
    for node in nodes:
        yield Edit("delete", node.subject, [(node.start, node.end, "")])
        if node.children or node.attributes:
            yield Edit("duplicate", node.subject, [(node.end, node.end, (node.start, node.end))])
        if node.children:
            yield Edit("empty", node.subject, [(node.content_start, node.content_end, "")])
            yield Edit("blank", node.subject, [(node.content_start, node.content_end, " ")])
        for key, (start, end) in node.attributes.items():
            yield Edit("delete", f"{node.name}@{key}", [(start - len(key) - 3, end + 1, "")])
    for subject, start, end in values(nodes):
        old = text[start:end]
        yield Edit("empty", subject, [(start, end, "")])
        yield Edit("pad", subject, [(start, start, " "), (end, end, " ")])
        # URIs have their own tests.
        if "://" in old:
            continue
        is_number = old[0].isdigit() and old.count(".") < 2
        for new in BOOLEANS if old in ("true", "false") else NUMBERS if is_number else [old.swapcase(), *TEXTS]:
            if new != old:
                yield Edit("value", subject, [(start, end, new)])


def seeded(kind: str, text: str, nodes: list[Node], chance: random.Random) -> Edit | None:
    node = chance.choice(nodes)
    subject, start, end = chance.choice(values(nodes))
    is_text = "@" not in subject
    match kind:
        case "move":
            assert nodes[0].parent
            parents = [other for other in [nodes[0].parent, *nodes] if other.children and not node.start <= other.start < node.end]
            target = chance.choice(parents)
            at = chance.choice([target.content_start, target.content_end])
            return Edit(kind, node.subject, [(node.start, node.end, ""), (at, at, (node.start, node.end))])
        case "swap" if node.parent and len(node.parent.children) > 1:
            other = chance.choice([sibling for sibling in node.parent.children if sibling is not node])
            one, two = (node.start, node.end), (other.start, other.end)
            return Edit(kind, node.subject, [(*one, two), (*two, one)])
        case "misspell":
            at = chance.randrange(1, len(node.name))
            return Edit(kind, node.subject, node.renamed(node.name[:at] + node.name[at + 1 :]))
        case "name-case":
            return Edit(kind, node.subject, node.renamed(node.name.title()))
        case "stray-text":
            return Edit(kind, node.subject, [(node.end, node.end, "stray")])
        case "comment" if is_text and "://" not in text[start:end]:
            at = chance.randint(start, end)
            return Edit(kind, subject, [(at, at, "<!-- c -->")])
        case "cdata" if is_text:
            return Edit(kind, subject, [(start, start, "<![CDATA["), (end, end, "]]>")])
        case "variable":
            return Edit(kind, subject, [(start, start, "${unset:"), (end, end, "}")])
        case "clash":
            keys = [value for value in values(nodes) if value[0].endswith(("@name", "@match"))]
            if len(keys) > 1:
                (subject, start, end), (_, *source) = chance.sample(keys, 2)
                return Edit(kind, subject, [(start, end, (source[0], source[1]))])
    return None


def generated(name: str, text: str) -> list[Edit]:
    nodes = scan(text)[1:]
    chance = random.Random(name)
    edits = list(systematic(text, nodes))
    for kind in SEEDED_KINDS:
        edits += filter(None, (seeded(kind, text, nodes, chance) for _ in range(SEEDED_EDITS)))
    return edits


def listed(text: str, table: str) -> list[Edit]:
    """Each row of the table is a label and pairs of an old text and its replacement."""
    edits = []
    for row in table.splitlines():
        if row and not row.startswith("#"):
            label, *pairs = row.replace("\\n", "\n").replace("\\r", "\r").split("\t")
            splices: list[Splice] = [
                (text.index(old), text.index(old) + len(old), new) for old, new in zip(pairs[::2], pairs[1::2], strict=True)
            ]
            edits.append(Edit("listed", label, splices))
    return edits
