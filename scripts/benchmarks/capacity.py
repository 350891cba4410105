"""The capacity of one broker on one core, beside Apache Kafka's."""

from benchmarks.rivals import KAFKA, MILLRACE, EpollNode, Options, Rival, Runs, TunedKafkaNode, in_turn, running
from benchmarks.summary import cpu_micros, limit, median, number, rate, spread, table, warnings
from harness import Fields

HOLD_SECONDS, CONFIRM_SECONDS = 3, 30
SEARCH = ["--settle", "1s", "--hold", f"{HOLD_SECONDS}s", "--confirm", f"{CONFIRM_SECONDS}s", "--first-step", 12]
P99_MS, LOW_P99_MS = 100, 20
# The first search starts at this share of full speed, and each later one at the result before it.
FULL_SPEED_SHARE = 0.8
KAFKA_WARM_UP_SHARE = 0.6
ON_EPOLL, WITH_TLS, KAFKA_WITH_TLS = f"{MILLRACE}, epoll", f"{MILLRACE}, TLS", f"{KAFKA}, TLS"
COMPARED_WITH = {MILLRACE: KAFKA, ON_EPOLL: KAFKA, WITH_TLS: KAFKA_WITH_TLS}


def label_of(load: str, p99_ms: int) -> str:
    return f"{load}, {p99_ms} ms"


CHARTED = label_of("production", P99_MS)


def measure(options: Options) -> dict[str, Runs]:
    results: dict[str, Runs] = {}

    def compare(rivals: list[Rival], load: str, p99_ms: int) -> None:
        label = label_of(load, p99_ms)
        runs = options.progress.once(
            f"{label}, {rivals[0].name}", lambda: search_in_turn(rivals, load, p99_ms, options.runs)
        )
        results.setdefault(label, {}).update(runs)

    ours, on_epoll, kafka = Rival(MILLRACE), Rival(ON_EPOLL, EpollNode), Rival(KAFKA, TunedKafkaNode)
    with running(ours, on_epoll, kafka):
        compare([ours, on_epoll, kafka], "production", P99_MS)
        compare([ours, kafka], "production", LOW_P99_MS)
        compare([ours, kafka], "three-groups", P99_MS)
    with_tls = [Rival(WITH_TLS, tls=True), Rival(KAFKA_WITH_TLS, TunedKafkaNode, tls=True)]
    with running(*with_tls):
        compare(with_tls, "production", P99_MS)
    return results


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


def search_in_turn(rivals: list[Rival], load: str, p99_ms: int, runs: int) -> Runs:
    options = [*SEARCH, "--slo", f"p99<{p99_ms}ms,e2e.p99<{p99_ms}ms,errors=0"]
    starts = {rival.name: warm_up(rival, load) for rival in rivals}

    def search(rival: Rival) -> Fields:
        report = rival.run_on_idle_disk(load, *options, "--from", starts[rival.name], command="search")
        starts[rival.name] = capacity(report) or starts[rival.name]
        return report

    return in_turn(rivals, runs, search)


def capacity(report: Fields) -> float:
    return rate(report) if any(step["is_best"] for step in report["load_curve"]) else 0


def render(results: dict[str, Runs]) -> str:
    rows = []
    for label, runs in results.items():
        for name, reports in runs.items():
            of_kafka = median(capacity, runs[COMPARED_WITH[name]]) if name in COMPARED_WITH else 0
            ratio = number(median(capacity, reports) / of_kafka) if of_kafka else ""
            costs = [cpu_micros(report) for report in reports if capacity(report)]
            rates = spread(map(capacity, reports))
            rows.append([f"`{label}`", name, rates, ratio, spread(costs) if costs else "", limit(reports)])
    return f"""## Capacity

The highest rate that one broker on one core acknowledges and delivers, both within the given p99. `production` has
keyed JSON in full lz4 batches and one consumer group; in `three-groups`, three groups read every record.
The latency does not include the time that a batch takes to fill.
A run is one `millrace-bench search`, which tries each rate for {HOLD_SECONDS} s, again if it misses, and lowers its
result until that holds for {CONFIRM_SECONDS} s. A run in which no rate holds counts as 0.
Where the generator is the limit, the broker can do more.
Apache Kafka's threads wait for each other on one core, so the ratios need not hold on a large machine.

{table(["load, p99", "broker", "records/s", "over Kafka", "CPU µs per record", "limit"], rows)}

![End-to-end p99 of `production` against the offered rate, for every step of the searches](latency.svg)
{warnings(results)}"""
