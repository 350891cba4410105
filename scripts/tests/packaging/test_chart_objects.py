"""The objects that the Helm chart renders, and its messages for invalid values. No pod is started."""

import copy
import json
import os
import re

import pytest
import yaml

import paths
from harness import run
from tests.packaging.helm_chart import (
    CHART,
    HELM,
    LOAD_BALANCER,
    MANIFEST,
    SASL,
    TLS,
    of_kind,
    parse,
    problem_of,
    render,
    selects,
    template,
)
from tests.packaging.version import VERSION

pytestmark = pytest.mark.needs("helm")

ALERTS = paths.ROOT / "deploy/alerts.yaml"
PLACEMENT = {
    "storage": {"className": "fast"},
    "nodeSelector": {"disk": "nvme"},
    "tolerations": [{"key": "kafka", "operator": "Exists"}],
    "affinity": {"podAntiAffinity": {}},
    "topologySpreadConstraints": [{"maxSkew": 2, "topologyKey": "row", "whenUnsatisfiable": "DoNotSchedule"}],
}
EVERYTHING = {
    "clusterDomain": "cluster.local",
    "image": {"pullSecrets": ["registry"]},
    "controllers": {"dedicated": True, **PLACEMENT},
    "brokers": PLACEMENT,
    "tls": TLS | {"caSecretName": "ca"},
    "sasl": SASL,
    "acls": {"superUsers": ["User:ops"]},
    "external": LOAD_BALANCER
    | {"annotations": {"dns": "kafka-{id}"}, "sourceRanges": ["192.0.2.0/24"], "tlsSecretName": "public"},
    "rack": {"enabled": True},
    "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}, "rules": ALERTS.read_text()},
    "serviceAccount": {"annotations": {"role": "tier"}},
    "podLabels": {"team": "a"},
    "podAnnotations": {"note": "a: 'b'"},
    "priorityClassName": "high",
    "extraEnv": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "a"}}}],
    "extraVolumes": [{"name": "a", "emptyDir": {}}],
    "extraVolumeMounts": [{"name": "a", "mountPath": "/a"}],
}
MONITOR_WITH_USER = {"enabled": True, "secretName": "scraper"}
MONITORED_WITH_CREDENTIALS = {
    "clusterDomain": "cluster.local",
    "tls": TLS | {"clientAuth": "required"},
    "sasl": SASL,
    "serviceMonitor": MONITOR_WITH_USER | {"tlsSecretName": "scraper-tls"},
}
VALID = [
    {},
    EVERYTHING,
    {"brokers": {"count": 1}, "controllers": {"count": 1}},
    {
        "external": {"enabled": True, "allowUnauthenticated": True, "hosts": ["a", "b", "c", "2001:db8::1"]},
        "rack": {"enabled": True, "from": "pod"},
    },
    MONITORED_WITH_CREDENTIALS,
    {"sasl": SASL, "serviceMonitor": MONITOR_WITH_USER, "config": {"millrace.console.allow.plaintext": True}},
]
INVALID = [
    ({"replicas": 4}, "'replicas' not allowed"),
    ({"brokers": {"count": 0}}, "/brokers/count"),
    ({"brokers": {"count": 2}}, "less than controllers.count"),
    ({"controllers": {"count": 2}}, "/controllers/count"),
    ({"upgradeCheck": None}, "upgradeCheck"),
    ({"drain": {"quorumWaitSeconds": None}}, "quorumWaitSeconds"),
    ({"clusterId": "short"}, "/clusterId"),
    ({"fullnameOverride": "a" * 42}, "at most 41"),
    ({"tls": {"enabled": True}}, "needs tls.secretName"),
    ({"tls": {"secretName": "a"}}, "need tls.enabled"),
    ({"sasl": {"enabled": True}}, "needs sasl.secretName"),
    ({"sasl": {"secretName": "a"}}, "needs sasl.enabled"),
    ({"acls": {"enabled": True}, "tls": TLS}, "needs authentication"),
    ({"external": {"enabled": True, "hosts": ["a"]}}, "1 entries for 3 brokers"),
    ({"external": LOAD_BALANCER | {"host": "kafka.example.test"}}, "its own host"),
    ({"external": {"enabled": True}}, "external.enabled needs authentication"),
    ({"external": LOAD_BALANCER, "tls": TLS}, "external.enabled needs authentication"),
    ({"serviceMonitor": MONITOR_WITH_USER, "tls": TLS}, "needs sasl.enabled"),
    ({"serviceMonitor": MONITOR_WITH_USER, "sasl": SASL}, "clear text"),
    ({"serviceMonitor": {"enabled": True}, "tls": TLS | {"clientAuth": "required"}}, "serviceMonitor.tlsSecretName"),
    ({"serviceMonitor": {"enabled": True, "rules": "deploy/alerts.yaml"}}, "--set-file"),
    ({"config": {"listeners": "A://:1"}}, "cannot set listeners"),
    ({"config": {"log.retention.ms": 2**63 - 1}}, "log.retention.ms"),
    ({"brokers": {"config": {"delegation.token.secret.key": "a"}}}, "into a ConfigMap"),
    ({"config": {"sasl.jaas.config": 'A required password="a";'}}, "into a ConfigMap"),
    ({"config": {"config.providers": "env"}, "tls": TLS}, "must include dir"),
]


