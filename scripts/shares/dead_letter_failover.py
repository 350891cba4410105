"""Dead letters across kills and leader changes: each rejected record must reach the dead-letter topic at least once."""
import concurrent.futures
import threading
from collections.abc import Callable

import error_lines
from caller import Caller, soon
from cluster import Cluster, Node
from dead_letters import ACCEPT, ENABLED, REJECT, DeadLetterQueue, Member, batch_of, describe, numbered, read
from logins import Login
from queues import QUICK
from servers import Servers
from share_clients import Client, Consumer
from test_share_crash import REPLICATED, partitions

INTERNAL_PORT_OFFSET = 20
TOPIC, LITERAL, WRITE, DENY = 2, 3, 4, 2
SETTINGS = QUICK | {"broker.session.timeout.ms": 4000, "broker.heartbeat.interval.ms": 500, "auto.leader.rebalance.enable": "false"}


def secured(node: Node) -> dict[str, object]:
    """The settings for an inter-broker listener that requires authentication, and for ACLs that apply only there."""
    login = Login.of("broker")
    return {
        "listeners": f"{node.settings['listeners']},INTERNAL://{node.host}:{node.port + INTERNAL_PORT_OFFSET}",
        "listener.security.protocol.map": f"{node.settings['listener.security.protocol.map']},INTERNAL:SASL_PLAINTEXT",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found": "true",
        "super.users": "User:ANONYMOUS",
        "inter.broker.listener.name": "INTERNAL",
        "sasl.mechanism.inter.broker.protocol": login.mechanism,
        "listener.name.internal.sasl.enabled.mechanisms": login.mechanism,
        "listener.name.internal.plain.sasl.jaas.config": login.jaas([login.user]),
    }


def assign(admin: Caller, topic: str, nodes: list[Node]) -> None:
    """Moves partition 0 to the nodes, and makes the first its leader."""
    replicas = [node.node_id for node in nodes]
    admin.must("AlterPartitionReassignments", 0, {"topics": [{"name": topic, "partitions": [{"replicas": replicas}]}]})

    def has_moved() -> bool:
        admin.call("ElectLeaders", 2, {"topic_partitions": [{"topic": topic, "partitions": [0]}]})
        partition = describe(admin, topic)
        return bool(partition) and partition["leader_id"] == replicas[0] and sorted(partition["isr_nodes"]) == sorted(replicas)

    soon(f"{topic} is on {replicas}", has_moved)


def wait_for_brokers(nodes: list[Node]) -> None:
    for node in nodes:
        node.wait_until_ready(300)
    admins = [Caller(node.port) for node in nodes]
    soon("all brokers are in", lambda: all(len(admin.must("Metadata", 1, {"topics": []})["brokers"]) == len(nodes) for admin in admins))


def expect_all(queue: DeadLetterQueue) -> tuple[int, int]:
    """Rejects what is left. Every record must then have a dead letter with its key and value. Returns the numbers of both."""
    members = [Member(queue, partition) for partition in queue.partitions]

    def is_done() -> bool:
        for member in members:
            reject_some(member)
        return queue.lags() == [0] * len(members)

    soon(f"{queue.name} has no lag", is_done)
    records = letters = 0
    for partition in queue.partitions:
        originals = {(offset, record.key, record.value) for offset, record in enumerate(read(queue.admin, queue.name, partition))}
        found = [(letter.source_offset, letter.key, letter.value) for letter in read(queue.admin, queue.dead_letters, partition)]
        assert originals and set(found) == originals, f"{queue.name}-{partition} differs in {list(originals ^ set(found))[:10]}"
        records, letters = records + len(originals), letters + len(found)
    return records, letters


def reject_some(member: Member) -> bool:
    offsets = member.poll()
    return bool(offsets) and not member.try_acknowledge(dict.fromkeys(offsets, REJECT))


def reject_during_outage(queue: DeadLetterQueue) -> None:
    queue.produce(numbered(10))
    queue.reject(10)
    assert queue.lags() == [10], "records that are not yet in the dead-letter topic count as lag"


def expect_repeated(queue: DeadLetterQueue) -> None:
    """The new leader must write the dead letters of `reject_during_outage` without delivering the records again."""
    member = Member(queue)

    def is_done() -> bool:
        assert not member.poll(), "a rejected record is delivered again"
        return queue.lags() == [0]

    soon("the new leader writes the dead letters", is_done)
    queue.expect([queue.letter(offset, record) for offset, record in enumerate(numbered(10))])


def denied_by_acl(one: Node, two: Node) -> None:
    one.expect_errors(*error_lines.DROPPED_DEAD_LETTERS)
    queue = DeadLetterQueue(one.port)
    denial = {"resource_type": TOPIC, "resource_name": queue.dead_letters, "resource_pattern_type": LITERAL, "principal": "User:broker",
              "host": "*", "operation": WRITE, "permission_type": DENY}
    queue.admin.must("CreateAcls", 3, {"creations": [denial]})
    assign(queue.admin, queue.dead_letters, [two])
    assign(queue.admin, queue.name, [one])
    queue.produce(numbered(1))
    queue.reject(1)
    queue.expect([])
    soon("the denial is logged", lambda: one.said(f"{queue.dead_letters}-0 failed: TOPIC_AUTHORIZATION_FAILED"))


