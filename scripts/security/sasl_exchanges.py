"""SASL exchanges, in and out of order. Each has its own connection, and ends with a request that needs authentication."""
from __future__ import annotations

import concurrent.futures
import dataclasses
import struct
import time
from collections.abc import Callable

import usual
from caller import KEYS, PATIENCE, Caller, Fields, errors
from guarded import ADMIN, ALICE, BOB, BRIEF_SECONDS, Guarded
from logins import HASHES, OAUTHBEARER, PLAIN, SCRAM_256, SCRAM_512, Login, Scram
from pair import Pair
from side import CLOSED, framed

Step = Callable[[Guarded, Caller], Fields]
TOPIC = "untouched"
ILLEGAL_STATE = 34
MESSAGE_MAX = 524_288
WRONG = Login(PLAIN, "admin", "wrong")
SAM = Login.of("sam", SCRAM_256)
SCRAM_USERS = [SAM, Login.of("sam", SCRAM_512), *(Login.of(name, SCRAM_256) for name in ("alice", "a,b=c:d", "=2C"))]


def ask(api: str, version: int, **request: object) -> Step:
    return lambda _, caller: caller.call(api, version, request)


def in_vain(api: str, version: int, **request: object) -> Step:
    def step(_: Guarded, caller: Caller) -> Fields:
        answer = caller.call(api, version, request)
        assert answer == CLOSED or errors(answer) == {ILLEGAL_STATE}, f"{api} without authentication: {answer}"
        return answer
    return step


def shake(mechanism: str, version: int = 1) -> Step:
    return ask("SaslHandshake", version, mechanism=mechanism)


def say(message: bytes) -> Step:
    return lambda _, caller: caller.authenticate(message)


def log_in(login: Login, version: int = 2) -> Step:
    return lambda _, caller: caller.log_in(login, version)


def bearer(form: str) -> Step:
    return lambda scene, caller: caller.authenticate(form.format(scene.issuer.token("alice")).encode())


def prove(header: str) -> Step:
    return lambda _, caller: caller.prove(Scram(SAM, header))


def finish(final: Callable[[Scram, bytes], bytes], times: int = 1) -> Step:
    """SCRAM with a last message that is made of the exchange and the challenge."""
    def step(_: Guarded, caller: Caller) -> Fields:
        scram = Scram(SAM)
        message = final(scram, caller.authenticate(scram.first)["auth_bytes"])
        return [caller.authenticate(message) for _ in range(times)][-1]
    return step


def replay(scene: Guarded, caller: Caller) -> Fields:
    """Both messages of an authentication that has succeeded on another connection."""
    scram, other = Scram(SAM), scene.caller()
    shake(SCRAM_256)(scene, other)
    final = scram.final(other.authenticate(scram.first)["auth_bytes"])
    assert not errors([other.authenticate(final), caller.authenticate(scram.first)])
    return caller.authenticate(final)


def send(data: bytes) -> Step:
    def step(_: Guarded, caller: Caller) -> Fields:
        try:
            caller.connected(PATIENCE).sendall(data)
            return {"auth_bytes": caller.next_frame()}
        except TimeoutError:
            raise
        except OSError:
            return CLOSED
    return step


def raw_scram(scene: Guarded, caller: Caller) -> Fields:
    scram = Scram(SAM)
    return send(framed(scram.final(send(framed(scram.first))(scene, caller)["auth_bytes"])))(scene, caller)


def pause(seconds: float) -> Step:
    def step(_scene: Guarded, _caller: Caller) -> Fields:
        time.sleep(seconds)
        return {}
    return step


def with_produce_behind(login: Login) -> Step:
    """In one packet."""
    def step(_: Guarded, caller: Caller) -> Fields:
        key = KEYS["SaslAuthenticate"]
        first = caller.frame(key, 2, {"auth_bytes": login.only_message()})
        caller.connection.sendall(first + caller.frame(KEYS["Produce"], 9, usual.produce(TOPIC)))
        answer = caller.answer(key, 2, caller.correlation - 1)
        return answer if errors(answer) else caller.answer(KEYS["Produce"], 9, caller.correlation)
    return step


def padded(size: int) -> bytes:
    """A raw message of SCRAM that is in order, but for its size."""
    return framed((Scram(SAM).first + b",padding=").ljust(size, b"x"))


