"""Wrong ports, profiles, users, quotas and denials, on a broker with a listener of each security protocol."""

import stat
from pathlib import Path

import pytest

from certificates import Authority
from harness import TIMEOUT, Node, run, wait_until
from logins import Login
from tests.commands.command_line import CommandLine, json_lines
from tests.commands.transactions import begin_and_produce, transactional_producer

PASSWORD = ' a "quoted\\ pässword; '
SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
SETTINGS = {
    "ssl.keystore.type": "PEM",
    "ssl.truststore.type": "PEM",
    "listener.name.ssl.ssl.client.auth": "requested",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": SCRAM_MODULE,
    "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config": SCRAM_MODULE,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:ANONYMOUS",
}


@pytest.fixture
def authority(directory):
    return Authority(directory / "certificates")


@pytest.fixture
def addresses(cluster, authority):
    """Of the running broker, by protocol. ANONYMOUS, the user of the plaintext listener, may do everything."""
    node = cluster.add(node_type=Node)
    for protocol in ("SSL", "SASL_SSL", "SASL_PLAINTEXT"):
        node.add_listener(protocol, protocol)
    stores = {
        "ssl.keystore.location": authority.sign("server", "/CN=broker"),
        "ssl.truststore.location": authority.certificate,
    }
    cluster.start(settings=SETTINGS | stores)
    return {name: f"{node.host}:{listener.port}" for name, listener in node.listeners.items()} | {
        "HTTP": node.http_address
    }


@pytest.fixture
def shell(directory):
    return CommandLine(directory)


@pytest.fixture
def admin(shell, addresses):
    return shell.with_options(f"-b {addresses['PLAINTEXT']}")


@pytest.fixture
def alice(shell, admin, addresses):
    """A user with a profile and without ACLs. The topic `orders` exists."""
    admin.create("orders")
    admin.run("user set alice", PASSWORD)
    return add_profile_of_alice(shell, addresses)


def add_profile_of_alice(shell, addresses):
    shell.run(f"profile set alice -b {addresses['SASL_SSL']} --ca certificates/ca.pem --user alice", PASSWORD)
    alice = shell.with_options("--profile alice")
    wait_until(lambda: alice.attempt("topic list").returncode == 0, "alice can authenticate")
    return alice


def properties(*settings):
    return " ".join(f"--command-property '{setting}'" for setting in settings)


def test_a_mistyped_command_gets_a_suggestion(shell):
    shell.fails("topics list", "Did you mean `millrace topic list`?", status=2)
    shell.fails("status", "Did you mean `millrace cluster status`?", status=2)
    shell.fails("absent.properties", "cannot read absent.properties", status=2)


def test_commands_explain_a_wrong_port_once(cluster, shell, addresses, authority):
    tls = properties(
        "security.protocol=SSL", "ssl.truststore.type=PEM", f"ssl.truststore.location={authority.certificate}"
    )
    sasl = properties(
        "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", f"sasl.jaas.config={Login.of('a').jaas()}"
    )
    to = {name: f"-b {address}" for name, address in addresses.items()}
    wrong = (
        (to["SSL"], "this port speaks TLS"),
        (to["HTTP"], "this port speaks HTTP"),
        (f"{to['HTTP']} {tls}", "this port speaks HTTP"),
        (f"{to['PLAINTEXT']} {tls}", "this port does not speak TLS"),
        (to["SASL_PLAINTEXT"], "this port requires SASL (SCRAM-SHA-512)"),
        (f"{to['SASL_SSL']} {tls}", "this port requires SASL (SCRAM-SHA-512)"),
        (f"{to['PLAINTEXT']} {sasl}", "this port does not use SASL"),
        (f"-b 127.0.0.1:{cluster.reserve_port()}", "Connection refused"),
    )
    for command in ("topic list", "cluster status", "migrate check"):
        for options, message in wrong:
            result = shell.attempt(f"{command} {options}")
            assert result.returncode != 0 and (result.stdout + result.stderr).decode().count(message) == 1, result
    for command in ("topic list", "cluster status --wait"):
        shell.fails(f"{command} {to['CONTROLLER']}", "this port is a controller listener")
    shell.fails(f"cluster status --wait {to['SASL_PLAINTEXT']}", "this port requires SASL")
    shell.fails(f"cluster status --wait {to['PLAINTEXT']} {tls}", "this port does not speak TLS")
    wait_until(lambda: shell.attempt(f"cluster status {to['PLAINTEXT']}").returncode == 0, "the right port works")


