"""A cluster of one Apache Kafka release with authentication, ACLs and running clients, which Millrace nodes join."""
from __future__ import annotations

import contextlib
import subprocess
from collections.abc import Callable, Iterator

import paths
from caller import Caller, Fields, errors
from cluster import CLUSTER_ID, VOTERS, Cluster, Node
from logins import PLAIN, SCRAM_256, Login
from servers import until

TIMEOUT = 240  # seconds; a JVM can take minutes to start on a loaded machine
CONTROLLERS = (1, 2, 3)
BROKER = 4
PARTITIONS = 4
SHARDS = 3
SNAPSHOT_BYTES = 300  # less than the records of one topic
SASL_PORT_OFFSET = 20
TOPICS = ("app-plain", "app-transactional", "app-open")
TOPIC, GROUP, TRANSACTIONAL_ID = 2, 3, 5
PREFIXED, ALL_OPERATIONS, ALLOW = 4, 2, 3
TOPIC_AUTHORIZATION_FAILED, TOPIC_ALREADY_EXISTS = 29, 36
SETTINGS = {
    "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
    "inter.broker.listener.name": "PLAINTEXT",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
    "offsets.topic.num.partitions": 3,
    "transaction.state.log.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "auto.create.topics.enable": "false",
    "auto.leader.rebalance.enable": "false",
    "log.cleaner.dedupe.buffer.size": 8 << 20,
    "replica.fetch.backoff.ms": 100,
    "initial.broker.registration.timeout.ms": TIMEOUT * 1000,
}


def version_of(release: str) -> tuple[int, int]:
    major, minor = release.split("-")[0].split(".")[:2]
    return int(major), int(minor)


