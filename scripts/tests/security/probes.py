"""Whether a node serves a client. Only a close or a failed authentication counts as a refusal; a timeout raises."""

import ssl

from harness import error_codes, wait_until

REFUSALS = (ConnectionError, ssl.SSLError)
SASL_AUTHENTICATION_FAILED = 58


def is_served(connection):
    try:
        return "brokers" in connection.call("Metadata", 1, {"topics": []})
    except REFUSALS:
        return False


def is_admitted(connect, *arguments, **options):
    """For a new connection, which `connect` opens with these arguments."""
    try:
        with connect(*arguments, **options) as connection:
            return is_served(connection)
    except REFUSALS:
        return False


def wait_for_group(connection, group):
    """For a cluster of one broker."""

    def is_loaded():
        coordinator = connection.call("FindCoordinator", 3, {"key": group})
        return not error_codes([coordinator, connection.call("OffsetFetch", 7, {"group_id": group})])

    wait_until(is_loaded, "the group's coordinator is ready")


def wait_for_log(node, *texts):
    wait_until(lambda: all(text in node.log.read_text() for text in texts), f"{node.name} logs {texts}")


def unverified_tls(protocol=ssl.PROTOCOL_TLS_CLIENT):
    """Presents a certificate however weak it is, and does not verify the peer."""
    context = ssl.SSLContext(protocol)
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.set_ciphers("DEFAULT:@SECLEVEL=0")
    return context