VERSIONS = ask("ApiVersions", 3, client_software_name="tests", client_software_version="1")
METADATA = ask("Metadata", 12, topics=[{"name": TOPIC}])
OTHERS = {"Metadata": in_vain("Metadata", 12, topics=[{"name": TOPIC}]), "Produce": in_vain("Produce", 9, **usual.produce(TOPIC)),
          "DescribeConfigs": in_vain("DescribeConfigs", 4, resources=[{"resource_type": 4, "resource_name": "1"}]),
          "Envelope": in_vain("Envelope", 0)}
PLAIN_MESSAGES = {"nothing": "", "two parts": "alice\0{}", "four parts": "\0alice\0{}\0more", "no user": "\0\0{}",
                  "no password": "\0alice\0",
                  "for another": "admin\0alice\0{}", "an unknown user": "\0nobody\0{}", "capitals": "\0Alice\0{}",
                  "a longer password": "\0alice\0{}x", "a long name": "\0" + "n" * 100_000 + "\0{}"}
A_WHILE = pause(1.2)
TOO_LONG = pause(BRIEF_SECONDS + 0.5)

# By listener: the talks after which a connection is served, and those after which it is closed.
SERVED: dict[str, dict[str, list[Step]]] = {
    "LOGINS": {
        **{f"{login.mechanism} of {login.user} v{version}": [log_in(login, version)] for login in (ADMIN, *SCRAM_USERS)
           for version in range(3)},
        "versions first": [VERSIONS, log_in(ALICE), VERSIONS],
        "versions again after an error": [ask("ApiVersions", 3, client_software_name="bad name"), VERSIONS, log_in(ALICE)],
        "versions again after an unknown one": [send(framed(struct.pack(">hhihb", 18, 99, 0, 0, 0))), VERSIONS, log_in(ALICE)],
        "raw PLAIN": [shake(PLAIN, 0), send(framed(ADMIN.only_message()))],
        "raw SCRAM": [shake(SCRAM_256, 0), raw_scram],
        "PLAIN for oneself": [shake(PLAIN), say(b"alice" + ALICE.only_message())],
        "SCRAM for oneself": [shake(SCRAM_256), prove("n,a=sam,")],
        "a web token": [shake(OAUTHBEARER), bearer("n,,\1auth=Bearer {}\1\1")],
        "a web token for oneself, with extensions": [shake(OAUTHBEARER), bearer("n,a=alice,\1auth=bearer {}\1trace=1\1\1")],
        "a request behind the password": [shake(PLAIN), with_produce_behind(ALICE)],
        "a handshake after the login": [log_in(ALICE), A_WHILE, shake(PLAIN), say(ADMIN.only_message())],
        "the proof twice": [shake(SCRAM_256), finish(Scram.final, 2)],
    },
    "PLAINTEXT": {"a login where there is none": [shake(PLAIN), shake(PLAIN, 0), say(ADMIN.only_message())]},
    "SECURED": {f"again by {login.mechanism}": [log_in(login), A_WHILE, log_in(login), METADATA, A_WHILE, log_in(login)]
                for login in (ADMIN, SAM)},
    "BRIEF": {"again after the end": [log_in(ADMIN), TOO_LONG, log_in(ADMIN)]},
}
REFUSED: dict[str, dict[str, list[Step]]] = {
    "LOGINS": {
        **{f"{api} first": [step] for api, step in OTHERS.items()},
        **{f"{api} amid PLAIN": [shake(PLAIN), step] for api, step in OTHERS.items()},
        **{f"{api} amid SCRAM": [shake(SCRAM_256), say(Scram(SAM).first), step] for api, step in OTHERS.items()},
        **{f"{api} after a failure": [log_in(WRONG), step] for api, step in OTHERS.items()},
        **{f"PLAIN with {what}": [shake(PLAIN), say(form.format(ALICE.password).encode())] for what, form in PLAIN_MESSAGES.items()},
        **{f"a wrong password v{version}": [log_in(WRONG, version)] for version in range(3)},
        **{f"the mechanism '{name}' v{version}": [shake(name, version)] for name in ("GSSAPI", "plain", "") for version in range(2)},
        **{f"a wrong password of {name}": [log_in(Login(name, "sam", ALICE.password)), log_in(SAM)] for name in HASHES},
        **{f"SCRAM with the header {header}": [shake(SCRAM_256), prove(header)] for header in ("y,,", "p=tls-unique,,", "n,a=admin,", "")},
        "versions twice": [VERSIONS, VERSIONS],
        "versions after the handshake": [shake(PLAIN), VERSIONS],
        "two handshakes": [shake(PLAIN), shake(PLAIN)],
        "no handshake": [say(ADMIN.only_message())],
        "a raw wrong password": [shake(PLAIN, 0), send(framed(WRONG.only_message()))],
        "a request behind a wrong password": [shake(PLAIN), with_produce_behind(WRONG)],
        "a negative length": [send(struct.pack(">i", -1))],
        "the beginning of TLS": [send(bytes.fromhex("1603010200010001fc0303"))],
        "the largest message": [shake(SCRAM_256, 0), send(padded(MESSAGE_MAX))],
        "one byte more": [shake(SCRAM_256, 0), send(padded(MESSAGE_MAX + 1))],
        "SCRAM of an unknown user": [log_in(Login.of("nobody", SCRAM_256))],
        "SCRAM with the other hash": [log_in(Login.of("alice", SCRAM_512))],
        "SCRAM of a user as a token": [log_in(dataclasses.replace(SAM, is_delegated=True))],
        "SCRAM with nothing": [shake(SCRAM_256), say(b"")],
        "an empty last message": [shake(SCRAM_256), finish(lambda _scram, _challenge: b"")],
        "an empty proof": [shake(SCRAM_256), finish(lambda scram, challenge: scram.final(challenge).partition(b",p=")[0] + b",p=")],
        "a short proof": [shake(SCRAM_256), finish(lambda scram, challenge: scram.final(challenge)[:-4])],
        "the first message twice": [shake(SCRAM_256), finish(lambda scram, _: scram.first)],
        "the nonce twice": [shake(SCRAM_256), finish(lambda scram, challenge: scram.final(challenge, scram.nonce))],
        "a repeated login": [shake(SCRAM_256), replay],
        "a bad web token": [shake(OAUTHBEARER), bearer("n,,\1auth=Bearer {}AAAA\1\1"), say(b"\1")],
        "Metadata amid the refusal of a web token": [shake(OAUTHBEARER), bearer("n,,\1auth=Bearer {}AAAA\1\1"), OTHERS["Metadata"]],
        "a web token for another": [shake(OAUTHBEARER), bearer("n,a=admin,\1auth=Bearer {}\1\1")],
        "a web token without its frame": [shake(OAUTHBEARER), bearer("{}")],
    },
    "SECURED": {
        "again as another": [log_in(BOB), A_WHILE, log_in(ADMIN)],
        "again by another mechanism": [log_in(ALICE), A_WHILE, log_in(Login.of("alice", SCRAM_256))],
        "again with a wrong password": [log_in(ADMIN), A_WHILE, log_in(WRONG)],
        "Produce amid the second login": [log_in(ADMIN), A_WHILE, shake(PLAIN), OTHERS["Produce"]],
    },
    "BRIEF": {f"a request after the end v{version}": [log_in(ADMIN, version), TOO_LONG, OTHERS["Produce"]] for version in (0, 2)},
}


