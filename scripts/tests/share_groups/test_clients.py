"""Share groups under the consumers of Java, confluent-kafka and franz-go, and under Apache Kafka's tools.

Millrace and Kafka must give the same offsets, delivery counts and errors."""

import contextlib
import functools
import time

import pytest
from confluent_kafka import Producer

from harness import TIMEOUT, wait_until
from harness.share_clients import ACCEPT, COMMANDS, REJECT, RELEASE, RENEW, Client, Consumer
from harness.share_queue import DELIVERY_LIMIT, LOCK_DURATION, QUICK, Queue
from tests.share_groups import share_tools
from tool_runner import fresh

INVALID_RECORD_STATE = 121
LOCK_SECONDS = 4

for_every_library = pytest.mark.parametrize("library", COMMANDS)
# librdkafka has neither renewal nor a record limit.
without_librdkafka = pytest.mark.parametrize("library", ["java", "franz-go"])


@pytest.fixture(scope="module")
def cluster(new_module_cluster):
    cluster = new_module_cluster()
    cluster.start(settings=QUICK)
    return cluster


@pytest.fixture(scope="module")
def client_of(cluster):
    """One process for each library."""
    with contextlib.ExitStack() as cleanup:
        yield functools.cache(lambda library: cleanup.enter_context(Client(library, cluster.bootstrap)))


@pytest.fixture
def client(client_of, library):
    return client_of(library)


@pytest.fixture
def queue(cluster):
    return Queue(cluster, fresh("jobs"))


def finish(consumer, queue, end_offset):
    """No earlier record is left: one more record arrives alone, and then there is no lag."""
    queue.write(range(end_offset, end_offset + 1))
    consumer.expect([end_offset])
    consumer.commit_all()
    consumer.close()
    queue.wait_until_done()


@for_every_library
def test_only_released_records_are_delivered_again(client, queue):
    queue.write(range(6))
    consumer = Consumer(client, queue)
    consumer.expect(range(6))
    consumer.commit([ACCEPT, RELEASE, REJECT] * 2)
    assert queue.lags() == [2]
    consumer.expect([1, 4], delivery_count=2)
    consumer.commit_all()
    finish(consumer, queue, 6)


@for_every_library
def test_a_poll_accepts_implicitly(client, queue):
    consumer = Consumer(client, queue, acknowledgement="implicit")
    for offsets in (range(3), range(3, 6)):
        queue.write(offsets)
        consumer.expect(offsets)
    wait_until(lambda: not consumer.poll() and queue.lags() == [0], "the next poll has accepted the records")
    consumer.close()
    finish(Consumer(client, queue), queue, 6)


@for_every_library
def test_deliveries_end_at_the_limit(client, queue):
    queue.set(DELIVERY_LIMIT, 3)
    queue.write(range(1))
    consumer = Consumer(client, queue)
    for delivery_count in (1, 2, 3):
        consumer.expect([0], delivery_count)
        consumer.commit_all(RELEASE)
    finish(consumer, queue, 1)


@for_every_library
def test_a_poison_record_is_archived_alone(client, queue):
    """The consumer releases everything that arrives together with that record."""
    poison, delivery_counts, accepted = 2, [], []
    queue.write(range(8))
    consumer = Consumer(client, queue)
    while queue.lags() != [0]:
        records = dict(consumer.take())
        if poison in records:
            consumer.commit_all(RELEASE)
            delivery_counts.append(records[poison])
        else:
            consumer.commit_all(ACCEPT)
            accepted += records
    assert delivery_counts == [1, 2, 3, 4, 5]
    assert sorted(accepted) == [0, 1, 3, 4, 5, 6, 7]
    finish(consumer, queue, 8)


@for_every_library
def test_records_go_to_another_consumer_when_their_lock_expires(client, queue):
    queue.set(LOCK_DURATION, LOCK_SECONDS * 1000)
    queue.write(range(3))
    began = time.monotonic()
    slow = Consumer(client, queue)
    slow.expect(range(3))
    queue.set(LOCK_DURATION, 600_000)
    other = Consumer(client, queue)
    other.expect(range(3), delivery_count=2)
    assert time.monotonic() - began >= LOCK_SECONDS, "the lock expired early"
    slow.commit_all(error=INVALID_RECORD_STATE)
    slow.close()
    other.commit_all()
    finish(other, queue, 3)