@pytest.fixture(scope="module")
def objects():
    return render(EVERYTHING)


def pod_templates(objects):
    templates = {name: found["spec"]["template"] for name, found in of_kind(objects, "StatefulSet").items()}
    assert templates
    return templates


def cluster_ids(objects):
    entries = [entry for pod in pod_templates(objects).values() for entry in pod["spec"]["containers"][0]["env"]]
    return {entry["value"] for entry in entries if entry["name"] == "CLUSTER_ID"}


def images(objects):
    specs = [pod["spec"] for pod in pod_templates(objects).values()]
    return {container["image"] for spec in specs for container in spec["initContainers"] + spec["containers"]}


def test_the_chart_passes_helm_lint():
    run(HELM, "lint", "--strict", CHART)


def test_an_upgrade_is_checked_also_without_resources_and_affinity():
    assert of_kind(render({"brokers": {"resources": None, "affinity": None}}, "--is-upgrade"), "Job")


def test_new_external_hosts_restart_the_brokers_but_no_dedicated_controller():
    def pods(*hosts):
        external = {"enabled": True, "allowUnauthenticated": True, "hosts": list(hosts)}
        return pod_templates(render({"external": external, "controllers": {"dedicated": True}}))

    before, after = pods("a", "b", "c"), pods("a", "b", "d")
    assert len(before) == 2
    assert [name for name in before if before[name] != after[name]] == [min(before, key=len)]


def test_the_manifest_is_current():
    rendered = run(CHART.parent / "render-manifest", environment={"PATH": f"{HELM.parent}:{os.environ['PATH']}"})
    assert rendered.stdout == MANIFEST.read_text(), "run deploy/helm/render-manifest >deploy/kubernetes.yaml"


def test_all_objects_are_valid():
    releases = [*map(render, VALID), render(EVERYTHING, "--is-upgrade"), parse(MANIFEST.read_text())]
    assert all(releases)
    distinct = {json.dumps(found): found for release in releases for found in release}
    assert [problem for found in distinct.values() if (problem := problem_of(found))] == []


@pytest.mark.parametrize("kind", ["StatefulSet", "ServiceMonitor"])
def test_the_validation_finds_a_misspelled_field(objects, kind):
    misspelled = copy.deepcopy(next(iter(of_kind(objects, kind).values())))
    misspelled["spec"]["selector"]["matchLabel"] = {}
    assert "matchLabel" in (problem_of(misspelled) or "")


def test_prometheus_scrapes_every_pod_once_and_has_the_alerts(objects):
    [monitor] = of_kind(objects, "ServiceMonitor").values()
    [rule] = of_kind(objects, "PrometheusRule").values()
    [endpoint] = monitor["spec"]["endpoints"]
    selector = monitor["spec"]["selector"]["matchLabels"]
    services = [
        found["spec"]
        for found in of_kind(objects, "Service").values()
        if selects(selector, found["metadata"]["labels"])
    ]
    for pod in pod_templates(objects).values():
        own = [service for service in services if selects(service["selector"], pod["metadata"]["labels"])]
        ports = [port["port"] for service in own for port in service["ports"] if port["name"] == endpoint["port"]]
        assert ports == [9644]
    job = endpoint["relabelings"][0]["replacement"]
    assert rule["spec"] == yaml.safe_load(ALERTS.read_text().replace('job="millrace"', f'job="{job}"'))


