"""The limits of a node are in force, and its measurements move."""

import contextlib
import resource
import signal
import subprocess
import time

import pytest

from harness import KIB, MIB, Disk, Limits, batches, wait_until


def test_the_memory_cap_holds_across_a_restart(cluster):
    [node] = cluster.start(limits=Limits(memory=512 * MIB))
    node.restart(clean=False)
    assert MIB < node.peak_anonymous_rss() < 512 * MIB
    assert node.oom_kills() == 0
    # The kernel chooses the node when another process fills their cgroup.
    subprocess.run(["choom", "-n", "1000", "-p", str(node.pid)], check=True)
    subprocess.run([*node.launcher(), "dd", "if=/dev/zero", "of=/dev/null", "bs=600M", "count=1"])
    with pytest.raises(AssertionError, match="killed by the kernel at its memory cap"):
        wait_until(lambda: False, "the node is killed")
    node.expect_exit(-signal.SIGKILL)


def test_the_descriptor_limit_holds(cluster):
    [node] = cluster.start(limits=Limits(descriptors=512))
    assert resource.prlimit(node.pid, resource.RLIMIT_NOFILE) == (512, 512)
    before = node.descriptors()
    with contextlib.ExitStack() as connections:
        for _ in range(50):
            connections.enter_context(node.connect()).call("ApiVersions", 0, {})
        assert node.descriptors() > before + 30


@pytest.mark.parametrize(
    ("limit", "batch_bytes"), [({"bytes_per_second": MIB}, 100 * KIB), ({"iops": 10}, KIB)], ids=["bandwidth", "iops"]
)
def test_a_limited_disk_slows_the_node(cluster, limit, batch_bytes):
    [node] = cluster.start(limits=Limits(disk=Disk()))
    cluster.admin.create_topic("events")
    node.throttle_disk(**limit)
    began = time.monotonic()
    for _ in range(30):  # three seconds at either limit
        cluster.fill("events", batch_bytes, batch_bytes)
    assert time.monotonic() - began > 2


def test_measurements(cluster):
    [node] = cluster.start()
    cluster.admin.create_topic("events")
    cluster.fill("events", 4 * MIB)
    assert node.metric("kafka_server_brokertopicmetrics_messagesin_total", topic="events") == 64
    assert node.cpu_seconds() > 0
    node.restart()
    assert node.disk_use() > node.disk_use("events-0") >= 4 * MIB
    assert cluster.admin.end_offsets("events") == {0: 64}
    with node.connect() as connection:
        first, *_ = batches(connection.fetch("events", {0: 3})[0]["records"])
    assert [(record.offset, len(record.value)) for record in first.records()] == [(3, 64 * KIB)]
    assert node.disk_bytes_read() >= 64 * KIB
    with pytest.raises(LookupError):
        node.metric("kafka_server_brokertopicmetrics_messagesin_total", topic="missing")
    with pytest.raises(LookupError):
        node.disk_use("missing-*")
