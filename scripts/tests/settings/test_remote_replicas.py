"""The settings of tiered storage that concern new replicas, abandoned copies and the cache have their effect."""

import re
import time
from pathlib import Path

from harness import BROKER, MIB, batches, wait_until

EARLIEST_LOCAL, LATEST_TIERED = -4, -5
TIERED = {"segment.bytes": MIB, "remote.storage.enable": True}
FROM_LAST_TIERED = "follower.fetch.last.tiered.offset.enable"
DELETIONS = "kafka_server_brokertopicmetrics_remotedeleterequests_total"


def start(cluster, settings=None):
    bucket = cluster.directory / "bucket"
    bucket.mkdir()
    tiering = {
        "remote.log.storage.system.enable": True,
        "rsm.config.storage.backend.class": "FileSystemStorage",
        "rsm.config.storage.root": bucket,
        "remote.log.manager.task.interval.ms": 50,
        "log.initial.task.delay.ms": 0,
        "log.retention.check.interval.ms": 100,
        "millrace.scrub.bytes.per.second": 0,
    }
    nodes = cluster.start(settings=tiering | (settings or {}))
    cluster.admin.create_topic("__remote_log_metadata", assignment=[[1]])
    return nodes


def offset(node, topic, timestamp):
    request = {"replica_id": -1, "topics": [{"name": topic, "partitions": [{"timestamp": timestamp}]}]}
    with node.connect() as connection:
        return connection.call("ListOffsets", 9, request)["topics"][0]["partitions"][0]["offset"]


def base_offsets(node, topic):
    return sorted(int(segment.stem) for segment in node.data.glob(f"{topic}-0/*.log"))


def test_only_a_new_follower_starts_after_the_last_remote_segment(cluster):
    leader, follower = cluster.add(), cluster.add(BROKER)
    start(cluster)

    def fill(topic):
        """Returns the leader's local start offset, and the start of its active segment, which is later."""
        cluster.fill(topic, 5 * MIB)
        wait_until(lambda: len(base_offsets(leader, topic)) == 3, "the oldest segments are only remote")
        first, _, active = base_offsets(leader, topic)
        wait_until(lambda: offset(leader, topic, LATEST_TIERED) == active - 1, "all sealed segments are copied")
        return first, active

    def restarted_at(topic):
        wait_until(lambda: cluster.admin.isr(topic) == {1, 2}, "the follower has caught up")
        [line] = follower.log_lines(f"restarted log after a remote segment.*{topic}-0")
        return int(re.search(r"end_offset=(\d+)", line)[1])

    configs = TIERED | {"local.retention.bytes": 3 * MIB // 2}
    for topic, is_enabled in ("disabled", False), ("enabled", True):
        cluster.admin.alter_brokers({FROM_LAST_TIERED: is_enabled})
        cluster.admin.create_topic(topic, assignment=[[1]], configs=configs)
        local_start, tiered_end = fill(topic)
        cluster.admin.reassign(topic, [1, 2])
        assert restarted_at(topic) == (tiered_end if is_enabled else local_start)

    cluster.admin.create_topic("lagging", assignment=[[1, 2]], configs=configs)
    cluster.fill("lagging", 1)
    follower.stop()
    local_start, _ = fill("lagging")
    follower.start()
    assert restarted_at("lagging") == local_start


def test_an_abandoned_copy_is_deleted_after_its_time(cluster):
    """A file in the place of the prefix makes the first copy fail, and the next process abandons it."""
    [node] = start(cluster, {"rsm.config.key.prefix": "prefix/", "millrace.remote.orphan.ms": "1h"})
    obstacle = cluster.directory / "bucket/prefix"
    obstacle.touch()
    cluster.admin.create_topic("events", configs=TIERED)
    cluster.fill("events", 3 * MIB // 2)
    wait_until(lambda: node.metric("kafka_server_brokertopicmetrics_remotecopyerrors_total"), "the copy fails")
    node.stop()
    obstacle.unlink()
    node.start()
    wait_until(lambda: offset(node, "events", LATEST_TIERED) > 0, "the segment is copied")
    time.sleep(0.5)
    assert node.metric(DELETIONS) == 0
    node.settings["millrace.remote.orphan.ms"] = "200ms"
    node.restart()
    wait_until(lambda: node.metric(DELETIONS) == 1, "the abandoned copy is deleted")


def test_remote_segments_are_cached_within_their_memory(cluster):
    def read_remote_segments():
        """Returns the bytes that the node has read from files meanwhile."""
        before, position = bytes_read(), 0
        with node.connect() as connection:
            while position < local_start:
                fetched = batches(connection.fetch("events", {0: position})[0]["records"] or b"")
                position = fetched[-1].next_offset if fetched else position
        return bytes_read() - before

    def bytes_read():
        return int(re.search(r"rchar: (\d+)", Path(f"/proc/{node.pid}/io").read_text())[1])

    [node] = start(cluster, {"rsm.config.fetch.chunk.cache.size": 0, "millrace.remote.memory.bytes": "16MiB"})
    cluster.admin.create_topic("events", configs=TIERED | {"local.retention.bytes": 1})
    cluster.fill("events", 6 * MIB)
    wait_until(lambda: len(base_offsets(node, "events")) == 1, "all sealed segments are only remote")
    local_start = offset(node, "events", EARLIEST_LOCAL)
    read_remote_segments()
    assert read_remote_segments() < MIB
    node.settings["millrace.remote.memory.bytes"] = "1MiB"
    node.restart()
    read_remote_segments()
    assert read_remote_segments() > 2 * MIB
