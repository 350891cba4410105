"""A broker runs, but some of its links fail. The others serve its partitions, and its clients turn to them."""

import contextlib

import pytest

from harness import BROKER, CONTROLLER, KIB, Admin, network, record_batch, wait_until
from harness.health import status
from harness.mixed_cluster import MixedCluster
from harness.sick_broker import TOPIC, Layout, SickBroker
from harness.waiting import assert_holds

# Less than the 30 s after which a request between nodes times out. The kernel needs 4 s, however busy the machine is.
DEAD_CONNECTION_SECONDS = 25
SHORT_SESSION_SECONDS = 4
SHORT_SESSION = {"broker.session.timeout.ms": SHORT_SESSION_SECONDS * 1000, "broker.heartbeat.interval.ms": 500}


def long(*values):
    return pytest.param(*values, marks=pytest.mark.long)


def start(new_cluster, layout, shards):
    sick = SickBroker(new_cluster(MixedCluster), layout, has_network=True)
    sick.start(shards)
    return sick


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize(
    ("layout", "shards"),
    [
        (Layout.VOTER, 4),
        long(Layout.SEPARATE_CONTROLLER, 1),
        long(Layout.KAFKA_CONTROLLER, 4),
        long(Layout.KAFKA_BROKERS, 4),
    ],
)
def test_a_broker_without_its_controller_sends_its_clients_away(new_cluster, layout, shards):
    sick = start(new_cluster, layout, shards)
    with sick.load() as load, sick.node.connect() as idle:
        idle.call("Metadata", 12, {"topics": []})
        sick.network.cut([(sick.node.id, sick.controller.id), (sick.controller.id, sick.node.id)])
        wait_until(sick.is_fenced, "the broker is fenced")
        assert sick.network.dropped()

        wait_until(sick.refuses_connections, "the broker refuses connections")
        with contextlib.suppress(ConnectionResetError):
            assert not idle.socket.recv(KIB)
        with pytest.raises(OSError, match="it is fenced"):
            sick.node.http("/readyz")
        load.wait_for_every_partition()

        sick.network.heal()
        sick.node.wait_until_ready()
        sick.wait_until_back()
        sick.cluster.admin.elect_leader(TOPIC)
        wait_until(sick.leads, "the broker leads again")


@pytest.mark.isolated
@pytest.mark.long
def test_a_replaced_broker_keeps_refusing_clients_although_most_peers_cannot_prove_it(cluster):
    controller = cluster.add(CONTROLLER)
    *others, node = (cluster.add(BROKER) for _ in range(7))
    links = network.Network(member.id for member in cluster.nodes)
    for member in cluster.nodes:
        member.host = network.address_of(member.id)
        member.prefix = network.enter(member.id)
    cluster.start(shards=1, settings=SHORT_SESSION)
    cluster.admin.create_topic(TOPIC, assignment=[[node.id, others[0].id, others[1].id]])
    wait_until(lambda: node.log_lines("became leader"), "the broker leads")

    links.cut([(node.id, controller.id), (controller.id, node.id)])
    wait_until(lambda: node.log_lines("refuses client connections"), "the broker refuses clients")
    assert_holds(lambda: not node.log_lines("accepts client connections"), "it goes on refusing", SHORT_SESSION_SECONDS)
    links.heal()
    node.wait_until_ready()


@pytest.mark.isolated
@pytest.mark.long
def test_a_broker_learns_that_it_is_replaced_although_a_topic_that_it_led_is_deleted(new_cluster):
    sick = start(new_cluster, Layout.SEPARATE_CONTROLLER, 1)
    names = ("a-deleted-topic", "z-deleted-topic")
    for name in names:
        sick.cluster.admin.create_topic(name, assignment=[[sick.node.id, *(peer.id for peer in sick.peers)]])
    sick.network.cut([(sick.node.id, sick.controller.id), (sick.controller.id, sick.node.id)])
    for name in names:
        Admin(sick.peers).delete_topic(name)
    wait_until(sick.refuses_connections, "the broker refuses connections")
    sick.network.heal()
    sick.node.wait_until_ready()


@pytest.mark.isolated
@pytest.mark.long
def test_an_unreachable_broker_hands_over_its_idle_partitions_too(new_cluster):
    sick = start(new_cluster, Layout.SEPARATE_CONTROLLER, 4)
    admin = sick.cluster.admin
    peer_ids = [peer.id for peer in sick.peers]
    admin.create_topic("idle", assignment=[[sick.node.id, *peer_ids]])
    assert admin.leader("idle") is sick.node
    with sick.load():
        sick.network.block((peer.id, sick.node.id, sick.node.port) for peer in sick.peers)
        admin.wait_for_isr("idle", set(peer_ids))
        sick.wait_until_out()
        sick.network.heal()
        sick.wait_until_back()


