"""Delegation tokens: who may create, describe, renew and expire them, their lifetime, and the principal of a token."""

import dataclasses
import hmac

from harness import error_codes
from harness.acls import Acl, Operation, ResourceType, grant
from harness.messages import create_token, principals
from harness.secured_cluster import ADMIN, ALICE, BOB, TOKEN_KEY
from logins import HASHES, Login
from side import Ref
from tests.authorization.pair import caller

USERS = ["creator", "viewer", "stranger"]
CREATOR, VIEWER, STRANGER = map(Login.of, USERS)
CREATE, DESCRIBE, RENEW, EXPIRE = (f"{verb}DelegationToken" for verb in ("Create", "Describe", "Renew", "Expire"))
HOUR_MS = 3_600_000
# In this order, with their periods in hours.
CHANGES = [(RENEW, 2), (RENEW, -1), (RENEW, 99), (EXPIRE, 30), (EXPIRE, 99), (EXPIRE, -1), (RENEW, 1), (EXPIRE, 1)]


def compare(pair):
    assert all(pair.versions(api) for api in (CREATE, DESCRIBE, RENEW, EXPIRE))
    pair.create_topic("of-alice")
    pair.set_acls(
        Acl("User:creator", Operation.CREATE_TOKENS, ResourceType.USER, "User:alice"),
        Acl("User:viewer", Operation.DESCRIBE_TOKENS, ResourceType.USER, "User:alice"),
        Acl("User:alice", Operation.READ, ResourceType.TOPIC, "of-alice"),
    )
    for version in pair.versions(CREATE):
        compare_creation(pair, version)
    compare_description(pair)
    for version in pair.versions(RENEW):
        compare_renewal_and_expiry(pair, version)
    for mechanism in HASHES:
        compare_use(pair, mechanism)
    compare_without_sasl(pair)


def create(pair, request, version=3):
    """The token's HMAC is `Ref("hmac")` until the next one is created."""
    tokens = pair.ask(CREATE, version, request)
    if not error_codes(tokens):
        pair.note(f"token {pair.compared.total()}", tokens, "token_id")
        pair.note("hmac", tokens, "hmac")
        pair.equal(CREATE, version, "token", map(properties_of, tokens))
        pair.settle()
    return tokens


def properties_of(token):
    return {
        "expires_after": token["expiry_timestamp_ms"] - token["issue_timestamp_ms"],
        "max_lifetime": token["max_timestamp_ms"] - token["issue_timestamp_ms"],
        "id_length": len(token["token_id"]),
        "is_signed_id": token["hmac"] == hmac.digest(TOKEN_KEY.encode(), token["token_id"].encode(), "sha512"),
    }


def change(period_ms):
    return {"hmac": Ref("hmac"), "renew_period_ms": period_ms, "expiry_time_period_ms": period_ms}


def compare_creation(pair, version):
    pair.become(ALICE)
    for lifetime_ms in (-1, 0, HOUR_MS, 1000 * HOUR_MS):
        create(pair, create_token("bob", lifetime_ms=lifetime_ms), version)
    create(pair, create_token() | {"renewers": [{"principal_type": "Group", "principal_name": "bob"}]}, version)
    owners_by_user = {ALICE: ["alice", "bob", ""], CREATOR: ["alice", "bob"], VIEWER: ["alice"], ADMIN: ["bob"]}
    for login, owners in owners_by_user.items():
        pair.become(login)
        for owner in owners:
            create(pair, create_token(owner=owner), version)


def compare_description(pair):
    pair.become(BOB)
    for admin, token in zip(pair.admins, create(pair, create_token()), strict=True):
        grant(admin, Acl("User:viewer", Operation.DESCRIBE, ResourceType.DELEGATION_TOKEN, token["token_id"]))
    for login in (ADMIN, ALICE, BOB, CREATOR, VIEWER, STRANGER):
        pair.become(login)
        for version in pair.versions(DESCRIBE):
            for owners in (None, [], *map(principals, ("alice", "bob", "creator", "missing"))):
                pair.ask(DESCRIBE, version, {"owners": owners})


def compare_renewal_and_expiry(pair, version):
    for login in (ALICE, BOB, CREATOR, VIEWER, ADMIN):
        pair.become(CREATOR)
        tokens = create(pair, create_token("bob", owner="alice", lifetime_ms=48 * HOUR_MS))
        pair.become(login)
        for api, hours in CHANGES:
            responses = pair.ask(api, version, change(hours * HOUR_MS))
            if not error_codes(responses):
                hours_left = [
                    round((response["expiry_timestamp_ms"] - token["issue_timestamp_ms"]) / HOUR_MS)
                    for response, token in zip(responses, tokens, strict=True)
                ]
                pair.equal(api, version, f"hours left of {hours}", hours_left)
                pair.settle()
    pair.become(ALICE)
    create(pair, create_token(lifetime_ms=1))
    for login in (STRANGER, ALICE):
        pair.become(login, who=f"{login.user}, about an expired token")
        for api, period_ms in ((RENEW, HOUR_MS), (EXPIRE, HOUR_MS), (EXPIRE, -1)):
            pair.ask(api, version, change(period_ms))


def compare_use(pair, mechanism):
    pair.become(CREATOR)
    logins = [Login.by_delegation(token, mechanism) for token in create(pair, create_token(owner="alice"))]
    compare_authentication(pair, "a token", logins)
    compare_authentication(pair, "a token as a user", [dataclasses.replace(one, is_delegated=False) for one in logins])
    compare_authentication(pair, "a wrong HMAC", [dataclasses.replace(one, password="wrong") for one in logins])
    pair.connect_like(list(map(caller, pair.clusters, logins, strict=True)), "alice, with a token")
    pair.ask("Metadata", 12, {"topics": [{"name": "of-alice"}], "include_topic_authorized_operations": True})
    compare_every_api(pair)
    pair.become(ALICE)
    pair.ask(EXPIRE, 2, change(-1))
    pair.settle()
    compare_authentication(pair, "an expired token", logins)


def compare_authentication(pair, what, logins):
    def outcome(cluster, login):
        with cluster.connect() as connection:
            response = connection.authenticate(login)
        return error_codes(response), response["error_message"], round(response["session_lifetime_ms"] / HOUR_MS)

    pair.equal("SaslAuthenticate", 2, what, map(outcome, pair.clusters, logins, strict=True))


def compare_without_sasl(pair):
    for listener in ("PLAINTEXT", "CERTIFIED"):
        pair.become(None, listener)
        compare_every_api(pair)
    callers = [caller(cluster, listener="CERTIFIED") for cluster in pair.clusters]
    for cluster, with_certificate in zip(pair.clusters, callers, strict=True):
        with_certificate.tls = cluster.tls("/CN=carl")
    pair.connect_like(callers, "carl")
    compare_every_api(pair)


def compare_every_api(pair):
    create(pair, create_token())
    pair.ask(DESCRIBE, 3, {"owners": None})
    pair.ask(RENEW, 2, change(HOUR_MS))
    pair.ask(EXPIRE, 2, change(HOUR_MS))
