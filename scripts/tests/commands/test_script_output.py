"""Millrace's kafka-*.sh have the standard output and the exit status of Apache Kafka's."""

import json

import pytest

from harness import KafkaNode, Node
from harness.node import CLUSTER_ID
from tests.commands import script_state
from tests.commands.kafka_scripts import active_group, produce_keyed, start_brokers, wait_until_settled
from tests.commands.script_comparison import SUFFIXES, Comparison
from tests.commands.script_lines import DOCUMENTED, FURTHER, PROCEDURES
from tests.commands.script_lines_with_state import LINES, LINES_FOR_KAFKAS_FILES

pytestmark = pytest.mark.long

MIN_DOCUMENTED_LINES = 100
TIERED_STORAGE = {
    "remote.log.storage.system.enable": True,
    "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
    **{
        f"rlmm.config.remote.log.metadata.topic.{name}": 1
        for name in ("num.partitions", "replication.factor", "min.isr")
    },
}
REPLICAS_BY_PLAN = {"expand": [2], "custom": [3], "replicate": [3, 1, 2], "unknown": [9]}
CONTROLLER = (
    "process.roles=controller\nnode.id=7\nlisteners=CONTROLLER://localhost:1\ncontroller.listener.names=CONTROLLER"
)
QUORUM_BY_FILE = {
    **dict.fromkeys(("first", "second", "third", "fourth"), "controller.quorum.bootstrap.servers=localhost:1"),
    **dict.fromkeys(("fifth", "sixth", "static"), "controller.quorum.voters=7@localhost:1"),
}


def write_input_files(directory):
    (directory / "client.properties").write_text("security.protocol=PLAINTEXT\n")
    (directory / "offsets.csv").write_text("orders,0,2\norders,1,1000\n")
    for suffix in SUFFIXES:
        documents = {
            "topics": {"topics": [{"topic": f"moved{suffix}"}]},
            "delete": {"partitions": [{"topic": f"events{suffix}", "partition": 0, "offset": 1}]},
        }
        for name, replicas in REPLICAS_BY_PLAN.items():
            documents[name] = {"partitions": [{"topic": f"moved{suffix}", "partition": 0, "replicas": replicas}]}
        for name, content in documents.items():
            (directory / f"{name}{suffix}.json").write_text(json.dumps({"version": 1, **content}))
        for name, quorum in QUORUM_BY_FILE.items():
            log_dir = directory / f"{name}{suffix}"
            log_dir.with_suffix(".properties").write_text(f"{CONTROLLER}\nlog.dirs={log_dir}\n{quorum}\n")


def create_topics_and_groups(cluster, scripts):
    cluster.admin.create_topic("counts", replicas=1)
    produce_keyed(scripts.node, "counts", "a:" + "\0" * 6 + "09\nb:@Y" + "\0" * 6 + "\n")  # values of eight bytes
    for suffix in SUFFIXES:
        cluster.admin.create_topic(f"moved{suffix}", assignment=[[1]])
        for group in ("idle", "old", "older", "spent"):
            scripts.run(
                f"consumer-groups --reset-offsets --group {group}{suffix} --topic orders --to-offset 5 --execute"
            )


def test_the_examples_of_kafkas_documentation_and_further_lines_agree(new_cluster, directory, own_scripts, kafka_tools):
    assert len(DOCUMENTED) >= MIN_DOCUMENTED_LINES
    cluster = new_cluster(node_type=Node)
    (directory / "tier").mkdir()
    scripts = start_brokers(cluster, 3, TIERED_STORAGE | {"rsm.config.storage.root": directory / "tier"})
    variables = {
        "B": f"--bootstrap-server {scripts.node.address}",
        "C": f"--bootstrap-controller {scripts.node.controller_address}",
        "ADDRESS": scripts.node.address,
        "CLUSTER": CLUSTER_ID,
        "D": directory,
    }
    with active_group(scripts, "active"):
        create_topics_and_groups(cluster, scripts)
        write_input_files(directory)
        Comparison(own_scripts, kafka_tools, variables, lambda: wait_until_settled(cluster)).check(PROCEDURES + FURTHER)


@pytest.mark.parametrize("node_type", [Node, KafkaNode], ids=["millrace", "kafka"])
def test_lines_about_transactions_tokens_groups_and_files_agree(cluster, own_scripts, kafka_tools):
    variables = script_state.prepare(cluster)
    lines = LINES + (LINES_FOR_KAFKAS_FILES if cluster.node_type.is_kafka else [])
    Comparison(own_scripts, kafka_tools, variables).check(lines)
