"""Records are verified when they come from the disk, also if an earlier consumer has found them intact."""

import os

import pytest

from harness import KIB, MIB, batches, record_batch, wait_until
from harness.large_logs import NO_SCRUBBING
from page_cache import evict

BATCH_BYTES, CORRUPT_OFFSET = 100 * KIB, 7


@pytest.fixture(params=[False, True], ids=["plaintext", "tls"])
def node(cluster, request):
    """Its one segment is not in the tail."""
    [node] = cluster.start(tls=request.param, settings=NO_SCRUBBING)
    cluster.admin.create_topic("t")
    cluster.fill("t", 3 * MIB, BATCH_BYTES)
    node.restart()
    return node


def fetch(node, offset):
    with node.connect() as connection:
        return connection.fetch("t", {0: offset})[0]["records"]


def segment_of(node):
    [segment] = (node.data / "t-0").glob("*.log")
    return segment


def test_reads_of_verified_evicted_and_new_pages_return_the_segment(node):
    stored = [batch.data for batch in batches(fetch(node, 0) + fetch(node, 10))]
    content = segment_of(node).read_bytes()
    for offset in range(0, len(stored), 3):
        position = content.index(stored[offset])
        with segment_of(node).open("rb") as segment:
            os.posix_fadvise(segment.fileno(), position + 600 * KIB, 16 * KIB, os.POSIX_FADV_DONTNEED)
        for _ in range(2):
            fetched = fetch(node, offset)
            assert len(fetched) > 8 * BATCH_BYTES and content.startswith(fetched, position)


@pytest.mark.parametrize("place", ["page cache", "disk"])
def test_corruption_after_a_verified_read_is_not_sent(node, place):
    node.expect_errors("cannot be read", "is damaged", "corrupt")
    intact = fetch(node, 0)
    assert fetch(node, 0) == intact
    start = intact.index(batches(intact)[CORRUPT_OFFSET].data)
    with segment_of(node).open("r+b", buffering=0) as segment:
        os.pwrite(segment.fileno(), bytes([intact[start + KIB] ^ 1]), start + KIB)
        os.fsync(segment)
    if place == "disk":
        # After an append the broker expects the file to change, so only the eviction tells it to verify again.
        with node.connect() as connection:
            assert connection.produce("t", 0, record_batch([b"new"]))["error_code"] == 0
        evict(node.data)
    with pytest.raises(OSError):
        fetch(node, 0)
    assert fetch(node, 0) == intact[:start]


def test_a_stuck_follower_makes_the_leader_verify_cached_pages_again(cluster):
    leader, follower = cluster.start(
        2, settings=NO_SCRUBBING | {"millrace.tail.bytes": MIB, "millrace.tail.bytes.max": 0}
    )
    cluster.expect_errors("cannot be read", "is damaged", "corrupt")
    cluster.admin.create_topic("t", assignment=[[leader.id]])
    cluster.fill("t", 8 * MIB, BATCH_BYTES)
    intact = fetch(leader, 0)
    start = intact.index(batches(intact)[CORRUPT_OFFSET].data)
    cluster.fill("t", BATCH_BYTES, BATCH_BYTES)
    with segment_of(leader).open("r+b", buffering=0) as segment:
        os.pwrite(segment.fileno(), bytes([intact[start + KIB] ^ 1]), start + KIB)
    cluster.admin.reassign("t", [leader.id, follower.id])
    wait_until(lambda: fetch(leader, 0) == intact[:start], "only intact batches are sent", retry_on=(OSError,))
