"""The APIs of ACLs, and what random sets of ACLs allow. TEST_SEED chooses the sets."""

import os
import random

from harness import acls, error_codes
from harness.acls import ALLOW, ANY, CLUSTER_NAME, DENY, EVERY, LITERAL, MATCH, PREFIXED, Acl, Operation, ResourceType
from harness.secured_cluster import ADMIN, ALICE, BOB
from tests.authorization import case_requests

SEED = int(os.environ.get("TEST_SEED", "1"))
VALID = Acl("User:alice", Operation.READ, ResourceType.TOPIC, "abc")
UNUSUAL_VALUES = {
    "resource_type": [0, ANY, ResourceType.CLUSTER, ResourceType.DELEGATION_TOKEN, ResourceType.USER, 99],
    "resource_name": ["", "*", "no topic!", "é" * 300],
    "resource_pattern_type": [0, ANY, MATCH, PREFIXED, 99],
    "operation": [0, ANY, Operation.TWO_PHASE_COMMIT, 99],
    "permission_type": [0, ANY, DENY, 99],
    "principal": ["", "alice", "*", "User:", ":", "Group:a", "User:a:b"],
    "host": ["", "::1", "no host"],
}
UNUSUAL_ACLS = [VALID._replace(**{field: value}) for field, values in UNUSUAL_VALUES.items() for value in values]
MAX_ACLS_PER_REQUEST = 10_000
MANY_ACLS_SECONDS = 400  # on a busy machine Kafka takes more than a minute for them
RANDOM_SETS = 25
NAMES = ["a", "ab", "abc", "abd", "b", "hardcode"]
HOSTS = ["127.0.0.1", "127.0.0.2"]
# A repeated value is chosen more often.
RANDOM_TYPES = [
    *[ResourceType.TOPIC] * 4,
    *[ResourceType.GROUP] * 2,
    ResourceType.CLUSTER,
    ResourceType.TRANSACTIONAL_ID,
]
RANDOM_PRINCIPALS = [
    *["User:alice", "User:*"] * 3,
    *["User:bob", "User:ANONYMOUS", "user:alice", "User:Alice", "Group:*", "User:a*"],
]
RANDOM_OPERATIONS = [*Operation, *[Operation.ALL, Operation.WRITE] * 4]


def random_acl(chance):
    resource_type = chance.choice(RANDOM_TYPES)
    is_cluster = resource_type == ResourceType.CLUSTER
    return Acl(
        principal=chance.choice(RANDOM_PRINCIPALS),
        operation=int(chance.choice(RANDOM_OPERATIONS)),
        resource_type=int(resource_type),
        resource_name=CLUSTER_NAME if is_cluster else chance.choice([*NAMES, "*", "*", "a*"]),
        resource_pattern_type=chance.choice([LITERAL, PREFIXED]),
        permission_type=chance.choice([ALLOW, ALLOW, DENY]),
        host=chance.choice(["*", "*", *HOSTS]),
    )


def random_filter(chance, similar):
    mixed = Acl._make(chance.choice(both) for both in zip(similar, EVERY, strict=True))
    return mixed._replace(resource_pattern_type=chance.choice([ANY, MATCH, MATCH, LITERAL, PREFIXED]))


def compare_what_is_allowed(pair):
    pair.ask("Metadata", 10, case_requests.metadata([{"name": name} for name in NAMES]))
    pair.ask("Fetch", 12, {"topics": case_requests.topics(NAMES, partitions=[{}])})
    pair.ask("DescribeGroups", 5, {"groups": [*NAMES, "*", "a*"], "include_authorized_operations": True})
    pair.ask("FindCoordinator", 4, case_requests.coordinators(case_requests.TRANSACTION_KEY, NAMES))
    pair.ask("InitProducerId", 4, case_requests.producer(None))


def compare_random_sets(pair):
    chance = random.Random(SEED)
    for name in NAMES:
        pair.create_topic(name)
    case_requests.wait_for_coordinators(pair)
    for name in NAMES:
        pair.ask("OffsetCommit", 8, {"group_id": name, "topics": case_requests.topics([name], partitions=[{}])})
    for number in range(RANDOM_SETS):
        chosen = [random_acl(chance) for _ in range(3 + 2 * number)]
        pair.set_acls(*chosen)
        for login, listener in ((ALICE, "SASL"), (BOB, "SASL"), (None, "PLAINTEXT")):
            who = f"{login.user if login else 'ANONYMOUS'} under {[tuple(acl) for acl in chosen]}"
            for host in HOSTS:
                pair.become(login, listener, host, who)
                compare_what_is_allowed(pair)
        pair.become(ADMIN)
        for api in ["DescribeAcls"] * 6 + ["DeleteAcls"] * 2:
            matching = random_filter(chance, chance.choice(chosen))
            pair.ask(api, 3, matching.as_filter() | acls.deletion(matching))


def compare_creation(pair, version):
    for acl in UNUSUAL_ACLS:
        if ANY in acl or acl.resource_pattern_type == MATCH:
            errors = [error_codes(admin.call("CreateAcls", version, acls.creation(acl))) for admin in pair.admins]
            assert all(errors), f"a filter was accepted as an ACL: {acl}"
            pair.equal("CreateAcls", version, "a filter as an ACL", errors)
        else:
            pair.ask("CreateAcls", version, acls.creation(acl))
    partly_valid = acls.creation(VALID, VALID._replace(resource_name=""), VALID, VALID._replace(principal="a"))
    responses = pair.ask("CreateAcls", version, partly_valid)
    pair.equal("CreateAcls", version, "order", [tuple(map(error_codes, each["results"])) for each in responses])
    pair.ask("CreateAcls", version, acls.creation())


def compare_unusual_values(pair):
    assert pair.versions("CreateAcls")
    for version in pair.versions("CreateAcls"):
        pair.set_acls()
        compare_creation(pair, version)
        pair.settle()
        for acl in (EVERY, *UNUSUAL_ACLS):
            pair.ask("DescribeAcls", version, acl.as_filter())
        for filters in ([], [VALID, VALID], *([acl] for acl in UNUSUAL_ACLS), [EVERY]):
            pair.ask("DeleteAcls", version, acls.deletion(*filters))


def compare_request_limits(pair):
    def errors(cluster, api, request):
        with cluster.connect(ADMIN, timeout=MANY_ACLS_SECONDS) as admin:
            return error_codes(admin.call(api, 3, request))

    too_many = [
        VALID._replace(resource_name=f"many-{number}", host=HOSTS[number % 2])
        for number in range(MAX_ACLS_PER_REQUEST + 1)
    ]
    creations = [("CreateAcls", acls.creation(*some)) for some in (too_many, too_many[1:], too_many[:1])]
    deletions = [("DeleteAcls", acls.deletion(EVERY._replace(host=host))) for host in (None, *HOSTS)]
    for step, (api, request) in enumerate(creations + deletions):
        pair.equal(api, 3, f"many at once, step {step}", [errors(cluster, api, request) for cluster in pair.clusters])
    pair.settle()
    pair.ask("DescribeAcls", 3, EVERY.as_filter())
