"""Three nodes give the responses of three nodes of Apache Kafka, field by field, where only a cluster can fail."""

import collections
import random
import uuid

import pytest

import paths
from compare import Known, differences
from harness import KafkaNode
from harness.connection import MESSAGES
from judge import Judge, reporter, summary
from sequences import TOPIC, Run, fetch, produce, topic_at
from side import Ref, Side
from values import QUEUE, Maker, batch

KNOWN = Known(*(paths.SCRIPTS / f"differential/known-differences{suffix}.txt" for suffix in ("", "-cluster")))
METADATA_TOPIC_ID = uuid.UUID(int=1)
LEADER, FOLLOWER, STOPPED = NODE_IDS = 1, 2, 3
COMPACT = {"cleanup.policy": "compact"}
# The assignment and the configs of each topic. The later comments say what holds once node 3 has stopped.
TOPICS = {
    TOPIC: ([[1, 2]] * 3, {}),
    "beta": ([[1, 2]], COMPACT),
    "with.dot": ([[1, 2]], {}),
    QUEUE: ([[1, 2]], {}),
    "trimmed": ([[1, 2]], {}),
    "__consumer_offsets": ([[1, 2]], COMPACT),
    "__share_group_state": ([[1, 2]], {}),
    "__transaction_state": ([[3]], COMPACT),  # no coordinator
    "moved": ([[3, 1, 2]], {}),  # a new leader epoch
    "elsewhere": ([[3, 1]], {}),  # likewise, and node 2 has no replica
    "short": ([[1, 3]], {"min.insync.replicas": 2}),  # an eligible leader replica
    "offline": ([[3]], {}),
}
SETTINGS = {
    "auto.create.topics.enable": False,
    "broker.session.timeout.ms": 120_000,  # a busy machine fences no broker
    "controller.quorum.fetch.timeout.ms": 20_000,
    "replica.lag.time.max.ms": 120_000,
    "replica.selector.class": "org.apache.kafka.common.replica.RackAwareReplicaSelector",
    "offsets.topic.num.partitions": 1,
    "transaction.state.log.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
}
PARTITION_APIS = "Produce Fetch ListOffsets OffsetForLeaderEpoch DeleteRecords DescribeProducers WriteTxnMarkers"
GROUP_APIS = """OffsetCommit OffsetFetch OffsetDelete JoinGroup SyncGroup Heartbeat LeaveGroup DescribeGroups
    DeleteGroups ConsumerGroupHeartbeat ConsumerGroupDescribe ShareGroupHeartbeat ShareGroupDescribe
    StreamsGroupHeartbeat StreamsGroupDescribe DescribeShareGroupOffsets AlterShareGroupOffsets
    DeleteShareGroupOffsets InitializeShareGroupState ReadShareGroupState ReadShareGroupStateSummary
    WriteShareGroupState DeleteShareGroupState"""
TRANSACTION_APIS = "AddPartitionsToTxn AddOffsetsToTxn EndTxn DescribeTransactions"
REQUESTS_PER_VERSION = 3
NO_RACK = {"ConsumerGroupHeartbeat": {"rack_id": None}}  # the generated one is empty, which is invalid
NO_EPOCH, STALE_EPOCH, CURRENT_EPOCH, FUTURE_EPOCH = -1, 0, 1, 9


class Comparison:
    """Both clusters, and a judge for each pair of nodes with the same id."""

    def __init__(self, ours, kafka):
        self.clusters = ours, kafka
        self.report = reporter(collections.Counter())
        self.ids = [({"new group": "queue-readers"}, {}) for _ in self.clusters]
        pairs = zip(ours.nodes, kafka.nodes, strict=True)
        self.judges = {pair[0].id: self.judge(node.port for node in pair) for pair in pairs}

    def judge(self, ports):
        sides = [Side(name, port, MESSAGES) for name, port in zip(("Millrace", "Kafka"), ports, strict=True)]
        for side, ids in zip(sides, self.ids, strict=True):
            side.variables, side.symbols = ids
        return Judge(*sides, MESSAGES, KNOWN, self.report, not_yet=())

    def runs(self, node_id, api):
        """One for each version of the API."""
        judge = self.judges[node_id]
        return [Run(judge, age) for age in range(len(judge.versions(api)))]

    def newest(self, node_id):
        return Run(self.judges[node_id], 0)

    def generated(self, node_id, apis):
        judge = self.judges[node_id]
        for api in apis.split():
            maker = Maker(random.Random(api), MESSAGES["request", judge.keys[api]])
            for version in list(judge.versions(api)) * REQUESTS_PER_VERSION:
                judge.ask(api, version, maker.request(version, odd_share=0) | NO_RACK.get(api, {}))


@pytest.mark.long
def test_error_responses_equal_kafkas(cluster, new_cluster):
    kafka = new_cluster(node_type=KafkaNode)
    for each in (kafka, cluster):
        start(each)
    comparison = Comparison(cluster, kafka)
    for step in (fill, wrong_broker, wrong_coordinator, replica_reads, rejected_batches, quorum_follower):
        step(comparison)
    for step in (paused_follower, stop_broker, descriptions, leader_epochs, unavailable_partitions):
        step(comparison)
    unexplained = sum(map(summary, comparison.judges.values()))
    assert not unexplained, "the output lists the differences"


