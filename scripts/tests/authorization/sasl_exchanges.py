"""SASL exchanges, in and out of order. Each has its own connection, and ends with a request that needs authentication.

An exchange is a list of steps. A step takes the cluster and the connection, and returns the last response."""

import concurrent.futures
import dataclasses
import socket
import struct
import time

from harness import KIB, error_codes, messages
from harness.acls import DENY, Acl, Operation, ResourceType
from harness.frames import framed, receive_frame
from harness.probes import REFUSALS
from harness.secured_cluster import ADMIN, ALICE, BOB, BRIEF_SECONDS
from logins import HASHES, OAUTHBEARER, PLAIN, SCRAM_256, SCRAM_512, Login, Scram
from side import CLOSED

TOPIC = "untouched"
ILLEGAL_SASL_STATE = 34
MAX_MESSAGE_BYTES = 512 * KIB
WRONG = Login(PLAIN, "admin", "wrong")
SAM = Login.of("sam", SCRAM_256)
SCRAM_USERS = [SAM, Login.of("sam", SCRAM_512), *(Login.of(name, SCRAM_256) for name in ("alice", "a,b=c:d", "=2C"))]


def call(api, version, **request):
    return lambda _, connection: connection.call(api, version, request)


def unauthenticated(api, version, **request):
    """A request that the node must reject, unless it closes the connection."""

    def step(_, connection):
        response = connection.call(api, version, request)
        assert error_codes(response) == {ILLEGAL_SASL_STATE}, f"{api} without authentication: {response}"
        return response

    return step


def handshake(mechanism, version=1):
    return call("SaslHandshake", version, mechanism=mechanism)


def message(content):
    return lambda _, connection: connection.send_sasl_message(content)


def authenticate(login, version=2):
    return lambda _, connection: connection.authenticate(login, version)


def bearer(form):
    return lambda cluster, connection: connection.send_sasl_message(form.format(cluster.issuer.token("alice")).encode())


def scram_with_header(header):
    return lambda _, connection: connection.scram_exchange(Scram(SAM, header))


def scram_with_final(make_final, times=1):
    """`make_final` returns the last message for the exchange and the challenge."""

    def step(_, connection):
        scram = Scram(SAM)
        final = make_final(scram, connection.send_sasl_message(scram.first)["auth_bytes"])
        return [connection.send_sasl_message(final) for _ in range(times)][-1]

    return step


def replay(cluster, connection):
    """Both messages of an authentication that has succeeded on another connection."""
    scram = Scram(SAM)
    with cluster.connect() as other:
        handshake(SCRAM_256)(cluster, other)
        final = scram.final(other.send_sasl_message(scram.first)["auth_bytes"])
        assert not error_codes([other.send_sasl_message(final), connection.send_sasl_message(scram.first)])
    return connection.send_sasl_message(final)


def raw(data):
    def step(_, connection):
        connection.socket.sendall(data)
        return {"auth_bytes": receive_frame(connection)}

    return step


def raw_scram(cluster, connection):
    scram = Scram(SAM)
    challenge = raw(framed(scram.first))(cluster, connection)["auth_bytes"]
    return raw(framed(scram.final(challenge)))(cluster, connection)


def pause(seconds):
    def step(_cluster, _connection):
        time.sleep(seconds)
        return {}

    return step


def with_produce_behind(login):
    """In one packet."""

    def step(_, connection):
        connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, True)
        connection.send("SaslAuthenticate", 2, {"auth_bytes": login.only_message()})
        connection.send("Produce", 9, messages.produce(TOPIC))
        connection.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, False)
        response = connection.receive()
        return response if error_codes(response) else connection.receive()

    return step


def padded(size):
    """A raw SCRAM message that is valid but for its size."""
    return framed((Scram(SAM).first + b",padding=").ljust(size, b"x"))


def without_proof(scram, challenge):
    return scram.final(challenge).partition(b",p=")[0] + b",p="


