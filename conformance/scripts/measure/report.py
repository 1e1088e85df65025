# SPDX-License-Identifier: Apache-2.0
"""Markdown tables that are printed row by row."""


def row(*cells: str) -> None:
    print("| " + " | ".join(cells) + " |", flush=True)


def header(*cells: str) -> None:
    print()
    row(*cells)
    print("|---" * len(cells) + "|", flush=True)
