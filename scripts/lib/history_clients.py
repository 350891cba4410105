"""The two client processes of test-histories: `operate` with franz-go, and librdkafka's transactions."""
from __future__ import annotations

import pathlib
import subprocess

import network
import paths
from machines import LIBRDKAFKA, Machines

# The clients wait most of the time; more threads would spend it looking for work.
THRIFTY = ["GOMAXPROCS=1", "GOGC=400"]
# Seconds for the last reading, and for every wait before it that may run into its limit.
FINISH = 600


class Client:
    """A process that says `ready`, responds to a command a line, and finishes at the end of its input."""

    def __init__(self, command: list[object]) -> None:
        self.process = subprocess.Popen([str(word) for word in command], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        assert self.process.stdin and self.process.stdout
        self.input, self.output = self.process.stdin, self.process.stdout
        assert self.output.readline() == "ready\n", "the clients do not start"

    def execute(self, command: str) -> bool:
        """A command that fails is in the client's history."""
        print(command, file=self.input, flush=True)
        response = self.output.readline()
        assert response, f"the clients ended with status {self.process.wait()}"
        return response == "ok\n"

    def stop(self) -> None:
        """Does not wait."""
        self.input.close()

    def finish(self) -> None:
        self.stop()
        status = self.process.wait(FINISH)
        assert status == 0, f"the clients ended with status {status}"


def start_franz(cluster: Machines, history: pathlib.Path, seed: int, acks: int) -> Client:
    options = {"bootstrap": cluster.bootstrap, "history": history, "seed": seed, "acks": acks, "limit": f"{cluster.limit}s",
               "producers": cluster.setup.producers, "depth": cluster.setup.in_flight, "header-validation": cluster.setup.header_validation}
    return Client(["env", *THRIFTY, paths.GO_BIN / "operate", *(f"-{name}={value}" for name, value in options.items())])


def start_librdkafka(cluster: Machines, history: pathlib.Path, seed: int) -> Client:
    """On a machine that is never cut off. TCP delivers requests of closed connections after a partition has ended, and without
    transaction version 2 no broker can tell a late EndTxn from that of the next transaction."""
    program = paths.SCRIPTS / "clients/python/recorded_transactions.py"
    producers = 24 if cluster.setup.slow_failover else 4  # some have to be between their decision and its markers when a stall begins
    return Client([*network.enter(LIBRDKAFKA), paths.VENV_PYTHON, program, cluster.bootstrap, history, seed, cluster.limit, producers])
