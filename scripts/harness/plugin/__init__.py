"""The pytest plugin of the system tests."""

import pytest

pytest.register_assert_rewrite("tests")  # also the modules that tests share

pytest_plugins = [
    "harness.plugin.components",
    "harness.plugin.cpu_times",
    "harness.plugin.fixtures",
    "harness.plugin.isolation",
    "harness.plugin.release",
    "harness.plugin.selection",
    "harness.plugin.session",
]
