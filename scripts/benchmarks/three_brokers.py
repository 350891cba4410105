"""Three replicas at full speed."""

from benchmarks import full_speed
from benchmarks.rivals import MILLRACE, Options, Rival, Runs
from benchmarks.summary import Figure, cpu_micros, limit, rate, spread, table, warnings

FIGURES: dict[str, Figure] = {
    "records/s": rate,
    "CPU µs per record": cpu_micros,
    "generator's CPU over brokers'": lambda run: run["generator"]["cpu_seconds"] / run["broker"]["cpu_seconds"],
}


def measure(options: Options) -> dict[str, Runs]:
    return full_speed.measure([Rival(MILLRACE, brokers=3)], ["production", "default", "tiny"], options)


def render(results: dict[str, Runs]) -> str:
    rows = [
        [f"`{load}`", *(spread(map(figure, runs[MILLRACE])) for figure in FIGURES.values()), limit(runs[MILLRACE])]
        for load, runs in results.items()
    ]
    consumed = spread(run["consumed_records_per_second"] / rate(run) for run in results["production"][MILLRACE])
    return f"""## Three brokers

Closed loops with three replicas and `acks=all`. The three brokers share one core and one disk, and their CPU
time is summed. Apache Kafka is left out, because three JVMs on one core would not be a fair comparison.

{table(["load", *FIGURES, "limit"], rows)}

The consumer group of `production` read {consumed} times the produced rate.
{warnings(results)}"""
