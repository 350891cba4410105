"""With a driver file, a workload runs as in the OpenMessaging Benchmark."""

import pytest
import yaml

from harness import GIB, KIB

BACKLOG_RECORDS, RATE = 3000, 1000
WORKLOAD = {
    "partitionsPerTopic": 4,
    "messageSize": KIB,
    "subscriptionsPerTopic": 1,
    "producerRate": RATE,
    "consumerBacklogSizeGB": BACKLOG_RECORDS * KIB / GIB,
}
DRIVER = {"replicationFactor": 1, "commonConfig": "default.api.timeout.ms=90000\nrequest.timeout.ms=90000"}


@pytest.mark.long
def test_a_group_commits_and_the_duration_begins_after_the_backlog(cluster, directory):
    cluster.start()
    workload, driver = directory / "workload.yaml", directory / "driver.yaml"
    workload.write_text(yaml.dump(WORKLOAD))
    driver.write_text(yaml.dump(DRIVER))
    options = ["--duration", "2s", "--warm-up", "0s", "--give-up", "60s"]
    report = cluster.bench(workload, "--driver", driver, *options)
    assert report["account"]["received"] >= report["account"]["acked"] >= BACKLOG_RECORDS + RATE
    assert report["workload"]["groups"]
    assert report["commits"] > 0
    assert "the run ended before its backlog was built" in cluster.bench(workload, *options)["warnings"]
