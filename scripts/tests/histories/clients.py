"""The two client processes of a run: `operate` with franz-go, and librdkafka's transactions."""

import contextlib
import subprocess

import paths
from harness import network
from tests.histories.machines import LIBRDKAFKA

# The clients wait most of the time; more threads would spend it searching for work.
GO_ENVIRONMENT = ["GOMAXPROCS=1", "GOGC=400"]
# For the final read, and for every wait before it that may reach its limit.
FINISH_SECONDS = 600


class Client:
    """A process that prints `ready`, responds to one command a line, and finishes at the end of its input."""

    def __init__(self, process):
        self._process = process
        assert process.stdout.readline() == "ready\n", "the clients did not start"

    def execute(self, command):
        """Whether it succeeded. A failure is in the client's history too."""
        print(command, file=self._process.stdin, flush=True)
        response = self._process.stdout.readline()
        assert response, f"the clients exited with status {self._process.wait()}"
        return response == "ok\n"

    def stop(self):
        """Does not wait."""
        self._process.stdin.close()

    def finish(self):
        self.stop()
        assert self._process.wait(FINISH_SECONDS) == 0


@contextlib.contextmanager
def running(*command):
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
    with subprocess.Popen(list(map(str, command)), **pipes, text=True, cwd=paths.SCRIPTS) as process:
        try:
            yield Client(process)
        finally:
            process.kill()


def franz(cluster, history, seed, acks):
    options = {
        "bootstrap": cluster.bootstrap,
        "history": history,
        "seed": seed,
        "acks": acks,
        "limit": f"{cluster.limit}s",
        "producers": cluster.setup.burst.connections,
        "depth": cluster.setup.burst.requests_in_flight,
        "header-validation": cluster.setup.header_validation,
    }
    flags = [f"-{name}={value}" for name, value in options.items()]
    return running("env", *GO_ENVIRONMENT, paths.GO_BIN / "operate", *flags)


def librdkafka(cluster, history, seed):
    """On a machine that is never partitioned. TCP delivers the requests of closed connections after a partition has
    ended, and without transaction version 2 no broker can distinguish a late EndTxn from the next transaction's."""
    # When a stall begins, some transactions have to be between their decision and its markers.
    producers = 24 if cluster.setup.slow_failover else 4
    program = [paths.VENV_PYTHON, "-m", "tests.histories.recorded_transactions"]
    return running(*network.enter(LIBRDKAFKA), *program, cluster.bootstrap, history, seed, cluster.limit, producers)
