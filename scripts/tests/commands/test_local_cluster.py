"""`millrace cluster up`, and `millrace controller` on its nodes."""

import re
import subprocess

import pytest

import paths
from harness import TIMEOUT, http_client, wait_until
from node_check import log_problems
from tests.commands.command_line import CommandLine, json_lines


@pytest.fixture
def banner(directory):
    """Of a cluster that runs during the test."""
    line = f"cluster up --port {paths.FIRST_PORT} --override controller.quorum.auto.join.enable=false"
    output = directory / "banner"
    with output.open("w") as stdout:
        process = subprocess.Popen(CommandLine(directory).command(line), stdout=stdout, cwd=directory)
    try:
        wait_until(lambda: "Ctrl-C" in output.read_text() or process.poll() is not None, "the cluster is up")
        assert process.poll() is None, output.read_text()
        yield output.read_text()
    finally:
        process.terminate()
        process.wait(TIMEOUT)


def remove_and_add_controllers(shell, nodes):
    def with_state(*states):
        rows = json_lines(shell.attempt("controller list --json").stdout)
        return sorted(row["node"] for row in rows if row["state"] in states)

    def wait_for_state(node_ids, *states):
        wait_until(lambda: with_state(*states) == node_ids, f"the nodes {node_ids} are {states}", backoff=0.2)

    wait_for_state([1, 2, 3], "leader", "follower")
    shell.fails("controller remove 7", "node 7 is not a voter; the voters are")
    follower = with_state("follower")[0]
    settings = (nodes / f"{follower}/server.properties").read_text()
    listener = re.findall(r"CONTROLLER://\S+", settings)[0]
    shell.fails(f"controller add {follower} --listener {listener}", "is a voter already")
    config = nodes / "controller.properties"
    config.write_text(f"{settings}log.dirs={nodes}/{follower}/data\n")
    for arguments in (f"{follower} --listener {listener}", f"--config {config}"):
        shell.run(f"controller remove {follower}")
        wait_for_state([follower], "observer")
        shell.run(f"controller add {arguments}")
        wait_for_state([1, 2, 3], "leader", "follower")
    [leader] = with_state("leader")
    # A warning would report that it is still registered.
    assert shell.attempt(f"controller remove {leader} --unregister", status=0).stderr == b""
    wait_for_state([leader], "observer")


@pytest.mark.long
def test_each_node_has_a_console_and_a_log_and_controllers_are_removed_and_added(banner, directory):
    logs = dict(re.findall(r"node \d +console http://(\S+) +log (\S+)", banner))
    assert len(logs) == 3, banner
    for address, log in logs.items():
        assert http_client.request(address, "/healthz").status == 200
        assert (directory / log).stat().st_size > 0
    bootstrap = re.findall(r"bootstrap +(\S+)", banner)[0]
    remove_and_add_controllers(CommandLine(directory, f"-b {bootstrap}"), directory / "millrace-cluster/nodes")
    for log in logs.values():
        assert log_problems((directory / log).read_text(), expected_errors=[]) == []
