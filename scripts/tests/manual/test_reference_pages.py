"""The generated pages of the manual are current, and metrics.md has every metric name and help text of the source."""

import pytest

from harness import Node
from pages.generator import MANUAL, generate


@pytest.fixture(scope="module")
def generated(new_module_cluster):
    return generate(new_module_cluster(node_type=Node))


@pytest.mark.parametrize("name", ["configuration.md", "metrics.md", "compatibility.md"])
def test_a_generated_page_is_current(generated, name):
    assert (MANUAL / name).read_text().split("\n") == generated[name].split("\n"), "run scripts/reference-pages"
