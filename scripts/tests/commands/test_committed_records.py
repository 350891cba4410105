"""`millrace consume` prints committed records, says when an open transaction withholds some, and commits only for
`--group`."""

import subprocess

import pytest

from harness import TIMEOUT, millrace, run, wait_until
from tests.commands.command_line import CommandLine
from tests.commands.transactions import begin_and_produce, transactional_producer

WITHHELD = "an open transaction in orders-0 at offset 4"


@pytest.fixture
def shell(cluster):
    cluster.start()
    shell = CommandLine(cluster.directory, f"-b {cluster.bootstrap}")
    shell.create("orders")
    return shell


@pytest.fixture
def producer(cluster, shell):
    """It has aborted offset 0 and committed offset 2. Its transaction at 4 is open, and 5 is not transactional."""
    with transactional_producer(cluster, "shop") as producer:
        for value, end in (("cancelled", producer.abort_transaction), ("paid", producer.commit_transaction)):
            begin_and_produce(producer, "orders", value)
            end(TIMEOUT)
        begin_and_produce(producer, "orders", "pending")
        shell.run("produce orders", "later\n")
        yield producer


def test_uncommitted_records_are_printed_only_on_request_and_are_not_copied(cluster, shell, producer):
    for options in ("--until end", "--last 9", "--idle 1", "--from -2 --until end", "--until end -g readers"):
        result = shell.attempt(f"consume orders {options}", status=0)
        assert result.stdout == b"paid\n" and WITHHELD in result.stderr.decode(), result
    assert not shell.attempt("consume orders --until 4", status=0).stderr

    marked = "cancelled aborted\npaid \npending unstable\nlater \n"
    for options in ("--until end --uncommitted", "--last 9 --command-property isolation.level=read_uncommitted"):
        result = shell.attempt(rf"consume orders -f '%v %x\n' {options}", status=0)
        assert (result.stdout.decode(), result.stderr) == (marked, b"")
    everything = shell.run("consume orders --until end --uncommitted --json")
    shell.fails("produce copy --json", "line 1:", "marks it as uncommitted", data=everything)
    shell.run("produce copy --json", shell.run("consume orders --until end --json"))
    assert shell.run("consume copy --until end") == "paid\n"

    millrace("generate", "scripts", cluster.directory / "bin")
    script = [cluster.directory / "bin/kafka-console-consumer.sh", "--bootstrap-server", cluster.bootstrap]
    printed = run(*script, "--topic", "orders", "--from-beginning", "--max-messages", 4).stdout
    assert printed.split() == ["cancelled", "paid", "pending", "later"]


def test_a_consumer_says_which_transaction_it_waits_for_and_continues_after_it(shell, producer, directory):
    notices = directory / "notices"
    command = shell.command("consume orders --from end -n 2")
    with (
        notices.open("w") as errors,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=errors, env=shell.environment) as consumer,
    ):
        try:
            wait_until(lambda: f"Waiting for {WITHHELD}" in notices.read_text(), "the consumer says why it waits")
            producer.commit_transaction(TIMEOUT)
            assert consumer.communicate(timeout=TIMEOUT)[0] == b"pending\nlater\n"
        finally:
            consumer.kill()


def test_the_group_of_an_applications_properties_is_not_joined(shell):
    shell.run("produce orders", "a\nb\n")
    (shell.home / "application.properties").write_text("group.id=billing\n")
    consume = "consume orders --command-config application.properties"
    for limit in ("-n 2", "--until end"):
        assert shell.run(f"{consume} {limit}") == "a\nb\n"
    assert shell.rows("group list") == []
    shell.run(f"{consume} -n 1 --group billing")
    assert shell.column("group describe billing", "committed") == [1]
