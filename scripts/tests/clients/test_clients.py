"""Real clients produce, consume, rebalance, use transactions and administer."""

import pytest


def test_every_client_works(script):
    script("test-clients")


def test_clients_work_on_epoll(script):
    script("test-clients", "millrace", "java", "kcat", "franz-go", "franz-go-groups", epoll=True)


@pytest.mark.long
def test_a_client_works_with_every_kind_of_security(script):
    script("test-clients", "millrace", "franz-go", "franz-go-groups", "--security", "all")


def test_a_new_node_responds_soon(script):
    script("first-answer")
