"""What each row of the section runs."""

import dataclasses

from benchmarks.replication import follower_reads
from benchmarks.replication.backlog import Backlog
from benchmarks.replication.busy_produce import BusyProduce
from benchmarks.replication.one_producer import OneProducer
from benchmarks.replication.row import Row
from harness import KafkaNode

SLOW_MOTION = BusyProduce(description="400 records/s", write_ms=20, round_trip_ms=20, records_per_second=400, seconds=6)
# Java needs longer to compile its producer.
KAFKAS_TOOL = OneProducer(
    description="`kafka-producer-perf-test`, one replica", replicas=1, uses_kafkas_tool=True, warm_up_seconds=3
)

ROWS: dict[str, Row] = {
    "busy": SLOW_MOTION,
    "busy-beside-large": dataclasses.replace(
        SLOW_MOTION, description="the same beside 75 batches/s of 96 KiB", large_batches_per_second=75
    ),
    "busy-acks-1": dataclasses.replace(SLOW_MOTION, description="400 records/s with `acks=1`", acks="1"),
    "busy-real-time": BusyProduce(description="1,000 records/s", records_per_second=1000),
    "producer-1": OneProducer(description="`millrace-bench`, one replica", replicas=1),
    "producer-3": OneProducer(description="`millrace-bench`, three replicas", replicas=3),
    "java-producer-1": KAFKAS_TOOL,
    "java-producer-3": dataclasses.replace(
        KAFKAS_TOOL, description="`kafka-producer-perf-test`, three replicas", replicas=3
    ),
    "backlog": Backlog(description="from a Millrace leader"),
    "backlog-from-kafka": Backlog(description="from an Apache Kafka leader", leader_type=KafkaNode),
    "follower-reads": follower_reads.FollowerReads(description=f"{follower_reads.SHARDS} shards"),
}
# The page has the limit of one producer once, as measured with Kafka's own client.
PUBLISHED_ROWS = [name for name in ROWS if name not in ("producer-1", "producer-3")]
