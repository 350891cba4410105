"""Runs Millrace's kafka-*.sh, named and called as `ToolRunner` does with Kafka's."""
import subprocess
import tempfile

import paths

# The main class of each of Kafka's scripts, as `ToolRunner` takes it.
CLASSES = {
    "acls": "AclCommand", "broker-api-versions": "BrokerApiVersionsCommand", "client-metrics": "ClientMetricsCommand",
    "cluster": "ClusterTool", "configs": "ConfigCommand", "console-consumer": "consumer.ConsoleConsumer",
    "console-producer": "ConsoleProducer", "console-share-consumer": "consumer.ConsoleShareConsumer",
    "consumer-groups": "consumer.group.ConsumerGroupCommand", "consumer-perf-test": "ConsumerPerformance",
    "delegation-tokens": "DelegationTokenCommand", "delete-records": "DeleteRecordsCommand", "dump-log": "DumpLogSegments",
    "e2e-latency": "EndToEndLatency", "features": "FeatureCommand", "get-offsets": "GetOffsetShell", "groups": "GroupsCommand",
    "leader-election": "LeaderElectionCommand", "log-dirs": "LogDirsCommand", "metadata-quorum": "MetadataQuorumCommand",
    "producer-perf-test": "ProducerPerformance", "reassign-partitions": "reassign.ReassignPartitionsCommand",
    "share-groups": "consumer.group.ShareGroupCommand", "storage": "kafka.tools.StorageTool",
    "streams-application-reset": "StreamsResetter",
    "streams-groups": "streams.StreamsGroupCommand", "topics": "TopicCommand", "transactions": "TransactionsCommand",
    "verifiable-consumer": "VerifiableConsumer", "verifiable-producer": "VerifiableProducer",
}
SCRIPTS = {tool.rpartition(".")[2]: script for script, tool in CLASSES.items()}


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
        code, out, err = self.finished(tool, *arguments, data=data)
        assert status in (None, code), f"{tool} {arguments} ended with {code}: {out[-800:]} {err}"
        return out, err

    def finished(self, tool: str, *arguments: str, data: str = "") -> tuple[int, str, str]:
        """The exit code, standard output and standard error."""
        done = subprocess.run([self.script(tool), *arguments], input=data, capture_output=True, text=True, timeout=90)
        return done.returncode, done.stdout, done.stderr

    def close(self) -> None:
        self.directory.cleanup()
