"""For the tests of health: their clusters, `cluster status`, and the probes of a node."""

import dataclasses
import random

from harness import BROKER, COMBINED, CONTROLLER, TIMEOUT, Admin, Fields, http_client, json_rows, millrace, wait_until

HEALTHY, FAILED, UNHEALTHY = 0, 1, 3
NO_RESPONSE = 0
SLOW_RATE = 10_000
BACKLOG_RECORDS, BACKLOG_RECORD_BYTES = 200, 50_000
BACKLOG_BYTES = BACKLOG_RECORDS * BACKLOG_RECORD_BYTES


@dataclasses.dataclass
class Status:
    exit_code: int
    rows: list[Fields]
    errors: str

    def of(self, kind):
        return [row for row in self.rows if row["kind"] == kind]

    def states(self, kind):
        return {row["id"]: row["state"] for row in self.of(kind)}

    def problems(self):
        return [row["name"] for row in self.of("problem")]


def run_status(bootstrap, *options):
    return millrace("cluster", "status", "-b", bootstrap, *options, status=None)


def status(bootstrap, *options):
    result = run_status(bootstrap, "--json", *options)
    return Status(result.returncode, json_rows(result), result.stderr)


def wait_for_status(cluster, *options):
    """`cluster status --wait`, which must succeed."""
    found = status(cluster.bootstrap, "--wait", "--timeout", int(TIMEOUT), *options)
    assert found.exit_code == HEALTHY, found
    return found


def wait_for_problems(cluster, condition, what):
    wait_until(lambda: condition(status(cluster.bootstrap).problems()), what, backoff=0.5)


def wait_for_overridden_settings(cluster, count):
    """Returns their messages. The cluster must be healthy."""

    def messages():
        return [row["message"] for row in wait_for_status(cluster).of("problem") if row["name"] == "overridden_setting"]

    wait_until(lambda: len(messages()) == count, f"{count} settings are overridden", backoff=0.5)
    return messages()


def probe(node, path):
    try:
        return http_client.request(node.http_address, path)
    except OSError as error:
        return http_client.Response(NO_RESPONSE, str(error))


def start(cluster, separate_brokers=0, settings=None):
    """Three voters with the ids 1 to 3. They are brokers too, unless there are `separate_brokers`."""
    for _ in range(3):
        cluster.add(CONTROLLER if separate_brokers else COMBINED)
    cluster.start(separate_brokers, roles=BROKER, settings={"auto.leader.rebalance.enable": True, **(settings or {})})
    wait_for_status(cluster)


def start_without_catching_up(node):
    """Returns when the broker serves clients, which is before it is ready."""
    node.spawn()
    wait_until(lambda: node.id in Admin([node]).broker_ids(), f"{node.name} serves clients", retry_on=(OSError,))


def produce_backlog(cluster, topic):
    """Random, so that no compression makes it smaller than what takes minutes at SLOW_RATE."""
    lines = "".join(f"{random.randbytes(BACKLOG_RECORD_BYTES // 2).hex()}\n" for _ in range(BACKLOG_RECORDS))
    running = ",".join(broker.address for broker in cluster.brokers if broker.alive())
    millrace("produce", topic, "-b", running, data=lines)


def throttle(cluster, topic, bytes_per_second):
    """Limits how fast the topic's replicas outside the ISR are copied. None removes the limit."""
    cluster.admin.alter_topic(topic, {"follower.replication.throttled.replicas": bytes_per_second and "*"})
    cluster.admin.alter_brokers({"follower.replication.throttled.rate": bytes_per_second})


def wait_for_missing_voter(voters):
    """Only the leader counts it."""

    def missing():
        return sum(voter.metric("millrace_quorum_missing_voters") for voter in voters)

    wait_until(lambda: missing() == 1, "the leader misses a voter", backoff=0.5, retry_on=(OSError,))
