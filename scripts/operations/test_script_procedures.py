"""Operating procedures that use only our kafka-*.sh, without a JVM."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager

import confluent_kafka
import paths
from caller import soon
from cluster import CLUSTER_ID, WAITS_FOR_QUORUM, Cluster, Node
from node_access import output
from servers import Servers, main
from skips import Skipped, mount_namespace
from transaction_wire import Wire

DIRECTORY_IDS = {1: "JEXY6aqzQY-32P5TStzaFg", 2: "MvDxzVmcRsaTz33bUuRU6A", 3: "07R5amHmR32VDA6jHkGbTA"}
SETTINGS = {
    "millrace.shards": 2, "offsets.topic.num.partitions": 3, "offsets.topic.replication.factor": 3,
    "transaction.state.log.num.partitions": 3, "transaction.state.log.replication.factor": 3,
    "share.coordinator.state.topic.num.partitions": 3, "share.coordinator.state.topic.replication.factor": 3,
    "group.share.min.heartbeat.interval.ms": 500, "group.share.heartbeat.interval.ms": 500,
    # lets a producer write to a partition that it has not added to its transaction
    "transaction.partition.verification.enable": "false", **WAITS_FOR_QUORUM,
}


class Scripts:
    """Three combined nodes with a dynamic quorum, and the scripts."""

    def __init__(self, cluster: Cluster) -> None:
        self.directory = cluster.directory
        output(paths.MILLRACE, "generate", "scripts", self.directory / "bin")
        self.nodes = {node_id: cluster.controller("millrace", node_id, **SETTINGS) for node_id in DIRECTORY_IDS}
        addresses = {node_id: f"{node.host}:{node.port + 1}" for node_id, node in self.nodes.items()}
        self.controllers = ",".join(addresses.values())
        voters = ",".join(f"{node_id}@{address}:{DIRECTORY_IDS[node_id]}" for node_id, address in addresses.items())
        for node in self.nodes.values():
            node.settings["controller.quorum.bootstrap.servers"] = self.controllers
            self.format(node, "--initial-controllers", voters)
            node.spawn()
        for node in self.nodes.values():
            node.wait_until_ready()

    def format(self, node: Node, *options: str) -> None:
        node.write_settings()
        output(self.directory / "bin/kafka-storage.sh", "format", "-t", CLUSTER_ID, "-c", node.file, *options)

    def command(self, line: str) -> list[str]:
        name, *words = line.split()
        target = [] if "--bootstrap-controller" in words or name == "dump-log" else ["--bootstrap-server", self.nodes[1].bootstrap]
        return [str(self.directory / f"bin/kafka-{name}.sh"), *target, *words]

    def attempt(self, line: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(self.command(line), capture_output=True, text=True, timeout=180)

    def run(self, line: str, data: str = "", status: int = 0) -> str:
        return output(*self.command(line), data=data, status=status)

    def rows(self, line: str) -> list[list[str]]:
        """The rows of a table, without its heading."""
        return [row.split() for row in self.run(line).strip().splitlines()[1:]]

    def create(self, topic: str, assignment: str) -> None:
        self.run(f"topics --create --topic {topic} --replica-assignment {assignment}")
        soon(f"{topic} has leaders", lambda: self.attempt(f"get-offsets --topic {topic}").stdout.count("\n") == assignment.count(",") + 1)

    def voters(self) -> dict[int, str]:
        status = self.attempt("metadata-quorum describe --status").stdout
        listed = re.search(r"CurrentVoters: +(.*)", status)
        return {voter["id"]: voter["directoryId"] for voter in json.loads(listed[1])} if listed else {}


def hanging_transaction(scripts: Scripts) -> None:
    scripts.create("ledger", "1,2,3")
    producer = confluent_kafka.Producer({"bootstrap.servers": scripts.nodes[1].bootstrap, "transactional.id": "live", "log_level": 0,
                                         "transaction.timeout.ms": 600_000})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("ledger", "open", partition=0)
    assert producer.flush(60) == 0
    wire = Wire(scripts.nodes[2].port)
    _, lost = wire.init(None)
    assert wire.produce("lost", lost, "ledger", 1, 0, b"hanging") == (0, 0)
    assert wire.produce(None, (-1, -1), "ledger", 1, -1, b"behind it", transactional=False) == (0, 1)
    read = "console-consumer --topic ledger --partition 1 --offset 0 --isolation-level read_committed --max-messages 1"
    assert scripts.run(f"{read} --timeout-ms 300") == ""

    search = "transactions find-hanging --max-transaction-timeout 0"
    assert scripts.rows("transactions find-hanging --topic ledger") == []
    for scope in ("--topic ledger", "--broker-id 2"):
        assert [row[:6] for row in scripts.rows(f"{search} {scope}")] == [["ledger", "1", str(lost[0]), "0", "-1", "0"]]
    assert "Could not find" in scripts.run("transactions abort --topic ledger --partition 1 --start-offset 1", status=1)
    scripts.run("transactions abort --topic ledger --partition 1 --start-offset 0")
    assert scripts.run(read) == "behind it\n" and scripts.rows(f"{search} --topic ledger") == []

    # The records are still only in a journal.
    dump = scripts.run(f"dump-log --print-data-log --files {scripts.nodes[2].data}/ledger-1/{0:020}.log")
    assert re.findall(r"(?:payload|endTxnMarker): (\w+)", dump) == ["hanging", "behind", "ABORT"] and "invalid" not in dump, dump

    assert [row[4::4] for row in scripts.rows("transactions describe --transactional-id live")] == [["Ongoing", "ledger-0"]]
    scripts.run("transactions forceTerminateTransaction --transactionalId live")
    soon("the transaction is aborted", lambda: scripts.rows("transactions describe-producers --topic ledger --partition 0")[0][5] == "None")


def streams_resets(scripts: Scripts) -> None:
    """A reset deletes no topic of another application."""
    for topic in ("app-counts-changelog", "app-v2-counts-changelog"):
        scripts.create(topic, "1")
    scripts.run("consumer-groups --reset-offsets --group app-v2 --topic ledger --to-earliest --execute")
    reset = "streams-application-reset --application-id app"
    assert "internal topics [app-counts-changelog]" in scripts.run(f"{reset} --dry-run")
    done = scripts.attempt(reset)
    assert done.returncode == 0 and "app-v2-counts-changelog is kept" in done.stderr, done
    plan = scripts.directory / "plan.csv"
    plan.write_text("ledger,1,0\n")
    mistyped = f"streams-groups --reset-offsets --group typo --from-file {plan} --execute"
    done = scripts.attempt(f"{mistyped} --delete-internal-topic app-v2-counts-changelog")
    assert done.returncode == 0 and "no topic is deleted" in done.stderr, done
    soon("only the other application's topic is left", lambda: scripts.run("topics --list --topic app.*") == "app-v2-counts-changelog\n")
    scripts.run(f"{reset} --internal-topics app-v2-counts-changelog")
    soon("the named topic is deleted", lambda: not scripts.attempt("topics --list --topic app.*").stdout.strip())


@contextmanager
def running(command: list[str], file: pathlib.Path) -> Iterator[None]:
    """The command must exit with 0 on SIGTERM."""
    with file.open("w") as out, subprocess.Popen(command, stdout=out) as process:
        try:
            yield
            process.terminate()
            assert process.wait(60) == 0
        finally:
            process.kill()


def share_consumers(scripts: Scripts) -> None:
    scripts.create("jobs", "1:2:3,2:3:1,3:1:2")
    scripts.run("share-groups --reset-offsets --group workers --topic jobs --to-earliest --execute")
    # Markers and an aborted record lie between the values.
    scripts.run("configs --alter --group workers --add-config share.isolation.level=read_committed")
    producer = confluent_kafka.Producer({"bootstrap.servers": scripts.nodes[1].bootstrap, "transactional.id": "jobs", "log_level": 0})
    producer.init_transactions(60)
    for values, end in ((range(300), producer.commit_transaction), (range(-3, 0), producer.abort_transaction),
                        (range(300, 600), producer.commit_transaction)):
        producer.begin_transaction()
        for value in values:
            producer.produce("jobs", str(value), partition=value % 3)
        assert producer.flush(60) == 0
        end(60)
    consume = "console-share-consumer --topic jobs --group workers"
    scripts.run("share-groups --delete --group workers --dry-run", status=1)
    # More runs than a record has delivery attempts: none may use up those of a record that it does not print.
    limited = f"{consume} --formatter-property print.delivery=true --max-messages"
    lines = [line.split() for count in (1, 1, 1, 1, 1, 1, 7) for line in scripts.run(f"{limited} {count}").splitlines()]
    assert [delivery for delivery, _ in lines] == ["Delivery:1"] * 13, lines
    read = [value for _, value in lines]
    files = [scripts.directory / f"worker-{number}" for number in (1, 2)]

    def all_read() -> list[int]:
        return sorted(map(int, read + [word for file in files for word in file.read_text().split()]))

    def lags() -> list[str]:
        return [row[-1] for row in scripts.rows("share-groups --describe --group workers")]

    with running(scripts.command(consume), files[0]), running(scripts.command(consume), files[1]):
        soon("the group has no lag", lambda: lags() == ["0"] * 3)
        assert all_read() == list(range(600))
        scripts.nodes[3].kill()
        scripts.run("console-producer --topic jobs --reader-property parse.key=true", data="".join(f"{n}\t{n}\n" for n in range(600, 660)))
        soon("the consumers follow the new leaders", lambda: set(all_read()) == set(range(660)))
    soon("the members have left", lambda: scripts.rows("share-groups --list --state") == [["workers", "Empty"]])


def offline_partition(scripts: Scripts) -> None:
    """Node 3 is down."""
    partial = scripts.attempt("transactions find-hanging --topic ledger")
    assert partial.returncode == 1 and partial.stdout.startswith("Topic") and "ledger-2" in partial.stderr, partial
    scripts.run("share-groups --reset-offsets --group audit --topic ledger:1 --to-earliest --execute")
    assert scripts.run("console-share-consumer --topic ledger --group audit --max-messages 2") == "hanging\nbehind it\n"


def controller_disk(scripts: Scripts) -> None:
    """Node 3 is down."""
    node = scripts.nodes[3]
    shutil.rmtree(node.data)
    scripts.format(node, "--no-initial-controllers")
    new_id = re.findall(r"directory\.id=(\S+)", (node.data / "meta.properties").read_text())[0]
    node.start()
    assert scripts.voters() == DIRECTORY_IDS
    remove = f"metadata-quorum remove-controller --controller-id 3 --controller-directory-id {DIRECTORY_IDS[3]}"
    add = f"metadata-quorum --bootstrap-controller {scripts.controllers} --command-config {node.file} add-controller"
    assert "DuplicateVoterException" in scripts.run(add, status=1)
    assert scripts.run(f"{remove} --dry-run").startswith("DRY RUN") and scripts.voters() == DIRECTORY_IDS
    assert scripts.run(remove) == f"Removed  KRaft controller 3 with directory id {DIRECTORY_IDS[3]}\n"
    assert "VoterNotFoundException" in scripts.run(remove, status=1)
    assert scripts.run(add) == f"Added controller 3 with directory id {new_id} and endpoints: CONTROLLER://{node.host}:{node.port + 1}\n"
    assert scripts.voters() == DIRECTORY_IDS | {3: new_id}
    # The new voter is now needed for a majority.
    scripts.nodes[2].stop(60)
    soon("the metadata can change", lambda: scripts.attempt("topics --create --if-not-exists --topic after").returncode == 0)
    segments = ",".join(map(str, sorted(scripts.nodes[1].data.glob("__cluster_metadata-0/*.log"))))
    dump = scripts.run(f"dump-log --cluster-metadata-decoder --files {segments}")
    assert f'"voterId":3,"voterDirectoryId":"{new_id}"' in dump and "invalid bytes" not in dump


def cluster(servers: Servers) -> str:
    with Cluster(servers.directory) as nodes:
        scripts = Scripts(nodes)
        for procedure in (hanging_transaction, streams_resets, share_consumers, offline_partition, controller_disk):
            procedure(scripts)
    return ("a hanging transaction is aborted; a reset keeps other applications' topics; share consumers outlast a broker; "
            "a controller's disk is replaced")


def daemon(servers: Servers) -> str:
    namespace = [*mount_namespace(), "--pid", "--fork", "--mount-proc", "--kill-child"]
    probe = subprocess.run([*namespace, "true"], capture_output=True, text=True)
    if probe.returncode != 0:
        raise Skipped(f"cannot create a PID namespace: {probe.stderr.strip()}")
    settings = ("KAFKA_", "MILLRACE_", "LOG_DIR", "SIGNAL")
    environment = {name: value for name, value in os.environ.items() if not name.startswith(settings)}
    program = pathlib.Path(__file__).with_name("server_scripts.py")
    subprocess.run([*namespace, sys.executable, program, servers.directory], env=environment, check=True, timeout=400)
    return "nodes start in the background, and are stopped by id, by role or all; no other process is signalled"


main(__doc__, {"daemon": daemon, "cluster": cluster})
