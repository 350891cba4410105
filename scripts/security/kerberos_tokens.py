"""Valid and invalid GSSAPI messages on the wire. The expected responses are those of Apache Kafka 4.3."""
from collections.abc import Callable

from caller import PATIENCE, Caller, Fields, errors
from kerberos_kdc import BROKER, DEFAULT_CLOCK_SKEW_SECONDS, REALM, TRUSTED_REALM
from kerberos_nodes import ADMIN, ALICE, AUTHENTICATION_FAILED, BOB, Kerberized, user_of
from kerberos_wire import CONFIDENTIALITY_LAYER, NO_SECURITY_LAYER, Initiator, authenticate, establish, kinit, send_token, set_client_clock
from servers import Servers
from side import CLOSED

OTHER_SERVICE, SERVICE_IN_KEYTAB, OTHER_HOST = (f"{name}@{REALM}" for name in ("ldap/localhost", "HTTP/localhost", "kafka/other.test"))
FOREIGN_ADMIN = f"admin@{TRUSTED_REALM}"
MAX_RECEIVE_SIZE = 512 * 1024
FAILED = {"error_code": AUTHENTICATION_FAILED, "auth_bytes": b"",
          "error_message": "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI"}

Exchange = Callable[[Caller], Fields]


class Rejections:
    """Collects the wrong outcomes, so that one run shows all of them."""

    def __init__(self, cluster: Kerberized) -> None:
        self.cluster, self.count = cluster, 0
        self.wrong: list[str] = []

    def check(self, case: str, exchange: Exchange, expected: Fields = FAILED, cause: str | None = None) -> None:
        """`cause` is a pattern for Millrace's log."""
        self.count += 1
        connection, log_size = self.cluster.unauthenticated(), self.cluster.log_size()
        try:
            response = exchange(connection)
            assert response.items() >= expected.items(), f"{response}, expected {expected}"
            assert connection.call("Metadata", 1, {"topics": []}) == CLOSED, "the connection is still served"
            if cause:
                self.cluster.expect_log(cause, log_size)
        except AssertionError as failure:
            self.wrong.append(f"{case}: {failure}")
        connection.close()

    def check_token(self, case: str, token: bytes, expected: Fields = FAILED, cause: str | None = None) -> None:
        self.check(case, lambda connection: send_token(connection, token), expected, cause)

    def conclude(self) -> None:
        assert not self.wrong, "\n     ".join(self.wrong)


def accepted_user(cluster: Kerberized, initiator: Initiator, choice: bytes = NO_SECURITY_LAYER) -> str:
    connection = cluster.unauthenticated()
    response = authenticate(connection, initiator, choice)
    assert not errors(response) and response["auth_bytes"] == b"", response
    return user_of(connection)


def user_without_handshake(cluster: Kerberized) -> str:
    connection, initiator = cluster.unauthenticated(), Initiator(cluster.kdc, ALICE)
    connection.open(PATIENCE)

    def send(token: bytes) -> None:
        connection.connection.sendall(len(token).to_bytes(4) + token)

    send(initiator.token)
    initiator.unwrap(connection.next_frame())
    send(initiator.wrap(NO_SECURITY_LAYER))
    return user_of(connection)


def tokens(servers: Servers) -> str:
    cluster = Kerberized(servers)
    kdc = cluster.kdc
    kdc.add(OTHER_SERVICE, SERVICE_IN_KEYTAB, OTHER_HOST, FOREIGN_ADMIN)
    kdc.administer(REALM, f"ktadd -k {kdc.keytab(BROKER)} {SERVICE_IN_KEYTAB}")
    cluster.start_alone()
    for is_mutual in (False, True):
        for authorization_id in ("", ALICE, ADMIN, "admin"):
            user = accepted_user(cluster, Initiator(kdc, ALICE, is_mutual=is_mutual), NO_SECURITY_LAYER + authorization_id.encode())
            assert user == "alice", f"{ALICE} with the authorization id {authorization_id!r} is {user}"
    if servers.options.kind == "millrace":  # Kafka 4 requires the handshake
        assert user_without_handshake(cluster) == "alice"
    rejections = Rejections(cluster)
    invalid_tickets(cluster, rejections)
    malformed_tokens(cluster, rejections)
    invalid_choices(cluster, rejections)
    rejections.conclude()
    # The library's text for a failure that has no mechanism-specific status.
    assert not cluster.nodes[0].said("(Success)"), "the log gives `Success` as the cause of a failed authentication"
    assert accepted_user(cluster, Initiator(kdc, ALICE)) == "alice"
    return f"{rejections.count} invalid exchanges get Kafka's response; an authorization id does not change the user"


