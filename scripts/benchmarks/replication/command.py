"""Runs rows of the section `replication`, prints all their figures, and does not write the page.

TEST_BINARY and TEST_BENCH name other binaries. Runs side by side each need a TEST_DIR of their own."""

import argparse

from benchmarks.replication import row
from benchmarks.replication.rows import ROWS
from benchmarks.volumes.command import measure_row, parse_row_arguments


def parse_arguments(options: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/benchmark replication-rows", description=__doc__)
    return parse_row_arguments(parser, ROWS, options)


def measure(arguments: argparse.Namespace) -> None:
    for name in arguments.rows:
        measure_row(name, row.measure, ROWS[name], arguments.file_system, arguments)
