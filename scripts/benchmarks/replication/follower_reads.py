"""How much later a consumer of a follower gets the records than a consumer of the leaders.

Each shard of the follower has its own fetchers, and each of those gets only a few records a second."""

import contextlib
import dataclasses
import statistics
import time
from collections.abc import Iterator

from benchmarks.counts.clients import Consumer
from benchmarks.replication.row import ROTATIONS, Row, Site
from benchmarks.volumes import figures
from benchmarks.volumes.runner import LOAD_SECONDS_MAX, generating
from benchmarks.volumes.samples import sample_run
from harness import MIB, Background, Fields, Node, wait_until

ADDED_P50, LEADER_P50, FOLLOWER_P50 = "added to the p50, ms", "leaders' p50, ms", "follower's p50, ms"
TOPIC, PARTITIONS, SHARDS, RECORDS_PER_SECOND = "events", 96, 32, 150
LOAD = [
    *f"--rate {RECORDS_PER_SECOND} --arrivals poisson --record-size 100 --producers 12 -P linger.ms=0".split(),
    *("--keys", "uniform 1000000"),
]
SETTINGS = {
    "millrace.shards": SHARDS,
    "millrace.journal.bytes": 8 * MIB,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
}


@dataclasses.dataclass(frozen=True, kw_only=True)
class FollowerReads(Row):
    figures: tuple[str, ...] = (ADDED_P50, LEADER_P50)

    def measure(self, site: Site) -> Fields:
        cluster = site.cluster
        *leaders, follower = [site.add_node() for _ in ROTATIONS]
        for node in cluster.nodes:
            node.settings["broker.rack"] = node.name
        site.start(SETTINGS)
        cluster.admin.create_topic(TOPIC, assignment=ROTATIONS * (PARTITIONS // len(ROTATIONS)))
        cluster.fill(TOPIC, 1, 1)
        led = cluster.admin.leaders(TOPIC)
        from_leaders: list[float] = []
        from_follower: list[float] = []

        # The consumers end first, because each waits for a last record.
        with generating(cluster, TOPIC, 0, LOAD_SECONDS_MAX, LOAD), contextlib.ExitStack() as consumers:
            for leader in leaders:
                consumers.enter_context(_consuming(leader, led[leader], from_leaders))
            followed = [partition for leader in leaders for partition in led[leader]]
            consumers.enter_context(_consuming(follower, followed, from_follower))
            wait_until(lambda: min(len(from_leaders), len(from_follower)) > len(followed), "the load is consumed")
            time.sleep(self.warm_up_seconds)
            from_leaders.clear()
            from_follower.clear()
            series, core_samples = sample_run(cluster, [TOPIC], periods=1, period_seconds=self.seconds)

        leader_p50 = statistics.median(from_leaders)
        follower_p50 = statistics.median(from_follower)
        return {
            "figures": {
                ADDED_P50: follower_p50 - leader_p50,
                LEADER_P50: leader_p50,
                FOLLOWER_P50: follower_p50,
                "follower's p90, ms": statistics.quantiles(from_follower, n=10)[-1],
            },
            "brokers": figures.of_brokers(*series),
            "cores": figures.of_cores(*core_samples),
        }


@contextlib.contextmanager
def _consuming(node: Node, partitions: list[int], delays_ms: list[float]) -> Iterator[None]:
    """The consumer is in the node's rack. It appends the time from the creation of each batch to its arrival."""
    with node.connect() as connection:
        consumer = Consumer(connection, partitions, TOPIC, rack=node.name)

        def fetch() -> None:
            consumer.send()
            batches = consumer.receive_batches()
            now_ms = time.time() * 1000
            delays_ms.extend([now_ms - batch.first_timestamp for batch in batches])

        with Background(fetch):
            yield
