"""Millrace authenticates and authorizes as Kafka with its StandardAuthorizer does, field by field.

known-differences.txt lists what may differ. With `--broker kafka` both brokers are Kafka, as a control."""

import contextlib
import dataclasses

import pytest

from harness import KafkaNode, SecuredCluster
from harness.messages import LONG_SESSION_MS
from tests.authorization import acl_apis, cases, delegation_tokens, matrix, sasl_exchanges
from tests.authorization.matrix import BROKEN_AT_CONTROLLER, OF_BROKERS, WITHOUT_CASE, apis_of
from tests.authorization.pair import Pair

# The values of allow.everyone.if.no.acl.found.
DEFAULT_PERMISSIONS = [pytest.param(False, id="closed"), pytest.param(True, id="open", marks=pytest.mark.long)]
# Members are assigned at once. They stay without heartbeats, and connections without requests, until the tests end.
GROUP_TIMES = {"session.timeout": LONG_SESSION_MS, "max.session.timeout": LONG_SESSION_MS, "assignment.interval": 0}
SETTINGS = {
    "connections.max.idle.ms": LONG_SESSION_MS,
    "group.streams.initial.rebalance.delay.ms": 0,
    **{
        f"group.{protocol}.{name}.ms": value
        for protocol in ("consumer", "share", "streams")
        for name, value in GROUP_TIMES.items()
    },
}


@pytest.fixture(scope="module", params=DEFAULT_PERMISSIONS)
def pair(request, new_module_cluster):
    clusters = [new_module_cluster(SecuredCluster), new_module_cluster(SecuredCluster, KafkaNode)]
    for cluster in clusters:
        cluster.users += [*matrix.USERS.values(), *delegation_tokens.USERS]
        # Kafka's loops over thousands of ACLs and its SCRAM hashes need the optimizing compiler.
        cluster.add().jvm_options.append("-XX:TieredStopAtLevel=4")
        cluster.start(settings=SETTINGS | {"allow.everyone.if.no.acl.found": request.param})
    with contextlib.closing(Pair(*clusters)) as pair:
        yield pair
    for cluster in clusters:
        cluster.nodes[0].kill()


@pytest.fixture(scope="module")
def matrix_pair(pair):
    """Its tests come first, because the others replace the ACLs."""
    matrix.create_acls_and_resources(pair)
    assert_no_differences(pair)
    return pair


def assert_no_differences(pair):
    """Other than the known ones, since the last call. The output of the test has the values."""
    differences, pair.unexplained = pair.unexplained, []
    assert not differences


@pytest.mark.parametrize(
    ("listener", "own_cases"), [("SASL", []), ("CONTROLLER", cases.OF_CONTROLLERS)], ids=["broker", "controller"]
)
def test_every_api_has_a_case(matrix_pair, listener, own_cases):
    matrix_pair.turn_to(listener)
    served = set(matrix_pair.shared())
    assert served
    assert served <= apis_of(OF_BROKERS + own_cases) | WITHOUT_CASE | BROKEN_AT_CONTROLLER


@pytest.mark.parametrize("case", OF_BROKERS, ids=lambda case: case.api)
def test_a_broker_authorizes_like_kafka(matrix_pair, case):
    matrix_pair.turn_to("SASL")
    matrix.compare(matrix_pair, "SASL", case)
    assert_no_differences(matrix_pair)


@pytest.mark.long
def test_a_controller_authorizes_direct_clients_like_kafka(matrix_pair):
    """With the requests that brokers forward, in the newest version."""
    matrix_pair.turn_to("CONTROLLER")
    forwarded_apis = set(matrix_pair.shared()) - apis_of(cases.OF_CONTROLLERS) - BROKEN_AT_CONTROLLER
    forwarded = [case for case in OF_BROKERS if case.api in forwarded_apis]
    assert forwarded
    for case in forwarded:
        newest = dataclasses.replace(case, versions=matrix_pair.versions(case.api)[-1:])
        matrix.compare(matrix_pair, "CONTROLLER", newest)
    assert_no_differences(matrix_pair)


@pytest.mark.parametrize("case", cases.OF_CONTROLLERS, ids=lambda case: case.api)
def test_a_controller_authorizes_nodes_like_kafka(matrix_pair, case):
    matrix_pair.turn_to("CONTROLLER")
    matrix.compare(matrix_pair, "CONTROLLER", case)
    assert_no_differences(matrix_pair)


@pytest.mark.long
@pytest.mark.parametrize(
    "compare",
    [
        pytest.param(sasl_exchanges.compare, id="sasl-exchanges"),
        pytest.param(delegation_tokens.compare, id="delegation-tokens"),
        pytest.param(acl_apis.compare_random_sets, id="random-acls"),
        pytest.param(acl_apis.compare_unusual_values, id="unusual-acls"),
        pytest.param(acl_apis.compare_request_limits, id="many-acls"),
    ],
)
def test_the_security_apis_respond_like_kafka(pair, compare):
    pair.turn_to("SASL")
    pair.set_acls()
    compare(pair)
    assert_no_differences(pair)
