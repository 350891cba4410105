"""For each API, requests and the permissions that affect them. `case_requests` says how to read a case."""

import functools

from harness import acls, messages
from logins import SCRAM_256, Login
from sequences import Batch
from side import Ref
from tests.authorization.case_requests import (
    BROKER,
    GROUP,
    GROUP_KEY,
    GROUPS,
    LOGGER,
    METRICS,
    TOPIC,
    TOPICS,
    TRANSACTION_KEY,
    TRANSACTIONS,
    WITH_MISSING,
    Case,
    add_partitions,
    commit,
    commit_all,
    configs,
    coordinators,
    fetch,
    in_transaction,
    metadata,
    new_acl,
    new_producer,
    new_topic,
    offsets,
    open_transaction,
    open_transaction_with_offsets,
    produce,
    producer,
    since,
    stray_acl,
    subscription,
    topic_id,
    topics,
    write_all,
)
from values import UNKNOWN_ID, batch

NO_NODE = 99
QUORUM = {
    "cluster_id": "another",
    "topics": [{"topic_name": "__cluster_metadata", "name": "__cluster_metadata", "partitions": [{}]}],
}
NAMELESS = stray_acl(0)._replace(resource_name="")
STRAYS = acls.EVERY._replace(principal="User:stray")
MEMBER = {"group_id": "club-stable", "generation_id": 1, "member_id": Ref("member")}
ENDS = "ListOffsets", 7, messages.list_offsets(*TOPICS)
STARTS = "ListOffsets", 7, {"replica_id": -1, "topics": topics(partitions=[{"timestamp": -2}])}
OFFSETS = "OffsetFetch", 8, offsets(None)
ALL_TOPICS = "Metadata", 1, {"topics": None}
OPEN_TRANSACTIONS = "ListTransactions", 0, {"state_filters": ["Ongoing"]}
STRAY_ACLS = "DescribeAcls", 3, STRAYS.as_filter()
STRAY_QUOTA = "DescribeClientQuotas", 1, {"components": [{"entity_type": "user", "match": "stray"}]}
STRAY_USER = "DescribeUserScramCredentials", 0, {"users": [{"name": "stray"}]}

