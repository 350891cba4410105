"""Operating the Helm chart and deploy/kubernetes.yaml on a real Kubernetes."""

import re
import shlex
import time
from pathlib import Path

import pytest
import yaml

import paths
from harness import MIB, http_client, run, wait_until
from harness.kubernetes import IMAGE, NODE_ADDRESSES
from tests.packaging.chart_release import (
    FIRST,
    NAME,
    NODE_PORT,
    ON_KUBERNETES,
    SECOND,
    SMALL_REQUESTS,
    THIRD,
    VALUES,
    VOTERS,
    Release,
)
from tests.packaging.containers import HTTP_PORT
from tests.packaging.helm_chart import CHART, MANIFEST, SASL, of_kind, parse, render

pytestmark = ON_KUBERNETES

MAINTENANCE_FILE = "/var/lib/kafka/data/maintenance"
EXTERNAL = {"external": {"enabled": True, "allowUnauthenticated": True}}
STORE_WITHOUT_SCHEME = {
    "remote.log.storage.system.enable": True,
    "rsm.config.storage.backend.class": "S3Storage",
    "rsm.config.storage.s3.bucket.name": "history",
    "rsm.config.storage.s3.endpoint.url": "127.0.0.1:9000",
}


def of_last_release(path, directory):
    """Extracts the last release's version of a file or folder of the repository."""
    relative = path.relative_to(paths.ROOT)
    extract = 'git archive "$0" "$1" | tar -xC "$2"'
    run("sh", "-c", extract, paths.LAST_RELEASE, relative, directory, directory=paths.ROOT)
    return directory / relative


def check_bad_upgrades_touch_no_pod(release):
    before = release.uids(), release.get("statefulsets")[NAME]["spec"], release.get("configmaps")[NAME]
    for values, reason in (
        ({"config": {"log.retention.hours": "7d"}}, "log.retention.hours"),
        ({"config": STORE_WITHOUT_SCHEME}, "s3.endpoint.url"),
        ({"image": {"tag": "misspelled"}, "upgradeCheck": {"timeoutSeconds": 5}}, f"{NAME}-check"),
        ({"sasl": SASL}, "security.protocol=PLAINTEXT cannot change"),
        ({"controllers": {"dedicated": True}}, "controllers.dedicated cannot change"),
        ({"controllers": {"count": 1}}, "controllers.count cannot change"),
        ({"clusterId": "A" * 22}, "clusterId cannot change"),
    ):
        assert reason in release.begin_upgrade(values, status=1)
    assert (release.uids(), release.get("statefulsets")[NAME]["spec"], release.get("configmaps")[NAME]) == before


def check_rollback_replaces_an_unjoined_pod(release):
    release.set_secret("users", {"admin": "secret"})
    joined = release.uids()
    release.begin_upgrade({"sasl": SASL, "upgradeCheck": {"enabled": False}})

    def unjoined():
        pod = release.pods()[THIRD]
        uid = pod["metadata"]["uid"]
        return uid != joined[THIRD] and pod["status"]["containerStatuses"][0]["started"] and uid

    uid = wait_until(unjoined, "the pod runs with SASL", backoff=1, retry_on=(KeyError,))
    release.helm("rollback")
    wait_until(lambda: release.uids().get(THIRD) != uid, "the rollback replaces the pod", 45, backoff=1)
    release.wait_until_ready()
    assert release.uids()[SECOND] == joined[SECOND]


def replace_volume(release):
    release.lose_volumes(FIRST)
    release.wait_until_ready()
    # The disruption budget relies on readiness.
    status = release.execute(
        SECOND, "kafka-metadata-quorum", "--bootstrap-server", "localhost:9092", "describe", "--status"
    )
    [directory_id] = re.findall(
        r"directory.id=(\S+)", release.execute(FIRST, "cat", "/var/lib/kafka/data/logs/meta.properties")
    )
    assert re.search(f"CurrentVoters:.*{directory_id}", status), status
    release.wait_for_members(3)


def scale_up_and_down(release):
    assert release.upgrade({"brokers": {"count": 4}}) == []
    release.wait_for_members(4)
    release.admin("cluster balance --execute --disk-limit 100")  # this machine's disk may be nearly full
    release.wait_for_replica(3)
    release.admin("cluster decommission 3")
    # A pod that restarts now registers again, so the manual repeats the command.
    release.kill(f"{NAME}-3")
    release.wait_until_ready()
    assert release.upgrade({"brokers": {"count": 3}}) == []
    release.admin("cluster decommission 3 --if-exists")
    release.wait_for_members(3)


