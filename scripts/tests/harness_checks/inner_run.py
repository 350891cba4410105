"""Runs a file of tests in a second pytest."""

import textwrap

import paths
from harness import run


def run_tests(directory, source, *options, status=0, test=""):
    file = directory / "test_inner.py"
    file.write_text(textwrap.dedent(source))
    environment = {"TEST_DIR": str(directory)}
    runner = ["env", "--default-signal", paths.SCRIPTS / "tests/run"]  # this run may be under nohup
    return run(*runner, f"{file}{test}", *options, status=status, environment=environment)
