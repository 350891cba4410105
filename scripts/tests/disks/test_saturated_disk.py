"""A saturated disk gets most bytes once, and costs no election, ISR change or record."""

import subprocess

import pytest

from harness import GIB, Cluster, Disk, Limits, Node, VerifiedLoad, wait_until

LOAD = ("--record-size", 1024, "--producers", 16, "--consumers", 0, "--warm-up", "0s", "--give-up", "120s")
CHANGES = "ISR shrank|broker fenced|leader elected|partition has no leader"


def quorum_epochs(nodes: list[Node]) -> list[float]:
    return [node.metric("kafka_server_raftmetrics_current_epoch") for node in nodes]


@pytest.mark.long
def test_the_broker_finds_the_limit_and_bypasses_the_journal(cluster: Cluster) -> None:
    limit = 5_000_000
    [node] = cluster.start(shards=4, limits=Limits(disk=Disk(bytes_per_second=limit)))
    cluster.admin.create_topic("t", 32)

    def has_adapted() -> bool:
        found = node.metric("millrace_log_dir_limit_bytes_per_second")
        ratio = node.metric("millrace_log_dir_direct_write_ratio")
        direct_bytes = node.metric("millrace_log_dir_written_bytes_total", purpose="direct")
        return limit / 2 < found < 2 * limit and ratio > 0.3 and direct_bytes > 0

    command = cluster.bench_command("--topic", "t", *LOAD, "--closed", "--outstanding", 2, "--duration", "300s")
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as generator:
        try:
            wait_until(has_adapted, "the limit is found", timeout=240, backoff=0.5)
        finally:
            generator.kill()
    wait_until(lambda: node.metric("millrace_log_dir_direct_write_ratio") == 0, "the idle disk uses the journal again")


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.parametrize("durability", ["durable", "relaxed"])
def test_twice_the_capacity_changes_no_leader_and_no_isr(cluster: Cluster, durability: str) -> None:
    """With its backlog the load takes two minutes, which is four times as long as a follower may lag."""
    seconds = 60
    disk = Disk(bytes_per_second=15_000_000, iops=3000, size=20 * GIB)  # the generator also sends its backlog
    nodes = cluster.start(3, shards=4, limits=Limits(memory=GIB, disk=disk))
    cluster.admin.create_topic("t", 48, configs={"millrace.durability": durability})
    cluster.admin.create_topic("verified", 6)
    epochs = quorum_epochs(nodes)
    with VerifiedLoad(cluster, "verified"):
        report = cluster.bench(
            "--topic", "t", *LOAD, "--rate", "30MB/s", "--duration", f"{seconds}s", timeout=5 * seconds
        )
    print(report["mb_per_second"], report["account"], [node.peak_anonymous_rss() >> 20 for node in nodes])
    assert quorum_epochs(nodes) == epochs
    assert not [line for node in nodes for line in node.log_lines(CHANGES)]
    assert sum(cluster.admin.end_offsets("t").values()) >= report["records"] > 0
