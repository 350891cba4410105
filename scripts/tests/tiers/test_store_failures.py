"""An object store that hangs, refuses writes, or loses and corrupts objects."""

import os
import signal

import pytest

import error_lines
import paths
from harness import KafkaNode, error_codes, messages, millrace, run, wait_until
from harness.ledger import Ledger
from harness.tiering import EARLIEST_LOCAL, LATEST_TIERED, SETTINGS, TIERED, offset, wait_until_tiered
from pausing import pause

STORAGE_ERROR = 56
RECORDS = 600


@pytest.mark.needs("minio")
def test_writes_and_local_reads_continue_while_the_store_hangs(cluster, store):
    admin = cluster.admin
    cluster.expect_errors(*error_lines.FAILED_REMOTE_READ)
    cluster.start(settings=store.settings)
    admin.create_topic("t", configs=TIERED)
    admin.create_topic("plain")
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(RECORDS)
        wait_until_tiered(admin, "t")
        pause(store.pid)
        ledger.write(RECORDS)
    admin.checked_call("Produce", 9, messages.produce("plain"))
    topics = messages.fetch("t")["topics"] + messages.fetch("plain")["topics"]
    response = admin.checked_call("Fetch", 12, {"max_wait_ms": 100_000, "min_bytes": 1, "topics": topics})
    has_records = {topic["topic"]: bool(topic["partitions"][0]["records"]) for topic in response["responses"]}
    assert has_records == {"t": False, "plain": True}
    ledger.verify(RECORDS)
    assert offset(admin, "t", EARLIEST_LOCAL) <= RECORDS

    os.kill(store.pid, signal.SIGCONT)
    wait_until_tiered(admin, "t")
    assert ledger.verify() == 2 * RECORDS


def expect_errors_from_bad_objects(admin, segment):
    intact = segment.read_bytes()
    contents = {"corrupt": intact[:100] + b"damage" + intact[106:], "short": intact[:5000], "missing": None}
    for fault, content in contents.items():
        segment.unlink()
        if content:
            segment.write_bytes(content)
        response = admin.call("Fetch", 12, messages.fetch("t") | {"max_wait_ms": 30_000, "min_bytes": 1})
        assert error_codes(response) == {STORAGE_ERROR}, fault
    segment.write_bytes(intact)


def dump_remote_log_metadata(node):
    files = ",".join(map(str, node.data.glob("__remote_log_metadata-*/*.log")))
    tool = [*KafkaNode.java, "-cp", paths.JARS, "org.apache.kafka.tools.DumpLogSegments"]
    return run(*tool, "--remote-log-metadata-decoder", "--files", files).stdout


@pytest.mark.long
def test_a_lost_copy_is_made_again_and_a_bad_object_is_an_error_instead_of_a_gap(cluster):
    if cluster.node_type.is_kafka:
        pytest.skip("the log lines are Millrace's")
    admin, root = cluster.admin, cluster.directory / "store"
    cluster.expect_errors(*error_lines.FAILED_REMOTE_READ, *error_lines.LOST_REMOTE_OBJECT)
    root.mkdir()
    obstacle = root / "tests"  # a file instead of the directory of every object
    obstacle.touch()
    settings = SETTINGS | {"rsm.config.storage.backend.class": "FileSystemStorage", "rsm.config.storage.root": root}
    [node] = cluster.start(settings=settings | {"remote.fetch.max.wait.ms": 30_000})
    admin.create_topic("t", configs=TIERED)
    with Ledger(cluster.bootstrap, "t") as ledger:
        ledger.write(RECORDS)
    wait_until(lambda: len(node.log_lines("has to wait for the next round")) > 3, "the failure is logged")
    assert offset(admin, "t", EARLIEST_LOCAL) == 0

    admin.alter_topic("t", {"local.retention.bytes": -2})
    obstacle.unlink()
    wait_until(lambda: offset(admin, "t", LATEST_TIERED) > 400, "the segments are copied")
    min(root.rglob("*.log")).unlink()
    admin.alter_topic("t", TIERED)
    wait_until_tiered(admin, "t")
    assert node.log_lines("the store has lost the copy")

    expect_errors_from_bad_objects(admin, min(root.rglob("*.log")))
    assert ledger.verify() == RECORDS
    assert node.stop()[0] == 0
    dump, manifests = dump_remote_log_metadata(node), list(root.rglob("*.rsm-manifest"))
    assert dump.count("COPY_SEGMENT_STARTED") == dump.count("COPY_SEGMENT_FINISHED") == len(manifests) > 0, dump
    millrace("log", "verify", node.data)

    node.settings |= dict.fromkeys(settings)
    node.spawn()
    assert node.status_at_end(60) != 0
    assert "has remote storage" in node.log_tail()
