"""Kafka's response to an invalid GSSAPI message, and the check that the connection ends with it."""

from harness.probes import is_served
from tests.kerberos.gssapi import send_token
from tests.kerberos.kerberos_cluster import SASL_AUTHENTICATION_FAILED

FAILED = {
    "error_code": SASL_AUTHENTICATION_FAILED,
    "auth_bytes": b"",
    "error_message": (
        "Authentication failed during authentication due to invalid credentials with SASL mechanism GSSAPI"
    ),
}


def assert_rejected(connection, response, expected=FAILED):
    assert response.items() >= expected.items()
    assert not is_served(connection)


def assert_token_rejected(cluster, token):
    with cluster.connect() as connection:
        assert_rejected(connection, send_token(connection, token))
