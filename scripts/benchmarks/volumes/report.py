"""Prints all figures of a run, and compares the runs of two builds."""

import statistics
from collections.abc import Iterable, Mapping

from benchmarks.summary import number, spread
from harness import Fields

NOT_COUNTED = "the cores were the limit, so the run does not count"


def counted(results: list[Fields]) -> list[Fields]:
    return [result for result in results if not result["cores"]["were_the_limit"]]


def print_run(title: str, result: Fields) -> None:
    cores = result["cores"]
    lines = [
        f"{title}: {_named(result['figures'])}",
        f"  cores: {cores['machine']:.2f} busy on the machine, {cores['own_processes']:.2f} by this run's processes, "
        f"{cores['busiest_thread']:.2f} by its busiest thread"
        + (f"; {NOT_COUNTED}" if cores["were_the_limit"] else ""),
        f"  MB/s in each second: {_series(result['rates'], 1)}",
    ]
    for node_id, (broker, shares) in enumerate(zip(result["brokers"], result["direct_shares"], strict=True), 1):
        lines += [f"  node {node_id}: {_named(broker)}", f"    direct share in each second: {_series(shares, 2)}"]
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
