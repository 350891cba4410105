"""The ACL APIs, and what random sets of ACLs allow."""
import random

import acls
import authorization_cases as cases
from acls import ALLOW, ANY, CLUSTER_NAME, DENY, EVERY, LITERAL, MATCH, PREFIXED, Acl, Kind, Operation
from caller import errors
from guarded import ADMIN, ALICE, BOB
from pair import Pair

GOOD = Acl("User:alice", Operation.READ, Kind.TOPIC, "abc")
ODD: dict[str, list] = {
    "resource_type": [0, ANY, Kind.CLUSTER, Kind.DELEGATION_TOKEN, Kind.USER, 99], "resource_name": ["", "*", "no topic!", "é" * 300],
    "resource_pattern_type": [0, ANY, MATCH, PREFIXED, 99], "operation": [0, ANY, Operation.TWO_PHASE_COMMIT, 99],
    "permission_type": [0, ANY, DENY, 99], "principal": ["", "alice", "*", "User:", ":", "Group:a", "User:a:b"],
    "host": ["", "::1", "no host"],
}
ODD_ACLS = [GOOD._replace(**{field: value}) for field, values in ODD.items() for value in values]
MANY_ACLS_SECONDS = 400  # on a busy machine Apache Kafka takes more than a minute for them
AT_ONCE_MAX = 10_000
NAMES = ["a", "ab", "abc", "abd", "b", "hardcode"]
HOSTS = ["127.0.0.1", "127.0.0.2"]
SETS = 25


def compare_requests(pair: Pair) -> None:
    for version in pair.versions("CreateAcls"):
        pair.set_acls()
        for acl in ODD_ACLS:
            if ANY in acl or acl.resource_pattern_type == MATCH:
                found = [errors(admin.call("CreateAcls", version, acls.creation(acl))) for admin in pair.admins]
                assert all(found), f"a filter was taken for an ACL: {acl}"
                pair.equal("CreateAcls", version, "a filter as an ACL", found)
            else:
                pair.ask("CreateAcls", version, acls.creation(acl))
        mixed = pair.ask("CreateAcls", version, acls.creation(GOOD, GOOD._replace(resource_name=""), GOOD, GOOD._replace(principal="a")))
        pair.equal("CreateAcls", version, "order", [tuple(map(errors, answer["results"])) for answer in mixed])
        pair.ask("CreateAcls", version, acls.creation())
        pair.settle()
        for acl in (EVERY, *ODD_ACLS):
            pair.ask("DescribeAcls", version, acl.as_filter())
        for filters in ([], [GOOD, GOOD], *([acl] for acl in ODD_ACLS), [EVERY]):
            pair.ask("DeleteAcls", version, acls.deletion(*filters))


def compare_limits(pair: Pair) -> None:
    pair.set_acls()
    many = [GOOD._replace(resource_name=f"many-{number}", host=HOSTS[number % 2]) for number in range(AT_ONCE_MAX + 1)]
    steps = [*(("CreateAcls", acls.creation(*some)) for some in (many, many[1:], many[:1])),
             *(("DeleteAcls", acls.deletion(EVERY._replace(host=host))) for host in (None, *HOSTS))]
    for number, (api, request) in enumerate(steps):
        found = [errors(admin.call(api, 3, request, MANY_ACLS_SECONDS)) for admin in pair.admins]
        pair.equal(api, 3, f"many at once, step {number}", found)
    pair.settle()
    pair.ask("DescribeAcls", 3, EVERY.as_filter())


def compare_random_sets(pair: Pair, seed: int) -> None:
    chance = random.Random(seed)
    for name in NAMES:
        pair.create_topic(name)
    cases.wait_for_coordinators(pair)
    for name in NAMES:
        pair.ask("OffsetCommit", 8, {"group_id": name, "topics": cases.topics([name], partitions=[{}])})
    for number in range(SETS):
        chosen = [random_acl(chance) for _ in range(3 + 2 * number)]
        pair.set_acls(*chosen)
        for login, listener in ((ALICE, "LOGINS"), (BOB, "LOGINS"), (None, "PLAINTEXT")):
            for host in HOSTS:
                pair.become(login, listener, host, f"{login.user if login else 'nobody'} under {[tuple(acl) for acl in chosen]}")
                ask_what_is_allowed(pair)
        pair.become(ADMIN)
        for api in ["DescribeAcls"] * 6 + ["DeleteAcls"] * 2:
            wanted = random_filter(chance, chance.choice(chosen))
            pair.ask(api, 3, wanted.as_filter() | acls.deletion(wanted))


def ask_what_is_allowed(pair: Pair) -> None:
    pair.ask("Metadata", 10, cases.metadata([{"name": name} for name in NAMES]))
    pair.ask("Fetch", 12, {"topics": cases.topics(NAMES, partitions=[{}])})
    pair.ask("DescribeGroups", 5, {"groups": [*NAMES, "*", "a*"], "include_authorized_operations": True})
    pair.ask("FindCoordinator", 4, cases.coordinators(1, NAMES))
    pair.ask("InitProducerId", 4, cases.producer(None))


def random_acl(chance: random.Random) -> Acl:
    kind = chance.choice([Kind.TOPIC] * 4 + [Kind.GROUP, Kind.GROUP, Kind.CLUSTER, Kind.TRANSACTIONAL_ID])
    return Acl(chance.choice(["User:alice", "User:*"] * 3 + ["User:bob", "User:ANONYMOUS", "user:alice", "User:Alice", "Group:*",
                                                             "User:a*"]),
               int(chance.choice([*Operation, *[Operation.ALL, Operation.WRITE] * 4])), int(kind),
               CLUSTER_NAME if kind == Kind.CLUSTER else chance.choice([*NAMES, "*", "*", "a*"]),
               chance.choice([LITERAL, PREFIXED]), chance.choice([ALLOW, ALLOW, DENY]), chance.choice(["*", "*", *HOSTS]))


def random_filter(chance: random.Random, like: Acl) -> Acl:
    mixed = Acl._make(chance.choice(both) for both in zip(like, EVERY, strict=True))
    return mixed._replace(resource_pattern_type=chance.choice([ANY, MATCH, MATCH, LITERAL, PREFIXED]))