@pytest.mark.isolated
@pytest.mark.long
def test_an_unreachable_leader_hands_over_after_being_idle_for_longer_than_the_lag_time(cluster):
    lag_seconds = 3
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, has_network=True)
    sick.start(settings={"replica.lag.time.max.ms": lag_seconds * 1000})
    with sick.node.connect() as connection:
        assert connection.produce(TOPIC, 0, record_batch([b"before"]))["error_code"] == 0
    sick.network.block((peer.id, sick.node.id, sick.node.port) for peer in sick.peers)
    assert_holds(sick.leads, "the idle broker leads", 2 * lag_seconds)
    with sick.node.connect() as connection:
        connection.produce(TOPIC, 0, record_batch([b"after"]), acks=1)
    cluster.admin.wait_for_isr(TOPIC, {peer.id for peer in sick.peers})
    sick.network.heal()
    sick.wait_until_back()


@pytest.mark.isolated
@pytest.mark.long
def test_an_unreachable_broker_that_the_isr_needs_follows_and_is_not_elected(cluster):
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER, has_network=True)
    sick.start(settings={"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 1})
    remaining, stopped = sick.peers
    with sick.load() as load:
        stopped.stop()
        sick.network.block([(remaining.id, sick.node.id, sick.node.port)])
        wait_until(lambda: not sick.leads(), "the broker hands over")
        load.wait_for_every_partition()
        assert_holds(lambda: not sick.leads() and sick.are_isrs(remaining, sick.node), "it only follows", 20)
        problems = status(remaining.address).of("problem")
        assert "under_min_isr" not in {problem["name"] for problem in problems}
        sick.network.heal()
        stopped.start()


@pytest.mark.long
def test_leaders_keep_serving_without_a_quorum(cluster):
    sick = SickBroker(cluster, Layout.SEPARATE_CONTROLLER)
    sick.start(settings=SHORT_SESSION)
    with sick.load() as load, sick.node.connect() as connection:
        sick.controller.kill()
        assert_holds(
            lambda: connection.list_offsets(TOPIC, [0]) and not sick.refuses_connections(),
            "the broker serves old and new connections",
            2 * SHORT_SESSION_SECONDS,
        )
        load.wait_for_every_partition()
        assert not any(broker.log_lines("refuses client connections") for broker in cluster.brokers)
        sick.controller.start()


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize(
    ("layout", "shards"),
    [
        (Layout.VOTER, 4),
        long(Layout.ACTIVE_CONTROLLER, 1),
        long(Layout.KAFKA_CONTROLLER, 4),
        long(Layout.KAFKA_BROKERS, 4),
    ],
)
def test_a_leader_that_its_followers_cannot_reach_hands_over(new_cluster, layout, shards):
    sick = start(new_cluster, layout, shards)
    with sick.load() as load:
        sick.network.block((peer.id, sick.node.id, sick.node.port) for peer in sick.peers)
        wait_until(lambda: not sick.leads(), "the peers lead every partition")
        load.wait_for_every_partition()
        assert sick.network.dropped()
        sick.wait_for_log_line("its followers cannot reach it")
        assert not sick.is_fenced()
        sick.network.heal()


@pytest.mark.long
@pytest.mark.isolated
@pytest.mark.parametrize(
    ("layout", "shards"), [(Layout.VOTER, 4), long(Layout.ACTIVE_CONTROLLER, 1), long(Layout.KAFKA_CONTROLLER, 4)]
)
def test_dropped_connections_are_replaced(new_cluster, layout, shards):
    sick = start(new_cluster, layout, shards)
    others = [node for node in sick.cluster.nodes if node is not sick.node]

    def change_config(retention_ms):
        """The broker forwards the request, and keeps the idle connection."""
        Admin([sick.node]).alter_topic(TOPIC, {"retention.ms": retention_ms})

    def opened_by(node, peers):
        established = network.connections(node.id, [peer.id for peer in peers])
        return {found for found in established if found.local_port not in (node.port, node.controller_port)}

    def opened():
        return opened_by(sick.node, others).union(*(opened_by(other, [sick.node]) for other in others))

    with sick.load() as load:
        change_config(10**9)
        dead = opened()
        assert {found.peer_port for found in dead} >= {broker.port for broker in sick.cluster.brokers}
        sick.network.drop(dead)
        wait_until(lambda: not dead & opened(), "the nodes close the dead connections", DEAD_CONNECTION_SECONDS, 0.5)
        assert sick.network.dropped()
        load.wait_for_every_partition()
        change_config(2 * 10**9)
