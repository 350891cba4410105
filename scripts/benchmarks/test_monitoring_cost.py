"""Prints produce throughput and latency with a scrape each second and the console open in Chromium, in turn with runs
without them. Run it on a release build: `scripts/benchmark monitoring`."""

import contextlib
from collections.abc import Iterator

import pytest

from benchmarks.rivals import SETTINGS, Rival, in_turn
from benchmarks.summary import p99_ms, rate, spread, table
from harness import Background, Cluster, Fields, Node, wait_until
from harness.browser import browser

RUNS = 5
SECONDS = 6
STEADY_RATE = 20_000
PRODUCERS = ("--partitions", 100, "--producers", 4, "--consumers", 0, "--warm-up", "1s")
SCRAPE_SECONDS = 1
ALONE, MONITORED = "alone", "monitored"


@contextlib.contextmanager
def monitoring(node: Node) -> Iterator[None]:
    with browser(f"http://{node.http_address}/") as page:
        page.wait_for_selector("table")
        with Background(lambda: node.http("/metrics"), SCRAPE_SECONDS):
            yield


@pytest.mark.needs("browser")
def test_cost_of_monitoring(cluster: Cluster) -> None:
    [node] = cluster.start(shards=1, settings=SETTINGS)

    def measure(rival: Rival) -> Fields:
        with monitoring(node) if rival.name == MONITORED else contextlib.nullcontext():
            steady = cluster.bench(*PRODUCERS, "--duration", f"{SECONDS}s", "--rate", STEADY_RATE)
            closed = cluster.bench(*PRODUCERS, "--duration", f"{SECONDS}s", "--closed")
        wait_until(lambda: not any(node.data.glob("bench-*")), "the topics are deleted")
        return {"records/s": rate(closed), f"p99 at {STEADY_RATE:,} records/s, ms": p99_ms(steady)}

    runs = in_turn([Rival(ALONE), Rival(MONITORED)], RUNS, measure)
    rows = [[name, *(spread(run[name] for run in each) for each in runs.values())] for name in runs[ALONE][0]]
    print("", table(["figure", *runs], rows), sep="\n")
