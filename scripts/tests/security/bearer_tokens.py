"""Authentication with OAUTHBEARER."""

from harness import error_codes
from harness.probes import SASL_AUTHENTICATION_FAILED, is_served
from logins import OAUTHBEARER, Login


def accepts(cluster, token):
    """Whether a secured cluster authenticates the token. It must serve the connection exactly if it does."""
    with cluster.connect() as connection:
        errors = error_codes(connection.authenticate(Login(OAUTHBEARER, "", token)))
        assert errors <= {SASL_AUTHENTICATION_FAILED}, f"for the token {token[:300]}"
        assert is_served(connection) == (not errors), f"for the token {token[:300]}"
    return not errors
