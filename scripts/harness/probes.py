"""Whether a node serves a client. Only a close or a failed authentication counts as a refusal; a timeout raises."""

import ssl
from collections.abc import Callable

from harness.connection import Connection

REFUSALS = (ConnectionError, ssl.SSLError)
SASL_AUTHENTICATION_FAILED = 58


def is_served(connection: Connection) -> bool:
    try:
        return "brokers" in connection.call("Metadata", 1, {"topics": []})
    except REFUSALS:
        return False


def is_admitted(connect: Callable[..., Connection], *arguments: object, **options: object) -> bool:
    """For a new connection, which `connect` opens with these arguments."""
    try:
        with connect(*arguments, **options) as connection:
            return is_served(connection)
    except REFUSALS:
        return False


def unverified_tls(protocol: int = ssl.PROTOCOL_TLS_CLIENT) -> ssl.SSLContext:
    """Presents a certificate however weak it is, and does not verify the peer."""
    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    return context
