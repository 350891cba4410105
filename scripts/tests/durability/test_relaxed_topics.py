"""A relaxed topic loses no acknowledged record that any replica still has."""

import contextlib
import os
import shutil

import pytest

import error_lines
from harness import (
    BROKER,
    KIB,
    Cluster,
    Node,
    VerifiedLoad,
    batches,
    error_codes,
    produce_request,
    record_batch,
    wait_until,
)
from harness.connection import PRODUCE_VERSION
from harness.health import problems

RELAXED = {"millrace.durability": "relaxed"}
NOT_LEADER_OR_FOLLOWER = 6
LOG_END_REPLICA_ID = -3
VALUES = [os.urandom(300 * KIB) for _ in range(9)]


def produce(node: Node, values: list[bytes], acks: int = -1) -> set[int]:
    with node.connect() as connection:
        requests = (produce_request("t", {0: record_batch([value])}, acks) for value in values)
        return error_codes([connection.call("Produce", PRODUCE_VERSION, request) for request in requests])


def consume(node: Node) -> list[bytes]:
    values = []
    with node.connect() as connection:
        while found := batches(connection.fetch("t", {0: len(values)}, max_wait_ms=0)[0]["records"] or b""):
            values += [record.value for batch in found for record in batch.records()]
    return values


def wait_for_replica(node: Node, value: bytes) -> None:
    with node.connect() as connection:
        wait_until(
            lambda: value in (connection.fetch("t", {0: 0}, replica_id=LOG_END_REPLICA_ID)[0]["records"] or b""),
            f"{node.name} has {value!r}",
        )


def wait_for_leader(cluster: Cluster, node: Node) -> None:
    wait_until(lambda: cluster.admin.partitions("t")[0]["leader_id"] == node.id, f"{node.name} is elected")


def wait_until_unfenced(cluster: Cluster, node: Node) -> None:
    wait_until(lambda: node.id not in cluster.admin.partitions("t")[0]["offline_replicas"], f"{node.name} is unfenced")


def crash_last_replica(cluster: Cluster) -> list[Node]:
    """Returns the replicas. The first is elected with 3 records. The others are down, and have 6 and all 9."""
    cluster.add()
    leader, shorter, longer = (cluster.add(BROKER) for _ in range(3))
    cluster.start(shards=4, settings={"broker.heartbeat.interval.ms": 200})
    cluster.admin.create_topic("t", assignment=[[2, 3, 4]])
    assert not produce(leader, VALUES[:3])
    cluster.admin.alter_topic("t", RELAXED)
    wait_until((leader.data / "relaxed-topics").exists, "the leader has applied the setting")
    # The state of its disk if it writes nothing more. A real crash would have to come within a second.
    with leader.paused():
        crashed = shutil.copytree(leader.data, leader.data.with_name("crashed"))
    for follower, values in ((shorter, VALUES[3:6]), (longer, VALUES[6:])):
        assert not produce(leader, values)
        follower.stop()
    leader.kill()
    shutil.rmtree(leader.data)
    crashed.rename(leader.data)
    leader.start()
    wait_for_leader(cluster, leader)
    assert produce(leader, [b"too early"]) == {NOT_LEADER_OR_FOLLOWER}
    return [leader, shorter, longer]


@pytest.mark.long
def test_a_crashed_leader_copies_what_it_has_lost(cluster: Cluster) -> None:
    leader, shorter, longer = crash_last_replica(cluster)
    leader.stop()
    cluster.admin.alter_topic("t", {"millrace.durability": "durable"})
    cluster.admin.reassign("t", [leader.id, shorter.id])
    leader.start()  # neither change makes the next process give a replica up
    shorter.spawn()
    wait_until_unfenced(cluster, shorter)
    wait_until(lambda: leader.log_lines("stalled: this broker may have lost records"), "the wait is logged")
    assert produce(leader, [b"too early"]) == {NOT_LEADER_OR_FOLLOWER}
    longer.spawn()
    wait_until(lambda: consume(leader) == VALUES, "all records are served")
    wait_until(lambda: leader.log_lines("copied records that this replica lacked.*from=3 to=9"), "the copy is logged")


@pytest.mark.long
def test_a_crashed_leader_does_not_wait_for_a_replica_without_files(cluster: Cluster) -> None:
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    leader, shorter, longer = crash_last_replica(cluster)
    assert "waits for the records of the other replicas" in problems(leader)["offline_partitions"]
    shutil.rmtree(shorter.data / "t-0")
    shorter.spawn()
    longer.spawn()
    wait_until(lambda: consume(leader) == VALUES, "all records are served")
    cluster.admin.wait_for_isr("t", {2, 3, 4})


