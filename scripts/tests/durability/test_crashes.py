"""No acknowledged record is lost by a kill or a power cut."""

import pytest

# A debug build then chooses between journal and segment, and lets commits overlap, at random.
RANDOM_WRITES = {"TEST_DIRECT_WRITES_SEED": "1"}


def test_kills(script):
    script("test-crash", "--rounds", 12)


@pytest.mark.long
def test_kills_on_epoll(script):
    script("test-crash", "--rounds", 6, epoll=True, environment=RANDOM_WRITES)


# Another test that syncs the disk would make the data of these durable before their power cut.
@pytest.mark.alone
def test_power_cuts(script):
    script("test-power", "--rounds", 6, environment=RANDOM_WRITES)


@pytest.mark.alone
@pytest.mark.long
def test_power_cuts_on_epoll(script):
    script("test-power", "--rounds", 2, epoll=True)
