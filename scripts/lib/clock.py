"""Shifts the wall clock of one process: a preloaded library adds the seconds that it reads from a file."""
from __future__ import annotations

import pathlib
import subprocess

SOURCE = pathlib.Path(__file__).parent / "clock_jump.c"


def build(directory: pathlib.Path) -> pathlib.Path:
    library = directory / "clock_jump.so"
    subprocess.run(["gcc", "-std=c23", "-shared", "-fPIC", "-O1", "-o", library, SOURCE, "-ldl"], check=True)
    return library


def command(library: pathlib.Path, ahead: pathlib.Path) -> list[str]:
    """What begins the command line of a process whose clock goes by the file `ahead`."""
    ahead.write_text("0")
    return ["env", f"LD_PRELOAD={library}", f"CLOCK_AHEAD={ahead}"]
