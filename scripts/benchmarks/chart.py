"""The chart of latency against throughput."""

import math

from benchmarks.rivals import Runs

COLOURS = ["#0072b2", "#009e73", "#d55e00"]
PANEL_WIDTH, PANEL_HEIGHT, MARGIN = 700, 260, 65
DECADES_MS = [1, 10, 100, 1000, 10_000]
RATE_TICKS = 4


def text(x: float, y: float, content: str, anchor: str = "middle", colour: str = "#222") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}" fill="{colour}">{content}</text>'


def height_of(milliseconds: float) -> float:
    shown = min(max(milliseconds, DECADES_MS[0]), DECADES_MS[-1])
    return PANEL_HEIGHT * (1 - math.log(shown, DECADES_MS[-1]))


def panel(runs: Runs) -> list[str]:
    curves = [[step for report in reports for step in report["load_curve"]] for reports in runs.values()]
    least_tick = max(step["offered"] for curve in curves for step in curve) / RATE_TICKS
    magnitude = 10 ** math.floor(math.log10(least_tick))
    tick = math.ceil(least_tick / magnitude) * magnitude
    parts = [text(PANEL_WIDTH / 2, -12, "end-to-end p99, ms")]
    parts.append(text(PANEL_WIDTH / 2, PANEL_HEIGHT + 40, "thousand records/s offered"))
    for decade in DECADES_MS:
        parts.append(f'<path d="M0 {height_of(decade):.0f}h{PANEL_WIDTH}" stroke="#ccc"/>')
        parts.append(text(-6, height_of(decade) + 4, f"{decade:,}", "end"))
    for index in range(RATE_TICKS + 1):
        parts.append(text(PANEL_WIDTH * index / RATE_TICKS, PANEL_HEIGHT + 20, f"{index * tick / 1000:,g}"))
    for curve, colour in zip(curves, COLOURS, strict=True):
        for step in curve:
            x, y = PANEL_WIDTH * step["offered"] / tick / RATE_TICKS, height_of(step["end_to_end_p99_us"] / 1000)
            parts.append(f'<circle cx="{x:.0f}" cy="{y:.0f}" r="3" fill="{colour}"/>')
    return parts


def render(runs: Runs) -> str:
    width, height = PANEL_WIDTH + MARGIN + MARGIN // 2, PANEL_HEIGHT + 2 * MARGIN
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" style="font:13px sans-serif">',
        '<rect width="100%" height="100%" fill="#fff"/>',
    ]
    for index, (name, colour) in enumerate(zip(runs, COLOURS, strict=True)):
        parts.append(text(width * (index + 0.5) / len(COLOURS), 22, f"● {name}", colour=colour))
    parts += [f'<g transform="translate({MARGIN} {MARGIN})">', *panel(runs), "</g>"]
    return "\n".join([*parts, "</svg>\n"])
