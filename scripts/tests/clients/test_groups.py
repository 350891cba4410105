"""Consumer groups of real clients, through rebalances and restarts."""


def test_groups_and_their_offsets_survive_restarts(script):
    script("test-groups")


def test_groups_of_both_protocols_consume_every_record(script):
    script("test-consumer-groups")
