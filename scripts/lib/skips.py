"""A test that this machine cannot run is skipped, and its script exits with status 77. It never counts as passed."""
import os
import subprocess
import sys
from typing import NoReturn

SKIPPED_STATUS = 77  # scripts/test reports the step as skipped, and fails with --no-skips


class Skipped(Exception):
    """This machine cannot run the test; the message says why."""


def skip_script(reason: str) -> NoReturn:
    print(f"SKIP: {reason}")
    sys.exit(SKIPPED_STATUS)


def mount_namespace() -> list[str]:
    """Returns a launcher whose command may mount in a namespace of its own, or raises Skipped."""
    launcher = ["unshare", "--mount", *(["--map-root-user"] if os.geteuid() else [])]
    probe = subprocess.run([*launcher, "mount", "-t", "tmpfs", "probe", "/mnt"], text=True, capture_output=True)
    if probe.returncode != 0:
        raise Skipped(f"cannot create a mount namespace: {probe.stderr.strip()}")
    return launcher


def exit_with_counts(passed: int, failed: int, skipped: int) -> NoReturn:
    print(f"{passed} passed, {failed} failed" + (f", {skipped} skipped" if skipped else ""))
    if failed:
        sys.exit(1)
    sys.exit(SKIPPED_STATUS if skipped else 0)
