"""For each API, requests and the permissions that affect them.

A permission (`right` in the code) is an operation and a resource: the topics `one` and `two`, the groups `club` and `team`, the
transactional ids `deal` and `sale`, each as a prefix, or the `cluster`. A request has the fields of all versions; each version uses its
own."""
from __future__ import annotations

import dataclasses
import functools
from collections.abc import Callable

import acls
import usual
from caller import Fields, errors, soon
from logins import SCRAM_256, Login
from pair import Pair
from sequences import Batch
from side import Ref
from values import UNKNOWN_ID, batch

TOPICS, GROUPS, TRANSACTIONS = ["one", "two"], ["club", "team"], ["deal", "sale"]
WITH_MISSING = [*TOPICS, "one-missing"]
TOPIC, BROKER, LOGGER, METRICS, GROUP = 2, 4, 8, 16, 32  # resources with settings
NO_NODE = 99
QUORUM = {"cluster_id": "another", "topics": [{"topic_name": "__cluster_metadata", "name": "__cluster_metadata", "partitions": [{}]}]}


@dataclasses.dataclass
class Case:
    """A request that is a function gets a number that no other has, and so does `prepare`, which the super user does before it.
    `effect` is what the super user asks afterwards, to see that the same was done and left undone."""
    api: str
    rights: str
    request: Fields | Callable[[int], Fields]
    versions: range = range(100)
    prepare: Callable[[Pair, int], None] | None = None
    effect: tuple[str, int, Fields] | None = None
    begin: Callable[[Pair, int], None] | None = None  # like `prepare`, but by the user, on the same connection
    label: str = ""  # for known differences


def since(version: int) -> range:
    return range(version, 100)


def topic_id(name: str) -> object:
    return UNKNOWN_ID if name.endswith("missing") else Ref(f"topic {name}")


def topics(names: list[str] = WITH_MISSING, **fields: object) -> list[Fields]:
    return [{"name": name, "topic": name, "topic_name": name, "topic_id": topic_id(name), **fields} for name in names]


def produce(records: object, transactional_id: str | None = None) -> Fields:
    return {"transactional_id": transactional_id, "acks": -1, "timeout_ms": 30_000,
            "topic_data": topics(partition_data=[{"records": records}])}


def fetch(replica: int) -> Fields:
    return {"replica_id": replica, "replica_state": {"replica_id": replica}, "topics": topics(partitions=[{"partition_max_bytes": 1000}])}


def metadata(named: list[Fields] | None, creates: bool = False) -> Fields:
    return {"topics": named, "allow_auto_topic_creation": creates, "include_cluster_authorized_operations": True,
            "include_topic_authorized_operations": True}


def commit(group: str, offset: int) -> Fields:
    return {"group_id": group, "topics": topics(partitions=[{"committed_offset": offset}])}


def offsets(named: list[Fields] | None) -> Fields:
    return {"group_id": "club", "topics": named, "groups": [{"group_id": group, "topics": named} for group in GROUPS]}


def coordinators(key_type: int, keys: list[str]) -> Fields:
    return {"key_type": key_type, "key": keys[0], "coordinator_keys": keys}


def subscription(group: str, names: list[str]) -> Fields:
    return {"group_id": group, "member_id": "m" * 21 + "g", "rebalance_timeout_ms": 600_000, "subscribed_topic_names": names,
            "topic_partitions": []}


def producer(transactional_id: str | None) -> Fields:
    return {"transactional_id": transactional_id, "transaction_timeout_ms": 900_000}


def within_deal(number: int) -> Fields:
    return {"transactional_id": f"deal-{number}", "producer_id": Ref(f"producer {number}"), "producer_epoch": 0}


def added(number: int, names: list[str]) -> Fields:
    transaction = {**within_deal(number), "topics": topics(names, partitions=[0])}
    return {"transactions": [transaction], **{f"v3_and_below_{name}": value for name, value in transaction.items()}}


