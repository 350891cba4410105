"""Settings that change at run time."""
import json
import subprocess

import paths
from harness import Lab, case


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
