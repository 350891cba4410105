"""Share consumer scenarios with the exact records that they must receive. Each has a new topic with one partition."""
import time

from caller import PATIENCE, soon
from confluent_kafka import Producer
from queues import Queue
from share_clients import Client, Consumer, Verdict

INVALID_RECORD_STATE = 121
LOCK = "share.record.lock.duration.ms"
LOCK_SECONDS = 4


def finish(consumer: Consumer, queue: Queue, end: int) -> None:
    """Nothing is left before the end: one more record comes alone, and then there is no lag."""
    queue.write(range(end, end + 1))
    consumer.expect([end])
    consumer.commit_all()
    consumer.close()
    queue.wait_until_done()


def accept_release_reject(client: Client, queue: Queue) -> None:
    queue.write(range(6))
    consumer = Consumer(client, queue)
    consumer.expect(range(6))
    consumer.commit([Verdict.ACCEPT, Verdict.RELEASE, Verdict.REJECT] * 2)
    assert queue.lags() == [2], queue.lags()
    consumer.expect([1, 4], count=2)
    consumer.commit_all()
    finish(consumer, queue, 6)


def a_poll_accepts(client: Client, queue: Queue) -> None:
    consumer = Consumer(client, queue, acknowledges="implicit")
    for offsets in (range(3), range(3, 6)):
        queue.write(offsets)
        consumer.expect(offsets)
    soon("the next poll has accepted them", lambda: not consumer.poll() and queue.lags() == [0])
    consumer.close()
    finish(Consumer(client, queue), queue, 6)


def delivery_limit(client: Client, queue: Queue) -> None:
    queue.set("share.delivery.count.limit", 3)
    queue.write(range(1))
    consumer = Consumer(client, queue)
    for count in (1, 2, 3):
        consumer.expect([0], count)
        consumer.commit_all(Verdict.RELEASE)
    finish(consumer, queue, 1)


def a_poison_record_is_lost_alone(client: Client, queue: Queue) -> None:
    """The consumer gives back everything that comes together with the bad record."""
    bad, counts, accepted = 2, [], []
    queue.write(range(8))
    consumer = Consumer(client, queue)
    while queue.lags() != [0]:
        records = dict(consumer.take())
        consumer.commit_all(Verdict.RELEASE if bad in records else Verdict.ACCEPT)
        if bad in records:
            counts.append(records[bad])
        else:
            accepted.extend(list(records))
    assert (counts, sorted(accepted)) == ([1, 2, 3, 4, 5], [0, 1, 3, 4, 5, 6, 7]), (counts, accepted)
    finish(consumer, queue, 8)


def lock_expiry(client: Client, queue: Queue) -> None:
    queue.set(LOCK, LOCK_SECONDS * 1000)
    queue.write(range(3))
    began, slow = time.monotonic(), Consumer(client, queue)
    slow.expect(range(3))
    queue.set(LOCK, 600_000)
    other = Consumer(client, queue)
    other.expect(range(3), count=2)
    assert time.monotonic() - began >= LOCK_SECONDS, "the lock ended early"
    slow.commit_all(error=INVALID_RECORD_STATE)
    slow.close()
    other.commit_all()
    finish(other, queue, 3)


def renewal(client: Client, queue: Queue) -> None:
    queue.set(LOCK, LOCK_SECONDS * 1000)
    queue.write(range(3))
    slow = Consumer(client, queue)
    slow.expect(range(3))
    other, end = Consumer(client, queue), time.monotonic() + 1.5 * LOCK_SECONDS
    while time.monotonic() < end:
        slow.commit_all(Verdict.RENEW)
        assert not other.poll(), "a record whose lock was renewed went to another"
    slow.commit_all()
    slow.close()
    finish(other, queue, 3)


def whole_batches(client: Client, queue: Queue) -> None:
    queue.write(range(5))
    queue.write(range(5, 10))
    consumer = Consumer(client, queue, most=3)
    for offsets in (range(5), range(5, 10)):
        consumer.expect(offsets)
        consumer.commit_all()
    finish(consumer, queue, 10)


def record_limit(client: Client, queue: Queue) -> None:
    queue.write(range(8))
    first = Consumer(client, queue, acquires="record_limit", most=3)
    first.expect(range(3))
    second = Consumer(client, queue, acquires="record_limit", most=3)
    for offsets in (range(3, 6), range(6, 8)):
        second.expect(offsets)
        second.commit_all()
    first.commit_all()
    first.close()
    finish(second, queue, 8)


def members_leave_and_die(client: Client, queue: Queue) -> None:
    """Their records are free long before the locks would end."""
    queue.set("share.session.timeout.ms", 5000)
    queue.write(range(3))
    leaving = Consumer(client, queue)
    leaving.expect(range(3))
    leaving.close()
    with Client(client.library, queue.bootstrap) as doomed:
        Consumer(doomed, queue).expect(range(3), count=2)
    heir = Consumer(client, queue)
    heir.expect(range(3), count=3)
    heir.commit_all()
    finish(heir, queue, 3)
    soon("the dead member is removed", lambda: queue.members() == 0)


def read_committed(client: Client, queue: Queue) -> None:
    """The markers, at the odd offsets, are what clients acknowledge as gaps."""
    queue.set("share.isolation.level", "read_committed")
    producer = Producer({"bootstrap.servers": queue.bootstrap, "transactional.id": queue.name, "log_level": 0})
    producer.init_transactions(PATIENCE)
    for offset, end in ((0, producer.commit_transaction), (2, producer.abort_transaction), (4, None)):
        producer.begin_transaction()
        producer.produce(queue.name, str(offset))
        assert producer.flush(PATIENCE) == 0
        if end:
            end(PATIENCE)
    consumer = Consumer(client, queue)
    consumer.expect([0])
    consumer.commit_all()
    assert not any(consumer.poll() for _ in range(3)), "a record of an open or aborted transaction"
    producer.commit_transaction(PATIENCE)
    consumer.expect([4])
    consumer.commit_all()
    finish(consumer, queue, 6)


OF_ALL = [accept_release_reject, a_poll_accepts, delivery_limit, a_poison_record_is_lost_alone, lock_expiry, whole_batches,
          members_leave_and_die, read_committed]
# librdkafka has neither renewal nor a limit of records.
BY_LIBRARY = {"java": [*OF_ALL, renewal, record_limit], "confluent-kafka": OF_ALL, "franz-go": [*OF_ALL, renewal, record_limit]}
