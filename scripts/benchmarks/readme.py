"""The README's table of figures, which repeats cells of bench/RESULTS.md."""

import dataclasses
import re

from benchmarks import published
from benchmarks.rivals import KAFKA, MILLRACE
from benchmarks.summary import table
from benchmarks.volumes import section as volumes
from benchmarks.volumes.report import NONE_COUNTED

TABLE = re.compile(r"(?ms)^## Performance$.*?^(?P<table>\|.*?\|)\n(?!\|)")


@dataclasses.dataclass(frozen=True)
class Cell:
    section: str
    # The cells that identify the row, by their columns.
    row: dict[str, str]
    column: str

    def median(self, sections: dict[str, published.Section]) -> str | None:
        """None if the page lacks the row, or if none of its runs counts."""
        rows = sections[self.section].rows() if self.section in sections else []
        for cells in rows:
            if self.row.items() <= cells.items() and NONE_COUNTED not in cells.values():
                figure = cells[self.column].rpartition(": ")[2]
                return figure.partition(" ")[0]
        return None


def side_by_side(section: str, row: dict[str, str]) -> tuple[Cell, Cell]:
    return Cell(section, row, MILLRACE), Cell(section, row, KAFKA)


def on_volumes(row: str) -> Cell:
    return Cell("volumes", {"row": volumes.label(row), "file system": "xfs"}, "result")


# The label of each row, and its cells for Millrace and for Apache Kafka.
ROWS = {
    "[capacity](bench/RESULTS.md#headline-figures) in records per second, p99 of 100 ms": side_by_side(
        "headline", {"figure": "capacity in records per second, p99 of 100 ms"}
    ),
    "records per CPU second at that rate": side_by_side("headline", {"figure": "records per CPU second at that rate"}),
    "capacity in records per second, p99 of 20 ms": side_by_side(
        "headline", {"figure": "capacity in records per second, p99 of 20 ms"}
    ),
    "disk bytes for each byte of [16 KiB batches on a fast disk](bench/RESULTS.md#one-broker)": side_by_side(
        "one-broker", {"load": "`default`", "figure": "disk bytes per byte"}
    ),
    "RSS in MiB under that load, without the page cache": side_by_side(
        "one-broker", {"load": "`default`", "figure": "RSS, MiB"}
    ),
    "% of the bandwidth that carries such batches, with three replicas on "
    "[slow volumes with XFS](bench/RESULTS.md#volumes-with-a-latency)": (on_volumes("millrace"), on_volumes("kafka")),
}


def table_of(page: str) -> str:
    """It has only the rows for which the page has the figures of both brokers."""
    sections = published.sections_of(page)
    rows = []
    for label, (of_millrace, of_kafka) in ROWS.items():
        millrace = of_millrace.median(sections)
        kafka = of_kafka.median(sections)
        if millrace and kafka:
            rows.append([label, millrace, kafka])
    return table(["figure", MILLRACE, KAFKA], rows)


def with_table_of(page: str, readme: str) -> str:
    found = TABLE.search(readme)
    if not found:
        raise ValueError("the README has no table below the heading Performance")
    return readme[: found.start("table")] + table_of(page) + readme[found.end("table") :]
