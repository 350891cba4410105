"""Valid and invalid GSSAPI messages on the wire. The expected responses are those of Apache Kafka."""

import contextlib

import pytest

from harness import KIB, error_codes
from harness.frames import receive_frame, send_frame
from tests.kerberos.gssapi import (
    CONFIDENTIALITY_LAYER,
    NO_SECURITY_LAYER,
    Initiator,
    authenticate,
    establish,
    send_token,
    set_client_clock,
)
from tests.kerberos.kdc import BROKER_PRINCIPAL, DEFAULT_CLOCK_SKEW_SECONDS, REALM, TRUSTED_REALM
from tests.kerberos.kerberos_cluster import ADMIN, ALICE, BOB, accepted_user, logging_cause, running_kdc, user_of
from tests.kerberos.rejections import FAILED, assert_rejected, assert_token_rejected

pytestmark = pytest.mark.needs("kerberos")

SERVICE_IN_KEYTAB = f"HTTP/localhost@{REALM}"
WRONG_SERVICES = {
    "other-service": f"ldap/localhost@{REALM}",
    "service-in-keytab": SERVICE_IN_KEYTAB,
    "other-host": f"kafka/other.test@{REALM}",
}
FOREIGN_ADMIN = f"admin@{TRUSTED_REALM}"
MAX_RECEIVE_SIZE = 512 * KIB

with_and_without_mutual = pytest.mark.parametrize("is_mutual", [False, True], ids=["one-way", "mutual"])


def with_changed_bit(message):
    return message[:-1] + bytes([message[-1] ^ 1])


