"""Three nodes age under a memory cap, with every expiry shortened. What they use must level off.

Node 1 is never restarted, so a leak accumulates there. Nodes 2 and 3 are restarted at the same points of every
quarter, so the quarters are comparable. The first quarter is the warm-up."""

import contextlib
import dataclasses
import time

import pytest

import paths
from harness import KIB, MIB, TIMEOUT, Background, Limits, VerifiedLoad, error_codes, wait_until
from harness.soak.samples import DESCRIPTORS, DISK, MEMORY, QUARTERS, TOTAL, Comparison, Samples, Series
from harness.soak.workload import (
    BURST_BATCH_BYTES,
    BURST_BATCHES,
    BURSTS,
    CLIENT_TIMEOUT_MS,
    EVENT_BYTES,
    EVENTS,
    PARTITIONS,
    SCRATCH_PREFIX,
    SESSIONS,
    Workload,
)
from harness.waiting import WaitTimeoutError

TOLERANCE = 0.10
SAMPLE_SECONDS = 1.37  # in step with no period of the workload
CHECK_INTERVAL_MS = 1000
DOWNTIME_SECONDS = 3
# The point of the quarter, the node's index, and whether it is stopped or killed.
RESTARTS = [(0.15, 1, "stop"), (0.55, 2, "kill")]


@dataclasses.dataclass(frozen=True)
class Profile:
    seconds: float
    expiry_seconds: int
    min_share_of_steps: float
    # The quarters of a short run have few segment rolls and expiries. Only growth beyond this noise fails it.
    noise: dict | None = None

    def allows(self, comparison):
        if self.noise is None:
            return abs(comparison.change) <= TOLERANCE
        resource, _, replica = comparison.series
        noise = self.noise.get(replica, self.noise[resource])
        return comparison.last <= comparison.second * (1 + TOLERANCE) + noise


MINUTES = Profile(160, 30, 0.25, {MEMORY: 48 * MIB, DESCRIPTORS: 40, DISK: 7 * MIB, TOTAL: 64 * MIB})
QUARTER_HOUR = Profile(900, 60, 0.9, {MEMORY: 16 * MIB, DESCRIPTORS: 20, DISK: 3 * MIB, TOTAL: 24 * MIB})
HOUR = Profile(3600, 180, 0.9)


