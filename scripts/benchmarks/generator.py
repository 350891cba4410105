"""Calls the commands of `millrace-bench` that need no cluster of the harness."""

import contextlib
import json
import os
import subprocess

import paths
from broker import fresh_directory
from harness import Fields, wait_until
from harness.waiting import WaitTimeoutError

WITH_KAFKA = ["--kafka", paths.CACHE / "jars"]
# The generator warns about a busy machine from a load average of half the cores on.
IDLE_LOAD_AVERAGE, IDLE_TIMEOUT_SECONDS = 0.8, 600


def headline(*options: object) -> Fields:
    """The generator starts the brokers and warms them up. Fails if a step fails."""
    with contextlib.suppress(WaitTimeoutError):
        wait_until(
            lambda: os.getloadavg()[0] < IDLE_LOAD_AVERAGE, "the machine is idle", IDLE_TIMEOUT_SECONDS, backoff=1
        )
    site = ["--broker", paths.MILLRACE, "--data", fresh_directory("benchmark")]
    command = [paths.BENCH, "headline", "--json", *site, *options]
    generator = subprocess.run(list(map(str, command)), stdout=subprocess.PIPE, text=True)
    results = json.loads(generator.stdout or "{}")
    if generator.returncode:
        steps = [*results.get("steps", []), results.get("kafka", {})]
        errors = [step["error"] for step in steps if step.get("error")]
        raise RuntimeError(f"headline exited with status {generator.returncode}: {errors}")
    return results


def wait_for_disk() -> list[str]:
    """Returns a warning if the disk has not become idle."""
    command = [str(paths.BENCH), "wait-for-disk", "--data", str(paths.SCRATCH)]
    generator = subprocess.run(command, stderr=subprocess.PIPE, text=True)
    return generator.stderr.splitlines()[:1] if generator.returncode else []
