"""A cluster of one Apache Kafka release with authentication, ACLs and running clients, which Millrace nodes join."""

import contextlib

from confluent_kafka import TopicPartition

from harness import (
    BROKER,
    COMBINED,
    CONTROLLER,
    MIB,
    Connection,
    KafkaNode,
    VerifiedLoad,
    acls,
    error_codes,
    wait_until,
)
from harness.acls import PREFIXED, TOPIC_AUTHORIZATION_FAILED, Acl, Operation, ResourceType
from harness.admin import PREFERRED
from harness.mixed_cluster import (
    JVM_TIMEOUT,
    SNAPSHOT_INTERVAL,
    TOPIC_ALREADY_EXISTS,
    MixedCluster,
    creation,
    internal_replicas,
)
from harness.transactional_load import LongTransactions, TransactionalLoad, commit_offset, committed_offset
from logins import PLAIN, SCRAM_256, Login
from tests.migration.loads import CLIENT_CONFIG

CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
PARTITIONS = len(CODECS)
IDEMPOTENT, TRANSACTIONAL, OPEN = TOPICS = "app-idempotent", "app-transactional", "app-open"
IDLE_GROUP = "app-idle"
IDLE_OFFSET = TopicPartition(IDEMPOTENT, 0, 3, "note")
REGISTRATION_TIMEOUT = "initial.broker.registration.timeout.ms"
SETTINGS = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "auto.create.topics.enable": False,
    "log.cleaner.dedupe.buffer.size": 8 * MIB,
    "replica.fetch.backoff.ms": 100,
    REGISTRATION_TIMEOUT: int(JVM_TIMEOUT * 1000),
}
# The records of one topic are enough for a snapshot.
MILLRACE_SETTINGS = {"millrace.shards": 3, "cluster.id": None, SNAPSHOT_INTERVAL: 300}


def version_of(release):
    return tuple(map(int, release.split(".")))