def aging_settings(expiry_seconds):
    expiries = [
        "log.retention.ms",
        "log.cleaner.delete.retention.ms",
        "producer.id.expiration.ms",
        "transactional.id.expiration.ms",
    ]
    intervals = [
        "log.initial.task.delay.ms",
        "log.retention.check.interval.ms",
        "log.segment.delete.delay.ms",
        "log.cleaner.backoff.ms",
        "offsets.retention.check.interval.ms",
        "producer.id.expiration.check.interval.ms",
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        "transaction.remove.expired.transaction.cleanup.interval.ms",
    ]
    return {
        **dict.fromkeys(expiries, expiry_seconds * 1000),
        **dict.fromkeys(intervals, CHECK_INTERVAL_MS),
        "offsets.retention.minutes": max(1, expiry_seconds // 60),
        "group.consumer.session.timeout.ms": CLIENT_TIMEOUT_MS,
        "group.consumer.min.session.timeout.ms": CLIENT_TIMEOUT_MS,
        "log.segment.bytes": MIB,
        "log.roll.ms": 10_000,
        "log.cleaner.min.cleanable.ratio": 0.01,
        "metadata.log.max.record.bytes.between.snapshots": 4 * KIB,
        "min.insync.replicas": 2,
        "auto.create.topics.enable": False,
        # Every quarter has the same leaders, and a tail that is full.
        "auto.leader.rebalance.enable": True,
        "leader.imbalance.check.interval.seconds": 3,
        "millrace.tail.bytes": 32 * MIB,
        "millrace.tail.bytes.max": 32 * MIB,
        # A node that is short of CPU time keeps its roles.
        "controller.quorum.fetch.timeout.ms": 6000,
        "broker.session.timeout.ms": 18_000,
    }


def restart_in_every_quarter(nodes, seconds):
    began = time.monotonic()

    def wait_for_quarters(count):
        wait_until(lambda: time.monotonic() - began >= count * seconds / QUARTERS, "time passes", seconds, backoff=0.5)

    for quarter in range(QUARTERS):
        for point, index, method in RESTARTS:
            wait_for_quarters(quarter + point)
            node = nodes[index]
            getattr(node, method)()
            time.sleep(DOWNTIME_SECONDS)
            node.spawn()
            node.wait_until_ready(3 * TIMEOUT)
            print(f"{time.monotonic() - began:.0f} s: {node.name} is ready after a {method}", flush=True)
    wait_for_quarters(QUARTERS)


def leftovers(node, workload):
    """What the node still has of deleted topics, expired records, and the clients of the first quarter."""
    topics = [{"name": SESSIONS, "partition_indexes": list(range(PARTITIONS[SESSIONS]))}]
    with node.connect() as connection:
        responses = [
            connection.call("DescribeProducers", 0, {"topics": topics})["topics"][0]["partitions"],
            connection.call("ListTransactions", 0, {}),
            connection.call("ListGroups", 4, {}),
        ]
    if errors := error_codes(responses):
        return [f"{node.name} responds with the errors {errors}"]
    partitions, transactions, groups = responses
    producers = [producer for partition in partitions for producer in partition["active_producers"]]

    def count_old(created, listed, field):
        return len(set(created[: len(created) // QUARTERS]) & {entry[field] for entry in listed})

    counts = {
        "expired producers": count_old(workload.producer_ids, producers, "producer_id"),
        "expired transactional ids": count_old(
            workload.transactional_ids, transactions["transaction_states"], "transactional_id"
        ),
        "expired groups": count_old(workload.group_ids, groups["groups"], "group_id"),
        "replicas of deleted topics": sum(
            not path.name.endswith("-stray") for path in node.data.glob(f"{SCRATCH_PREFIX}*")
        ),
        "expired bursts of records": node.disk_use(f"{BURSTS}-0") // (BURST_BATCHES * BURST_BATCH_BYTES),
    }
    return [f"{node.name} keeps {count} {what}" for what, count in counts.items() if count]


@pytest.mark.parametrize(
    ("profile", "series", "last_mib", "is_allowed"),
    [
        pytest.param(HOUR, Series(MEMORY, "node"), 109, True, id="within-the-tolerance"),
        pytest.param(HOUR, Series(MEMORY, "node"), 111, False, id="growth"),
        pytest.param(HOUR, Series(MEMORY, "node"), 89, False, id="decline"),
        pytest.param(MINUTES, Series(MEMORY, "node"), 157, True, id="within-the-noise"),
        pytest.param(MINUTES, Series(MEMORY, "node"), 159, False, id="beyond-the-noise"),
        pytest.param(MINUTES, Series(DISK, "node", TOTAL), 120, True, id="noise-of-a-directory"),
        pytest.param(MINUTES, Series(DISK, "node", "events-0"), 120, False, id="noise-of-a-replica"),
    ],
)
def test_a_change_from_100_mib_counts_as_level_only_within_the_profile(profile, series, last_mib, is_allowed):
    assert profile.allows(Comparison(series, 100 * MIB, last_mib * MIB)) == is_allowed


def test_the_workload_keeps_its_accounts_and_leaves_all_that_must_expire(cluster):
    """Nothing expires in so short a run, so `leftovers` must find every kind."""
    nodes = cluster.start(3, settings=aging_settings(HOUR.expiry_seconds))
    workload = Workload(cluster)
    workload.create_topics()
    workload.burst(0)
    workload.short_lived_topic(0)
    for number in range(QUARTERS):
        workload.short_lived_producers(number)
        workload.transaction(number)
        workload.consumer_group(number)
        workload.lagging_consumer(number)
    workload.verify_accounts()

    def finds_every_kind():
        found = "\n".join(leftover for node in nodes for leftover in leftovers(node, workload))
        return all(kind in found for kind in ("producers", "transactional ids", "groups", "topics", "bursts"))

    wait_until(finds_every_kind, "every kind of leftover is found")


@pytest.mark.parametrize(
    "profile",
    [
        pytest.param(MINUTES, id="minutes", marks=[pytest.mark.long, pytest.mark.early]),
        pytest.param(
            QUARTER_HOUR, id="quarter-hour", marks=[pytest.mark.long, pytest.mark.early, pytest.mark.timeout(1800)]
        ),
        pytest.param(HOUR, id="hour", marks=[pytest.mark.on_demand, pytest.mark.alone, pytest.mark.timeout(4800)]),
    ],
)
def test_resources_level_off(cluster, pytestconfig, profile):
    seconds = pytestconfig.getoption("--soak-seconds") or profile.seconds
    quarter = seconds / QUARTERS
    limits = Limits(memory=1024 * MIB, descriptors=4096)
    nodes = cluster.start(3, limits=limits, settings=aging_settings(profile.expiry_seconds))
    workload = Workload(cluster)
    workload.create_topics()

    with VerifiedLoad(cluster, EVENTS, records_per_second=100, record_bytes=EVENT_BYTES) as load:
        with contextlib.ExitStack() as running:
            running.callback(workload.close_stalled_consumers)
            samples = Samples(nodes, paths.SCRATCH / "soak-samples.jsonl", seconds)
            activities = workload.activities(burst_period=quarter / max(1, quarter // (2 * profile.expiry_seconds)))
            for task in [Background(samples.take, SAMPLE_SECONDS), *activities]:
                running.enter_context(task)
            restart_in_every_quarter(nodes, seconds)
            comparisons = samples.compare()
            print(f"{'mean':<40} {'second quarter':>14} {'last quarter':>14} {'change':>8}", *comparisons, sep="\n")
        failures = [str(comparison) for comparison in comparisons if not profile.allows(comparison)]

    for activity in activities:
        print(f"{activity.name}: {activity.completed} steps completed, {activity.failed} failed")
        if activity.completed < profile.min_share_of_steps * seconds / activity.period:
            failures.append(f"{activity.name} completed only {activity.completed} steps")
    workload.verify_accounts()
    print(f"nothing lost of {load.acknowledged} records and {len(workload.transactional_ids)} transactions")
    for resource in (MEMORY, DESCRIPTORS, DISK):
        largest = max(
            (found for found in comparisons if found.series.resource == resource), key=lambda found: abs(found.change)
        )
        print(f"largest change: {largest}")

    workload.delete_scratch_topics()
    try:
        wait_until(
            lambda: not any(leftovers(node, workload) for node in nodes),
            "all that has expired is freed",
            TIMEOUT + profile.expiry_seconds,
            backoff=1,
        )
    except WaitTimeoutError:
        failures += [leftover for node in nodes for leftover in leftovers(node, workload)]
    assert not failures, "\n".join(failures)