READING = [
    Case("Fetch", "READ one, READ two", fetch(-1)),
    Case(
        "Fetch", "CLUSTER_ACTION cluster, READ one", {**fetch(NO_NODE), "topics": topics(partitions=[{"partition": 9}])}
    ),
    Case("ListOffsets", "DESCRIBE one, DESCRIBE two", messages.list_offsets(*WITH_MISSING)),
    Case("OffsetForLeaderEpoch", "DESCRIBE one, CLUSTER_ACTION cluster", {"topics": topics(partitions=[{}])}),
    Case("Metadata", "DESCRIBE one, DESCRIBE cluster", metadata(None), since(1)),
    Case("Metadata", "DESCRIBE one", metadata([]), range(1)),
    Case(
        "Metadata",
        "DESCRIBE one, WRITE two",
        metadata([{"name": name} for name in [*WITH_MISSING, "one bad!"]]),
        since(4),
    ),
    Case(
        "Metadata",
        "DESCRIBE one",
        metadata([{"name": None, "topic_id": topic_id(name)} for name in WITH_MISSING]),
        since(12),
    ),
    Case("DescribeTopicPartitions", "DESCRIBE one, READ two", {"topics": topics()}),
    Case("DescribeTopicPartitions", "DESCRIBE one, DESCRIBE two", {"topics": []}),
    Case("DescribeTopicPartitions", "DESCRIBE one, DESCRIBE two", {"topics": [], "response_partition_limit": 1}),
    Case("DescribeProducers", "READ one, READ two", {"topics": topics(partition_indexes=[0])}),
    Case("OffsetFetch", "DESCRIBE club, DESCRIBE one", offsets(topics(partition_indexes=[0]))),
    Case("OffsetFetch", "DESCRIBE club, DESCRIBE one", offsets(None), since(2)),
    Case("FindCoordinator", "DESCRIBE club", coordinators(GROUP_KEY, GROUPS)),
    Case("FindCoordinator", "DESCRIBE deal", coordinators(TRANSACTION_KEY, TRANSACTIONS), since(1)),
    Case(
        "DescribeGroups",
        "DESCRIBE club, READ team",
        {"groups": [*GROUPS, "club-stable", "club-missing"], "include_authorized_operations": True},
    ),
    Case("ListGroups", "DESCRIBE club, DESCRIBE cluster", {}),
    Case(
        "ConsumerGroupDescribe",
        "DESCRIBE club, DESCRIBE one, DESCRIBE two",
        {"group_ids": ["club-modern", "club-missing", "team"], "include_authorized_operations": True},
    ),
    Case(
        "DescribeTransactions", "DESCRIBE deal, DESCRIBE one", {"transactional_ids": ["deal-0", "deal-missing", "sale"]}
    ),
    Case("ListTransactions", "DESCRIBE deal, DESCRIBE cluster", {}),
    Case(
        "DescribeConfigs",
        "DESCRIBE_CONFIGS one, DESCRIBE_CONFIGS club, DESCRIBE_CONFIGS cluster",
        configs([TOPIC, GROUP, BROKER, METRICS, LOGGER]),
    ),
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
    Case(
        "DeleteRecords",
        "DELETE one, DELETE two",
        {"topics": topics(partitions=[{"offset": -1}]), "timeout_ms": 30_000},
        prepare=write_all,
        effect=STARTS,
    ),
    Case("OffsetCommit", "READ club, READ one, READ two", lambda number: commit("club", number), effect=OFFSETS),
    Case("OffsetDelete", "DELETE club, READ one", commit("club", 0), prepare=commit_all, effect=OFFSETS),
    Case(
        "DeleteGroups",
        "DELETE club, DELETE team",
        {"groups_names": [*GROUPS, "club-missing"]},
        prepare=commit_all,
        effect=OFFSETS,
    ),
    Case("JoinGroup", "READ club", lambda number: messages.join_group(f"club-{number}")),
    Case("SyncGroup", "READ club", {**MEMBER, "protocol_type": "tests", "protocol_name": "range"}),
    Case("Heartbeat", "READ club", MEMBER),
    Case("LeaveGroup", "READ club", {**MEMBER, "member_id": "unknown", "members": [{"member_id": "unknown"}]}),
    Case(
        "ConsumerGroupHeartbeat",
        "READ club, DESCRIBE one, DESCRIBE two",
        lambda number: subscription(f"club-new-{number}", WITH_MISSING),
    ),
]
TRANSACTIONAL = [
    Case("InitProducerId", "IDEMPOTENT_WRITE cluster, WRITE one", producer(None)),
    Case("InitProducerId", "WRITE deal, IDEMPOTENT_WRITE cluster", lambda number: producer(f"deal-{number}")),
    Case(
        "AddPartitionsToTxn",
        "WRITE deal, WRITE one, WRITE two",
        lambda number: add_partitions(number, TOPICS),
        range(4),
        new_producer,
        OPEN_TRANSACTIONS,
    ),
    Case("AddPartitionsToTxn", "WRITE deal, WRITE one", add_partitions(0, WITH_MISSING), range(4)),
    Case(
        "AddPartitionsToTxn",
        "WRITE deal",
        {**add_partitions(0, []), "v3_and_below_topics": [{"name": "__consumer_offsets", "partitions": [0]}]},
        range(4),
    ),
    Case(
        "AddPartitionsToTxn",
        "CLUSTER_ACTION cluster",
        lambda number: add_partitions(number, TOPICS),
        since(4),
        new_producer,
        OPEN_TRANSACTIONS,
    ),
    Case(
        "AddOffsetsToTxn",
        "WRITE deal, READ club",
        lambda number: {**in_transaction(number), "group_id": "club"},
        prepare=new_producer,
        effect=OPEN_TRANSACTIONS,
    ),
    Case(
        "TxnOffsetCommit",
        "WRITE deal, READ club, READ one",
        lambda number: in_transaction(number) | commit("club-dealing", number),
        prepare=open_transaction_with_offsets,
    ),
    Case(
        "Produce",
        "WRITE deal, WRITE one",
        lambda number: produce(Batch(f"producer {number}", 0, 0, True), f"deal-{number}"),
        since(3),
        open_transaction,
        ENDS,
    ),
    # The batch makes a request transactional; the field does not.
    Case("Produce", "WRITE one", produce(batch(), "sale"), since(3), effect=ENDS),
    Case("Produce", "", produce(Batch("producer 0", 0, 0, True)), since(3), effect=ENDS),
    Case(
        "WriteTxnMarkers",
        "ALTER cluster, CLUSTER_ACTION cluster",
        {"markers": [{"producer_id": 1 << 40, "topics": topics(partition_indexes=[0])}]},
        effect=ENDS,
    ),
    Case(
        "EndTxn",
        "WRITE deal",
        lambda number: {**in_transaction(number), "committed": True},
        prepare=open_transaction,
        effect=OPEN_TRANSACTIONS,
    ),
]
ADMINISTRATION = [
    *(
        Case(api, permissions, functools.partial(configs, types), effect=("DescribeConfigs", 4, configs(types)))
        for api in ("AlterConfigs", "IncrementalAlterConfigs")
        for permissions, types in [
            ("ALTER_CONFIGS one, ALTER_CONFIGS club", [TOPIC, GROUP]),
            ("ALTER_CONFIGS cluster", [BROKER, METRICS]),
        ]
    ),
    Case(
        "IncrementalAlterConfigs", "ALTER_CONFIGS cluster, CLUSTER_ACTION cluster", configs([LOGGER]), label="loggers"
    ),
    Case("CreateAcls", "ALTER cluster", lambda number: acls.creation(stray_acl(number), NAMELESS), effect=STRAY_ACLS),
    Case(
        "DeleteAcls",
        "ALTER cluster",
        lambda number: acls.deletion(stray_acl(number)),
        prepare=new_acl,
        effect=STRAY_ACLS,
    ),
    Case(
        "AlterClientQuotas",
        "ALTER_CONFIGS cluster",
        lambda number: messages.alter_quota("user", "stray", "producer_byte_rate", number),
        effect=STRAY_QUOTA,
    ),
    Case(
        "AlterUserScramCredentials",
        "ALTER cluster",
        lambda number: {
            "upsertions": [Login.of("stray", SCRAM_256).credential() | {"iterations": 4096 + number}],
            "deletions": [{"name": "missing", "mechanism": 1}],
        },
        effect=STRAY_USER,
    ),
    Case(
        "AlterReplicaLogDirs",
        "ALTER cluster",
        {"dirs": [{"path": "/nowhere", "topics": topics(TOPICS, partitions=[0])}]},
    ),
    Case("ElectLeaders", "ALTER cluster", {"topic_partitions": topics(partitions=[0])}),
    Case("AlterPartitionReassignments", "ALTER cluster", {"topics": topics(partitions=[{}])}),
    Case(
        "UpdateFeatures", "ALTER cluster", {"feature_updates": [{"feature": "group.version", "max_version_level": 1}]}
    ),
    Case("UnregisterBroker", "ALTER cluster", {"broker_id": NO_NODE}),
    Case("UnregisterController", "ALTER cluster", {"controller_id": NO_NODE}),
    Case("AddRaftVoter", "ALTER cluster", {"cluster_id": "another", "voter_id": NO_NODE, "timeout_ms": 30_000}),
    Case("RemoveRaftVoter", "ALTER cluster", {"cluster_id": "another", "voter_id": NO_NODE}),
    Case(
        "CreatePartitions",
        "ALTER one",
        lambda number: {
            "topics": topics([f"one-{number}", "one-missing", "two-missing"], count=2, assignments=None),
            "timeout_ms": 30_000,
        },
        prepare=new_topic,
        effect=ALL_TOPICS,
    ),
    Case(
        "DeleteTopics",
        "DELETE one, DESCRIBE one, DELETE cluster",
        lambda number: {
            "topic_names": (names := [f"one-{number}", "one-missing", "two-missing"]),
            "topics": [{"name": name} for name in names],
            "timeout_ms": 30_000,
        },
        prepare=new_topic,
        effect=ALL_TOPICS,
    ),
    Case(
        "DeleteTopics",
        "DELETE one, DESCRIBE one, DELETE cluster",
        lambda number: {
            "topics": [{"topic_id": topic_id(name)} for name in (f"one-{number}", "missing")],
            "timeout_ms": 30_000,
        },
        since(6),
        new_topic,
        ALL_TOPICS,
    ),
    Case(
        "CreateTopics",
        "CREATE one, DESCRIBE_CONFIGS one, CREATE cluster",
        lambda number: messages.create_topics(f"one-{number}", "two"),
        effect=ALL_TOPICS,
    ),
    Case(
        "Metadata",
        "DESCRIBE one, CREATE one, CREATE cluster",
        lambda number: metadata([{"name": f"one-{number}"}, {"name": "two"}], auto_create=True),
        effect=ALL_TOPICS,
    ),
]
OF_BROKERS = [*READING, *RECORDS_AND_GROUPS, *TRANSACTIONAL, *ADMINISTRATION]

