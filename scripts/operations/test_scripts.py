"""Millrace's kafka-*.sh beside Apache Kafka's, on three nodes."""
import json
import pathlib
import re
import statistics
import subprocess
import timeit
from collections.abc import Iterator
from contextlib import closing, contextmanager

import confluent_kafka
import paths
import script_state
from caller import soon
from cluster import CLUSTER_ID, Cluster, Node
from node_access import millrace, output
from own_scripts import CLASSES, OwnScripts
from script_comparison import KAFKAS_SUFFIX, OUR_SUFFIX, Comparison, summary, unknown_options
from script_lines import DOCUMENTED, FURTHER, PROCEDURES
from script_lines_with_state import LINES, LINES_FOR_KAFKAS_FILES
from servers import Servers, main, until

DOCUMENTED_LINES_MIN = 100
SETTINGS = {
    "group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1, "transaction.state.log.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
}
KEYED = "".join(f"{number}:value {number}\n" for number in range(60))
GROUPS = "ConsumerGroupCommand"


def produce(bootstrap: str, topic: str, keyed_lines: str) -> None:
    output(paths.MILLRACE, "produce", topic, "-b", bootstrap, "-k", ":", "-H", "h=v", data=keyed_lines)


def start_nodes(servers: Servers, cluster: Cluster, count: int, settings: dict[str, object]) -> list[Node]:
    """Node 1 is the controller, and the coordinator of all groups."""
    settings = SETTINGS | {"millrace.shards": servers.options.shards} | settings
    first = cluster.controller("millrace", 1, **settings).start()
    millrace(first.bootstrap, "topic create orders -p 3 -r 1")
    produce(first.bootstrap, "orders", KEYED)
    millrace(first.bootstrap, "consume orders -g billing -n 60")
    return [first, *(cluster.broker("millrace", node_id, **settings).start() for node_id in range(2, count + 1))]


@contextmanager
def active_group(scripts: OwnScripts, group: str) -> Iterator[None]:
    command = [scripts.script("ConsoleConsumer"), "--bootstrap-server", scripts.bootstrap, "--topic", "orders", "--group", group]
    member = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    try:
        until("the group has committed", lambda: len(committed(scripts, group)) == 3, 60)
        yield
    finally:
        member.terminate()
        member.wait(60)


def committed(scripts: OwnScripts, group: str) -> list[int]:
    described = scripts.run(GROUPS, "--describe", "--group", group)
    return [int(offset) for offset in re.findall(rf"(?m)^{group} +\S+ +\d+ +(\d+)", described)]


def write_input_files(servers: Servers) -> pathlib.Path:
    directory = servers.directory
    servers.properties("client.properties", {"security.protocol": "PLAINTEXT"})
    (directory / "offsets.csv").write_text("orders,0,2\norders,1,1000\n")
    for suffix in OUR_SUFFIX, KAFKAS_SUFFIX:
        files: dict[str, object] = {
            "topics": {"topics": [{"topic": f"moved{suffix}"}]},
            "delete": {"partitions": [{"topic": f"events{suffix}", "partition": 0, "offset": 1}]},
        }
        for name, replicas in {"expand": [2], "custom": [3], "replicate": [3, 1, 2], "unknown": [9]}.items():
            files[name] = {"partitions": [{"topic": f"moved{suffix}", "partition": 0, "replicas": replicas}]}
        for name, content in files.items():
            assert isinstance(content, dict)
            (directory / f"{name}{suffix}.json").write_text(json.dumps({"version": 1, **content}))
        for name in "first", "second", "third", "fourth", "fifth", "sixth", "static":
            quorum = {"controller.quorum.bootstrap.servers": "localhost:1"}
            if name in ("fifth", "sixth", "static"):
                quorum = {"controller.quorum.voters": "7@localhost:1"}
            servers.properties(f"{name}{suffix}.properties", {
                "process.roles": "controller", "node.id": 7, "listeners": "CONTROLLER://localhost:1",
                "controller.listener.names": "CONTROLLER", "log.dirs": directory / f"{name}{suffix}", **quorum})
    return directory


