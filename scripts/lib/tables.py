"""The results of scripts/compare as text, Markdown and one page of HTML."""
import datetime
import html
import os
import platform
import statistics

from works import NEAR_THE_FLOOR

NAMES = {"millrace": "Millrace, durable", "kafka": "Apache Kafka 4.4 as shipped", "kafka-sync": "Apache Kafka 4.4, flush.messages=1",
         "floor": "the floor"}
FLOOR = "The floor is one thread that receives, checks, writes and answers."
# What stands around the table in a page that keeps it.
PLACE_BEGINS = "<!-- table: scripts/compare --markdown -->\n"
PLACE_ENDS = "<!-- end of table -->"
STYLE = """:root{color-scheme:light dark;--b:#fbfbfa;--t:#1d2327;--s:#66707a;--l:#e3e6e8;--g:#2b8a3e;--r:#c92a2a}
@media(prefers-color-scheme:dark){:root{--b:#15181b;--t:#e6e9eb;--s:#97a1aa;--l:#30373d;--g:#69c67c;--r:#ff7b7b}}
body{background:var(--b);color:var(--t);font:15px/1.5 system-ui,sans-serif;max-width:1400px;margin:0 auto;padding:24px}
table{border-collapse:collapse;width:100%}th,td{padding:6px 10px;border-bottom:1px solid var(--l);text-align:right}
th:first-child,td:first-child,th:nth-child(2),td:nth-child(2){text-align:left}td:first-child{min-width:14em}th,p{color:var(--s)}.ok{color:var(--g)}.no{color:var(--r)}"""


def number(value):
    if value != value:
        return "-"
    return f"{value:,.0f}" if abs(value) >= 1000 else f"{value:.1f}" if abs(value) >= 10 else f"{value:.3f}"


def spread(values):
    """The median, and from where to where the runs lie."""
    values = [value for value in values if value is not None]
    if not values:
        return "-"
    middle = number(statistics.median(values))
    return middle if len(values) == 1 else f"{middle} ({number(min(values))}..{number(max(values))})"


def median(values):
    return statistics.median(values) if values else float("nan")


def rows(results, works, kinds, command=None):
    """Cells by figure: work, figure, a column for each broker, and how many times better Millrace is, with its bar.
    `command` gives the command line that repeats a work, for a last column."""
    kinds = [kind for kind in kinds if any(kind in by_kind for by_kind in results.values())]
    head = ["work", "figure", *(NAMES[kind] for kind in kinds)]
    others = [kind for kind in kinds if kind != "millrace" and "millrace" in kinds]
    head += [f"against {NAMES[kind]}" for kind in others]
    cells = [head + ["command"] if command else head]
    for name, by_kind in results.items():
        for place, figure in enumerate(works[name].figures):
            values = {kind: by_kind[kind]["figures"][figure.name] if kind in by_kind else [] for kind in kinds}
            row = [works[name].text if place == 0 else "", figure.name, *(spread(values[kind]) for kind in kinds)]
            medians = {kind: median(values[kind]) for kind in kinds}
            row += [verdict(figure, medians, kind) for kind in others]
            if command:
                row.append(f"`{command(name)}`" if place == 0 else "")
            cells.append(row)
    return cells


def verdict(figure, medians, kind):
    """How many times better Millrace is than this opponent, and whether that is enough."""
    own = medians["millrace"]
    times = figure.better(own, medians[kind])
    text = "-" if times != times else f"{times:.2f}x"
    bar = figure.bars.get(kind)
    if bar is not None:
        near_the_floor = figure.or_floor and figure.better(own, medians.get("floor")) >= NEAR_THE_FLOOR
        text += f" (bar {bar:.2g}x: {'met' if times >= bar else 'as near to the floor as asked' if near_the_floor else 'MISSED'})"
    elif figure.limit is not None and kind == "kafka":
        text += f" (at most {figure.limit:g}: {'met' if own <= figure.limit else 'MISSED'})"
    return text


def provenance(note=FLOOR):
    processor = next((line.split(":", 1)[1].strip() for line in open("/proc/cpuinfo") if line.startswith("model name")), "?")
    return (f"{datetime.date.today().isoformat()}, {processor}, {os.cpu_count()} cores, Linux {platform.release()}; "
            f"medians, with the lowest and the highest run in brackets. {note}")


def text(cells):
    widths = [max(len(row[column]) for row in cells) for column in range(len(cells[0]))]
    return "\n".join("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip() for row in cells)


def markdown_table(cells: list[list[str]]) -> str:
    lines = ["| " + " | ".join(row) + " |" for row in cells]
    lines.insert(1, "|" + "---|" * len(cells[0]))
    return "\n".join(lines)


def markdown(cells, note=FLOOR):
    return f"{markdown_table(cells)}\n\n{provenance(note)}\n"


def page(cells):
    def cell(tag, content):
        shade = "no" if "MISSED" in content else "ok" if "met)" in content else ""
        return f'<{tag} class="{shade}">{html.escape(content)}</{tag}>'
    body = "".join("<tr>" + "".join(cell("td" if number else "th", content) for content in row) + "</tr>" for number, row in enumerate(cells))
    return (f'<!doctype html><html lang="en"><head><meta charset="utf-8"><title>Millrace against Apache Kafka</title><style>{STYLE}</style></head>'
            f"<body><h1>Millrace against Apache Kafka</h1><p>{html.escape(provenance())}</p><table>{body}</table></body></html>\n")
