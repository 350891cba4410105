"""Runs of `millrace-bench headline`, whose figures the README repeats."""

import contextlib
import json
import os
import subprocess
from collections.abc import Sequence
from functools import partial

import paths
from benchmarks.rivals import KAFKA, MILLRACE, Options
from benchmarks.summary import limit, number, spread, table
from broker import fresh_directory
from harness import Fields, wait_until
from harness.waiting import WaitTimeoutError

RUNS_MAX = 3
IDLE_LOAD_AVERAGE, IDLE_TIMEOUT_SECONDS = 0.5, 600


def measure(options: Options) -> list[Fields]:
    command = [paths.BENCH, "headline", "--json", "--broker", paths.MILLRACE, "--data", fresh_directory("benchmark")]
    commands = [[*command, "--kafka", paths.CACHE / "jars"]] + [command] * (min(options.runs, RUNS_MAX) - 1)
    return [options.progress.once(f"run {index}", partial(report_of, line)) for index, line in enumerate(commands)]


def report_of(command: Sequence[object]) -> Fields:
    with contextlib.suppress(WaitTimeoutError):  # the generator warns about a busy machine
        wait_until(
            lambda: os.getloadavg()[0] < IDLE_LOAD_AVERAGE, "the machine is idle", IDLE_TIMEOUT_SECONDS, backoff=1
        )
    generator = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, text=True)
    if generator.returncode:
        raise RuntimeError(f"headline failed: {generator.stdout}")
    return json.loads(generator.stdout)


def render(results: list[Fields]) -> str:
    steps = [step for result in results for step in result["steps"]]
    limits = {step["name"]: limit([each for each in steps if each["name"] == step["name"]]) for step in steps}
    rows = []
    for figures in zip(*(result["figures"] for result in results), strict=True):
        first = figures[0]
        kafka = number(first["kafka_value"]) if first["kafka_value"] is not None else ""
        resource = limits.pop(first["step"], None) or ""  # it is that of the step's first figure
        rows.append([first["label"], first["unit"], spread(each["value"] for each in figures), resource, kafka])
    caveats = {f"* `{step['name']}`: {caveat}\n" for step in steps for caveat in step["caveats"]}
    caveats |= {f"* {KAFKA}: {caveat}\n" for caveat in results[0]["kafka"]["caveats"]}
    caveats |= {f"* {warning}\n" for result in results for warning in result["machine"]["warnings"]}
    notes = "\nAt least one run noted:\n\n" + "".join(sorted(caveats)) if caveats else ""
    return f"""## Headline figures

{len(results)} runs of [`millrace-bench headline`](README.md#headline-figures), the first with `--kafka`. Except for the
capacity, each broker has its default of one shard for each core, and shares the cores with the generator.

{table(["figure", "unit", MILLRACE, "limit", KAFKA], rows)}
{notes}"""