class TakeoverCluster:
    """`voters` are the ids of the Kafka nodes, which are brokers and controllers. `level` names the metadata.version."""

    def __init__(self, cluster: Cluster, voters: tuple[int, ...], level: str, is_dynamic: bool) -> None:
        self.cluster = cluster
        self.voters = voters
        self.level = level
        self.is_dynamic = is_dynamic
        self.mechanism = SCRAM_256 if version_of(level) >= (3, 5) else PLAIN
        self.alice, self.bob = (Login.of(user, self.mechanism) for user in ("alice", "bob"))
        # The nodes that must be running, by id.
        self.running: dict[int, Node] = {}
        self.clients: subprocess.Popen[str] | None = None

    def node(self, kind: str, node_id: int, roles: str = "broker,controller") -> Node:
        """A node that is not started. Millrace and Kafka get the same settings."""
        port = self.cluster.port_of(node_id)
        listeners = {"broker": f"PLAINTEXT://127.0.0.1:{port},CLIENTS://127.0.0.1:{port + SASL_PORT_OFFSET}",
                     "controller": f"CONTROLLER://127.0.0.1:{port + 1}"}
        addresses = {number: f"127.0.0.1:{self.cluster.port_of(number) + 1}" for number in CONTROLLERS}
        if self.is_dynamic:
            quorum = {"controller.quorum.bootstrap.servers": ",".join(addresses.values())}
        else:
            quorum = {VOTERS: ",".join(f"{number}@{addresses[number]}" for number in self.voters)}
        module = "scram.ScramLoginModule required" if self.mechanism == SCRAM_256 else (
            f'plain.PlainLoginModule required user_alice="{self.alice.password}" user_bob="{self.bob.password}"')
        node = self.cluster.controller(kind, node_id, **quorum)
        for name in ("advertised.listeners", "cluster.id"):
            node.settings.pop(name, None)
        node.settings |= SETTINGS | {
            "process.roles": roles,
            "listeners": ",".join(listeners[role] for role in roles.split(",")),
            "sasl.enabled.mechanisms": self.mechanism,
            f"listener.name.clients.{self.mechanism.lower()}.sasl.jaas.config": f"org.apache.kafka.common.security.{module};",
            "offsets.topic.replication.factor": len(self.voters),
            "transaction.state.log.replication.factor": len(self.voters),
        }
        if kind == "millrace":
            node.settings |= {"millrace.shards": SHARDS, "metadata.log.max.record.bytes.between.snapshots": SNAPSHOT_BYTES}
        elif self.level != self.cluster.release:
            node.format_options = ["--release-version", self.level]
        return node

    def format(self, node: Node) -> None:
        """Formats a Millrace controller for the existing cluster."""
        node.write_settings()
        quorum = ["--no-initial-controllers"] if self.is_dynamic else []
        command = [str(paths.MILLRACE), "storage", "format", "-t", CLUSTER_ID, "-c", str(node.file), *quorum]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def start(self, *nodes: Node) -> None:
        """Returns when those that are brokers serve clients."""
        for node in nodes:
            node.spawn()
            self.running[node.node_id] = node
        brokers = {node.node_id for node in nodes if "broker" in str(node.settings["process.roles"])}
        for node_id in brokers:
            self.wait_for_broker(node_id)

    def wait_for_broker(self, node_id: int) -> None:
        listed = lambda: [broker["node_id"] for broker in self.metadata(node_id).get("brokers", [])]  # noqa: E731
        self.wait(f"broker {node_id} has joined", lambda: node_id in listed())

    def stop(self, node_id: int) -> Node:
        node = self.running.pop(node_id)
        assert node.alive(), f"{node.name} has ended"
        node.stop(TIMEOUT)
        return node

    def wait(self, what: str, check: Callable[[], object]) -> None:
        """Fails at once if a node ends."""
        until(what, check, TIMEOUT, *self.running.values())

    def call(self, api: str, version: int, request: Fields, at: int | None = None) -> Fields:
        """Sends a request as a super user; by default to the broker that was started last."""
        brokers = [node.node_id for node in self.running.values() if "broker" in str(node.settings["process.roles"])]
        with contextlib.closing(Caller(self.cluster.port_of(at or brokers[-1]))) as caller:
            return caller.call(api, version, request, 20)

    def change(self, api: str, version: int, request: Fields, tolerated: frozenset[int] = frozenset()) -> None:
        """Repeats a request until it succeeds."""
        failures: list[object] = []

        def succeeds() -> bool:
            failures[:] = errors(self.call(api, version, request)) - tolerated
            return not failures
        try:
            self.wait(f"{api} succeeds", succeeds)
        except AssertionError as failure:
            raise AssertionError(f"{failure}; errors: {failures}") from None

    def metadata(self, at: int | None = None) -> Fields:
        return self.call("Metadata", 1, {"topics": None}, at)

    def partitions(self, at: int | None = None) -> dict[tuple[str, int], Fields]:
        topics = self.metadata(at).get("topics", [])
        return {(topic["name"], partition["partition_index"]): partition for topic in topics for partition in topic["partitions"]}

    def create_topic(self, name: str, configs: dict[str, str] | None = None, replicas: tuple[int, ...] | None = None) -> None:
        """By default on all Kafka nodes, each of which leads a partition."""
        ids = replicas or self.voters
        rotated = lambda index: [*ids[index % len(ids):], *ids[:index % len(ids)]]  # noqa: E731
        topic = {"name": name, "num_partitions": -1, "replication_factor": -1,
                 "assignments": [{"partition_index": index, "broker_ids": rotated(index)} for index in range(PARTITIONS)],
                 "configs": [{"name": key, "value": value} for key, value in (configs or {}).items()]}
        self.change("CreateTopics", 5, {"topics": [topic]}, frozenset({TOPIC_ALREADY_EXISTS}))

    def wait_for_topics(self) -> None:
        """Waits until every broker has the last partition that was created, and so the users and ACLs too."""
        last = (TOPICS[-1], PARTITIONS - 1)
        self.wait("every broker has the topics", lambda: all(last in self.partitions(node_id) for node_id in self.running))

    def wait_for_isr(self, *replicas: int) -> None:
        def is_in_sync() -> bool:
            partitions = self.partitions().values()
            return bool(partitions) and all(set(partition["isr_nodes"]) == set(replicas) for partition in partitions)
        self.wait(f"the ISR of every partition is {replicas}", is_in_sync)

    def move(self, *replicas: int) -> None:
        """Reassigns all partitions, internal ones included, and makes the first replica their leader."""
        indexes: dict[str, list[int]] = {}
        for topic, index in self.partitions():
            indexes.setdefault(topic, []).append(index)
        assert "__consumer_offsets" in indexes and "__transaction_state" in indexes, indexes
        moves = [{"name": topic, "partitions": [{"partition_index": index, "replicas": list(replicas)} for index in indexes[topic]]}
                 for topic in indexes]
        self.change("AlterPartitionReassignments", 0, {"topics": moves})
        self.wait_for_isr(*replicas)

        def first_replica_leads() -> bool:
            self.call("ElectLeaders", 2, {"election_type": 0, "topic_partitions": None})
            leaders = {partition["leader_id"] for partition in self.partitions(replicas[0]).values()}
            return leaders == {replicas[0]}
        self.wait(f"broker {replicas[0]} leads every partition", first_replica_leads)
        self.ask_clients("progress")

    def quorum(self) -> Fields:
        """The metadata partition as DescribeQuorum has it, or nothing."""
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
        response = self.call("DescribeQuorum", 2 if self.is_dynamic else 0, request)
        return {} if errors(response) else dict(response["topics"][0]["partitions"][0])

    def wait_for_voter(self, node_id: int) -> None:
        """Waits until the node is a voter that has everything which was committed before."""
        committed = until("the quorum has a leader", self.quorum, TIMEOUT, *self.running.values())["high_watermark"]
        ends = lambda: {voter["replica_id"]: voter["log_end_offset"] for voter in self.quorum().get("current_voters", [])}  # noqa: E731
        self.wait(f"voter {node_id} has caught up", lambda: ends().get(node_id, -1) > committed)

    def add_users(self) -> None:
        """Alice may use everything whose name starts with `app-`, and Bob nothing."""
        if self.mechanism == SCRAM_256:
            self.change("AlterUserScramCredentials", 0, {"upsertions": [self.alice.credential(), self.bob.credential()]})
        acls = [{"resource_type": kind, "resource_name": "app-", "resource_pattern_type": PREFIXED, "principal": "User:alice",
                 "host": "*", "operation": ALL_OPERATIONS, "permission_type": ALLOW} for kind in (TOPIC, GROUP, TRANSACTIONAL_ID)]
        self.change("CreateAcls", 2, {"creations": acls})

    def check_access(self, node_id: int) -> None:
        for login, expected in ((self.alice, set()), (self.bob, {TOPIC_AUTHORIZATION_FAILED})):
            with contextlib.closing(Caller(self.cluster.port_of(node_id) + SASL_PORT_OFFSET, login)) as caller:
                found = errors(caller.call("Metadata", 1, {"topics": [{"name": TOPICS[0]}]}))
            assert found == expected, f"broker {node_id} responds to {login.user} with {found}"

    @contextlib.contextmanager
    def running_clients(self) -> Iterator[None]:
        ports = [self.cluster.port_of(node_id) + SASL_PORT_OFFSET for node_id in (*CONTROLLERS, BROKER)]
        command = [str(paths.VENV_PYTHON), str(paths.SCRIPTS / "clients/python/takeover.py"),
                   ",".join(f"127.0.0.1:{port}" for port in ports), self.mechanism, self.alice.user, self.alice.password]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as self.clients:
            try:
                self.ask_clients("progress")
                yield
            finally:
                self.clients.kill()

    def ask_clients(self, command: str) -> str:
        """Runs a method of clients/python/takeover.py."""
        assert self.clients and self.clients.stdin and self.clients.stdout
        assert self.clients.poll() is None, "the clients have failed"
        print(command, file=self.clients.stdin, flush=True)
        result = self.clients.stdout.readline()
        assert result, f"the clients have failed in: {command}"
        return result.strip()

    @contextlib.contextmanager
    def surviving(self, step: str) -> Iterator[None]:
        """A transaction stays open throughout the block. After it, every record, offset, user and ACL must be there."""
        self.ask_clients("begin")
        yield
        self.ask_clients("commit")
        verified = self.ask_clients("verify")
        for node in self.running.values():
            assert node.alive(), f"{node.name} has ended"
            if "broker" in str(node.settings["process.roles"]):
                self.check_access(node.node_id)
        print(f"ok   {step}: {verified}", flush=True)
