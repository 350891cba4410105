"""The health of a cluster, as `millrace cluster status` and the probes of a node report it."""

import dataclasses
import subprocess
from collections.abc import Callable

from harness import http_client
from harness.cluster import Cluster
from harness.commands import json_rows, millrace
from harness.connection import Fields
from harness.node import Node
from harness.waiting import TIMEOUT, wait_until

HEALTHY, FAILED, UNHEALTHY = 0, 1, 3
NO_RESPONSE = 0


@dataclasses.dataclass
class Status:
    exit_code: int
    rows: list[Fields]
    errors: str

    def of(self, kind: str) -> list[Fields]:
        return [row for row in self.rows if row["kind"] == kind]

    def states(self, kind: str) -> dict[int, str]:
        return {row["id"]: row["state"] for row in self.of(kind)}

    def problems(self) -> list[str]:
        return [row["name"] for row in self.of("problem")]


def run_status(bootstrap: str, *options: object) -> subprocess.CompletedProcess[str]:
    return millrace("cluster", "status", "-b", bootstrap, *options, status=None)


def status(bootstrap: str, *options: object) -> Status:
    result = run_status(bootstrap, "--json", *options)
    return Status(result.returncode, json_rows(result), result.stderr)


def wait_for_status(cluster: Cluster, *options: object) -> Status:
    """`cluster status --wait`, which must succeed."""
    found = status(cluster.bootstrap, "--wait", "--timeout", int(TIMEOUT), *options)
    assert found.exit_code == HEALTHY, found
    return found


def wait_for_problems(cluster: Cluster, condition: Callable[[list[str]], object], what: str) -> None:
    wait_until(lambda: condition(status(cluster.bootstrap).problems()), what, backoff=0.5)


def wait_for_overridden_settings(cluster: Cluster, count: int) -> list[str]:
    """Returns their messages. The cluster must be healthy."""

    def messages() -> list[str]:
        return [row["message"] for row in wait_for_status(cluster).of("problem") if row["name"] == "overridden_setting"]

    wait_until(lambda: len(messages()) == count, f"{count} settings are overridden", backoff=0.5)
    return messages()


def probe(node: Node, path: str) -> http_client.Response:
    try:
        return http_client.request(node.http_address, path)
    except OSError as error:
        return http_client.Response(NO_RESPONSE, str(error))


def problems(node: Node, severity: str = "critical") -> dict[str, str]:
    rows = json_rows(millrace("cluster", "status", "-b", node.address, "--json", status=None))
    return {row["name"]: row["message"] for row in rows if row["kind"] == "problem" and row["severity"] == severity}
