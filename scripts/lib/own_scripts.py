"""Runs Millrace's kafka-*.sh, named and called as `ToolRunner` does with Kafka's."""
import subprocess
import tempfile

import paths

SCRIPTS = {
    "AclCommand": "acls", "BrokerApiVersionsCommand": "broker-api-versions", "ClientMetricsCommand": "client-metrics",
    "ClusterTool": "cluster", "ConfigCommand": "configs", "ConsoleConsumer": "console-consumer", "ConsoleProducer": "console-producer",
    "ConsumerGroupCommand": "consumer-groups", "ConsumerPerformance": "consumer-perf-test", "DeleteRecordsCommand": "delete-records",
    "EndToEndLatency": "e2e-latency", "FeatureCommand": "features", "GetOffsetShell": "get-offsets", "GroupsCommand": "groups",
    "LeaderElectionCommand": "leader-election", "LogDirsCommand": "log-dirs", "MetadataQuorumCommand": "metadata-quorum",
    "ProducerPerformance": "producer-perf-test", "ReassignPartitionsCommand": "reassign-partitions", "TopicCommand": "topics",
    "VerifiableConsumer": "verifiable-consumer", "VerifiableProducer": "verifiable-producer",
}


class OwnScripts:
    def __init__(self, bootstrap: str) -> None:
        self.bootstrap = bootstrap
        self.directory = tempfile.TemporaryDirectory()
        subprocess.run([paths.MILLRACE, "generate", "scripts", self.directory.name], check=True)

    def script(self, tool: str) -> str:
        return f"{self.directory.name}/kafka-{SCRIPTS[tool.rpartition('.')[2]]}.sh"

    def run(self, tool: str, *arguments: str, data: str = "", status: int | None = 0) -> str:
        return self.outcome(tool, "--bootstrap-server", self.bootstrap, *arguments, data=data, status=status)[0]

    def outcome(self, tool: str, *arguments: str, data: str = "", status: int | None = 0) -> tuple[str, str]:
        done = subprocess.run([self.script(tool), *arguments], input=data, capture_output=True, text=True, timeout=90)
        assert status in (None, done.returncode), f"{tool} {arguments} ended with {done.returncode}: {done.stdout[-800:]} {done.stderr}"
        return done.stdout, done.stderr

    def close(self) -> None:
        self.directory.cleanup()
