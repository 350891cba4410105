"""Prints where the latency of a small producer comes from during events with 10,000 partitions, and the longest turns.
Run it as root on a release build: `scripts/benchmark stalls`."""

import pytest

from benchmarks.events.measurement import ProbedRival, measure
from benchmarks.events.phases import STEADY
from benchmarks.events.probes import PROBES
from benchmarks.events.section import cell
from benchmarks.rivals import MILLRACE, running
from benchmarks.summary import table

# With the other topics there are more than 10,000. One request cannot create that many.
PARTITIONS = 9990


@pytest.mark.parametrize("brokers", [1, 3])
def test_latency_during_events(brokers: int) -> None:
    rival = ProbedRival(MILLRACE, brokers=brokers)
    with running(rival):
        results = measure(rival, PARTITIONS)
    probes, rows = [probe.__name__ for probe in PROBES], []
    for event, figures in results["events"].items():
        # A produce may wait for the commit in flight, and then for its own.
        outside = 2 * max(figures["disk"]["p99"], figures["machine"]["p99"])
        expected = results["events"][STEADY]["produce"]["p99"] + outside
        turn = "{:.0f} ms, {}".format(*figures["longest_turn"]) if figures["longest_turn"] else ""
        latencies = [cell(figures[probe]) for probe in probes]
        rows.append([event, *latencies, f"{figures['produce']['p99'] / expected:.2f}", turn])
    print("\n" + table(["event; p50 / p99 in ms", *probes, "p99 over expected", "most CPU time in a turn"], rows))
    print(f"the bulk producer: {results['bulk_megabytes_per_second']:.0f} MB/s")
