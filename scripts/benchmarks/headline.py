"""Runs of `millrace-bench headline`. The generator embeds this section, and prints its figures beside its own."""

from functools import partial

from benchmarks import capacity, generator
from benchmarks.rivals import KAFKA, MILLRACE, Options
from benchmarks.summary import limit, number, spread, table
from harness import Fields

# The capacity is already the median of several searches, so only the other steps are repeated.
REPEATED_STEPS = "small,latency,recovery,connections,production"


def measure(options: Options) -> list[Fields]:
    runs = [generator.WITH_KAFKA] + [["--only", REPEATED_STEPS]] * (options.long_runs - 1)
    return [options.progress.once(f"run {index}", partial(generator.headline, *run)) for index, run in enumerate(runs)]


def render(results: list[Fields]) -> str:
    complete = results[0]
    steps = [step for result in results for step in result["steps"]]
    figures = [figure for result in results for figure in result["figures"]]
    limits = {step["name"]: limit([each for each in steps if each["name"] == step["name"]]) for step in steps}
    rows = []
    for figure in complete["figures"]:
        values = [each["value"] for each in figures if each["label"] == figure["label"]]
        millrace = spread(values) if len(values) > 1 else number(figure["value"])
        kafka = number(figure["kafka_value"]) if figure["kafka_value"] is not None else ""
        resource = limits.pop(figure["step"], None) or ""  # it is that of the step's first figure
        rows.append([figure["label"], figure["unit"], millrace, resource, kafka])
    [capacity_step] = [step for step in complete["steps"] if step["name"] == "capacity"]
    caveats = {f"* `{step['name']}`: {caveat}\n" for step in steps for caveat in step["caveats"]}
    caveats |= {f"* {KAFKA}: {caveat}\n" for caveat in complete["kafka"]["caveats"]}
    caveats |= {f"* {warning}\n" for result in results for warning in result["machine"]["warnings"]}
    notes = "\nAt least one run noted:\n\n" + "".join(sorted(caveats)) if caveats else ""
    return f"""## Headline figures

{len(results)} runs of [`millrace-bench headline`](README.md#headline-figures). Only the first measures the capacity,
with `--kafka`. Except for the capacity, each broker has its default of one shard for each core, and shares the cores
with the generator.

{table(["figure", "unit", MILLRACE, "limit", KAFKA], rows)}

One pause can fail the long step of a search for the capacity. The peak is the highest rate that held in any step.

{describe_searches(MILLRACE, capacity_step)}
{describe_searches(KAFKA, complete["kafka"])}
{notes}"""


def describe_searches(broker: str, step: Fields) -> str:
    peaks = map(capacity.peak_rate, capacity.reports_of(step, capacity.P99_MS))
    return f"* {broker}: {step['conditions']}. The peak for {capacity.P99_MS} ms was {spread(peaks)} records/s."
