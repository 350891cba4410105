"""Identifies the content that a case tests, so that its result outlasts commits which change something else."""

import collections
import hashlib
import re
import subprocess
import tomllib
from pathlib import Path

from release_check import results

TESTS = "scripts/tests"
HASH_DIGITS = 16
# The generator embeds one of the pages, but only prints its figures.
PAGE_SUFFIXES = (".md", ".svg")
# Its lints and Rust tests read every file.
WHOLE_TREE_FOLDER = "source"
# No other folder tests or uses these.
TOOLS, TOOLS_FOLDER = ("scripts/benchmarks/", "scripts/release_check/"), "harness_checks"


def git(root: Path, *arguments: object) -> str:
    return subprocess.check_output(["git", "-C", str(root), *map(str, arguments)], text=True)


def digest(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()[:HASH_DIGITS]


def uncommitted_changes(root: Path) -> str:
    return git(root, "status", "--porcelain", "--", ".", f":!{results.DIRECTORY}")


def folder_of(file: str) -> str | None:
    found = re.match(rf"{TESTS}/(\w+)/", file)
    return found[1] if found else None


class Source:
    """The commit of a working tree without uncommitted changes."""

    def __init__(self, root: Path) -> None:
        self.commit = git(root, "rev-parse", "HEAD").strip()
        self.version: str = tomllib.loads((root / "Cargo.toml").read_text())["workspace"]["package"]["version"]
        entries = [entry.split("\t", 1) for entry in git(root, "ls-tree", "-rz", self.commit).split("\0") if entry]
        self._objects = {file: blob for blob, file in entries if not file.startswith(results.DIRECTORY)}
        self._code: dict[str, str] = collections.defaultdict(str)
        for file in self._objects:
            if file.endswith(".py") and (folder := folder_of(file)):
                self._code[folder] += (root / file).read_text()
        self.inputs = {folder: self._hash_inputs(folder) for folder in list(self._code)}

    def _hash_inputs(self, folder: str) -> str:
        """A folder depends on every file, except for other test folders, and pages and tools that it does not use."""
        reads_pages = '.md"' in self._code[folder]

        def is_input(file: str) -> bool:
            if file.startswith(TOOLS):
                return folder == TOOLS_FOLDER
            return reads_pages if file.endswith(PAGE_SUFFIXES) else folder_of(file) in {None, folder}

        inputs = [entry for entry in self._objects.items() if folder == WHOLE_TREE_FOLDER or is_input(entry[0])]
        return digest(repr(inputs).encode())
