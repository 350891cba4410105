"""The procedures of the installed manual, as they are written, on machines that have the package."""
import containers
import error_lines
import network
import paths
from caller import PATIENCE
from node_access import output
from packaged_node import INSTALL, Unit
from servers import Servers, until

IDS = (1, 2, 3)
BOOTSTRAP = ",".join(f"node{node_id}:9092" for node_id in IDS)
VARIABLES = {"BOOTSTRAP": BOOTSTRAP, "BACKUP": "/var/backups/millrace", "METADATA": "/mnt/metadata", "PARTITION": 0}
STOP, START = "systemctl stop millrace\n", "systemctl start millrace\n"


def run_section(node: Unit, heading: str, page: str = "README.md", **variables: object) -> None:
    (block,) = node.blocks(page, heading)
    node.follow(block, NODE_ID=node.machine, **VARIABLES, **variables)
    node.shell('rm -rf "$DATA.old"')


def wait_until_healthy(node: Unit) -> None:
    node.shell(f"millrace cluster status --wait --timeout {PATIENCE:.0f}")


def repair_partitions(node: Unit) -> None:
    node.expect_errors(*error_lines.CORRUPT_REPLICA)
    for topic, fault, heading, kept in (
        ("corrupt", 'sed -i s/second/SECOND/ "$DATA"/corrupt-0/*.log', "Repair a corrupt partition", ["first", "third"]),
        ("lost", 'rm -r "$DATA/lost-0"', "Restart a lost partition", []),
    ):
        node.shell(f"kafka-topics.sh --create --topic {topic} --replica-assignment 1")
        node.shell(f"for value in first second third; do echo $value | millrace produce {topic}; done")
        node.follow(STOP + fault)
        run_section(node, heading, TOPIC=topic, OFFSET=3)
        wait_until_healthy(node)
        read = node.shell(f"echo new | millrace produce {topic} >&2; millrace consume {topic} -n {len(kept) + 1}")
        assert read.split() == [*kept, "new"], read


def standalone_procedures(node: Unit) -> None:
    """Formats a stopped node anew, with a file that names no data directory; then repairs and restores it."""
    node.shell('find "$DATA" -mindepth 1 -delete; millrace storage format --config "$CONFIG"; test -f "$DATA/meta.properties"')
    node.follow(START)
    wait_until_healthy(node)
    repair_partitions(node)
    for heading in ("Back up a node", "Restore a standalone node"):
        run_section(node, heading)
        wait_until_healthy(node)
    assert node.shell("millrace consume lost -n 1") == "new\n"


def install(servers: Servers, operator: str) -> list[Unit]:
    """The machines share /mnt."""
    shared = servers.directory / "shared"
    output(paths.ROOT / "deploy/package", paths.MILLRACE.parent, shared)
    hosts = "127.0.0.1 localhost\n" + "".join(f"{network.address_of(node_id)} node{node_id}\n" for node_id in IDS)
    nodes = [Unit(containers.layer(paths.ROOTFS, servers.directory / f"node{node_id}"), node_id, operator) for node_id in IDS]
    servers.processes += nodes
    for node in nodes:
        output("mount", "--bind", shared, node.root / "mnt")
        (node.root / "etc/hosts").write_text(hosts)
        (node.root / "etc/nsswitch.conf").write_text("hosts: files\n")
        node.shell(f"{INSTALL} /mnt/*.deb")
        node.shell(f'printf "%s\\n" millrace.shards={servers.options.shards} millrace.journal.bytes=8388608 >>"$CONFIG"')
    return nodes


def create_cluster(nodes: list[Unit]) -> str:
    """Returns the cluster's id."""
    settings, commands = nodes[0].blocks("cluster.md", "Create a cluster")
    names = ("CLUSTER_ID", *(f"DIRECTORY_{node_id}" for node_id in IDS))
    ids = {name: nodes[0].shell("millrace storage random-uuid").strip() for name in names}
    for name, value in ids.items():
        commands = commands.replace(name, value)
    for node in nodes:
        own = settings.replace("node.id=1", f"node.id={node.machine}").replace("//node1", f"//node{node.machine}")
        node.shell('echo "$SETTINGS" >>"$CONFIG"', SETTINGS=own)
        node.follow(commands)
    for node in nodes:
        wait_until_healthy(node)
    return ids["CLUSTER_ID"]


def wait_until_serving(node: Unit) -> None:
    listing = "kafka-cluster.sh list-endpoints || true"
    until(f"{node.name} is unfenced", lambda: node.name in node.shell(listing), PATIENCE, node)


def restore_cluster(nodes: list[Unit]) -> None:
    """The last node has the newest backup."""
    on_every_node, on_newest, on_others, after_each_start = nodes[0].blocks("README.md", "Restore a cluster")
    for node in nodes:
        node.kill()
        node.follow(on_every_node, **VARIABLES)
    for node in reversed(nodes):
        variables = VARIABLES | {"BOOTSTRAP": f"{nodes[-1].name}:9092"}
        node.follow(on_newest if node is nodes[-1] else on_others, **variables)
        wait_until_serving(node)
        node.follow(after_each_start, **variables)
    wait_until_healthy(nodes[0])


def recover_quorum(nodes: list[Unit], cluster_id: str) -> None:
    """All nodes but the first are lost, and return with new disks."""
    for node in nodes:
        node.kill()
    run_section(nodes[0], "Recover from quorum loss", "cluster.md")
    nodes[0].follow(START)
    wait_until_serving(nodes[0])
    for node in nodes[1:]:
        node.shell('find "$DATA" -mindepth 1 -delete')
        node.follow(f'millrace storage format --config "$CONFIG" --cluster-id {cluster_id} --no-initial-controllers\n{START}')
        wait_until_serving(node)
        node.shell('millrace controller add --config "$CONFIG"')
    wait_until_healthy(nodes[0])


def cluster_procedures(servers: Servers, operator: str) -> str:
    nodes = install(servers, operator)
    first = nodes[0]
    cluster_id = create_cluster(nodes)
    first.shell("millrace topic create kept -r 3; echo before | millrace produce kept")
    repair_partitions(first)
    for node in nodes:
        run_section(node, "Back up a node")
        wait_until_healthy(node)
    run_section(nodes[-1], "Restore a controller")
    restore_cluster(nodes)
    recover_quorum(nodes, cluster_id)
    assert "out of the cluster" in first.shell("millrace cluster decommission 3 --allow-fewer-replicas")
    assert first.shell("echo after | millrace produce kept >&2; millrace consume kept -n 2") == "before\nafter\n"
    return f"{operator} created a cluster, repaired and restored it, recovered its quorum, and added and removed nodes"
