"""Consumer groups of real clients, through rebalances and restarts."""

import pytest


@pytest.mark.long
def test_groups_and_their_offsets_survive_restarts(script):
    script("test-groups")


@pytest.mark.long
def test_groups_of_both_protocols_consume_every_record(script):
    script("test-consumer-groups")
