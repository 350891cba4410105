"""Settings that change at run time, and what a node prints at startup."""
import json
import subprocess

import paths
from harness import CONTROLLER, Lab, case, wait_for


@case
def update_modes(lab: Lab) -> None:
    """Every broker setting has the update mode that it has in Apache Kafka, and a throttle can be the default of all brokers."""
    printed = subprocess.check_output(["java", "-XX:TieredStopAtLevel=1", "-cp", paths.JARS, "UpdateModes"], text=True)
    expected = dict(line.split() for line in printed.splitlines())
    assert len(expected) > 300, printed
    actual = {row["name"]: row["update"] for row in json.loads(subprocess.check_output([paths.MILLRACE, "config", "--json"]))}
    assert not (different := {name: mode for name, mode in expected.items() if actual.get(name) != mode}), different

    [broker] = lab.start_cluster(1)
    default = ["--entity-type", "brokers", "--entity-default"]
    lab.tool("ConfigCommand", broker, *default, "--alter", "--add-config", "leader.replication.throttled.rate=500000")
    assert "leader.replication.throttled.rate=500000" in lab.tool("ConfigCommand", broker, *default, "--describe")


@case
def controller_banner(lab: Lab) -> None:
    """The command that a controller suggests works with Millrace's own script."""
    [broker] = lab.start_cluster(1)
    controller, script = lab.node(CONTROLLER), "kafka-metadata-quorum"
    wait_for("the controller has printed its banner", lambda: controller.said(script), controller)
    command = next(line for line in controller.log.read_text().splitlines() if script in line)
    _label, _script, *arguments = command.replace("BROKER:PORT", broker.bootstrap).split()
    assert "LeaderId:" in lab.scripts.outcome("MetadataQuorumCommand", *arguments)[0]
