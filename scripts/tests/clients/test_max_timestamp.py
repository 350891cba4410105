"""ListOffsets for the highest timestamp ignores the records that DeleteRecords has removed."""

import random
import time

import pytest

from harness import KIB, MIB, record_batch

MAX_TIMESTAMP = -3
RECORDS_PER_BATCH = 2


@pytest.mark.parametrize("shards", [1, 4])
def test_the_highest_timestamp_is_at_or_above_the_log_start_offset(cluster, shards):
    """The timestamps mostly fall, so that most deletions remove the highest. The log has three segments."""
    [node] = cluster.start(shards=shards)
    cluster.admin.create_topic("t", configs={"segment.bytes": MIB})
    now = time.time_ns() // 1_000_000
    jitter = random.Random(1)
    timestamps = []
    with node.connect() as connection:
        for number in range(24):
            timestamp = now - number - jitter.randrange(5)
            batch = record_batch(RECORDS_PER_BATCH * [bytes(50 * KIB)], timestamp=timestamp)
            assert connection.produce("t", 0, batch)["error_code"] == 0
            timestamps += RECORDS_PER_BATCH * [timestamp]
        for start in range(len(timestamps) + 1):
            topics = [{"name": "t", "partitions": [{"partition_index": 0, "offset": start}]}]
            connection.checked_call("DeleteRecords", 2, {"topics": topics, "timeout_ms": 30_000})
            expected = max(range(start, len(timestamps)), key=timestamps.__getitem__, default=-1)
            assert connection.list_offsets("t", [0], MAX_TIMESTAMP) == {0: expected}, f"from offset {start}"
