"""Seeded runs in which full disks meet kills, maintenance, quotas, relaxed topics, unclean elections and compaction.

After the operator has freed space, the cluster must become healthy and stand still, without a restart."""

import random

import pytest

import error_lines
from harness import KIB, MIB, lifecycle, wait_until
from harness.commands import millrace
from harness.health import problems
from harness.lockstep_writer import Writer
from harness.partition_state import assert_settles
from harness.small_disks import RESERVE, free_bytes, leave_free, start

SEEDS = 20
COMPACTED = {"cleanup.policy": "compact,delete", "segment.ms": 100, "min.cleanable.dirty.ratio": 0.01}


def create_topics(cluster, chance):
    configs = {
        "min.insync.replicas": 2,
        "segment.bytes": chance.choice([MIB, 1024 * MIB]),
        "millrace.durability": chance.choice(["durable", "relaxed"]),
    }
    cluster.admin.create_topic("bulk", chance.choice([1, 3, 12]), configs=configs)
    cluster.admin.create_topic("kept", 3, configs={"min.insync.replicas": 2, "unclean.leader.election.enable": True})
    cluster.admin.create_topic("table", configs=COMPACTED)
    bulk = Writer(cluster, "bulk", chance.choice([60, 500]) * KIB)
    return bulk, Writer(cluster, "kept", KIB), Writer(cluster, "table", KIB)


@pytest.mark.long
@pytest.mark.parametrize("seed", range(SEEDS))
def test_full_disks_end_when_space_is_freed(cluster, seed):
    chance = random.Random(seed)
    cluster.expect_errors(*error_lines.FAILED_MAINTENANCE)
    nodes = start(cluster, 3, ["ext4", "xfs"][seed % 2], shards=chance.choice([1, 4]))
    bulk, kept, table = writers = create_topics(cluster, chance)
    quota = {
        "entity": [{"entity_type": "client-id", "entity_name": None}],
        "ops": [{"key": "consumer_byte_rate", "value": 5e7}],
    }
    cluster.admin.checked_call("AlterClientQuotas", 1, {"entries": [quota]})
    if chance.random() < 0.3:
        millrace("cluster", "maintenance", "start", chance.choice(nodes).id, "-b", nodes[0].address)
    for writer in writers:
        writer.wait_for_write()
    # The records must outweigh the reserve and the blocks for root, which another process may take.
    rooms = {node: chance.choice([80, 80, 90, 120]) * MIB for node in nodes}
    for node, room in rooms.items():
        leave_free(node, RESERVE + room)
    smallest, second, _ = sorted(nodes, key=rooms.get)

    # A disk that is as large as the second may stay just above its reserve.
    def is_refused():
        for _ in range(10):
            if not bulk.write():
                return sum(bool(node.log_lines("bytes are free below")) for node in nodes) >= 2
        return False

    wait_until(is_refused, "two disks are full", backoff=0)
    assert min(map(free_bytes, nodes)) > 0.75 * RESERVE
    wait_until(lambda: bulk.write() or problems(nodes[0]), "health reports the refused writes")
    for node in chance.sample([smallest, second], chance.randint(0, 2)):
        leave_free(node, 0)
    for node in chance.sample(nodes, chance.randint(1, 2)):
        bulk.write()
        node.kill()
        lifecycle.start(node)
    assert_settles(cluster, ["bulk", "kept"])
    bulk.verify()

    if chance.random() < 0.5:
        cluster.admin.alter_topic("bulk", {"retention.ms": 1})
        Writer(cluster, "bulk", KIB).wait_for_write()
    else:
        cluster.admin.delete_topic("bulk")
    kept.wait_for_write()
    wait_until(
        lambda: not problems(nodes[0]) and set(problems(nodes[0], "warning")) <= {"disk_filling"}, "all ISRs are whole"
    )
    assert_settles(cluster, ["kept", "table"])
    wait_until(
        lambda: table.write() and all(node.log_lines("compacted partition=table") for node in nodes),
        "compaction completes",
    )
    kept.verify()
