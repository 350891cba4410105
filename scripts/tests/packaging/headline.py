"""Running `millrace-bench headline` as a new user does."""

import re

from harness import TIMEOUT, run

SMALL_RECORD_FIGURES = ("small records per CPU second", "small records per second")
FIGURES = (
    "capacity in records per second, p99 of 100 ms",
    "records per CPU second at that rate",
    "capacity in records per second, p99 of 20 ms",
    *SMALL_RECORD_FIGURES,
    "p99 latency at 54,000 records/s",
    "ready after a kill, with 10 GiB of records",
    "memory per idle connection",
    "production records per CPU second, three brokers",
    "production records per second, three brokers",
)
# Every step runs, with a tenth of its time and data.
SHORTENED = ("--scale", "0.1")


def check_headline(launcher, home, options=SHORTENED, figures=FIGURES):
    """`launcher` runs a command in the directory `home`, where nothing may be left."""
    files = set(home.iterdir())
    printed = run(*launcher, "millrace-bench", "headline", *options, timeout=5 * TIMEOUT).stdout
    for label in figures:
        row = rf"(?m)^ *{re.escape(label)} +(\* )?\d[^\n]*  \d"
        assert re.search(row, printed), f"no measured and published figure for {label}: {printed}"
    assert set(home.iterdir()) == files
