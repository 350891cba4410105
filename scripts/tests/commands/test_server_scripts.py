"""`kafka-server-start.sh -daemon` and `kafka-server-stop.sh`."""

import os
import signal
import subprocess
from pathlib import Path

import pytest

import paths
from harness import BROKER, Node, millrace, run, wait_until
from node_check import log_problems

NO_SERVER = "No kafka server to stop\n"


@pytest.fixture
def scripts(directory, monkeypatch):
    """The directory of the scripts. The test is the first process of its PID namespace, so it adopts the daemons."""
    # kafka-server-stop.sh stops every node that it can see.
    assert os.getpid() == 1 and not other_processes(), "this is not a PID namespace of the test's own"
    for name in list(os.environ):
        if name.startswith(("KAFKA_", "MILLRACE_", "LOG_DIR", "SIGNAL")):
            monkeypatch.delenv(name)
    millrace("generate", "scripts", directory / "bin")
    return directory / "bin"


def other_processes():
    return {int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit()} - {1}


def state(pid):
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def is_running(pid):
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None


def exit_status(pid):
    wait_until(lambda: not is_running(pid), f"process {pid} has ended")
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def start(scripts, node, **environment):
    """Returns the id of the node's process. It would time out if the node kept the script's pipes."""
    before = other_processes()
    run(scripts / "kafka-server-start.sh", "-daemon", node.write_settings(), "--shards", 2, environment=environment)
    [pid] = other_processes() - before
    return pid


def stop(scripts, *options, status=0, **environment):
    result = run(scripts / "kafka-server-stop.sh", *options, status=status, environment=environment)
    return result.stdout + result.stderr


def is_serving(scripts, node):
    return run(scripts / "kafka-cluster.sh", "cluster-id", "-b", node.address, status=None).returncode == 0


def start_bystanders(scripts, node):
    """Two clients with the same binary, and a stopped shell whose command line resembles a node's."""
    consumer = [scripts / "kafka-console-consumer.sh", "--bootstrap-server", node.address, "--topic", "start"]
    top = [paths.MILLRACE, "top", "-b", node.address]
    clients = [subprocess.Popen(command, stdout=subprocess.DEVNULL) for command in (consumer, top)]
    command = ["millrace", "-c", "kill -STOP $$", "start", node.write_settings()]
    return clients, subprocess.Popen(command, executable="/bin/sh")


@pytest.mark.long
@pytest.mark.isolated
def test_daemons_are_stopped_by_id_by_role_or_all_and_no_other_process_is_signalled(scripts, new_cluster, directory):
    cluster = new_cluster(node_type=Node)
    combined, second, third = cluster.add(), cluster.add(BROKER), cluster.add(BROKER)
    cluster.configure(settings={"millrace.shards": None})
    assert stop(scripts, status=1) == NO_SERVER
    invalid = ["-daemon", combined.write_settings(), "--override", "num.partitions=many"]
    assert "num.partitions" in run(scripts / "kafka-server-start.sh", *invalid, status=2).stderr
    assert not other_processes()

    for node in cluster.nodes:
        node.format()
    first_pid = start(scripts, combined)
    assert os.getsid(first_pid) == first_pid
    # The id is in the environment and the file is not the last argument, so the command line does not identify it.
    del second.settings["node.id"]
    second_pid = start(scripts, second, KAFKA_NODE_ID="2", LOG_DIR=str(directory / "elsewhere"))
    third_pid = start(scripts, third)
    for node in cluster.nodes:
        node.wait_until_ready()
        assert is_serving(scripts, node)
    logs = [directory / name / "kafkaServer.out" for name in ("logs", "elsewhere")]
    assert all(log.stat().st_size for log in logs)

    clients, shell = start_bystanders(scripts, combined)
    assert "nothing was stopped" in stop(scripts, "--node-id=7")
    assert "nothing was stopped" in stop(scripts, "--process-role=controller")
    stop(scripts, "--node", "x", status=1)
    stop(scripts, "--unheard-of", status=1)
    stop(scripts, status=1, SIGNAL="gently")
    assert "node-id will take precedence" in stop(scripts, "--node-id=2", "--process-role=broker,controller")
    assert exit_status(second_pid) == 0 and is_running(first_pid) and is_running(third_pid)
    stop(scripts, "--process-role=broker", SIGNAL="KILL")
    assert exit_status(third_pid) == -signal.SIGKILL and is_running(first_pid)
    assert is_serving(scripts, combined)
    assert [bystander.poll() for bystander in (*clients, shell)] == [None] * 3

    # SIGSTOP shows in /proc which processes the script has signalled, and keeps the clients connected.
    stop(scripts, SIGNAL="STOP")
    wait_until(lambda: state(first_pid) == "T", "the node is stopped")
    assert "T" not in [state(client.pid) for client in clients]
    stop(scripts, SIGNAL="CONT")
    wait_until(lambda: is_serving(scripts, combined), "the node runs again")
    assert state(shell.pid) == "T"
    stop(scripts)
    assert exit_status(first_pid) == 0
    assert stop(scripts, status=1) == NO_SERVER
    for log in logs:
        assert log_problems(log.read_text(), expected_errors=[]) == []
