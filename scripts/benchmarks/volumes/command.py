"""Runs rows of the section `volumes`, prints all their figures, and does not write the page.

TEST_BINARY and TEST_BENCH name other binaries. Runs side by side each need a TEST_DIR of their own."""

import argparse
import dataclasses
import os
import sys
from collections.abc import Collection
from pathlib import Path

import paths
from benchmarks.volumes import run, runner
from benchmarks.volumes.figures import STEADY_SECONDS
from benchmarks.volumes.rows import FILE_SYSTEMS, ROWS

OWN_FILE_SYSTEM = "the machine's"


def parse_arguments(options: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser("scripts/benchmark volume-rows", description=__doc__)
    arguments = parse_row_arguments(parser, ROWS, options)
    if arguments.seconds and arguments.seconds < STEADY_SECONDS:
        if any(ROWS[name].changed_volume for name in arguments.rows):
            parser.error(f"--seconds must be at least {STEADY_SECONDS}")
    return arguments


def measure(arguments: argparse.Namespace) -> None:
    for name in arguments.rows:
        file_system = arguments.file_system if ROWS[name].volume else OWN_FILE_SYSTEM
        measure_row(name, run.measure, ROWS[name], file_system, arguments)


def parse_row_arguments(
    parser: argparse.ArgumentParser, rows: Collection[str], options: list[str]
) -> argparse.Namespace:
    parser.add_argument("rows", nargs="+", choices=rows, metavar="ROW", help=", ".join(rows))
    parser.add_argument("--file-system", choices=FILE_SYSTEMS, default=FILE_SYSTEMS[0])
    parser.add_argument("--runs", type=int, default=1)
    parser.add_argument("--other", type=Path, metavar="BINARY", help="alternate with this build, and print the ratios")
    parser.add_argument("--set", action="append", default=[], metavar="NAME=VALUE", help="a setting of the brokers")
    parser.add_argument("--warm-up", type=int, metavar="SECONDS", help="instead of the row's own")
    parser.add_argument("--seconds", type=int, help="the measured time, instead of the row's own")
    arguments = parser.parse_args(options)
    if os.geteuid() != 0:
        parser.error("the volumes and the link need root")
    if arguments.runs < 1:
        parser.error("--runs must be at least 1")
    if arguments.other and not arguments.other.is_file():
        parser.error(f"--other: there is no file {arguments.other}")
    if any("=" not in setting for setting in arguments.set):
        parser.error("--set needs NAME=VALUE")
    if arguments.warm_up is not None and arguments.warm_up < 1:
        parser.error("--warm-up must be at least 1")
    if arguments.seconds is not None and arguments.seconds < 1:
        parser.error("--seconds must be at least 1")
    return arguments


def measure_row[RowType: runner.AnyRow](
    name: str,
    measure_run: runner.Measure[RowType],
    row: RowType,
    file_system: str,
    arguments: argparse.Namespace,
) -> None:
    settings = dict(setting.split("=", 1) for setting in arguments.set)
    warm_up_seconds = arguments.warm_up or row.warm_up_seconds
    row = dataclasses.replace(row, warm_up_seconds=warm_up_seconds, seconds=arguments.seconds or row.seconds)
    own_run = runner.Run(row, file_system, paths.MILLRACE, settings)
    try:
        runner.repeat(name, measure_run, own_run, arguments.runs, arguments.other)
    except RuntimeError as error:
        sys.exit(f"{name}: {error}")