def create_topics_and_groups(scripts: OwnScripts) -> None:
    millrace(scripts.bootstrap, "topic create counts -p 1 -r 1")
    produce(scripts.bootstrap, "counts", "a:" + "\0" * 6 + "09\nb:@Y" + "\0" * 6 + "\n")
    for suffix in OUR_SUFFIX, KAFKAS_SUFFIX:
        scripts.run("TopicCommand", "--create", "--topic", f"moved{suffix}", "--replica-assignment", "1")
        for group in "idle", "old", "older", "spent":
            scripts.run(GROUPS, "--reset-offsets", "--group", group + suffix, "--topic", "orders", "--to-offset", "5", "--execute")


def wait_until_settled(scripts: OwnScripts) -> None:
    """Waits until no reassignment is in progress, and all brokers have fetched the metadata log."""
    soon("no partition moves", lambda: "No partition reassignments" in scripts.run("ReassignPartitionsCommand", "--list"))

    def log_ends() -> list[int]:
        return [int(row.split()[2]) for row in scripts.run("MetadataQuorumCommand", "describe", "--replication").splitlines()[1:]]

    end = max(log_ends())
    soon("all brokers have the change", lambda: min(log_ends()) >= end)


def lines(servers: Servers) -> str:
    tier = {"remote.log.storage.system.enable": "true", "rsm.config.storage.root": servers.directory / "tier",
            "rsm.config.storage.backend.class": "io.aiven.kafka.tieredstorage.storage.filesystem.FileSystemStorage",
            "rlmm.config.remote.log.metadata.topic.num.partitions": 1, "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
            "rlmm.config.remote.log.metadata.topic.min.isr": 1}
    (servers.directory / "tier").mkdir()
    with Cluster(servers.directory) as cluster:
        first = start_nodes(servers, cluster, 3, dict(tier))[0]
        with closing(OwnScripts(first.bootstrap)) as ours, active_group(ours, "active"):
            create_topics_and_groups(ours)
            variables = {"C": f"--bootstrap-controller {first.host}:{first.port + 1}", "ADDRESS": first.bootstrap, "CLUSTER": CLUSTER_ID,
                         "D": write_input_files(servers)}
            comparison = Comparison(ours, servers.tools(first), variables, lambda: wait_until_settled(ours))
            differences = comparison.check(PROCEDURES + FURTHER)
    documented = {text: differences.pop(text) for text in DOCUMENTED}
    assert len(documented) >= DOCUMENTED_LINES_MIN, summary(documented)
    return f"from Kafka's documentation, {summary(documented)}; further, {summary(differences)}"


def state(servers: Servers) -> str:
    """On one broker, which may also be Apache Kafka's."""
    broker = servers.broker(settings=script_state.SETTINGS)
    variables = script_state.prepare(broker, servers.directory)
    with closing(OwnScripts(broker.bootstrap)) as ours:
        of_files = LINES_FOR_KAFKAS_FILES if broker.kind == "kafka" else []
        return summary(Comparison(ours, servers.tools(broker), variables).check(LINES + of_files))


def options(servers: Servers) -> str:
    broker = servers.broker(settings=SETTINGS)
    at = broker.bootstrap
    with closing(OwnScripts(at)) as ours:
        kafkas = servers.tools(broker)
        linked = [script for script, tool in CLASSES.items() if pathlib.Path(ours.script(tool)).exists()]
        counts, unknown = zip(*(unknown_options(ours, kafkas, script) for script in linked), strict=True)
        assert not any(unknown), f"unknown to our scripts: {[name for names in unknown for name in names]}"
        check_jvm_classes_are_refused(ours)
        # An unset shell variable must not name the default entity.
        ours.run("ConfigCommand", "--alter", "--entity-type", "users", "--entity-name", "", "--add-config", "request_percentage=1",
                 status=1)
        check_producer_options(ours)
        check_consumer_options(ours)
        seconds = statistics.median(timeit.repeat(lambda: ours.run("TopicCommand", "--list"), number=1, repeat=21))
    return (f"{len(linked)} scripts know the {sum(counts)} options in Kafka's help; JVM classes are refused; acks=0 and other options "
            f"take effect; kafka-topics --list takes {seconds * 1000:.0f} ms")


