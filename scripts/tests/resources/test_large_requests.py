"""No large request blocks a core for long: each API runs with very many entries on the shard of a steady producer.

The limit is on the shard's CPU time while the producer waits; the rest of its latency is due to the disk and to other
processes. Of several runs the lowest counts, because a delay that the API causes recurs. -s shows the figures."""

import contextlib
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import MIB, error_codes, record_batch, wait_until
from harness.admin import ELECTION_NOT_NEEDED, TRANSACTION
from harness.cluster import INTERNAL_TOPICS
from harness.connection import API_KEYS, INT32, LATEST, MESSAGES
from harness.steady_producer import SteadyProducer
from tests.resources import large_requests as large
from tests.resources.large_requests import request

pytestmark = [pytest.mark.long, pytest.mark.alone]

MAX_CPU_MS = 1500
ENTRIES = 10_000
TOPICS = [f"topic-{number}" for number in range(ENTRIES)]
CLIENTS = 10
REPEATS = 2
# As in Kafka, one CreateTopics request may write 10,000 metadata records.
TOPICS_PER_REQUEST = 5000
# Members of a group that each have a regular expression for most topics.
PATTERNS = 100
STEADY, GROUP = "steady", "group"
BATCH_BYTES = 100
# Errors alone never make a response larger than this, and decoding one takes long.
MAX_DECODED_BYTES = 2 * MIB
NEW_SESSION, NO_SESSION = 0, -1
GROUP_ID_NOT_FOUND = 69
DEFAULT_SETTINGS = dict.fromkeys(["millrace.journal.bytes", *(f"{topic}.num.partitions" for topic in INTERNAL_TOPICS)])


def exchange(connection, sent):
    """Returns the response without decoding it, which would take much of the machine."""
    connection.send(*sent)
    with connection.socket.makefile("rb") as stream:
        size = stream.read(INT32.size)
        assert size, "the node closed the connection"
        [length] = INT32.unpack(size)
        response = stream.read(length)
    assert len(response) == length, "the node closed the connection"
    return response


def errors_in(sent, response):
    if len(response) > MAX_DECODED_BYTES:
        return set()
    message = MESSAGES["response", API_KEYS[sent.api]]
    header_bytes = INT32.size + message.is_flexible(sent.version)
    return error_codes(message.decode(response[header_bytes:], sent.version))


class Meter:
    """Measures requests beside the steady producer, and collects those that exceed the limit."""

    def __init__(self, node, producer):
        self.exceeded = []
        self._node = node
        self._producer = producer

    def once(self, *requests, note="", clients=1, errors=()):
        """Each client sends these requests one after the other. Only `errors` may be in the responses."""
        self._measure(requests, note, clients, errors, 1)

    def repeatedly(self, *requests, note="", clients=1, errors=()):
        self._measure(requests, note, clients, errors, REPEATS)

    def idle(self):
        """Shows the delay that background work causes."""
        self._producer.longest()
        time.sleep(1)
        print(f"no request: {self._producer.longest()}")

    def _measure(self, requests, note, clients, errors, runs):
        delay, seconds, size = min(self._run(requests, clients, errors) for _ in range(runs))
        name = ", ".join(filter(None, [requests[0].api, note, f"{clients} clients" if clients > 1 else ""]))
        print(
            f"{name:<60} CPU {delay.cpu_ms:6.0f} ms, produce latency {delay.latency_ms:6.0f} ms, "
            f"response of {size / 1000:6.0f} KB in {seconds:5.2f} s, RSS {self._node.rss_mib():.0f} MiB"
        )
        if delay.cpu_ms > MAX_CPU_MS:
            self.exceeded.append(f"{name}: {delay.cpu_ms:.0f} ms")

    def _run(self, requests, clients, errors):
        with contextlib.ExitStack() as stack, ThreadPoolExecutor(clients) as pool:
            connections = [stack.enter_context(self._node.connect()) for _ in range(clients)]
            self._producer.longest()
            began = time.monotonic()
            responses, *_ = pool.map(lambda connection: [exchange(connection, it) for it in requests], connections)
            seconds = time.monotonic() - began
            delay = self._producer.longest()
        for sent, response in zip(requests, responses, strict=True):
            assert errors_in(sent, response) <= set(errors), sent.api
        return delay, seconds, sum(map(len, responses))


@contextlib.contextmanager
def measuring(cluster):
    """The block fails if a request has exceeded the limit."""
    [node] = cluster.nodes
    with SteadyProducer(node, STEADY) as producer:
        meter = Meter(node, producer)
        yield meter
        meter.idle()
    assert meter.exceeded == [], "the shard worked for so long while the producer waited"


def start(cluster):
    cluster.start(shards=1, settings=DEFAULT_SETTINGS)
    cluster.admin.create_topic(STEADY)


def topic_creations():
    starts = range(0, ENTRIES, TOPICS_PER_REQUEST)
    return [large.create_topics(TOPICS[first : first + TOPICS_PER_REQUEST]) for first in starts]


def first_records():
    return large.produce(TOPICS, record_batch([bytes(BATCH_BYTES)]))


def wait_until_served(cluster):
    wait_until(lambda: succeeds(cluster, large.list_offsets(TOPICS, LATEST)), "all topics are served", backoff=1)


def succeeds(cluster, sent):
    return not error_codes(cluster.admin.call(*sent))


def wait_for_group_coordinators(cluster):
    cluster.admin.coordinator(GROUP)
    wait_until(lambda: succeeds(cluster, large.offset_commit(GROUP, [STEADY])), "the group's coordinator is loaded")
    wait_until(lambda: succeeds(cluster, request("ListGroups", 0)), "all group coordinators are loaded")