def test_prometheus_sends_its_credentials_over_https_to_verified_nodes():
    objects = render(MONITORED_WITH_CREDENTIALS)
    [monitor] = of_kind(objects, "ServiceMonitor").values()
    [endpoint] = monitor["spec"]["endpoints"]
    assert endpoint["scheme"] == "https"
    assert endpoint["tlsConfig"] == {
        "ca": {"secret": {"name": TLS["secretName"], "key": "ca.crt"}},
        "serverName": "shop-millrace-0.shop-millrace.streaming.svc.cluster.local",
        "cert": {"secret": {"name": "scraper-tls", "key": "tls.crt"}},
        "keySecret": {"name": "scraper-tls", "key": "tls.key"},
    }
    assert endpoint["basicAuth"] == {key: {"name": "scraper", "key": key} for key in ("username", "password")}
    files = of_kind(objects, "ConfigMap")["shop-millrace"]["data"]
    assert "millrace.http.tls=true" in files["broker-controller.properties"]


def test_the_cluster_id_depends_on_the_namespace(objects):
    [cluster_id] = cluster_ids(objects)
    [other_id] = cluster_ids(render(EVERYTHING, "--namespace", "other"))
    assert re.fullmatch(r"\w{22}", cluster_id) and other_id != cluster_id


@pytest.mark.parametrize(
    ("setting", "restarted"),
    [
        ("brokers.count=12", []),
        (r"brokers.config.num\.partitions=2", ["shop-millrace"]),
        (r"controllers.config.num\.partitions=2", ["shop-millrace-controller"]),
    ],
    ids=["count", "brokers", "controllers"],
)
def test_an_upgrade_restarts_only_the_changed_pods_and_keeps_the_cluster_id(objects, setting, restarted):
    before = pod_templates(objects)
    changed = render(EVERYTHING, "--is-upgrade", "--set", setting)
    assert [name for name, pod in pod_templates(changed).items() if pod != before[name]] == restarted
    assert cluster_ids(changed) == cluster_ids(objects) != set()


def test_the_default_tag_is_the_version_and_another_tag_replaces_every_image(objects):
    assert images(objects) == {f"millrace:{VERSION}"}
    assert images(render(EVERYTHING, "--is-upgrade", "--set", "image.tag=next")) == {"millrace:next"}


def test_spread_constraints_have_distinct_keys_and_affinities_add_up():
    """`kubectl apply` merges constraints that have the same key."""
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": {}}]}}
    values = {"rack": {"enabled": True, "label": "row"}, "brokers": {"affinity": affinity}}
    [pod] = pod_templates(render(values)).values()
    constraints = [
        (found["topologyKey"], found["whenUnsatisfiable"]) for found in pod["spec"]["topologySpreadConstraints"]
    ]
    assert constraints == [("kubernetes.io/hostname", "DoNotSchedule"), ("row", "DoNotSchedule")]
    assert pod["spec"]["affinity"].keys() == {"nodeAffinity", "podAntiAffinity"}


def test_the_kubelet_has_no_reason_to_delay_a_restart(objects):
    """It delays that of a container that ran for less than ten minutes, and of one whose preStop hook waits."""
    settings = of_kind(objects, "ConfigMap")["shop-millrace"]["data"]["broker.properties"]
    [timeout_ms] = re.findall(r"(?m)^initial\.broker\.registration\.timeout\.ms=(\d+)$", settings)
    assert int(timeout_ms) > 600_000
    for pod in pod_templates(objects).values():
        assert pod["spec"]["containers"][0]["livenessProbe"]["terminationGracePeriodSeconds"] <= 60


def test_settings_are_written_as_java_properties():
    config = {
        "log.segment.bytes": 1 << 30,
        "log.cleaner.min.cleanable.ratio": 0.25,
        "auto.create.topics.enable": False,
        "ssl.principal.mapping.rules": "RULE:^CN=(\\w+)$/$1/,\nDEFAULT",
        "min.insync.replicas": 1,
    }
    [files] = of_kind(render({"config": config}), "ConfigMap").values()
    expected = {
        "log.segment.bytes=1073741824",
        "log.cleaner.min.cleanable.ratio=0.25",
        "auto.create.topics.enable=false",
        r"ssl.principal.mapping.rules=RULE:^CN=(\\w+)$/$1/,\nDEFAULT",
        "min.insync.replicas=1",
    }
    assert expected <= set(files["data"]["broker.properties"].splitlines())


def test_invalid_values_are_rejected_with_the_reason():
    for values, reason in INVALID:
        assert reason in template(values, status=1), values
