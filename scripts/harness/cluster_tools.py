"""What Apache Kafka's tools report about a cluster."""

import re
from typing import NamedTuple

from harness.node import CLUSTER_ID, Node
from own_scripts import OwnScripts
from tool_runner import ToolRunner

POLL_SECONDS = 0.5  # each poll creates an admin client


class QuorumMember(NamedTuple):
    directory_id: str
    lag: int
    status: str


class Tools:
    """Bootstraps from these brokers."""

    def __init__(self, runner: ToolRunner | OwnScripts, *brokers: Node) -> None:
        self._runner = runner
        self._bootstrap = ["--bootstrap-server", ",".join(node.address for node in brokers)]

    def run(self, tool: str, *arguments: object, data: str = "", status: int | None = 0) -> str:
        return self._runner.outcome(tool, *self._bootstrap, *map(str, arguments), data=data, status=status)[0]

    def cluster_tool(self, command: str, *arguments: object) -> str:
        return self._runner.outcome("ClusterTool", command, *self._bootstrap, *map(str, arguments))[0]

    def broker_state(self, node: Node) -> str | None:
        """`fenced` or `unfenced`, or None while it is not registered."""
        output = self.cluster_tool("list-endpoints", "--include-fenced-brokers")
        found = re.search(rf"^{node.id}\s.*\b(unfenced|fenced)\b", output, re.MULTILINE)
        return found and found[1]

    def active_controller(self) -> int:
        [leader_id] = re.findall(r"LeaderId:\s+(\d+)", self.run("MetadataQuorumCommand", "describe", "--status"))
        return int(leader_id)

    def quorum_members(self) -> dict[int, QuorumMember]:
        """Voters and observers, by id."""
        lines = self.run("MetadataQuorumCommand", "describe", "--replication").splitlines()
        rows = [line.split() for line in lines if line[:1].isdigit()]
        return {int(row[0]): QuorumMember(row[1], int(row[3]), row[-1]) for row in rows}


def format_with_kafka(runner: ToolRunner | OwnScripts, node: Node, *options: str) -> None:
    runner.outcome("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", node.write_settings(), *options)
