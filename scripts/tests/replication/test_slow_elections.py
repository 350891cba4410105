"""Leaders change while responses and commits are in flight. No record is lost or repeated."""

import contextlib
import json
import signal
import subprocess

import pytest

import paths
from harness import BROKER, TIMEOUT, KafkaNode, Limits, SlowVolume, wait_until
from tests.replication.three_replicas import BROKER_IDS, ROTATIONS, SETTINGS, stop_and_compare

TOPIC = "t"
# The producers are idempotent, and have up to five requests in flight.
LOAD = ["--rate", 300, "--arrivals", "poisson", "--record-size", 1000, "--keys", "uniform 1000", "--producers", 6]
CLIENTS = ["-P", "linger.ms=0", "--consumers", 1, "--threads", 1, "--give-up", f"{TIMEOUT:g}s"]
INTERRUPTED = 130
PROGRESS_RECORDS = 50
WRITE_SECONDS = 0.05


@contextlib.contextmanager
def verified_load(cluster):
    """Unlike `VerifiedLoad`, the generator sends each record at once, so the followers always have several to write."""
    command = cluster.bench_command(*LOAD, *CLIENTS, "--topic", TOPIC, "--warm-up", "0s", "--duration", "3600s")
    with subprocess.Popen(command, stdout=subprocess.PIPE) as generator:
        try:
            wait_for_progress(cluster)
            yield
            generator.send_signal(signal.SIGINT)
            output, _ = generator.communicate(timeout=2 * TIMEOUT)
        finally:
            generator.kill()
    report = json.loads(output)
    assert generator.returncode == INTERRUPTED and not report["complaints"], (report["complaints"], report["failures"])
    account = report["account"]
    assert account["is_complete"] and account["received"] == account["acked"], account
    assert sum(cluster.admin.end_offsets(TOPIC).values()) == account["acked"]


def wait_for_progress(cluster):
    before = cluster.admin.end_offsets(TOPIC)

    def has_grown():
        return all(end >= before[index] + PROGRESS_RECORDS for index, end in cluster.admin.end_offsets(TOPIC).items())

    wait_until(has_grown, "every partition grows")


def add_broker(cluster):
    return cluster.add(BROKER, limits=Limits(disk=SlowVolume()))


def set_latency(nodes, seconds):
    for node in nodes:
        if node.limits.disk:
            node.volume.set_limits(SlowVolume(latency_seconds=seconds))


def kill_and_reelect(cluster, node):
    """The node may have records that the new leader lacks. It gets its partition back while it runs."""
    partition = BROKER_IDS.index(node.id)
    node.kill()
    cluster.admin.wait_for_isr(TOPIC, set(BROKER_IDS) - {node.id}, partition=partition)
    wait_for_progress(cluster)
    set_latency([node], 0)  # a startup has many writes in a row
    node.start()
    set_latency([node], WRITE_SECONDS)
    for index in range(len(ROTATIONS)):
        cluster.admin.wait_for_isr(TOPIC, set(BROKER_IDS), partition=index)
    cluster.admin.elect_leader(TOPIC, partition)
    cluster.admin.wait_for_isr(TOPIC, set(BROKER_IDS), node.id, partition)
    wait_for_progress(cluster)


def check_elections(cluster, killed_ids):
    """Node 1 is the controller. Each of the other nodes leads one partition, and follows the others."""
    cluster.start(settings=SETTINGS)
    cluster.admin.create_topic(TOPIC, assignment=ROTATIONS)
    with verified_load(cluster):
        set_latency(cluster.nodes, WRITE_SECONDS)
        wait_for_progress(cluster)
        for node_id in killed_ids:
            kill_and_reelect(cluster, cluster.node(node_id))
        set_latency(cluster.nodes, 0)
    stop_and_compare(cluster, TOPIC)


@pytest.mark.long
def test_no_record_is_lost_when_a_leader_is_killed_and_elected_again(cluster):
    cluster.add()
    killed, *_ = [add_broker(cluster) for _ in BROKER_IDS]
    check_elections(cluster, [killed.id])


@pytest.mark.long
def test_no_record_is_lost_in_elections_beside_apache_kafka(cluster):
    cluster.add()
    add_broker(cluster)
    cluster.add(BROKER, node_type=KafkaNode)
    add_broker(cluster)
    check_elections(cluster, BROKER_IDS)


@pytest.mark.long
@pytest.mark.needs("last-release")
def test_no_record_is_lost_in_elections_beside_the_last_release(cluster):
    cluster.add()
    _, old, _ = [add_broker(cluster) for _ in BROKER_IDS]
    old.binary = paths.OLD_RELEASE
    check_elections(cluster, BROKER_IDS)
