"""Workers on machines of their own: their figures are merged, and a lost one is named."""

import collections
import json

import pytest

from harness import network, wait_until
from tests.generator.generator import (
    RUN_SECONDS,
    SMALL,
    Worker,
    assert_no_password,
    complete_report,
    driving,
    new_secret,
    run_generator,
)
from tests.generator.production import Production

pytestmark = [pytest.mark.long, pytest.mark.isolated]

SHIFTED_MACHINE, OTHER_MACHINE = 1, 2
A_DAY_AHEAD = ["unshare", "--time", "--monotonic=86400", "--fork", "--kill-child"]
LATENCIES = ("response", "end_to_end")


@pytest.fixture
def machines():
    return network.Network([SHIFTED_MACHINE, OTHER_MACHINE])


@pytest.fixture
def cluster(machines, new_cluster):
    return new_cluster(Production).start_nodes(network.address_of(network.CLIENTS))


@pytest.fixture
def secret(directory):
    return new_secret(directory / "secret")


@pytest.fixture
def load(cluster, secret):
    return ["production-tls", *cluster.by_sasl(), *SMALL, *secret]


def worker_on(machine, cluster, secret):
    prefix = [*network.enter(machine), *(A_DAY_AHEAD if machine == SHIFTED_MACHINE else [])]
    return Worker(cluster, network.address_of(machine), [*secret, "--command-config", cluster.sasl_file()], prefix)


def merged(*histograms):
    total = collections.Counter()
    for histogram in histograms:
        for value, count in histogram:
            total[value] += count
    return total


def test_the_report_is_the_sum_of_workers_whose_clocks_are_a_day_apart(cluster, secret, load):
    with worker_on(SHIFTED_MACHINE, cluster, secret) as first, worker_on(OTHER_MACHINE, cluster, secret) as second:
        report = complete_report(*load, *driving(first, second), "--duration", "3s", "--keep-topics")
        parts = [wait_until(worker.reports, f"{worker.name} prints its report")[0] for worker in (first, second)]

    assert report["counts"]
    for name, count in report["counts"].items():
        assert count == sum(part["counts"][name] for part in parts), name
    for name, histogram in report["histograms_us"].items():
        assert merged(histogram) == merged(*(part["histograms_us"][name] for part in parts)), name
    for listed, part in zip(report["workers"], parts, strict=True):
        assert listed["lost"] is None and listed["counts"] == part["counts"]
        # On a busy machine, no record may be acknowledged within the measured time, which is all that `counts` covers.
        assert all(part["histograms_us"][name] for name in LATENCIES), f"{listed['address']} was idle"
    # `account` also has the records that were in flight at the end of the measured time.
    acknowledged = report["account"]["acked"]
    for name in LATENCIES:
        assert merged(report["histograms_us"][name]).total() == acknowledged, name
    assert cluster.stored_records() == acknowledged
    assert report["latency_us"]["end_to_end"]["max"] < RUN_SECONDS * 1e6, "it includes the difference of the clocks"
    assert 0 < report["clock_error_us"] < RUN_SECONDS * 1e6
    for worker in (first, second):
        assert_no_password(worker.log.read_text())


@pytest.mark.parametrize("fault", ["killed", "partitioned"])
def test_a_lost_worker_is_named_and_the_other_serves_the_next_run(machines, cluster, secret, load, fault):
    with worker_on(SHIFTED_MACHINE, cluster, secret) as survivor, worker_on(OTHER_MACHINE, cluster, secret) as victim:

        def inject_fault():
            cluster.wait_for_load(RUN_SECONDS)
            if fault == "killed":
                victim.kill()
            else:
                machines.cut([(OTHER_MACHINE, network.CLIENTS), (network.CLIENTS, OTHER_MACHINE)])

        arguments = [*load, *driving(survivor, victim), "--duration", "6s", "--json", "--quiet"]
        result = run_generator("run", *arguments, meanwhile=inject_fault)
        assert result.returncode == 1 and victim.address in result.stderr
        report = json.loads(result.stdout)
        assert report["ended"] == "incomplete" and not report["account"]["is_complete"]
        assert any(victim.address in complaint for complaint in report["complaints"]), report["complaints"]
        assert [listed["address"] for listed in report["workers"] if listed["lost"]] == [victim.address]
        cluster.wait_until_no_topic_is_left()
        complete_report(*load, *driving(survivor), "--duration", "1s")
