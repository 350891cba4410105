"""The procedures of deploy/docs/securing.md, run as they are written on three nodes under load."""
import functools
import shutil

import acls
import servers
from caller import soon
from procedure_checks import admin, check_leader_addresses, check_secured, decoys
from procedure_load import GROUP, PARTITIONS, TOPIC, Load, Settings
from procedure_page import CONTROLLER, QUORUM, Machine, Node, Site, blocks
from servers import Servers

VOTERS, BOOTSTRAP_SERVERS = "controller.quorum.voters", "controller.quorum.bootstrap.servers"
# The cluster of "Create a cluster" in deploy/docs/cluster.md, from which the second procedure starts.
PLAINTEXT_NODE = """node.id=$ID
process.roles=broker,controller
log.dirs=/var/lib/millrace
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
advertised.listeners=PLAINTEXT://$HOST:9092,CONTROLLER://$HOST:9093
controller.listener.names=CONTROLLER
default.replication.factor=3
min.insync.replicas=2
"""
DYNAMIC_QUORUM = f"{BOOTSTRAP_SERVERS}=node1.example.com:9093,node2.example.com:9093,node3.example.com:9093"
STATIC_QUORUM = f"{VOTERS}=1@node1.example.com:9093,2@node2.example.com:9093,3@node3.example.com:9093"
PLAINTEXT_CLIENT = "bootstrap.servers=node1.example.com:9092,node2.example.com:9092,node3.example.com:9092"
# Made without credentials, while that is possible; the last step must show them.
STRANGERS_CHANGES = """ALTER="kafka-configs.sh --bootstrap-server $HOST:9092 --alter --entity-type brokers"
$ALTER --entity-default --add-config max.connections.per.ip=1234
$ALTER --entity-name 2 --add-config max.connections=4321
"""


def only(heading: str, language: str) -> str:
    (block,) = blocks(heading, language)
    return block


def first_settings(heading: str) -> str:
    return only("Common settings", "properties") + only(heading, "properties")


def copy(name: str, source: Machine, target: Machine) -> None:
    shutil.copy(source.home / name, target.home)


def install_certificates(site: Site, node: Node) -> None:
    for name in ("ca.pem", f"node{node.node_id}.pem"):
        copy(name, site.outside, node)
    node.run(only("Install the certificates", "sh"))


def create_application(site: Site) -> Settings:
    """Returns the settings of its clients."""
    site.nodes[0].run(only("Create users and ACLs", "sh"))
    for node in site.brokers:  # a script can be faster than the replication of the last ACL
        acls.wait_for(admin(node), acls.Acl("User:shop", acls.Operation.READ, acls.Kind.GROUP, GROUP))
    _, librdkafka = blocks("Connect the clients", "properties")
    settings = site.outside.settings(librdkafka)
    return settings | {"ssl.ca.location": str(site.outside.home / settings["ssl.ca.location"])}


def format_and_start(site: Site, generate_ids: str, on_each_node: str) -> None:
    first, *others = site.nodes
    first.run(generate_ids)
    for node in others:
        copy("cluster.env", first, node)
    for node in site.nodes:
        node.follow(on_each_node)


def new_cluster(run: Servers, is_separate: bool = False) -> str:
    site = Site(run, is_separate)
    site.outside.run(only("Create the certificates", "sh"))
    for node in site.nodes:
        install_certificates(site, node)
        node.configure(node.settings(first_settings("1. Configure the nodes")))
    format_and_start(site, *blocks("2. Format and start the nodes", "sh"))
    site.nodes[0].run(only("3. Create topics, users and ACLs", "sh"))
    with Load(create_application(site)) as load:
        load.check_progress("the clients have connected")
        check_secured(site)
        load.check_progress("the checks")
        records = load.finish()
    before = decoys(site)
    for node in site.nodes:
        node.kill()
    for node in site.nodes:
        node.spawn()
    for node in site.nodes:
        node.wait_for_start(2)
    assert decoys(site) == before, "the decoys changed when all nodes were killed"
    return f"{records} records; SCRAM decoys are the same on all nodes and after a kill of all"


