"""Parts of test_command_line.py: wrong ports, profiles, users, quotas and denials, on a broker with a listener of each protocol."""
import pathlib
import stat

import confluent_kafka
import paths
from caller import soon
from certificates import Authority
from command_line import CommandLine, json_lines
from node_access import HTTP, output
from servers import Servers

PLAINTEXT, SSL, SASL_SSL, SASL_PLAINTEXT, CONTROLLER, UNUSED = (f"127.0.0.1:{paths.FIRST_PORT + index}" for index in range(6))
PASSWORD = ' a "quoted\\ pässword; '


def start_broker(servers: Servers) -> Authority:
    """ANONYMOUS, the user of the plaintext listener, may do everything."""
    authority = Authority(servers.directory / "certificates")
    listeners = {"PLAINTEXT": PLAINTEXT, "SSL": SSL, "SASL_SSL": SASL_SSL, "SASL_PLAINTEXT": SASL_PLAINTEXT, "CONTROLLER": CONTROLLER}
    login = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
    servers.broker(settings={
        "node.id": 1, "process.roles": "broker,controller", "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{CONTROLLER}", "cluster.id": "MkU3OEVBNTcwNTJENDM2Qg",
        "listeners": ",".join(f"{name}://{address}" for name, address in listeners.items()),
        "listener.security.protocol.map": ",".join(f"{name}:{name.replace('CONTROLLER', 'PLAINTEXT')}" for name in listeners),
        "millrace.http.listener": HTTP, "offsets.topic.num.partitions": 2, "offsets.topic.replication.factor": 1,
        "transaction.state.log.num.partitions": 2, "transaction.state.log.replication.factor": 1, "transaction.state.log.min.isr": 1,
        "ssl.keystore.type": "PEM", "ssl.keystore.location": authority.sign("server", "/CN=broker"),
        "ssl.truststore.type": "PEM", "ssl.truststore.location": authority.certificate, "listener.name.ssl.ssl.client.auth": "requested",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        **{f"listener.name.{name}.scram-sha-512.sasl.jaas.config": login for name in ("sasl_ssl", "sasl_plaintext")},
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS"})
    return authority


def access(servers: Servers) -> str:
    authority = start_broker(servers)
    shell = CommandLine(servers.directory)
    admin = shell.with_options(f"-b {PLAINTEXT}")
    check_mistyped_commands(shell)
    check_wrong_ports(shell, authority)
    check_confirmations(admin)
    check_users(admin)
    check_quotas(admin)
    check_profiles(shell, servers.directory)
    check_denials(shell.with_options("--profile alice"), admin, authority)
    check_hidden_transaction(shell.with_options("--profile alice"), admin)
    return "mistyped commands, wrong ports, confirmations, users, quotas, profiles and denials"


def check_mistyped_commands(shell: CommandLine) -> None:
    shell.fails("topics list", "Did you mean `millrace topic list`?", status=2)
    shell.fails("status", "Did you mean `millrace cluster status`?", status=2)
    shell.fails("absent.properties", "cannot read absent.properties", status=2)


def check_wrong_ports(shell: CommandLine, authority: Authority) -> None:
    tls = (f"--command-property security.protocol=SSL --command-property ssl.truststore.type=PEM "
           f"--command-property ssl.truststore.location={authority.certificate}")
    sasl = ("--command-property security.protocol=SASL_PLAINTEXT --command-property sasl.mechanism=PLAIN --command-property "
            "'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\" password=\"b\";'")
    for command in ("topic list", "cluster status", "migrate check"):
        for options, message in (
                (f"-b {SSL}", "this port speaks TLS"),
                (f"-b {HTTP}", "this port speaks HTTP"),
                (f"-b {HTTP} {tls}", "this port speaks HTTP"),
                (f"-b {PLAINTEXT} {tls}", "this port does not speak TLS"),
                (f"-b {SASL_PLAINTEXT}", "this port requires SASL (SCRAM-SHA-512)"),
                (f"-b {SASL_SSL} {tls}", "this port requires SASL (SCRAM-SHA-512)"),
                (f"-b {PLAINTEXT} {sasl}", "this port does not use SASL"),
                (f"-b {UNUSED}", "Connection refused")):
            done = shell.attempt(f"{command} {options}")
            assert done.returncode != 0 and (done.stdout + done.stderr).decode().count(message) == 1, (message, done)
    for command in ("topic list", "cluster status --wait"):
        shell.fails(f"{command} -b {CONTROLLER}", "this port is a controller listener")
    shell.fails(f"cluster status --wait -b {SASL_PLAINTEXT}", "this port requires SASL")
    shell.fails(f"cluster status --wait -b {PLAINTEXT} {tls}", "this port does not speak TLS")
    soon("-b works for cluster status", lambda: shell.attempt(f"cluster status -b {PLAINTEXT}").returncode == 0)


def check_confirmations(admin: CommandLine) -> None:
    assert admin.on_terminal("topic create orders") == "Created topic orders.\n"
    assert admin.on_terminal("config set topic orders retention.ms=9000000") == "Updated retention.ms of topic orders.\n"
    assert admin.on_terminal("acl add User:bob read topic orders") == "Added: allow User:bob read on topic orders from host *.\n"
    assert admin.run("topic create quiet") == ""
    warned = admin.attempt("acl add user:alice read topic orders")
    assert warned.returncode == 0 and b"did you mean User:alice?" in warned.stderr, warned
    assert admin.column("topic describe --command-property client.id=mine orders", "partition") == [0]
    admin.run("config set topic orders retention.ms=9000000 --command-property client.id=mine request.timeout.ms=30000")
    admin.fails("topic delete absent quiet", 'topic "absent"')
    soon("the other topic is deleted", lambda: admin.column("topic list", "topic") == ["orders"])


def check_users(admin: CommandLine) -> None:
    def credentials() -> list[tuple[str, str, int]]:
        return sorted((row["user"], row["mechanism"], row["iterations"]) for row in admin.rows("user list"))

    shown = admin.on_terminal("user set alice", "first", "first")
    assert shown.endswith("Created user alice for SCRAM-SHA-512.\n") and "first" not in shown, shown
    admin.run("user set bob -m SCRAM-SHA-256 -m scram-sha-512 --iterations 5000", "secret\n")
    admin.fails("user set carol", "the password is empty")
    soon("the users exist", lambda: len(credentials()) == 3)
    admin.run("user set alice", f"{PASSWORD}\r\n")
    admin.run("user set bob", "changed")
    admin.run("user delete bob -m SCRAM-SHA-512")
    soon("one credential is gone", lambda: credentials() == [("alice", "SCRAM-SHA-512", 4096), ("bob", "SCRAM-SHA-256", 5000)])
    admin.run("user delete bob")
    admin.fails("user delete carol", 'there is no SCRAM user "carol"')
    soon("bob is gone", lambda: len(credentials()) == 1)


def check_quotas(admin: CommandLine) -> None:
    def quotas() -> set[tuple[str | None, str | None, str, float]]:
        return {(row["user"], row["client"], row["quota"], row["limit"]) for row in admin.rows("quota list")}

    admin.run("quota set --user bob producer_byte_rate=1.5MiB request_percentage=50")
    admin.run("quota set --user bob --default-client consumer_byte_rate=2000")
    soon("the quotas are set", lambda: len(quotas()) == 3)
    admin.run("quota delete --user bob request_percentage")
    expected = {("bob", None, "producer_byte_rate", 1_572_864), ("bob", "(default)", "consumer_byte_rate", 2000)}
    soon("one quota is deleted", lambda: quotas() == expected)
    admin.run("quota delete --user bob")
    soon("only that of the client is left", lambda: [quota[1] for quota in quotas()] == ["(default)"])
    admin.fails("quota delete --user carol", "user carol has no quota")
    admin.fails("quota set --user '' producer_byte_rate=1", status=2)
    admin.fails("quota set producer_byte_rate=1", status=2)


def check_profiles(shell: CommandLine, directory: pathlib.Path) -> None:
    """Alice may describe no topic, so a list of topics shows whose credentials were used."""
    def topics(options: str = "", **variables: str) -> list[str]:
        return shell.with_options(options, **variables).column("topic list", "topic")

    shell.run(f"profile set alice -b {SASL_SSL} --ca certificates/ca.pem --user alice", PASSWORD)
    shell.run(f"profile set admin -b {PLAINTEXT}")
    shell.run("profile use alice")
    file = pathlib.Path(shell.run("profile path").strip())
    assert [stat.S_IMODE(path.stat().st_mode) for path in (file, file.parent)] == [0o600, 0o700]
    shown = {row["property"]: row["value"] for row in shell.rows("profile show")}
    assert shown["sasl.jaas.config"] == "[hidden]" and shown["ssl.truststore.location"] == str(directory / "certificates/ca.pem"), shown
    assert [(row["profile"], row["in_use"]) for row in shell.rows("profile list")] == [("admin", False), ("alice", True)]

    assert topics() == [] and topics("--profile admin") == topics(MILLRACE_PROFILE="admin") == ["orders"]
    assert topics("--profile alice", MILLRACE_PROFILE="admin") == topics(f"--profile alice -b {SASL_SSL}") == []
    # With the profile's TLS or SASL, the plaintext listener would refuse these.
    assert topics(f"-b {PLAINTEXT}") == topics(f"--command-property bootstrap.servers={PLAINTEXT}", MILLRACE_PROFILE="alice") == ["orders"]
    shell.fails(f"topic list --profile alice -b {SASL_PLAINTEXT}", f"which are not sent to {SASL_PLAINTEXT}")
    shell.fails("topic list --profile absent", "there are admin, alice")
    shell.fails("profile set typo -b localhost", 'the bootstrap server "localhost" is not HOST:PORT')
    shell.fails(f"profile set typo -b {SSL} --command-property security.protocol=TLS", "expected PLAINTEXT, SSL")
    assert b'joins group "billing"' in shell.attempt(f"profile set app -b {PLAINTEXT} --command-property group.id=billing").stderr
    shell.run("profile delete app")
    shell.fails(f"profile set ../outside -b {PLAINTEXT}", "is not a profile name")
    shell.with_options("", MILLRACE_PROFILE="admin").run("config")  # the variable is no setting of a broker

    shell.run("generate scripts bin")
    script = ["env", f"HOME={directory}", "MILLRACE_PROFILE=alice", directory / "bin/kafka-topics.sh", "--list"]
    assert output(*script, "--bootstrap-server", PLAINTEXT) == "orders\n"
    assert output(*script, "--bootstrap-server", SASL_SSL, "--command-config", file).strip() == ""

    file.chmod(0o644)
    shell.fails("topic list", "chmod 600")
    assert [row["profile"] for row in json_lines(shell.fails("profile list --json", "chmod 600"))] == ["admin"]
    file.chmod(0o600)
    shell.run("profile use admin")
    shell.run("profile delete admin")
    shell.fails("profile show", "no profile is in use")


def check_denials(alice: CommandLine, admin: CommandLine, authority: Authority) -> None:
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
            ("controller list", "Describe on the cluster")):
        alice.fails(command, f"User:alice is not authorized for {denied}")
    admin.run("acl add User:alice read topic '*'")
    soon("the ACL applies", lambda: alice.column("topic list", "topic") == ["orders"])
    alice.fails("consume orders -g billing", 'User:alice is not authorized for Read on group "billing"')
    alice.fails("produce orders", 'User:alice is not authorized for Write on topic "orders"', data="a\n")
    alice.fails("produce absent", 'User:alice is not authorized for Create on topic "absent"', data="a\n")
    store = authority.sign("carol", "/CN=carol", usage="client")
    keys = f"--command-property ssl.keystore.type=PEM --command-property ssl.keystore.location={store}"
    alice.with_options("").run(f"profile set carol -b {SSL} --ca {authority.certificate} {keys}")
    alice.with_options("--profile carol").fails("acl list", "User:CN=carol is not authorized for Describe on the cluster")


def check_hidden_transaction(alice: CommandLine, admin: CommandLine) -> None:
    """A transaction whose id the user may not describe does not count as hanging."""
    producer = confluent_kafka.Producer({"bootstrap.servers": PLAINTEXT, "transactional.id": "hidden", "log_level": 0})
    producer.init_transactions(60)
    producer.begin_transaction()
    producer.produce("orders", "open", partition=0)
    assert producer.flush(60) == 0
    admin.run("acl add User:alice alter cluster kafka-cluster")
    for command in ("transaction find-hanging --older-than 0s", "transaction abort -t orders -p 0 --start-offset 0"):
        alice.fails(command, 'User:alice is not authorized for Describe on transactional id "*"')
    producer.commit_transaction(60)
    assert admin.run("consume orders -n 1 --idle 30 --command-property isolation.level=read_committed") == "open\n"
