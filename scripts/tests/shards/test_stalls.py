"""A shard reports its own stalls."""

import os
import time

import pytest

from harness import millrace, produce_request, record_batch, wait_until
from harness.connection import PRODUCE_VERSION

BLOCKED_SECONDS = 2


@pytest.mark.long
def test_a_blocked_shard_is_logged_counted_and_named_by_top(cluster):
    [node] = cluster.start(shards=1)
    cluster.admin.checked_call(
        "CreateTopics", 7, {"topics": [{"name": "t", "num_partitions": 1, "replication_factor": 1}]}
    )
    cluster.admin.leaders("t")
    # Opening the partition reads this file, which takes as long as the pipe has a writer.
    slow_file = node.data / "t-0/partition.metadata"
    slow_file.parent.mkdir()
    os.mkfifo(slow_file)
    with node.connect() as connection:
        connection.send("Produce", PRODUCE_VERSION, produce_request("t", {0: record_batch([b"x"])}))
        with slow_file.open("wb"):
            slow_file.unlink()
            time.sleep(BLOCKED_SECONDS)
        connection.receive()
    wait_until(
        lambda: node.log_lines('WARN .* event loop stall .*kind=blocked task="millrace::'), "the stall is logged"
    )
    assert node.metric("millrace_shard_stall_seconds_total", shard=0, kind="blocked") > BLOCKED_SECONDS / 2
    assert node.metric("millrace_turn_duration_seconds_sum") >= BLOCKED_SECONDS
    assert node.metric("millrace_commit_duration_seconds_count") == node.metric("millrace_shard_commits_total") > 0
    top = ["top", "-n", 1, "--interval", 1, "-b", node.address]
    wait_until(lambda: "(blocked) in: millrace::" in millrace(*top).stdout, "top names the stall")