@pytest.mark.long
@without_librdkafka
def test_a_renewed_lock_does_not_expire(client, queue):
    queue.set(LOCK_DURATION, LOCK_SECONDS * 1000)
    queue.write(range(3))
    slow = Consumer(client, queue)
    slow.expect(range(3))
    other = Consumer(client, queue)
    end = time.monotonic() + 1.5 * LOCK_SECONDS
    while time.monotonic() < end:
        slow.commit_all(RENEW)
        assert not other.poll(), "a record with a renewed lock went to another consumer"
    slow.commit_all()
    slow.close()
    finish(other, queue, 3)


@for_every_library
def test_whole_batches_are_delivered(client, queue):
    queue.write(range(5))
    queue.write(range(5, 10))
    consumer = Consumer(client, queue, max_records=3)
    for offsets in (range(5), range(5, 10)):
        consumer.expect(offsets)
        consumer.commit_all()
    finish(consumer, queue, 10)


@without_librdkafka
def test_a_record_limit_splits_a_batch(client, queue):
    queue.write(range(8))
    first = Consumer(client, queue, acquire_mode="record_limit", max_records=3)
    first.expect(range(3))
    second = Consumer(client, queue, acquire_mode="record_limit", max_records=3)
    for offsets in (range(3, 6), range(6, 8)):
        second.expect(offsets)
        second.commit_all()
    first.commit_all()
    first.close()
    finish(second, queue, 8)


@pytest.mark.long
@for_every_library
def test_a_member_that_leaves_or_dies_loses_its_locks(cluster, client, queue):
    queue.set("share.session.timeout.ms", 5000)
    queue.write(range(3))
    leaving = Consumer(client, queue)
    leaving.expect(range(3))
    leaving.close()
    with Client(client.library, cluster.bootstrap) as killed:
        Consumer(killed, queue).expect(range(3), delivery_count=2)
    last = Consumer(client, queue)
    last.expect(range(3), delivery_count=3)
    last.commit_all()
    finish(last, queue, 3)
    wait_until(lambda: queue.members() == 0, "the dead member is removed")


@for_every_library
def test_read_committed_delivers_only_committed_records(cluster, client, queue):
    """The markers are at the odd offsets. Clients acknowledge them as gaps."""
    queue.set("share.isolation.level", "read_committed")
    with contextlib.closing(Producer(cluster.client_config() | {"transactional.id": queue.name})) as producer:

        def begin_with_record(offset):
            producer.begin_transaction()
            producer.produce(queue.name, str(offset))
            assert producer.flush(TIMEOUT) == 0

        producer.init_transactions(TIMEOUT)
        begin_with_record(0)
        producer.commit_transaction(TIMEOUT)
        begin_with_record(2)
        producer.abort_transaction(TIMEOUT)
        begin_with_record(4)
        consumer = Consumer(client, queue)
        consumer.expect([0])
        consumer.commit_all()
        assert not any(consumer.poll() for _ in range(3)), "a record of an open or aborted transaction is delivered"
        producer.commit_transaction(TIMEOUT)
    consumer.expect([4])
    consumer.commit_all()
    finish(consumer, queue, 6)


@pytest.mark.long
def test_kafkas_tools_manage_a_group_and_decode_its_records(cluster, queue, kafka_tools):
    """It is the last test, so that the tools also decode what the others have stored."""
    [node] = cluster.nodes
    kafka_tools.bootstrap = cluster.bootstrap
    share_tools.describe(kafka_tools, queue)
    share_tools.reset_offsets(kafka_tools, queue)
    share_tools.consume(kafka_tools, queue)
    share_tools.delete(kafka_tools, queue)
    node.stop()
    try:
        share_tools.dump_logs(kafka_tools, queue)
    finally:
        node.start()
