"""Measures several sides in turn, and makes the rows of a table from their figures."""
import statistics
import sys
from collections.abc import Callable, Mapping

import tables

Figures = dict[str, float]
Row = list[str]
HEAD = ["work", "figure", "measured", "rival", "ratio", "bar"]


class Runs:
    """The figures of each side's runs. The sides change places after every round, so that none always follows the same one."""

    def __init__(self, work: str, sides: Mapping[str, Callable[[], Figures]], rounds: int) -> None:
        self.work = work
        self.figures: dict[str, list[Figures]] = {side: [] for side in sides}
        for number in range(rounds):
            for side in list(sides)[::-1 if number % 2 else 1]:
                figures = sides[side]()
                self.figures[side].append(figures)
                shown = "; ".join(f"{name}: {tables.number(value)}" for name, value in figures.items())
                print(f"{work}, {side}, run {number + 1}: {shown}", file=sys.stderr, flush=True)

    def values(self, side: str, figure: str) -> list[float]:
        return [figures[figure] for figures in self.figures[side]]

    def median(self, side: str, figure: str) -> float:
        return statistics.median(self.values(side, figure))

    def row(self, figure: str, side: str, rival: str, at_most: float | None = None, at_least: float | None = None) -> Row:
        """The ratio is the side's median over the rival's."""
        base = self.median(rival, figure)
        ratio = self.median(side, figure) / base if base else None
        cells = [f"{name}: {tables.spread(self.values(name, figure))}" for name in (side, rival)]
        return [self.work, figure, *cells, *(["", ""] if ratio is None else [f"{ratio:.2f}", verdict(ratio, at_most, at_least)])]


def verdict(value: float, at_most: float | None = None, at_least: float | None = None) -> str:
    if at_most is not None:
        return f"at most {at_most:g}: {'met' if value <= at_most else 'MISSED'}"
    if at_least is not None:
        return f"at least {at_least:g}: {'met' if value >= at_least else 'MISSED'}"
    return ""


def shards_text(count: int) -> str:
    return "1 shard" if count == 1 else f"{count} shards"
