"""Operating procedures that use only Millrace's kafka-*.sh, without a JVM, on three nodes with a dynamic quorum."""

import json
import re
import shutil

import pytest

from harness import TIMEOUT, Node, record_batch, wait_until
from harness.node import CLUSTER_ID
from tests.commands.kafka_scripts import Scripts
from tests.commands.transactions import (
    WITHOUT_VERIFICATION,
    begin_and_produce,
    expect_fenced,
    init_producer,
    produce_in_transaction,
    transactional_producer,
)

DIRECTORY_IDS = {1: "JEXY6aqzQY-32P5TStzaFg", 2: "MvDxzVmcRsaTz33bUuRU6A", 3: "07R5amHmR32VDA6jHkGbTA"}
SETTINGS = {
    **WITHOUT_VERIFICATION,
    "group.share.min.heartbeat.interval.ms": 500,
    "group.share.heartbeat.interval.ms": 500,
}
POLL_SECONDS = 0.3
CONSUME_JOBS = "console-share-consumer --topic jobs --group workers"


@pytest.fixture
def node_type():
    return Node


@pytest.fixture
def scripts(cluster):
    """Node N has the only replica of partition N - 1 of `ledger`."""
    nodes = [cluster.add() for _ in DIRECTORY_IDS]
    cluster.configure(settings=SETTINGS, dynamic_quorum=True)
    scripts = Scripts(cluster.directory, nodes[0])
    voters = ",".join(f"{node.id}@{node.controller_address}:{DIRECTORY_IDS[node.id]}" for node in nodes)
    for node in nodes:
        format_node(scripts, node, f"--initial-controllers {voters}")
    cluster.launch(*nodes)
    create_topic(cluster, scripts, "ledger", "1,2,3")
    return scripts


def format_node(scripts, node, options):
    scripts.run(f"storage format -t {CLUSTER_ID} -c {node.write_settings()} {options}")


def create_topic(cluster, scripts, topic, assignment):
    scripts.run(f"topics --create --topic {topic} --replica-assignment {assignment}")
    assert len(cluster.admin.end_offsets(topic)) == assignment.count(",") + 1


def voters(scripts):
    """Their directory ids, by node id."""
    [listed] = re.findall(r"CurrentVoters: +(.*)", scripts.run("metadata-quorum describe --status"))
    return {voter["id"]: voter["directoryId"] for voter in json.loads(listed)}


def abort_hanging_transaction(node, scripts):
    with node.connect() as connection:
        producer_id = init_producer(connection)
        assert produce_in_transaction(connection, producer_id, "ledger", 1, b"hanging") == 0
        assert connection.produce("ledger", 1, record_batch([b"behind it"]))["base_offset"] == 1
    read = "console-consumer --topic ledger --partition 1 --offset 0 --isolation-level read_committed --max-messages 1"
    assert scripts.run(f"{read} --timeout-ms 300") == ""

    search = "transactions find-hanging --max-transaction-timeout 0"
    assert scripts.rows("transactions find-hanging --topic ledger") == []
    for scope in ("--topic ledger", "--broker-id 2"):
        found = [row[:6] for row in scripts.rows(f"{search} {scope}")]
        assert found == [["ledger", "1", str(producer_id), "0", "-1", "0"]]
    assert "Could not find" in scripts.fails("transactions abort --topic ledger --partition 1 --start-offset 1").stderr
    scripts.run("transactions abort --topic ledger --partition 1 --start-offset 0")
    assert scripts.run(read) == "behind it\n"
    assert scripts.rows(f"{search} --topic ledger") == []

    # The records are still only in a journal.
    dump = scripts.run(f"dump-log --print-data-log --files {node.data}/ledger-1/{0:020}.log")
    assert re.findall(r"(?:payload|endTxnMarker): (\w+)", dump) == ["hanging", "behind", "ABORT"]
    assert "invalid" not in dump


def test_a_hanging_transaction_is_aborted_and_a_live_one_is_terminated(cluster, scripts):
    producer = transactional_producer(cluster, "live")
    begin_and_produce(producer, "ledger", "open")
    abort_hanging_transaction(cluster.node(2), scripts)

    described = scripts.rows("transactions describe --transactional-id live")
    assert [row[4::4] for row in described] == [["Ongoing", "ledger-0"]]
    scripts.run("transactions forceTerminateTransaction --transactionalId live")
    producers = "transactions describe-producers --topic ledger --partition 0"
    wait_until(lambda: scripts.rows(producers)[0][5] == "None", "the transaction is aborted", backoff=POLL_SECONDS)
    expect_fenced(producer)
    scripts.run("share-groups --reset-offsets --group audit --topic ledger:1 --to-earliest --execute")
    assert scripts.run("console-share-consumer --topic ledger --group audit --max-messages 2") == "hanging\nbehind it\n"


def test_a_streams_reset_deletes_no_topic_of_another_application(cluster, scripts):
    def wait_for_topics(*expected):
        listing = "topics --list --topic app.*"
        wait_until(lambda: scripts.run(listing).split() == list(expected), f"the topics are {expected}")

    for topic in ("app-counts-changelog", "app-v2-counts-changelog"):
        create_topic(cluster, scripts, topic, "1")
    scripts.run("consumer-groups --reset-offsets --group app-v2 --topic ledger --to-earliest --execute")
    reset = "streams-application-reset --application-id app"
    assert "internal topics [app-counts-changelog]" in scripts.run(f"{reset} --dry-run")
    assert "app-v2-counts-changelog is kept" in scripts.attempt(reset, status=0).stderr

    plan = cluster.directory / "plan.csv"
    plan.write_text("ledger,1,0\n")
    mistyped = f"streams-groups --reset-offsets --group typo --from-file {plan} --execute"
    result = scripts.attempt(f"{mistyped} --delete-internal-topic app-v2-counts-changelog", status=0)
    assert "no topic is deleted" in result.stderr
    wait_for_topics("app-v2-counts-changelog")
    scripts.run(f"{reset} --internal-topics app-v2-counts-changelog")
    wait_for_topics()


