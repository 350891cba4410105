"""Produce throughput and latency with a scrape each second and the console open in Chromium, alternating with unmonitored runs."""
import argparse
import collections
import contextlib
import threading
from collections.abc import Iterator

from load import bench
from node_access import HTTP, browser, http
from servers import Servers
from tables import spread

LOAD = ["--partitions", "100", "--producers", "4", "--consumers", "0", "--duration", "6s", "--warm-up", "1s"]


@contextlib.contextmanager
def observed() -> Iterator[None]:
    done, statuses = threading.Event(), set()

    def scrape() -> None:
        while not done.wait(1):
            statuses.add(http("/metrics")[0])

    with browser() as page:
        page.wait_for_selector("table")
        threading.Thread(target=scrape, daemon=True).start()
        yield
        done.set()
    assert statuses == {200}, statuses


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--runs", type=int, default=5)
    parser.add_argument("--shards", type=int, default=1)
    options, figures = parser.parse_args(), collections.defaultdict(list)
    with Servers("compare-observed", options) as servers:
        broker = servers.broker("millrace", settings={"millrace.http.listener": HTTP})
        for name in ["alone", "observed"] * options.runs:
            with observed() if name == "observed" else contextlib.nullcontext():
                steady, fastest = bench(broker, "run", *LOAD, "--rate", "20k"), bench(broker, "run", *LOAD, "--closed")
            broker.wait_until_removed()
            figures[f"records/s, {name}"].append(fastest["records_per_second"])
            figures[f"p99 ms at 20,000 records/s, {name}"].append(steady["latency_us"]["response"]["p99"] / 1000)
    for name, found in sorted(figures.items()):
        print(f"{name}: {spread(found)}")


main()
