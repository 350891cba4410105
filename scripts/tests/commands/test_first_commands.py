"""Commands that a new user tries: they use the file that they are given, or name what is wrong with it."""

import pytest

import paths
from harness import COMBINED, CONTROLLER, millrace, run
from harness.node import CLUSTER_ID
from harness.quorum import voter_ids

INVALID_USAGE = 2


def test_version_is_a_command():
    assert millrace("version").stdout == millrace("--version").stdout != ""


@pytest.mark.parametrize("options", [[], ["--standalone"], ["--initial-controllers", f"1@localhost:9093:{CLUSTER_ID}"]])
def test_formatting_with_a_mistyped_file_fails_and_names_it(directory, options):
    file = directory / "server.propertis"
    assert str(file) in millrace("storage", "format", "-c", file, "-t", CLUSTER_ID, *options, status=1).stderr


@pytest.mark.parametrize("roles", [COMBINED, CONTROLLER])
def test_a_controller_is_added_through_the_addresses_in_its_file(cluster, roles):
    [first] = cluster.start(dynamic_quorum=True)
    [second] = cluster.start(1, roles=roles)
    added = millrace("controller", "add", "--config", second.write_settings(), environment={"MILLRACE_PROFILE": ""})
    assert added.stderr == ""
    assert voter_ids(first) == {1, 2}


def refusal_of_generator(cluster, *arguments):
    """Nothing listens at its bootstrap server, so a load that starts fails with another status."""
    return run(paths.BENCH, *arguments, "--bootstrap", cluster.add().address, status=INVALID_USAGE).stderr


@pytest.mark.parametrize("content", ["", "\n \n", "# a comment\n", "---\n", "{}\n"])
@pytest.mark.parametrize("option", [[], ["--driver"]], ids=["workload", "driver"])
def test_the_generator_refuses_an_empty_file(cluster, directory, content, option):
    file = directory / "empty.yaml"
    file.write_text(content)
    assert f"{file}: the file has no settings" in refusal_of_generator(cluster, "run", *option, file, "--records", 20)


@pytest.mark.parametrize(
    "line",
    [
        "run --records 20",
        "run --duration 1s",
        "run --warm-up 1s",
        "run --outstanding 2",
        "search --records 20",
        "search --rate 5k",
        "search --closed",
    ],
)
def test_the_generator_refuses_an_option_that_a_search_would_ignore(cluster, line):
    words = line.split()
    assert f"{words[1]} has no effect on a search" in refusal_of_generator(cluster, *words)
