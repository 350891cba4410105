"""No election returns leadership to a corrupt replica that has handed it over and has no free space for a copy."""

import pytest

import error_lines
from harness import BROKER, CONTROLLER, MIB, Cluster, KafkaNode, Node, millrace, wait_until
from harness.health import problems, run_status
from harness.lockstep_writer import Writer
from harness.mixed_cluster import MixedCluster
from harness.partition_state import assert_settles
from harness.small_disks import RESERVE, SETTINGS, leave_free, small_disk

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

LOG_BYTES = 32 * MIB
# Enough for appends, and too little for a second copy of the log.
FREE_BYTES = 20 * MIB
STILL_LEADS = 3


def start(cluster: Cluster, shards: int) -> tuple[Node, Node]:
    """Adds two brokers to a controller. The first is the preferred leader of `t-0`, and corrupt."""
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA, *error_lines.FULL_DISK)
    corrupt, intact = (cluster.add(BROKER, limits=small_disk(), node_type=Node) for _ in range(2))
    cluster.start(shards=shards, settings=SETTINGS)
    cluster.admin.create_topic("t", assignment=[[corrupt.id, intact.id]])
    cluster.fill("t", LOG_BYTES)
    corrupt.stop()
    (corrupt.data / "t-0" / "corrupt-replica").touch()
    leave_free(corrupt, RESERVE + FREE_BYTES)
    corrupt.start()
    return corrupt, intact


def assert_rests(cluster: Cluster, leader: Node, isr: set[int]) -> None:
    cluster.admin.wait_for_isr("t", isr, leader.id)
    epoch = cluster.admin.partitions("t")[0]["leader_epoch"]

    def is_in_sync() -> bool:
        assert_settles(cluster, ["t"])
        return cluster.admin.isr("t") >= isr

    wait_until(is_in_sync, "the replicas are in sync")
    assert cluster.admin.leader("t") is leader
    assert cluster.admin.partitions("t")[0]["leader_epoch"] <= epoch + 2


def assert_leads_only_as_the_last(cluster: Cluster, corrupt: Node, intact: Node) -> None:
    writer = Writer(cluster, "t", record_bytes=100)
    intact.stop()
    cluster.admin.wait_for_isr("t", {corrupt.id}, corrupt.id)
    writer.wait_for_write()
    intact.start()
    assert_rests(cluster, intact, {corrupt.id, intact.id})
    writer.verify()


@pytest.mark.long
def test_neither_preferred_elections_nor_maintenance_choose_it(cluster, shards):
    cluster.add(CONTROLLER)
    corrupt, intact = start(cluster, shards)
    assert_rests(cluster, intact, {corrupt.id, intact.id})
    millrace("cluster", "maintenance", "start", intact.id, "-b", intact.address, status=STILL_LEADS)
    assert_leads_only_as_the_last(cluster, corrupt, intact)
    corrupt.data.with_name("filler").unlink()
    wait_until(lambda: corrupt.log_lines("set replica directory aside"), "the copy begins")
    cluster.admin.wait_for_isr("t", {corrupt.id, intact.id}, corrupt.id)


@pytest.mark.long
def test_the_status_reports_the_corruption_and_no_outage(cluster, shards):
    cluster.add(CONTROLLER)
    corrupt, intact = start(cluster, shards)
    cluster.admin.wait_for_isr("t", {corrupt.id, intact.id}, intact.id)
    wait_until(lambda: cluster.admin.partitions("t")[0]["offline_replicas"], "the corruption is recorded")
    cluster.admin.wait_for_isr("t", {corrupt.id, intact.id}, intact.id)
    assert "would go offline" in run_status(intact.address, "--can-stop", intact.id).stdout
    cluster.admin.alter_topic("t", {"min.insync.replicas": 2})
    Writer(cluster, "t", record_bytes=100).wait_for_write()
    assert not problems(intact)
    assert "1 partition of t" in problems(intact, "warning")["corrupt_replicas"]


@pytest.mark.long
def test_a_corrupt_follower_on_a_full_disk_lets_no_other_replica_stop(cluster, shards):
    cluster.add(CONTROLLER)
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA, *error_lines.FULL_DISK)
    leader, follower, corrupt = cluster.add(BROKER), cluster.add(BROKER), cluster.add(BROKER, limits=small_disk())
    cluster.start(shards=shards, settings=SETTINGS)
    replicas = [leader.id, follower.id, corrupt.id]
    cluster.admin.create_topic("t", assignment=[replicas], configs={"min.insync.replicas": 2})
    cluster.fill("t", LOG_BYTES)
    corrupt.stop()
    (corrupt.data / "t-0" / "corrupt-replica").touch()
    leave_free(corrupt, RESERVE + FREE_BYTES)
    corrupt.start()

    def can_stop():
        return run_status(leader.address, "--can-stop", follower.id).returncode == 0

    wait_until(lambda: cluster.admin.partitions("t")[0]["offline_replicas"], "the corruption is recorded")
    wait_until(can_stop, "the corrupt follower counts")
    leave_free(corrupt, RESERVE // 2)
    wait_until(lambda: not can_stop(), "it no longer counts")
    assert corrupt.id in cluster.admin.partitions("t")[0]["isr_nodes"]


@pytest.mark.long
@pytest.mark.parametrize("controller_type", [Node, KafkaNode], ids=["millrace", "kafka"])
def test_it_leads_only_for_a_replica_that_is_down_or_full(new_cluster, shards, controller_type):
    cluster = new_cluster(MixedCluster)
    cluster.add(CONTROLLER, node_type=controller_type)
    corrupt, intact = start(cluster, shards)
    assert_rests(cluster, intact, {corrupt.id, intact.id})
    assert_leads_only_as_the_last(cluster, corrupt, intact)
    leave_free(intact, RESERVE // 2)
    wait_until(lambda: cluster.admin.leader("t") is corrupt, "the corrupt replica leads")
    Writer(cluster, "t", record_bytes=100).wait_for_write()
    assert_rests(cluster, corrupt, {corrupt.id})
