"""Operating the pods of the Helm chart and of deploy/kubernetes.yaml, in a stand-in for Kubernetes."""

import concurrent.futures
import signal
from pathlib import Path

import pytest

from harness import MIB, http_client, wait_until
from tests.packaging.chart_release import (
    CONFIG,
    FIRST,
    NAME,
    NODE_PORT,
    SECOND,
    THIRD,
    add_fourth_broker,
    admin,
    drain,
    lose_volume,
    outside_client,
    replace_volume,
    wait_for_log,
    wait_for_members,
)
from tests.packaging.containers import HTTP_PORT
from tests.packaging.helm_chart import MANIFEST, SASL, parse, render
from tests.packaging.kubernetes_cluster import NODES

pytestmark = [pytest.mark.isolated, pytest.mark.needs("helm", "rootfs")]

VOTERS = [0, 1, 2]
MAINTENANCE_FILE = "/var/lib/kafka/data/maintenance"


def test_three_nodes_serve_a_client_through_a_drain_a_lost_volume_and_scaling(kubernetes):
    values = {"config": CONFIG, "rack": {"enabled": True}, "external": {"enabled": True}}
    kubernetes.apply(render(values))
    first = kubernetes.pods[FIRST]
    wait_for_members(first, 3, VOTERS)
    assert "epoll" in first.container.log.read_text()
    first.container.execute("millrace", "topic", "create", "orders", "-p", "6", "-b", f"{NAME}-bootstrap:9092")
    with outside_client(kubernetes, NODE_PORT):
        drain(kubernetes)
        replace_volume(kubernetes, FIRST)
        add_fourth_broker(kubernetes, values)


def check_hook_waits(kubernetes):
    """A pod that is deleted while another is down keeps running until that one has caught up."""
    kubernetes.remove(THIRD)
    address = f"{kubernetes.pods[SECOND].address}:{HTTP_PORT}"
    wait_until(lambda: http_client.request(address, "/safe-to-stop").status == 503, "it is unsafe to stop a second pod")
    assert not kubernetes.may_evict(SECOND), "the budget allows a second eviction"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        deletion = pool.submit(kubernetes.delete, SECOND)
        assert not concurrent.futures.wait([deletion], timeout=3).done, "the preStop hook did not wait"
        kubernetes.create(THIRD)
        deletion.result()
    kubernetes.create(SECOND)
    kubernetes.wait_until_ready()


def check_lone_empty_pod_waits(kubernetes):
    """The pod that creates a new cluster stops last, as the last in-sync replica. It returns first, without data."""
    for name in (THIRD, SECOND):
        assert kubernetes.pods[name].container.signal(signal.SIGTERM) == 0, f"{name} did not stop cleanly"
        kubernetes.remove(name)
    lose_volume(kubernetes, FIRST)
    kubernetes.create(FIRST)
    first = kubernetes.pods[FIRST]
    wait_for_log(first, f"waiting for {SECOND}")
    assert first.passes("livenessProbe") and not first.is_ready()
    assert not (first.volumes["data"] / "logs").exists()
    assert first.run_pre_stop_hook() and first.container.signal(signal.SIGTERM) == 128 + signal.SIGTERM
    kubernetes.remove(FIRST)
    kubernetes.create(FIRST, SECOND, THIRD)
    kubernetes.wait_until_ready()
    wait_for_members(kubernetes.pods[FIRST], 3, VOTERS)


def recover_quorum(kubernetes):
    """The manual's procedure after two of three volumes are lost. Their pods are back before the operator acts."""
    for name in (FIRST, SECOND):
        lose_volume(kubernetes, name)
    kubernetes.create(FIRST, SECOND)
    for name in (FIRST, SECOND):
        wait_for_log(kubernetes.pods[name], "Joining the cluster")
    kubernetes.pods[THIRD].container.execute("touch", MAINTENANCE_FILE)
    kubernetes.remove(THIRD)
    kubernetes.create(THIRD)
    third = kubernetes.pods[THIRD]
    wait_for_log(third, "Not starting the node")
    config = "/mnt/shared/config/server.properties"
    third.container.execute("millrace", "cluster", "recover-quorum", "--config", config, "--execute")
    third.container.execute("rm", MAINTENANCE_FILE)
    kubernetes.wait_until_ready()
    wait_for_members(third, 3, VOTERS)


