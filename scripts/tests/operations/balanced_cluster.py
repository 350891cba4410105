"""A cluster whose partitions move: its assignments, sizes, reassignments and throttles, and the commands on it."""

import collections
import contextlib
import json
import time

import paths
from harness import Background, json_rows, millrace, wait_until
from harness.admin import TIMEOUT_MS, Admin
from harness.ledger import Ledger
from process import Process

LEADER_RATE = "leader.replication.throttled.rate"
FOLLOWER_RATE = "follower.replication.throttled.rate"
# The disk of the test machine may be fuller than the default limit.
BALANCE = "cluster balance --disk-limit 100"
RECORDS_PER_SECOND = 20
POLL_SECONDS = 0.3
ALL_TOPICS = "all topics"


def bootstrap(cluster):
    """The three first nodes, which are also the controllers."""
    return ",".join(node.address for node in cluster.controllers)


def output(cluster, command, status=0):
    """What the command prints: if it must fail, to standard error."""
    result = millrace(*command.split(), "-b", bootstrap(cluster), status=status)
    return result.stderr if status else result.stdout


def rows(cluster, command, kind=None):
    printed = json_rows(millrace(*command.split(), "--json", "-b", bootstrap(cluster)))
    return [row for row in printed if kind is None or row["kind"] == kind]


def create_topic(cluster, topic, partition_count, replicas, records, configs=None):
    """Returns the ledger of its records."""
    cluster.admin.create_topic(topic, partition_count, replicas, configs)
    with Ledger(bootstrap(cluster), topic, partition_count) as ledger:
        ledger.write(records)
    return ledger


def create_offsets_topic(cluster):
    """The consumer of a load would create it later, and change the assignments."""
    cluster.admin.coordinator("group")


def partitions(cluster):
    """By topic and index."""
    topics = cluster.admin.call("Metadata", 12, {"topics": None})["topics"]
    return {(topic["name"], each["partition_index"]): each for topic in topics for each in topic["partitions"]}


def assignments(cluster):
    return {name: partition["replica_nodes"] for name, partition in partitions(cluster).items()}


def sizes(cluster):
    """Of the largest replica of each partition."""
    largest = collections.defaultdict(int)
    for broker in cluster.brokers:
        for log_dir in Admin([broker]).checked_call("DescribeLogDirs", 4, {"topics": None})["results"]:
            for topic in log_dir["topics"]:
                for replica in topic["partitions"]:
                    name = topic["name"], replica["partition_index"]
                    largest[name] = max(largest[name], replica["partition_size"])
    return dict(largest)


def call_controller(cluster, api, version, request):
    """Retries during a failover."""
    return wait_until(
        lambda: cluster.admin.checked_call(api, version, request),
        f"the controller serves {api}",
        retry_on=(AssertionError, ConnectionError),
    )


def moving(cluster):
    response = call_controller(cluster, "ListPartitionReassignments", 0, {"timeout_ms": TIMEOUT_MS, "topics": None})
    return {(topic["name"], each["partition_index"]) for topic in response["topics"] for each in topic["partitions"]}


def active_controller(cluster):
    request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
    response = call_controller(cluster, "DescribeQuorum", 2, request)
    return cluster.node(response["topics"][0]["partitions"][0]["leader_id"])


def throttles(cluster):
    """The throttle configs of all topics and running brokers, by resource and name."""
    resources = [("topic", topic) for topic in {topic for topic, _ in partitions(cluster)}]
    resources += [("broker", str(node.id)) for node in cluster.brokers if node.alive()]
    configs = ((name, row) for kind, name in resources for row in rows(cluster, f"config get {kind} {name}"))
    return {(name, row["setting"]): row["value"] for name, row in configs if ".throttled." in row["setting"]}


def expect_throttles(cluster, expected):
    """Brokers apply a change a moment after the controller has accepted it."""

    def are_expected():
        assert throttles(cluster) == expected
        return True

    wait_until(are_expected, f"the throttles are {expected}", backoff=1, retry_on=(AssertionError,))


def expect_balanced(cluster, broker_ids):
    """Replicas and leaders are at most one apart, for each topic and in total, and each leader is the preferred one."""

    def is_balanced():
        by_topic = collections.defaultdict(list)
        for name, partition in partitions(cluster).items():
            assert partition["leader_id"] == partition["replica_nodes"][0], name
            by_topic[name[0]].append(partition)
            by_topic[ALL_TOPICS].append(partition)
        for topic, chosen in by_topic.items():
            replicas = [sum(broker in partition["replica_nodes"] for partition in chosen) for broker in broker_ids]
            leaders = [sum(broker == partition["leader_id"] for partition in chosen) for broker in broker_ids]
            for counts in (replicas, leaders):
                assert max(counts) - min(counts) <= 1, f"{topic}: {counts}"
        return bool(by_topic)

    wait_until(is_balanced, "the cluster is balanced", backoff=POLL_SECONDS, retry_on=(AssertionError,))


@contextlib.contextmanager
def watching_replicas(cluster):
    """Collects every replica that exists at some time, so that one that is copied and then moved again counts twice."""
    seen = set()

    def collect():
        seen.update((name, broker) for name, replicas in assignments(cluster).items() for broker in replicas)

    def collect_unless_killed():
        with contextlib.suppress(ConnectionError):
            collect()

    with Background(collect_unless_killed, 0.2):
        yield seen
    collect()


class BackgroundCommand(Process):
    """A command whose JSON output is read while it runs. It is killed at the end of its block."""

    def __init__(self, cluster, command):
        super().__init__(command, cluster.directory / f"command-{time.monotonic_ns()}.log")
        self._arguments = [*command.split(), "--json", "-b", bootstrap(cluster)]
        self._skipped_lines = 0

    def __enter__(self):
        self.spawn()
        return self

    def __exit__(self, kind, failure, trace):
        self.kill()
        if failure is not None:
            print(self.log_tail())

    def command(self):
        return [str(paths.MILLRACE), *self._arguments]

    def skip_output(self):
        self._skipped_lines = self.log.read_text().count("\n")

    def wait_for(self, kind, condition, what):
        def has_printed():
            is_running = self.alive()
            lines = self.log.read_text().split("\n")[self._skipped_lines : -1]
            printed = [json.loads(line) for line in lines if line.startswith("{")]
            is_found = any(row["kind"] == kind and condition(row) for row in printed)
            assert is_found or is_running, f"the command has ended before: {what}"
            return is_found

        wait_until(has_printed, what)
