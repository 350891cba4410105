"""What `millrace cluster status` shows."""

from harness import json_rows, millrace, wait_until

POLL_SECONDS = 0.5  # each poll is a process


def running_brokers(cluster):
    return ",".join(node.address for node in cluster.brokers if node.alive())


def status_rows(cluster, status=None):
    arguments = ["cluster", "status", "--json", "--bootstrap-server", running_brokers(cluster)]
    return json_rows(millrace(*arguments, status=status))


def broker_rows(cluster, status=None):
    return [row for row in status_rows(cluster, status) if row["kind"] == "broker"]


def wait_for_full_isrs(cluster):
    """The command lists the partitions that lack a leader or a replica in their ISR."""

    def is_complete():
        kinds = {row["kind"] for row in status_rows(cluster)}
        return "broker" in kinds and "partition" not in kinds

    wait_until(is_complete, "all replicas are in the ISR", backoff=POLL_SECONDS)
