"""A move between log directories copies no corruption, and a corrupt copy does not replace its source."""

import os
from pathlib import Path

import pytest

import error_lines
from harness import BROKER, KIB, MIB, Cluster, Node, wait_until
from harness.log_directories import directories_of, move, request_move

pytestmark = pytest.mark.parametrize("shards", [4, pytest.param(1, marks=pytest.mark.long)])

FIRST_SEGMENT = Path("t-0", f"{0:020}.log")
RATE = "replica.alter.log.dirs.io.max.bytes.per.second"
# A move copies the last 8 MiB while appends wait, and the rest before that.
LARGE_LOG, SMALL_LOG = 12 * MIB, 512 * KIB
ENDED = "failed to move the replica|replica has moved"
SETTINGS = {"millrace.scrub.bytes.per.second": 0}


def fill(cluster: Cluster, node: Node, replicas: list[int], log_bytes: int) -> Path:
    """Fills `t-0`, and then gives the node a second log directory, which it returns."""
    cluster.admin.create_topic("t", assignment=[replicas], configs={"segment.bytes": 2 * MIB})
    cluster.fill("t", log_bytes)
    target = node.data.with_name("target")
    node.settings["log.dirs"] = f"{node.data},{target}"
    node.restart()
    wait_until(lambda: directories_of(node, "t") == {0: node.data}, "the log is open")
    return target


def flip(segment: Path) -> None:
    with segment.open("r+b") as file:
        [byte] = os.pread(file.fileno(), 1, 500)
        os.pwrite(file.fileno(), bytes([byte ^ 4]), 500)


def assert_move_fails(node: Node, target: Path, cause: str) -> None:
    wait_until(lambda: node.log_lines(ENDED), "the move ends")
    assert node.log_lines(f"failed to move the replica.*{cause}")
    wait_until(lambda: not directories_of(node, "t", future=True), "no move is listed")
    assert directories_of(node, "t") == {0: node.data}
    assert not list(target.glob("t-0*"))


@pytest.mark.parametrize(
    ("log_bytes", "corrupt"),
    [(LARGE_LOG, flip), (SMALL_LOG, flip), (LARGE_LOG, Path.unlink)],
    ids=["sealed", "active", "missing"],
)
def test_the_only_replica_stays_where_it_is_if_it_is_corrupt(cluster, shards, log_bytes, corrupt):
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA)
    [node] = cluster.start(shards=shards, settings=SETTINGS)
    target = fill(cluster, node, [node.id], log_bytes)
    corrupt(node.data / FIRST_SEGMENT)
    assert not request_move(node, "t", target)
    assert_move_fails(node, target, f"{node.data / FIRST_SEGMENT} is corrupt")


def test_a_corrupt_copy_does_not_replace_its_source(cluster, shards):
    [node] = cluster.start(shards=shards, settings=SETTINGS)
    target = fill(cluster, node, [node.id], LARGE_LOG)
    original = (node.data / FIRST_SEGMENT).read_bytes()
    cluster.admin.alter_broker(RATE, 1000)
    assert not request_move(node, "t", target)

    def begun_copies() -> list[Path]:
        return [path for path in target.glob(f"t-0*-future/{FIRST_SEGMENT.name}") if path.stat().st_size]

    [copy] = wait_until(begun_copies, "the first piece is written")
    flip(copy)
    cluster.admin.alter_broker(RATE, None)
    assert_move_fails(node, target, "does not have the bytes that were written")
    move(node, "t", target)
    assert (target / FIRST_SEGMENT).read_bytes() == original


@pytest.mark.long
def test_a_corrupt_replica_moves_when_it_has_been_repaired(cluster, shards):
    cluster.expect_errors(*error_lines.CORRUPT_REPLICA)
    node, peer = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=shards, settings=SETTINGS)
    target = fill(cluster, node, [node.id, peer.id], LARGE_LOG)
    cluster.admin.wait_for_isr("t", {node.id, peer.id})
    peer.stop()
    original = (node.data / FIRST_SEGMENT).read_bytes()
    flip(node.data / FIRST_SEGMENT)
    assert not request_move(node, "t", target)
    wait_until(lambda: node.log_lines(f"moves when it has been repaired|{ENDED}"), "the broker says why the move waits")
    assert not node.log_lines(ENDED)
    assert directories_of(node, "t", future=True) == {0: target}
    peer.start()
    wait_until(lambda: directories_of(node, "t") == {0: target}, "the replica has moved")
    assert (target / FIRST_SEGMENT).read_bytes() == original
