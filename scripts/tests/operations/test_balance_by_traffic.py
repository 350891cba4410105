"""`millrace cluster balance --by-traffic`, as deploy/docs/balancing.md describes it."""

import contextlib
import time

import pytest

from harness import BROKER, KafkaNode, VerifiedLoad, wait_until
from tests.operations.balanced_cluster import (
    BALANCE,
    assignments,
    create_offsets_topic,
    expect_throttles,
    output,
    partitions,
    rows,
)

BY_TRAFFIC = f"{BALANCE} --by-traffic"
MEASURE_SECONDS = 8
RECORD_BYTES = 2000
# The number of partitions of each topic, and the records per second of each partition.
TOPICS = {"hot": (2, 90), "warm": (6, 40), "mild": (16, 12), "cold": (36, 3)}
# Broker 1 leads the busiest partitions, and broker 4 has only the quietest ones.
PLACEMENTS = {"hot": [[1, 2, 3]], "warm": [[1, 3, 2], [2, 1, 3]], "mild": [[2, 3, 1], [3, 1, 2], [4, 1, 2]]}
QUIET_PLACEMENTS = [[4, 1, 3], [3, 4, 2], [4, 2, 3], [2, 4, 1]]
COUNTERS = {"written": ("bytesin", "replicationbytesin"), "sent": ("bytesout", "replicationbytesout")}


def counted_bytes(node):
    """The time and the bytes of each measure. The series without a topic is the total, and so the largest."""
    scrape = node.metrics()
    return time.monotonic(), {
        measure: sum(max(scrape.values(f"kafka_server_brokertopicmetrics_{name}_total")) for name in names)
        for measure, names in COUNTERS.items()
    }


def peaks(cluster, loads):
    """The busiest broker as a multiple of the mean, by the brokers' metrics."""
    for load in loads.values():
        load.wait_for_every_partition()
    first = [counted_bytes(node) for node in cluster.brokers]
    count, rate = TOPICS["hot"]
    loads["hot"].wait_for_progress(MEASURE_SECONDS * count * rate)
    second = [counted_bytes(node) for node in cluster.brokers]
    result = {}
    for measure in COUNTERS:
        readings = zip(first, second, strict=True)
        rates = [(after[measure] - before[measure]) / (end - start) for (start, before), (end, after) in readings]
        result[measure] = max(rates) * len(rates) / sum(rates)
        print(f"{measure}: {list(map(round, rates))} bytes/s, at most {result[measure]:.3f} times the mean")
    return result


def wait_for_preferred_leaders(cluster):
    wait_until(
        lambda: all(each["leader_id"] == each["replica_nodes"][0] for each in partitions(cluster).values()),
        "every preferred leader leads",
    )


@pytest.mark.long
def test_skewed_traffic_is_evened_out_under_load_and_a_second_run_moves_nothing(cluster):
    cluster.start(3, shards=2, settings={"offsets.topic.num.partitions": 1})
    cluster.start(1, roles=BROKER, shards=2)
    create_offsets_topic(cluster)
    for topic, (count, _) in TOPICS.items():
        placements = PLACEMENTS.get(topic, QUIET_PLACEMENTS)
        assignment = [placements[index % len(placements)] for index in range(count)]
        cluster.admin.create_topic(topic, assignment=assignment, configs={"min.insync.replicas": 2})
    command = f"{BY_TRAFFIC} --measure {MEASURE_SECONDS} --exclude-topics mild --execute"
    with contextlib.ExitStack() as stack:
        loads = {
            topic: stack.enter_context(VerifiedLoad(cluster, topic, count * rate, RECORD_BYTES))
            for topic, (count, rate) in TOPICS.items()
        }
        assert min(peaks(cluster, loads).values()) > 1.2
        before = assignments(cluster)

        printed = rows(cluster, command)
        assert printed[-1]["kind"] == "complete", printed
        wait_for_preferred_leaders(cluster)
        after = assignments(cluster)
        moves = {(row["topic"], row["partition"]): row["to"] for row in printed if row["kind"] == "move"}
        assert moves == {name: ",".join(map(str, ids)) for name, ids in after.items() if ids != before[name]}
        assert "mild" not in {topic for topic, _ in moves}
        assert {len(ids) for (topic, _), ids in after.items() if topic in TOPICS} == {3}

        # It measures directly after the elections.
        again = rows(cluster, command)
        assert not [row for row in again if row["kind"] in ("move", "warning")], again
        print(*(row for row in printed + again if row["kind"] in ("traffic", "plan")), sep="\n")
        assert assignments(cluster) == after
        assert max(peaks(cluster, loads).values()) <= 1.15
    expect_throttles(cluster, {})


@pytest.mark.long
def test_only_leaders_move_if_that_suffices_and_nothing_in_an_idle_or_disturbed_cluster(cluster):
    cluster.start(3, shards=2, settings={"offsets.topic.num.partitions": 1})
    cluster.admin.create_topic("events", assignment=[[1, 2, 3]] * 6)
    before = assignments(cluster)
    assert "nothing to do: no broker writes or sends 64 KiB/s" in output(cluster, f"{BY_TRAFFIC} --measure 1")
    assert "--by-traffic" in output(cluster, f"{BALANCE} --measure 1", status=2)
    assert "--tolerance" in output(cluster, f"{BY_TRAFFIC} --tolerance 0", status=2)

    create_offsets_topic(cluster)
    with VerifiedLoad(cluster, "events", 300, RECORD_BYTES) as load:
        load.wait_for_every_partition()
        printed = output(cluster, f"{BY_TRAFFIC} --measure 2")
        assert "SENT_AFTER" in printed and "add --execute" in printed, printed
        assert before.items() <= assignments(cluster).items()
        (plan,) = rows(cluster, f"{BY_TRAFFIC} --measure 3 --tolerance 30 --execute", "plan")
        assert (plan["reassignments"], plan["reorderings"], plan["bytes"]) == (4, 4, 0)
        wait_for_preferred_leaders(cluster)
        assert [len(led) for led in cluster.admin.leaders("events").values()] == [2, 2, 2]

    output(cluster, "cluster maintenance start 2")
    assert "broker 2 is in maintenance" in output(cluster, f"{BY_TRAFFIC} --execute", status=1)
    cluster.node(3).stop()
    assert "broker 3 is not available" in output(cluster, f"{BY_TRAFFIC} --execute", status=1)


@pytest.mark.long
def test_a_broker_that_reports_no_traffic_is_named(cluster):
    cluster.add()
    cluster.add(BROKER, node_type=KafkaNode)
    cluster.start()
    assert "broker 2 does not report the traffic" in output(cluster, f"{BY_TRAFFIC} --execute", status=1)
