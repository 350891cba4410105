"""Clusters whose inter-broker and controller listeners use GSSAPI."""
import subprocess
import time

import paths
import usual
from caller import PATIENCE, errors
from cluster import Node
from kerberos_kdc import BROKER, REALM
from kerberos_nodes import ADMIN, ALICE, BOB, Kerberized, user_of
from servers import Servers, until

TICKET_SECONDS = 8
# An expired ticket is accepted for this much longer.
CLOCK_SKEW_SECONDS = 5


def joins_kafka(servers: Servers) -> str:
    cluster = Kerberized(servers)
    cluster.start(cluster.quorum({1: "kafka"}))
    cluster.start([cluster.broker(servers.options.kind, 2)])
    for leader in cluster.nodes:
        replicate(cluster, f"led-by-{leader.node_id}", leader)
    user = user_of(cluster.caller(ALICE, node=cluster.nodes[1]))
    assert user == "alice", f"Kafka's controller sees {user} in a forwarded request"
    return "a broker registers with Kafka's controller, forwards its clients' requests, and replicates as leader and as follower"


def ticket_expiry(servers: Servers) -> str:
    cluster = Kerberized(servers, clock_skew_seconds=CLOCK_SKEW_SECONDS)
    cluster.kdc.administer(REALM, f'modprinc -maxlife "{TICKET_SECONDS} seconds" {BROKER}')
    cluster.start(cluster.quorum(dict.fromkeys((1, 2, 3), servers.options.kind)), {"sasl.kerberos.min.time.before.relogin": 1000})
    restarted = cluster.nodes[-1]
    replicate(cluster, "before", restarted)
    expiry = time.monotonic() + TICKET_SECONDS + CLOCK_SKEW_SECONDS + 1
    is_millrace = servers.options.kind == "millrace"
    if is_millrace:
        check_status_command(cluster)
    time.sleep(max(0, expiry - time.monotonic()))
    # The two others keep running, and need new tickets to fetch from this one again.
    restarted.stop(PATIENCE)
    restarted.spawn()
    cluster.wait_for(restarted)
    replicate(cluster, "after", restarted)
    seen = f"three nodes connect again after their tickets of {TICKET_SECONDS} s have expired"
    return f"{seen}; `millrace cluster status` authenticates with a keytab" if is_millrace else seen


def replicate(cluster: Kerberized, topic: str, leader: Node) -> None:
    """A record is acknowledged only when every node has it."""
    admin = cluster.caller(ADMIN, node=leader)
    replicas = [leader.node_id, *(node.node_id for node in cluster.nodes if node is not leader)]
    created = {"name": topic, "num_partitions": -1, "replication_factor": -1, "assignments": [{"broker_ids": replicas}],
               "configs": [{"name": "min.insync.replicas", "value": str(len(replicas))}]}
    admin.must("CreateTopics", 7, {"topics": [created], "timeout_ms": int(PATIENCE * 1000)})
    until(f"all replicas of {topic} have a record", lambda: not errors(admin.call("Produce", 9, usual.produce(topic))), PATIENCE,
          *cluster.nodes)


def check_status_command(cluster: Kerberized) -> None:
    def status(principal: str) -> subprocess.CompletedProcess[str]:
        options = ["--bootstrap-server", cluster.address(), "--command-config", cluster.client_file(principal)]
        return subprocess.run([paths.MILLRACE, "cluster", "status", *options], capture_output=True, text=True, timeout=PATIENCE)

    done = status(ADMIN)
    assert done.returncode == 0 and all(cluster.address(node=node) in done.stdout for node in cluster.nodes), done
    cluster.kdc.administer(REALM, f"cpw -randkey {BOB}")
    done = status(BOB)
    assert done.returncode != 0 and BOB in done.stderr, f"with an outdated keytab: {done}"
