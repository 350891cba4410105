"""Creates the transactions, groups, delegation tokens and log files for the lines of script_lines_with_state.py."""

import base64

from confluent_kafka import Producer

from harness import MIB, TIMEOUT, Connection, error_codes, record_batch, segments, wait_until
from logins import PLAIN, Login
from side import NOT_YET
from tests.commands.kafka_scripts import INTERNAL_TOPICS
from tests.commands.script_comparison import SUFFIXES
from tests.commands.transactions import (
    WITHOUT_VERIFICATION,
    init_producer,
    produce_in_transaction,
    transactional_producer,
)

ALICE = Login.of("alice")
LONG_MS = 900_000  # members that a request has created stay, without heartbeats
SETTINGS = {
    **WITHOUT_VERIFICATION,
    **{f"{topic}.num.partitions": 1 for topic in INTERNAL_TOPICS},
    "sasl.enabled.mechanisms": PLAIN,
    "listener.name.sasl.plain.sasl.jaas.config": ALICE.jaas([ALICE.user]),
    "delegation.token.secret.key": "secret",
    "group.streams.initial.rebalance.delay.ms": 0,
    "group.max.session.timeout.ms": LONG_MS,
    **{f"group.{kind}.{name}session.timeout.ms": LONG_MS for kind in ("share", "streams") for name in ("", "max.")},
}
# The first file that matches, by the variable that names its copy.
COPIED_FILES = {
    "LOG": "ledger-0/*.log",
    "CORRUPT": "jobs-0/*.log",
    "ABORTED": "ledger-0/*.txnindex",
    "OFFSETS": "__consumer_offsets-0/*.log",
    "TRANSACTIONS": "__transaction_state-0/*.log",
    "SHARES": "__share_group_state-0/*.log",
    "METADATA": "__cluster_metadata-0/*.log",
}
# In the consumer protocol: the topic `jobs`, and its partition 0.
SUBSCRIPTION = b"\0\0\0\0\0\1\0\4jobs\xff\xff\xff\xff"
ASSIGNMENT = b"\0\0\0\0\0\1\0\4jobs\0\0\0\1\0\0\0\0\xff\xff\xff\xff"


def create_topics(cluster):
    admin = cluster.admin
    admin.create_topic("single")
    admin.create_topic("jobs", 2)
    admin.create_topic("ledger", configs={"index.interval.bytes": 1, "segment.bytes": MIB})
    for suffix in SUFFIXES:
        admin.create_topic(f"app-{suffix}-extra-changelog")
        admin.create_topic(f"old-{suffix}-counts-changelog")
        admin.create_topic(f"hang-{suffix}", 2)
    with Producer(cluster.client_config()) as producer:
        for topic, partition in (("jobs", 0), ("jobs", 1), ("single", 0)):
            for number in range(5):  # a batch each, so that a share consumer acquires no more than it prints
                producer.produce(topic, f"value {number}", f"key {number}", partition, headers={"h": "v"})
                assert producer.flush(TIMEOUT) == 0


def complete_transactions(cluster):
    with transactional_producer(cluster, "done", {"compression.type": "zstd"}) as producer:
        for end in (producer.commit_transaction, producer.abort_transaction):
            producer.begin_transaction()
            for key, value in (("k", "caf\u00e9 " * 20), (None, "no key"), ("no value", None)):
                producer.produce("ledger", value, key, headers=[("a", "1"), ("b", None)])
            assert producer.flush(TIMEOUT) == 0
            end(TIMEOUT)


def open_transactions(connection):
    """Returns the producer id of the hanging ones."""
    for name in ("open", *(f"end-{suffix}" for suffix in SUFFIXES)):
        producer_id = init_producer(connection, name)
        fields = {
            "transactional_id": name,
            "producer_id": producer_id,
            "topics": [{"name": "ledger", "partitions": [0]}],
        }
        connection.checked_call(
            "AddPartitionsToTxn", 3, {f"v3_and_below_{key}": value for key, value in fields.items()}
        )
        produce_in_transaction(connection, producer_id, "ledger", 0, transactional_id=name)
    lost = init_producer(connection)
    for suffix in SUFFIXES:
        for partition in (0, 1):
            produce_in_transaction(connection, lost, f"hang-{suffix}", partition)
    for sequence in (0, 1):  # The second starts a new segment.
        batch = record_batch([b"x" * 600_000], producer_id=lost, sequence=sequence)
        assert connection.produce("ledger", 0, batch)["error_code"] == 0
    return lost


def call_when_loaded(connection, api, version, request):
    wait_until(lambda: not error_codes(connection.call(api, version, request)) & NOT_YET, f"{api} is served")
    connection.checked_call(api, version, request)


def join(connection, api, version, member, first_fields, assignment_field):
    """Sends heartbeats until the member has partition 0."""
    response = connection.checked_call(api, version, member | first_fields)

    def has_partition():
        if "partitions': [0" in repr(response[assignment_field]):
            return True
        response.update(connection.checked_call(api, version, member | {"member_epoch": response["member_epoch"]}))
        return False

    wait_until(has_partition, f"{member} has an assignment")