def outage_then_kill(one: Node, two: Node, three: Node) -> None:
    """The leader is killed while its dead-letter topics have no leader, or too few in-sync replicas."""
    queue, reset, under_replicated = (DeadLetterQueue(two.port) for _ in range(3))
    for each, replicas in ((queue, [three]), (reset, [three]), (under_replicated, [one, three])):
        assign(each.admin, each.dead_letters, replicas)
        assign(each.admin, each.name, [one, two])
    three.kill()
    soon("the node leaves the ISR", lambda: describe(Caller(one.port), under_replicated.dead_letters).get("isr_nodes") == [one.node_id])
    for each in (queue, reset, under_replicated):
        reject_during_outage(each)
    soon("the stall is logged", lambda: one.said(f'the dead letters of share group "{queue.name}" are not written'))
    soon("the ISR is too small", lambda: one.said(f"{under_replicated.dead_letters}-0 failed: NOT_ENOUGH_REPLICAS"))
    reset.begin()
    member = Member(reset)
    assert member.take(10) == list(range(10)), "altered offsets take effect although dead letters are waiting"
    member.acknowledge(dict.fromkeys(range(10), ACCEPT))
    one.kill()
    three.start()
    expect_repeated(queue)
    reset.expect([])
    one.start()
    expect_repeated(under_replicated)


def kills_under_load(nodes: list[Node]) -> tuple[int, int]:
    queue = DeadLetterQueue(nodes[0].port, ENABLED, partitions=4, dead_letter_partitions=4, replicas=3)
    rejections, stop = [0 for _ in queue.partitions], threading.Event()

    def work() -> None:
        members = [Member(queue, partition) for partition in queue.partitions]
        while not stop.wait(0.01):
            for member in members:
                queue.try_produce(batch_of(numbered(10)), member.partition)
                rejections[member.partition] += reject_some(member)

    def wait_for_progress(worker: concurrent.futures.Future[None]) -> None:
        before = list(rejections)
        soon("records are rejected", lambda: worker.done() or all(now > then + 2 for now, then in zip(rejections, before, strict=True)))
        assert not worker.done(), worker.result()

    with concurrent.futures.ThreadPoolExecutor() as pool:
        worker = pool.submit(work)
        try:
            for victim, survivor in zip(nodes, nodes[1:] + nodes[:1], strict=True):
                queue.admin = Caller(survivor.port)
                soon("all replicas are in the ISR", has_full_isrs(survivor))
                wait_for_progress(worker)
                victim.kill()
                wait_for_progress(worker)
                victim.start()
        finally:
            stop.set()
        worker.result()
    return expect_all(queue)


def has_full_isrs(node: Node) -> Callable[[], bool]:
    return lambda: all(len(part["isr_nodes"]) == len(part["replica_nodes"]) for part in partitions(node))


def failover(servers: Servers) -> str:
    with Cluster(servers.directory) as cluster:
        nodes = cluster.quorum(dict.fromkeys((1, 2, 3), "millrace"))
        for node in nodes:
            node.settings |= SETTINGS | REPLICATED | secured(node) | {"millrace.shards": 1 + node.node_id}
            node.spawn()
        wait_for_brokers(nodes)
        denied_by_acl(*nodes[:2])
        outage_then_kill(*nodes)
        wait_for_brokers(nodes)
        records, letters = kills_under_load(nodes)
    return f"a new leader wrote what the former left; through three kills {records} records got {letters} dead letters"


def moves_under_load(millrace: Node, kafka: Node) -> tuple[int, int]:
    """Java's share consumer rejects records while the source and the dead-letter partition move in turn."""
    queue = DeadLetterQueue(millrace.port)
    orders = [[kafka, millrace], [millrace, kafka]]
    produced = 0
    with Client("java", millrace.bootstrap) as client:
        consumer = Consumer(client, queue)
        for step in range(8):
            queue.produce((None, b"%d" % offset) for offset in range(produced, produced + 100))
            produced += 100
            consumer.take()
            with concurrent.futures.ThreadPoolExecutor() as pool:
                topic = (queue.name, queue.dead_letters)[step % 2]
                move = pool.submit(assign, Caller(millrace.port), topic, orders[step // 2 % 2])
                client.ask(consumer.name, "commit", *(f"{offset}:{REJECT}" for offset in consumer.held))
                move.result()
        consumer.close()
    return expect_all(queue)


def mixed(servers: Servers) -> str:
    with Cluster(servers.directory) as cluster:
        millrace, kafka, holder = cluster.controller("millrace", 1), cluster.broker("kafka", 2), cluster.broker("millrace", 3)
        for node in cluster.nodes:
            node.settings |= SETTINGS | ({"millrace.shards": 2} if node.kind == "millrace" else {})
        millrace.start()
        # The internal topics are created now, on the node that is never stopped.
        from_kafka, to_kafka = DeadLetterQueue(millrace.port), DeadLetterQueue(millrace.port)
        kafka.spawn()
        holder.spawn()
        wait_for_brokers(cluster.nodes)
        for queue, replicas in ((from_kafka, [kafka, millrace]), (to_kafka, [millrace, kafka])):
            assign(queue.admin, queue.dead_letters, [holder])
            assign(queue.admin, queue.name, replicas)
        holder.kill()
        reject_during_outage(to_kafka)
        reject_during_outage(from_kafka)
        kafka.kill()  # before it gives up and archives the records
        kafka.spawn()
        soon("Millrace leads", lambda: describe(from_kafka.admin, from_kafka.name).get("leader_id") == millrace.node_id)
        kafka.wait_until_ready(300)
        assign(to_kafka.admin, to_kafka.name, [kafka, millrace])
        holder.spawn()
        wait_for_brokers(cluster.nodes)
        expect_repeated(from_kafka)
        expect_repeated(to_kafka)
        records, letters = moves_under_load(millrace, kafka)
    return f"each wrote what the other left; through eight moves {records} records got {letters} dead letters"
