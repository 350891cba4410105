"""Creates the transactions, groups, delegation tokens and log files for the command lines in script_lines_with_state.py."""
import base64
import pathlib

import confluent_kafka
import paths
from caller import Caller, Fields, errors, soon
from logins import Login
from node_access import millrace
from script_comparison import KAFKAS_SUFFIX, OUR_SUFFIX
from side import NOT_YET
from transaction_wire import Wire

from broker import Broker

COPIES = (OUR_SUFFIX, KAFKAS_SUFFIX)
SASL_PORT = paths.FIRST_PORT + 2
LISTENERS = f"PLAINTEXT://127.0.0.1:{paths.FIRST_PORT},SASL_PLAINTEXT://127.0.0.1:{SASL_PORT}"
LONG_MS = 900_000  # members that a request has created stay, without heartbeats
SETTINGS: dict[str, object] = {
    "listeners": f"{LISTENERS},CONTROLLER://127.0.0.1:{paths.FIRST_PORT + 1}", "advertised.listeners": LISTENERS,
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
    "controller.listener.names": "CONTROLLER", "controller.quorum.voters": f"1@127.0.0.1:{paths.FIRST_PORT + 1}",
    "sasl.enabled.mechanisms": "PLAIN", "delegation.token.secret.key": "secret",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config":
        'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";',
    "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1, "share.coordinator.state.topic.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0, "group.streams.initial.rebalance.delay.ms": 0, "group.max.session.timeout.ms": LONG_MS,
    **{f"group.{kind}.{name}session.timeout.ms": LONG_MS for kind in ("share", "streams") for name in ("", "max.")},
    "transaction.partition.verification.enable": "false",
}


def create_topics(broker: Broker) -> None:
    internal = [f"{prefix}-{copy}-{name}-changelog" for copy in COPIES for prefix, name in (("app", "extra"), ("old", "counts"))]
    for topic in ("single", *internal):
        millrace(broker.bootstrap, f"topic create {topic} -p 1")
    for topic in ("jobs", *(f"hang-{copy}" for copy in COPIES)):
        millrace(broker.bootstrap, f"topic create {topic} -p 2")
    millrace(broker.bootstrap, "topic create ledger -p 1 -c index.interval.bytes=1 -c segment.bytes=1048576")
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.bootstrap, "log_level": 0})
    for topic, partition in (("jobs", 0), ("jobs", 1), ("single", 0)):
        for number in range(5):  # a batch each, so that a share consumer acquires no more than it prints
            producer.produce(topic, f"value {number}", f"key {number}", partition, headers={"h": "v"})
            assert producer.flush(60) == 0


def create_transactions(broker: Broker) -> int:
    """Returns the producer id of the hanging transactions."""
    producer = confluent_kafka.Producer({"bootstrap.servers": broker.bootstrap, "transactional.id": "done", "log_level": 0,
                                         "compression.type": "zstd"})
    producer.init_transactions(60)
    for end in (producer.commit_transaction, producer.abort_transaction):
        producer.begin_transaction()
        for key, value in (("k", "caf\u00e9 " * 20), (None, "no key"), ("no value", None)):
            producer.produce("ledger", value, key, headers=[("a", "1"), ("b", None)])
        assert producer.flush(60) == 0
        end(60)
    wire = Wire(broker.port)
    for name in ("open", *(f"end-{copy}" for copy in COPIES)):
        _, opened = wire.init(name, LONG_MS)
        wire.add_partitions(name, opened, {"ledger": [0]})
        assert wire.produce(name, opened, "ledger", 0, 0)[0] == 0
    _, lost = wire.init(None)
    for copy in COPIES:
        assert [wire.produce("lost", lost, f"hang-{copy}", partition, 0)[0] for partition in (0, 1)] == [0, 0]
    for sequence in (0, 1):  # The second starts a new segment.
        assert wire.produce(None, lost, "ledger", 0, sequence, b"x" * 600_000, transactional=False)[0] == 0
    return lost[0]


def eventually(admin: Caller, api: str, version: int, request: Fields) -> None:
    soon(f"{api} is served", lambda: not errors(admin.call(api, version, request)) & NOT_YET)
    admin.must(api, version, request)


def join(admin: Caller, api: str, version: int, member: Fields, first: Fields, assigned: str) -> Fields:
    """Sends heartbeats until the member has an assignment, and returns the last response."""
    response = admin.must(api, version, member | first)

    def has_assignment() -> bool:
        response.update(admin.must(api, version, member | {"member_epoch": response["member_epoch"]}))
        return "partitions': [0" in repr(response[assigned])

    if "partitions': [0" not in repr(response[assigned]):
        soon(f"{member} has an assignment", has_assignment)
    return response


def commit(admin: Caller, group: str) -> None:
    partitions = [{"partition_index": index, "committed_offset": 1 + index} for index in (0, 1)]
    eventually(admin, "OffsetCommit", 8, {"group_id": group, "topics": [{"name": "jobs", "partitions": partitions}]})


