"""Running the load generator and its workers."""

import json
import secrets
import subprocess

import paths
from certificates import PASSWORD
from harness import wait_until
from logins import SECRET_MARK
from process import Process

# A rate that debug builds sustain on a busy machine, which may also take long to authenticate hundreds of connections.
GENTLE = ["--rate", 400, "--warm-up", "0s", "--give-up", "60s"]
SMALL = [*GENTLE, "--producers", 8, "--partitions", 6, "--consumers", 2]
RUN_SECONDS = 240


def run_generator(*arguments, meanwhile=None, directory=None):
    """Accepts any exit status, but no password in the output."""
    command = [str(word) for word in (paths.BENCH.resolve(), *arguments)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, cwd=directory) as process:
        try:
            if meanwhile:
                meanwhile()
            stdout, stderr = process.communicate(timeout=RUN_SECONDS)
        finally:
            process.kill()
    assert_no_password(stdout + stderr)
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)


def complete_report(*arguments, meanwhile=None, command="run"):
    """Of a run in which every record was acknowledged, and received intact and in order."""
    result = run_generator(command, *arguments, "--json", "--quiet", meanwhile=meanwhile)
    assert result.returncode == 0, (
        f"{result.stderr[-2000:]} {result.stdout and json.loads(result.stdout)['complaints']}"
    )
    report = json.loads(result.stdout)
    account = report["account"]
    details = f"{report['ended']}: {account}, {report['failures']}, {report['complaints']}"
    assert report["ended"] == "whole" and account["is_complete"], details
    assert 0 < account["acked"] <= account["received"], details
    assert not any(account[name] for name in ("failed", "lost", "out_of_order", "damaged", "unconfirmed")), details
    return report


def assert_no_password(text):
    assert SECRET_MARK not in text and PASSWORD not in text


def new_secret(file):
    """Returns the option that names the file."""
    file.touch(0o600)
    file.write_text(f"{SECRET_MARK}-{secrets.token_hex(16)}\n")
    return ["--secret-file", file]


def driving(*workers):
    return ["--workers", ",".join(worker.address for worker in workers)]


class Worker(Process):
    """`millrace-bench worker`, which listens inside a `with` block."""

    def __init__(self, cluster, host, options, prefix=()):
        port = cluster.reserve_port()
        super().__init__(f"worker-{port}", cluster.directory / f"worker-{port}.log")
        self.address = f"{host}:{port}"
        self._command = [*prefix, paths.BENCH, "worker", "--listen", self.address, "--json", *options]

    def __enter__(self):
        self.spawn()
        try:
            wait_until(self._is_listening, f"{self.name} listens")
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_):
        self.kill()

    def command(self):
        return [str(word) for word in self._command]

    def reports(self):
        """What the worker itself has printed, one for each run."""
        lines = self.log.read_text().splitlines(keepends=True)
        return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("\n")]

    def _is_listening(self):
        assert self.alive(), self.log_tail()
        return f"listening on {self.address}" in self.log.read_text()