def fill_jobs(cluster):
    """With the values 0 to 599. Markers and aborted records lie between them."""
    with transactional_producer(cluster, "jobs") as producer:
        commit, abort = producer.commit_transaction, producer.abort_transaction
        for values, end in ((range(300), commit), (range(-3, 0), abort), (range(300, 600), commit)):
            producer.begin_transaction()
            for value in values:
                producer.produce("jobs", str(value), partition=value % 3)
            assert producer.flush(TIMEOUT) == 0
            end(TIMEOUT)


def consume_a_few_jobs(scripts):
    """More runs than a record has delivery attempts: none may use up those of a record that it does not print."""
    limited = f"{CONSUME_JOBS} --formatter-property print.delivery=true --max-messages"
    lines = [line.split() for count in (1, 1, 1, 1, 1, 1, 7) for line in scripts.run(f"{limited} {count}").splitlines()]
    assert [delivery for delivery, _ in lines] == ["Delivery:1"] * 13
    return [value for _, value in lines]


def check_scripts_beside_offline_partition(scripts):
    partial = scripts.fails("transactions find-hanging --topic ledger")
    assert partial.stdout.startswith("Topic") and "ledger-2" in partial.stderr, partial
    scripts.run("share-groups --reset-offsets --group audit --topic ledger:1 --to-earliest --execute")
    assert scripts.run("console-share-consumer --topic ledger --group audit --max-messages 2") == "first\nsecond\n"


@pytest.mark.long
def test_share_consumers_outlast_a_broker_and_scripts_an_offline_partition(cluster, scripts):
    with cluster.node(2).connect() as connection:
        assert connection.produce("ledger", 1, record_batch([b"first", b"second"]))["error_code"] == 0
    create_topic(cluster, scripts, "jobs", "1:2:3,2:3:1,3:1:2")
    scripts.run("share-groups --reset-offsets --group workers --topic jobs --to-earliest --execute")
    scripts.run("configs --alter --group workers --add-config share.isolation.level=read_committed")
    fill_jobs(cluster)
    scripts.fails("share-groups --delete --group workers --dry-run")
    first_values = consume_a_few_jobs(scripts)

    def lags():
        return [row[-1] for row in scripts.rows("share-groups --describe --group workers")]

    with scripts.running(CONSUME_JOBS, "one") as (one, _), scripts.running(CONSUME_JOBS, "other") as (other, _):

        def consumed():
            return sorted(map(int, first_values + one.read_text().split() + other.read_text().split()))

        wait_until(lambda: lags() == ["0"] * 3, "the group has no lag", backoff=POLL_SECONDS)
        assert consumed() == list(range(600))
        cluster.node(3).kill()
        lines = "".join(f"{number}\t{number}\n" for number in range(600, 660))
        scripts.run("console-producer --topic jobs --reader-property parse.key=true", lines)
        wait_until(lambda: set(consumed()) == set(range(660)), "the consumers follow the new leaders")
    listing = "share-groups --list --state"
    wait_until(lambda: scripts.rows(listing) == [["workers", "Empty"]], "the members have left", backoff=POLL_SECONDS)
    check_scripts_beside_offline_partition(scripts)


@pytest.mark.long
def test_the_disk_of_a_controller_is_replaced(cluster, scripts):
    first, second, node = cluster.nodes
    node.kill()
    shutil.rmtree(node.data)
    format_node(scripts, node, "--no-initial-controllers")
    [new_id] = re.findall(r"directory\.id=(\S+)", (node.data / "meta.properties").read_text())
    node.start()
    assert voters(scripts) == DIRECTORY_IDS

    controllers = node.settings["controller.quorum.bootstrap.servers"]
    remove = f"metadata-quorum remove-controller --controller-id 3 --controller-directory-id {DIRECTORY_IDS[3]}"
    add = (
        f"metadata-quorum --bootstrap-controller {controllers} --command-config {node.write_settings()} add-controller"
    )
    assert "DuplicateVoterException" in scripts.fails(add).stderr
    assert scripts.run(f"{remove} --dry-run").startswith("DRY RUN")
    assert voters(scripts) == DIRECTORY_IDS
    assert scripts.run(remove) == f"Removed  KRaft controller 3 with directory id {DIRECTORY_IDS[3]}\n"
    assert "VoterNotFoundException" in scripts.fails(remove).stderr
    endpoint = f"CONTROLLER://{node.controller_address}"
    assert scripts.run(add) == f"Added controller 3 with directory id {new_id} and endpoints: {endpoint}\n"
    assert voters(scripts) == DIRECTORY_IDS | {3: new_id}

    # The new voter is now needed for a majority.
    second.stop()
    create = "topics --create --if-not-exists --topic after"
    wait_until(lambda: scripts.attempt(create).returncode == 0, "the metadata can change", backoff=POLL_SECONDS)
    segments = ",".join(map(str, sorted(first.data.glob("__cluster_metadata-0/*.log"))))
    dump = scripts.run(f"dump-log --cluster-metadata-decoder --files {segments}")
    assert f'"voterId":3,"voterDirectoryId":"{new_id}"' in dump and "invalid bytes" not in dump
