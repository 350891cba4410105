"""The Rust tests that `cargo test` alone does not run."""

import re
from collections.abc import Mapping, Sequence

import paths
from harness.commands import run

BUILD_AND_RUN_SECONDS = 3600
# A long test builds as `scripts/tests/run --long` does, so that it does not replace the broker under test.
OPTIMIZED = ("--config", "scripts/lib/optimized.toml")


def run_rust_tests(*arguments: str, environment: Mapping[str, str] | None = None, launcher: Sequence[str] = ()) -> None:
    """Fails if the arguments select no test."""
    command = [*launcher, "cargo", "test", "--workspace", *arguments]
    output = run(*command, environment=environment, timeout=BUILD_AND_RUN_SECONDS, directory=paths.ROOT).stdout
    assert re.search(r"^test result: ok\. [1-9]", output, re.MULTILINE), f"no test ran: {output}"
