"""Runs the replication cases, several at a time, each on a cluster of its own."""
import argparse
import collections
import contextlib
import importlib
import io
import multiprocessing
import pathlib
import shutil
import time
import traceback

import paths
from harness import CASES, PORTS, Lab
from skips import Skipped, exit_with_counts

from broker import fresh_directory

JOBS_MAX = 5  # a stage of scripts/test has 200 ports
# The first ports of the ranges that no case uses now.
free_ports: "multiprocessing.SimpleQueue[int]" = multiprocessing.SimpleQueue()


def run(job: tuple[str, int]) -> tuple[str, str]:
    """The outcome, and what to print. A failed case leaves its data and logs."""
    name, shards = job
    directory = fresh_directory(f"replication-{name}-{shards}")
    began, output = time.monotonic(), io.StringIO()
    first_port = free_ports.get()
    try:
        with contextlib.redirect_stdout(output), Lab(directory, first_port, shards) as lab:
            CASES[name](lab)
    except Skipped as reason:
        shutil.rmtree(directory)
        return "skipped", f"SKIP {name}: {reason}"
    except Exception:
        return "failed", f"{output.getvalue()}{traceback.format_exc()}FAILED {name}, {shards} shards; see {directory}"
    finally:
        free_ports.put(first_port)
    shutil.rmtree(directory)
    return "passed", f"ok {name}, {shards} shards ({time.monotonic() - began:.1f} s)"


def main() -> None:
    for module in sorted(pathlib.Path(__file__).parent.glob("cases_*.py")):
        importlib.import_module(module.stem)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cases", nargs="*", metavar="CASE", help=f"default: all of {', '.join(CASES)}")
    parser.add_argument("--shards", type=int, action="append", help="of each broker, 4 by default; may be repeated")
    parser.add_argument("--jobs", type=int, default=3, choices=range(1, JOBS_MAX + 1), help="cases that run at a time")
    options = parser.parse_args()
    if unknown := set(options.cases) - set(CASES):
        parser.error(f"unknown cases: {', '.join(sorted(unknown))}")
    jobs = [(name, shards) for name in options.cases or CASES for shards in options.shards or [4]]
    for worker in range(options.jobs):
        free_ports.put(paths.FIRST_PORT + worker * PORTS)
    counts: collections.Counter[str] = collections.Counter()
    # A process for each case, so that no client that it left open connects to the next case's cluster.
    with multiprocessing.get_context("fork").Pool(options.jobs, maxtasksperchild=1) as pool:
        for outcome, text in pool.imap_unordered(run, jobs):
            print(text, flush=True)
            counts[outcome] += 1
    exit_with_counts(counts["passed"], counts["failed"], counts["skipped"])


if __name__ == "__main__":
    main()
