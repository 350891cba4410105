"""`sasl.kerberos.principal.to.local.rules` map principals to users. TEST_SEED chooses the generated rules."""

import json
import os
import random

import pytest

import paths
from harness import KafkaNode, error_codes, messages, run, wait_until
from harness.admin import SET
from harness.probes import is_admitted
from tests.kerberos.gssapi import Initiator
from tests.kerberos.kdc import REALM, REALMS, TRUSTED_REALM
from tests.kerberos.kerberos_cluster import RULES, accepted_user, user_of

pytestmark = pytest.mark.needs("kerberos")

SEED = int(os.environ.get("TEST_SEED", "1"))
APPEND = 2
RULE_LISTS, PRINCIPALS = 12, 12
NAMES = ["carol", "Carol", "DAVE", "svc-app", "svc_etl", "anna.banana", "user42", "host$"]
HOSTS = ["", "", "/app1.corp.test", "/DB.mill.test", "/admin"]
# By the number of components that a rule applies to.
FORMATS = {1: ["$1", "$1@$0", "$0.$1", "user-$1", "$1$1"], 2: ["$1", "$2", "$1@$0", "$1/$2@$0", "$1_$2", "$2.$1.$0"]}
MATCHES = [
    "",
    "",
    "",
    "(.*)",
    r"(.*@CORP\.TEST)",
    r"(.*MILL\.TEST.*)",
    "(svc.*)",
    "(carol)",
    "([a-z]+)",
    r"(.*\d.*)",
    "(^[A-Z].*$)",
    "(svc|.*a)",
    r"(\p{Lower}+.*)",
]
SUBSTITUTIONS = [
    "",
    "",
    "s/@.*//",
    "s/@.*//",
    "s/a/o/",
    "s/a/o/g",
    r"s/\./_/g",
    r"s/\W/-/g",
    r"s/^(\w+).*/$1/",
    "s/(.)(.)/$2$1/g",
    "s/^/x-/",
    "s/[a-z]*/<$0>/g",
    "s/(?i)CAROL/c/",
    r"s/\d+$/\$/",
]
CASES = ["", "", "/", "/L", "/U", "L"]


def generate_rule(chance):
    if chance.random() < 0.15:
        return "DEFAULT"
    components = chance.choice(list(FORMATS))
    name_format, match, substitution, case = map(chance.choice, (FORMATS[components], MATCHES, SUBSTITUTIONS, CASES))
    return f"RULE:[{components}:{name_format}]{match}{substitution}{case}"


def kafkas_short_names(rule_lists, principals):
    """The user for each list of rules and each principal, or None."""
    request = json.dumps({"realm": REALM, "rules": rule_lists, "principals": principals})
    return json.loads(run(*KafkaNode.java, "-cp", paths.JARS, "ShortNames", data=request).stdout)


def short_name(cluster, principal, listener):
    try:
        with cluster.connect(principal, listener) as connection:
            return user_of(connection)
    except ConnectionError:
        return None


@pytest.mark.long
def test_generated_rules_give_the_users_of_kafkas_short_namer(cluster):
    chance = random.Random(SEED)
    rule_lists = [[generate_rule(chance) for _ in range(chance.randint(2, 6))] for _ in range(RULE_LISTS)]
    candidates = {f"{name}{host}@{realm}" for name in NAMES for host in HOSTS for realm in REALMS}
    principals = chance.sample(sorted(candidates), PRINCIPALS)
    cluster.kdc.add(*principals)
    # One listener for each list, so that one start is enough.
    listeners = {f"RULES{number}": ",".join(rules) for number, rules in enumerate(rule_lists)}
    cluster.protocols |= dict.fromkeys(listeners, "SASL_PLAINTEXT")
    settings = {
        f"listener.name.{name.lower()}.{RULES}": rules.replace("\\", "\\\\") for name, rules in listeners.items()
    }
    cluster.start(settings=settings | {"connection.failed.authentication.delay.ms": 0})

    expected_users = kafkas_short_names(rule_lists, principals)
    differences = [
        f"{principal} is {user!r} instead of {expected!r}, by {rules}"
        for (listener, rules), users in zip(listeners.items(), expected_users, strict=True)
        for principal, expected in zip(principals, users, strict=True)
        if (user := short_name(cluster, principal, listener)) != expected
    ]
    assert not differences, "\n".join([f"TEST_SEED={SEED}", *differences])
    rejections = sum(users.count(None) for users in expected_users)
    assert 0 < rejections < RULE_LISTS * PRINCIPALS, f"TEST_SEED={SEED} generates only one kind of outcome"


@pytest.mark.usefixtures("millrace_only")
def test_dynamic_rules_are_validated_and_apply_at_once_and_after_a_restart(cluster):
    [node] = cluster.start()
    partner = f"carol@{TRUSTED_REALM}"
    cluster.kdc.add(partner)

    def alter_errors(rules, operation=SET):
        request = messages.alter_broker_config(RULES, rules)
        request["resources"][0]["configs"][0]["config_operation"] = operation
        return error_codes(cluster.admin.call("IncrementalAlterConfigs", 1, request))

    assert not is_admitted(cluster.connect, partner)
    assert alter_errors("RULE:[1:$1"), "an invalid rule is stored"
    assert alter_errors("RULE:[1:$1", APPEND), "an invalid rule is appended"
    assert not alter_errors("DEFAULT")
    assert not alter_errors("RULE:[1:$1]/U", APPEND)
    wait_until(lambda: is_admitted(cluster.connect, partner), "the new rule applies")
    node.restart()
    assert accepted_user(cluster, Initiator(cluster.kdc, partner)) == "CAROL"
