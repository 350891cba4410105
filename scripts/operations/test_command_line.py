"""Millrace's own commands as an operator uses them: profiles, messages, records, transactions, controllers and partial failures."""
import pathlib
import re
import subprocess

import paths
from caller import soon
from cluster import Cluster
from command_line import CommandLine, json_lines
from command_line_access import access
from command_line_records import records
from node_access import http, output
from servers import Servers, main


def local_cluster(servers: Servers) -> str:
    shell = CommandLine(servers.directory)
    command = shell.command(f"cluster up --port {paths.FIRST_PORT} --override controller.quorum.auto.join.enable=false")
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, cwd=servers.directory) as process:
        try:
            assert process.stdout
            banner = ""
            while "Ctrl-C" not in banner:
                line = process.stdout.readline()
                assert line, banner
                banner += line
            nodes = re.findall(r"node \d +console http://(\S+) +log (\S+)", banner)
            assert len({address for address, _ in nodes}) == 3, banner
            for address, log in nodes:
                assert http("/healthz", at=address)[0] == 200 and (servers.directory / log).stat().st_size > 0
            bootstrap = re.findall(r"bootstrap +(\S+)", banner)[0]
            check_controllers(shell.with_options(f"-b {bootstrap}"), servers.directory / "millrace-cluster/nodes")
        finally:
            process.terminate()
    return "a console and a log for each node; a controller is removed and added again"


def check_controllers(shell: CommandLine, nodes: pathlib.Path) -> None:
    def with_state(*states: str) -> list[int]:
        return sorted(row["node"] for row in json_lines(shell.attempt("controller list --json").stdout) if row["state"] in states)

    soon("all nodes are voters", lambda: with_state("leader", "follower") == [1, 2, 3])
    shell.fails("controller remove 7", "node 7 is not a voter; the voters are")
    follower = with_state("follower")[0]
    listener = re.findall(r"CONTROLLER://\S+", (nodes / f"{follower}/server.properties").read_text())[0]
    shell.fails(f"controller add {follower} --listener {listener}", "is a voter already")
    config = nodes / "controller.properties"
    config.write_text((nodes / f"{follower}/server.properties").read_text() + f"log.dirs={nodes / str(follower) / 'data'}\n")
    for arguments in (f"{follower} --listener {listener}", f"--config {config}"):
        shell.run(f"controller remove {follower}")
        soon("it is an observer", lambda: with_state("observer") == [follower])
        shell.run(f"controller add {arguments}")
        soon("it is a voter again", lambda: with_state("leader", "follower") == [1, 2, 3])
    (leader,) = with_state("leader")
    removed = shell.attempt(f"controller remove {leader} --unregister")
    assert (removed.returncode, removed.stderr) == (0, b""), removed  # a warning would say that it is still registered
    soon("the former leader is an observer", lambda: with_state("observer") == [leader])


def partial_results(servers: Servers) -> str:
    """Each of two brokers has one partition. The second first advertises a port on which nothing listens, and then stops."""
    common = {"millrace.http.listener": "off", "offsets.topic.num.partitions": 1, "group.initial.rebalance.delay.ms": 0}
    with Cluster(servers.directory) as cluster:
        first = cluster.controller("millrace", 1, **common).start()
        shell = CommandLine(servers.directory, f"-b {first.bootstrap}")
        shell.run("produce orders", "kept\n")
        shell.run("consume orders -g billing --until end")
        second = cluster.broker("millrace", 2, **common).start()
        CommandLine(servers.directory).run("generate scripts bin")
        grow = ["--bootstrap-server", first.bootstrap, "--alter", "--topic", "orders", "--partitions", 2, "--replica-assignment", "1,2"]
        output(servers.directory / "bin/kafka-topics.sh", *grow)
        soon("both partitions have leaders", lambda: shell.column("topic describe orders", "end") == [1, 0])
        shell.run("group reset billing -t orders --to end --execute")

        second.stop()
        second.settings["advertised.listeners"] = f"PLAINTEXT://127.0.0.1:{second.port + 1}"
        second.start()
        soon("the second leads again", lambda: b'"leader":2' in shell.attempt("topic describe orders --json").stdout)
        for command, name, expected in (
                ("topic describe orders", "end", [1, None]),
                ("topic size orders", "partitions", [2]),
                ("group list", "group", ["billing"]),
                ("group describe billing", "lag", [0, None]),
                ("consume orders --last 5", "value", ["kept"]),
                ("consume orders --until end", "value", ["kept"])):
            rows = json_lines(shell.fails(f"{command} --json", "broker 2", "Connection refused"))
            assert [row[name] for row in rows] == expected, (command, rows)
        assert b"billing" in shell.fails("top -n 1 --interval 1", "broker 2")

        second.stop()
        soon("the partition is offline", lambda: shell.column("topic list", "offline")[-1] == 1)
        assert shell.column("topic describe orders", "end") == [1, None]
        for options in ("--last 5", "--until end"):
            assert shell.fails(f"consume orders {options}", "were not read: 1") == b"kept\n"
        assert shell.fails("consume orders -p 1 --until end", "were not read: 1") == b""
        shell.fails("group reset billing --to start", '"orders-1" have no leader')
        assert shell.run("consume orders -n 1") == "kept\n"
    return "with a broker unreachable or a partition offline, commands print the rest and name what is missing"


main(__doc__, {"access": access, "records": records, "local-cluster": local_cluster, "partial-results": partial_results})
