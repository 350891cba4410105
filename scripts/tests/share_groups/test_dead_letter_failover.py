"""Through kills and leader changes, each rejected record must reach the dead-letter topic at least once."""

import concurrent.futures
import contextlib
import itertools

import pytest

from error_lines import DROPPED_DEAD_LETTERS
from harness import BROKER, Background, KafkaNode, Node, acls, wait_until
from harness.share_clients import Client, Consumer
from harness.share_queue import QUICK
from logins import Login
from tests.share_groups.cluster_state import MIN_ISR_2, wait_for_full_isrs
from tests.share_groups.dead_letters import ACCEPT, REJECT, DeadLetterQueue, Member, batch_of, numbered, read

OUTAGE_RECORDS = 10
BROKER_USER = Login.of("broker")
SETTINGS = QUICK | {"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500}
# The inter-broker listener requires authentication, and ACLs apply only there.
SECURED = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": True,
    "super.users": "User:ANONYMOUS",
    "inter.broker.listener.name": "INTERNAL",
    "sasl.mechanism.inter.broker.protocol": BROKER_USER.mechanism,
    "listener.name.internal.sasl.enabled.mechanisms": BROKER_USER.mechanism,
    "listener.name.internal.plain.sasl.jaas.config": BROKER_USER.jaas([BROKER_USER.user]),
}


@pytest.fixture
def nodes(cluster):
    for shards in (2, 3, 4):
        node = cluster.add(node_type=Node, settings={"millrace.shards": shards})
        node.add_listener("INTERNAL", "SASL_PLAINTEXT")
    return cluster.start(settings=SETTINGS | MIN_ISR_2 | SECURED)


def move(admin, topic, nodes):
    """Moves partition 0 to the nodes, and makes the first one its leader."""
    replicas = [node.id for node in nodes]
    admin.reassign(topic, replicas)

    def has_moved():
        admin.call("ElectLeaders", 2, {"topic_partitions": [{"topic": topic, "partitions": [0]}]})
        partition = admin.partitions(topic)[0]
        return partition["leader_id"] == replicas[0] and set(partition["isr_nodes"]) == set(replicas)

    wait_until(has_moved, f"{topic} is on {replicas}")


@contextlib.contextmanager
def members_of(queue):
    """One for each partition."""
    with contextlib.ExitStack() as cleanup:
        yield [cleanup.enter_context(Member(queue, partition)) for partition in queue.partitions]


def reject_some(member):
    offsets = member.poll()
    return bool(offsets) and not member.try_acknowledge(dict.fromkeys(offsets, REJECT))


def reject_the_rest_and_expect_all(queue):
    """Every record must have a dead letter with its key and value."""
    with members_of(queue) as members:

        def is_done():
            for member in members:
                reject_some(member)
            return queue.lags() == [0] * len(members)

        wait_until(is_done, f"{queue.name} has no lag")
    for partition in queue.partitions:
        originals, letters = (read(queue.admin, topic, partition) for topic in (queue.name, queue.dead_letters))
        expected = {(offset, record.key, record.value) for offset, record in enumerate(originals)}
        assert expected, f"{queue.name}-{partition} is empty"
        assert {(letter.source_offset, letter.key, letter.value) for letter in letters} == expected


def reject_during_outage(queue):
    queue.produce(numbered(OUTAGE_RECORDS))
    queue.reject(OUTAGE_RECORDS)
    assert queue.lags() == [OUTAGE_RECORDS], "records that are not yet in the dead-letter topic count as lag"


def expect_written_by_new_leader(queue):
    """It must write the dead letters of `reject_during_outage` without delivering the records again."""
    with Member(queue) as member:

        def is_done():
            assert not member.poll(), "a rejected record is delivered again"
            return queue.lags() == [0]

        wait_until(is_done, "the new leader writes the dead letters")
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(numbered(OUTAGE_RECORDS))])


def test_an_acl_can_deny_the_write_to_another_broker(cluster, nodes):
    one, two, _ = nodes
    one.expect_errors(*DROPPED_DEAD_LETTERS)
    queue = DeadLetterQueue(cluster)
    write = acls.Acl(f"User:{BROKER_USER.user}", acls.Operation.WRITE, acls.ResourceType.TOPIC, queue.dead_letters)
    acls.grant(cluster.admin, write._replace(permission_type=acls.DENY))
    move(cluster.admin, queue.dead_letters, [two])
    move(cluster.admin, queue.name, [one])
    queue.produce(numbered(1))
    queue.reject(1)
    queue.expect([])
    line = f"{queue.dead_letters}-0 failed: TOPIC_AUTHORIZATION_FAILED"
    wait_until(lambda: one.log_lines(line), "the denial is logged")