@pytest.fixture(scope="module")
def filled_cluster(new_module_cluster):
    """Has all topics, with a record each."""
    cluster = new_module_cluster()
    start(cluster)
    for creation in topic_creations():
        assert succeeds(cluster, creation)
    wait_until_served(cluster)
    assert succeeds(cluster, first_records())
    wait_for_group_coordinators(cluster)
    return cluster


def test_creating_changing_and_deleting_topics(cluster):
    start(cluster)
    wait_for_group_coordinators(cluster)
    with measuring(cluster) as meter:
        meter.idle()
        for creation in topic_creations():
            meter.once(creation)
        wait_until_served(cluster)
        meter.once(first_records(), note="opening the logs")
        meter.once(large.offset_commit(GROUP, TOPICS), note="offsets that DeleteTopics removes")
        meter.once(large.alter_configs("AlterConfigs", TOPICS, "retention.ms", 10**9))
        meter.once(large.alter_configs("IncrementalAlterConfigs", TOPICS, "retention.bytes", 10**9))
        meter.once(large.alter_client_quotas([f"client-{number}" for number in range(ENTRIES)]))
        meter.repeatedly(large.describe_client_quotas(), clients=CLIENTS)
        meter.repeatedly(large.alter_configs("IncrementalAlterConfigs", TOPICS[:1], "retention.bytes", 1), note="one")
        meter.once(large.create_partitions(TOPICS, 2))
        meter.once(large.delete_records(TOPICS))
        meter.once(large.delete_topics(TOPICS))


def test_producing(filled_cluster):
    filled_cluster.admin.create_topic("gzip", configs={"compression.type": "gzip", "max.message.bytes": 10_000_000})
    with measuring(filled_cluster) as meter:
        meter.repeatedly(first_records())
        for clients in (1, CLIENTS):
            meter.repeatedly(
                large.produce(["gzip"], large.zstd_batch()), note="32 MiB of zstd to gzip", clients=clients
            )


def test_describing_and_fetching(filled_cluster):
    requests = [
        (large.metadata(TOPICS), "by names"),
        (large.metadata(None), "all"),
        (large.describe_topic_partitions(TOPICS), ""),
        (large.describe_log_dirs(TOPICS), ""),
        (large.describe_producers(TOPICS), ""),
        (large.list_offsets(TOPICS, LATEST), "latest"),
        (large.list_offsets(TOPICS, 1), "by time"),
        (large.offset_for_leader_epoch(TOPICS), ""),
        (large.fetch(TOPICS, NEW_SESSION), "new session"),
        (large.fetch(TOPICS, NO_SESSION), "no session"),
        (large.elect_leaders(TOPICS), ""),
        (large.alter_partition_reassignments(TOPICS), ""),
        (large.list_partition_reassignments(TOPICS), ""),
        (request("FindCoordinator", 4, coordinator_keys=TOPICS), ""),
    ]
    with measuring(filled_cluster) as meter:
        meter.once(large.describe_configs(TOPICS))
        # The response has 2 KB for each topic: ten for all topics would take a debug build minutes.
        meter.once(large.describe_configs(TOPICS[::10]), note="a tenth", clients=CLIENTS)
        for sent, note in requests:
            for clients in (1, CLIENTS):
                meter.repeatedly(sent, note=note, clients=clients, errors=[ELECTION_NOT_NEEDED])


def test_groups(filled_cluster):
    groups = [f"group-{number}" for number in range(ENTRIES)]
    commits = [large.offset_commit(group, TOPICS[:1]) for group in groups[:1000]]
    joins = [large.join_with_pattern("patterns", f"member-{number}", f"t.*|{number}") for number in range(PATTERNS)]
    with measuring(filled_cluster) as meter:
        for clients in (1, CLIENTS):
            meter.repeatedly(large.offset_commit(GROUP, TOPICS), clients=clients)
        meter.repeatedly(large.offset_fetch(GROUP, TOPICS), note="by names", clients=CLIENTS)
        meter.repeatedly(large.offset_fetch(GROUP, None), note="all", clients=CLIENTS)
        meter.once(*commits, note=f"one for each of {len(commits)} groups")
        meter.repeatedly(request("ListGroups", 0), clients=CLIENTS)
        meter.repeatedly(request("DescribeGroups", 0, groups=groups), clients=CLIENTS)
        describe = request("ConsumerGroupDescribe", 0, group_ids=groups)
        meter.repeatedly(describe, clients=CLIENTS, errors=[GROUP_ID_NOT_FOUND])
        meter.once(*joins, note=f"{PATTERNS} members join with a pattern each")
        meter.idle()
        meter.once(large.offset_delete(GROUP, TOPICS))
        meter.once(request("DeleteGroups", 0, groups_names=groups), errors=[GROUP_ID_NOT_FOUND])


def test_transactions(filled_cluster):
    transaction = {"transactional_id": "transaction"}
    filled_cluster.admin.coordinator(transaction["transactional_id"], TRANSACTION)

    def init_producer_id():
        response = filled_cluster.admin.call("InitProducerId", 1, transaction | {"transaction_timeout_ms": 600_000})
        return None if error_codes(response) else response

    initialized = wait_until(init_producer_id, "the transaction coordinator is loaded")
    producer = transaction | {name: initialized[name] for name in ("producer_id", "producer_epoch")}
    with measuring(filled_cluster) as meter:
        meter.once(large.add_partitions_to_txn(producer, TOPICS))
        meter.once(request("AddOffsetsToTxn", 0, **producer, group_id=GROUP))
        meter.once(request("TxnOffsetCommit", 0, **producer, group_id=GROUP, topics=large.committed_offsets(TOPICS)))
        meter.once(request("EndTxn", 0, **producer, committed=True))
        meter.once(large.write_txn_markers(producer, TOPICS))