MALFORMED_TOKENS = {
    "empty": lambda _: b"",
    "first-byte": lambda token: token[:1],
    "first-17-bytes": lambda token: token[:17],
    "first-half": lambda token: token[: len(token) // 2],
    "without-last-byte": lambda token: token[:-1],
    "changed-bit": with_changed_bit,
    "zeros-below-size-limit": lambda _: bytes(MAX_RECEIVE_SIZE - KIB),
}
# Each takes the context of the connection, and another one.
INVALID_CHOICES = {
    "layer-not-offered": lambda own, _: own.wrap(CONFIDENTIALITY_LAYER),
    "not-wrapped": lambda _own, _other: NO_SECURITY_LAYER,
    "changed-bit": lambda own, _: with_changed_bit(own.wrap(NO_SECURITY_LAYER)),
    "other-context": lambda _, other: other.wrap(NO_SECURITY_LAYER),
}


@pytest.fixture(scope="module")
def shared_cluster(new_module_cluster):
    with running_kdc(new_module_cluster) as cluster:
        kdc = cluster.kdc
        kdc.add(*WRONG_SERVICES.values(), FOREIGN_ADMIN)
        kdc.administer(REALM, f"ktadd -k {kdc.keytab(BROKER_PRINCIPAL)} {SERVICE_IN_KEYTAB}")
        cluster.start()
        yield cluster


@pytest.fixture
def cluster(shared_cluster):
    """After every exchange, the broker must still accept a valid one."""
    yield shared_cluster
    assert accepted_user(shared_cluster, Initiator(shared_cluster.kdc, ALICE)) == "alice"
    # The library's text for a failure that has no mechanism-specific status.
    assert not shared_cluster.nodes[0].log_lines(r"\(Success\)"), "the log gives no cause of a failed authentication"


@with_and_without_mutual
def test_an_authorization_id_does_not_change_the_user(cluster, is_mutual):
    for authorization_id in ("", ALICE, ADMIN, "admin"):
        initiator = Initiator(cluster.kdc, ALICE, is_mutual=is_mutual)
        choice = NO_SECURITY_LAYER + authorization_id.encode()
        assert accepted_user(cluster, initiator, choice) == "alice", authorization_id


def exchange_frames(connection, initiator):
    send_frame(connection, initiator.token)
    if initiator.is_mutual:
        send_frame(connection, initiator.step(receive_frame(connection)))
    assert initiator.unwrap(receive_frame(connection))[0] == NO_SECURITY_LAYER[0]
    send_frame(connection, initiator.wrap(NO_SECURITY_LAYER))  # it gets no response


@with_and_without_mutual
def test_tokens_are_raw_frames_after_handshake_version_0(cluster, is_mutual):
    with cluster.connect() as connection:
        connection.checked_call("SaslHandshake", 0, {"mechanism": "GSSAPI"})
        exchange_frames(connection, Initiator(cluster.kdc, ALICE, is_mutual=is_mutual))
        assert user_of(connection) == "alice"


@pytest.mark.usefixtures("millrace_only")  # Kafka 4 requires the handshake
def test_a_client_may_omit_the_handshake(cluster):
    with cluster.connect() as connection:
        exchange_frames(connection, Initiator(cluster.kdc, ALICE))
        assert user_of(connection) == "alice"


@pytest.mark.parametrize("service", WRONG_SERVICES.values(), ids=WRONG_SERVICES)
def test_a_ticket_for_another_service_is_rejected(cluster, service):
    with logging_cause(cluster, service):
        assert_token_rejected(cluster, Initiator(cluster.kdc, ALICE, service).token)


def test_a_principal_without_a_rule_is_rejected(cluster):
    # Kafka applies the rules only after the exchange, and closes the connection at the first request.
    expected = {"error_code": 0} if cluster.nodes[0].is_kafka else FAILED
    with logging_cause(cluster, FOREIGN_ADMIN), cluster.connect() as connection:
        assert_rejected(connection, authenticate(connection, Initiator(cluster.kdc, FOREIGN_ADMIN)), expected)


def test_a_replayed_token_is_rejected(cluster):
    used = Initiator(cluster.kdc, ALICE)
    assert accepted_user(cluster, used) == "alice"
    with logging_cause(cluster, "(?i)replay"):
        assert_token_rejected(cluster, used.token)


def test_a_token_beyond_the_clock_skew_is_rejected(cluster):
    kdc = cluster.kdc
    assert accepted_user(cluster, Initiator(kdc, BOB)) == "bob"
    set_client_clock(kdc, BOB, DEFAULT_CLOCK_SKEW_SECONDS // 2)
    assert accepted_user(cluster, Initiator(kdc, BOB)) == "bob"
    set_client_clock(kdc, BOB, DEFAULT_CLOCK_SKEW_SECONDS * 2)
    with logging_cause(cluster, "(?i)clock skew"):
        assert_token_rejected(cluster, Initiator(kdc, BOB).token)


@pytest.mark.parametrize("malform", MALFORMED_TOKENS.values(), ids=MALFORMED_TOKENS)
def test_a_malformed_token_is_rejected(cluster, malform):
    assert_token_rejected(cluster, malform(Initiator(cluster.kdc, ALICE).token))


def test_a_token_above_the_size_limit_closes_the_connection(cluster):
    token = Initiator(cluster.kdc, ALICE).token + bytes(MAX_RECEIVE_SIZE)
    with cluster.connect() as connection, pytest.raises(ConnectionError):
        send_token(connection, token)


@pytest.mark.parametrize("choice", INVALID_CHOICES.values(), ids=INVALID_CHOICES)
def test_an_invalid_choice_of_the_security_layer_is_rejected(cluster, choice):
    own, other = Initiator(cluster.kdc, ALICE), Initiator(cluster.kdc, ALICE)
    with cluster.connect() as connection:
        assert not error_codes(establish(connection, own))
        assert_rejected(connection, connection.send_sasl_message(choice(own, other)))


def test_a_request_instead_of_the_choice_is_not_served(cluster):
    with cluster.connect() as connection:
        assert not error_codes(establish(connection, Initiator(cluster.kdc, ALICE)))
        with contextlib.suppress(ConnectionError):  # Kafka responds with an error before it closes the connection
            assert not connection.call("Metadata", 1, {"topics": []})["brokers"]
        with pytest.raises(ConnectionError):
            connection.call("Metadata", 1, {"topics": []})