@pytest.mark.long
def test_a_new_leader_writes_the_dead_letters_that_an_outage_held_up(cluster, nodes):
    """The leader is killed while its dead-letter topics have no leader, or too small an ISR."""
    one, two, three = nodes
    offline, reset, below_min_isr = queues = [DeadLetterQueue(cluster) for _ in range(3)]
    for queue, replicas in ((offline, [three]), (reset, [three]), (below_min_isr, [one, three])):
        move(cluster.admin, queue.dead_letters, replicas)
        move(cluster.admin, queue.name, [one, two])
    three.kill()
    cluster.admin.wait_for_isr(below_min_isr.dead_letters, {one.id})
    for queue in queues:
        reject_during_outage(queue)
    stall = f'the dead letters of share group "{offline.name}" are not written'
    wait_until(lambda: one.log_lines(stall), "the stall is logged")
    small_isr = f"{below_min_isr.dead_letters}-0 failed: NOT_ENOUGH_REPLICAS"
    wait_until(lambda: one.log_lines(small_isr), "the small ISR is logged")

    reset.begin()
    with Member(reset) as member:
        offsets = member.take(OUTAGE_RECORDS)
        assert offsets == list(range(OUTAGE_RECORDS)), "altered offsets take effect although dead letters are waiting"
        member.acknowledge(dict.fromkeys(offsets, ACCEPT))

    one.kill()
    three.start()
    expect_written_by_new_leader(offline)
    reset.expect([])
    one.start()
    expect_written_by_new_leader(below_min_isr)


@pytest.mark.long
def test_no_dead_letter_is_lost_when_each_broker_is_killed_under_load(cluster, nodes):
    queue = DeadLetterQueue(cluster, partitions=4, dead_letter_partitions=4, replicas=3)
    rejections = [0 for _ in queue.partitions]

    def produce_and_reject():
        for member in members:
            queue.try_produce(batch_of(numbered(10)), member.partition)
            rejections[member.partition] += reject_some(member)

    def wait_for_progress():
        targets = [count + 3 for count in rejections]
        wait_until(
            lambda: all(count >= target for count, target in zip(rejections, targets, strict=True)),
            "records of every partition are rejected",
        )

    with members_of(queue) as members, Background(produce_and_reject, interval=0.05):
        for victim in nodes:
            wait_for_full_isrs(nodes)
            wait_for_progress()
            victim.kill()
            wait_for_progress()
            victim.start()
    reject_the_rest_and_expect_all(queue)


@pytest.mark.long
def test_kafka_and_millrace_write_the_dead_letters_that_the_other_left(cluster):
    admin = cluster.admin
    millrace = cluster.add(node_type=Node)
    cluster.start(settings=SETTINGS, dynamic_quorum=True)
    # The internal topics are created now, on the node that is never stopped.
    from_kafka, to_kafka = DeadLetterQueue(cluster), DeadLetterQueue(cluster)
    kafka, holder = cluster.add(BROKER, node_type=KafkaNode), cluster.add(BROKER, node_type=Node)
    cluster.start(settings=SETTINGS)
    for queue, replicas in ((from_kafka, [kafka, millrace]), (to_kafka, [millrace, kafka])):
        move(admin, queue.dead_letters, [holder])
        move(admin, queue.name, replicas)
    holder.kill()
    reject_during_outage(to_kafka)
    reject_during_outage(from_kafka)
    kafka.kill()  # before it gives up and archives the records
    kafka.spawn()
    wait_until(lambda: admin.partitions(from_kafka.name)[0]["leader_id"] == millrace.id, "Millrace leads")
    kafka.wait_until_ready()
    move(admin, to_kafka.name, [kafka, millrace])
    cluster.launch(holder)
    expect_written_by_new_leader(from_kafka)
    expect_written_by_new_leader(to_kafka)
    reject_during_moves(cluster, [[kafka, millrace], [millrace, kafka]])


def reject_during_moves(cluster, assignments):
    """Java's share consumer rejects records while the source and the dead-letter partition move in turn."""
    queue, offsets = DeadLetterQueue(cluster), itertools.count()
    with Client("java", cluster.nodes[0].address) as client, concurrent.futures.ThreadPoolExecutor() as pool:
        consumer = Consumer(client, queue)
        for replicas, topic in itertools.product(assignments * 2, (queue.name, queue.dead_letters)):
            queue.produce((None, b"%d" % offset) for offset in itertools.islice(offsets, 100))
            consumer.take()
            moving = pool.submit(move, cluster.admin, topic, replicas)
            consumer.try_commit(itertools.repeat(REJECT))
            moving.result()
        consumer.close()
    reject_the_rest_and_expect_all(queue)
