"""`millrace check` and `tune` on hosts that are not set up well."""

import pytest

import paths
from harness import json_rows, run
from skips import Skipped, mount_namespace

WITHOUT_IO_URING = [paths.SCRIPTS / "without-io-uring", paths.MILLRACE]
# On files that stand in for the kernel's.
TUNING = """
mount -t tmpfs none /sys
mount -t tmpfs none /proc/sys
mkdir /proc/sys/vm
cd /proc/sys/vm
echo 60 >swappiness
"$0" tune >&2
cat swappiness
"$0" tune --apply >&2
cat swappiness
"""


def test_check_names_what_forbids_io_uring():
    assert "seccomp" in json_rows(run(*WITHOUT_IO_URING, "check", "--json", status=3))[0]["advice"]


def test_a_node_that_requires_io_uring_names_what_forbids_it(directory):
    start = ["start", "--listen", "0", "--data", directory / "data", "--override", "millrace.io=io_uring"]
    assert "seccomp" in run(*WITHOUT_IO_URING, *start, status=1).stderr


def test_tune_changes_a_setting_only_with_apply():
    try:
        launcher = mount_namespace()
    except Skipped as reason:
        pytest.skip(str(reason))
    assert run(*launcher, "sh", "-ec", TUNING, paths.MILLRACE).stdout.split() == ["60", "1"]
