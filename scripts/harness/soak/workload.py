"""Short-lived producers, transactions, groups and topics, and consumers that lag or stall."""

import collections
import contextlib
import functools
import itertools
import os
import struct

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

from harness.admin import TIMEOUT_MS, TRANSACTION
from harness.cluster import Cluster
from harness.connection import (
    EARLIEST,
    FETCH_VERSION,
    LATEST,
    PRODUCE_VERSION,
    Connection,
    Fields,
    fetch_request,
    produce_request,
)
from harness.node import Node
from harness.records import batches, record_batch
from harness.soak.activity import RETRY_BACKOFF_SECONDS, Activity, RequestError, has_succeeded, request
from harness.units import KIB, MIB
from harness.waiting import wait_until

# Retained by size; retained by time; compacted; and written so rarely that it expires completely.
EVENTS, SESSIONS, ACCOUNTS, BURSTS = "events", "sessions", "accounts", "bursts"
SCRATCH_PREFIX = "scratch-"
PARTITIONS = {EVENTS: 6, SESSIONS: 9, ACCOUNTS: 3, BURSTS: 1}
EVENT_BYTES = 4 * KIB
EVENTS_RETENTION_BYTES = 8 * MIB
BURST_BATCHES, BURST_BATCH_BYTES = 8, 512 * KIB
# After it, the coordinators remove an abandoned member and abort an abandoned transaction.
CLIENT_TIMEOUT_MS = 6000
PRODUCERS_PER_STEP = 8
# Values, offset metadata and transactional ids are large, so that records outweigh the other files of a replica.
PAYLOAD_BYTES = 4 * KIB
STALLED_CONSUMERS_PER_NODE = 16
# The other accounts keep their first value through every compaction.
ACCOUNT_KEYS, UPDATED_ACCOUNT_KEYS = 150, 23
COMMIT, ABORT, ABANDON = "commit", "abort", "abandon"
OUTCOMES = [COMMIT, COMMIT, ABORT, COMMIT, COMMIT, ABORT, ABANDON]
# Version 0 of a classic consumer's subscription to one topic, and of an empty assignment.
SUBSCRIPTION = struct.pack(f">hih{len(EVENTS)}si", 0, 1, len(EVENTS), EVENTS.encode(), 0)
ASSIGNMENT = struct.pack(">hii", 0, 0, 0)


