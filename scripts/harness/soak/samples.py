"""Samples of what the nodes use, and the comparison of two quarters of a run."""

import collections
import contextlib
import json
import statistics
import time
from pathlib import Path
from typing import NamedTuple

from harness.disk import allocated_bytes
from harness.node import Node
from harness.soak.workload import SCRATCH_PREFIX

MEMORY, DESCRIPTORS, DISK = "anonymous RSS", "descriptors", "disk"
TOTAL = "(total)"
QUARTERS = 4


class Series(NamedTuple):
    resource: str
    node: str
    replica: str = ""

    def __str__(self) -> str:
        return " ".join(self).strip()


class Comparison(NamedTuple):
    """The means of the second and the last quarter."""

    series: Series
    second: float
    last: float

    @property
    def change(self) -> float:
        return (self.last - self.second) / max(self.second, 1)

    def __str__(self) -> str:
        return f"{self.series!s:<40} {self.second:>14,.0f} {self.last:>14,.0f} {self.change:>+8.1%}"


class Samples:
    """Each sample is also appended to `file`, as a line of JSON."""

    def __init__(self, nodes: list[Node], file: Path, seconds: float) -> None:
        self._nodes = nodes
        self._file = file
        self._quarter_seconds = seconds / QUARTERS
        self._began = time.monotonic()
        self._by_quarter: dict[int, list[dict[Series, int]]] = collections.defaultdict(list)
        file.write_text("")

    def take(self) -> None:
        elapsed = time.monotonic() - self._began
        sample = {series: value for node in self._nodes for series, value in _measure(node).items()}
        self._by_quarter[int(elapsed / self._quarter_seconds)].append(sample)
        with self._file.open("a") as file:
            named = {str(series): value for series, value in sample.items()}
            print(json.dumps({"seconds": round(elapsed, 1), **named}), file=file)

    def compare(self) -> list[Comparison]:
        second, last = self._by_quarter[1], self._by_quarter[QUARTERS - 1]
        assert second and last, "a quarter has no sample"
        every_series = sorted({series for sample in second + last for series in sample})
        return [Comparison(series, _mean(second, series), _mean(last, series)) for series in every_series]


def _measure(node: Node) -> dict[Series, int]:
    """Short-lived topics count only in the total of the log directory."""
    sizes = {path: allocated_bytes(path) for path in node.data.iterdir()}
    sample = {Series(DISK, node.name, TOTAL): sum(sizes.values())}
    for path, size in sizes.items():
        if path.match("*-[0-9]") and path.is_dir() and not path.name.startswith(SCRATCH_PREFIX):
            sample[Series(DISK, node.name, path.name)] = size
    with contextlib.suppress(OSError):  # it is being restarted
        sample[Series(MEMORY, node.name)] = node.anonymous_rss()
        sample[Series(DESCRIPTORS, node.name)] = node.descriptors()
    return sample


def _mean(samples: list[dict[Series, int]], series: Series) -> float:
    return statistics.fmean([sample[series] for sample in samples if series in sample] or [0])