def start_plaintext_cluster(site: Site, is_static: bool) -> None:
    for node in site.nodes:
        node.configure(node.settings(PLAINTEXT_NODE + (STATIC_QUORUM if is_static else DYNAMIC_QUORUM)))
    if is_static:
        for node in site.nodes:
            node.spawn()
    else:
        generate_ids, on_each_node = blocks("2. Format and start the nodes", "sh")
        format_and_start(site, generate_ids.replace(f":{QUORUM}", f":{CONTROLLER}"), on_each_node)
    for node in site.nodes:
        node.wait_for_start(1)
    site.nodes[0].run(f'millrace topic create {TOPIC} --partitions {PARTITIONS} --bootstrap-server "$HOST:9092"')


def open_secured_listeners(site: Site, is_static: bool) -> None:
    heading = "1. Open the secured listeners"
    restart, wait_for_address = blocks(heading, "sh")
    site.outside.run(only("Create the certificates", "sh"))
    for node in site.nodes:
        install_certificates(site, node)
        node.configure(node.settings(first_settings(heading)))
        node.follow(restart if is_static or node not in site.controllers else restart + wait_for_address)


def move_nodes(site: Site, is_static: bool) -> None:
    heading = "2. Move the traffic between nodes"
    lines, voters = blocks(heading, "properties")
    if is_static:
        lines = "".join(lines.splitlines(keepends=True)[:-1]) + voters
    for node in site.nodes:
        node.configure(node.settings(lines))
        node.follow(only(heading, "sh"))


def move_clients(site: Site, load: Load) -> None:
    def old_connections() -> str:
        return "".join(node.run(only("3. Move the clients", "sh")) for node in site.nodes)
    assert old_connections(), "the page's command does not show the clients of the PLAINTEXT listener"
    load.move(create_application(site))
    soon("nothing is connected to the old ports", lambda: not old_connections())


def close_plaintext_listeners(site: Site) -> None:
    heading = "4. Close the PLAINTEXT listeners"
    for node in site.nodes:
        node.configure(node.settings(only(heading, "properties")))
        node.follow(only(heading, "sh"))


def running_cluster(run: Servers, is_static: bool, is_separate: bool = False) -> str:
    site = Site(run, is_separate)
    start_plaintext_cluster(site, is_static)
    with Load(site.outside.settings(PLAINTEXT_CLIENT)) as load:
        load.check_progress("the clients have connected")
        open_secured_listeners(site, is_static)
        load.check_progress("step 1")
        check_leader_addresses(site)
        move_nodes(site, is_static)
        load.check_progress("step 2")
        check_leader_addresses(site)
        move_clients(site, load)
        before = decoys(site)
        site.nodes[0].run(STRANGERS_CHANGES)
        close_plaintext_listeners(site)
        load.check_progress("step 4")
        assert decoys(site) == before, "the decoys changed in a rolling restart"
        listed = site.nodes[0].run(only("5. Review users and ACLs", "sh"))
        assert "user-principal 'shop'" in listed and "principal=User:shop" in listed, listed
        assert "max.connections.per.ip=1234" in listed and "max.connections=4321" in listed, listed
        check_secured(site)
        records = load.finish()
    restarts = sum(node.starts() - 1 for node in site.nodes)
    return f"{records} records through {restarts} restarts; SCRAM decoys are the same on all nodes and after a rolling restart"


PARTS = {
    "new": new_cluster,
    "running": functools.partial(running_cluster, is_static=False),
    "running-static": functools.partial(running_cluster, is_static=True),
    "new-separate": functools.partial(new_cluster, is_separate=True),
    "running-separate": functools.partial(running_cluster, is_static=False, is_separate=True),
    "running-separate-static": functools.partial(running_cluster, is_static=True, is_separate=True),
}

if __name__ == "__main__":
    servers.main(__doc__, PARTS)