class Workload:
    def __init__(self, cluster: Cluster) -> None:
        self.producer_ids: list[int] = []
        self.transactional_ids: list[str] = []
        self.group_ids: list[str] = []
        self._cluster = cluster
        self._admin = cluster.admin
        self._scratch_topics: list[str] = []
        self._stalled: collections.deque[Connection] = collections.deque()
        # What each key may hold: the last committed value, and later ones whose commit had no response.
        self._accounts: dict[bytes, set[bytes | None]] = collections.defaultdict(lambda: {None})

    def create_topics(self) -> None:
        """The compacted topic and the one that is retained by size start full."""
        configs: dict[str, Fields] = {
            EVENTS: {"retention.ms": -1, "retention.bytes": EVENTS_RETENTION_BYTES},
            ACCOUNTS: {"cleanup.policy": "compact"},
            BURSTS: {"segment.bytes": 64 * MIB},
        }
        for topic, partitions in PARTITIONS.items():
            self._admin.create_topic(topic, partitions, configs=configs.get(topic))
        self._cluster.fill(EVENTS, EVENTS_RETENTION_BYTES)
        accounts = {b"account-%d" % number: os.urandom(PAYLOAD_BYTES) for number in range(ACCOUNT_KEYS)}
        self._produce(ACCOUNTS, [record_batch(list(accounts.values()), list(accounts))])
        self._accounts.update({key: {value} for key, value in accounts.items()})

    def activities(self, burst_period: float) -> list[Activity]:
        return [
            Activity(self.short_lived_producers, 3),
            Activity(self.transaction, 3),
            Activity(self.classic_group, 2),
            Activity(self.consumer_group, 2),
            Activity(self.short_lived_topic, 5),
            Activity(self.lagging_consumer, 2),
            Activity(self.stalled_consumer, 2),
            Activity(self.burst, burst_period),
        ]

    def short_lived_producers(self, _: int) -> None:
        def allocate_ids() -> list[int]:
            with self._first_node().connect() as connection:
                for _ in range(PRODUCERS_PER_STEP):
                    connection.send("InitProducerId", 4, {"transactional_id": None})
                responses = [connection.receive() for _ in range(PRODUCERS_PER_STEP)]
            return [response["producer_id"] for response in responses if has_succeeded("InitProducerId", response)]

        ids = wait_until(allocate_ids, "producer ids are allocated", backoff=RETRY_BACKOFF_SECONDS)
        self.producer_ids += ids
        self._produce(
            SESSIONS, [record_batch([os.urandom(PAYLOAD_BYTES)], producer_id=producer_id) for producer_id in ids]
        )

    def transaction(self, number: int) -> None:
        """Sets an account, and creates and deletes another key."""
        name, outcome = f"transaction-{number}".rjust(PAYLOAD_BYTES, "_"), OUTCOMES[number % len(OUTCOMES)]
        coordinator = functools.partial(self._admin.coordinator, name, TRANSACTION)
        fields: Fields = {"transactional_id": name}
        timeout = CLIENT_TIMEOUT_MS if outcome == ABANDON else TIMEOUT_MS
        producer = request(coordinator, "InitProducerId", 5, fields | {"transaction_timeout_ms": timeout})
        self.transactional_ids.append(name)
        producer_id, epoch = producer["producer_id"], producer["producer_epoch"]
        key, value = b"account-%d" % (number % UPDATED_ACCOUNT_KEYS), name.encode()
        batch = record_batch(
            [value, b"temporary", None],
            [key, b"%d" % number, b"%d" % number],
            producer_id=producer_id,
            epoch=epoch,
            transactional=True,
        )
        self._produce(ACCOUNTS, [batch], name)
        fields |= {"producer_id": producer_id, "producer_epoch": epoch}
        if outcome == COMMIT:
            self._accounts[key].add(value)
            request(coordinator, "EndTxn", 5, fields | {"committed": True})
            self._accounts[key] = {value}
        elif outcome == ABORT:
            request(coordinator, "EndTxn", 5, fields | {"committed": False})

    def classic_group(self, number: int) -> None:
        group = f"classic-{number}"
        coordinator = functools.partial(self._admin.coordinator, group)
        timeouts = {"session_timeout_ms": CLIENT_TIMEOUT_MS, "rebalance_timeout_ms": CLIENT_TIMEOUT_MS}
        protocols = {"protocol_type": "consumer", "protocols": [{"name": "range", "metadata": SUBSCRIPTION}]}
        joined = request(coordinator, "JoinGroup", 3, {"group_id": group, **timeouts, **protocols})
        member = {"group_id": group, "member_id": joined["member_id"]}
        assignments = [{"member_id": joined["member_id"], "assignment": ASSIGNMENT}]
        request(
            coordinator, "SyncGroup", 3, member | {"generation_id": joined["generation_id"], "assignments": assignments}
        )
        self._commit_offsets(member, joined["generation_id"])

    def consumer_group(self, number: int) -> None:
        group = f"consumer-{number}"
        coordinator = functools.partial(self._admin.coordinator, group)
        member: Fields = {"group_id": group, "member_id": f"member-{number}"}
        join = {"rebalance_timeout_ms": CLIENT_TIMEOUT_MS, "subscribed_topic_names": [EVENTS], "topic_partitions": []}
        joined = request(coordinator, "ConsumerGroupHeartbeat", 1, member | join)
        self._commit_offsets(member, joined["member_epoch"])

    def short_lived_topic(self, number: int) -> None:
        self.delete_scratch_topics()
        topic = f"{SCRATCH_PREFIX}{number}"
        self._scratch_topics.append(topic)
        described = {"name": topic, "num_partitions": 2, "replication_factor": 2}
        request(self._first_node, "CreateTopics", 7, {"topics": [described]}, [KafkaError.TOPIC_ALREADY_EXISTS])
        self._produce(topic, [record_batch([os.urandom(64 * KIB)])])

    def lagging_consumer(self, number: int) -> None:
        """Reads from the oldest quarter of a log, which has left the tail, and abandons its fetch session."""
        partition = number % PARTITIONS[EVENTS]
        start, end = self._event_offset(partition, EARLIEST), self._event_offset(partition, LATEST)
        offset = start + (end - start) // 4
        fetch = fetch_request(EVENTS, {partition: offset}, session_epoch=0)
        response = request(functools.partial(self._admin.leader, EVENTS, partition), "Fetch", FETCH_VERSION, fetch)
        if not (found := batches(response["responses"][0]["partitions"][0]["records"])):
            raise RequestError("Fetch returned no records")
        is_contiguous = all(earlier.next_offset == later.base_offset for earlier, later in itertools.pairwise(found))
        assert found[0].base_offset <= offset and is_contiguous, (
            f"{EVENTS}-{partition} has a gap from offset {offset} on"
        )

    def stalled_consumer(self, number: int) -> None:
        """Requests a whole log, and does not read the response. Retention deletes its first segments meanwhile."""
        partition = number % PARTITIONS[EVENTS]
        fetch = fetch_request(EVENTS, {partition: self._event_offset(partition, EARLIEST)}, EVENTS_RETENTION_BYTES)
        self._stalled.append(self._admin.leader(EVENTS, partition).connect(receive_buffer=4 * KIB))
        self.close_stalled_consumers(keep=STALLED_CONSUMERS_PER_NODE * len(self._cluster.nodes))
        self._stalled[-1].send("Fetch", FETCH_VERSION, fetch)

    def burst(self, _: int) -> None:
        """One batch at a time, so that every burst preallocates the same space."""
        for _ in range(BURST_BATCHES):
            self._produce(BURSTS, [record_batch([os.urandom(BURST_BATCH_BYTES)])])

    def close_stalled_consumers(self, keep: int = 0) -> None:
        while len(self._stalled) > keep:
            self._stalled.popleft().close()

    def delete_scratch_topics(self) -> None:
        if self._scratch_topics:
            fields = {"topic_names": self._scratch_topics, "timeout_ms": TIMEOUT_MS}
            request(self._first_node, "DeleteTopics", 5, fields, [KafkaError.UNKNOWN_TOPIC_OR_PART])
            self._scratch_topics = []

    def verify_accounts(self) -> None:
        """Compaction has kept the last committed value of every key, and nothing that was aborted or deleted."""
        for partition, end in self._admin.end_offsets(ACCOUNTS).items():
            found = self._read_accounts(partition, end)
            for key in found.keys() | self._accounts.keys():
                value, allowed = found.get(key), self._accounts[key]
                assert value in allowed, f"{ACCOUNTS}-{partition}: {key!r} is {value!r} instead of {allowed}"

    def _read_accounts(self, partition: int, end: int) -> dict[bytes, bytes | None]:
        found: dict[bytes, bytes | None] = {}

        def is_at_end() -> bool:
            while (message := consumer.poll(0)) is not None:
                if not (error := message.error()):
                    found[message.key()] = message.value()
                    continue
                assert error.code() == KafkaError._PARTITION_EOF, f"consuming {ACCOUNTS} failed: {error}"
                if message.offset() >= end:
                    return True
            return False

        settings = {
            "group.id": "accounts",
            "enable.auto.commit": False,
            "enable.partition.eof": True,
            "isolation.level": "read_committed",
        }
        with contextlib.closing(Consumer(self._cluster.client_config() | settings)) as consumer:
            consumer.assign([TopicPartition(ACCOUNTS, partition, OFFSET_BEGINNING)])
            wait_until(is_at_end, f"{ACCOUNTS}-{partition} is read up to offset {end}")
        return found

    def _event_offset(self, partition: int, timestamp: int) -> int:
        topics = [{"name": EVENTS, "partitions": [{"partition_index": partition, "timestamp": timestamp}]}]
        leader = functools.partial(self._admin.leader, EVENTS, partition)
        response = request(leader, "ListOffsets", 4, {"replica_id": -1, "topics": topics})
        return response["topics"][0]["partitions"][0]["offset"]

    def _first_node(self) -> Node:
        return self._cluster.nodes[0]

    def _commit_offsets(self, member: Fields, epoch: int) -> None:
        partitions = [{"partition_index": index, "committed_metadata": "_" * PAYLOAD_BYTES} for index in range(2)]
        fields = {"generation_id_or_member_epoch": epoch, "topics": [{"name": EVENTS, "partitions": partitions}]}
        request(functools.partial(self._admin.coordinator, member["group_id"]), "OffsetCommit", 9, member | fields)
        self.group_ids.append(member["group_id"])

    def _produce(self, topic: str, payloads: list[bytes], transactional_id: str | None = None) -> None:
        """Appends the batches to every partition. All requests are in flight at once, which slow nodes need."""

        def attempt() -> bool:
            with contextlib.ExitStack() as stack:
                leaders = {stack.enter_context(node.connect()): led for node, led in self._admin.leaders(topic).items()}
                for (connection, led), batch in itertools.product(leaders.items(), payloads):
                    fields = produce_request(topic, dict.fromkeys(led, batch)) | {"transactional_id": transactional_id}
                    connection.send("Produce", PRODUCE_VERSION, fields)
                return has_succeeded("Produce", [connection.receive() for connection in leaders for _ in payloads])

        wait_until(attempt, f"producing to {topic} succeeds", backoff=RETRY_BACKOFF_SECONDS, retry_on=(OSError,))
