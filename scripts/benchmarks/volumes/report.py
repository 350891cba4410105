"""Prints all figures of a run, compares the runs of two builds, and formats cells for the page."""

import statistics
from collections.abc import Iterable, Mapping

from benchmarks.summary import number, spread
from harness import Fields

NOT_COUNTED = "the cores were the limit, so the run does not count"
NONE_COUNTED = "**none: the cores were the limit**"
CORES_HEAD = ["cores", "runs that count"]


def counted(results: list[Fields]) -> list[Fields]:
    return [result for result in results if not result["cores"]["were_the_limit"]]


def shown(results: list[Fields]) -> list[Fields]:
    """The page has the figures of the runs that count, or of all runs if none does."""
    return counted(results) or results


def figures_cell(figures: Iterable[str], results: list[Fields]) -> str:
    return "; ".join(f"{figure}: {spread(each['figures'][figure] for each in shown(results))}" for figure in figures)


def cores_cells(results: list[Fields]) -> list[str]:
    """The cells under `CORES_HEAD`."""
    count = len(counted(results))
    return [
        f"{statistics.median(each['cores']['machine'] for each in shown(results)):.2f}",
        f"{count} of {len(results)}" if count else NONE_COUNTED,
    ]


def print_run(title: str, result: Fields) -> None:
    cores = result["cores"]
    lines = [
        f"{title}: {_named(result['figures'])}",
        f"  cores: {cores['machine']:.2f} busy on the machine, {cores['own_processes']:.2f} by this run's processes, "
        f"{cores['busiest_thread']:.2f} by its busiest thread"
        + (f"; {NOT_COUNTED}" if cores["were_the_limit"] else ""),
    ]
    if "rates" in result:
        lines.append(f"  MB/s in each second: {_series(result['rates'], 1)}")
    for index, broker in enumerate(result.get("brokers", [])):
        lines.append(f"  node {index + 1}: {_named(broker)}")
        if "direct_shares" in result:
            lines.append(f"    direct share in each second: {_series(result['direct_shares'][index], 2)}")
    lines += [f"  {warning}" for warning in result["warnings"]]
    print(*lines, sep="\n", flush=True)


def print_comparison(title: str, figures: Iterable[str], ours: list[Fields], others: list[Fields]) -> None:
    """The medians are those of all runs."""
    uncounted = len(ours + others) - len(counted(ours + others))
    note = f"; {uncounted} of the {len(ours + others)} runs do not count" if uncounted else ""
    for figure in figures:
        own_values = [result["figures"][figure] for result in ours]
        other_values = [result["figures"][figure] for result in others]
        other_median = statistics.median(other_values)
        ratio = f"{number(statistics.median(own_values) / other_median)} times" if other_median else "against"
        print(
            f"{title}, {figure}: {spread(own_values)}, {ratio} the other build's {spread(other_values)}{note}",
            flush=True,
        )


def _named(figures: Mapping[str, float]) -> str:
    return "; ".join(f"{name} = {number(round(value, 2))}" for name, value in figures.items())


def _series(values: list[float], digits: int) -> str:
    return " ".join(f"{value:.{digits}f}" for value in values)