def check_jvm_classes_are_refused(scripts: OwnScripts) -> None:
    for tool, *arguments in [
        ("ConsoleConsumer", "--property", "value.deserializer=io.confluent.kafka.serializers.KafkaAvroDeserializer"),
        ("ConsoleConsumer", "--key-deserializer", "com.example.Deserializer"),
        ("ConsoleConsumer", "--formatter", "com.example.Formatter"),
        ("ConsoleProducer", "--line-reader", "com.example.Reader"),
        ("VerifiableConsumer", "--group-id", "g", "--assignment-strategy", "com.example.Assignor"),
    ]:
        _, error = scripts.outcome(tool, "--bootstrap-server", scripts.bootstrap, "--topic", "t", *arguments, status=1)
        assert "needs a JVM class" in error, f"{arguments}: {error}"


def events(scripts: OwnScripts, tool: str, *arguments: str) -> list[dict[str, object]]:
    return [json.loads(line) for line in scripts.run(tool, *arguments).splitlines()]


def check_producer_options(scripts: OwnScripts) -> None:
    def values(topic: str, count: int, *more: str) -> list[str]:
        limits = "--max-messages", str(count), "--timeout-ms", "60000"
        return scripts.run("ConsoleConsumer", "--topic", topic, "--from-beginning", *limits, *more).split()

    # Without a response the producer cannot know an offset.
    sent = events(scripts, "VerifiableProducer", "--topic", "unacked", "--acks", "0", "--max-messages", "3",
                  "--message-create-time", "1000000")
    assert [event["offset"] for event in sent if event["name"] == "producer_send_success"] == [-1] * 3, sent
    assert values("unacked", 3) == ["0", "1", "2"]
    assert re.fullmatch(r"CreateTime:1\d{6}", values("unacked", 1, "--property", "print.timestamp=true")[0])
    numbers = [str(number) for number in range(3000)]
    for topic, *arguments in [
        ("zero", "--request-required-acks", "0", "--batch-size", "100", "--metadata-expiry-ms", "0", "--socket-buffer-size", "8192"),
        ("tuned", "--max-memory-bytes", "1000", "--timeout", "5", "--message-send-max-retries", "100", "--retry-backoff-ms", "10"),
    ]:
        scripts.run("ConsoleProducer", "--topic", topic, *arguments, data="\n".join(numbers))
        assert values(topic, len(numbers)) == numbers, topic
    printed = scripts.run("ProducerPerformance", "--topic", "committed", "--num-records", "50", "--payload-monotonic",
                          "--throughput", "200", "--transaction-duration-ms", "20", "--warmup-records", "10", "--print-metrics")
    assert "\n40 steady state records sent" in printed and re.search(r"record-send-total.* : 50\.000", printed), printed
    assert values("committed", 50, "--isolation-level", "read_committed") == numbers[:50]
    end = int(scripts.run("GetOffsetShell", "--topic", "committed").split(":")[2])
    assert end >= 52, f"{end} offsets are too few for the markers of several transactions"
    assert "Avg latency" in scripts.outcome("EndToEndLatency", scripts.bootstrap, "latency", "3", "all", "10")[0]


def check_consumer_options(scripts: OwnScripts) -> None:
    read = events(scripts, "VerifiableConsumer", "--topic", "unacked", "--group-id", "static", "--group-instance-id", "one",
                  "--max-messages", "3", "--enable-autocommit",
                  "--assignment-strategy", "org.apache.kafka.clients.consumer.RoundRobinAssignor")
    assert "offsets_committed" not in [event["name"] for event in read] and committed(scripts, "static") == [3], read
    # A static member stays in the group after it has closed.
    assert re.search(r"roundrobin +Stable +1", scripts.run(GROUPS, "--describe", "--group", "static", "--state"))


