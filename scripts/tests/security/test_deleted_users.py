"""A connection ends when its user is deleted or its delegation token is expired. Apache Kafka keeps it open."""

import pytest

from harness import messages, wait_until
from harness.probes import is_admitted, is_served
from harness.secured_cluster import ALICE, BOB, NODE
from logins import SCRAM_256, SCRAM_512, Login

pytestmark = pytest.mark.usefixtures("millrace_only")


@pytest.mark.long
def test_connections_end_with_their_credentials_but_not_with_a_new_password(secured_cluster, connect):
    cluster = secured_cluster
    cluster.internal_security = f"SASL_PLAINTEXT/{SCRAM_256}"
    cluster.start()
    admin = cluster.admin
    deleted, changed, own = (Login.of(name, SCRAM_256) for name in ("deleted", "changed", NODE.user))
    tokens = [admin.checked_call("CreateDelegationToken", 3, messages.create_token()) for _ in range(2)]
    expired, valid = map(Login.by_delegation, tokens)
    for login in (deleted, changed):
        cluster.add_scram_user(login)
    revoked = {login.user: connect(login) for login in (deleted, expired, BOB)}
    kept = {login.user: connect(login) for login in (changed, own, valid, ALICE)}
    assert all(map(is_served, (revoked | kept).values()))

    cluster.add_scram_user(Login(SCRAM_256, changed.user, "another password"))
    admin.checked_call("AlterUserScramCredentials", 0, {"deletions": [own.credential(), deleted.credential()]})
    admin.checked_call("ExpireDelegationToken", 2, {"hmac": tokens[0]["hmac"], "expiry_time_period_ms": -1})
    admin.alter_broker("listener.name.sasl.plain.sasl.jaas.config", NODE.jaas(["admin", "alice"]))
    for user, connection in revoked.items():
        wait_until(lambda connection=connection: not is_served(connection), f"the connection of {user} ends")
    assert not is_admitted(cluster.connect, own)
    assert [user for user, connection in kept.items() if not is_served(connection)] == []


@pytest.mark.long
def test_delegation_tokens_end_with_the_last_credential_of_their_owner(secured_cluster, connect):
    cluster = secured_cluster
    cluster.start()
    deleted, kept = (Login.of(name, SCRAM_256) for name in ("deleted", "kept"))
    for login in (deleted, kept, Login.of(kept.user, SCRAM_512)):
        cluster.add_scram_user(login)
    tokens = {}
    for owner in (deleted.user, kept.user, ALICE.user):
        created = cluster.admin.checked_call("CreateDelegationToken", 3, messages.create_token(owner=owner))
        tokens[owner] = Login.by_delegation(created)
        cluster.wait_for_user(tokens[owner])
    connection = connect(tokens[deleted.user])

    cluster.admin.checked_call("AlterUserScramCredentials", 0, {"deletions": [deleted.credential(), kept.credential()]})
    wait_until(lambda: not is_served(connection), "the connection ends")
    cluster.add_scram_user(deleted)
    assert {owner for owner, token in tokens.items() if is_admitted(cluster.connect, token)} == {kept.user, ALICE.user}
