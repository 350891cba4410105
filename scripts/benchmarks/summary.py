"""Figures from the generator's reports, and their form in a Markdown table."""

import statistics
from collections.abc import Callable, Iterable, Sequence

from harness import Fields

Figure = Callable[[Fields], float]


def rate(report: Fields) -> float:
    return report["records_per_second"]


def cpu_micros(report: Fields) -> float:
    """For a record, of the brokers and of the kernel's threads."""
    return (report["broker"]["cpu_seconds"] + report["utilization"]["kernel_cpu_seconds"]) / report["records"] * 1e6


def p50_ms(report: Fields) -> float:
    return report["latency_us"]["response"]["p50"] / 1000


def p99_ms(report: Fields) -> float:
    return report["latency_us"]["response"]["p99"] / 1000


def disk_bytes_per_byte(report: Fields) -> float:
    return report["broker"]["write_amplification"]


def rss_mib(report: Fields) -> float:
    return report["broker"]["rss_bytes"] / 2**20


def median(figure: Figure, reports: list[Fields]) -> float:
    return statistics.median(map(figure, reports))


def limit(reports: list[Fields]) -> str:
    return statistics.mode(report["limit"] for report in reports)


def warnings(results: dict[str, dict[str, list[Fields]]]) -> str:
    """A list of the first warning for each load and broker, or nothing."""
    items = []
    for load, runs in results.items():
        for name, reports in runs.items():
            if warned := [report["warnings"][0] for report in reports if report["warnings"]]:
                items.append(f"* `{load}`, {name}, {len(warned)} of {len(reports)} runs: {warned[0]}\n")
    return "\nThe generator warned:\n\n" + "".join(items) if items else ""


def number(value: float) -> str:
    """Three significant digits."""
    return f"{float(f'{value:.3g}'):,.10g}"


def spread(values: Iterable[float]) -> str:
    ordered = sorted(values)
    return f"{number(statistics.median(ordered))} ({number(ordered[0])}..{number(ordered[-1])})"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    first, *others = (f"| {' | '.join(cells)} |" for cells in [head, *rows])
    return "\n".join([first, "|---" * len(head) + "|", *others])
