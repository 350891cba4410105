"""Message formats v0 and v1, from producers and in the logs of Apache Kafka 3.9.

Without arguments, all parts but `from-zookeeper` run. Most share one cluster of a Kafka broker and a Millrace broker."""
import argparse
import functools
import time
import traceback
from collections.abc import Callable

import follower_parts
import producer_parts
from broker_client import TIMEOUT, BrokerClient, with_metrics
from cluster import Cluster
from from_zookeeper import from_zookeeper
from remote_tier import remote_tier
from servers import FAILURES
from skips import exit_with_counts

from broker import fresh_directory

Part = Callable[[BrokerClient, BrokerClient], str]
PRODUCER_PARTS: dict[str, Part] = {
    "producers": producer_parts.producers,
    "kafka-python": producer_parts.kafka_python,
    "invalid": producer_parts.invalid,
    "retention": producer_parts.retention,
    "consumers": producer_parts.consumers,
}
FOLLOWER_PARTS: dict[str, Part] = {
    "corrupt-leader": follower_parts.corrupt_leader,
    "follower": follower_parts.follower,
    "log-start": follower_parts.log_start,
    "late-epoch": follower_parts.late_epoch,
    "group-offsets": follower_parts.group_offsets,
}
PARTS = PRODUCER_PARTS | FOLLOWER_PARTS
WITH_OWN_CLUSTER = {"remote-tier": remote_tier, "from-zookeeper": from_zookeeper}
SETTINGS = {"offsets.topic.num.partitions": 1, "log.retention.check.interval.ms": 500, "log.initial.task.delay.ms": 0}


def passes(name: str, part: Callable[[], str]) -> bool:
    began = time.monotonic()
    try:
        seen = part()
    except FAILURES:
        print(f"FAIL {name}: {traceback.format_exc()[-4000:]}", flush=True)
        return False
    print(f"ok   {name}: {seen} ({time.monotonic() - began:.1f} s)", flush=True)
    return True


def run_in_mixed_cluster(names: list[str]) -> list[bool]:
    with Cluster(fresh_directory("old-formats"), release="3.9") as cluster:
        controller, = cluster.quorum({1: "kafka"})
        controller.settings |= SETTINGS
        kafka = BrokerClient(controller.start(3 * TIMEOUT))
        if FOLLOWER_PARTS.keys() & names:
            follower_parts.install_old_logs(kafka)
        millrace = BrokerClient(with_metrics(cluster.broker("millrace", 2, **SETTINGS)).start(TIMEOUT))
        results = [passes(name, functools.partial(PARTS[name], kafka, millrace)) for name in names]
        if not all(results):
            print(kafka.node.log_tail(), millrace.node.log_tail(), sep="\n", flush=True)
        return results


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", metavar="part", help=", ".join([*PARTS, *WITH_OWN_CLUSTER]))
    chosen = parser.parse_args().parts or [*PARTS, "remote-tier"]
    if unknown := set(chosen) - {*PARTS, *WITH_OWN_CLUSTER}:
        parser.error(f"unknown parts: {', '.join(sorted(unknown))}")
    names = [name for name in PARTS if name in chosen]
    results = run_in_mixed_cluster(names) if names else []
    results += [passes(name, part) for name, part in WITH_OWN_CLUSTER.items() if name in chosen]
    exit_with_counts(results.count(True), results.count(False), 0)


if __name__ == "__main__":
    main()