def partial(servers: Servers) -> str:
    with Cluster(servers.directory) as cluster:
        # A killed broker stays in the metadata.
        first, second = start_nodes(servers, cluster, 2, {"broker.session.timeout.ms": 600_000})
        with closing(OwnScripts(first.bootstrap)) as scripts:
            check_reset_beside_active_group(scripts)
            check_mistaken_changes_are_refused(scripts, servers.directory)
            check_retry_repeats_only_failed_batch(scripts, servers.directory)
            check_failure_to_format_commits(scripts)
            check_latest_includes_open_transaction(scripts, servers.directory)
            scripts.run("TopicCommand", "--create", "--topic", "split", "--replica-assignment", "1,2")
            produce(first.bootstrap, "split", KEYED)
            millrace(first.bootstrap, "consume split -g split -n 60")
            ends = scripts.run("GetOffsetShell", "--topic", "split").split()
            with follower(scripts, servers.directory, "--topic", "split", "--partition", "1", "--from-beginning") as (out, err):
                until("the consumer reads", out.read_text, 60)
                second.stop()
                until("partition 1 is offline", lambda: scripts.run("TopicCommand", "--describe", "--unavailable-partitions"), 60, first)
                check_tools_beside_offline_partition(scripts, int(ends[0].split(":")[2]))
                until("the consumer names the partition", lambda: "Waiting for a leader of split-1" in err.read_text(), 60)
                second.start()
                produce(first.bootstrap, "split", KEYED)
                until("the consumer goes on", lambda: len(out.read_text().splitlines()) == 2 * int(ends[1].split(":")[2]), 60)
            second.kill()
            check_tools_beside_dead_broker(scripts)
    return ("an active group, an offline partition, a dead broker or a failing topic does not hide the others; the console producer and "
            "consumer repeat and skip no record")


@contextmanager
def follower(scripts: OwnScripts, directory: pathlib.Path, *arguments: str) -> Iterator[tuple[pathlib.Path, pathlib.Path]]:
    """Runs a console consumer. Yields the files with its standard output and standard error."""
    out, err = directory / "consumer.out", directory / "consumer.err"
    command = [scripts.script("ConsoleConsumer"), "--bootstrap-server", scripts.bootstrap, *arguments]
    with out.open("w") as stdout, err.open("w") as stderr, subprocess.Popen(command, stdout=stdout, stderr=stderr) as consumer:
        try:
            yield out, err
        finally:
            consumer.kill()


def write_plan(directory: pathlib.Path, *partitions: dict[str, object]) -> list[str]:
    (directory / "plan.json").write_text(json.dumps({"version": 1, "partitions": partitions}))
    return ["--reassignment-json-file", str(directory / "plan.json")]


def check_mistaken_changes_are_refused(scripts: OwnScripts, directory: pathlib.Path) -> None:
    (directory / "one-group.csv").write_text("orders,0,2\n")
    scripts.run(GROUPS, "--reset-offsets", "--all-groups", "--from-file", str(directory / "one-group.csv"), "--execute", status=1)
    scripts.run(GROUPS, "--delete", "--group", "billing", "--dry-run", status=1)
    scripts.run(GROUPS, "--delete-offsets", "--group", "billing", "--topic", "orders", "--dry-run", status=1)
    assert committed(scripts, "billing") == [0] * 3
    move: dict[str, object] = {"topic": "orders", "partition": 0, "replicas": [2]}
    for plan in [move, move | {"replicas": [1]}], [move | {"log_dirs": ["any", "any"]}]:
        scripts.run("ReassignPartitionsCommand", "--execute", *write_plan(directory, *plan), status=1)


