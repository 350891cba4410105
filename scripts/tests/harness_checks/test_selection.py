"""Which tests a run includes, and what counts as passed."""

import os
import re

import pytest

from tests.harness_checks.inner_run import run_tests

SETS = """
    import pytest

    def test_default(): pass

    @pytest.mark.long
    def test_long(): pass

    @pytest.mark.long
    @pytest.mark.on_demand
    def test_on_demand(): pass
"""


def passed(result):
    return re.findall(r"::(\S+) PASSED", result.stdout)


@pytest.mark.parametrize(
    ("options", "names"),
    [([], "default"), (["--long"], "default long"), (["--on-demand"], "default long on_demand")],
    ids=["default", "long", "on-demand"],
)
def test_an_option_adds_its_tests(directory, options, names):
    assert passed(run_tests(directory, SETS, "-v", *options)) == [f"test_{name}" for name in names.split()]


def test_a_test_that_needs_a_large_component_is_long(directory):
    source = SETS + "\n    @pytest.mark.needs('kubernetes')\n    def test_chart(): pass"
    assert passed(run_tests(directory, source, "-v")) == ["test_default"]


def test_any_case_runs_by_its_name(directory):
    assert passed(run_tests(directory, SETS, "-v", test="::test_on_demand")) == ["test_on_demand"]


def test_an_early_test_is_first_and_the_others_keep_their_order(directory):
    source = """
        import pytest

        def test_b(): pass
        def test_a(): pass

        @pytest.mark.early
        def test_c(): pass
    """
    assert passed(run_tests(directory, source, "-v")) == ["test_c", "test_b", "test_a"]


@pytest.mark.long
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
