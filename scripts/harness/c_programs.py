"""Compiles the C programs of the harness when they are first used."""

import hashlib
import os
from pathlib import Path

import paths
from harness.commands import run

SOURCES = Path(__file__).parent
GCC = ["gcc", "-std=c23", "-O2", "-Wall", "-Wextra", "-Werror"]


def compiled(name: str) -> Path:
    source = SOURCES / f"{name}.c"
    text = b"".join(file.read_bytes() for file in [source, *sorted(SOURCES.glob("*.h"))])
    program = paths.CACHE / "c-programs" / hashlib.sha256(text).hexdigest()[:16] / name
    if not program.exists():
        program.parent.mkdir(parents=True, exist_ok=True)
        unfinished = program.with_suffix(f".{os.urandom(8).hex()}")  # other tests may be compiling it too
        run(*GCC, "-o", unfinished, source)
        unfinished.replace(program)
    return program
