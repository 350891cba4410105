"""A broker's threads are bounded and end when idle, and it works on when it cannot start another."""

import collections
import contextlib
import gzip
import os
from pathlib import Path

import pytest

from harness import BROKER, KIB, MIB, produce_request, record_batch, run, wait_until
from harness.connection import PRODUCE_VERSION
from harness.log_directories import directories_of, frozen
from harness.records import encode_records, framed_batch
from tests.shards.sharded import TOPIC, new_batch, produce

EPOLL = {"millrace.io": "epoll"}
GZIP = 1
PARTITIONS = 128
LARGE_BATCH_BYTES = 100 * KIB
# No account has this id, so only the node's threads count toward its limit.
USER = 3_000_000 + os.getpid()
# The checkout may be in a home directory that other users cannot enter.
ENTERS_DIRECTORIES = ["--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"]
AS_USER = ["setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", *ENTERS_DIRECTORIES]

each_shard_count = pytest.mark.parametrize("shards", [1, 4])


def threads(node):
    """Returns the name of each thread by its id."""
    names = {}
    for task in Path(f"/proc/{node.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # the thread has ended
            names[int(task.name)] = (task / "comm").read_text().strip()
    return names


def file_threads(node):
    return collections.Counter(threads(node).values())["files"]


@pytest.mark.long
@each_shard_count
def test_idle_file_threads_end(cluster, shards):
    [node] = cluster.start(shards=shards, settings=EPOLL)
    cluster.admin.create_topic(TOPIC, PARTITIONS)
    with node.connect() as connection:
        produce(connection, range(PARTITIONS), new_batch(LARGE_BATCH_BYTES))
    assert file_threads(node) > 1
    wait_until(lambda: file_threads(node) <= 2, "the file threads have ended")


@each_shard_count
@pytest.mark.skipif(os.geteuid() != 0, reason="needs root to run a node as another user")
def test_a_broker_at_its_thread_limit_replicates_and_serves(cluster, shards):
    leader = cluster.add()
    node = cluster.add(BROKER, settings=EPOLL)
    cluster.configure(shards=shards)
    leader.settings["advertised.listeners"] = leader.settings["listeners"].replace(leader.host, "localhost")
    node.prefix = AS_USER
    node.command()  # formats the directory
    run("chown", "-R", USER, cluster.directory)
    cluster.launch(leader, node)
    run(*AS_USER, "prlimit", f"--pid={node.pid}", "--nproc=1")

    cluster.admin.create_topic(TOPIC, configs={"min.insync.replicas": 2}, assignment=[[1, 2], [2, 1]])
    with leader.connect() as connection:
        produce(connection, [0])
    with node.connect() as connection:
        produce(
            connection, [1], framed_batch(gzip.compress(encode_records([bytes(6 * MIB)], None)), 1, GZIP, (-1, -1, -1))
        )
    # The shards report their memory at intervals.
    wait_until(lambda: node.metric("millrace_memory_bytes", use="tail") > 0, "the metrics show the records in memory")


@each_shard_count
def test_a_hung_directory_leaves_file_threads_to_the_other(cluster, disk, shards):
    node = cluster.add(settings=EPOLL)
    node.settings["log.dirs"] = f"{node.data},{disk.directory}"
    cluster.start(shards=shards)
    cluster.admin.create_topic(TOPIC, 4 * PARTITIONS)
    directories = directories_of(node, TOPIC)
    hung = [partition for partition, directory in directories.items() if directory == disk.directory]
    healthy = sorted(directories.keys() - set(hung))
    batch = record_batch([os.urandom(LARGE_BATCH_BYTES)])
    with node.connect() as blocked, node.connect() as connection, frozen(disk):
        blocked.send("Produce", PRODUCE_VERSION, produce_request(TOPIC, dict.fromkeys(hung, batch)))
        wait_until(lambda: file_threads(node) >= 16, "file threads wait for the frozen disk")
        for partition in healthy[:: len(healthy) // 16]:
            produce(connection, [partition], batch)


def test_kernel_workers_can_preempt_a_shard(cluster):
    """A worker of io_uring inherits the policy of its shard."""
    [node] = cluster.start(shards=4)
    shards = [thread for thread, name in threads(node).items() if name.startswith("shard-")]
    assert [os.sched_getscheduler(thread) for thread in shards] == [os.SCHED_OTHER] * 4
