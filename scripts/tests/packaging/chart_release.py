"""What an operator and a client do with a release of the chart on a real Kubernetes."""

import contextlib
import json
import select
import subprocess
import sys
import time
from pathlib import Path

import pytest

from harness import MIB, TIMEOUT, run, wait_until
from harness.kubernetes import IMAGE, NODE_ADDRESSES, Kubernetes
from tests.packaging.helm_chart import CHART, HELM, NAMESPACE, RELEASE

ON_KUBERNETES = [
    pytest.mark.isolated,
    pytest.mark.early,
    pytest.mark.needs("helm", "kubernetes", "network", "rootfs"),
    pytest.mark.timeout(1800),
]
NAME = "shop-millrace"
FIRST, SECOND, THIRD = (f"{NAME}-{ordinal}" for ordinal in range(3))
VOTERS = [0, 1, 2]
AS_ADMIN = ("--command-config", "/mnt/shared/config/client.properties")
# All pods share the cores of this machine.
SMALL_REQUESTS = {"resources": {"requests": {"cpu": "100m", "memory": "128Mi"}}}
VALUES = {
    "image": {"repository": IMAGE},
    "brokers": SMALL_REQUESTS,
    "controllers": SMALL_REQUESTS,
    "config": {
        "millrace.pin.cores": False,
        "millrace.journal.bytes": 8 * MIB,
        "offsets.topic.num.partitions": 3,
        "group.initial.rebalance.delay.ms": 0,
        "millrace.tls.files.check.interval.ms": 500,
    },
}
NODE_PORT = {"bootstrap.servers": ",".join(f"{host}:{30090 + index}" for index, host in enumerate(NODE_ADDRESSES))}
UNINSTALL_SECONDS = 30


