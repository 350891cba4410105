"""Runs each of `authorization_cases` in each version: with every subset of its ACLs, with all other ACLs, and with one denied."""
from __future__ import annotations

import dataclasses
import itertools
import typing
from collections.abc import Iterator

import authorization_cases as cases
import authorization_group_cases as group_cases
import usual
from acls import ALLOW, CLUSTER_NAME, DENY, LITERAL, PREFIXED, Acl, Kind, Operation
from authorization_cases import Case
from caller import errors
from compare import masked
from guarded import ADMIN
from logins import Login
from pair import Pair

KINDS = {"one": Kind.TOPIC, "two": Kind.TOPIC, "club": Kind.GROUP, "team": Kind.GROUP, "deal": Kind.TRANSACTIONAL_ID,
         "sale": Kind.TRANSACTIONAL_ID, "cluster": Kind.CLUSTER}
EVERYTHING = tuple(f"ALL {resource}" for resource in KINDS)
# They need no ACL, or have a part of their own.
WITHOUT_CASE = {"ApiVersions", "SaslHandshake", "SaslAuthenticate", "CreateDelegationToken", "RenewDelegationToken",
                "ExpireDelegationToken",
                "DescribeDelegationToken"}
# Apache Kafka's controller advertises it, and always responds with UNKNOWN_SERVER_ERROR.
BROKEN_AT_CONTROLLER = {"DescribeUserScramCredentials"}
OF_BROKERS = group_cases.CASES + cases.OF_BROKERS
NUMBERS = itertools.count(1)


class Profile(typing.NamedTuple):
    allowed: tuple[str, ...]
    denied: tuple[str, ...] = ()

    def acls(self) -> Iterator[Acl]:
        for permission, rights in ((ALLOW, self.allowed), (DENY, self.denied)):
            for operation, resource in map(str.split, rights):
                name, pattern = (CLUSTER_NAME, LITERAL) if resource == "cluster" else (resource, PREFIXED)
                yield Acl(f"User:{USERS[self]}", Operation[operation], KINDS[resource], name, pattern, permission)


def profiles(case: Case) -> list[Profile]:
    if not case.rights:
        return [Profile(()), Profile(EVERYTHING)]
    rights = sorted(case.rights.split(", "))
    choices = [Profile(chosen) for count in range(len(rights) + 1) for chosen in itertools.combinations(rights, count)]
    beside = {f"{operation.name} {right.split()[1]}" for operation in Operation if operation != Operation.ALL for right in rights}
    return [*choices, Profile(tuple(sorted(beside - set(rights)))), *(Profile(EVERYTHING, (right,)) for right in rights)]


PROFILES = dict.fromkeys(profile for case in OF_BROKERS + cases.OF_CONTROLLERS for profile in profiles(case))
USERS = {profile: f"user{number}" for number, profile in enumerate(PROFILES)}


def compare(pair: Pair, only: list[str]) -> None:
    pair.set_acls(*(acl for profile in USERS for acl in profile.acls()))
    furnish(pair)
    group_cases.furnish(pair)
    compare_at(pair, "LOGINS", OF_BROKERS, only)
    pair.turn_to("CONTROLLER")
    # A controller authorizes direct clients too: repeat the requests that brokers forward, in the newest version
    passed_on = set(pair.shared()) - {case.api for case in cases.OF_CONTROLLERS} - BROKEN_AT_CONTROLLER
    again = [dataclasses.replace(case, versions=pair.versions(case.api)[-1:]) for case in OF_BROKERS if case.api in passed_on]
    compare_at(pair, "CONTROLLER", again + cases.OF_CONTROLLERS, only)
    pair.turn_to("LOGINS")


def furnish(pair: Pair) -> None:
    """What the cases are about."""
    for topic in cases.TOPICS:
        pair.create_topic(topic)
    cases.wait_for_coordinators(pair)
    for prepare in (cases.write_all, cases.commit_all, cases.open_deal, cases.new_acl):
        prepare(pair, 0)
    pair.ask("InitProducerId", 4, cases.producer("sale"))
    pair.note("member", pair.ask("JoinGroup", 3, usual.join(cases.MEMBER["group_id"])), "member_id")
    pair.ask("SyncGroup", 3, cases.MEMBER)
    pair.ask("ConsumerGroupHeartbeat", 1, cases.subscription("club-modern", cases.TOPICS))


def compare_at(pair: Pair, listener: str, all_cases: list[Case], only: list[str]) -> None:
    missing = set(pair.shared()) - WITHOUT_CASE - BROKEN_AT_CONTROLLER - {case.api for case in all_cases}
    assert not missing, f"served at {listener}, and without a case: {missing}"
    for case in all_cases:
        if not only or case.api in only:
            answers = {try_as(pair, listener, case, profile) for profile in profiles(case)}
            assert len(answers) > 1 or not case.rights, f"{case.api} at {listener}: {case.rights} mean nothing to Apache Kafka: {answers}"


def try_as(pair: Pair, listener: str, case: Case, profile: Profile) -> str:
    """Apache Kafka's answers."""
    who = f"a user at {listener} with {profile}"
    numbers = {version: next(NUMBERS) for version in pair.versions(case.api) if version in case.versions}
    if case.prepare:
        pair.become(ADMIN)
        for number in numbers.values():
            case.prepare(pair, number)
    pair.become(Login.of(USERS[profile]), listener, who=who)
    pair.known.situation = f"{listener}/{case.label}/{','.join(right.split()[0] for right in profile.allowed)}/"
    answers = []
    for version, number in numbers.items():
        if case.begin:
            case.begin(pair, number)
        answers.append(pair.ask(case.api, version, case.request(number) if callable(case.request) else case.request)[1])
    pair.known.situation = ""
    if case.effect:
        pair.become(ADMIN, who=f"the super user, after {case.api} by {who}")
        pair.ask(*case.effect)
    return str(errors(answers) if callable(case.request) else masked("", answers, pair.theirs))
