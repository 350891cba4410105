"""Generated `sasl.kerberos.principal.to.local.rules` and principals: the broker's user against Apache Kafka's KerberosShortNamer."""
import json
import os
import random
import subprocess

import paths
from caller import PATIENCE, errors
from cluster import QUICK_JAVA
from kerberos_kdc import REALM, REALMS
from kerberos_nodes import Kerberized, user_of
from kerberos_wire import Initiator, authenticate
from servers import Servers

SEED = int(os.environ.get("TEST_SEED", "1"))
RULE_LISTS, PRINCIPALS = 12, 12
NAMES = ["carol", "Carol", "DAVE", "svc-app", "svc_etl", "anna.banana", "user42", "host$"]
HOSTS = ["", "", "/app1.corp.test", "/DB.mill.test", "/admin"]
# By the number of components that a rule applies to.
FORMATS = {1: ["$1", "$1@$0", "$0.$1", "user-$1", "$1$1"], 2: ["$1", "$2", "$1@$0", "$1/$2@$0", "$1_$2", "$2.$1.$0"]}
MATCHES = ["", "", "", "(.*)", r"(.*@CORP\.TEST)", r"(.*MILL\.TEST.*)", "(svc.*)", "(carol)", "([a-z]+)", r"(.*\d.*)", "(^[A-Z].*$)",
           "(svc|.*a)", r"(\p{Lower}+.*)"]
SUBSTITUTIONS = ["", "", "s/@.*//", "s/@.*//", "s/a/o/", "s/a/o/g", r"s/\./_/g", r"s/\W/-/g", r"s/^(\w+).*/$1/", "s/(.)(.)/$2$1/g",
                 "s/^/x-/", "s/[a-z]*/<$0>/g", "s/(?i)CAROL/c/", r"s/\d+$/\$/"]
CASES = ["", "", "/", "/L", "/U", "L"]


def generate_rule(chance: random.Random) -> str:
    if chance.random() < 0.15:
        return "DEFAULT"
    components = chance.choice(list(FORMATS))
    return f"RULE:[{components}:{chance.choice(FORMATS[components])}]" + "".join(map(chance.choice, (MATCHES, SUBSTITUTIONS, CASES)))


def short_names(rule_lists: list[list[str]], principals: list[str]) -> list[list[str | None]]:
    """Apache Kafka's user for each list of rules and each principal; None where it has none."""
    question = json.dumps({"realm": REALM, "rules": rule_lists, "principals": principals})
    return json.loads(subprocess.run([*QUICK_JAVA, "-cp", paths.JARS, "ShortNames"], input=question, text=True, capture_output=True,
                                     check=True, timeout=PATIENCE).stdout)


def rules(servers: Servers) -> str:
    chance = random.Random(SEED)
    rule_lists = [[generate_rule(chance) for _ in range(chance.randint(2, 6))] for _ in range(RULE_LISTS)]
    principals = chance.sample(sorted({f"{name}{host}@{realm}" for name in NAMES for host in HOSTS for realm in REALMS}), PRINCIPALS)
    # One listener for each list, so that one start is enough.
    listeners = {f"RULES{number}": rule_list for number, rule_list in enumerate(rule_lists)}
    cluster = Kerberized(servers, listeners)
    cluster.kdc.add(*principals)
    cluster.start_alone({f"listener.name.{name.lower()}.sasl.kerberos.principal.to.local.rules": ",".join(rule_list).replace("\\", "\\\\")
                         for name, rule_list in listeners.items()} | {"connection.failed.authentication.delay.ms": 0})
    expected_users = short_names(rule_lists, principals)
    differences = []
    for (listener, rule_list), users in zip(listeners.items(), expected_users, strict=True):
        for principal, expected in zip(principals, users, strict=True):
            connection = cluster.unauthenticated(listener)
            is_accepted = not errors(authenticate(connection, Initiator(cluster.kdc, principal))) and connection.is_served()
            seen = user_of(connection) if is_accepted else None
            connection.close()
            if seen != expected:
                differences.append(f"{principal} is {seen!r}, expected {expected!r}, by {','.join(rule_list)}")
    assert not differences, f"TEST_SEED={SEED}: " + "\n     ".join(differences)
    total, rejected = RULE_LISTS * PRINCIPALS, sum(users.count(None) for users in expected_users)
    assert 0 < rejected < total, f"TEST_SEED={SEED} generates only one kind of outcome"
    return f"seed {SEED}: {total - rejected} users and {rejected} rejections are those of KerberosShortNamer"
