"""The part of test-chart that starts nothing: the rendered objects, and the messages for invalid values."""
import copy
import json
import os
import re
import tomllib

import kubernetes_api
import paths
import yaml
from helm_chart import CHART, HELM, NAMESPACE, Object, of_kind, parse, problem_of, render, selects, template
from node_access import output
from servers import Servers

MANIFEST, ALERTS = paths.ROOT / "deploy/kubernetes.yaml", paths.ROOT / "deploy/alerts.yaml"
TLS: Object = {"enabled": True, "secretName": "certificate"}
SASL: Object = {"enabled": True, "secretName": "users"}
LOAD_BALANCER: Object = {"enabled": True, "type": "LoadBalancer"}
PLACEMENT: Object = {
    "storage": {"className": "fast"}, "nodeSelector": {"disk": "nvme"}, "tolerations": [{"key": "kafka", "operator": "Exists"}],
    "affinity": {"podAntiAffinity": {}},
    "topologySpreadConstraints": [{"maxSkew": 2, "topologyKey": "row", "whenUnsatisfiable": "DoNotSchedule"}],
}
EVERYTHING: Object = {
    "clusterDomain": "cluster.local", "image": {"pullSecrets": ["registry"]}, "controllers": {"dedicated": True, **PLACEMENT},
    "brokers": PLACEMENT, "tls": TLS | {"caSecretName": "ca"}, "sasl": SASL, "acls": {"superUsers": ["User:ops"]},
    "external": LOAD_BALANCER | {"annotations": {"dns": "kafka-{id}"}, "sourceRanges": ["192.0.2.0/24"], "tlsSecretName": "public"},
    "rack": {"enabled": True}, "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}, "rules": ALERTS.read_text()},
    "serviceAccount": {"annotations": {"role": "tier"}}, "podLabels": {"team": "a"}, "podAnnotations": {"note": "a: 'b'"},
    "priorityClassName": "high", "extraEnv": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "a"}}}],
    "extraVolumes": [{"name": "a", "emptyDir": {}}], "extraVolumeMounts": [{"name": "a", "mountPath": "/a"}],
}
VALID: list[Object] = [
    {}, EVERYTHING, {"brokers": {"count": 1}, "controllers": {"count": 1}},
    {"external": {"enabled": True, "hosts": ["a", "b", "c", "2001:db8::1"]}, "rack": {"enabled": True, "from": "pod"}},
]
INVALID: list[tuple[Object, str]] = [
    ({"replicas": 4}, "'replicas' not allowed"),
    ({"brokers": {"count": 0}}, "/brokers/count"),
    ({"brokers": {"count": 2}}, "less than controllers.count"),
    ({"controllers": {"count": 2}}, "/controllers/count"),
    ({"clusterId": "short"}, "/clusterId"),
    ({"fullnameOverride": "a" * 42}, "at most 41"),
    ({"tls": {"enabled": True}}, "needs tls.secretName"),
    ({"tls": {"secretName": "a"}}, "need tls.enabled"),
    ({"sasl": {"enabled": True}}, "needs sasl.secretName"),
    ({"sasl": {"secretName": "a"}}, "needs sasl.enabled"),
    ({"acls": {"enabled": True}, "tls": TLS}, "needs authentication"),
    ({"external": {"enabled": True, "hosts": ["a"]}}, "1 entries for 3 brokers"),
    ({"external": LOAD_BALANCER | {"host": "kafka.example.test"}}, "its own host"),
    ({"serviceMonitor": {"enabled": True, "rules": "deploy/alerts.yaml"}}, "--set-file"),
    ({"config": {"listeners": "A://:1"}}, "cannot set listeners"),
    ({"config": {"log.retention.ms": 2**63 - 1}}, "log.retention.ms"),
    ({"brokers": {"config": {"delegation.token.secret.key": "a"}}}, "into a ConfigMap"),
    ({"config": {"sasl.jaas.config": 'A required password="a";'}}, "into a ConfigMap"),
    ({"config": {"config.providers": "env"}, "tls": TLS}, "must include dir"),
]


def pod_templates(objects: list[Object]) -> dict[str, Object]:
    return {name: found["spec"]["template"] for name, found in of_kind(objects, "StatefulSet").items()}


def cluster_ids(objects: list[Object]) -> set[str]:
    entries = [entry for pod in pod_templates(objects).values() for entry in pod["spec"]["containers"][0]["env"]]
    return {entry["value"] for entry in entries if entry["name"] == "CLUSTER_ID"}


def check_validation_is_strict(objects: list[Object]) -> None:
    for kind in ("StatefulSet", "ServiceMonitor"):
        misspelled = copy.deepcopy(next(iter(of_kind(objects, kind).values())))
        misspelled["spec"]["selector"]["matchLabel"] = {}
        assert "matchLabel" in (problem_of(misspelled) or "")


def check_monitoring(objects: list[Object]) -> None:
    (monitor,), (rule,) = of_kind(objects, "ServiceMonitor").values(), of_kind(objects, "PrometheusRule").values()
    (endpoint,) = monitor["spec"]["endpoints"]
    services = [service["spec"] for service in of_kind(objects, "Service").values()
                if selects(monitor["spec"]["selector"]["matchLabels"], service["metadata"]["labels"])]
    for pod in pod_templates(objects).values():
        ports = [port["port"] for service in services if selects(service["selector"], pod["metadata"]["labels"])
                 for port in service["ports"] if port["name"] == endpoint["port"]]
        assert ports == [9644], f"a pod is scraped at {ports}"
    job = endpoint["relabelings"][0]["replacement"]
    assert rule["spec"] == yaml.safe_load(ALERTS.read_text().replace('job="millrace"', f'job="{job}"'))


