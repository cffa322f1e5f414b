"""Draws panels of horizontal bars as SVG, in the style of the manual's drawings, for light and dark themes."""

from dataclasses import dataclass
from html import escape

from recorded import Result, number

WIDTH = 880
PANEL_WIDTH = 430
LABEL_WIDTH = 130
BAR_WIDTH = 220
ROW_HEIGHT = 24

STYLE = """  <style>
    text { font: 13px "DejaVu Sans", Verdana, sans-serif; fill: #1f2328 }
    .title { font-size: 16px; font-weight: bold }
    .name { font-weight: bold }
    .note { font-size: 12px; fill: #505860 }
    .label { text-anchor: end }
    .page { fill: #ffffff }
    .sluice { fill: #54aeff }
    .other { fill: #afb8c1 }
    .range { fill: none; stroke: #1f2328 }
    @media (prefers-color-scheme: dark) {
      text { fill: #e6edf3 }
      .note { fill: #aab4be }
      .page { fill: #0d1117 }
      .sluice { fill: #1f6feb }
      .other { fill: #59636e }
      .range { stroke: #e6edf3 }
    }
  </style>"""


@dataclass(frozen=True)
class Panel:
    """Bars that share a scale, which starts at zero."""

    title: str
    bars: dict[str, Result]


def text(x: float, y: float, content: str, style: str = "") -> str:
    attribute = f' class="{style}"' if style else ""
    return f'  <text{attribute} x="{x:.0f}" y="{y:.0f}">{escape(content)}</text>'


def extent(result: Result) -> float:
    return result.extremes[1] if result.extremes else result.median


def draw_panel(panel: Panel, left: int, top: int, longest: float) -> list[str]:
    lines = [text(left, top, panel.title, "name")]
    zero, scale = left + LABEL_WIDTH, BAR_WIDTH / longest
    for row, (label, result) in enumerate(panel.bars.items()):
        y = top + 12 + row * ROW_HEIGHT
        is_sluice = label.startswith("Sluice")
        lines.append(text(zero - 8, y + 14, label, "label"))
        lines.append(f'  <rect class="{"sluice" if is_sluice else "other"}" x="{zero}" y="{y}" '
                     f'width="{result.median * scale:.1f}" height="18"/>')
        if result.extremes:
            low, high = (f"{zero + value * scale:.1f}" for value in result.extremes)
            lines.append(f'  <path class="range" d="M{low} {y + 5} v8 m0 -4 H{high} m0 -4 v8"/>')
        lines.append(text(zero + extent(result) * scale + 6, y + 14, number(result.median), "name" * is_sluice))
    return lines


def draw(title: str, note: str, panels: list[Panel], one_scale: bool) -> str:
    """Arranges the panels in two columns."""
    body = [text(16, 28, title, "title"), text(16, 48, note, "note")]
    top = 80
    for first in range(0, len(panels), 2):
        pair = panels[first:first + 2]
        for column, panel in enumerate(pair):
            longest = max(extent(bar) for each in (panels if one_scale else [panel]) for bar in each.bars.values())
            body += draw_panel(panel, 16 + column * PANEL_WIDTH, top, longest)
        top += 40 + ROW_HEIGHT * max(len(panel.bars) for panel in pair)
    height = top - 20
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {height}" width="{WIDTH}" height="{height}" '
        'role="img">',
        f"  <title>{escape(title)}</title>", STYLE, f'  <rect class="page" width="{WIDTH}" height="{height}"/>',
        *body, "</svg>", ""])
