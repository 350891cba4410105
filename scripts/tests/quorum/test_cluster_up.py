"""`millrace cluster up`: one command, one Ctrl-C, and the same cluster again, with more nodes."""

import signal
import subprocess

import pytest

import paths
from harness import TIMEOUT, run

RECORDS = [f"value {number}" for number in range(100)]
# The number of nodes, the signal that ends them, and the exit status.
RUNS = [(1, signal.SIGINT, 0), (3, signal.SIGKILL, -signal.SIGKILL), (3, signal.SIGTERM, 0)]


@pytest.mark.long
def test_a_local_cluster_keeps_its_records_when_it_grows_is_stopped_or_is_killed(directory):
    for nodes, ending, status in RUNS:
        # It needs consecutive ports, so it takes those that the harness leaves to scripts.
        command = [paths.MILLRACE, "cluster", "up", "--nodes", nodes, "--data", directory, "--port", paths.FIRST_PORT]
        with subprocess.Popen(list(map(str, command)), stdout=subprocess.PIPE, text=True) as process:
            try:
                assert "is ready" in process.stdout.readline()
                bootstrap = process.stdout.readline().split()[-1]
                assert len(bootstrap.split(",")) == nodes
                kcat = ["kcat", "-b", bootstrap, "-t", "tried"]
                if nodes == 1:
                    run(*kcat, "-P", data="\n".join(RECORDS))
                assert run(*kcat, "-C", "-e", "-q", "-o", "beginning").stdout.splitlines() == RECORDS
                process.send_signal(ending)
                assert process.wait(TIMEOUT) == status
            finally:
                process.kill()
