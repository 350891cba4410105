"""Three brokers with three replicas under a closed load: keyed producers with acks=all and many requests in flight, and
a consumer group. The brokers are paused in turn, so every partition has a paused follower now and then."""

import hashlib
import itertools
import json
import subprocess
import time

import pytest

from harness import MIB, TIMEOUT, Admin
from harness.lifecycle import stop
from harness.topologies import MIN_ISR_2, start_brokers

TOPIC, BROKERS = "saturated", 3
ROTATIONS = [[1, 2, 3], [2, 3, 1], [3, 1, 2]]
PRODUCERS, RECORD_BYTES = 500, 100
# A batch has one record and a request few batches, so that many requests wait at a time.
PRODUCER_CONFIG = {
    "acks": "all",
    "max.in.flight.requests.per.connection": 64,
    "batch.size": 200,
    "max.request.size": 400,
}
PAUSE_SECONDS, MIN_PAUSES, MAX_PAUSE_INTERVAL_SECONDS = 1, 3, 10
# Each broker is paused three times, and a deadlock shows after the producers' request timeout of 30 s.
LONG_SECONDS = 90


def load_command(cluster, seconds):
    options = ["--topic", TOPIC, "--producers", PRODUCERS, "--keys", "uniform 1000000", "--record-size", RECORD_BYTES]
    options += ["--closed", "--consumers", BROKERS, "--groups", "--warm-up", "0s", "--duration", f"{seconds}s"]
    for name, value in PRODUCER_CONFIG.items():
        options += ["-P", f"{name}={value}"]
    return cluster.bench_command(*options)


def has_exited(process, within_seconds):
    try:
        process.wait(within_seconds)
    except subprocess.TimeoutExpired:
        return False
    return True


def run_load_with_pauses(cluster, seconds):
    """Returns the generator's report."""
    output = cluster.directory / "load.json"
    interval = min(MAX_PAUSE_INTERVAL_SECONDS, seconds / MIN_PAUSES)
    with output.open("w") as file, subprocess.Popen(load_command(cluster, seconds), stdout=file) as load:
        try:
            for node in itertools.islice(itertools.cycle(cluster.brokers), round(seconds / interval)):
                if has_exited(load, interval - PAUSE_SECONDS):
                    break
                with node.paused():
                    time.sleep(PAUSE_SECONDS)
            assert has_exited(load, 3 * TIMEOUT), "the load does not end"
        finally:
            load.kill()
    assert output.stat().st_size, f"the load generator exited with status {load.returncode} and no report"
    return json.loads(output.read_text())


def check_report(report):
    """The generator retries after a timeout and tolerates the duplicates of a group; here both are failures."""
    account = report["account"]
    counts = {
        name: account[name] for name in ("failed", "lost", "duplicated", "out_of_order", "damaged", "unconfirmed")
    }
    counts |= {"retries": report["retries"], "errors": report["errors"]}
    # These include the retries after the measured time.
    counts["retried connections"] = sum("trying again" in text for _, text in report["events"])
    details = f"{counts}; {report['complaints']}; {report['failures']}; {report['events'][:5]}"
    assert report["ended"] == "whole" and not report["complaints"] and not any(counts.values()), details
    assert account["is_complete"] and account["received"] == account["acked"] > 0, account


def digest(replica):
    """Of its batches, wherever its segments begin. The logs of a long run do not fit into memory."""
    segments = sorted(replica.glob("*.log"))
    assert segments, f"{replica} has no segment"
    hasher = hashlib.sha256()
    for segment in segments:
        with segment.open("rb") as file:
            while piece := file.read(MIB):
                hasher.update(piece)
    return hasher.hexdigest()


@pytest.mark.long
@pytest.mark.alone  # a starved load generator misses its own timeouts
@pytest.mark.parametrize(
    ("shards", "mailbox_messages", "seconds"),
    [
        pytest.param(4, 16, 6, id="small-mailbox"),
        *(pytest.param(count, None, LONG_SECONDS, id=f"{count}-shards") for count in (2, 4, 16)),
    ],
)
def test_no_request_times_out_and_no_record_is_lost_or_duplicated(cluster, shards, mailbox_messages, seconds):
    settings = {
        "millrace.shards": shards,
        "millrace.mailbox.messages": mailbox_messages,
        "offsets.topic.replication.factor": BROKERS,
    }
    brokers = start_brokers(cluster, BROKERS, settings)
    # Every shard of every broker leads a partition.
    assignment = [replicas for replicas in ROTATIONS for _ in range(shards)]
    cluster.admin.create_topic(TOPIC, assignment=assignment, configs=MIN_ISR_2)
    partitions = range(len(assignment))
    for node, partition in itertools.product(brokers, partitions):
        Admin([node]).wait_for_isr(TOPIC, {1, 2, 3}, partition=partition)

    report = run_load_with_pauses(cluster, seconds)

    check_report(report)
    assert not any(node.log_lines("is sick") for node in brokers)
    assert sum(cluster.admin.end_offsets(TOPIC).values()) == report["account"]["acked"]
    stop(*brokers)
    for partition in partitions:
        digests = {digest(node.data / f"{TOPIC}-{partition}") for node in brokers}
        assert len(digests) == 1, f"the replicas of {TOPIC}-{partition} differ"
