"""What an operator and a client do with a release of the chart that runs in the stand-in for Kubernetes."""

import concurrent.futures
import contextlib
import json
import select
import shutil
import signal
import subprocess
import sys
import threading
from pathlib import Path

from harness import MIB, TIMEOUT, network, wait_until
from tests.packaging.helm_chart import render
from tests.packaging.kubernetes_cluster import NODES, OUTSIDE, ZONE, ordinal_of

NAME = "shop-millrace"
FIRST, SECOND, THIRD = (f"{NAME}-{ordinal}" for ordinal in range(3))
AS_ADMIN = ("--command-config", "/mnt/shared/config/client.properties")
# All nodes share this machine, without the limits of their pods.
CONFIG = {
    "millrace.shards": 2,
    "millrace.pin.cores": False,
    "millrace.journal.bytes": 16 * MIB,
    "millrace.tail.bytes": 32 * MIB,
    "offsets.topic.num.partitions": 3,
    "group.initial.rebalance.delay.ms": 0,
    "millrace.tls.files.check.interval.ms": 500,
}
NODE_PORT = {"bootstrap.servers": f"{NODES[0].address}:30090"}


def admin(pod, words):
    return pod.container.execute("millrace", *words.split(), *AS_ADMIN)


def rows(pod, words):
    return [json.loads(line) for line in admin(pod, f"{words} --json").splitlines()]


def wait_for_members(pod, brokers, voters, has_racks=True):
    """Waits until the cluster is healthy with exactly so many brokers, and these voters."""
    expected_racks = {index: NODES[index].labels[ZONE] if has_racks else None for index in range(brokers)}

    def has_members():
        status = rows(pod, f"cluster status --wait --timeout {TIMEOUT:.0f}")
        racks = {row["id"]: row["rack"] for row in status if "address" in row}
        voting = sorted(row["id"] for row in status if row.get("state") in ("leader", "follower"))
        return racks == expected_racks and voting == voters

    wait_until(has_members, f"the brokers are {expected_racks} and the voters {voters}", backoff=1)


def wait_for_log(pod, text):
    wait_until(lambda: text in pod.container.log.read_text(), f"{pod.name} logs: {text}")


def is_in_an_isr(pod, broker):
    return any(broker in partition["in_sync"] for partition in rows(pod, "topic describe orders"))


@contextlib.contextmanager
def outside_client(kubernetes, config):
    """Produces to `orders` during the block, and then reads back every record in the group `billing`."""
    with_hosts = [
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount --bind "$0" /etc/hosts && exec "$@"',
        kubernetes.outside_hosts,
    ]
    command = [*network.enter(OUTSIDE), *with_hosts, sys.executable, Path(__file__).with_name("outside_client.py")]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
        try:
            print(json.dumps(config), file=client.stdin, flush=True)
            assert select.select([client.stdout], [], [], TIMEOUT)[0], "the outside client got no acknowledgement"
            yield
            printed, _ = client.communicate(timeout=3 * TIMEOUT)
            assert client.returncode == 0 and int(printed.split()[-1]) > 0, "the outside client failed"
        finally:
            client.kill()


def drain(kubernetes):
    """Evicts every pod as early as its budget allows. Brokers and dedicated controllers go side by side."""
    scheduling = threading.Lock()

    def evict(name, group):
        wait_until(lambda: kubernetes.may_evict(name), f"{name} may be evicted", 2 * TIMEOUT, backoff=0.05)
        pod = kubernetes.pods[name]
        assert pod.run_pre_stop_hook(), f"the preStop hook of {name} failed"
        assert not any(map(kubernetes.may_evict, group)), "the budget allows a second eviction"
        if "controller" not in name:
            isrs = [set(partition["in_sync"]) for partition in rows(pod, "topic describe orders")]
            assert min(len(isr - {ordinal_of(name)}) for isr in isrs) >= 2, f"{name} would stop with the ISRs {isrs}"
        assert pod.container.signal(signal.SIGTERM) == 0, f"{name} did not stop cleanly"
        with scheduling:
            kubernetes.remove(name)
            kubernetes.create(name)

    def evict_in_turn(group):
        for name in group:
            evict(name, group)

    controllers = [name for name in kubernetes.pods if "controller" in name]
    brokers = [name for name in kubernetes.pods if name not in controllers]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        list(pool.map(evict_in_turn, [brokers, controllers]))
    kubernetes.wait_until_ready()


def lose_volume(kubernetes, name):
    volume = kubernetes.pods[name].volumes["data"]
    kubernetes.remove(name)
    shutil.rmtree(volume)


def replace_volume(kubernetes, name):
    lose_volume(kubernetes, name)
    kubernetes.create(name)
    kubernetes.wait_until_ready()


def add_fourth_broker(kubernetes, values):
    assert kubernetes.apply(render(values | {"brokers": {"count": 4}})) == [], "scaling restarted pods"
    first = kubernetes.pods[FIRST]
    wait_for_members(first, 4, [0, 1, 2])
    printed = admin(first, "cluster balance --execute --disk-limit 100")  # this machine's disk may be nearly full
    wait_until(lambda: is_in_an_isr(first, 3), f"broker 3 has a replica after: {printed}", backoff=1)
