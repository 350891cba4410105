"""Cleaning up after an interrupted run."""

import json
import signal
import subprocess
from pathlib import Path

import paths
from broker import fresh_directory


def interrupt_on_termination() -> None:
    """SIGTERM and SIGHUP then remove the nodes, mounts and cgroups, as Ctrl-C does. `nohup` keeps its effect."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, signal.default_int_handler)


def reclaim_directory(name: str) -> Path:
    """An empty scratch directory, also if a killed run has left its nodes' disks mounted there."""
    directory = (paths.SCRATCH / name).resolve()
    if directory.exists():
        mounts = json.loads(subprocess.check_output(["findmnt", "--list", "--json", "--output", "TARGET"]))
        for target in sorted((Path(mount["target"]) for mount in mounts["filesystems"]), reverse=True):
            if directory in target.parents:
                subprocess.run(["umount", "--lazy", "--detach-loop", target], check=True)
    return fresh_directory(name)
