"""Multiple log directories (JBOD): the assignment of partitions, and moves under load. TEST_ROUNDS is the number of
kills during moves."""

import collections
import json
import os
import random
import time

import pytest

from harness import BROKER, MIB, Background, VerifiedLoad, wait_until
from harness.ledger import VALUE_BYTES, Ledger
from harness.log_directories import directories_of, move, request_move

UNKNOWN_TOPIC_OR_PARTITION, INVALID_REPLICA_ASSIGNMENT, LOG_DIR_NOT_FOUND = 3, 39, 57
SEGMENTS = {"segment.bytes": 12 * MIB}
RATE = "replica.alter.log.dirs.io.max.bytes.per.second"


@pytest.fixture
def log_dirs(directory):
    return [directory / "one", directory / "two"]


@pytest.fixture
def node(cluster, log_dirs):
    [node] = cluster.start(settings={"log.dirs": ",".join(map(str, log_dirs))})
    return node


def test_partitions_are_spread_evenly_avoid_a_cordoned_directory_and_are_found_after_a_kill(cluster, node, log_dirs):
    one, two = log_dirs
    cluster.admin.create_topic("t", partitions=8)
    before = directories_of(node, "t")
    assert collections.Counter(before.values()) == {one: 4, two: 4}
    with VerifiedLoad(cluster, "t") as load:
        load.wait_for_progress(80)

    cluster.admin.alter_broker("cordoned.log.dirs", two)
    cluster.admin.create_topic("late", partitions=4)
    wait_until(lambda: list(directories_of(node, "late").values()) == [one] * 4, "a cordoned directory gets nothing")
    assert request_move(node, "late", two) == {INVALID_REPLICA_ASSIGNMENT}
    assert request_move(node, "late", one / "x") == {LOG_DIR_NOT_FOUND}
    assert request_move(node, "none", one) == {UNKNOWN_TOPIC_OR_PARTITION}

    if not node.is_kafka:
        node.settings["log.dirs"] = f"{two},{one}"
    node.restart(clean=False)
    load.verify()
    assert cluster.admin.start_offsets("t") == dict.fromkeys(range(8), 0)
    assert sum(cluster.admin.end_offsets("t").values()) == load.sent
    assert directories_of(node, "t") == before


def cancel_a_throttled_move(cluster, node, source, target):
    cluster.admin.alter_broker(RATE, 1000)
    assert not request_move(node, "t", target)
    wait_until(lambda: directories_of(node, "t", future=True) == {0: target}, "the throttled copy is listed")
    wait_until(lambda: any(target.glob("t-0*-future")), "the copy has a directory")
    move(node, "t", source)
    wait_until(lambda: not any(target.glob("t-0*-future")), "the cancelled move leaves nothing")
    cluster.admin.alter_broker(RATE, None)


@pytest.mark.long
def test_moves_are_cancelled_and_completed_beside_a_producer_that_never_retries(cluster, node, log_dirs, kafka_tools):
    history, plan = 5000, cluster.directory / "plan.json"
    kafka_tools.bootstrap = cluster.bootstrap

    def reassignment_tool(action):
        return kafka_tools.run("reassign.ReassignPartitionsCommand", "--reassignment-json-file", str(plan), action)

    def is_complete():
        printed = reassignment_tool("--verify")
        assert "completed successfully" in printed or "in progress" in printed, printed
        return "completed successfully" in printed

    cluster.admin.create_topic("t", configs=SEGMENTS)
    source = directories_of(node, "t")[0]
    [other] = set(log_dirs) - {source}
    with Ledger(cluster.bootstrap, "t", settings={"enable.idempotence": False, "retries": 0}) as ledger:
        ledger.write(history)
        cancel_a_throttled_move(cluster, node, source, other)
        # Each move also copies what was produced during the earlier ones, so a busy machine needs a low rate.
        with Background(lambda: ledger.send(1), 0.01):
            for target in [other, source] * 3:
                partition = {"topic": "t", "partition": 0, "replicas": [node.id], "log_dirs": [str(target)]}
                plan.write_text(json.dumps({"version": 1, "partitions": [partition]}))
                reassignment_tool("--execute")
                ledger.verify(count=history)
                wait_until(is_complete, f"the partition moves to {target}", backoff=0.3)
                assert (target / "t-0").is_dir()
        ledger.write(1)
    assert str(source) in kafka_tools.run("LogDirsCommand", "--describe")
    assert ledger.verify() == ledger.sent


def test_a_queued_move_ends_when_its_topic_is_deleted(cluster, log_dirs):
    [node] = cluster.start(shards=1, settings={"log.dirs": ",".join(map(str, log_dirs))})
    cluster.admin.alter_broker(RATE, 1000)

    def start_move(topic):
        cluster.admin.create_topic(topic)
        cluster.fill(topic, 16 * MIB, MIB // 2)
        [target] = set(log_dirs) - {directories_of(node, topic)[0]}
        assert not request_move(node, topic, target)
        return wait_until(lambda: next(target.glob(f"{topic}-0*-future"), None), "the copy has a directory")

    running = start_move("running")
    wait_until(lambda: any(running.glob("*.log")), "the first move is copying")
    queued = start_move("queued")

    cluster.admin.delete_topic("queued")

    wait_until(lambda: not queued.exists(), "the queued move leaves nothing", timeout=30)
    assert running.exists()


@pytest.mark.long
def test_kills_during_moves_lose_no_record_and_leave_one_log(cluster, node, log_dirs):
    history, chance = 600, random.Random(1)
    cluster.admin.create_topic("t", configs=SEGMENTS)
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(history)
    with VerifiedLoad(cluster, "t", 50, VALUE_BYTES):
        for _ in range(int(os.environ.get("TEST_ROUNDS", "16"))):
            began = time.monotonic()
            source = wait_until(lambda: directories_of(node, "t"), "the replica is listed")[0]
            [other] = set(log_dirs) - {source}
            move(node, "t", other)
            assert not request_move(node, "t", source)
            time.sleep((time.monotonic() - began) * chance.uniform(0.5, 1.1))
            node.restart(clean=False)
            move(node, "t", source)
    wait_until(lambda: sum(len(list(log_dir.glob("t-0*"))) for log_dir in log_dirs) == 1, "one log is left")
    ledger.verify(count=history)


def test_retention_frees_the_disk_of_a_follower(cluster):
    _, follower = cluster.add(), cluster.add(BROKER)
    cluster.start(settings={"log.initial.task.delay.ms": 0, "log.retention.check.interval.ms": 200})
    cluster.admin.create_topic("t", configs={"segment.bytes": MIB, "retention.bytes": MIB}, assignment=[[1, 2]])
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(1000)

    def first_base_offset():
        return min((int(segment.stem) for segment in follower.data.glob("t-0/*.log")), default=0)

    wait_until(lambda: first_base_offset() > 600, "the follower's old segments are deleted")