VERSIONS = call("ApiVersions", 3, client_software_name="tests", client_software_version="1")
INVALID_VERSIONS = call("ApiVersions", 3, client_software_name="bad name")
VERSIONS_V99 = raw(framed(struct.pack(">hhihb", 18, 99, 0, 0, 0)))
METADATA = call("Metadata", 12, topics=[{"name": TOPIC}])
OTHERS = {
    "Metadata": unauthenticated("Metadata", 12, topics=[{"name": TOPIC}]),
    "Produce": unauthenticated("Produce", 9, **messages.produce(TOPIC)),
    "DescribeConfigs": unauthenticated("DescribeConfigs", 4, resources=[{"resource_type": 4, "resource_name": "1"}]),
    "Envelope": unauthenticated("Envelope", 0),
}
PLAIN_MESSAGES = {
    "nothing": "",
    "two parts": "alice\0{}",
    "four parts": "\0alice\0{}\0more",
    "no user": "\0\0{}",
    "no password": "\0alice\0",
    "for another": "admin\0alice\0{}",
    "an unknown user": "\0nobody\0{}",
    "capitals": "\0Alice\0{}",
    "a longer password": "\0alice\0{}x",
    "a long name": "\0" + "n" * 100_000 + "\0{}",
}
BAD_WEB_TOKEN = bearer("n,,\1auth=Bearer {}AAAA\1\1")
A_WHILE = pause(1.2)
PAST_THE_SESSION = pause(BRIEF_SECONDS + 0.5)

# By listener: the exchanges after which a connection is served, and those after which it is closed.
SERVED = {
    "SASL": {
        **{
            f"{login.mechanism} of {login.user} v{version}": [authenticate(login, version)]
            for login in (ADMIN, *SCRAM_USERS)
            for version in range(3)
        },
        "versions first": [VERSIONS, authenticate(ALICE), VERSIONS],
        "versions again after an error": [INVALID_VERSIONS, VERSIONS, authenticate(ALICE)],
        "versions again after an unknown one": [VERSIONS_V99, VERSIONS, authenticate(ALICE)],
        "raw PLAIN": [handshake(PLAIN, 0), raw(framed(ADMIN.only_message()))],
        "raw SCRAM": [handshake(SCRAM_256, 0), raw_scram],
        "PLAIN for oneself": [handshake(PLAIN), message(b"alice" + ALICE.only_message())],
        "SCRAM for oneself": [handshake(SCRAM_256), scram_with_header("n,a=sam,")],
        "a web token": [handshake(OAUTHBEARER), bearer("n,,\1auth=Bearer {}\1\1")],
        "a web token for oneself, with extensions": [
            handshake(OAUTHBEARER),
            bearer("n,a=alice,\1auth=bearer {}\1trace=1\1\1"),
        ],
        "a request behind the password": [handshake(PLAIN), with_produce_behind(ALICE)],
        "a handshake after authentication": [
            authenticate(ALICE),
            A_WHILE,
            handshake(PLAIN),
            message(ADMIN.only_message()),
        ],
        "the proof twice": [handshake(SCRAM_256), scram_with_final(Scram.final, times=2)],
    },
    "PLAINTEXT": {
        "authentication without SASL": [handshake(PLAIN), handshake(PLAIN, 0), message(ADMIN.only_message())]
    },
    "SECURED": {
        f"again by {login.mechanism}": [
            authenticate(login),
            A_WHILE,
            authenticate(login),
            METADATA,
            A_WHILE,
            authenticate(login),
        ]
        for login in (ADMIN, SAM)
    },
    "BRIEF": {"again after the session": [authenticate(ADMIN), PAST_THE_SESSION, authenticate(ADMIN)]},
}
REFUSED = {
    "SASL": {
        **{f"{api} first": [step] for api, step in OTHERS.items()},
        **{f"{api} amid PLAIN": [handshake(PLAIN), step] for api, step in OTHERS.items()},
        **{
            f"{api} amid SCRAM": [handshake(SCRAM_256), message(Scram(SAM).first), step] for api, step in OTHERS.items()
        },
        **{f"{api} after a failure": [authenticate(WRONG), step] for api, step in OTHERS.items()},
        **{
            f"PLAIN with {what}": [handshake(PLAIN), message(form.format(ALICE.password).encode())]
            for what, form in PLAIN_MESSAGES.items()
        },
        **{f"a wrong password v{version}": [authenticate(WRONG, version)] for version in range(3)},
        **{
            f"the mechanism '{name}' v{version}": [handshake(name, version)]
            for name in ("GSSAPI", "plain", "")
            for version in range(2)
        },
        **{
            f"a wrong password of {name}": [authenticate(Login(name, "sam", ALICE.password)), authenticate(SAM)]
            for name in HASHES
        },
        **{
            f"SCRAM with the header {header}": [handshake(SCRAM_256), scram_with_header(header)]
            for header in ("y,,", "p=tls-unique,,", "n,a=admin,", "")
        },
        "versions twice": [VERSIONS, VERSIONS],
        "versions after the handshake": [handshake(PLAIN), VERSIONS],
        "two handshakes": [handshake(PLAIN), handshake(PLAIN)],
        "no handshake": [message(ADMIN.only_message())],
        "a raw wrong password": [handshake(PLAIN, 0), raw(framed(WRONG.only_message()))],
        "a request behind a wrong password": [handshake(PLAIN), with_produce_behind(WRONG)],
        "a negative length": [raw(struct.pack(">i", -1))],
        "the beginning of TLS": [raw(bytes.fromhex("1603010200010001fc0303"))],
        "the largest message": [handshake(SCRAM_256, 0), raw(padded(MAX_MESSAGE_BYTES))],
        "one byte more": [handshake(SCRAM_256, 0), raw(padded(MAX_MESSAGE_BYTES + 1))],
        "SCRAM of an unknown user": [authenticate(Login.of("nobody", SCRAM_256))],
        "SCRAM with the other hash": [authenticate(Login.of("alice", SCRAM_512))],
        "SCRAM of a user as a token": [authenticate(dataclasses.replace(SAM, is_delegated=True))],
        "SCRAM with nothing": [handshake(SCRAM_256), message(b"")],
        "an empty last message": [handshake(SCRAM_256), scram_with_final(lambda _scram, _challenge: b"")],
        "an empty proof": [handshake(SCRAM_256), scram_with_final(without_proof)],
        "a short proof": [handshake(SCRAM_256), scram_with_final(lambda scram, challenge: scram.final(challenge)[:-4])],
        "the first message twice": [handshake(SCRAM_256), scram_with_final(lambda scram, _: scram.first)],
        "the nonce twice": [
            handshake(SCRAM_256),
            scram_with_final(lambda scram, challenge: scram.final(challenge, scram.nonce)),
        ],
        "a replayed authentication": [handshake(SCRAM_256), replay],
        "a bad web token": [handshake(OAUTHBEARER), BAD_WEB_TOKEN, message(b"\1")],
        "Metadata amid the refusal of a web token": [handshake(OAUTHBEARER), BAD_WEB_TOKEN, OTHERS["Metadata"]],
        "a web token for another": [handshake(OAUTHBEARER), bearer("n,a=admin,\1auth=Bearer {}\1\1")],
        "a web token without its frame": [handshake(OAUTHBEARER), bearer("{}")],
    },
    "SECURED": {
        "again as another": [authenticate(BOB), A_WHILE, authenticate(ADMIN)],
        "again by another mechanism": [authenticate(ALICE), A_WHILE, authenticate(Login.of("alice", SCRAM_256))],
        "again with a wrong password": [authenticate(ADMIN), A_WHILE, authenticate(WRONG)],
        "Produce amid reauthentication": [authenticate(ADMIN), A_WHILE, handshake(PLAIN), OTHERS["Produce"]],
    },
    "BRIEF": {
        f"a request after the session v{version}": [authenticate(ADMIN, version), PAST_THE_SESSION, OTHERS["Produce"]]
        for version in (0, 2)
    },
}


