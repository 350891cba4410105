"""Closed loops, which show the CPU time of a record when the broker is busy."""

import operator

from benchmarks.rivals import MILLRACE, OTHER_BUILD, Options, Rival, Runs, in_turn, running, topics
from benchmarks.summary import cpu_micros, median, number, p99_ms, rate, spread
from harness import GIB


def measure(rivals: list[Rival], loads: list[str], options: Options) -> dict[str, Runs]:
    """Another build takes its turns too. Its figures are printed, and not returned."""
    if options.other_build:
        rivals = [*rivals, Rival(OTHER_BUILD, binary=options.other_build, brokers=rivals[0].brokers)]
    results = {}
    with running(*rivals):
        for load in loads:
            with topics(rivals, load):
                for rival in rivals:
                    rival.warm_up(load, "--topic", load)
                    if rival.is_kafka:  # it syncs a segment when it rolls
                        rival.cluster.admin.alter_topic(load, {"segment.bytes": GIB})
                times = ["--warm-up", "2s", "--duration", "4s"]
                run = operator.methodcaller("run_on_idle_disk", load, "--topic", load, *times)
                runs = results[load] = in_turn(rivals, options.runs, run)
            if other := runs.pop(OTHER_BUILD, None):
                for figure in (rate, cpu_micros, p99_ms):
                    ratio = number(median(figure, runs[MILLRACE]) / median(figure, other))
                    print(f"{load}, {figure.__name__}: {ratio} times the other build's {spread(map(figure, other))}")
    return results
