"""Reads and runs the commands and settings that the manual prints."""

import os
import re

import paths
from harness import run


def blocks(heading, page="recovery.md", manual=paths.ROOT / "deploy/docs"):
    """The indented blocks of a section."""
    section = (manual / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    return re.findall(r"(?m)(?:^    .*\n)+", section)


def follow(commands, status=0, **variables):
    """The shell goes on after an error, as an interactive one does."""
    path = os.pathsep.join([str(paths.MILLRACE.parent), os.environ["PATH"]])
    return run("bash", "-uc", commands, status=status, environment={"PATH": path, **variables}).stdout


def settings_in(block):
    return dict(line.strip().split("=", 1) for line in block.splitlines())
