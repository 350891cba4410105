"""A real Kubernetes for a test that is `isolated` and needs kubernetes and rootfs. It reaches its API and pods."""

import contextlib
import json
from collections.abc import Mapping
from pathlib import Path

import pytest

import paths
from harness.commands import millrace, run
from harness.connection import Fields
from harness.waiting import TIMEOUT

SCRIPT = Path(__file__).with_name("kubernetes-cluster")
TOOLS = paths.CACHE / "kubernetes"
IMAGE = "registry.test/millrace"
NODE_ADDRESSES = ("10.200.0.11", "10.200.0.12", "10.200.0.13")


class Kubernetes:
    """The namespace enforces the restricted Pod Security Standard."""

    def __init__(
        self,
        cleanup: contextlib.ExitStack,
        directory: Path,
        namespace: str,
        dns_seconds: int = 2,
        old_binary: Path | None = None,
    ) -> None:
        if not Path("/sys/fs/cgroup/memory").exists():
            pytest.skip("the kubelets need cgroup v1")
        self.state, self.namespace = directory / "kubernetes", namespace
        self.environment = {"KUBECONFIG": f"{self.state}/kubeconfig", "KUBECACHEDIR": f"{self.state}/cache"}
        variables = {
            "TOOLS": TOOLS,
            "ROOTFS": paths.ROOTFS,
            "SOURCE": paths.ROOT,
            "BINARY": paths.MILLRACE,
            "OLD_BINARY": old_binary or "",
            "OLD_COMMIT": paths.LAST_RELEASE,
            "VERSION": millrace("--version").stdout.split()[1],
            "STATE": self.state,
            "NODES": len(NODE_ADDRESSES),
            "DNS_TTL": dns_seconds,
        }
        self.script = ["env", *(f"{name}={value}" for name, value in variables.items()), str(SCRIPT)]
        self._hosts = directory / "outside-hosts"
        self._hosts.touch()
        cleanup.callback(run, *self.script, "down")
        run(*self.script, "up", timeout=5 * TIMEOUT)
        self.kubectl("create", "namespace", namespace)
        self.enforce_pod_security("restricted")

    def kubectl(self, *words: object, data: str = "", status: int | None = 0) -> str:
        """Returns the output, or the error message of a command that is expected to fail."""
        command = [TOOLS / "conda/bin/kubectl", "--namespace", self.namespace, *words]
        result = run(*command, data=data, status=status, environment=self.environment, timeout=5 * TIMEOUT)
        return result.stderr if status else result.stdout

    def get(self, kind: str, *options: str) -> dict[str, Fields]:
        """By name."""
        items = json.loads(self.kubectl("get", kind, "--output=json", *options))["items"]
        return {item["metadata"]["name"]: item for item in items}

    def enforce_pod_security(self, level: str) -> None:
        self.kubectl("label", "--overwrite", "namespace", self.namespace, f"pod-security.kubernetes.io/enforce={level}")

    def set_secret(self, name: str, files: Mapping[str, str]) -> None:
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": files}
        self.kubectl("apply", "--filename=-", data=json.dumps(secret))

    def add_load_balancer(self, service: str, index: int) -> None:
        """Does what a cloud's controller does. Outside clients know it as lb-INDEX.example.test."""
        host, address = f"lb-{index}.example.test", f"10.201.0.{index + 1}"
        status = {"status": {"loadBalancer": {"ingress": [{"hostname": host}, {"ip": address}]}}}
        self.kubectl("patch", "service", service, "--subresource=status", "--patch", json.dumps(status))
        with self._hosts.open("a") as hosts:
            print(address, host, file=hosts)

    def outside(self) -> list[str]:
        """The prefix of a command that reaches the nodes and the load balancers, but no pod."""
        with_hosts = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"', str(self._hosts)]
        return [*self.script, "outside", *with_hosts]