def check_upgrades(objects: list[Object]) -> None:
    """Which changes restart which pods, and that none changes the cluster id."""
    before = pod_templates(objects)
    (cluster_id,) = cluster_ids(objects)
    assert re.fullmatch(r"\w{22}", cluster_id) and cluster_ids(render(EVERYTHING, "--namespace", "other")) != {cluster_id}
    for setting, restarted in (("brokers.count=12", []), ("brokers.config.num\\.partitions=2", ["shop-millrace"]),
                               ("controllers.config.num\\.partitions=2", ["shop-millrace-controller"])):
        changed = render(EVERYTHING, "--is-upgrade", "--set", setting)
        assert [name for name, pod in pod_templates(changed).items() if pod != before[name]] == restarted, setting
        assert cluster_ids(changed) == {cluster_id}


def check_images(objects: list[Object]) -> None:
    """The default tag is the version of this source, and another tag replaces every pod."""
    def images(rendered: list[Object]) -> set[str]:
        specs = [pod["spec"] for pod in pod_templates(rendered).values()]
        return {container["image"] for spec in specs for container in spec["initContainers"] + spec["containers"]}

    version = tomllib.loads((paths.ROOT / "Cargo.toml").read_text())["workspace"]["package"]["version"]
    assert images(objects) == {f"millrace:{version}"}, "appVersion in Chart.yaml must be the version in Cargo.toml"
    assert images(render(EVERYTHING, "--is-upgrade", "--set", "image.tag=next")) == {"millrace:next"}


def check_placement() -> None:
    """`kubectl apply` merges constraints that have the same key. The user's affinity is added to the chart's."""
    affinity = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 1, "preference": {}}]}}
    (pod,) = pod_templates(render({"rack": {"enabled": True, "label": "row"}, "brokers": {"affinity": affinity}})).values()
    constraints = [(found["topologyKey"], found["whenUnsatisfiable"]) for found in pod["spec"]["topologySpreadConstraints"]]
    assert constraints == [("kubernetes.io/hostname", "DoNotSchedule"), ("row", "DoNotSchedule")], constraints
    assert pod["spec"]["affinity"].keys() == {"nodeAffinity", "podAntiAffinity"}


def check_restarts(objects: list[Object]) -> None:
    """The kubelet delays the restart of a container that ran for less than ten minutes, and of one whose preStop hook waits."""
    settings = of_kind(objects, "ConfigMap")["shop-millrace"]["data"]["broker.properties"]
    (timeout_ms,) = re.findall(r"(?m)^initial\.broker\.registration\.timeout\.ms=(\d+)$", settings)
    assert int(timeout_ms) > 600_000
    for pod in pod_templates(objects).values():
        assert pod["spec"]["containers"][0]["livenessProbe"]["terminationGracePeriodSeconds"] <= 60


def check_fixed_values(servers: Servers) -> None:
    """With access to the API, as in `helm upgrade`."""
    with kubernetes_api.Api(servers.directory) as api:
        options = ["--dry-run=server", "--is-upgrade", "--disable-openapi-validation",
                   f"--kube-apiserver=https://{kubernetes_api.ADDRESS}:{kubernetes_api.PORT}",
                   f"--kube-token={kubernetes_api.ADMINISTRATOR}", f"--kube-ca-file={api.certificate}"]
        ((name, installed),) = of_kind(render({}, *options), "ConfigMap").items()
        api.resources[f"/api/v1/namespaces/{NAMESPACE}/configmaps/{name}"] = installed
        template({"brokers": {"count": 4}}, *options)
        for setting in ("controllers.dedicated=true", "controllers.count=1", f"clusterId={'A' * 22}"):
            assert f"{setting.partition('=')[0]} cannot change" in template({}, *options, "--set", setting, status=1)


def check_settings_text() -> None:
    config = {"log.segment.bytes": 1 << 30, "log.cleaner.min.cleanable.ratio": 0.25, "auto.create.topics.enable": False,
              "ssl.principal.mapping.rules": "RULE:^CN=(\\w+)$/$1/,\nDEFAULT", "min.insync.replicas": 1}
    (files,) = of_kind(render({"config": config}), "ConfigMap").values()
    expected = {"log.segment.bytes=1073741824", "log.cleaner.min.cleanable.ratio=0.25", "auto.create.topics.enable=false",
                r"ssl.principal.mapping.rules=RULE:^CN=(\\w+)$/$1/,\nDEFAULT", "min.insync.replicas=1"}
    assert expected <= set(files["data"]["broker.properties"].splitlines()), files["data"]["broker.properties"]


def objects(servers: Servers) -> str:
    output(HELM, "lint", "--strict", CHART)
    manifest = output("env", f"PATH={HELM.parent}:{os.environ['PATH']}", CHART.parent / "render-manifest")
    assert manifest == MANIFEST.read_text(), "deploy/kubernetes.yaml is stale: run deploy/helm/render-manifest >deploy/kubernetes.yaml"
    rendered = [render(values) for values in VALID]
    distinct = {json.dumps(found): found for listed in (*rendered, parse(manifest)) for found in listed}
    problems = [problem for found in distinct.values() if (problem := problem_of(found))]
    assert not problems, problems
    everything = rendered[VALID.index(EVERYTHING)]
    check_validation_is_strict(everything)
    check_monitoring(everything)
    check_upgrades(everything)
    check_images(everything)
    check_placement()
    check_restarts(everything)
    check_fixed_values(servers)
    check_settings_text()
    for values, expected in INVALID:
        message = template(values, status=1)
        assert expected in message, f"{values}: {message}"
    return f"{len(distinct)} objects are valid, and {len(INVALID)} sets of invalid values are rejected with the reason"
