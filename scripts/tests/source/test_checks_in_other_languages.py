"""Tests in Rust, Go and Java that need more than `cargo test`."""

import pytest

import paths
from harness import run
from harness.cargo import BUILD_AND_RUN_SECONDS, OPTIMIZED, run_rust_tests


@pytest.mark.long
def test_the_checkers_of_histories_and_deliveries():
    run("go", "test", "./history", "./deliveries", directory=paths.SCRIPTS / "clients/go")


@pytest.mark.long
@pytest.mark.timeout(BUILD_AND_RUN_SECONDS)
def test_kafkas_classes_reach_our_state_from_our_metadata_records(directory):
    """In 1,000 random histories of brokers and partitions, with their snapshots. Neither side is started."""
    records = directory / "records"
    run_rust_tests(
        "--lib", "--", "--ignored", "write_histories_for_kafka", environment={"METADATA_RECORDS": str(records)}
    )
    assert records.stat().st_size
    logging = f"-Dlog4j2.configurationFile={paths.SCRIPTS}/clients/java/log4j2.properties"
    run("java", logging, "-cp", paths.JARS, "org.apache.kafka.controller.MetadataRecords", records)


@pytest.mark.long
@pytest.mark.alone
@pytest.mark.timeout(BUILD_AND_RUN_SECONDS)
def test_hostile_requests_to_a_secured_node():
    run_rust_tests(*OPTIMIZED, "--test", "hostile", environment={"HOSTILE_SECURED": "1"})
