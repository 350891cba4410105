"""Only Millrace has a console."""

import pytest


@pytest.fixture(autouse=True, scope="module")
def only_millrace(request):
    if request.config.getoption("--broker") != "millrace":
        pytest.skip("Kafka has no console")
