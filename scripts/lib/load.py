"""Runs a load to its end and hands back what it printed."""
import json
import os
import subprocess

import paths


def prepare():
    """Installs what is missing, and builds what has changed unless both binaries are given."""
    if not (paths.CACHE / "jars").exists():
        subprocess.run([str(paths.SCRIPTS / "install")], check=True)
    if not {"TEST_BINARY", "TEST_BENCH"} <= os.environ.keys():
        subprocess.run(["cargo", "build", "--release", "--quiet"], check=True, cwd=paths.ROOT)


def bench(broker, command, *arguments):
    """The report of our load generator."""
    return json.loads(run([str(paths.BENCH), command, *arguments, "--bootstrap", broker.bootstrap, "--json", "--quiet"]))


def run(command):
    done = subprocess.run(command, capture_output=True, text=True, timeout=600)
    if done.returncode != 0:
        raise RuntimeError(f"{' '.join(command)}: {done.stderr[-1000:] or done.stdout[-1000:]}")
    return done.stdout
