"""A migration with Kafka's own tools, under clients in Go, Java and Python."""

import contextlib
import json
import subprocess

import pytest

import paths
from harness import BROKER, CONTROLLER, TIMEOUT, KafkaNode, VerifiedLoad, run, wait_until
from harness.cluster_tools import Tools
from harness.mixed_cluster import internal_replicas
from harness.transactional_load import LongTransactions
from tests.migration.loads import CLIENT_CONFIG, recorded_producers, wait_for_records
from traffic import KINDS

CLIENTS = paths.SCRIPTS / "clients"
JAVA_LOGGING = f"-Dlog4j2.configurationFile={CLIENTS}/java/log4j2.properties"
CHAIN_PROGRAMS = {
    "java": [*KafkaNode.java, JAVA_LOGGING, "-cp", paths.JARS, "Hops"],
    "librdkafka": [paths.VENV_PYTHON, CLIENTS / "python/hops.py"],
}
HOPS, WORKERS = 2, 2
RECORDS_PER_STEP = 2000
RECORDED_RATES = {"whole": 200, "transactional": 100}


class Chain:
    """Topics, and consume-transform-produce workers between them. Each record must reach the last one exactly once."""

    def __init__(self, cluster, name):
        self._name = name
        self._bootstrap = cluster.bootstrap
        self._sent = 0

    def __enter__(self):
        self._run("create", self._name, HOPS)
        command = [*CHAIN_PROGRAMS[self._name], self._bootstrap, self._name, str(HOPS), str(WORKERS)]
        self._workers = subprocess.Popen(command, stdin=subprocess.PIPE)
        return self

    def __exit__(self, *_):
        self._workers.kill()
        self._workers.communicate()

    def feed(self):
        self._run("feed", self._name, self._sent, RECORDS_PER_STEP)
        self._sent += RECORDS_PER_STEP

    def verify(self):
        arrived = self._run("drain", f"{self._name}-{HOPS}", self._sent, int(TIMEOUT)).split()
        assert sorted(map(int, arrived)) == list(range(self._sent)), self._name

    def _run(self, command, *arguments):
        return run(paths.VENV_PYTHON, CLIENTS / "python/feed.py", command, self._bootstrap, *arguments).stdout


def reassign_all(cluster, tools, targets):
    ids = [node.id for node in targets]
    moves = [
        {"topic": topic, "partition": index, "replicas": ids[::-1] if index % 2 else ids}
        for topic, index in cluster.partitions()
    ]
    plan = cluster.directory / "plan.json"
    plan.write_text(json.dumps({"version": 1, "partitions": moves}))
    command = ["reassign.ReassignPartitionsCommand", "--reassignment-json-file", plan]
    tools.run(*command, "--execute")

    def has_moved(node):
        return all(sorted(state["replica_nodes"]) == ids for state in cluster.partitions(node).values())

    wait_until(lambda: all(map(has_moved, cluster.brokers)), "every partition has moved", 3 * TIMEOUT, backoff=1)
    assert tools.run(*command, "--verify").count("is completed") == len(moves)


@pytest.mark.long
def test_brokers_join_and_kafkas_broker_leaves_without_a_lost_or_duplicated_record(cluster, kafka_tools):
    controller, kafka = (cluster.add(roles, node_type=KafkaNode) for roles in (CONTROLLER, BROKER))
    brokers = [cluster.add(BROKER) for _ in range(2)]
    cluster.configure(settings=internal_replicas(1), dynamic_quorum=True)
    cluster.launch(controller, kafka)
    tools = Tools(kafka_tools, *brokers)
    for topic in ("steady", "open"):
        cluster.admin.create_topic(topic)

    with contextlib.ExitStack() as clients:
        chains = [clients.enter_context(Chain(cluster, name)) for name in CHAIN_PROGRAMS]
        for kind, rate in RECORDED_RATES.items():
            cluster.admin.create_topic(kind, KINDS[kind].partitions)
            clients.enter_context(recorded_producers(cluster, kind, rate))
        config = cluster.client_config() | CLIENT_CONFIG
        steady = clients.enter_context(VerifiedLoad(cluster, "steady", client_config=config))

        def advance_clients():
            steady.wait_for_progress()
            for kind in RECORDED_RATES:
                wait_for_records(cluster, kind)
            for chain in chains:
                chain.feed()

        with LongTransactions(cluster, "open", config) as transactions, transactions.open(before=10, after=0):
            advance_clients()
            cluster.wait_for_topics("__consumer_offsets", "__transaction_state")
            cluster.launch(*brokers)
            advance_clients()
            reassign_all(cluster, tools, brokers)
            advance_clients()
            kafka.stop()
            tools.cluster_tool("unregister", "--id", kafka.id)
        advance_clients()
        for chain in chains:
            chain.verify()
    print(f"the longest wait for an acknowledgement: {steady.highest_latency:.2f} s")