def check_init_container_refuses(kubernetes, values):
    """The mistakes that Helm cannot detect."""
    kubernetes.set_secret("users", {"shop": "a"})
    without_role = [found for found in render(values) if found["kind"] != "ClusterRoleBinding"]
    for objects, reason in (
        (render(values | {"controllers": {"dedicated": True}}), "restore controllers.dedicated"),
        (render(values | {"rack": {"enabled": True, "label": "row"}}), "node node-0 has no label row"),
        (render(values | {"rack": {"enabled": True, "label": "row", "from": "pod"}}), "pod has no label row"),
        (render(values | {"sasl": SASL}), "no password for admin"),
        (without_role, "is forbidden"),
    ):
        kubernetes.store(objects)
        kubernetes.remove(FIRST)
        failure = kubernetes.schedule(FIRST).initialize()
        assert failure and reason in failure, failure


@pytest.mark.long
def test_no_record_is_lost_by_scaling_down_an_update_deleted_pods_or_lost_volumes(kubernetes):
    hosts = [node.address for node in reversed(NODES)]
    values = {"config": CONFIG, "rack": {"enabled": True}, "external": {"enabled": True, "hosts": hosts}}
    pods = kubernetes.pods
    kubernetes.apply(render(values))
    wait_for_members(pods[FIRST], 3, VOTERS)
    wait_for_log(pods[SECOND], f"advertised as {hosts[1]}:30091")
    admin(pods[FIRST], "topic create orders -p 6")
    with outside_client(kubernetes, NODE_PORT):
        add_fourth_broker(kubernetes, values)
        admin(pods[FIRST], "cluster decommission 3")
        assert kubernetes.apply(render(values)) == [], "scaling restarted pods"
        wait_for_members(pods[FIRST], 3, VOTERS)
        assert kubernetes.apply(render(values | {"config": CONFIG | {"num.partitions": 4}})) == [THIRD, SECOND, FIRST]
        check_hook_waits(kubernetes)
        check_lone_empty_pod_waits(kubernetes)
    before = sorted(admin(pods[FIRST], "consume orders --idle 5").split())
    recover_quorum(kubernetes)
    assert before and sorted(admin(pods[FIRST], f"consume orders -n {len(before)}").split()) == before
    check_init_container_refuses(kubernetes, values)


@pytest.mark.long
def test_the_manifest_updates_its_earlier_version_scales_and_creates_a_cluster(kubernetes):
    kubernetes.shared.variables |= {
        "MILLRACE_SHARDS": "2",
        "MILLRACE_PIN_CORES": "false",
        "MILLRACE_JOURNAL_BYTES": str(16 * MIB),
    }
    pods = kubernetes.pods
    current = MANIFEST.read_text()
    kubernetes.apply(parse(Path(__file__).with_name("earlier-manifest.yaml").read_text()))
    pods["millrace-0"].container.execute("millrace", "topic", "create", "kept")
    pods["millrace-0"].container.execute("millrace", "produce", "kept", data="before\n")
    assert len(kubernetes.apply(parse(current))) == 3

    assert kubernetes.apply(parse(current.replace("replicas: 3", "replicas: 4"))) == [], "scaling restarted pods"
    wait_for_members(pods["millrace-3"], 4, VOTERS, has_racks=False)
    assert admin(pods["millrace-3"], "consume kept -n 1") == "before\n"

    for name in list(pods):
        lose_volume(kubernetes, name)
    kubernetes.apply(parse(current))
    wait_for_members(pods["millrace-0"], 3, VOTERS, has_racks=False)
