"""Three brokers with three replicas under a closed load: keyed producers with acks=all and many requests in flight, and a consumer
group. The brokers are paused in turn, so every partition has a paused follower now and then.

It passes when no request timed out or failed, the group read every acknowledged record once and in order, and the replicas are equal."""
import argparse
import hashlib
import itertools
import json
import pathlib
import resource
import shutil
import subprocess
import time
import typing

import paths
from cluster import Node
from harness import TIMEOUT, Lab, request, stop_cleanly, wait_for_isr

from broker import fresh_directory

TOPIC, BROKERS = "saturated", 3
IN_FLIGHT = 64
# A batch has one record and a request few batches, so that many requests wait at a time.
RECORD_BYTES, BATCH_BYTES, REQUEST_BYTES = 100, 200, 400
PAUSE_SECONDS, PAUSES_MIN, PAUSE_INTERVAL_SECONDS_MAX = 1.0, 3, 10.0
Report = dict[str, typing.Any]


def start_cluster(lab: Lab, mailbox: int | None) -> list[Node]:
    lanes = {} if mailbox is None else {"millrace_mailbox_messages": mailbox}
    return lab.start_cluster(BROKERS, offsets_topic_replication_factor=BROKERS, offsets_topic_num_partitions=BROKERS, **lanes)


def create_topic(lab: Lab, brokers: list[Node]) -> int:
    """Every shard of every broker leads a partition. Returns the number of partitions."""
    rotations = ["1:2:3", "2:3:1", "3:1:2"]
    assignment = [rotation for rotation in rotations for _ in range(lab.shards)]
    lab.create_topic(brokers[0], TOPIC, ",".join(assignment), min_insync_replicas=2)
    for node, partition in itertools.product(brokers, range(len(assignment))):
        wait_for_isr(node, TOPIC, {1, 2, 3}, partition=partition)
    return len(assignment)


def load_command(brokers: list[Node], options: argparse.Namespace) -> list[str]:
    producer = {
        "acks": "all",
        "max.in.flight.requests.per.connection": IN_FLIGHT,
        "batch.size": BATCH_BYTES,
        "max.request.size": REQUEST_BYTES,
    }
    command = [str(paths.BENCH), "run", "--bootstrap", ",".join(node.bootstrap for node in brokers), "--topic", TOPIC, "--json", "--quiet"]
    command += ["--producers", str(options.producers), "--keys", "uniform 1000000", "--record-size", str(RECORD_BYTES), "--closed"]
    command += ["--consumers", str(BROKERS), "--groups", "--warm-up", "0s", "--duration", f"{options.seconds}s"]
    return command + [option for name, value in producer.items() for option in ("-P", f"{name}={value}")]


def has_exited(load: "subprocess.Popen[bytes]", within_seconds: float) -> bool:
    try:
        load.wait(within_seconds)
    except subprocess.TimeoutExpired:
        return False
    return True


def run_load(lab: Lab, brokers: list[Node], options: argparse.Namespace) -> tuple[Report, int]:
    """The load generator's report, and the number of pauses."""
    output = lab.directory / "load.json"
    interval = min(PAUSE_INTERVAL_SECONDS_MAX, options.seconds / PAUSES_MIN)
    pauses_max = round(options.seconds / interval)
    pauses = 0
    with output.open("w") as file, subprocess.Popen(load_command(brokers, options), stdout=file) as load:
        try:
            while pauses < pauses_max and not has_exited(load, interval - PAUSE_SECONDS):
                with brokers[pauses % BROKERS].frozen():
                    time.sleep(PAUSE_SECONDS)
                pauses += 1
            assert has_exited(load, 3 * TIMEOUT), "the load does not end"
        finally:
            load.kill()
    assert output.stat().st_size, f"the load generator exited with status {load.returncode} and no report"
    return json.loads(output.read_text()), pauses


def check(report: Report) -> None:
    """The generator retries after a timeout and tolerates the duplicates of a group; here both are failures."""
    account = report["account"]
    counts = {name: account[name] for name in ("failed", "lost", "duplicated", "out_of_order", "damaged", "unconfirmed")}
    counts |= {"retries": report["retries"], "errors": report["errors"]}
    counts["retried links"] = sum("trying again" in text for _, text in report["events"])  # also after the measured time
    details = f"{counts}; {report['complaints']}; {report['failures']}; {report['events'][:5]}"
    assert report["ended"] == "whole" and not report["complaints"] and not any(counts.values()), details
    assert account["is_complete"] and account["received"] == account["acked"] > 0, account


def committed_records(brokers: list[Node], partitions: int) -> int:
    """The sum of the high watermarks, each from the broker that leads the partition."""
    latest = [{"partition_index": index, "timestamp": -1} for index in range(partitions)]
    responses = [request(node, "ListOffsets", 1, {"replica_id": -1, "topics": [{"name": TOPIC, "partitions": latest}]}) for node in brokers]
    return sum(found["offset"] for response in responses for found in response["topics"][0]["partitions"] if not found["error_code"])


def digest(directory: pathlib.Path) -> str:
    """Of a replica's batches, wherever its segments begin. The logs of a long run do not fit into memory."""
    hasher = hashlib.sha256()
    for segment in sorted(directory.glob("*.log")):
        with segment.open("rb") as file:
            while piece := file.read(1 << 20):
                hasher.update(piece)
    return hasher.hexdigest()


def stop_and_compare(brokers: list[Node], partitions: int) -> None:
    stop_cleanly(*brokers)
    for partition in range(partitions):
        digests = {digest(node.data / f"{TOPIC}-{partition}") for node in brokers}
        assert len(digests) == 1, f"the replicas of {TOPIC}-{partition} differ"


def describe_load(report: Report) -> str:
    unacknowledged = max(second["unacknowledged"] for second in report["series"])
    per_request, slowest = report["records"] / report["requests"], report["latency_us"]["service"]["max"] / 1e6
    return f"up to {unacknowledged} unacknowledged, {per_request:.1f} a request, slowest request {slowest:.1f} s"


def run(shards: int, options: argparse.Namespace) -> None:
    """A failed run leaves its data and logs."""
    directory = fresh_directory(f"saturation-{shards}")
    with Lab(directory, paths.FIRST_PORT, shards) as lab:
        brokers = start_cluster(lab, options.mailbox)
        partitions = create_topic(lab, brokers)
        report, pauses = run_load(lab, brokers, options)
        check(report)
        acknowledged, committed = report["account"]["acked"], committed_records(brokers, partitions)
        assert committed == acknowledged, f"{acknowledged} records were acknowledged, and the logs have {committed}"
        stop_and_compare(brokers, partitions)
    shutil.rmtree(directory)
    print(f"ok {shards} shards: {acknowledged} records, {pauses} pauses, {describe_load(report)}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shards", type=int, action="append", help="of each broker; may be repeated; default: 2, 4 and 16")
    parser.add_argument("--seconds", type=int, default=300, help="of load in each run; default: %(default)s")
    parser.add_argument("--mailbox", type=int, metavar="MESSAGES", help="millrace.mailbox.messages; default: the broker's")
    parser.add_argument("--producers", type=int, default=500, help="default: %(default)s")
    options = parser.parse_args()
    if options.seconds <= PAUSES_MIN * PAUSE_SECONDS:
        parser.error("--seconds leaves no time between the pauses")
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))  # each producer connects to each broker
    for shards in options.shards or [2, 4, 16]:
        run(shards, options)


if __name__ == "__main__":
    main()
