"""The capacity of one broker on one core, beside Apache Kafka's."""

from benchmarks.rivals import KAFKA, MILLRACE, EpollNode, Options, Rival, Runs, TunedKafkaNode, in_turn, running, topics
from benchmarks.summary import cpu_micros, limit, median, number, rate, spread, table, warnings
from harness import Fields

SEARCH = ["--slo", "p99<100ms,e2e.p99<100ms,errors=0", "--settle", "1s", "--hold", "3s"]
LOADS = ["production", "sparse"]
# The first search of `production` starts near its full speed. That of `sparse` has no estimate.
FULL_SPEED_SHARE, SPARSE_RATE = 0.8, 10_000
SMALL_STEP_PERCENT, LARGE_STEP_PERCENT = 12, 100
ON_EPOLL, WITH_TLS, KAFKA_WITH_TLS = f"{MILLRACE}, epoll", f"{MILLRACE}, TLS", f"{KAFKA}, TLS"
COMPARED_WITH = {MILLRACE: KAFKA, ON_EPOLL: KAFKA, WITH_TLS: KAFKA_WITH_TLS}


def measure(options: Options) -> dict[str, Runs]:
    results: dict[str, Runs] = {load: {} for load in LOADS}
    for rivals in (
        [Rival(MILLRACE), Rival(ON_EPOLL, EpollNode), Rival(KAFKA, TunedKafkaNode)],
        [Rival(WITH_TLS, tls=True), Rival(KAFKA_WITH_TLS, TunedKafkaNode, tls=True)],
    ):
        with running(*rivals):
            for load in LOADS:
                with topics(rivals, load):
                    results[load] |= search_in_turn(rivals, load, options.runs)
    return results


def search_in_turn(rivals: list[Rival], load: str, runs: int) -> Runs:
    starts: dict[str, tuple[float, int]] = {}
    for rival in rivals:
        if load == "production":
            starts[rival.name] = rate(rival.warm_up(load, "--topic", load)) * FULL_SPEED_SHARE, SMALL_STEP_PERCENT
        else:
            rival.warm_up(load, "--topic", load, "--rate", SPARSE_RATE)

    def search(rival: Rival) -> Fields:
        first, step = starts.get(rival.name, (SPARSE_RATE, LARGE_STEP_PERCENT))
        report = rival.run(load, "--topic", load, *SEARCH, "--from", first, "--first-step", step, command="search")
        starts[rival.name] = rate(report), SMALL_STEP_PERCENT
        return report

    return in_turn(rivals, runs, search)


def render(results: dict[str, Runs]) -> str:
    rows = []
    for load, runs in results.items():
        for name, reports in runs.items():
            kafka = runs.get(COMPARED_WITH.get(name, ""))
            ratio = number(median(rate, reports) / median(rate, kafka)) if kafka and load == "production" else ""
            rates, costs = (spread(map(figure, reports)) for figure in (rate, cpu_micros))
            rows.append([f"`{load}`", name, rates, ratio, costs, limit(reports)])
    return f"""## Capacity

The highest rate that one broker on one core acknowledges and delivers to a consumer group, both with a p99 of 100 ms.
`production` has keyed JSON in full lz4 batches; `sparse` has the same records from 200 producers, in small batches.
A run is one `millrace-bench search`, which holds each rate for 3 s. Where the generator is the limit, the broker can
do more. Apache Kafka's threads wait for each other on one core, so the ratios need not hold on a large machine.
`sparse` has no ratio, because short pauses can take Kafka past 100 ms long before its core is busy. Compare with
its highest run there, with or without TLS.

{table(["load", "broker", "records/s", "over Kafka", "CPU µs per record", "limit"], rows)}

![End-to-end p99 against the offered rate, for every step of the searches](latency.svg)
{warnings(results)}"""
