"""Two tiered topics are written while leaders and the store are killed, leaders are paused, and disks are lost.
TEST_ROUNDS is the number of faults."""

import base64
import collections
import itertools
import os
import random
import shutil
import signal
import time

import pytest

import error_lines
from harness import BROKER, Background, batches, wait_until
from harness.connection import EARLIEST
from harness.ledger import VALUE_BYTES, Ledger
from harness.tiering import LOCAL_RECORDS_MAX, TIERED, offset, wait_until_tiered

METADATA = "__remote_log_metadata"
COPY_STARTED, COPY_FINISHED, DELETE_FINISHED = 0, 1, 3
SEGMENT_ID_BYTES, SEGMENT_ID_CHARACTERS = 16, 22
OBJECTS_PER_SEGMENT = 3
RETAINED = 600
RECORDS_PER_SECOND, SENDS_PER_SECOND = 100, 10
# Without a limit, a slower machine would have more segments to copy.
RECORDS_BEFORE_FAULTS, RECORDS_PER_FAULT = 200, 500
ROUNDS = int(os.environ.get("TEST_ROUNDS", "7"))
FAULTS = ["leader", "store", "both", "leader", "pause", "both", "disk"]
# Longer than the broker's session.
PAUSE_SECONDS = 3.5
SETTINGS = {
    "rlmm.config.remote.log.metadata.topic.replication.factor": 3,
    "rlmm.config.remote.log.metadata.topic.min.isr": 2,
    "min.insync.replicas": 2,
    "broker.session.timeout.ms": 2000,
    "broker.heartbeat.interval.ms": 300,
    "replica.fetch.backoff.ms": 100,
    "replica.lag.time.max.ms": 5000,
}


def metadata_records(admin):
    for node, partitions in admin.leaders(METADATA).items():
        with node.connect() as connection:
            for partition in partitions:
                position = 0
                while fetched := fetch_batches(connection, partition, position):
                    yield from (record.value for batch in fetched for record in batch.records())
                    position = fetched[-1].next_offset


def fetch_batches(connection, partition, position):
    fetched = connection.fetch(METADATA, {partition: position}, max_wait_ms=0)[partition]
    if fetched["error_code"]:
        raise ConnectionError(f"{METADATA}-{partition}: error {fetched['error_code']}")
    return batches(fetched["records"] or b"")


def segment_states(admin):
    """The states that the remote log metadata has for each segment, by its id."""
    states = collections.defaultdict(list)
    for record in metadata_records(admin):
        is_update = bool(record[1])
        start = 3 + record[3] + 21  # after the frame, and the topic's name, id and partition
        segment_id = base64.urlsafe_b64encode(record[start : start + SEGMENT_ID_BYTES]).decode()
        states[segment_id[:SEGMENT_ID_CHARACTERS]].append(record[-2] if is_update else COPY_STARTED)
    return states


def has_exactly_the_finished_copies(store, admin):
    expected = {
        segment_id: OBJECTS_PER_SEGMENT if max(states) == COPY_FINISHED else 0
        for segment_id, states in segment_states(admin).items()
        if DELETE_FINISHED not in states
    }
    stored = collections.Counter(path.stem[-SEGMENT_ID_CHARACTERS:] for path in store.objects())
    return bool(expected) and dict(stored) == expected


def wait_for_full_isrs(admin):
    def isr_sizes(topic):
        return {len(partition["isr_nodes"]) for partition in admin.partitions(topic).values()}

    topics = ("kept", "retained", METADATA)
    wait_until(lambda: all(isr_sizes(topic) == {3} for topic in topics), "all ISRs are full", backoff=0.2)


def inject(fault, leader, store, chance):
    os.kill(store.pid, chance.choice([signal.SIGSTOP, signal.SIGCONT]))  # so that faults meet copies
    time.sleep(chance.uniform(0.2, 1.5))
    victims = {"store": [store], "both": [store, leader], "pause": []}.get(fault, [leader])
    for victim in victims:
        victim.kill()
    if fault == "disk":
        shutil.rmtree(leader.data)
    elif fault == "pause":
        with leader.paused():
            time.sleep(PAUSE_SECONDS)
    if store.alive():
        os.kill(store.pid, signal.SIGCONT)
    time.sleep(chance.uniform(0, 0.7))
    for victim in victims:
        victim.start()


@pytest.mark.needs("minio")
def test_faults_lose_no_record_and_leave_no_orphan_in_the_store(cluster, store):
    admin, chance = cluster.admin, random.Random(1)
    cluster.expect_errors(*error_lines.FAILED_REMOTE_READ)
    cluster.add()
    cluster.start(3, roles=BROKER, settings=store.settings | SETTINGS)
    admin.create_topic("kept", configs=TIERED, assignment=[[2, 3, 4]])
    admin.create_topic("retained", configs=TIERED | {"retention.bytes": RETAINED * VALUE_BYTES}, assignment=[[2, 4, 3]])
    with Ledger(cluster.bootstrap, "retained") as retained, Ledger(cluster.bootstrap, "kept") as kept:
        limit = RECORDS_BEFORE_FAULTS

        def send():
            for ledger in (kept, retained):
                ledger.send(min(RECORDS_PER_SECOND // SENDS_PER_SECOND, limit - ledger.sent))

        with Background(send, 1 / SENDS_PER_SECOND):
            wait_until(store.objects, "a segment is copied")
            for fault in itertools.islice(itertools.cycle(FAULTS), ROUNDS):
                wait_for_full_isrs(admin)
                limit = kept.sent + RECORDS_PER_FAULT
                inject(fault, admin.leader(chance.choice(["kept", "retained"])), store, chance)
        retained.write(RETAINED)
        kept.write(RETAINED)
    wait_for_full_isrs(admin)
    for topic in ("kept", "retained"):
        wait_until_tiered(admin, topic)

    wait_until(
        lambda: has_exactly_the_finished_copies(store, admin),
        "the store has the finished copies and nothing else",
        backoff=0.5,
        retry_on=(ConnectionError,),
    )
    least_start = retained.sent - RETAINED - LOCAL_RECORDS_MAX
    wait_until(lambda: offset(admin, "retained", EARLIEST) > least_start, "retention has caught up")
    retained.verify(retained.sent - RETAINED * 9 // 10)
    assert admin.start_offsets("kept") == {0: 0}
    assert kept.verify() == kept.sent
    for topic in ("kept", "retained"):
        admin.delete_topic(topic)
    wait_until(lambda: not store.objects(), "the store is empty", backoff=0.5)
