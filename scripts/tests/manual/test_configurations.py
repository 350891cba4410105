"""Single-node configurations from images, charts, operators and tutorials, in harness/configurations/.

A file's first comments give the expected results:

    #: client PORT HOST:PORT    the address advertised to a client that connects to PORT; `here` is this machine's name
    #: variable NAME=VALUE      sets an environment variable
    #: reported NAME...         the settings that the log must report, once, as ignored or changed

Ports are replaced by free ones, and directories by scratch directories. Advertised hosts need not exist: the client
connects to the loopback address and only compares the advertised one."""

import collections
import re
import socket

import pytest

import paths
from harness import TIMEOUT, Admin, Connection, Node, batches, messages, record_batch, run, wait_until

CONFIGURATIONS = paths.SCRIPTS / "harness/configurations"
PORT = re.compile(r"(://[^\s,]*?:)(\d+)(?=[\s,\\]|$)")
LINE_WITH_DIRECTORIES = re.compile(r"^[\w.]*log[._]dirs?\s*[=:].*", re.MULTILINE | re.IGNORECASE)
START_OF_PATH = re.compile(r"(?<=[=:,\s])/")
# `name (server.properties:3)`, `name (environment KAFKA_X)`, `environment KAFKA_X`
REPORTED = re.compile(r"([\w.-]+) \((?:environment \w+|command line [\w-]+|[^()]*:\d+)\)|environment (\w+)(?=[,:])")
LOGGER = "millrace::config: "
ENCODING = "latin-1"  # keeps every byte as it is


class ConfiguredNode(Node):
    """It has only these variables and arguments."""

    variables = ()
    arguments = ()

    def millrace(self, *arguments):
        return ["env", "-i", f"--chdir={self.log.parent}", *self.variables, str(paths.MILLRACE), *arguments]

    def command(self):
        return self.millrace("start", *self.arguments)

    def wait_until_ready(self, timeout=TIMEOUT):
        wait_until(Admin([self]).broker_ids, f"{self.name} serves clients", timeout, backoff=0.05, retry_on=(OSError,))


def comments(text, key):
    return re.findall(rf"(?m)^#: {key} (.*?)\r?$", text)


def relocate(text, ports, directory):
    text = PORT.sub(lambda found: f"{found[1]}{ports[found[2]]}", text)
    return LINE_WITH_DIRECTORIES.sub(lambda line: START_OF_PATH.sub(lambda _: f"{directory}/", line[0]), text)


def check_client(port, host, advertised_port, topic):
    hosts = {socket.gethostname(), socket.getfqdn()} if host == "here" else {host}
    with Connection(port) as connection:
        [broker] = connection.checked_call("Metadata", 1, {"topics": []})["brokers"]
        assert broker["host"] in hosts and broker["port"] == advertised_port, broker
        connection.checked_call("CreateTopics", 4, messages.create_topics(topic))
        produced = connection.produce(topic, 0, record_batch([b"value"]))
        assert (produced["error_code"], produced["base_offset"]) == (0, 0)
        fetched = connection.fetch(topic, {0: 0})[0]
        assert fetched["error_code"] == 0
        assert [batch.base_offset for batch in batches(fetched["records"])] == [0]


def reported_settings(node):
    lines = [line.partition(LOGGER)[2] for line in node.log_lines(LOGGER)]
    return sorted(name or variable for line in lines for name, variable in REPORTED.findall(line))


@pytest.mark.parametrize("name", sorted(file.name for file in CONFIGURATIONS.iterdir()))
def test_it_serves_and_logs_ignored_settings(cluster, directory, name):
    ports = collections.defaultdict(cluster.reserve_port)
    text = relocate((CONFIGURATIONS / name).read_bytes().decode(ENCODING), ports, directory)
    clients = [re.fullmatch(r"(\d+) (.*):(\d+)", comment).groups() for comment in comments(text, "client")]
    node = cluster.add(node_type=ConfiguredNode)
    node.port = ports[clients[0][0]]
    node.variables = comments(text, "variable")
    if name.endswith(".env"):
        node.variables += [line for line in text.splitlines() if line and not line.startswith("#")]
        run(*node.millrace("storage", "format-if-new"))  # as the image does
    else:
        file = directory / "server.properties"
        file.write_bytes(text.encode(ENCODING))
        node.arguments = [str(file)]
        option = ["--standalone"] if "controller.quorum.bootstrap.servers" in text else []
        run(*node.millrace("storage", "format", "--config", file, *option))
    node.start()
    for number, (port, host, advertised_port) in enumerate(clients):
        check_client(ports[port], host, ports[advertised_port], f"topic-{number}")
    assert node.stop()[0] == 0
    assert reported_settings(node) == sorted(" ".join(comments(text, "reported")).split())