def check_retry_repeats_only_failed_batch(scripts: OwnScripts, directory: pathlib.Path) -> None:
    """With acks=1 a broker cannot detect a duplicate. Partition 0 moves while the producer has its old leader."""
    def record_count() -> int:
        return sum(int(line.split(":")[2]) for line in scripts.run("GetOffsetShell", "--topic", "retried").split())

    scripts.run("TopicCommand", "--create", "--topic", "retried", "--replica-assignment", "1,2")
    command = [scripts.script("ConsoleProducer"), "--bootstrap-server", scripts.bootstrap, "--topic", "retried",
               "--request-required-acks", "1", "--reader-property", "parse.key=true", "--reader-property", "key.separator=:"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as producer:
        print("first:record", file=producer.stdin, flush=True)
        until("the first record is written", record_count, 60)
        scripts.run("ReassignPartitionsCommand", "--execute", *write_plan(directory, {"topic": "retried", "partition": 0, "replicas": [2]}))
        wait_until_settled(scripts)
        producer.communicate(KEYED * 50, 90)
    assert (producer.returncode, record_count()) == (0, 1 + 60 * 50), (producer.returncode, record_count())


def check_failure_to_format_commits(scripts: OwnScripts) -> None:
    produce(scripts.bootstrap, "numbers", "a:1234\nb:5678\nc:no integer\n")
    printed = scripts.run("ConsoleConsumer", "--topic", "numbers", "--group", "strict", "--from-beginning",
                          "--value-deserializer", "org.apache.kafka.common.serialization.IntegerDeserializer", status=1)
    assert len(printed.split()) == 2 and committed(scripts, "strict") == [2], printed
    internal = "--include", "__consumer_offsets", "--command-property", "exclude.internal.topics=false"
    assert scripts.run("ConsoleConsumer", *internal, "--from-beginning", "--max-messages", "1", "--timeout-ms", "60000",
                       "--formatter-property", "print.offset=true", "--formatter-property", "print.value=false") == "Offset:0\n"


def check_latest_includes_open_transaction(scripts: OwnScripts, directory: pathlib.Path) -> None:
    scripts.run("TopicCommand", "--create", "--topic", "pending", "--replica-assignment", "1")
    producer = confluent_kafka.Producer({"bootstrap.servers": scripts.bootstrap, "transactional.id": "pending", "log_level": 0})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("pending", "open")
    assert producer.flush(60) == 0
    with follower(scripts, directory, "--topic", "pending", "--group", "late", "--isolation-level", "read_committed") as (out, _):
        assert until("the consumer has a position", lambda: committed(scripts, "late"), 60) == [0]
        producer.commit_transaction(60)
        until("the committed record is printed", lambda: out.read_text() == "open\n", 60)


def check_tools_beside_dead_broker(scripts: OwnScripts) -> None:
    def failing(tool: str, *arguments: str) -> tuple[str, str]:
        return scripts.outcome(tool, "--bootstrap-server", scripts.bootstrap, *arguments, status=1)

    printed, error = failing("LogDirsCommand", "--describe", "--broker-list", "2,1")
    assert [found["broker"] for found in json.loads(printed.splitlines()[-1])["brokers"]] == [1] and "broker 2" in error, (printed, error)
    printed, _ = failing("ConfigCommand", "--describe", "--entity-type", "brokers")
    assert "for broker 1 are" in printed and "Default configs for brokers" in printed, printed
    # The first of the two topics already has more partitions.
    failing("TopicCommand", "--alter", "--topic", "orders|pending", "--partitions", "2", "--replica-assignment", "1,1")
    soon("the other topic has grown", lambda: "PartitionCount: 2" in scripts.run("TopicCommand", "--describe", "--topic", "pending"))


def check_reset_beside_active_group(scripts: OwnScripts) -> None:
    millrace(scripts.bootstrap, "consume orders -g shipping -n 60")
    with active_group(scripts, "member"):
        printed = scripts.run(GROUPS, "--reset-offsets", "--all-groups", "--topic", "orders", "--to-earliest", "--execute")
        assert "'member' is inactive" in printed and printed.count(" orders ") == 6, printed
        assert committed(scripts, "billing") == committed(scripts, "shipping") == [0] * 3 and sum(committed(scripts, "member")) == 60
    scripts.run(GROUPS, "--reset-offsets", "--group", "new", "--topic", "orders", "--shift-by", "1", "--execute", status=1)
    assert not committed(scripts, "new")


def check_tools_beside_offline_partition(scripts: OwnScripts, online_records: int) -> None:
    printed, skipped = scripts.outcome("GetOffsetShell", "--bootstrap-server", scripts.bootstrap, "--topic", "split")
    assert printed == f"split:0:{online_records}\n" and "split-1" in skipped, (printed, skipped)
    assert len(committed(scripts, "split")) == 2
    printed = scripts.run(GROUPS, "--reset-offsets", "--all-groups", "--all-topics", "--to-latest", "--execute")
    assert '"split-1" have no leader' in printed and sum(committed(scripts, "shipping")) == 60, printed
    scripts.run("ConsoleProducer", "--topic", "split", "--batch-size", "1", data="a\nb\nc\nd\n")
    for group in [], ["--group", "reader"]:
        read = scripts.run("ConsoleConsumer", "--topic", "split", "--from-beginning", "--max-messages", str(online_records + 4), *group)
        assert read.endswith("a\nb\nc\nd\n"), read


main(__doc__, {"lines": lines, "state": state, "options": options, "partial": partial})
