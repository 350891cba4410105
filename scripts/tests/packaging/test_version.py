"""One version everywhere. test_debian_package.py checks that of the .deb and the tarball, test_image.py the image's."""

import re

import pytest
import yaml

import paths
from harness import run
from tests.packaging.helm_chart import CHART, MANIFEST
from tests.packaging.version import VERSION, VERSION_LINES


def test_both_binaries_print_the_version_of_the_source():
    assert run(paths.MILLRACE, "--version").stdout == VERSION_LINES["millrace"]
    assert run(paths.BENCH, "--version").stdout == VERSION_LINES["millrace-bench"]


def test_the_chart_has_the_version_of_the_source():
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (VERSION, VERSION)


@pytest.mark.parametrize("file", [MANIFEST, paths.ROOT / "deploy/docs/kubernetes.md"], ids=["manifest", "manual"])
def test_image_tags_are_the_version_of_the_source(file):
    assert set(re.findall(r"millrace:(\d+\.[\w.-]+)", file.read_text())) == {VERSION}