@pytest.mark.long
@pytest.mark.needs("last-release")
def test_no_record_is_lost_from_the_last_release_to_the_uninstall(cleanup, directory):
    release = Release(cleanup, directory, dns_seconds=30, old_binary=paths.OLD_RELEASE)
    old_values = {"external": {"enabled": True}, "image": {"tag": "old"}, "rack": {"enabled": True}}
    release.install(old_values, of_last_release(CHART, directory))
    assert sorted(release.wait_for_members(3)) == ["zone-1", "zone-2", "zone-3"]
    release.admin("topic create orders -p 6")
    with release.outside_client(NODE_PORT):
        # The new chart must also run the old image.
        for values in (EXTERNAL, {"image": {"tag": "next"}}):
            assert release.upgrade(values) == [FIRST, SECOND, THIRD]
        check_rollback_replaces_an_unjoined_pod(release)
        check_bad_upgrades_touch_no_pod(release)
        release.drain()
        replace_volume(release)
        scale_up_and_down(release)
    assert "FailedPreStopHook" not in release.kubectl("get", "events", f"--field-selector=involvedObject.name={SECOND}")
    began = time.monotonic()
    release.uninstall()
    print(f"the uninstall took {time.monotonic() - began:.0f} s")


@pytest.mark.long
def test_a_hook_keeps_the_quorum_in_an_upgrade_and_hooks_take_turns(release):
    wait_seconds = 20
    release.install(EXTERNAL | {"drain": {"waitSeconds": wait_seconds}})
    release.execute(FIRST, "millrace", "topic", "create", "orders", "-p", "6", "-b", f"{NAME}-bootstrap:9092")
    with release.outside_client(NODE_PORT):
        before = release.uids()
        with release.cordoned(FIRST):
            release.kill(FIRST)
            release.begin_upgrade({"drain": {"waitSeconds": 300}})
            release.wait_for_log(THIRD, "waiting to stop: the quorum would lose its majority")
            time.sleep(1.5 * wait_seconds)
            assert release.uids()[THIRD] == before[THIRD]
            release.admin("topic create needs-a-quorum -r 2", SECOND)
        release.wait_until_ready()

        def is_serving(pod):
            try:
                return http_client.request(f"{pod['status']['podIP']}:{HTTP_PORT}", "/readyz", timeout=2).status == 200
            except KeyError, OSError:
                return False

        def are_all_replaced():
            pods = release.pods().values()
            assert sum(map(is_serving, pods)) >= 2, "two pods have stopped together"
            return not {pod["metadata"]["uid"] for pod in pods} & deleted

        deleted = set(release.uids().values())
        release.kubectl("delete", "pod", "--all", "--wait=false")
        wait_until(are_all_replaced, "all pods are replaced", 280, backoff=0.5)
        release.wait_until_ready()
    release.uninstall()


def check_lone_empty_pod_waits(release):
    """The pod that creates a new cluster stops last, as the last in-sync replica. It returns first, without data."""
    with release.cordoned(SECOND, THIRD):
        release.kubectl("delete", "pod", THIRD)
        release.kubectl("delete", "pod", SECOND, "--grace-period=3")
        release.lose_volumes(FIRST)
        release.wait_for_log(FIRST, f"waiting for {SECOND}")
        release.execute(FIRST, "test", "!", "-e", "/var/lib/kafka/data/logs")
        release.kubectl("delete", "pod", FIRST, "--timeout=60s")
    release.wait_until_ready()
    release.wait_for_members(3)


def recover_quorum(release):
    """The manual's procedure after two of three volumes are lost. Their pods are back before the operator acts."""
    release.lose_volumes(FIRST, SECOND)
    for name in (FIRST, SECOND):
        release.wait_for_log(name, "Joining the cluster")
    manual = (paths.ROOT / "deploy/docs/kubernetes.md").read_text()
    [commands] = re.findall(rf"(?m)^    kubectl exec .* touch {MAINTENANCE_FILE}\n(?:    .*\n)+", manual)
    for line in commands.replace("millrace-2", THIRD).splitlines():
        release.kubectl(*shlex.split(line)[1:])
    release.wait_until_ready()
    release.wait_for_members(3, VOTERS, THIRD)


def check_init_container_refuses(release):
    """These mistakes reach a pod where the output of `helm template` is applied."""
    release.set_secret("users", {"shop": "a"})
    for values, omitted_kind, reason in (
        ({"rack": {"enabled": True}}, "ClusterRoleBinding", "is forbidden"),
        ({"rack": {"enabled": True, "label": "row"}}, None, "has no label row"),
        ({"rack": {"enabled": True, "label": "row", "from": "pod"}}, None, "pod has no label row"),
        ({"sasl": SASL}, None, "no password for admin"),
        ({"controllers": {"dedicated": True}}, None, "restore controllers.dedicated"),
    ):
        anywhere = [{"maxSkew": 1, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "ScheduleAnyway"}]
        objects = render(VALUES | {"brokers": SMALL_REQUESTS | {"topologySpreadConstraints": anywhere}} | values)
        applied = [found for found in objects if found["kind"] != omitted_kind]
        release.kubectl("apply", "--filename=-", data=yaml.dump_all(applied))
        release.wait_for_log(THIRD, reason, "configure")
        release.kubectl("delete", "statefulset", "--all", "--cascade=foreground")


