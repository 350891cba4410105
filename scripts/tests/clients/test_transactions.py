"""Idempotent and transactional producers of real clients."""

import pytest


@pytest.mark.long
def test_transactions_behave_as_on_kafka(script):
    script("test-transactions")


@pytest.mark.long
def test_every_record_passes_a_chain_of_transactions_once(script):
    script("test-exactly-once", "--rounds", 2, "--clients", "java")


@pytest.mark.long
def test_an_idempotent_producer_writes_no_duplicate(script):
    script("test-duplicates")