def compare(pair):
    pair.create_topic(TOPIC)
    # Only the lack of authentication must stop a write. Alice alone sends one after a valid authentication.
    write = Acl("User:*", Operation.WRITE, ResourceType.TOPIC, TOPIC)
    pair.set_acls(write, write._replace(principal="User:alice", permission_type=DENY))
    for cluster in pair.clusters:
        for login in SCRAM_USERS:
            cluster.add_scram_user(login)
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        exchanges = [
            (name, table is REFUSED, [pool.submit(exchange, cluster, listener, steps) for cluster in pair.clusters])
            for table in (SERVED, REFUSED)
            for listener, named in table.items()
            for name, steps in named.items()
        ]
    for name, is_refused, futures in exchanges:
        outcomes = [future.result() for future in futures]
        pair.equal("Login", 0, name, outcomes)
        assert all((responses[-1] == CLOSED) == is_refused for responses in outcomes), f"{name}: {outcomes}"
    for cluster in pair.clusters:
        assert cluster.admin.end_offsets(TOPIC) == {0: 0}, "a record was written without authentication"


def exchange(cluster, listener, steps):
    """The responses, and CLOSED if the node closes the connection."""
    responses = []
    with cluster.connect(listener=listener) as connection:
        try:
            for step in (*steps, METADATA):
                responses.append(comparable(step(cluster, connection)))
        except REFUSALS:
            responses.append(CLOSED)
    return tuple(responses)


def comparable(response):
    """The response without its random and broker-specific fields."""
    content = response.get("auth_bytes", b"")
    parts = {
        "errors": error_codes(response),
        "mechanisms": sorted(response.get("mechanisms", [])),
        "has_apis": bool(response.get("api_keys")),
        "message": content if content.startswith(b"{") else content[:2],
        "expires": response.get("session_lifetime_ms", 0) > 0,
    }
    text = {"text": response["error_message"]} if "error_message" in response else {}
    return {name: part for name, part in parts.items() if part} | text
