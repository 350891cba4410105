"""Real clients produce, consume, rebalance, use transactions and administer."""

import pytest

import paths
from harness import run

LIBRARIES = ("confluent-kafka", "kafka-python", "aiokafka", "franz-go", "sarama", "kafkajs", "platformatic")
# The names that scripts/test-clients has for the checks of each client.
CHECKS = {
    "java": ["java", "java-groups", "java-transactions"],
    "kafkas-tools": ["java-tools", "group-tools"],
    "own-tools": ["own-java-tools", "own-group-tools"],
    "kcat": ["kcat"],
    **{name: [name, f"{name}-groups", f"{name}-transactions", f"{name}-admin"] for name in LIBRARIES},
}
QUICK_CLIENTS = {"franz-go"}


@pytest.mark.parametrize(
    "client", [pytest.param(name, marks=() if name in QUICK_CLIENTS else pytest.mark.long) for name in CHECKS]
)
def test_every_client_works(script, client):
    script("test-clients", "millrace", *CHECKS[client])


def test_every_check_of_the_script_belongs_to_a_client():
    error = run(paths.SCRIPTS / "test-clients", "millrace", "unknown", status=2).stderr
    _, known = error.strip().split("; there are ")
    assert sorted(known.split(", ")) == sorted(name for names in CHECKS.values() for name in names)


def test_clients_work_on_epoll(script):
    script("test-clients", "millrace", "java", "kcat", "franz-go", "franz-go-groups", epoll=True)


@pytest.mark.long
def test_a_client_works_with_every_kind_of_security(script):
    script("test-clients", "millrace", "franz-go", "franz-go-groups", "--security", "all")


@pytest.mark.long
def test_a_new_node_responds_soon(script):
    script("first-answer")
