"""Millrace's kafka-*.sh, run by command lines such as `topics --list`, without `kafka-` and `.sh`."""

import contextlib
import re
import shlex
import subprocess

from harness import TIMEOUT, millrace, run, wait_until

KEYED = "".join(f"{number}:value {number}\n" for number in range(60))
INTERNAL_TOPICS = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
SETTINGS = {
    **{f"{topic}.{name}": 1 for topic in INTERNAL_TOPICS for name in ("num.partitions", "replication.factor")},
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}
WITHOUT_BOOTSTRAP_SERVER = {"dump-log", "e2e-latency", "storage", "--bootstrap-controller"}


class Scripts:
    """They connect to `node`."""

    def __init__(self, directory, node):
        self.directory, self.node = directory, node
        millrace("generate", "scripts", directory / "bin")

    def command(self, line):
        name, *arguments = words = shlex.split(line)
        bootstrap = [] if WITHOUT_BOOTSTRAP_SERVER.intersection(words) else ["--bootstrap-server", self.node.address]
        return [str(self.directory / f"bin/kafka-{name}.sh"), *bootstrap, *arguments]

    def attempt(self, line, data="", status=None):
        return run(*self.command(line), data=data, status=status)

    def run(self, line, data=""):
        return self.attempt(line, data, status=0).stdout

    def fails(self, line):
        return self.attempt(line, status=1)

    def rows(self, line):
        """The rows of a table, without its heading."""
        return [row.split() for row in self.run(line).strip().splitlines()[1:]]

    @contextlib.contextmanager
    def running(self, line, name):
        """Yields the files with standard output and standard error. The script must exit with 0 on SIGTERM."""
        out, err = self.directory / f"{name}.out", self.directory / f"{name}.err"
        with out.open("w") as stdout, err.open("w") as stderr:
            process = subprocess.Popen(self.command(line), stdout=stdout, stderr=stderr)
        try:
            yield out, err
            process.terminate()
            assert process.wait(TIMEOUT) == 0, err.read_text()
        finally:
            process.kill()
            process.wait()


def start_brokers(cluster, count, settings):
    """Node 1 is the controller and the coordinator of all groups. It has `orders`, which `billing` has read."""
    [first] = cluster.start(settings=SETTINGS | settings, dynamic_quorum=True)
    cluster.admin.create_topic("orders", 3)
    produce_keyed(first, "orders")
    consume_keyed(first, "orders", "billing")
    cluster.start(count - 1, roles="broker", settings=SETTINGS | settings)
    return Scripts(cluster.directory, first)


def produce_keyed(node, topic, lines=KEYED):
    millrace("produce", topic, "-b", node.address, "-k", ":", "-H", "h=v", data=lines)


def consume_keyed(node, topic, group):
    millrace("consume", topic, "-b", node.address, "-g", group, "-n", KEYED.count("\n"))


def committed_offsets(scripts, group):
    described = scripts.run(f"consumer-groups --describe --group {group}")
    return [int(offset) for offset in re.findall(rf"(?m)^{group} +\S+ +\d+ +(\d+)", described)]


@contextlib.contextmanager
def active_group(scripts, group):
    """It has a member, which has committed the end of `orders`."""
    with scripts.running(f"console-consumer --topic orders --group {group}", group):
        wait_until(lambda: len(committed_offsets(scripts, group)) == 3, f"{group} has committed", backoff=0.5)
        yield


def wait_until_settled(cluster):
    """Waits until no reassignment is in progress, and all brokers have fetched the metadata log."""

    def reassignments():
        return cluster.admin.checked_call("ListPartitionReassignments", 0, {"topics": None})["topics"]

    def log_end_offsets():
        request = {"topics": [{"topic_name": "__cluster_metadata", "partitions": [{"partition_index": 0}]}]}
        [quorum] = cluster.admin.checked_call("DescribeQuorum", 2, request)["topics"][0]["partitions"]
        return [replica["log_end_offset"] for replica in quorum["current_voters"] + quorum["observers"]]

    wait_until(lambda: not reassignments(), "no partition moves")
    end = max(log_end_offsets())
    wait_until(lambda: min(log_end_offsets()) >= end, "all brokers have the change", backoff=0.05)