def settings(types: list[int], number: int = 0) -> Fields:
    """Changes one setting of each resource of these types, or describes it."""
    known = [*((TOPIC, name, "max.message.bytes") for name in WITH_MISSING), (GROUP, "club", "consumer.heartbeat.interval.ms"),
             (BROKER, "", "max.connections"), (BROKER, "1", "max.connections"), (METRICS, "metrics", "interval.ms"), (LOGGER, "1", "none")]
    return {"resources": [{"resource_type": kind, "resource_name": name, "configuration_keys": [key],
                           "configs": [{"name": key, "value": str(5000 + number)}]} for kind, name, key in known if kind in types]}


def stray_acl(number: int) -> acls.Acl:
    return acls.Acl("User:stray", acls.Operation.READ, acls.Kind.TOPIC, f"stray-{number}")


def wait_for_coordinators(pair: Pair) -> None:
    asked = [("FindCoordinator", 4, coordinators(0, GROUPS)), ("FindCoordinator", 4, coordinators(1, TRANSACTIONS)),
             ("ListGroups", 4, {}), ("ListTransactions", 0, {}), ("InitProducerId", 4, producer(None))]
    soon("the coordinators serve", lambda: not errors([admin.call(*request) for admin in pair.admins for request in asked]))


def new_producer(pair: Pair, number: int) -> None:
    pair.note(f"producer {number}", pair.ask("InitProducerId", 4, producer(f"deal-{number}")), "producer_id")


def open_deal(pair: Pair, number: int) -> None:
    new_producer(pair, number)
    pair.ask("AddPartitionsToTxn", 3, added(number, TOPICS))


def deal_with_offsets(pair: Pair, number: int) -> None:
    new_producer(pair, number)
    pair.ask("AddOffsetsToTxn", 3, {**within_deal(number), "group_id": "club-dealing"})


def new_topic(pair: Pair, number: int) -> None:
    pair.create_topic(f"one-{number}")


def commit_all(pair: Pair, number: int) -> None:
    for group in GROUPS:
        pair.ask("OffsetCommit", 8, commit(group, number))


def write_all(pair: Pair, _number: int) -> None:
    pair.ask("Produce", 9, produce(batch()))


def new_acl(pair: Pair, number: int) -> None:
    pair.ask("CreateAcls", 3, acls.creation(stray_acl(number)))


NAMELESS = stray_acl(0)._replace(resource_name="")
STRAYS = acls.EVERY._replace(principal="User:stray")
MEMBER: Fields = {"group_id": "club-stable", "generation_id": 1, "member_id": Ref("member")}
ENDS = "ListOffsets", 7, usual.ends(*TOPICS)
STARTS = "ListOffsets", 7, {"replica_id": -1, "topics": topics(partitions=[{"timestamp": -2}])}
OFFSETS = "OffsetFetch", 8, offsets(None)
ALL_TOPICS = "Metadata", 1, {"topics": None}
OPEN_DEALS = "ListTransactions", 0, {"state_filters": ["Ongoing"]}
STRAY_ACLS = "DescribeAcls", 3, STRAYS.as_filter()
STRAY_QUOTA = "DescribeClientQuotas", 1, {"components": [{"entity_type": "user", "match": "stray"}]}
STRAY_USER = "DescribeUserScramCredentials", 0, {"users": [{"name": "stray"}]}