def create_groups(admin: Caller) -> None:
    eventually(admin, "FindCoordinator", 3, {"key": "busy"})
    for group, topic, count in (("busy", "jobs", 2), *((f"{name}-{copy}", *of) for copy in COPIES
                                                       for name, of in (("idle", ("jobs", 2)), ("read", ("single", 1))))):
        partitions = [{"partition_index": index, "start_offset": index} for index in range(count)]
        eventually(admin, "AlterShareGroupOffsets", 0, {"group_id": group, "topics": [{"topic_name": topic, "partitions": partitions}]})
    join(admin, "ShareGroupHeartbeat", 1, {"group_id": "busy", "member_id": "worker"}, {"subscribed_topic_names": ["jobs"]}, "assignment")
    for group in ("running", *(f"app-{copy}" for copy in COPIES)):
        part = {"subtopology_id": "0", "source_topics": ["jobs"], "state_changelog_topics": [{"name": f"{group}-counts-changelog"}]}
        member = {"group_id": group, "member_id": "thread"}
        first = {"rebalance_timeout_ms": LONG_MS, "topology": {"subtopologies": [part]}, "process_id": "process",
                 "active_tasks": [], "standby_tasks": [], "warmup_tasks": []}
        join(admin, "StreamsGroupHeartbeat", 0, member, first, "active_tasks")
        if group != "running":
            admin.must("StreamsGroupHeartbeat", 0, member | {"member_epoch": -1})
            commit(admin, group)
    subscription = b"\0\0\0\0\0\1\0\4jobs\xff\xff\xff\xff"
    for copy in COPIES:
        commit(admin, f"old-{copy}")
        joined = admin.must("JoinGroup", 3, {"group_id": f"old-{copy}", "session_timeout_ms": LONG_MS, "rebalance_timeout_ms": LONG_MS,
                                             "protocol_type": "consumer", "protocols": [{"name": "range", "metadata": subscription}]})
        member = {"group_id": f"old-{copy}", "generation_id": joined["generation_id"], "member_id": joined["member_id"]}
        assignment = b"\0\0\0\0\0\1\0\4jobs\0\0\0\1\0\0\0\0\xff\xff\xff\xff"
        admin.must("SyncGroup", 2, member | {"assignments": [{"member_id": joined["member_id"], "assignment": assignment}]})


def copy_files(data: pathlib.Path, copies: pathlib.Path) -> dict[str, str]:
    """Copies, which do not change between two dumps, without the space that is preallocated after the last batch."""
    def copy(name: str, pattern: str) -> pathlib.Path:
        source = min(data.glob(pattern))
        content = source.read_bytes()
        if source.suffix == ".log":
            end = 0
            while 0 < (length := int.from_bytes(content[end + 8:end + 12])) <= len(content) - end - 12:
                end += 12 + length
            content = content[:end]
        (copies / name).mkdir(parents=True)
        (copies / name / source.name).write_bytes(content)
        return copies / name / source.name

    files = {name: copy(name, pattern) for name, pattern in {
        "log": "ledger-0/*.log", "corrupt": "jobs-0/*.log", "aborted": "ledger-0/*.txnindex", "offsets": "__consumer_offsets-0/*.log",
        "transactions": "__transaction_state-0/*.log", "shares": "__share_group_state-0/*.log",
        "metadata": "__cluster_metadata-0/*.log"}.items()}
    files["corrupt"].write_bytes(files["corrupt"].read_bytes().replace(b"value 1", b"VALUE 1")[:-5])
    sealed = {name: min(data.glob(f"ledger-0/*.{name}"), default=None) for name in ("index", "timeindex", "snapshot")}
    return {name.upper(): str(file) for name, file in (files | sealed).items()}


def prepare(broker: Broker, directory: pathlib.Path) -> dict[str, object]:
    """Returns the variables of the command lines."""
    create_topics(broker)
    lost = create_transactions(broker)
    create_groups(Caller(broker.port))
    alice = Caller(SASL_PORT, Login("PLAIN", "alice", "secret"))
    hmac = base64.b64encode(alice.must("CreateDelegationToken", 3, {"max_lifetime_ms": -1})["hmac"]).decode()
    (directory / "plan.csv").write_text("jobs,0,4\njobs,1,99\n")
    (directory / "alice.properties").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";\n')
    broker.stop(60)  # writes what only the journals have to the segments
    files = copy_files(broker.directory, directory / "copies")
    admin = Caller(broker.start(90).port)
    eventually(admin, "DescribeShareGroupOffsets", 1, {"groups": [{"group_id": "busy", "topics": None}]})
    eventually(admin, "DescribeTransactions", 0, {"transactional_ids": ["open"]})
    as_alice = f"--bootstrap-server 127.0.0.1:{SASL_PORT} --command-config {directory / 'alice.properties'}"
    return {"ALICE": as_alice, "HMAC": hmac, "PLAN": directory / "plan.csv", "LOST": lost, **files}
