"""The capacity of one broker on one core, beside Apache Kafka's. Each comparison is a section of its own, because it
takes about an hour."""

import dataclasses
import itertools
from functools import partial

from benchmarks.rivals import KAFKA, MILLRACE, EpollNode, Options, Rival, Runs, TunedKafkaNode, in_turn, running
from benchmarks.summary import cpu_micros, limit, median, number, p50_ms, rate, spread, table, warnings
from harness import Fields

HOLD_SECONDS, CONFIRM_SECONDS = 3, 30
SEARCH = ["--settle", "1s", "--hold", f"{HOLD_SECONDS}s", "--confirm", f"{CONFIRM_SECONDS}s", "--first-step", 12]
P99_MS, LOW_P99_MS = 100, 20
# The first search starts at this share of full speed, and each later one at the result before it.
FULL_SPEED_SHARE = 0.8
KAFKA_WARM_UP_SHARE = 0.6


@dataclasses.dataclass(frozen=True)
class Comparison:
    heading: str
    description: str
    load: str = "production"
    p99_ms: int = P99_MS
    tls: bool = False
    includes_epoll: bool = False

    def measure(self, options: Options) -> Runs:
        on_epoll = [Rival(f"{MILLRACE}, epoll", EpollNode, tls=self.tls)] if self.includes_epoll else []
        rivals = [Rival(MILLRACE, tls=self.tls), *on_epoll, Rival(KAFKA, TunedKafkaNode, tls=self.tls)]
        with running(*rivals):
            return search_in_turn(rivals, self.load, self.p99_ms, options)

    def render(self, runs: Runs) -> str:
        of_kafka = median(capacity, runs[KAFKA])
        head = ["broker", "records/s", "over Kafka", "peak records/s", "CPU µs per record", "p50, ms", "limit"]
        figures = table(head, (row(name, reports, of_kafka) for name, reports in runs.items()))
        return f"## {self.heading}\n\n{self.description}\n\n{figures}\n{warnings({self.load: runs})}"


PRODUCTION = Comparison(
    "Capacity",
    f"""The highest rate of `production` that one broker on one core acknowledges and delivers, both with a p99 of
{P99_MS} ms. That load has keyed JSON in full lz4 batches and one consumer group.
The latency does not include the time that a batch takes to fill.
A run is one `millrace-bench search`, which tries each rate for {HOLD_SECONDS} s, again if it misses, and lowers its
result until that holds for {CONFIRM_SECONDS} s. A run in which no rate holds counts as 0.
One pause can fail a long step, so the tables also have the peak, which is the highest rate that held in any step.
CPU time and the producers' p50 are those at each broker's own capacity. A lower rate costs more for each record.
Where the generator is the limit, the broker can do more.
Apache Kafka's threads wait for each other on one core, so the ratios need not hold on a large machine.

![End-to-end p99 against the offered rate, for every step of the searches](latency.svg)""",
    includes_epoll=True,
)
LOW_LATENCY = Comparison(
    "Capacity at a low latency",
    f"""The [capacity](#capacity) with a p99 of {LOW_P99_MS} ms. Millrace's acknowledgements wait for the disk, so its
figure depends on the disk's latency.""",
    p99_ms=LOW_P99_MS,
)
THREE_GROUPS = Comparison(
    "Capacity with three groups",
    "The [capacity](#capacity) when three consumer groups read every record. The rate is that of the producers.",
    load="three-groups",
)
WITH_TLS = Comparison("Capacity with TLS", "The [capacity](#capacity) when all clients use TLS.", tls=True)


def warm_up(rival: Rival, load: str) -> float:
    """Returns the first rate of the searches."""
    briefly = ["--topic", load, "--warm-up", "10s", "--duration", "4s"]
    with rival.topic(load):
        if not rival.is_kafka:
            return rate(rival.warm_up(load, "--topic", load)) * FULL_SPEED_SHARE
        # At full speed retention would overtake Kafka's consumers before its compiler is idle.
        cold_rate = rate(rival.run(load, *briefly))
        rival.warm_up(load, "--topic", load, "--rate", round(cold_rate * KAFKA_WARM_UP_SHARE))
        return rate(rival.run(load, *briefly)) * FULL_SPEED_SHARE


def search_in_turn(rivals: list[Rival], load: str, p99_ms: int, options: Options) -> Runs:
    arguments = [*SEARCH, "--slo", f"p99<{p99_ms}ms,e2e.p99<{p99_ms}ms,errors=0"]
    starts = {rival.name: warm_up(rival, load) for rival in rivals}
    numbers = itertools.count(1)

    def search(rival: Rival) -> Fields:
        run = partial(rival.run_on_idle_disk, load, *arguments, "--from", starts[rival.name], command="search")
        report = options.progress.once(f"search-{next(numbers)}", run)
        starts[rival.name] = capacity(report) or starts[rival.name]
        return report

    return in_turn(rivals, options.runs, search)


def row(name: str, reports: list[Fields], of_kafka: float) -> list[str]:
    ratio = number(median(capacity, reports) / of_kafka) if of_kafka and name != KAFKA else ""
    held = [report for report in reports if capacity(report)]
    at_capacity = [spread(map(figure, held)) if held else "" for figure in (cpu_micros, p50_ms)]
    return [name, spread(map(capacity, reports)), ratio, spread(map(peak_rate, reports)), *at_capacity, limit(reports)]


def capacity(report: Fields) -> float:
    return rate(report) if any(step["is_best"] for step in report["load_curve"]) else 0


def peak_rate(report: Fields) -> float:
    return max((step["offered"] for step in report["load_curve"] if not step["missed"]), default=0)
