"""`kafka-server-start.sh -daemon` and `kafka-server-stop.sh`. `test_script_procedures.py` runs this program as the first process of a PID
namespace, because `kafka-server-stop.sh` stops every node that it can see."""
import os
import pathlib
import signal
import subprocess
import sys

import paths
from caller import soon
from cluster import CLUSTER_ID, Cluster, Node
from node_access import output

DIRECTORY = pathlib.Path(sys.argv[1])
START, STOP, CONSUMER = (str(DIRECTORY / f"bin/kafka-{name}.sh") for name in ("server-start", "server-stop", "console-consumer"))


def start(node: Node, *options: str, **environment: str) -> int:
    """Returns the id of the node's process, which this one adopts."""
    node.write_settings()
    before = children()
    subprocess.run([START, "-daemon", node.file, "--shards", "2", *options], env=os.environ | environment, check=True, timeout=60,
                   capture_output=True)  # would wait forever if the node kept the pipes
    (pid,) = children() - before
    return pid


def children() -> set[int]:
    return {int(entry.name) for entry in pathlib.Path("/proc").iterdir() if entry.name.isdigit()} - {1}


def stop(*options: str, status: int = 0, **environment: str) -> str:
    done = subprocess.run([STOP, *options], env=os.environ | environment, capture_output=True, text=True, timeout=60)
    assert done.returncode == status, done
    return done.stdout + done.stderr


def exit_code(pid: int) -> int:
    soon(f"process {pid} has ended", lambda: not is_running(pid))
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def is_running(pid: int) -> bool:
    return os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT) is None


def is_serving(node: Node) -> bool:
    return subprocess.run([DIRECTORY / "bin/kafka-cluster.sh", "cluster-id", "-b", node.bootstrap], capture_output=True).returncode == 0


def check() -> None:
    assert os.getpid() == 1 and not children(), "this is not a PID namespace of its own"
    output(paths.MILLRACE, "generate", "scripts", DIRECTORY / "bin")
    assert stop(status=1) == "No kafka server to stop\n"
    cluster = Cluster(DIRECTORY)
    combined = cluster.controller("millrace", 1)
    second, third = (cluster.broker("millrace", node_id, cluster_id=CLUSTER_ID) for node_id in (2, 3))
    combined.write_settings()
    assert "num.partitions" in output(START, "-daemon", combined.file, "--override", "num.partitions=many", status=2) and not children()

    first_pid = start(combined)
    assert os.getsid(first_pid) == first_pid
    # The id is in the environment and the file is not the last argument, so the command line does not tell which node it is.
    del second.settings["node.id"]
    second_pid = start(second, KAFKA_NODE_ID="2", LOG_DIR=str(DIRECTORY / "elsewhere"))
    third_pid = start(third)
    for node in cluster.nodes:
        soon(f"{node.name} serves", lambda: is_serving(node))  # noqa: B023
    assert all((DIRECTORY / name / "kafkaServer.out").stat().st_size for name in ("logs", "elsewhere"))

    bystanders = [subprocess.Popen(command, executable=program, stdout=subprocess.DEVNULL) for program, command in (
        (None, [CONSUMER, "--bootstrap-server", combined.bootstrap, "--topic", "start"]),
        (None, [str(paths.MILLRACE), "top", "-b", combined.bootstrap]),
        ("/bin/sh", ["millrace", "-c", "kill -STOP $$", "start", str(combined.file)]))]
    assert "nothing was stopped" in stop("--node-id=7") and "nothing was stopped" in stop("--process-role=controller")
    stop("--node", "x", status=1)
    stop("--unheard-of", status=1)
    stop(status=1, SIGNAL="gently")
    assert "node-id will take precedence" in stop("--node-id=2", "--process-role=broker,controller")
    assert exit_code(second_pid) == 0 and is_running(first_pid) and is_running(third_pid)
    stop("--process-role=broker", SIGNAL="KILL")
    assert exit_code(third_pid) == -signal.SIGKILL and is_running(first_pid)
    assert is_serving(combined) and all(bystander.poll() is None for bystander in bystanders)

    # SIGSTOP shows in /proc whom the script has signalled, and keeps the clients connected.
    stop(SIGNAL="STOP")
    soon("the node is stopped", lambda: state(first_pid) == "T")
    assert [state(bystander.pid) == "T" for bystander in bystanders[:2]] == [False, False]
    stop(SIGNAL="CONT")
    soon("the node runs again", lambda: is_serving(combined))
    assert state(bystanders[2].pid) == "T"
    stop()
    assert exit_code(first_pid) == 0
    assert stop(status=1) == "No kafka server to stop\n"


def state(pid: int) -> str:
    return pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


check()
