"""A running broker moves replicas between its shards when they stay uneven, and only then."""

import contextlib
import subprocess
import time
from collections.abc import Iterable

import pytest

import paths
from harness import BROKER, Cluster, Node, VerifiedLoad, record_batch, wait_until
from harness.raw_load import flooding
from harness.topic_settings import SINGLE_BATCHES

ENABLE, DELAY = "millrace.shard.balance.enable", "millrace.shard.balance.delay.ms"
MOVED, BUSY = "millrace_shard_moved_replicas_total", "millrace_shard_busy_seconds_total"
COMMITS = "millrace_shard_commits_total"
LONGER_THAN_A_CHECK = 6
# These keep a shard busy for about half of its time. One that is busy for less than 30 % keeps its load.
HOT_CONNECTIONS = 4
HOUR_MS = 3_600_000
SMALL_LOGS = {"retention.bytes": 1 << 24, "segment.bytes": 1 << 24, "file.delete.delay.ms": 0}
FREQUENT_RETENTION = {"log.retention.check.interval.ms": 1000, "log.initial.task.delay.ms": 0}


def growth_within(nodes: list[Node], counter: str, seconds: float) -> float:
    before = sum(node.metric(counter) for node in nodes)
    time.sleep(seconds)
    return sum(node.metric(counter) for node in nodes) - before


def shards_of(node: Node, topic: str, partitions: Iterable[int]) -> dict[int, int]:
    """Finds the shard of each partition that the node leads by the commits that a produce causes."""
    found = {}
    with node.connect() as connection:
        for partition in partitions:
            before = node.metrics().values(COMMITS)
            for _ in range(10):
                assert not connection.produce(topic, partition, record_batch([b"x"]))["error_code"]
            after = node.metrics().values(COMMITS)
            found[partition] = max(range(len(after)), key=lambda shard: after[shard] - before[shard])
    return found


def leaders_by_shard(cluster: Cluster, node: Node, topic: str) -> list[int]:
    shards = list(shards_of(node, topic, cluster.admin.leaders(topic)[node]).values())
    return [shards.count(shard) for shard in range(len(node.metrics().values(MOVED)))]