def compare(pair: Pair) -> None:
    pair.set_acls()
    pair.create_topic(TOPIC)
    for scene in pair.scenes:
        for login in SCRAM_USERS:
            scene.add_scram(login)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        talks = [(name, table is REFUSED, [pool.submit(talk, scene, listener, steps) for scene in pair.scenes])
                 for table in (SERVED, REFUSED) for listener, named in table.items() for name, steps in named.items()]
    for name, is_refused, futures in talks:
        heard = [future.result() for future in futures]
        pair.equal("Login", 0, name, heard)
        assert all((said[-1] == CLOSED) == is_refused for said in heard), f"{name}: {heard}"
    assert [usual.end_of(admin, TOPIC) for admin in pair.admins] == [0, 0], "a record was written without authentication"


def talk(scene: Guarded, listener: str, steps: list[Step]) -> tuple[Fields, ...]:
    caller, heard = scene.caller(listener=listener), []
    for step in (*steps, METADATA):
        heard.append(essence(step(scene, caller)))
        if heard[-1] == CLOSED:
            break
    caller.close()
    return tuple(heard)


def essence(answer: Fields) -> Fields:
    """Returns the response without its random and broker-specific fields."""
    if answer == CLOSED:
        return answer
    message = answer.get("auth_bytes", b"")
    parts = {"errors": errors(answer), "mechanisms": sorted(answer.get("mechanisms", [])), "has_apis": bool(answer.get("api_keys")),
             "message": message if message.startswith(b"{") else message[:2], "ends": answer.get("session_lifetime_ms", 0) > 0}
    text = {"text": answer["error_message"]} if "error_message" in answer else {}
    return {name: part for name, part in parts.items() if part} | text