def test_changes_are_confirmed_only_on_a_terminal(admin):
    assert admin.on_terminal("topic create orders") == "Created topic orders.\n"
    shown = admin.on_terminal("config set topic orders retention.ms=9000000")
    assert shown == "Updated retention.ms of topic orders.\n"
    shown = admin.on_terminal("acl add User:bob read topic orders")
    assert shown == "Added: allow User:bob read on topic orders from host *.\n"
    assert admin.run("topic create quiet") == ""


def test_client_properties_are_told_apart_from_other_arguments(admin):
    admin.create("orders")
    assert admin.column("topic describe --command-property client.id=mine orders", "partition") == [0]
    admin.run("config set topic orders retention.ms=9000000 --command-property client.id=mine request.timeout.ms=30000")


def test_an_absent_topic_does_not_prevent_the_deletion_of_another(admin):
    admin.create("orders")
    admin.create("quiet")
    admin.fails("topic delete absent quiet", 'topic "absent"')
    wait_until(lambda: admin.column("topic list", "topic") == ["orders"], "the other topic is deleted")


def test_users_are_created_changed_and_deleted(shell, admin, addresses):
    def credentials():
        return sorted((row["user"], row["mechanism"], row["iterations"]) for row in admin.rows("user list"))

    shown = admin.on_terminal("user set alice", "first", "first")
    assert shown.endswith("Created user alice for SCRAM-SHA-512.\n") and "first" not in shown, shown
    admin.run("user set bob -m SCRAM-SHA-256 -m scram-sha-512 --iterations 5000", "secret\n")
    admin.fails("user set carol", "the password is empty")
    wait_until(lambda: len(credentials()) == 3, "the users exist")
    admin.run("user set alice", f"{PASSWORD}\r\n")
    admin.run("user set bob", "changed")
    admin.run("user delete bob -m SCRAM-SHA-512")
    expected = [("alice", "SCRAM-SHA-512", 4096), ("bob", "SCRAM-SHA-256", 5000)]
    wait_until(lambda: credentials() == expected, "one credential is gone")
    admin.run("user delete bob")
    admin.fails("user delete carol", 'there is no SCRAM user "carol"')
    wait_until(lambda: len(credentials()) == 1, "bob is gone")
    add_profile_of_alice(shell, addresses)  # with the changed password, without its line break


def test_quotas_are_set_and_deleted(admin):
    def quotas():
        return {(row["user"], row["client"], row["quota"], row["limit"]) for row in admin.rows("quota list")}

    admin.run("quota set --user bob producer_byte_rate=1.5MiB request_percentage=50")
    admin.run("quota set --user bob --default-client consumer_byte_rate=2000")
    wait_until(lambda: len(quotas()) == 3, "the quotas are set")
    admin.run("quota delete --user bob request_percentage")
    expected = {("bob", None, "producer_byte_rate", 1_572_864), ("bob", "(default)", "consumer_byte_rate", 2000)}
    wait_until(lambda: quotas() == expected, "one quota is deleted")
    admin.run("quota delete --user bob")
    wait_until(lambda: [quota[1] for quota in quotas()] == ["(default)"], "only that of the client is left")
    admin.fails("quota delete --user carol", "user carol has no quota")
    admin.fails("quota set --user '' producer_byte_rate=1", status=2)
    admin.fails("quota set producer_byte_rate=1", status=2)


@pytest.fixture
def profile_file(shell, alice, addresses):
    """That of `alice`, which is in use. There is also a profile `admin`."""
    shell.run(f"profile set admin -b {addresses['PLAINTEXT']}")
    shell.run("profile use alice")
    return Path(shell.run("profile path").strip())


def test_profiles_are_private_and_shown_without_secrets(shell, profile_file, authority):
    assert [stat.S_IMODE(path.stat().st_mode) for path in (profile_file, profile_file.parent)] == [0o600, 0o700]
    shown = {row["property"]: row["value"] for row in shell.rows("profile show")}
    assert shown["sasl.jaas.config"] == "[hidden]"
    assert shown["ssl.truststore.location"] == str(authority.certificate)
    assert {row["profile"]: row["in_use"] for row in shell.rows("profile list")} == {"admin": False, "alice": True}
    assert shell.column("profile list", "profile") == ["admin", "alice"]

    profile_file.chmod(0o644)
    shell.fails("topic list", "chmod 600")
    assert [row["profile"] for row in json_lines(shell.fails("profile list --json", "chmod 600"))] == ["admin"]
    profile_file.chmod(0o600)
    shell.run("profile use admin")
    shell.run("profile delete admin")
    shell.fails("profile show", "no profile is in use")


