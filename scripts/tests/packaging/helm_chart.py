"""Renders the Helm chart, and validates objects against the schemas of Kubernetes and of the Prometheus operator."""

import functools
import json
from typing import Any

import jsonschema
import kubernetes_validate
import yaml

import paths
from harness import run

HELM = paths.CACHE / "helm/bin/helm"
CHART = paths.ROOT / "deploy/helm/millrace"
MANIFEST = paths.ROOT / "deploy/kubernetes.yaml"
RELEASE, NAMESPACE = "shop", "streaming"
# The oldest that Chart.yaml allows, and the newest that has schemas.
KUBERNETES_VERSIONS = ("1.27", "1.37")
Object = dict[str, Any]
# Values of the chart.
TLS = {"enabled": True, "secretName": "certificate"}
SASL = {"enabled": True, "secretName": "users"}
LOAD_BALANCER = {"enabled": True, "type": "LoadBalancer"}


def template(values: Object, *options: str, status: int = 0) -> str:
    """The objects as text, or the error message."""
    command = [HELM, "template", RELEASE, CHART, "--namespace", NAMESPACE, "--values", "-", *options]
    result = run(*command, data=json.dumps(values), status=status, environment={"KUBECONFIG": "/dev/null"})
    return result.stderr if status else result.stdout


def parse(text: str) -> list[Object]:
    return [document for document in yaml.load_all(text, yaml.CSafeLoader) if document]


def render(values: Object, *options: str) -> list[Object]:
    return parse(template(values, *options))


def of_kind(objects: list[Object], kind: str) -> dict[str, Object]:
    """By name."""
    return {found["metadata"]["name"]: found for found in objects if found["kind"] == kind}


def selects(selector: dict[str, str], labels: dict[str, str]) -> bool:
    return selector.items() <= labels.items()


def problem_of(rendered: Object) -> str | None:
    """Why the object is invalid. Unknown fields are invalid too."""
    try:
        if rendered["apiVersion"] == "monitoring.coreos.com/v1":
            jsonschema.Draft7Validator(_custom_schema(rendered["kind"])).validate(rendered)
            # A CRD leaves the metadata open.
            rendered = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": rendered["metadata"]}
        for version in KUBERNETES_VERSIONS:
            kubernetes_validate.validate(rendered, version, strict=True)
    except jsonschema.ValidationError as error:
        return f"{rendered['kind']} {rendered['metadata']['name']}, {'.'.join(map(str, error.path))}: {error.message}"
    return None


@functools.cache
def _custom_schema(kind: str) -> Object:
    (definition,) = parse((paths.CACHE / f"helm/crds/monitoring.coreos.com_{kind.lower()}s.yaml").read_text())
    (version,) = definition["spec"]["versions"]
    return _closed(version["schema"]["openAPIV3Schema"])


def _closed(schema: Object) -> Object:
    """The API server would drop an unknown field silently."""
    if "properties" in schema:
        properties = {name: _closed(part) for name, part in schema["properties"].items()}
        return schema | {"properties": properties, "additionalProperties": False}
    return schema | {"items": _closed(schema["items"])} if "items" in schema else schema