@pytest.mark.long
def test_no_record_is_lost_by_a_power_cut_or_lost_volumes(release):
    hosts = NODE_ADDRESSES[::-1]
    release.install({"external": EXTERNAL["external"] | {"hosts": hosts}})
    release.wait_for_log(FIRST, f"advertised as {hosts[0]}:30090")
    release.admin("topic create orders -p 6")
    with release.outside_client(NODE_PORT):
        run(*release.script, "power-off", 2)
        run(*release.script, "power-on", 2)
        wait_until(lambda: release.wait_for_members(3), "the node is back", retry_on=(AssertionError,), backoff=2)
        release.wait_until_ready()
        check_lone_empty_pod_waits(release)
    before = sorted(release.admin("consume orders --idle 5").split())
    recover_quorum(release)
    assert before and sorted(release.admin(f"consume orders -n {len(before)}").split()) == before
    release.uninstall()
    check_init_container_refuses(release)


def change_volumes(release, pods, commands):
    """Runs the commands in the volumes, while the nodes of these pods are stopped."""
    for pod in pods:
        release.execute(pod, "touch", MAINTENANCE_FILE)
    before = release.uids()
    release.kill(*pods)
    for pod in pods:
        wait_until(lambda pod=pod: release.uids().get(pod, before[pod]) != before[pod], f"{pod} is new", backoff=1)
        release.wait_for_log(pod, "Not starting the node")
    for pod in pods:
        release.execute(pod, "sh", "-c", f"cd {Path(MAINTENANCE_FILE).parent} && {commands} && rm {MAINTENANCE_FILE}")


@pytest.mark.long
@pytest.mark.parametrize("is_static", [False, True], ids=["dynamic", "static"])
def test_two_empty_pods_create_no_cluster_beside_an_intact_one(release, is_static):
    release.install({"controllers": {"staticQuorum": is_static}})
    release.admin("topic create orders")
    release.execute(FIRST, "millrace", "produce", "orders", data="before\n")
    empty = (FIRST, SECOND)
    change_volumes(release, empty, "mv logs disk")
    for pod in empty:
        release.wait_for_log(pod, "waiting for 2 controllers to run" if is_static else "has not joined its cluster yet")
    for pod in empty:
        release.execute(pod, "sh", "-c", "! echo lost | timeout 10 millrace produce orders")
        assert "Kafka Server started" not in release.log(pod)
    change_volumes(release, empty, "rm -rf logs && mv disk logs")
    release.wait_until_ready()
    release.wait_for_members(3)
    assert release.admin("consume orders --until end") == "before\n"


def apply_manifest(release, file, replicas=3, tag="next"):
    """Makes the changes that the manual asks for, and fits the pods into this machine."""
    objects = parse(file.read_text())
    spec = of_kind(objects, "StatefulSet")["millrace"]["spec"]
    spec["replicas"] = replicas
    pod = spec["template"]["spec"]
    for container in pod["containers"] + pod["initContainers"]:
        container["image"] = f"{IMAGE}:{tag}"
        container["resources"] |= SMALL_REQUESTS["resources"]
        container["env"].append({"name": "MILLRACE_JOURNAL_BYTES", "value": str(8 * MIB)})
    release.kubectl("apply", "--filename=-", data=yaml.dump_all(objects))
    release.wait_until_ready()
    return set(release.uids().values())


@pytest.mark.long
@pytest.mark.needs("last-release")
def test_the_manifest_updates_its_earlier_version_scales_and_creates_a_cluster(cleanup, directory):
    release = Release(cleanup, directory, old_binary=paths.OLD_RELEASE)
    earlier = apply_manifest(release, of_last_release(MANIFEST, directory), tag="old")
    release.execute("millrace-0", "millrace", "topic", "create", "kept")
    release.execute("millrace-0", "millrace", "produce", "kept", data="before\n")
    updated = apply_manifest(release, MANIFEST)
    assert not earlier & updated

    assert apply_manifest(release, MANIFEST, replicas=4) > updated, "scaling restarted pods"
    release.wait_for_members(4, pod="millrace-3")
    assert release.admin("consume kept -n 1", "millrace-3") == "before\n"

    release.kubectl("delete", "--filename", MANIFEST)
    release.kubectl("delete", "pvc", "--all", "--timeout=60s")
    apply_manifest(release, MANIFEST)
    release.wait_for_members(3, pod="millrace-0")