def test_options_and_variables_choose_the_profile(shell, profile_file, addresses, directory):
    """Alice may describe no topic, so a list of topics shows whose credentials were used."""

    def topics(options="", **variables):
        return shell.with_options(options, **variables).column("topic list", "topic")

    plaintext, sasl_ssl, sasl_plaintext = (addresses[name] for name in ("PLAINTEXT", "SASL_SSL", "SASL_PLAINTEXT"))
    assert topics() == []
    assert topics("--profile admin") == topics(MILLRACE_PROFILE="admin") == ["orders"]
    assert topics("--profile alice", MILLRACE_PROFILE="admin") == topics(f"--profile alice -b {sasl_ssl}") == []
    # With the profile's TLS or SASL, the plaintext listener would refuse these.
    assert topics(f"-b {plaintext}") == ["orders"]
    assert topics(f"--command-property bootstrap.servers={plaintext}", MILLRACE_PROFILE="alice") == ["orders"]
    shell.fails(f"topic list --profile alice -b {sasl_plaintext}", f"which are not sent to {sasl_plaintext}")
    shell.fails("topic list --profile absent", "there are admin, alice")
    shell.with_options("", MILLRACE_PROFILE="admin").run("config")  # the variable is no setting of a broker

    shell.run("generate scripts bin")
    script = ["env", f"HOME={directory}", "MILLRACE_PROFILE=alice", directory / "bin/kafka-topics.sh", "--list"]
    assert run(*script, "--bootstrap-server", plaintext).stdout == "orders\n"
    assert run(*script, "--bootstrap-server", sasl_ssl, "--command-config", profile_file).stdout.strip() == ""


def test_mistakes_in_a_new_profile_are_reported(shell, addresses):
    plaintext = addresses["PLAINTEXT"]
    shell.fails("profile set typo -b localhost", 'the bootstrap server "localhost" is not HOST:PORT')
    unknown_protocol = "--command-property security.protocol=TLS"
    shell.fails(f"profile set typo -b {addresses['SSL']} {unknown_protocol}", "expected PLAINTEXT, SSL")
    shell.fails(f"profile set ../outside -b {plaintext}", "is not a profile name")


def test_an_acl_that_can_never_match_is_refused(admin):
    for rule, remedy in (
        ("User:bob read topic 'salaries*'", "--prefixed"),
        ("User:bob read group 'billing-*' --prefixed", "is not a pattern"),
        ("User:bob read topic '*' --prefixed", "only without --prefixed"),
        ("User:bob read topic salaries,contracts", "name one topic"),
        ("User:bob read topic salaries --host localhost", "not an IP address"),
        ("User:bob read topic salaries --host 0.0.0.0", "omit --host"),
        ("User:bob read topic salaries --host ::1", "--host 0:0:0:0:0:0:0:1"),
        ("User:bob read topic salaries --host 10.0.0.0/33", "prefix length"),
        ("user:bob read topic salaries", "did you mean User:bob?"),
        ("'User: bob' read topic salaries", "spaces"),
        ("'User:app-*' read topic salaries", "name one user"),
        ("User:bob read,write group billing", "no request needs WRITE on a GROUP"),
        ("User:bob create-tokens user alice", "did you mean User:alice?"),
    ):
        admin.fails(f"acl add --deny {rule}", remedy)
    accepted = (
        "--deny User:bob read topic salaries --prefixed --host 0:0:0:0:0:0:0:1",
        "'User:*' all topic '*' --host 10.0.0.0/8",
        "'User:CN=*.example.com' write group 'any name' --host 10.0.0.1",
        "User:bob delete cluster kafka-cluster",
        "User:bob create-tokens user User:alice",
    )
    for rule in accepted:
        admin.run(f"acl add {rule}")
    wait_until(lambda: len(admin.rows("acl list")) == len(accepted), "only the accepted ACLs exist")


def test_an_acl_that_kafkas_script_has_added_can_be_removed(admin, addresses, directory):
    admin.with_options("").run("generate scripts bin")
    script = [directory / "bin/kafka-acls.sh", "--bootstrap-server", addresses["PLAINTEXT"]]
    run(*script, "--add", "--deny-principal", "Group:staff", "--deny-host", "localhost", "--topic", "salaries*")
    admin.run("acl remove --deny Group:staff all topic 'salaries*' --host localhost")
    wait_until(lambda: admin.rows("acl list") == [], "the ACL is removed")


