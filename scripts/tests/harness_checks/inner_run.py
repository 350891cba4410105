"""Runs a file of tests in a second pytest."""

import textwrap

import paths
from harness import run


def run_tests(directory, source, *options, status=0, test=""):
    file = directory / "test_inner.py"
    file.write_text(textwrap.dedent(source))
    environment = {"TEST_DIR": str(directory)}
    return run(paths.SCRIPTS / "tests/run", f"{file}{test}", *options, status=status, environment=environment)
