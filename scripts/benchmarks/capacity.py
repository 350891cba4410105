"""Variants of the step `capacity` of `millrace-bench headline`, with the details of its searches."""

import dataclasses
import tempfile
from functools import partial
from pathlib import Path

from benchmarks import generator
from benchmarks.rivals import KAFKA, MILLRACE, Options, Runs
from benchmarks.summary import cpu_micros, limit, median, number, p50_ms, spread, table, warnings
from certificates import Authority
from harness import Fields

P99_MS, LOW_P99_MS = 100, 20


@dataclasses.dataclass(frozen=True)
class Comparison:
    heading: str
    p99_ms: int = P99_MS
    groups: int = 1
    tls: bool = False
    includes_epoll: bool = False

    def measure(self, options: Options) -> Runs:
        with tempfile.TemporaryDirectory() as certificates:
            security = tls_options(Path(certificates)) if self.tls else []
            search = partial(generator.headline, *self.options(options.long_runs), *security)
            both = options.progress.once("both", partial(search, *generator.WITH_KAFKA))
            steps = {MILLRACE: both["steps"][0]}
            if self.includes_epoll:
                on_epoll = options.progress.once("epoll", partial(search, "--override", "millrace.io=epoll"))
                steps[f"{MILLRACE}, epoll"] = on_epoll["steps"][0]
            steps[KAFKA] = both["kafka"]
        return {name: reports_of(step, self.p99_ms) for name, step in steps.items()}

    def options(self, searches: int) -> list[object]:
        """The generator searches for both latencies, so the other one gets a single search."""
        at_high_p99, at_low_p99 = (searches, 1) if self.p99_ms == P99_MS else (1, searches)
        counts = ["--searches", at_high_p99, "--low-latency-searches", at_low_p99]
        return ["--only", "capacity", "--subscriptions", self.groups, *counts]

    def render(self, runs: Runs) -> str:
        of_kafka = median(capacity, runs[KAFKA])
        head = ["broker", "records/s", "over Kafka", "peak records/s", "CPU µs per record", "p50, ms", "limit"]
        return f"""## {self.heading}

The capacity of `millrace-bench headline` with a p99 of {self.p99_ms} ms. A run is one search, which counts as 0 if no
rate holds. One pause can fail a long step, so the table also has the peak, which is the highest rate that held in any
step. CPU time and the producers' p50 are those at each broker's own capacity.

{table(head, (row(name, reports, of_kafka) for name, reports in runs.items()))}
{warnings({"production": runs})}"""


PRODUCTION = Comparison("Capacity", includes_epoll=True)
LOW_LATENCY = Comparison("Capacity at a low latency", p99_ms=LOW_P99_MS)
THREE_GROUPS = Comparison("Capacity with three groups", groups=3)
WITH_TLS = Comparison("Capacity with TLS", tls=True)


def tls_options(directory: Path) -> list[str]:
    """The generator's listener keeps its name, PLAINTEXT, and gets another protocol."""
    authority = Authority(directory)
    trust_store = ["ssl.truststore.type=PEM", f"ssl.truststore.location={authority.certificate}"]
    of_broker = [
        "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name=PLAINTEXT",
        "ssl.keystore.type=PEM",
        f"ssl.keystore.location={authority.sign('broker', '/CN=broker')}",
        *trust_store,
    ]
    of_clients = ["security.protocol=SSL", *trust_store]
    return [*(f"--override={each}" for each in of_broker), *(f"--command-property={each}" for each in of_clients)]


def reports_of(step: Fields, p99_ms: int) -> list[Fields]:
    """Each report also gets the step's caveats, such as a warm-up that did not become steady."""
    reports = [search["report"] for search in step["searches"] if search["p99_ms"] == p99_ms]
    return [report | {"warnings": [*step["caveats"], *report["warnings"]]} for report in reports]


def row(name: str, reports: list[Fields], of_kafka: float) -> list[str]:
    ratio = number(median(capacity, reports) / of_kafka) if of_kafka and name != KAFKA else ""
    held = [report for report in reports if capacity(report)]
    at_capacity = [spread(map(figure, held)) if held else "" for figure in (cpu_micros, p50_ms)]
    return [name, spread(map(capacity, reports)), ratio, spread(map(peak_rate, reports)), *at_capacity, limit(reports)]


def capacity(report: Fields) -> float:
    return next((step["offered"] for step in report["load_curve"] if step["is_best"]), 0)


def peak_rate(report: Fields) -> float:
    return max((step["offered"] for step in report["load_curve"] if not step["missed"]), default=0)