def start(cluster):
    for node_id in NODE_IDS:
        cluster.add(settings={"broker.rack": f"rack-{node_id}"})
    cluster.start(settings=SETTINGS)
    for topic, (assignment, configs) in TOPICS.items():
        cluster.admin.create_topic(topic, assignment=assignment, configs=configs)


def fill(comparison):
    run = comparison.newest(LEADER)
    for topic, (assignment, _) in TOPICS.items():
        request = {"topics": [{"name": topic}]}
        for node_id in NODE_IDS:
            known = comparison.judges[node_id].until("Metadata", request, lambda got: got["topics"][0]["partitions"])
        run.note(f"topic {topic}", known, lambda response: response["topics"][0]["topic_id"])
        for partition, replicas in enumerate([] if topic.startswith("__") else assignment):
            produce(comparison.newest(replicas[0]), topic, partition, batch((b"one", b"two", b"three")))
    trimmed = {"name": "trimmed", "partitions": [{"partition_index": 0, "offset": 1}]}
    run.ask("DeleteRecords", {"topics": [trimmed], "timeout_ms": 60_000})


def wrong_broker(comparison):
    for node_id in (FOLLOWER, STOPPED):
        comparison.generated(node_id, PARTITION_APIS)
        share_requests(comparison, node_id, QUEUE)
    responses = produce(comparison.newest(FOLLOWER))
    for response, cluster in zip(responses, comparison.clusters, strict=True):
        assert [f"{node['host']}:{node['port']}" for node in response["node_endpoints"]] == [cluster.nodes[0].address]


def share_requests(comparison, node_id, topic):
    acknowledged = {"acknowledgement_batches": [{"first_offset": 0, "last_offset": 0, "acknowledge_types": [1]}]}
    steps = [("ShareFetch", {}), ("ShareFetch", acknowledged), ("ShareAcknowledge", acknowledged)]
    for run in comparison.runs(node_id, "ShareFetch"):
        member = {"group_id": "queue-readers", "member_id": run.name(topic), "max_records": 1, "batch_size": 1}
        for epoch, (api, partition) in enumerate(steps):
            topics = [{"topic_id": Ref(f"topic {topic}"), "partitions": [partition]}]
            run.ask(api, {**member, "share_session_epoch": epoch, "topics": topics})


def wrong_coordinator(comparison):
    for node_id in (FOLLOWER, STOPPED):
        comparison.generated(node_id, GROUP_APIS)
    transaction_requests(comparison)


def transaction_requests(comparison):
    comparison.generated(FOLLOWER, TRANSACTION_APIS)
    for run in comparison.runs(FOLLOWER, "InitProducerId"):
        run.ask("InitProducerId", {"transactional_id": "t-1", "transaction_timeout_ms": 60_000})
    for run in comparison.runs(FOLLOWER, "FindCoordinator"):
        for key_type in (0, 1):
            run.ask("FindCoordinator", {"key_type": key_type, "key": "any", "coordinator_keys": ["any"]})


def fetch_partition(run, topic, partition, replica_id=-1, **fields):
    def request(version):
        partitions = [{"partition_max_bytes": 1 << 20, **partition}]
        topics = [{**topic_at(version, 13, "topic", topic), "partitions": partitions}]
        return {"replica_id": replica_id, "replica_state": state, "topics": topics, **fields}

    state = {"replica_id": replica_id, "replica_epoch": -1}
    run.ask("Fetch", request)


def replica_reads(comparison):
    """The preferred read replica, the diverging epoch, and offsets outside the log."""
    for node_id in (LEADER, FOLLOWER):
        for run in comparison.runs(node_id, "Fetch"):
            for rack in NODE_IDS:
                fetch(run, rack_id=f"rack-{rack}")
    for run in comparison.runs(LEADER, "Fetch"):
        fetch(run, "trimmed", offset=0)
        for replica_id in (-1, FOLLOWER):
            fetch_partition(run, TOPIC, {"fetch_offset": 99, "last_fetched_epoch": 0}, replica_id)
            fetch_partition(run, "trimmed", {"fetch_offset": 99}, replica_id)
        for epoch in (NO_EPOCH, 0):
            fetch_partition(run, TOPIC, {"current_leader_epoch": epoch}, replica_id=STOPPED)


def rejected_batches(comparison):
    producer = 1 << 40
    produce(comparison.newest(LEADER), "trimmed", records=batch(producer=(producer, 1, 0)))
    for run in comparison.runs(LEADER, "Produce"):
        for epoch, sequence in ((1, 9), (0, 2)):
            produce(run, "trimmed", records=batch(producer=(producer, epoch, sequence)))
        produce(run, "beta", records=batch(key=None))
        transactional_produce(run)


def transactional_produce(run):
    produce(run, records=batch(producer=(1 << 41, 0, 0), transactional=True), transactional_id="t-1")