@pytest.mark.long
def test_a_crashed_leader_waits_for_a_replica_whose_records_can_be_recovered(cluster: Cluster) -> None:
    cluster.expect_errors(*error_lines.OFFLINE_REPLICA)
    leader, shorter, longer = crash_last_replica(cluster)
    file = longer.data / "t-0" / "partition.metadata"
    intact = file.read_text()
    file.write_text("corrupt")
    shorter.spawn()
    longer.spawn()
    wait_until(lambda: longer.log_lines("stalled: the replica cannot serve"), "the replica has waited")
    longer.stop()
    file.write_text(intact)
    longer.spawn()
    wait_until(lambda: consume(leader) == VALUES, "all records are served")


@pytest.mark.long
def test_no_client_quota_applies_to_the_copy(cluster: Cluster) -> None:
    leader, *followers = crash_last_replica(cluster)
    entity = [{"entity_type": "client-id", "entity_name": None}]
    quota = {"entity": entity, "ops": [{"key": "consumer_byte_rate", "value": 1.0}]}
    cluster.admin.checked_call("AlterClientQuotas", 1, {"entries": [quota]})
    for node in followers:
        node.spawn()
    wait_until(lambda: leader.log_lines("copied records that this replica lacked.* to=9"), "all records are copied")
    assert not any(node.log_lines("throttled a client") for node in followers)


@pytest.mark.long
@pytest.mark.parametrize("remedy", ["unclean-election", "reassignment"])
def test_an_operator_ends_the_wait_for_a_lost_broker(cluster: Cluster, remedy: str) -> None:
    leader, shorter, _ = crash_last_replica(cluster)
    shorter.spawn()
    wait_until_unfenced(cluster, shorter)
    if remedy == "reassignment":
        cluster.admin.reassign("t", [leader.id, shorter.id])
    else:
        cluster.admin.alter_topic("t", {"unclean.leader.election.enable": True})
    wait_until(lambda: consume(leader) == VALUES[:6], "the records of the live replicas are served")


@pytest.mark.long
def test_a_crashed_leader_keeps_what_it_has_committed_of_an_earlier_epoch(cluster: Cluster) -> None:
    cluster.add()
    first, second, third = replicas = [cluster.add(BROKER) for _ in range(3)]
    settings = {"broker.session.timeout.ms": 60_000, "replica.high.watermark.checkpoint.interval.ms": 600_000}
    cluster.start(shards=4, settings=settings | {"broker.heartbeat.interval.ms": 200})
    cluster.admin.create_topic("t", assignment=[[2, 3, 4]], configs=RELAXED)
    values = [b"on all replicas", b"ends the pending fetch", b"not on the second leader"]
    assert not produce(first, values[:1])
    with contextlib.ExitStack() as pauses:
        with second.paused():
            for value in values[1:]:
                assert not produce(first, [value], acks=1)
                wait_for_replica(third, value)
            pauses.enter_context(third.paused())
            first.kill()
        wait_until(lambda: not produce(second, [b"never replicated"], acks=1), "the second replica leads")
        second.stop()
    wait_until(lambda: consume(third) == values, "the third leader has committed the records")
    third.kill()
    for node in replicas:
        node.spawn()
    assert wait_until(lambda: consume(third), "the third replica leads again", retry_on=(OSError,)) == values


@pytest.mark.long
def test_crashes_of_single_brokers_lose_nothing(cluster: Cluster) -> None:
    nodes = cluster.start(3, shards=4)
    cluster.admin.create_topic("t", 6, configs=RELAXED | {"min.insync.replicas": 2})
    with VerifiedLoad(cluster, "t") as load:
        for node in nodes:
            load.wait_for_progress()
            node.restart(clean=False)
            wait_until(lambda: all(len(cluster.admin.isr("t", index)) == 3 for index in range(6)), "the ISRs are full")


def test_transactions_and_durable_topics_survive_a_crash_of_a_relaxed_broker(cluster: Cluster) -> None:
    [node] = cluster.start(settings=RELAXED)
    cluster.admin.create_topic("t", configs={"millrace.durability": "durable"})
    cluster.admin.create_topic("transactional")
    cluster.bench("--topic", "transactional", "--records", 20, "--producers", 1, "-P", "transactional.id=p")
    ends = cluster.admin.end_offsets("transactional")
    assert not produce(node, [b"kept"])
    node.restart(clean=False)
    assert cluster.admin.end_offsets("transactional")[0] >= ends[0] >= 20
    assert cluster.admin.end_offsets("t") == {0: 1}


def test_internal_topics_reject_the_setting(cluster: Cluster) -> None:
    cluster.start()
    with pytest.raises(AssertionError, match="always durable"):
        cluster.admin.create_topic("__consumer_offsets", configs=RELAXED)
    cluster.admin.coordinator("group")
    with pytest.raises(AssertionError, match="always durable"):
        cluster.admin.alter_topic("__consumer_offsets", RELAXED)
