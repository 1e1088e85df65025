# SPDX-License-Identifier: Apache-2.0
"""An SVG bar chart of CPU per message. Its colours are mid-tones, which are readable on light and dark backgrounds."""

from html import escape

WIDTH, LEFT, UNIT, PITCH = 640, 110, 120, 14
LONGEST = 3.0  # Longer bars are cut, so that one costly peer does not flatten the others.
TEXT, OURS, PEER = "#768390", "#2f81f7", "#9aa4af"


def text(x: float, y: float, words: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{escape(words)}</text>'


def draw(groups: list[tuple[str, float, dict[str, float]]], ours: set[str]) -> str:
    """Each group is a scenario: its title, the µs of its best peer, and the µs of each broker."""
    parts = [text(8, 18, "Broker CPU per message, relative to the best peer (dashed). Shorter is better.", 'font-size="13"')]
    y = 26
    for title, best, costs in groups:
        parts.append(text(8, y + 16, title, 'font-weight="bold"'))
        y = top = y + 22
        for label, cost in costs.items():
            ratio = cost / best
            end = LEFT + min(ratio, LONGEST) * UNIT
            tip = f"L{end + 8:.0f} {y + 6}" if ratio > LONGEST else ""
            parts.append(text(LEFT - 6, y + 10, label, 'text-anchor="end"'))
            parts.append(f'<path d="M{LEFT} {y + 1}H{end:.0f}{tip}L{end:.0f} {y + 11}H{LEFT}Z" fill="{OURS if label in ours else PEER}"/>')
            parts.append(text(LEFT + LONGEST * UNIT + 70, y + 10, f"{ratio:.2f} ×", 'text-anchor="end"'))
            parts.append(text(WIDTH - 16, y + 10, f"{cost:,.1f} µs", 'text-anchor="end"'))
            y += PITCH
        parts.append(f'<path d="M{LEFT + UNIT} {top - 1}V{y}" stroke="{TEXT}" stroke-dasharray="3 2"/>')
    size = f'width="{WIDTH}" height="{y + 8}" viewBox="0 0 {WIDTH} {y + 8}"'
    start = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="11" fill="{TEXT}">'
    return "\n".join([start, *parts, "</svg>", ""])
