"""Measures each work in turn with its rival, and prints medians with their ranges as a Markdown table. A missed bar is marked, and does not
fail the script. A ratio is the measured side over the rival.

  keyed, sticky, tail, replicated   CPU time, mailbox calls, wake-ups and commits at a low rate, for each shard count over the first;
                                    keyed and replicated also print a sizing model
  production                        CPU per record of production-throughput on three brokers, for each shard count over the first
  many-partitions                   CPU per GB of that preset, likewise
  idle                              the memory of an idle broker with 64 shards
  compressed                        Kafka's CPU per record over ours, for lz4 and zstd batches of the Java producer
  delay                             MB/s of one partition with three replicas behind a round trip of 20 ms, over that of --other
  one-shard                         four works of scripts/compare with one shard, over --other
  two-shards                        small-batches, one-record, tail-5 and cold of scripts/compare, over --other"""
import argparse
import contextlib
import functools
import pathlib
import shutil
import time
from collections.abc import Callable

import compressed
import load
import paths
import shard_cost
import tables
import works
from delay import Relay
from figures import HEAD, Figures, Row, Runs, shards_text, verdict
from production import Production, check_account
from shard_cost import BAR_SHARDS, CPU
from sharded import Sharded

from broker import fresh_directory

NAME = "compare-scaling"
THIS, OTHER = "this binary", "other binary"
PORTS_EACH = 20
RATE, CPU_PER_GB, MEGABYTES, MEMORY = "records/s", "CPU s per GB", "MB/s", "RSS MiB"
IDLE_SHARDS, IDLE_MIB_MAX, IDLE_SECONDS = 64, 400, 2
DELAY_SECONDS = 0.02
# 40 MiB in flight, so that the producers are not the limit.
DELAY_LOAD = ["--closed", "--producers", "8", *works.LARGE, "--warm-up", "1s"]
# The works' names in scripts/compare.
ONE_SHARD = {"small-batches": "small-batches", "large-batches": "large-batches", "one-record": "one-record", "one-in-flight": "end-to-end"}
TWO_SHARDS = {name: name for name in ("small-batches", "one-record", "tail-5", "cold")}
# The first pass through a journal costs more, and so does the first use of the memory of a tail.
WARM_UP_BYTES = 5e9


def over_first(runs: Runs, figure: str, options: argparse.Namespace, bar: float | None = None) -> list[Row]:
    base, *others = options.shards
    return [runs.row(figure, shards_text(shards), shards_text(base), bar if (base, shards) == (1, BAR_SHARDS) else None)
            for shards in others]


def production(options: argparse.Namespace) -> list[Row]:
    def measure(cluster: Production, seconds: int, warm_up: int) -> Figures:
        report = cluster.run_preset("production-throughput", seconds, warm_up)
        check_account(report)
        return {CPU: report["broker"]["cpu_seconds_per_million_records"], RATE: report["records_per_second"]}

    sides = {}
    with contextlib.ExitStack() as stack:
        for place, shards in enumerate(options.shards):
            cluster = Production(fresh_directory(f"{NAME}-{shards}"), "millrace", paths.FIRST_PORT + PORTS_EACH * place)
            stack.callback(shutil.rmtree, cluster.directory)
            for node in cluster.nodes:
                node.settings |= {"millrace.shards": shards, "millrace.pin.cores": "false"}
            stack.enter_context(cluster).start()
            measure(cluster, 2, 0)
            sides[shards_text(shards)] = functools.partial(measure, cluster, options.seconds or 6, 2)
        runs = Runs("production", sides, options.runs)
    return over_first(runs, CPU, options, 1.15) + over_first(runs, RATE, options)


def many_partitions(options: argparse.Namespace) -> list[Row]:
    """The preset writes 1 GB to new topics, so the cost includes the first segment of every partition."""
    def measure(shards: int) -> Figures:
        with Sharded(NAME, shards) as cluster:
            return {CPU_PER_GB: cluster.start().bench("many-partitions", "--keep-topics")["broker"]["cpu_seconds_per_gb"]}

    runs = Runs("many-partitions", {shards_text(shards): functools.partial(measure, shards) for shards in options.shards}, options.runs)
    return over_first(runs, CPU_PER_GB, options, 1.5)


def idle(options: argparse.Namespace) -> list[Row]:
    def measure(binary: pathlib.Path) -> Figures:
        with Sharded(NAME, IDLE_SHARDS, binary=binary) as cluster:
            cluster.start()
            time.sleep(IDLE_SECONDS)
            return {MEMORY: cluster.nodes[0].rss_mib()}

    sides = {side: functools.partial(measure, binary) for side, binary in binaries(options).items()}
    runs = Runs(f"idle, {IDLE_SHARDS} shards", sides, options.runs)
    *cells, _ = runs.row(MEMORY, THIS, OTHER)
    return [[*cells, f"RSS MiB {verdict(runs.median(THIS, MEMORY), at_most=IDLE_MIB_MAX)}"]]


def delay(options: argparse.Namespace) -> list[Row]:
    sides = {side: functools.partial(measure_delayed, binary, options.seconds or 3) for side, binary in binaries(options).items()}
    return [Runs("delay", sides, options.runs).row(MEGABYTES, THIS, OTHER, at_least=5)]


