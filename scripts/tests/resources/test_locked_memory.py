"""A node starts under any limit of locked memory, if need be with epoll."""

import os

import pytest

from harness import KIB, Cluster, Node

PARTITIONS = 8
# Between these limits only some threads get an io_uring.
LONG = [(1, 64), (4, 0), (4, 256), (4, 512), (4, 1024), (4, 2048)]


@pytest.mark.parametrize(("shards", "kib"), [(4, 64), *(pytest.param(*case, marks=pytest.mark.long) for case in LONG)])
def test_a_node_serves_with_little_locked_memory(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, shards: int, kib: int
) -> None:
    unprivileged = [] if os.geteuid() else ["setpriv", "--bounding-set=-sys_resource,-ipc_lock"]
    monkeypatch.setattr(Node, "launcher", lambda _: ["prlimit", f"--memlock={kib * KIB}", *unprivileged])
    (node,) = cluster.start(shards=shards)
    cluster.admin.create_topic("orders", PARTITIONS)
    cluster.fill("orders", KIB, KIB)
    node.restart()
    assert cluster.admin.end_offsets("orders") == dict.fromkeys(range(PARTITIONS), 1)
    assert node.log_lines("LimitMEMLOCK")
