"""Reads and runs the commands and settings that the manual prints."""

import os
import re
from pathlib import Path

import paths
from harness.commands import run


def blocks(heading: str, page: str = "recovery.md", manual: Path = paths.ROOT / "deploy/docs") -> list[str]:
    """The indented blocks of a section."""
    section = (manual / page).read_text().split(f"# {heading}\n")[1].split("\n#")[0]
    return re.findall(r"(?m)(?:^    .*\n)+", section)


def follow(commands: str, status: int | None = 0, **variables: str) -> str:
    """The shell goes on after an error, as an interactive one does."""
    path = os.pathsep.join([str(paths.MILLRACE.parent), os.environ["PATH"]])
    return run("bash", "-uc", commands, status=status, environment={"PATH": path, **variables}).stdout


def settings_in(block: str) -> dict[str, str]:
    return dict(line.strip().split("=", 1) for line in block.splitlines())