def invalid_tickets(cluster: Kerberized, rejections: Rejections) -> None:
    kdc = cluster.kdc
    for service in (OTHER_SERVICE, SERVICE_IN_KEYTAB, OTHER_HOST):
        rejections.check_token(f"a ticket for {service}", Initiator(kdc, ALICE, service).token, cause=service)
    # Apache Kafka applies the rules only after the exchange, and closes the connection at the first request.
    rejections.check("a principal without a rule", lambda connection: authenticate(connection, Initiator(kdc, FOREIGN_ADMIN)),
                     FAILED if cluster.nodes[0].kind == "millrace" else {"error_code": 0}, cause=FOREIGN_ADMIN)
    used = Initiator(kdc, ALICE)
    assert accepted_user(cluster, used) == "alice"
    rejections.check_token("a replayed token", used.token, cause="(?i)replay")
    assert accepted_user(cluster, Initiator(kdc, BOB)) == "bob"
    set_client_clock(kdc, BOB, DEFAULT_CLOCK_SKEW_SECONDS // 2)
    assert accepted_user(cluster, Initiator(kdc, BOB)) == "bob"
    set_client_clock(kdc, BOB, DEFAULT_CLOCK_SKEW_SECONDS * 2)
    rejections.check_token("clock skew", Initiator(kdc, BOB).token, cause="(?i)clock skew")


def malformed_tokens(cluster: Kerberized, rejections: Rejections) -> None:
    token = Initiator(cluster.kdc, ALICE).token
    for length in (0, 1, 17, len(token) // 2, len(token) - 1):
        rejections.check_token(f"the first {length} bytes of a token", token[:length])
    rejections.check_token("a token with a changed bit", with_changed_bit(token))
    rejections.check_token("zeros below the size limit", bytes(MAX_RECEIVE_SIZE - 1024))
    rejections.check_token("a token above the size limit", token + bytes(MAX_RECEIVE_SIZE), CLOSED)


def invalid_choices(cluster: Kerberized, rejections: Rejections) -> None:
    """The ticket is valid, and the last message is not."""
    def check(case: str, last_message: Callable[[Initiator], bytes]) -> None:
        def exchange(connection: Caller) -> Fields:
            initiator = Initiator(cluster.kdc, ALICE)
            assert not errors(response := establish(connection, initiator)), response
            return connection.authenticate(last_message(initiator))
        rejections.check(case, exchange)

    check("a security layer that was not offered", lambda initiator: initiator.wrap(CONFIDENTIALITY_LAYER))
    check("a choice that is not wrapped", lambda _: NO_SECURITY_LAYER)
    check("a choice with a changed bit", lambda initiator: with_changed_bit(initiator.wrap(NO_SECURITY_LAYER)))
    check("the choice of another context", lambda _: Initiator(cluster.kdc, ALICE).wrap(NO_SECURITY_LAYER))

    def skip_the_choice(connection: Caller) -> Fields:
        assert not errors(response := establish(connection, Initiator(cluster.kdc, ALICE))), response
        return {"is_served": bool(connection.call("Metadata", 1, {"topics": []}).get("brokers"))}
    rejections.check("a request in place of the choice", skip_the_choice, {"is_served": False})


def with_changed_bit(message: bytes) -> bytes:
    return message[:-1] + bytes([message[-1] ^ 1])


def key_rotation(servers: Servers) -> str:
    cluster = Kerberized(servers).start_alone()
    kdc, keytab = cluster.kdc, cluster.kdc.keytab(BROKER)
    established = cluster.caller(ALICE)
    assert user_of(established) == "alice"
    # From here on Alice has a cached ticket for the old key, and Bob gets one for the new key.
    kdc.administer(REALM, f"ktadd -k {keytab} {BROKER}")
    assert accepted_user(cluster, Initiator(kdc, BOB)) == "bob"
    assert accepted_user(cluster, Initiator(kdc, ALICE)) == "alice"
    kdc.administer(REALM, f"ktremove -k {keytab} {BROKER} old")
    rejections = Rejections(cluster)
    rejections.check_token("a ticket for the removed key", Initiator(kdc, ALICE).token, cause="(?i)kvno|key version")
    rejections.conclude()
    assert user_of(established) == "alice"
    kinit(kdc, ALICE)
    assert accepted_user(cluster, Initiator(kdc, ALICE)) == "alice"
    return "without a restart, a new key version is accepted, and the old one until it is removed from the keytab"
