"""Runs Apache Kafka's integration tests, from its published jars, on Millrace processes."""

import os
import shutil
import subprocess
import time
from pathlib import Path
from typing import NamedTuple

import paths

SOURCE, INSTALLED = paths.SCRIPTS / "conformance", paths.CACHE / "conformance"
PASSED, FAILED, NOT_APPLICABLE, WITHOUT_BROKER = "passed", "failed", "not applicable", "without a broker"
VARIES = "varies"
RESTART_STATUS = 3
# Some tests name foreign addresses, so the network has only loopback. The nodes end with the PID namespace.
ISOLATED = [
    *["unshare", "--net", "--pid", "--kill-child", "--mount-proc", *(["--map-root-user"] if os.geteuid() else [])],
    *["sh", "-c", 'ip link set lo up && exec "$@"', "-"],
]
JAVA = [
    *["java", "-ea", "-Xmx500m", "-XX:+UseSerialGC", "-XX:-UsePerfData"],
    # The optimizing compiler pays only for generating RSA keys, which the TLS tests do for every client.
    *["-XX:+UnlockDiagnosticVMOptions", f"-XX:CompilerDirectivesFile={SOURCE}/compiler-directives.json"],
]
# These exceed a byte rate with one small record at a time, which they cannot do on a saturated machine.
NEED_IDLE_MACHINE = "QuotaTest#test(ThrottledProducerConsumer|QuotaOverrideDelete|.*OverrideLowerQuota)"
KDC_ACCESS = "--add-opens=java.security.jgss/sun.security.krb5=ALL-UNNAMED"
# Our classes come first, and replace Kafka's servers.
CLASS_PATH = f"{INSTALLED}/classes:{SOURCE}/src:{INSTALLED}/jars/*"


class Result(NamedTuple):
    test: str
    verdict: str
    seconds: str
    incidents: str
    cause: str


def run(directory: Path, pattern: str, runners: int) -> list[Result]:
    chosen = f"^(?=.*(?:{pattern}))"
    _run_all(directory, f"{chosen}(?!.*{NEED_IDLE_MACHINE})", runners)
    shutil.rmtree(directory / "claims")
    _run_all(directory, f"{chosen}(?=.*{NEED_IDLE_MACHINE})", 1)
    results = directory / "results.tsv"
    assert results.exists(), f"no test matches {pattern}"
    return [Result(*line.split("\t")) for line in results.read_text().splitlines()]


def known_failures() -> dict[str, str]:
    """The verdict of each test that does not pass."""
    lines = (SOURCE / "known-failures.tsv").read_text().splitlines()
    rows = [line.split("\t") for line in lines if not line.startswith("#")]
    return {test: kind if kind in (NOT_APPLICABLE, VARIES) else FAILED for test, kind, _reason in rows}


def _run_all(directory: Path, pattern: str, runners: int) -> None:
    running = {index: _start_runner(directory, pattern, index) for index in range(runners)}
    try:
        while running:
            time.sleep(0.5)
            for index, runner in list(running.items()):
                if runner.poll() == RESTART_STATUS:
                    running[index] = _start_runner(directory, pattern, index)
                elif runner.returncode is not None:
                    assert runner.returncode == 0, (directory / f"runner-{index}.log").read_text()[-4000:]
                    del running[index]
    finally:
        for runner in running.values():
            runner.kill()
            runner.wait()


def _start_runner(directory: Path, pattern: str, index: int) -> subprocess.Popen[bytes]:
    own = directory / f"runner-{index}"
    shutil.rmtree(own, ignore_errors=True)
    own.mkdir()
    properties = ["-Djava.net.preferIPv4Stack=true", f"-Djava.io.tmpdir={own}", f"-Dmillrace.binary={paths.MILLRACE}"]
    [agent] = (INSTALLED / "jars").glob("byte-buddy-agent-*.jar")  # Mockito cannot attach it in the PID namespace
    arguments = ["millrace.Runner", str(SOURCE / "suites.txt"), pattern, str(directory)]
    with own.with_suffix(".log").open("a") as log:
        command = [*ISOLATED, *JAVA, KDC_ACCESS, f"-javaagent:{agent}", *properties, "-cp", CLASS_PATH, *arguments]
        return subprocess.Popen(command, cwd=own, stdout=log, stderr=log)