def empty_first_shard(cluster: Cluster, node: Node, target: Node, partitions: int) -> None:
    for partition, shard in shards_of(node, "t", range(partitions)).items():
        if shard == 0:
            cluster.admin.reassign("t", [target.id], partition)
    uneven = [0, partitions // 2]
    wait_until(lambda: node.metrics().values("millrace_shard_replicas") == uneven, "one shard has lost its replicas")


@pytest.mark.long
def test_leaders_are_evened_out_after_a_reassignment(cluster: Cluster) -> None:
    first, second = cluster.start(2, settings={ENABLE: False, DELAY: 0})
    cluster.admin.create_topic("t", assignment=[[first.id]] * 8)
    empty_first_shard(cluster, first, second, 8)
    with VerifiedLoad(cluster, "t") as load:
        assert not growth_within(cluster.brokers, MOVED, LONGER_THAN_A_CHECK)
        cluster.admin.alter_brokers({ENABLE: True, DELAY: HOUR_MS})
        assert not growth_within(cluster.brokers, MOVED, LONGER_THAN_A_CHECK)
        cluster.admin.alter_brokers({DELAY: 0})
        wait_until(lambda: first.metric(MOVED) == 2, "two replicas have moved")
        load.wait_for_progress()
    assert leaders_by_shard(cluster, first, "t") == [2, 2]
    assert first.metric(MOVED) == len(first.log_lines("moved replica to another shard")) == 2


@pytest.mark.long
@pytest.mark.parametrize(
    ("damage", "reason"),
    [
        (lambda replica: min(replica.glob("*.log")).unlink(), "segment 0 is missing"),
        (lambda replica: (replica / "partition.metadata").unlink(), "partition.metadata"),
        (lambda replica: (replica / "partition.offsets").write_text("junk"), "offsets"),
    ],
    ids=["segment", "metadata", "offsets"],
)
def test_a_replica_that_could_not_be_opened_stays_and_serves(cluster, damage, reason):
    first, second = cluster.start(2, settings={ENABLE: False, DELAY: 0, "millrace.scrub.bytes.per.second": 0})
    cluster.admin.create_topic("t", assignment=[[first.id]] * 4, configs=SINGLE_BATCHES)
    empty_first_shard(cluster, first, second, 4)
    kept = cluster.admin.leaders("t")[first]
    replicas = [first.data / f"t-{partition}" for partition in kept]
    wait_until(lambda: all(any(replica.glob("*.snapshot")) for replica in replicas), "the first segments are sealed")
    for replica in replicas:
        damage(replica)
    cluster.admin.alter_brokers({ENABLE: True})
    wait_until(lambda: first.log_lines(f"WARN .* cannot move .*{reason}"), "a move is refused")
    assert shards_of(first, "t", kept) == dict.fromkeys(kept, 1)


@pytest.mark.long
@pytest.mark.alone
def test_a_leader_stays_while_its_follower_lags(cluster: Cluster) -> None:
    """The ISR keeps the follower for 30 s, and commits nothing meanwhile."""
    cluster.add()
    cluster.add(BROKER)
    leader, follower = cluster.start(settings={ENABLE: False, DELAY: 0, "broker.session.timeout.ms": 60_000})
    cluster.admin.create_topic("t", assignment=[[leader.id, follower.id]] * 4)
    empty_first_shard(cluster, leader, follower, 4)
    with leader.connect() as connection:
        with follower.paused():
            for partition in cluster.admin.leaders("t")[leader]:
                assert not connection.produce("t", partition, record_batch([b"x"]), acks=1)["error_code"]
            cluster.admin.alter_brokers({ENABLE: True})
            wait_until(lambda: leader.log_lines("cannot move .* not committed in time"), "a move is refused")
        wait_until(lambda: leader.metric(MOVED) == 1, "the replica moves when the follower is back")


@pytest.mark.long
@pytest.mark.alone
def test_three_brokers_grow_to_five(cluster: Cluster) -> None:
    old = cluster.start(3, shards=4, settings={DELAY: 10_000})
    cluster.admin.create_topic("t", 96)
    with VerifiedLoad(cluster, "t", 2000) as load:
        load.wait_for_progress(5000)
        cluster.start(2, roles=BROKER, shards=4, settings={DELAY: 10_000})
        subprocess.run(
            [paths.MILLRACE, "cluster", "balance", "-b", cluster.bootstrap, "--execute", "--disk-limit=100"], check=True
        )
        wait_until(lambda: not growth_within(cluster.brokers, MOVED, 20), "the moves have ended")
    moves = [line for node in cluster.brokers for line in node.log_lines("moved replica")]
    leaders = [leaders_by_shard(cluster, node, "t") for node in cluster.brokers]
    print(*moves, f"leaders by broker and shard: {leaders}", sep="\n")
    assert all(max(counts) - min(counts) <= 1 and sum(counts) in (19, 20) for counts in leaders)
    assert any(node.metric(MOVED) for node in old)


@pytest.mark.long
@pytest.mark.alone
def test_two_hot_partitions_are_separated(cluster: Cluster) -> None:
    [node] = cluster.start(shards=4, settings=FREQUENT_RETENTION)
    cluster.admin.create_topic("t", 8, configs=SMALL_LOGS)
    hot = [partition for partition, shard in shards_of(node, "t", range(8)).items() if shard == 3]
    batches = dict.fromkeys(hot, record_batch([b"x" * 30]))
    with contextlib.ExitStack() as producers:
        for number in range(HOT_CONNECTIONS):
            producers.enter_context(flooding(node, f"producer-{number}", batches))
        wait_until(lambda: node.metric(MOVED) == 1, "a hot partition has moved")
        wait_until(lambda: node.metric(MOVED) == 2, "an idle partition has taken its place")
    print(*node.log_lines("moved replica"), sep="\n")
    wait_until(lambda: not growth_within([node], COMMITS, 3), "the node has read all that was sent")
    shards = shards_of(node, "t", range(8))
    assert len({shards[partition] for partition in hot}) == 2 == node.metric(MOVED)
    assert leaders_by_shard(cluster, node, "t") == [2, 2, 2, 2]


@pytest.mark.long
@pytest.mark.alone
def test_an_even_load_causes_no_move(cluster: Cluster) -> None:
    cluster.start(3, shards=4, settings={DELAY: 15_000, **FREQUENT_RETENTION})
    cluster.admin.create_topic("t", 18, configs=SMALL_LOGS)
    cluster.bench("production-lz4", "--topic", "t", "--duration", "60s")
    busy = [seconds / 60 for node in cluster.brokers for seconds in node.metrics().values(BUSY)]
    print(f"the shards were busy for {min(busy):.0%} to {max(busy):.0%} of the time")
    assert max(busy) > 0.3 and not any(node.metric(MOVED) for node in cluster.brokers)