def is_ready(pod):
    conditions = {found["type"]: found["status"] for found in pod["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in pod["metadata"]


class Release(Kubernetes):
    def __init__(self, cleanup, directory, **options):
        super().__init__(cleanup, directory, NAMESPACE, **options)

    def helm(self, command, *words, data="", status=0):
        words = [HELM, command, RELEASE, "--namespace", NAMESPACE, *words]
        result = run(*words, data=data, status=status, environment=self.environment)
        return result.stdout + result.stderr

    def install(self, values, chart=CHART):
        common = self.state / "values.json"
        common.write_text(json.dumps(VALUES))
        self.helm("install", chart, "--values", common, "--values=-", data=json.dumps(values))
        self.wait_until_ready()

    def begin_upgrade(self, values, status=0):
        return self.helm("upgrade", CHART, "--reuse-values", "--values=-", data=json.dumps(values), status=status)

    def upgrade(self, values):
        """Returns the names of the pods that it has replaced."""
        before = self.uids()
        self.begin_upgrade(values)
        self.wait_until_ready()
        return [name for name, uid in self.uids().items() if before.get(name, uid) != uid]

    def uninstall(self):
        self.helm("uninstall")
        wait_until(lambda: not self.pods(), "all pods have stopped", UNINSTALL_SECONDS, backoff=1)

    def pods(self):
        """Those of the nodes, without those of Jobs."""
        return self.get("pods", "--selector=app")

    def uids(self):
        return {name: pod["metadata"]["uid"] for name, pod in self.pods().items()}

    def address(self, pod):
        return self.pods()[pod]["status"]["podIP"]

    def update_secret(self, name, files):
        """A kubelet updates the volumes of a pod about once a minute, and whenever the pod changes."""
        self.set_secret(name, files)
        self.kubectl("annotate", "pods", "--selector=app", "--overwrite", f"secret-updated={time.time_ns()}")

    def wait_until_ready(self):
        for name, service in self.get("services").items():
            if service["spec"]["type"] == "LoadBalancer" and not service["status"]["loadBalancer"]:
                self.add_load_balancer(name, int(name.split("-")[-2]))

        def is_rolled_out():
            expected = {}
            for name, found in self.get("statefulsets").items():
                is_current = found["status"].get("observedGeneration") == found["metadata"]["generation"]
                revision = found["status"]["updateRevision"] if is_current else None
                expected |= {f"{name}-{ordinal}": (revision, True) for ordinal in range(found["spec"]["replicas"])}
            pods = self.pods().items()
            states = {
                name: (pod["metadata"]["labels"]["controller-revision-hash"], is_ready(pod)) for name, pod in pods
            }
            assert states == expected, states
            return True

        wait_until(is_rolled_out, "all pods are current and ready", 3 * TIMEOUT, 2, (AssertionError,))

    def execute(self, pod, *words, **options):
        return self.kubectl("exec", "--stdin", pod, "--container=kafka", "--", *words, **options)

    def admin(self, words, pod=FIRST):
        return self.execute(pod, "millrace", *words.split(), *AS_ADMIN)

    def rows(self, words, pod=FIRST):
        return [json.loads(line) for line in self.admin(f"{words} --json", pod).splitlines()]

    def log(self, pod, container="kafka"):
        return self.kubectl("logs", pod, "--container", container, status=None)

    def wait_for_log(self, pod, text, container="kafka"):
        wait_until(lambda: text in self.log(pod, container), f"{pod} logs: {text}", backoff=1)

    def wait_for_members(self, brokers, voters=VOTERS, pod=FIRST):
        """Waits until the cluster is healthy with exactly so many brokers, and these voters. Returns the racks."""

        def racks():
            status = self.rows(f"cluster status --wait --timeout {TIMEOUT:.0f}", pod)
            found = [row["rack"] for row in status if "address" in row]
            voting = sorted(row["id"] for row in status if row.get("state") in ("leader", "follower"))
            return len(found) == brokers and voting == voters and found

        return wait_until(racks, f"there are {brokers} brokers and the voters {voters}", backoff=1)

    def wait_for_replica(self, broker):
        def is_in_an_isr():
            return any(broker in partition["in_sync"] for partition in self.rows("topic describe orders"))

        wait_until(is_in_an_isr, f"broker {broker} has a replica", 2 * TIMEOUT, backoff=2)

    def kill(self, *pods):
        """The hook gets no time. Returns when the pods are gone; their successors may exist."""
        self.kubectl("delete", "pod", *pods, "--grace-period=1")

    def lose_volumes(self, *pods):
        self.kubectl("delete", "pvc", *(f"data-{pod}" for pod in pods), "--wait=false")
        self.kill(*pods)

    @contextlib.contextmanager
    def cordoned(self, *pods):
        """The successors of these pods stay pending meanwhile, because their volumes are local. Yields the nodes."""
        nodes = [self.pods()[pod]["spec"]["nodeName"] for pod in pods]
        self.kubectl("cordon", *nodes)
        yield nodes
        self.kubectl("uncordon", *nodes)

    def drain(self):
        """Drains the node of one pod. The disruption budget must then refuse to drain that of another."""
        with self.cordoned(FIRST, SECOND) as (first, second):
            self.kubectl("drain", first, "--delete-emptydir-data", "--pod-selector=app")
            assert "disruption budget" in self.kubectl(
                "drain", second, "--delete-emptydir-data", "--timeout=3s", status=1
            )
        self.wait_until_ready()

    @contextlib.contextmanager
    def outside_client(self, config):
        """Produces to `orders` during the block, and then reads back every record in the group `billing`."""
        command = [*self.outside(), sys.executable, Path(__file__).with_name("outside_client.py")]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            try:
                print(json.dumps(config), file=client.stdin, flush=True)
                assert select.select([client.stdout], [], [], TIMEOUT)[0], "the outside client got no acknowledgement"
                yield
                printed, _ = client.communicate(timeout=3 * TIMEOUT)
                assert client.returncode == 0 and int(printed.split()[-1]) > 0, "the outside client failed"
                print("verified records:", printed.split()[-1])
            finally:
                client.kill()
