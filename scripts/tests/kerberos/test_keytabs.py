"""The broker's keytab: the rotation of its keys, and one that was made by hand."""

import pytest

from harness import run
from tests.kerberos.gssapi import Initiator
from tests.kerberos.kdc import BROKER_PRINCIPAL, PASSWORD, REALM
from tests.kerberos.kerberos_cluster import (
    ALICE,
    BOB,
    SASL_AUTHENTICATION_FAILED,
    accepted_user,
    authentication_errors,
    jaas_setting,
    logging_cause,
    user_of,
)
from tests.kerberos.rejections import assert_token_rejected

pytestmark = pytest.mark.needs("kerberos")

# As long as the brokers' name, so that one can replace the other in a token.
OTHER_SERVICE = f"other/localhost@{REALM}"


def test_a_new_key_is_accepted_without_a_restart_and_the_old_one_until_it_is_removed(cluster):
    cluster.start()
    kdc, keytab = cluster.kdc, cluster.kdc.keytab(BROKER_PRINCIPAL)
    with cluster.connect(ALICE) as established:
        assert user_of(established) == "alice"
        # From here on Alice has a cached ticket for the old key, and Bob gets one for the new key.
        kdc.administer(REALM, f"ktadd -k {keytab} {BROKER_PRINCIPAL}")
        assert accepted_user(cluster, Initiator(kdc, BOB)) == "bob"
        assert accepted_user(cluster, Initiator(kdc, ALICE)) == "alice"
        kdc.administer(REALM, f"ktremove -k {keytab} {BROKER_PRINCIPAL} old")
        with logging_cause(cluster, "(?i)kvno|key version"):
            assert_token_rejected(cluster, Initiator(kdc, ALICE).token)
        assert user_of(established) == "alice"
    kdc.kinit(ALICE)
    assert accepted_user(cluster, Initiator(kdc, ALICE)) == "alice"


def test_a_key_with_a_wrong_version_is_used_but_not_for_replays_or_other_principals(cluster):
    kdc, keytab = cluster.kdc, cluster.kdc.keytab(BROKER_PRINCIPAL)
    services = (OTHER_SERVICE, BROKER_PRINCIPAL)
    kdc.add(OTHER_SERVICE)
    # The KDC gets version 3 of both keys. Guides for Active Directory write version 1 into the keytab.
    kdc.administer(REALM, *(f"cpw -pw {PASSWORD} {service}" for service in services))
    keytab.unlink()
    entries = [f"addent -password -p {service} -k 1 -e aes256-cts-hmac-sha1-96\n{PASSWORD}\n" for service in services]
    run("ktutil", data=f"{''.join(entries)}wkt {keytab}\n")
    without_realm = kdc.jaas(BROKER_PRINCIPAL).replace(f'@{REALM}"', '"')
    cluster.start(settings={jaas_setting("NODES"): without_realm})
    with logging_cause(cluster, "replay"):
        for listener in ("CLIENTS", "NODES"):
            accepted = Initiator(kdc, ALICE)
            assert not authentication_errors(cluster, accepted, listener)
            other, renamed = (Initiator(kdc, ALICE, OTHER_SERVICE) for _ in range(2))
            renamed.token = renamed.token.replace(b"other", b"kafka")
            for rejected in (accepted, other, renamed):
                assert authentication_errors(cluster, rejected, listener) == {SASL_AUTHENTICATION_FAILED}