class TakeoverCluster(MixedCluster):
    """`old_voters` are Kafka's combined nodes. `new_voters` and `new_broker` are Millrace's, which the test starts."""

    def start_kafka(self, release, level, is_dynamic):
        """`level` is the release whose metadata.version the cluster has."""
        self.release, self.level = version_of(release), version_of(level)
        self.mechanism = SCRAM_256 if self.level >= (3, 5) else PLAIN
        self.alice, self.bob = (Login.of(user, self.mechanism) for user in ("alice", "bob"))
        self._add_nodes(KafkaNode.of_release(release), is_dynamic)
        sasl = {
            "sasl.enabled.mechanisms": self.mechanism,
            f"listener.name.clients.{self.mechanism.lower()}.sasl.jaas.config": self.alice.jaas(["alice", "bob"]),
        }
        self.configure(settings=SETTINGS | sasl | internal_replicas(len(self.old_voters)), dynamic_quorum=is_dynamic)
        for node in self.old_voters + self.new_voters:
            node.format_options = node.format_options or []
            if node.is_kafka and level != release:
                node.format_options += ["--release-version", level]
        self.launch(*self.old_voters)
        self._add_users()

    def create_topic(self, topic, configs=None, replicas=None):
        """By default on the ids of Kafka's nodes, each of which leads a partition."""
        ids = [node.id for node in replicas or self.old_voters]
        assignment = [ids[index % len(ids) :] + ids[: index % len(ids)] for index in range(PARTITIONS)]
        request = creation(topic, assignment, configs)
        self.call_until_accepted("CreateTopics", 5, request, tolerated=[TOPIC_ALREADY_EXISTS])

    def connect_as(self, login, node):
        return Connection(node.listeners["CLIENTS"].port, login=login)

    def client_config(self):
        addresses = {f"{node.host}:{node.listeners['CLIENTS'].port}" for node in self.brokers}
        return {
            **super().client_config(),
            **CLIENT_CONFIG,
            "bootstrap.servers": ",".join(sorted(addresses)),
            "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": self.mechanism,
            "sasl.username": self.alice.user,
            "sasl.password": self.alice.password,
        }

    def wait_for_isrs(self, *replicas):
        expected = frozenset(node.id for node in replicas)

        def isrs():
            return {frozenset(state["isr_nodes"]) for state in self.partitions().values()}

        wait_until(lambda: isrs() == {expected}, f"every ISR is {sorted(expected)}", JVM_TIMEOUT, 0.2)

    def reassign_all(self, leader, *followers):
        """Internal topics included. Returns when the clients have advanced with the new leader."""
        replicas, topics = [node.id for node in (leader, *followers)], {}
        for topic, index in self.partitions():
            topics.setdefault(topic, []).append({"partition_index": index, "replicas": replicas})
        assert topics.keys() >= {"__consumer_offsets", "__transaction_state"}
        request = {"topics": [{"name": topic, "partitions": partitions} for topic, partitions in topics.items()]}
        self.call_until_accepted("AlterPartitionReassignments", 0, request)
        self.wait_for_isrs(leader, *followers)

        def elect():
            self.call("ElectLeaders", 2, {"election_type": PREFERRED, "topic_partitions": None})
            return {state["leader_id"] for state in self.partitions(leader).values()} == {leader.id}

        wait_until(elect, f"{leader.name} leads every partition", backoff=0.2)
        self.wait_for_clients()

    @contextlib.contextmanager
    def running_clients(self):
        for topic in TOPICS:
            self.create_topic(topic)
        self.wait_for_topics(*TOPICS)  # and so for the users and ACLs
        commit_offset(self.client_config(), IDLE_GROUP, IDLE_OFFSET)
        with (
            VerifiedLoad(self, IDEMPOTENT, 50, 200, group="app-members", codecs=CODECS) as self._records,
            TransactionalLoad(self, TRANSACTIONAL) as self._transactions,
            LongTransactions(self, OPEN) as self._long_transactions,
        ):
            self.wait_for_clients()
            yield

    def wait_for_clients(self):
        self._records.wait_for_progress(4 * PARTITIONS)
        self._transactions.wait_for_progress()

    @contextlib.contextmanager
    def verified_step(self):
        """A transaction stays open throughout the block. After it, every record, offset, user and ACL must be there."""
        with self._long_transactions.open():
            yield
        self._records.verify()
        self._transactions.verify()
        idle = committed_offset(self.client_config(), IDLE_GROUP, IDEMPOTENT)
        assert (idle.offset, idle.metadata) == (IDLE_OFFSET.offset, IDLE_OFFSET.metadata), f"{IDLE_GROUP} has {idle}"
        for node in self.running_brokers:
            for login, expected in ((self.alice, set()), (self.bob, {TOPIC_AUTHORIZATION_FAILED})):
                with self.connect_as(login, node) as connection:
                    errors = error_codes(connection.call("Metadata", 1, {"topics": [{"name": IDEMPOTENT}]}))
                assert errors == expected, f"{node.name} responds to {login.user} with {errors}"

    def _add_nodes(self, kafka_type, is_dynamic):
        def add(roles, **options):
            node = self.add(roles, **options)
            node.add_listener("CLIENTS", "SASL_PLAINTEXT")
            return node

        self.old_voters = [add(COMBINED, node_type=kafka_type) for _ in range(1 if is_dynamic else 3)]
        if is_dynamic:
            settings = MILLRACE_SETTINGS | {"controller.quorum.auto.join.enable": True}
            self.new_voters = [add(roles, settings=settings) for roles in (CONTROLLER, COMBINED)]
        else:
            self.new_voters = [self.add_successor(node, MILLRACE_SETTINGS) for node in self.old_voters]
        self.new_broker = add(BROKER, settings=MILLRACE_SETTINGS)

    def _add_users(self):
        """Alice may use everything whose name starts with `app-`, and Bob nothing."""
        if self.mechanism == SCRAM_256:
            request = {"upsertions": [self.alice.credential(), self.bob.credential()]}
            self.call_until_accepted("AlterUserScramCredentials", 0, request)
        resources = (ResourceType.TOPIC, ResourceType.GROUP, ResourceType.TRANSACTIONAL_ID)
        granted = [Acl("User:alice", Operation.ALL, resource, "app-", PREFIXED) for resource in resources]
        self.call_until_accepted("CreateAcls", 2, acls.creation(*granted))
