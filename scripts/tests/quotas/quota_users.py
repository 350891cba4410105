"""A broker on which everything is allowed, and users that have one quota each."""

from harness import error_codes, messages
from harness.connection import HOST
from harness.probes import is_served
from logins import SCRAM_256, Login

OPEN = {"allow.everyone.if.no.acl.found": True}
TOPIC = "limited"
THROTTLING_QUOTA_EXCEEDED = 89


def set_quota(cluster, entity_type, name, key, limit):
    cluster.admin.checked_call("AlterClientQuotas", 1, messages.alter_quota(entity_type, name, key, limit))


def limited_user(cluster, name, key, limit):
    """The quota applies at the return, because the broker has applied the user's credential, which came later."""
    user = Login.of(name, SCRAM_256)
    set_quota(cluster, "user", name, key, limit)
    cluster.add_scram_user(user)
    return user


def limited_connections(cleanup, cluster, key, limit, count):
    """Of a new user. They are opened one after the other, which spreads them over the shards."""
    user = limited_user(cluster, f"{key}-{count}", key, limit)
    connections = []
    for _ in range(count):
        connections.append(cleanup.enter_context(cluster.connect(user)))
        assert is_served(connections[-1])
    return connections


def is_accepted(cluster, listener="SASL", source=HOST):
    """Whether a new connection gets a response."""
    try:
        with cluster.connect(listener=listener, source=source) as connection:
            return not error_codes(connection.call("ApiVersions", 0, {}))
    except ConnectionError:
        return False