def test_a_denial_names_the_principal_the_operation_and_the_resource(shell, admin, alice, addresses, authority):
    for command, denied in (
        ("topic create new", 'Create on topic "new"'),
        ("topic describe orders", 'Describe on topic "orders"'),
        ("topic delete orders", 'Delete on topic "orders"'),
        ("config set topic orders retention.ms=1", 'AlterConfigs on topic "orders"'),
        ("produce orders", 'Write on topic "orders"'),
        ("consume orders", 'Read on topic "orders"'),
        ("group describe billing", 'Describe on group "billing"'),
        ("transaction describe payments", 'Describe on transactional id "payments"'),
        ("acl list", "Describe on the cluster"),
        ("user delete alice", "Alter on the cluster"),
        ("quota list", "DescribeConfigs on the cluster"),
        ("cluster status", "Describe on the cluster"),
        ("cluster balance", "Describe on the cluster"),
        ("migrate check", "Describe on the cluster"),
        ("controller list", "Describe on the cluster"),
    ):
        alice.fails(command, f"User:alice is not authorized for {denied}")
    admin.run("acl add User:alice read topic '*'")
    wait_until(lambda: alice.column("topic list", "topic") == ["orders"], "the ACL applies")
    alice.fails("consume orders -g billing", 'User:alice is not authorized for Read on group "billing"')
    alice.fails("produce orders", 'User:alice is not authorized for Write on topic "orders"', data="a\n")
    alice.fails("produce absent", 'User:alice is not authorized for Create on topic "absent"', data="a\n")
    store = authority.sign("carol", "/CN=carol", usage="client")
    keys = properties("ssl.keystore.type=PEM", f"ssl.keystore.location={store}")
    shell.run(f"profile set carol -b {addresses['SSL']} --ca {authority.certificate} {keys}")
    shell.fails("acl list --profile carol", "User:CN=carol is not authorized for Describe on the cluster")


def test_a_transaction_that_the_user_may_not_describe_does_not_count_as_hanging(cluster, admin, alice):
    admin.run("acl add User:alice read topic '*'")
    admin.run("acl add User:alice alter cluster kafka-cluster")
    wait_until(lambda: len(admin.rows("acl list")) == 2, "the ACLs apply")
    with transactional_producer(cluster, "hidden") as producer:
        begin_and_produce(producer, "orders", "open")
        for command in ("find-hanging --older-than 0s", "abort -t orders -p 0 --start-offset 0"):
            alice.fails(f"transaction {command}", 'User:alice is not authorized for Describe on transactional id "*"')
        producer.commit_transaction(TIMEOUT)
    assert admin.run("consume orders -n 1 --idle 30 --command-property isolation.level=read_committed") == "open\n"


def scram_options(password):
    login = SCRAM_MODULE.replace(";", f' username="alice" password="{password}";')
    return properties("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", f"sasl.jaas.config={login}")


@pytest.mark.parametrize("delay_ms", [0, 6000])  # a hung bootstrap server is skipped after 5 s
def test_a_wrong_password_is_sent_to_only_one_bootstrap_server(cluster, shell, delay_ms):
    node = cluster.add(node_type=Node)
    node.add_listener("SASL_PLAINTEXT", "SASL_PLAINTEXT")
    sasl = {name: value for name, value in SETTINGS.items() if "sasl.enabled" in name or "sasl_plaintext" in name}
    cluster.start(settings=sasl | {"connection.failed.authentication.delay.ms": delay_ms})
    servers = ",".join([f"{node.host}:{node.listeners['SASL_PLAINTEXT'].port}"] * 3)
    shell.fails(f"topic list -b {servers} {scram_options('wrong')}", "SASL authentication")
    failures = "kafka_server_socket_server_metrics_failed_authentication_total"
    assert wait_until(lambda: node.metric(failures, listener="SASL_PLAINTEXT"), "it is counted") == 1


def test_a_bootstrap_server_without_sasl_is_skipped(shell, admin, addresses):
    admin.run("user set alice", "right")
    options = f"-b {addresses['PLAINTEXT']},{addresses['SASL_PLAINTEXT']} {scram_options('right')}"
    wait_until(lambda: shell.attempt(f"topic list {options}").returncode == 0, "alice can authenticate")
