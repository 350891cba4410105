"""Which tests a run includes, and what counts as passed."""

import os
import re

import pytest

from harness.plugin.selection import SHARES
from tests.harness_checks.inner_run import run_tests

SETS = f"""
    import pytest

    def test_default(): pass

    @pytest.mark.long
    @pytest.mark.parametrize("number", range({SHARES + 2}))
    def test_long(number): pass

    @pytest.mark.release
    def test_release(): pass
"""


def passed(result):
    return re.findall(r"::(\S+) PASSED", result.stdout)


@pytest.mark.parametrize(
    ("options", "long"),
    [([], []), (["--share", 1], [1, SHARES + 1]), (["--share", 3 * SHARES - 1], [SHARES - 1])],
)
def test_a_share_adds_every_nth_long_test(directory, options, long):
    expected = ["test_default", *(f"test_long[{number}]" for number in long)]
    assert passed(run_tests(directory, SETS, "-v", *options)) == expected


def test_long_runs_every_test(directory):
    assert len(passed(run_tests(directory, SETS, "-v", "--long"))) == SHARES + 4


def test_any_case_runs_by_its_name(directory):
    assert passed(run_tests(directory, SETS, "-v", test="::test_long[7]")) == ["test_long[7]"]


def test_an_early_test_is_first_and_the_others_keep_their_order(directory):
    source = """
        import pytest

        def test_b(): pass
        def test_a(): pass

        @pytest.mark.early
        def test_c(): pass
    """
    assert passed(run_tests(directory, source, "-v")) == ["test_c", "test_b", "test_a"]


def test_a_continued_run_repeats_all_that_has_not_passed(directory):
    source = """
        import pytest

        @pytest.fixture
        def failing_teardown():
            yield
            assert False

        def test_passes(): pass
        def test_fails(): assert False
        def test_skips(): pytest.skip("no such device")
        def test_fails_in_its_teardown(failing_teardown): pass
    """
    options = ["--passed", directory / "passed", "-n", 2]
    run_tests(directory, source, *options, status=1)
    assert [line.partition("::")[2] for line in (directory / "passed").read_text().split()] == ["test_passes"]
    assert "1 failed, 1 passed, 1 skipped, 1 error" in run_tests(directory, source, *options, status=1).stdout


@pytest.mark.parametrize("workers", [0, 1])
def test_a_skip_has_its_own_status(directory, workers):
    source = "import pytest\ndef test_inner(): pytest.skip('no such device')"
    assert "\nSKIP" in run_tests(directory, source, "-n", workers, status=77).stdout


@pytest.mark.parametrize(("body", "status"), [("pass", 0), ("assert False", 1), ("pytest.skip('no device')", 77)])
def test_an_isolated_test_has_its_namespaces_and_its_result(directory, body, status):
    if os.geteuid() != 0:
        pytest.skip("namespaces need root")
    source = f"""
        import os, socket, pytest

        @pytest.mark.isolated
        def test_inner():
            assert os.getpid() == 1 and [name for _, name in socket.if_nameindex()] == ["lo"]
            {body}
    """
    run_tests(directory, source, status=status)
