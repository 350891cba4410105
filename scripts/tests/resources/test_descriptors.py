"""A topic is deleted and created again while the broker has no file descriptor left."""

import resource
import time

from harness import KIB, error_codes
from harness.admin import TIMEOUT_MS

PARTITIONS, ROUNDS, BATCH_BYTES = 64, 15, 128 * KIB
SHORTAGE_SECONDS, STANDARD_STREAMS = 0.15, 3


def test_a_waiting_deletion_leaves_the_new_topic_alone(cluster):
    [node] = cluster.start(shards=4, settings={"log.segment.delete.delay.ms": 0})
    topic = {"name": "t", "num_partitions": PARTITIONS, "replication_factor": 1}
    limits = resource.prlimit(node.pid, resource.RLIMIT_NOFILE)
    cluster.admin.create_topic("t", PARTITIONS)
    with node.connect() as connection:
        connection.call("Metadata", 12, {"topics": []})
        for _ in range(ROUNDS):
            resource.prlimit(node.pid, resource.RLIMIT_NOFILE, (STANDARD_STREAMS, limits[1]))
            assert not error_codes(connection.call("DeleteTopics", 5, {"topic_names": ["t"], "timeout_ms": TIMEOUT_MS}))
            assert not error_codes(connection.call("CreateTopics", 5, {"topics": [topic], "timeout_ms": TIMEOUT_MS}))
            time.sleep(SHORTAGE_SECONDS)
            resource.prlimit(node.pid, resource.RLIMIT_NOFILE, limits)
            cluster.admin.end_offsets("t")  # waits until every partition is served
            cluster.fill("t", BATCH_BYTES, BATCH_BYTES)
    node.restart()
    assert cluster.admin.end_offsets("t") == dict.fromkeys(range(PARTITIONS), 1)
