"""Runs a case in every version: with every subset of its permissions, with all others, and with each one denied."""

import itertools
from typing import NamedTuple

from compare import masked
from harness import error_codes, messages
from harness.acls import ALLOW, CLUSTER_NAME, DENY, LITERAL, PREFIXED, Acl, Operation, ResourceType
from harness.secured_cluster import ADMIN
from logins import Login
from tests.authorization import case_requests, cases, group_cases

RESOURCE_TYPES = {
    "one": ResourceType.TOPIC,
    "two": ResourceType.TOPIC,
    "club": ResourceType.GROUP,
    "team": ResourceType.GROUP,
    "deal": ResourceType.TRANSACTIONAL_ID,
    "sale": ResourceType.TRANSACTIONAL_ID,
    "cluster": ResourceType.CLUSTER,
}
EVERYTHING = tuple(f"ALL {resource}" for resource in RESOURCE_TYPES)
# They need no ACL, or have a test of their own.
WITHOUT_CASE = {
    "ApiVersions",
    "SaslHandshake",
    "SaslAuthenticate",
    "CreateDelegationToken",
    "RenewDelegationToken",
    "ExpireDelegationToken",
    "DescribeDelegationToken",
}
# Kafka's controller advertises it, and always responds with UNKNOWN_SERVER_ERROR.
BROKEN_AT_CONTROLLER = {"DescribeUserScramCredentials"}
OF_BROKERS = group_cases.CASES + cases.OF_BROKERS
NUMBERS = itertools.count(1)


class Profile(NamedTuple):
    """The permissions of one user."""

    allowed: tuple[str, ...]
    denied: tuple[str, ...] = ()

    def acls(self):
        for permission_type, permissions in ((ALLOW, self.allowed), (DENY, self.denied)):
            for operation, resource in map(str.split, permissions):
                name, pattern = (CLUSTER_NAME, LITERAL) if resource == "cluster" else (resource, PREFIXED)
                principal = f"User:{USERS[self]}"
                yield Acl(principal, Operation[operation], RESOURCE_TYPES[resource], name, pattern, permission_type)


def profiles(case):
    if not case.permissions:
        return [Profile(()), Profile(EVERYTHING)]
    permissions = sorted(case.permissions.split(", "))
    subsets = [subset for size in range(len(permissions) + 1) for subset in itertools.combinations(permissions, size)]
    resources = {permission.split()[1] for permission in permissions}
    operations = [operation.name for operation in Operation if operation != Operation.ALL]
    others = {f"{operation} {resource}" for operation in operations for resource in resources} - set(permissions)
    with_one_denied = [Profile(EVERYTHING, (permission,)) for permission in permissions]
    return [*map(Profile, subsets), Profile(tuple(sorted(others))), *with_one_denied]


PROFILES = dict.fromkeys(profile for case in OF_BROKERS + cases.OF_CONTROLLERS for profile in profiles(case))
USERS = {profile: f"user{number}" for number, profile in enumerate(PROFILES)}


def create_acls_and_resources(pair):
    pair.set_acls(*(acl for profile in USERS for acl in profile.acls()))
    for topic in case_requests.TOPICS:
        pair.create_topic(topic)
    case_requests.wait_for_coordinators(pair)
    case_requests.write_all(pair, 0)
    case_requests.commit_all(pair, 0)
    case_requests.open_transaction(pair, 0)
    case_requests.new_acl(pair, 0)
    pair.ask("InitProducerId", 4, case_requests.producer("sale"))
    pair.note("member", pair.ask("JoinGroup", 3, messages.join_group(cases.MEMBER["group_id"])), "member_id")
    pair.ask("SyncGroup", 3, cases.MEMBER)
    pair.ask("ConsumerGroupHeartbeat", 1, case_requests.subscription("club-modern", case_requests.TOPICS))
    group_cases.create_groups(pair)


def compare(pair, listener, case):
    outcomes = {compare_as(pair, listener, case, profile) for profile in profiles(case)}
    # If resources without an ACL are open to everyone, a request that names no resource may always be allowed.
    if not pair.clusters[0].nodes[0].settings["allow.everyone.if.no.acl.found"]:
        assert len(outcomes) > 1 or not case.permissions, f"{case.api}: {case.permissions} have no effect in Kafka"


def compare_as(pair, listener, case, profile):
    """Returns Kafka's responses as text."""
    who = f"a user at {listener} with {profile}"
    numbers = {version: next(NUMBERS) for version in pair.versions(case.api) if version in case.versions}
    assert numbers, f"no version of the case is served by both brokers: {case}"
    if case.prepare:
        pair.become(ADMIN)
        for number in numbers.values():
            case.prepare(pair, number)
    pair.become(Login.of(USERS[profile]), listener, who=who)
    operations = ",".join(permission.split()[0] for permission in profile.allowed)
    pair.known.situation = f"{listener}/{case.label}/{operations}/"
    responses = []
    try:
        for version, number in numbers.items():
            if case.begin:
                case.begin(pair, number)
            _, theirs = pair.ask(case.api, version, case.request(number) if callable(case.request) else case.request)
            responses.append(theirs)
    finally:
        pair.known.situation = ""
    if case.effect:
        pair.become(ADMIN, who=f"the super user, after {case.api} by {who}")
        pair.ask(*case.effect)
    return str(sorted(error_codes(responses)) if callable(case.request) else masked("", responses, pair.theirs))


def apis_of(some_cases):
    return {case.api for case in some_cases}