LOOKING = [
    Case("Fetch", "READ one, READ two", fetch(-1)),
    Case("Fetch", "CLUSTER_ACTION cluster, READ one", {**fetch(NO_NODE), "topics": topics(partitions=[{"partition": 9}])}),
    Case("ListOffsets", "DESCRIBE one, DESCRIBE two", usual.ends(*WITH_MISSING)),
    Case("OffsetForLeaderEpoch", "DESCRIBE one, CLUSTER_ACTION cluster", {"topics": topics(partitions=[{}])}),
    Case("Metadata", "DESCRIBE one, DESCRIBE cluster", metadata(None), since(1)),
    Case("Metadata", "DESCRIBE one", metadata([]), range(1)),
    Case("Metadata", "DESCRIBE one, WRITE two", metadata([{"name": name} for name in [*WITH_MISSING, "one bad!"]]), since(4)),
    Case("Metadata", "DESCRIBE one", metadata([{"name": None, "topic_id": topic_id(name)} for name in WITH_MISSING]), since(12)),
    Case("DescribeTopicPartitions", "DESCRIBE one, READ two", {"topics": topics()}),
    Case("DescribeTopicPartitions", "DESCRIBE one, DESCRIBE two", {"topics": []}),
    Case("DescribeTopicPartitions", "DESCRIBE one, DESCRIBE two", {"topics": [], "response_partition_limit": 1}),
    Case("DescribeProducers", "READ one, READ two", {"topics": topics(partition_indexes=[0])}),
    Case("OffsetFetch", "DESCRIBE club, DESCRIBE one", offsets(topics(partition_indexes=[0]))),
    Case("OffsetFetch", "DESCRIBE club, DESCRIBE one", offsets(None), since(2)),
    Case("FindCoordinator", "DESCRIBE club", coordinators(0, GROUPS)),
    Case("FindCoordinator", "DESCRIBE deal", coordinators(1, TRANSACTIONS), since(1)),
    Case("DescribeGroups", "DESCRIBE club, READ team",
         {"groups": [*GROUPS, "club-stable", "club-missing"], "include_authorized_operations": True}),
    Case("ListGroups", "DESCRIBE club, DESCRIBE cluster", {}),
    Case("ConsumerGroupDescribe", "DESCRIBE club, DESCRIBE one, DESCRIBE two",
         {"group_ids": ["club-modern", "club-missing", "team"], "include_authorized_operations": True}),
    Case("DescribeTransactions", "DESCRIBE deal, DESCRIBE one", {"transactional_ids": ["deal-0", "deal-missing", "sale"]}),
    Case("ListTransactions", "DESCRIBE deal, DESCRIBE cluster", {}),
    Case("DescribeConfigs", "DESCRIBE_CONFIGS one, DESCRIBE_CONFIGS club, DESCRIBE_CONFIGS cluster",
         settings([TOPIC, GROUP, BROKER, METRICS, LOGGER])),
    Case("ListConfigResources", "DESCRIBE_CONFIGS cluster", {"resource_types": [TOPIC]}),
    Case("DescribeAcls", "DESCRIBE cluster", STRAY_ACLS[2]),
    Case("DescribeLogDirs", "DESCRIBE cluster", {"topics": topics(TOPICS, partitions=[0])}),
    Case("ListPartitionReassignments", "DESCRIBE cluster", {}),
    Case("DescribeQuorum", "DESCRIBE cluster", {"topics": [{"topic_name": "one", "partitions": [{}]}]}),
    Case("DescribeClientQuotas", "DESCRIBE_CONFIGS cluster", STRAY_QUOTA[2]),
    Case("DescribeUserScramCredentials", "DESCRIBE cluster", STRAY_USER[2]),
    Case("DescribeCluster", "DESCRIBE cluster, ALTER cluster", {"include_cluster_authorized_operations": True}),
]
RECORDS_AND_GROUPS = [
    Case("Produce", "WRITE one, WRITE two", produce(batch()), since(3), effect=ENDS),
    Case("DeleteRecords", "DELETE one, DELETE two", {"topics": topics(partitions=[{"offset": -1}]), "timeout_ms": 30_000},
         prepare=write_all, effect=STARTS),
    Case("OffsetCommit", "READ club, READ one, READ two", lambda number: commit("club", number), effect=OFFSETS),
    Case("OffsetDelete", "DELETE club, READ one", commit("club", 0), prepare=commit_all, effect=OFFSETS),
    Case("DeleteGroups", "DELETE club, DELETE team", {"groups_names": [*GROUPS, "club-missing"]}, prepare=commit_all, effect=OFFSETS),
    Case("JoinGroup", "READ club", lambda number: usual.join(f"club-{number}")),
    Case("SyncGroup", "READ club", {**MEMBER, "protocol_type": "tests", "protocol_name": "range"}),
    Case("Heartbeat", "READ club", MEMBER),
    Case("LeaveGroup", "READ club", {**MEMBER, "member_id": "nobody", "members": [{"member_id": "nobody"}]}),
    Case("ConsumerGroupHeartbeat", "READ club, DESCRIBE one, DESCRIBE two",
         lambda number: subscription(f"club-new-{number}", WITH_MISSING)),
]
TRANSACTING = [
    Case("InitProducerId", "IDEMPOTENT_WRITE cluster, WRITE one", producer(None)),
    Case("InitProducerId", "WRITE deal, IDEMPOTENT_WRITE cluster", lambda number: producer(f"deal-{number}")),
    Case("AddPartitionsToTxn", "WRITE deal, WRITE one, WRITE two", lambda number: added(number, TOPICS), range(4), new_producer,
         OPEN_DEALS),
    Case("AddPartitionsToTxn", "WRITE deal, WRITE one", added(0, WITH_MISSING), range(4)),
    Case("AddPartitionsToTxn", "WRITE deal", {**added(0, []), "v3_and_below_topics": [{"name": "__consumer_offsets", "partitions": [0]}]},
         range(4)),
    Case("AddPartitionsToTxn", "CLUSTER_ACTION cluster", lambda number: added(number, TOPICS), since(4), new_producer, OPEN_DEALS),
    Case("AddOffsetsToTxn", "WRITE deal, READ club", lambda number: {**within_deal(number), "group_id": "club"}, prepare=new_producer,
         effect=OPEN_DEALS),
    Case("TxnOffsetCommit", "WRITE deal, READ club, READ one", lambda number: within_deal(number) | commit("club-dealing", number),
         prepare=deal_with_offsets),
    Case("Produce", "WRITE deal, WRITE one", lambda number: produce(Batch(f"producer {number}", 0, 0, True), f"deal-{number}"), since(3),
         open_deal, ENDS),
    # it is the batch that makes a request transactional, and not the field
    Case("Produce", "WRITE one", produce(batch(), "sale"), since(3), effect=ENDS),
    Case("Produce", "", produce(Batch("producer 0", 0, 0, True)), since(3), effect=ENDS),
    Case("WriteTxnMarkers", "ALTER cluster, CLUSTER_ACTION cluster",
         {"markers": [{"producer_id": 1 << 40, "topics": topics(partition_indexes=[0])}]}, effect=ENDS),
    Case("EndTxn", "WRITE deal", lambda number: {**within_deal(number), "committed": True}, prepare=open_deal, effect=OPEN_DEALS),
]
ADMINISTERING = [
    *(Case(api, rights, functools.partial(settings, types), effect=("DescribeConfigs", 4, settings(types)))
      for api in ("AlterConfigs", "IncrementalAlterConfigs")
      for rights, types in [("ALTER_CONFIGS one, ALTER_CONFIGS club", [TOPIC, GROUP]), ("ALTER_CONFIGS cluster", [BROKER, METRICS])]),
    Case("IncrementalAlterConfigs", "ALTER_CONFIGS cluster, CLUSTER_ACTION cluster", settings([LOGGER]), label="loggers"),
    Case("CreateAcls", "ALTER cluster", lambda number: acls.creation(stray_acl(number), NAMELESS), effect=STRAY_ACLS),
    Case("DeleteAcls", "ALTER cluster", lambda number: acls.deletion(stray_acl(number)), prepare=new_acl, effect=STRAY_ACLS),
    Case("AlterClientQuotas", "ALTER_CONFIGS cluster", lambda number: usual.quota("user", "stray", "producer_byte_rate", number),
         effect=STRAY_QUOTA),
    Case("AlterUserScramCredentials", "ALTER cluster",
         lambda number: {"upsertions": [Login.of("stray", SCRAM_256).credential() | {"iterations": 4096 + number}],
                         "deletions": [{"name": "missing", "mechanism": 1}]}, effect=STRAY_USER),
    Case("AlterReplicaLogDirs", "ALTER cluster", {"dirs": [{"path": "/nowhere", "topics": topics(TOPICS, partitions=[0])}]}),
    Case("ElectLeaders", "ALTER cluster", {"topic_partitions": topics(partitions=[0])}),
    Case("AlterPartitionReassignments", "ALTER cluster", {"topics": topics(partitions=[{}])}),
    Case("UpdateFeatures", "ALTER cluster", {"feature_updates": [{"feature": "group.version", "max_version_level": 1}]}),
    Case("UnregisterBroker", "ALTER cluster", {"broker_id": NO_NODE}),
    Case("UnregisterController", "ALTER cluster", {"controller_id": NO_NODE}),
    Case("AddRaftVoter", "ALTER cluster", {"cluster_id": "another", "voter_id": NO_NODE, "timeout_ms": 30_000}),
    Case("RemoveRaftVoter", "ALTER cluster", {"cluster_id": "another", "voter_id": NO_NODE}),
    Case("CreatePartitions", "ALTER one", lambda number: {"topics": topics([f"one-{number}", "one-missing", "two-missing"], count=2,
         assignments=None), "timeout_ms": 30_000}, prepare=new_topic, effect=ALL_TOPICS),
    Case("DeleteTopics", "DELETE one, DESCRIBE one, DELETE cluster",
         lambda number: {"topic_names": (names := [f"one-{number}", "one-missing", "two-missing"]),
                         "topics": [{"name": name} for name in names], "timeout_ms": 30_000}, prepare=new_topic, effect=ALL_TOPICS),
    Case("DeleteTopics", "DELETE one, DESCRIBE one, DELETE cluster",
         lambda number: {"topics": [{"topic_id": topic_id(name)} for name in (f"one-{number}", "missing")], "timeout_ms": 30_000},
         since(6), new_topic, ALL_TOPICS),
    Case("CreateTopics", "CREATE one, DESCRIBE_CONFIGS one, CREATE cluster", lambda number: usual.new_topics(f"one-{number}", "two"),
         effect=ALL_TOPICS),
    Case("Metadata", "DESCRIBE one, CREATE one, CREATE cluster",
         lambda number: metadata([{"name": f"one-{number}"}, {"name": "two"}], True),
         effect=ALL_TOPICS),
]
OF_BROKERS = [*LOOKING, *RECORDS_AND_GROUPS, *TRANSACTING, *ADMINISTERING]

# Requests between nodes name a cluster or a broker that does not exist, so that they change nothing where they are allowed.
OF_CONTROLLERS = [
    *(Case(api, "CLUSTER_ACTION cluster", QUORUM) for api in ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot",
                                                              "UpdateRaftVoter")),
    *(Case(api, "CLUSTER_ACTION cluster", {"broker_id": NO_NODE, "cluster_id": "another", "topics": [{"topic_id": UNKNOWN_ID}]})
      for api in ("AlterPartition", "BrokerRegistration", "BrokerHeartbeat", "AllocateProducerIds", "AssignReplicasToDirs")),
    Case("Fetch", "CLUSTER_ACTION cluster", {"cluster_id": "another"}, since(12)),
    Case("ControllerRegistration", "CLUSTER_ACTION cluster", {"controller_id": NO_NODE, "incarnation_id": UNKNOWN_ID}),
    Case("Envelope", "CLUSTER_ACTION cluster", {"client_host_address": bytes([127, 0, 0, 1])}),
    Case("DescribeCluster", "DESCRIBE cluster, ALTER cluster", {"endpoint_type": 2, "include_cluster_authorized_operations": True},
         since(1)),
]