# Requests between nodes name a cluster or a broker that does not exist, so that they change nothing if allowed.
OF_CONTROLLERS = [
    *(
        Case(api, "CLUSTER_ACTION cluster", QUORUM)
        for api in ("Vote", "BeginQuorumEpoch", "EndQuorumEpoch", "FetchSnapshot", "UpdateRaftVoter")
    ),
    *(
        Case(
            api,
            "CLUSTER_ACTION cluster",
            {"broker_id": NO_NODE, "cluster_id": "another", "topics": [{"topic_id": UNKNOWN_ID}]},
        )
        for api in (
            "AlterPartition",
            "BrokerRegistration",
            "BrokerHeartbeat",
            "AllocateProducerIds",
            "AssignReplicasToDirs",
        )
    ),
    Case("Fetch", "CLUSTER_ACTION cluster", {"cluster_id": "another"}, since(12)),
    Case("ControllerRegistration", "CLUSTER_ACTION cluster", {"controller_id": NO_NODE, "incarnation_id": UNKNOWN_ID}),
    Case("Envelope", "CLUSTER_ACTION cluster", {"client_host_address": bytes([127, 0, 0, 1])}),
    Case(
        "DescribeCluster",
        "DESCRIBE cluster, ALTER cluster",
        {"endpoint_type": 2, "include_cluster_authorized_operations": True},
        since(1),
    ),
]
