"""Delegation tokens: who may create, describe, renew and expire them, their lifetime, and the principal of a token."""
import dataclasses
import hmac

import usual
from acls import Acl, Kind, Operation, grant
from caller import Caller, Fields, errors
from guarded import ADMIN, ALICE, BOB, TOKEN_KEY
from logins import HASHES, Login
from pair import Pair
from side import Ref

USERS = ["maker", "viewer", "stranger"]
MAKER, VIEWER, STRANGER = map(Login.of, USERS)
HOUR_MS = 3_600_000


def compare(pair: Pair) -> None:
    pair.create_topic("of-alice")
    pair.set_acls(Acl("User:maker", Operation.CREATE_TOKENS, Kind.USER, "User:alice"),
                  Acl("User:viewer", Operation.DESCRIBE_TOKENS, Kind.USER, "User:alice"),
                  Acl("User:alice", Operation.READ, Kind.TOPIC, "of-alice"))
    for version in pair.versions("CreateDelegationToken"):
        making(pair, version)
    seeing(pair)
    for version in pair.versions("RenewDelegationToken"):
        renewing_and_ending(pair, version)
    logging_in(pair)
    for who, listener, subject in (("nobody", "PLAINTEXT", None), ("nobody", "CERTIFIED", None), ("carl", "CERTIFIED", "/CN=carl")):
        pair.connect_like([Caller(scene.port(listener), tls=scene.tls(subject) if listener == "CERTIFIED" else None)
                           for scene in pair.scenes], who)
        every_request(pair)


def create(pair: Pair, request: Fields, version: int = 3) -> list[Fields]:
    """Its HMAC is `Ref("hmac")` until the next one is made."""
    tokens = pair.ask("CreateDelegationToken", version, request)
    if not errors(tokens):
        pair.note(f"token {sum(pair.compared.values())}", tokens, "token_id")
        pair.note("hmac", tokens, "hmac")
        pair.equal("CreateDelegationToken", version, "token", [
            {"expires_after": token["expiry_timestamp_ms"] - token["issue_timestamp_ms"], "id_length": len(token["token_id"]),
             "lives_at_most": token["max_timestamp_ms"] - token["issue_timestamp_ms"],
             "is_signed_id": token["hmac"] == hmac.digest(TOKEN_KEY.encode(), token["token_id"].encode(), "sha512")} for token in tokens])
        pair.settle()
    return tokens


def making(pair: Pair, version: int) -> None:
    pair.become(ALICE)
    for life_ms in (-1, 0, HOUR_MS, 1000 * HOUR_MS):
        create(pair, usual.new_token("bob", life_ms=life_ms), version)
    create(pair, usual.new_token() | {"renewers": [{"principal_type": "Group", "principal_name": "bob"}]}, version)
    for login, owner in ((ALICE, "alice"), (ALICE, "bob"), (ALICE, ""), (MAKER, "alice"), (MAKER, "bob"), (VIEWER, "alice"),
                         (ADMIN, "bob")):
        pair.become(login)
        create(pair, usual.new_token(owner=owner), version)


def seeing(pair: Pair) -> None:
    pair.become(BOB)
    for admin, token in zip(pair.admins, create(pair, usual.new_token()), strict=True):
        grant(admin, Acl("User:viewer", Operation.DESCRIBE, Kind.DELEGATION_TOKEN, token["token_id"]))
    for login in (ADMIN, ALICE, BOB, MAKER, VIEWER, STRANGER):
        pair.become(login)
        for version in pair.versions("DescribeDelegationToken"):
            for owners in (None, [], *map(usual.principals, ("alice", "bob", "maker", "missing"))):
                pair.ask("DescribeDelegationToken", version, {"owners": owners})


def change(period_ms: int) -> Fields:
    return {"hmac": Ref("hmac"), "renew_period_ms": period_ms, "expiry_time_period_ms": period_ms}


def renewing_and_ending(pair: Pair, version: int) -> None:
    renew, expire = "RenewDelegationToken", "ExpireDelegationToken"
    for login in (ALICE, BOB, MAKER, VIEWER, ADMIN):
        pair.become(MAKER)
        tokens = create(pair, usual.new_token("bob", owner="alice", life_ms=48 * HOUR_MS))
        pair.become(login)
        for api, hours in ((renew, 2), (renew, -1), (renew, 99), (expire, 30), (expire, 99), (expire, -1), (renew, 1), (expire, 1)):
            answers = pair.ask(api, version, change(hours * HOUR_MS))
            if not errors(answers):
                left = [answer["expiry_timestamp_ms"] - token["issue_timestamp_ms"] for answer, token in zip(answers, tokens, strict=True)]
                pair.equal(api, version, f"hours left of {hours}", [round(time / HOUR_MS) for time in left])
                pair.settle()
    pair.become(ALICE)
    create(pair, usual.new_token(life_ms=1))
    for login in (STRANGER, ALICE):
        pair.become(login, who=f"{login.user}, about an expired token")
        for api, period_ms in ((renew, HOUR_MS), (expire, HOUR_MS), (expire, -1)):
            pair.ask(api, version, change(period_ms))


def logging_in(pair: Pair) -> None:
    for mechanism in HASHES:
        pair.become(MAKER)
        logins = [Login.by_delegation(token, mechanism) for token in create(pair, usual.new_token(owner="alice"))]
        log_in(pair, "a token", logins)
        log_in(pair, "a token as a user", [dataclasses.replace(login, is_delegated=False) for login in logins])
        log_in(pair, "a wrong HMAC", [dataclasses.replace(login, password="wrong") for login in logins])
        pair.connect_like([scene.caller(login) for scene, login in zip(pair.scenes, logins, strict=True)], "alice, by a token")
        pair.ask("Metadata", 12, {"topics": [{"name": "of-alice"}], "include_topic_authorized_operations": True})
        every_request(pair)
        pair.become(ALICE)
        pair.ask("ExpireDelegationToken", 2, change(-1))
        pair.settle()
        log_in(pair, "an ended token", logins)


def log_in(pair: Pair, what: str, logins: list[Login]) -> None:
    answers = [scene.caller().log_in(login) for scene, login in zip(pair.scenes, logins, strict=True)]
    pair.equal("SaslAuthenticate", 2, what,
               [(errors(answer), answer.get("error_message"), round(answer.get("session_lifetime_ms", 0) / HOUR_MS)) for answer in answers])


def every_request(pair: Pair) -> None:
    create(pair, usual.new_token())
    pair.ask("DescribeDelegationToken", 3, {"owners": None})
    pair.ask("RenewDelegationToken", 2, change(HOUR_MS))
    pair.ask("ExpireDelegationToken", 2, change(HOUR_MS))