def quorum_follower(comparison):
    """A voter that does not lead names the leader and its address. Kafka fails on such a FetchSnapshot."""
    partition = {"replica_id": 9, "leader_id": 9, "current_leader_epoch": 0, "pre_vote": True}
    names = dict.fromkeys(["topic", "topic_name"], "__cluster_metadata")
    request = {"topics": [{**names, "topic_id": METADATA_TOPIC_ID, "partitions": [partition]}]}
    quorums = [cluster.admin.call("DescribeQuorum", 2, request) for cluster in comparison.clusters]
    leaders = [quorum["topics"][0]["partitions"][0]["leader_id"] for quorum in quorums]
    followers = [each.nodes[leader % len(NODE_IDS)] for each, leader in zip(comparison.clusters, leaders, strict=True)]
    judge = comparison.judges["quorum"] = comparison.judge(node.controller_port for node in followers)
    for api in ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "Fetch", "DescribeQuorum"):
        version, sides = judge.versions(api)[-1], (judge.ours, judge.theirs)
        responses = [without_election(side.ask(judge.keys[api], version, request)) for side in sides]
        judge.count(api, version, differences(*responses, *sides), request)


def without_election(value, field=""):
    """Each quorum has its own leader and epoch, so only their presence is compared."""
    if isinstance(value, dict):
        return {name: without_election(inner, name) for name, inner in value.items()}
    if isinstance(value, list):
        return [without_election(inner) for inner in value]
    return "<set>" if field in ("leader_id", "leader_epoch", "node_id") and value > 0 else value


def paused_follower(comparison):
    """Requests that time out after the leader has changed its log."""
    ours, kafka = (cluster.nodes[FOLLOWER - 1] for cluster in comparison.clusters)
    run = comparison.newest(LEADER)
    with ours.paused(), kafka.paused():
        data = {"topic_id": Ref("topic trimmed"), "partition_data": [{"index": 0, "records": batch()}]}
        run.ask("Produce", {"acks": -1, "timeout_ms": 50, "topic_data": [data]})
        trimmed = {"name": "trimmed", "partitions": [{"partition_index": 0, "offset": 2}]}
        run.ask("DeleteRecords", {"topics": [trimmed], "timeout_ms": 50})


def stop_broker(comparison):
    for cluster in comparison.clusters:
        cluster.nodes[STOPPED - 1].stop()
    for node_id in (LEADER, FOLLOWER):
        comparison.judges[node_id].until("Metadata", {"topics": []}, lambda got: len(got["brokers"]) == 2)


def descriptions(comparison):
    """Offline replicas, eligible leader replicas and fenced brokers."""
    topics = [{"name": topic} for topic in TOPICS]
    partitions = [{"topic": topic, "partitions": [0]} for topic in ("moved", "short", "offline")]
    requests = [
        ("Metadata", {"topics": topics}),
        ("DescribeTopicPartitions", {"topics": topics, "response_partition_limit": 100}),
        ("DescribeCluster", {"endpoint_type": 1, "include_fenced_brokers": True}),
        ("ElectLeaders", {"election_type": 0, "topic_partitions": partitions}),
        ("ElectLeaders", {"election_type": 1, "topic_partitions": partitions}),
        ("CreateTopics", {"topics": [{"name": "wide", "num_partitions": 1, "replication_factor": 4}]}),
    ]
    for api, request in requests:
        for run in comparison.runs(FOLLOWER, api):
            run.ask(api, {**request, "timeout_ms": 60_000})


def leader_epochs(comparison):
    for node_id, topic in ((LEADER, "moved"), (FOLLOWER, "moved"), (FOLLOWER, "elsewhere")):
        for epoch in (NO_EPOCH, STALE_EPOCH, CURRENT_EPOCH, FUTURE_EPOCH):
            reads(comparison, node_id, topic, epoch)
    for run in comparison.runs(FOLLOWER, "Fetch"):
        for epoch in (STALE_EPOCH, CURRENT_EPOCH, FUTURE_EPOCH):
            fetch_partition(run, "moved", {"current_leader_epoch": epoch}, replica_id=STOPPED)


def reads(comparison, node_id, topic, epoch=NO_EPOCH):
    partition = {"current_leader_epoch": epoch, "leader_epoch": 0, "timestamp": -1}
    for run in comparison.runs(node_id, "Fetch"):
        fetch_partition(run, topic, partition)
    for api in ("ListOffsets", "OffsetForLeaderEpoch"):
        for run in comparison.runs(node_id, api):
            run.ask(api, {"replica_id": -1, "topics": [{"name": topic, "topic": topic, "partitions": [partition]}]})


def unavailable_partitions(comparison):
    """Below `min.insync.replicas`, without a leader, and without a coordinator."""
    for run in comparison.runs(LEADER, "Produce"):
        for topic, acks in (("short", -1), ("short", 1), ("offline", -1)):
            produce(run, topic, acks=acks)
        transactional_produce(run)
    for topic in ("short", "offline"):
        reads(comparison, LEADER, topic)
    share_requests(comparison, LEADER, "offline")
    transaction_requests(comparison)
