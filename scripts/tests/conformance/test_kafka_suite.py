"""Apache Kafka's own integration tests pass, except for exactly those in conformance/known-failures.tsv."""

import collections
import re
import shutil
import subprocess

import pytest

from broker import fresh_directory
from harness import kafka_suite
from harness.kafka_suite import PASSED, VARIES, WITHOUT_BROKER

SHORT_SELECTION = "|".join(
    [
        "ConsumerProtocolMigrationTest#test(DowngradeFromEmpty|DowngradeMigration|ClassicMemberJoin)",
        "OffsetDeleteRequestTest",
        "AlterUserScramCredentialsRequestTest#testAlterAndDescribe",
        "ProduceRequestTest#testProduceWithTimestamp",
    ]
)


@pytest.mark.needs("conformance")
@pytest.mark.parametrize(
    ("selection", "runners"),
    [
        pytest.param(SHORT_SELECTION, 1, id="short"),
        pytest.param("", 6, id="all", marks=[pytest.mark.long, pytest.mark.alone, pytest.mark.timeout(7200)]),
    ],
)
def test_kafkas_integration_tests(request, selection, runners):
    if subprocess.run([*kafka_suite.ISOLATED, "true"]).returncode:
        pytest.skip("needs `ip`, and root or user namespaces")
    pattern = request.config.getoption("--kafka-tests") or selection
    directory = fresh_directory("kafka-suite")
    results, known = kafka_suite.run(directory, pattern, runners), kafka_suite.known_failures()
    print(dict(collections.Counter(result.verdict for result in results)))

    problems = [f"{result.test}: {result.incidents}" for result in results if result.incidents]
    for result in results:
        expected = known.get(result.test, PASSED)
        if expected not in (VARIES, PASSED if result.verdict == WITHOUT_BROKER else result.verdict):
            problems.append(f"{result.test}: {result.verdict} instead of {expected}. {result.cause}")
    absent = known.keys() - {result.test for result in results}
    problems += [f"{test} is listed, but did not run" for test in absent if re.search(pattern, test)]
    assert not problems, "\n".join([*problems, f"The logs are in {directory}/failures"])
    shutil.rmtree(directory)