def commit(connection, group):
    partitions = [{"partition_index": index, "committed_offset": 1 + index} for index in (0, 1)]
    request = {"group_id": group, "topics": [{"name": "jobs", "partitions": partitions}]}
    call_when_loaded(connection, "OffsetCommit", 8, request)


def create_share_groups(connection):
    def set_offsets(group, topic, partition_count):
        partitions = [{"partition_index": index, "start_offset": index} for index in range(partition_count)]
        request = {"group_id": group, "topics": [{"topic_name": topic, "partitions": partitions}]}
        call_when_loaded(connection, "AlterShareGroupOffsets", 0, request)

    set_offsets("busy", "jobs", 2)
    for suffix in SUFFIXES:
        set_offsets(f"idle-{suffix}", "jobs", 2)
        set_offsets(f"read-{suffix}", "single", 1)
    member = {"group_id": "busy", "member_id": "worker"}
    join(connection, "ShareGroupHeartbeat", 1, member, {"subscribed_topic_names": ["jobs"]}, "assignment")


def create_streams_groups(connection):
    for group in ("running", *(f"app-{suffix}" for suffix in SUFFIXES)):
        changelogs = [{"name": f"{group}-counts-changelog"}]
        subtopology = {"subtopology_id": "0", "source_topics": ["jobs"], "state_changelog_topics": changelogs}
        member = {"group_id": group, "member_id": "thread"}
        first_fields = {
            "rebalance_timeout_ms": LONG_MS,
            "topology": {"subtopologies": [subtopology]},
            "process_id": "process",
            "active_tasks": [],
            "standby_tasks": [],
            "warmup_tasks": [],
        }
        join(connection, "StreamsGroupHeartbeat", 0, member, first_fields, "active_tasks")
        if group != "running":
            connection.checked_call("StreamsGroupHeartbeat", 0, member | {"member_epoch": -1})
            commit(connection, group)


def create_classic_groups(connection):
    for group in (f"old-{suffix}" for suffix in SUFFIXES):
        commit(connection, group)
        request = {
            "group_id": group,
            "session_timeout_ms": LONG_MS,
            "rebalance_timeout_ms": LONG_MS,
            "protocol_type": "consumer",
            "protocols": [{"name": "range", "metadata": SUBSCRIPTION}],
        }
        joined = connection.checked_call("JoinGroup", 3, request)
        member = {"group_id": group, "generation_id": joined["generation_id"], "member_id": joined["member_id"]}
        assignments = [{"member_id": joined["member_id"], "assignment": ASSIGNMENT}]
        connection.checked_call("SyncGroup", 2, member | {"assignments": assignments})


def copy_files(node, directory):
    """Copies do not change between two dumps, and lack the space that is preallocated after the last batch."""
    files = {}
    for variable, pattern in COPIED_FILES.items():
        source = min(node.data.glob(pattern))
        content = b"".join(segments.batches_in(source).values()) if source.suffix == ".log" else source.read_bytes()
        if variable == "CORRUPT":
            content = content.replace(b"value 1", b"VALUE 1")[:-5]
        files[variable] = directory / variable.lower() / source.name
        files[variable].parent.mkdir(parents=True)
        files[variable].write_bytes(content)
    if node.is_kafka:
        files |= {
            kind.upper(): min(node.data.glob(f"ledger-0/*.{kind}")) for kind in ("index", "timeindex", "snapshot")
        }
    return files


def create_token(node):
    """Returns the variables for the lines that Alice runs."""
    port = node.listeners["SASL"].port
    with Connection(port, login=ALICE) as connection:
        token = connection.checked_call("CreateDelegationToken", 3, {"max_lifetime_ms": -1})
    config = node.log.with_name("alice.properties")
    config.write_text(f"security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config={ALICE.jaas()}\n")
    options = f"--bootstrap-server {node.host}:{port} --command-config {config}"
    return {"ALICE": options, "HMAC": base64.b64encode(token["hmac"]).decode()}


def prepare(cluster):
    """Starts one node. Returns the variables of the command lines."""
    node = cluster.add()
    node.add_listener("SASL", "SASL_PLAINTEXT")
    cluster.start(settings=SETTINGS)
    create_topics(cluster)
    complete_transactions(cluster)
    cluster.admin.coordinator("busy")
    with node.connect() as connection:
        lost = open_transactions(connection)
        create_share_groups(connection)
        create_streams_groups(connection)
        create_classic_groups(connection)
    of_alice = create_token(node)
    plan = cluster.directory / "plan.csv"
    plan.write_text("jobs,0,4\njobs,1,99\n")

    node.stop()  # writes to the segments what only the journals have
    files = copy_files(node, cluster.directory / "copies")
    node.start()
    with node.connect() as connection:
        call_when_loaded(connection, "DescribeShareGroupOffsets", 1, {"groups": [{"group_id": "busy", "topics": None}]})
        call_when_loaded(connection, "DescribeTransactions", 0, {"transactional_ids": ["open"]})
    return {"B": f"--bootstrap-server {node.address}", "PLAN": plan, "LOST": lost, **of_alice, **files}
