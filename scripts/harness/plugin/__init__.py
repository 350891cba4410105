"""The pytest plugin of the system tests."""

import pytest

# A failed assertion shows its values also in these modules, which tests share.
pytest.register_assert_rewrite(
    "tests", "harness.http_port", "harness.secured_tools", "harness.share_clients", "harness.share_queue"
)

pytest_plugins = [
    "harness.plugin.components",
    "harness.plugin.cpu_times",
    "harness.plugin.fixtures",
    "harness.plugin.isolation",
    "harness.plugin.selection",
    "harness.plugin.session",
]
