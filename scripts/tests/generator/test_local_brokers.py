"""The generator's commands that start their own brokers measure them, and leave no file and no process."""

import contextlib
import json
import math
import re
from pathlib import Path

import pytest

import paths
from harness import wait_until
from tests.generator.generator import run_generator

pytestmark = pytest.mark.long


def processes_using(directory):
    """The command lines that name a path in the directory."""
    found = []
    for file in Path("/proc").glob("[0-9]*/cmdline"):
        with contextlib.suppress(OSError):  # the process has ended
            found.append(file.read_text(errors="replace"))
    return [line for line in found if f"{directory}/" in line]


def run_in_empty_directory(parent, *arguments):
    """Returns the output."""
    directory = parent.resolve() / "empty"
    directory.mkdir()

    def wait_for_a_broker():
        wait_until(lambda: processes_using(directory), "a broker runs in the working directory", backoff=0.05)

    broker = ["--broker", paths.MILLRACE.resolve()]
    result = run_generator(*arguments, *broker, meanwhile=wait_for_a_broker, directory=directory)
    assert result.returncode == 0, f"{result.stdout[-2000:]} {result.stderr[-2000:]}"
    assert [*directory.iterdir(), *processes_using(directory)] == []
    return result.stdout


def to_number(text):
    return float(text.replace(",", ""))


# A closed loop needs seconds for its first acknowledgements on a busy machine.
@pytest.mark.parametrize(
    ("steps", "scale"), [("small", 0.3), ("production", 1), ("latency,recovery,connections", 0.02)]
)
def test_headline_measures_the_published_figures(directory, steps, scale):
    output = run_in_empty_directory(directory, "headline", "--only", steps, "--scale", scale, "--json")
    figures = json.loads(output)["figures"]
    assert {figure["step"] for figure in figures} == set(steps.split(","))
    page = (paths.ROOT / "bench/RESULTS.md").read_text()
    for figure in figures:
        assert figure["value"] > 0, figure
        row = re.search(rf"(?m)^\| {re.escape(figure['label'])} \| {figure['unit']} \| (\S+)", page)
        assert row, f"the results lack a row for {figure}"
        printed = figure["published_millrace"].split()[0]
        half_of_last_digit = 0.5 * 10 ** -len(printed.partition(".")[2])
        assert abs(to_number(printed) - to_number(row[1])) <= half_of_last_digit + 1e-9, figure


def test_scale_reports_throughput_cpu_time_and_efficiency_by_shards(directory):
    report = directory.resolve() / "report"
    load = ["--producers", 8, "--partitions", 6, "--records", 50_000, "--warm-up", "0s"]
    table = run_in_empty_directory(directory, "scale", "--shards", "1,2", *load, "--report", report)
    rows = json.loads((report / "scale.json").read_text())["rows"]
    assert [(row["brokers"], row["shards"]) for row in rows] == [(3, 1), (3, 2)]
    baseline = rows[0]["median"]["records_per_second"]
    for row in rows:
        rate, cpu_per_record = row["median"]["records_per_second"], row["median"]["cpu_us_per_record"]
        assert rate > 0 and cpu_per_record > 0
        assert math.isclose(row["efficiency"], rate / baseline / row["shards"])
        assert f"{cpu_per_record:.3f}" in table
    assert "<svg" in (report / "scale.html").read_text()