def measure_delayed(binary: pathlib.Path, seconds: int) -> Figures:
    """Each broker advertises a relay as its replication listener. Producers and the controller are not delayed."""
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(Sharded(NAME, 1, 3, binary=binary))
        relays = []
        for node in cluster.nodes:
            relays.append(Relay(cluster.port("RELAY", node), cluster.port("REPLICATION", node), DELAY_SECONDS))
            stack.callback(relays[-1].close)
            node.settings |= {
                "listeners": f"{node.settings['listeners']},REPLICATION://{cluster.address('REPLICATION', node)}",
                "advertised.listeners": f"PLAINTEXT://{node.bootstrap},REPLICATION://{cluster.address('RELAY', node)}",
                "listener.security.protocol.map": f"{node.settings['listener.security.protocol.map']},REPLICATION:PLAINTEXT",
                "inter.broker.listener.name": "REPLICATION",
            }
        cluster.start().create("t", [[1, 2, 3]], {"min.insync.replicas": 3})
        report = cluster.bench("--topic", "t", *DELAY_LOAD, "--duration", f"{seconds}s")
        assert report["ended"] == "whole" and not report["account"]["failed"], report["account"]
        relayed = sum(relays[0].response_bytes)
        assert relayed >= 2 * report["bytes"] > 0, f"the relay passed {relayed} bytes for two copies of {report['bytes']}"
    return {MEGABYTES: report["bytes"] / report["seconds"] / 1e6}


def over_other(shards: int, names: dict[str, str], options: argparse.Namespace) -> list[Row]:
    def measure(cluster: Sharded, work: works.Work, seconds: int) -> Figures:
        arguments = list(work.arguments)
        if "--backlog" not in arguments:  # a backlog takes its time
            for option, value in (("--duration", f"{seconds}s"), ("--warm-up", "1s")):
                arguments[arguments.index(option) + 1] = value
        report = cluster.bench(*arguments)
        cluster.wait_until_removed("bench-*")
        return {figure.name: figure.of(report) for figure in work.figures}

    rows = []
    with contextlib.ExitStack() as stack:
        settings: dict[str, object] = {"millrace.pin.cores": "true"}
        clusters = {side: stack.enter_context(Sharded(f"{NAME}-{place}", shards, 1, settings,
                                                      paths.FIRST_PORT + PORTS_EACH * place, binary))
                    for place, (side, binary) in enumerate(binaries(options).items())}
        for cluster in clusters.values():
            cluster.start().bench("--closed", *works.LARGE, "--records", f"{WARM_UP_BYTES // 1024:.0f}", "--warm-up", "0s")
            cluster.wait_until_removed("bench-*")
        for name, work in ((name, works.WORKS[key]) for name, key in names.items()):
            sides = {side: functools.partial(measure, cluster, work, options.seconds or 3) for side, cluster in clusters.items()}
            runs = Runs(f"{shards_text(shards)}, {name}", sides, options.runs)
            rows += [[*runs.row(figure.name, THIS, OTHER)[:-1], no_worse(runs, figure)] for figure in work.figures]
    return rows


def no_worse(runs: Runs, figure: works.Figure) -> str:
    own, others = runs.median(THIS, figure.name), runs.values(OTHER, figure.name)
    if figure.better(own, runs.median(OTHER, figure.name)) >= 1:
        return "no worse: met"
    return f"no worse: {'within the range of the other' if min(others) <= own <= max(others) else 'MISSED'}"


def binaries(options: argparse.Namespace) -> dict[str, pathlib.Path]:
    return {THIS: paths.MILLRACE, OTHER: options.other}


WORKS: dict[str, Callable[[argparse.Namespace], list[Row]]] = {
    "production": production, "many-partitions": many_partitions, "idle": idle, "compressed": compressed.compare, "delay": delay,
    "one-shard": functools.partial(over_other, 1, ONE_SHARD), "two-shards": functools.partial(over_other, 2, TWO_SHARDS),
}
WITH_OTHER = {"idle", "delay", "one-shard", "two-shards"}


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(f"scripts/{NAME}", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("works", nargs="*", metavar="WORK", help="default: all")
    parser.add_argument("--runs", type=int, default=5, help="of each side (5)")
    parser.add_argument("--seconds", type=int, help="measured in each run (3 to 6, by work)")
    parser.add_argument("--shards", type=lambda text: sorted(set(map(int, text.split(",")))), default=[1, BAR_SHARDS], metavar="N,N,...",
                        help=f"the shard counts to compare (1,{BAR_SHARDS})")
    parser.add_argument("--other", type=pathlib.Path, default=paths.OLD_RELEASE, metavar="BINARY",
                        help="a release build of another version (that of `scripts/install old-release`)")
    parser.add_argument("--kafka-warm-up", type=int, default=60, metavar="SECONDS", help="load on Apache Kafka before its first run (60)")
    options = parser.parse_args()
    known = [*shard_cost.LOADS, *WORKS]
    options.works = options.works or known
    if unknown := [name for name in options.works if name not in known]:
        parser.error(f"unknown work '{unknown[0]}'; choose from {', '.join(known)}")
    if min(options.runs, options.kafka_warm_up, *options.shards) < 1 or (options.seconds is not None and options.seconds < 1):
        parser.error("--runs, --seconds, --shards and --kafka-warm-up must be at least 1")
    if len(options.shards) < 2:
        parser.error("--shards needs two different counts")
    if WITH_OTHER & set(options.works) and not options.other.is_file():
        parser.error(f"--other: there is no file {options.other}; name a binary, or run `scripts/install old-release`")
    return options


def main() -> None:
    options = arguments()
    load.prepare()
    rows, modelled = [], []
    try:
        for name in options.works:
            if name in WORKS:
                rows += WORKS[name](options)
                continue
            runs = shard_cost.compare(name, options)
            rows += shard_cost.rows(runs, options.shards)
            if name in shard_cost.MODELLED:
                modelled.append(runs)
    finally:  # a work that fails does not discard the earlier ones
        if rows:
            print(tables.markdown([HEAD, *rows], f"Runs: {options.runs}. A ratio is the measured side over the rival."))
        if modelled:
            print(shard_cost.model(modelled, options.shards))


if __name__ == "__main__":
    main()
