"""The packages in a fresh Debian. TEST_OLD_BINARY may name the version that writes the data before the upgrade, TEST_COMPOSE a directory
with the examples that come with Apache Kafka's image."""
import functools
import os
import pathlib
import re
import shutil
import socket
from collections.abc import Iterator

import containers
import network
import paths
import wire
import yaml
from caller import PATIENCE
from containers import Container, Service
from node_access import http, output
from package_procedures import cluster_procedures, standalone_procedures
from packaged_node import INSTALL, Unit
from servers import Servers, main, until

DEPLOY = paths.ROOT / "deploy"


def check_load_generator(root: pathlib.Path) -> None:
    """The README's command, shortened, as an ordinary user while the service has the default ports; and the installed pages."""
    home = root / "home/newcomer"
    output("chroot", root, "useradd", "--create-home", "newcomer")
    files = set(home.iterdir())
    printed = output("chroot", "--userspec=newcomer:newcomer", root, "env", "-i", "-C", "/home/newcomer", "PATH=/usr/bin",
                     "millrace-bench", "headline", "--only", "small", "--scale", "0.3")
    for label in ("small records per CPU second", "small records per second"):
        assert re.search(rf"(?m)^ *{label} +(\* )?\d[^\n]*  \d", printed), f"no measured and published figure for {label}: {printed}"
    assert set(home.iterdir()) == files
    (unpacked,) = root.glob("opt/millrace-*")
    for pages in (unpacked / "share/doc/millrace", root / "usr/share/doc/millrace"):
        assert "millrace-bench headline" in (pages / "benchmarking.md").read_text()
        for page in ("README.md", "cluster.md", "benchmarking.md", "RESULTS.md"):
            links = re.findall(r"\]\(((?:\.\./(?:\.\./bench|deploy/docs)/)?[\w-]+\.md)", (pages / page).read_text())
            assert all((pages / link).exists() for link in links), f"{pages / page} links to a missing page: {links}"


def debian(servers: Servers) -> str:
    root = containers.layer(paths.ROOTFS, servers.directory / "root")
    servers.processes.append(unit := Unit(root))
    for name, version in (("old", ["0.0.1"]), ("new", [])):
        output(DEPLOY / "package", paths.MILLRACE.parent, root / name, *version)

    def inside(command: str) -> str:
        return output("chroot", root, "bash", "-ec", command)

    assert "ca-certificates" in inside("dpkg-deb --field /new/*.deb Depends")
    inside(f"{INSTALL} /old/*.deb; echo num.partitions=4 >>/etc/millrace/server.properties; test -f /usr/share/doc/millrace/copyright")
    if old := os.environ.get("TEST_OLD_BINARY"):
        shutil.copy(old, root / "usr/bin/millrace")
    unit.spawn()
    wire.wait_for_metadata(9092, PATIENCE, unit.alive)
    output("kcat", "-b", "127.0.0.1:9092", "-P", "-t", "kept", data="before\n")
    inside(f"cd /new; sha256sum -c SHA256SUMS; {INSTALL} *.deb; tar -C /opt -xf *.tar.gz")
    assert unit.stop()[0] == 0
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        os.chdir(root / "run")  # the whole path may be too long for a socket
        manager.bind("notify")
        os.chmod("notify", 0o666)
        manager.settimeout(PATIENCE)
        unit.spawn()
        assert manager.recv(100).strip() == b"READY=1"
    check_load_generator(root)
    assert inside("millrace consume kept -n 1") == "before\n"
    for scripts in ("/usr/lib/millrace/bin", "/opt/millrace-*/lib/millrace/bin"):
        assert "PartitionCount: 4" in inside(f"{scripts}/kafka-topics.sh --describe")
    assert "consume" in inside("zcat /usr/share/man/man1/millrace.1.gz")
    inside("grep num.partitions /etc/millrace/*; source /usr/share/bash-completion/completions/millrace; complete -p millrace")
    assert unit.stop()[0] == 0
    standalone_procedures(unit)
    assert unit.stop()[0] == 0
    inside("mkdir -p /etc/systemd/system/multi-user.target.wants; ln -s /usr/lib/systemd/system/millrace.service $_")
    inside("dpkg --purge millrace; test ! -e /usr/bin/millrace; test ! -e /etc/millrace; test -f /var/lib/millrace/meta.properties")
    inside("test ! -L /etc/systemd/system/multi-user.target.wants/millrace.service")
    return "installed, upgraded, repaired and restored as root, and purged without its data; the tarball's scripts and `headline` work"


def scenes() -> Iterator[list[Service]]:
    yield [Service(["plain"], {})]
    for file in sorted((paths.SCRIPTS / "configurations").glob("*.env")):
        if file.name.startswith(("apache", "testcontainers")):
            yield [Service(["broker", "c0ffee"], dict(re.findall(r"(?m)^(\w+)=(.*)$", file.read_text())))]
    for file in sorted(pathlib.Path(os.environ["TEST_COMPOSE"]).rglob("docker-compose.yml")) if "TEST_COMPOSE" in os.environ else []:
        yield [Service([it.get("hostname", name), name], it["environment"],
                       volumes={volume.split(":")[1]: file.parent / volume.split(":")[0] for volume in it.get("volumes", [])})
               for name, it in yaml.safe_load(file.read_text())["services"].items()]


def use(container: Container) -> None:
    """As health checks and people do, from within: by a listener for other containers, if there is one."""
    text = container.log.read_text()
    assert all(it in text for it in ("Transitioning from RECOVERY to RUNNING", "Kafka Server started", "epoll")), text
    listening = re.findall(r"(?m)^  listening .*?(\S+:\d+)( \(SSL\))?$", text)
    address, has_tls = min(listening, key=lambda it: it[0].startswith("localhost"))
    target = ["--bootstrap-server", address]
    if has_tls:
        secrets = container.root / "etc/kafka/secrets"
        target += ["--command-property", "security.protocol=SSL", "ssl.endpoint.identification.algorithm="]
        for store, file in (("keystore", "kafka01.keystore.jks"), ("truststore", "kafka.truststore.jks")):
            password = (secrets / f"kafka_{store}_creds").read_text().strip()
            target += [f"ssl.{store}.location=/etc/kafka/secrets/{file}", f"ssl.{store}.password={password}"]
    output(*container.within("/opt/kafka/bin/kafka-broker-api-versions.sh", *target))
    target += ["--topic", "t"]
    output(*container.within("kafka-topics", "--create", "--if-not-exists", *target))
    output(*container.within("kafka-console-producer.sh", *target), data="hello\n")
    assert output(*container.within("kafka-console-consumer.sh", "--from-beginning", "--max-messages=1", "--group=g", *target)) == "hello\n"


def image(servers: Servers) -> str:
    built, count = containers.image(servers), 0
    generator = ["chroot", f"--userspec={containers.STAGE['USER']}:0", built, "env", "-i", containers.STAGE["ENV"], "millrace-bench"]
    assert "production-lz4" in output(*generator, "list")
    for services in scenes():
        started = containers.start(servers, built, services)
        for it in started:
            until(f"{it.name} is ready", lambda it=it: http("/readyz", at=it.http)[0] == 200 and "Server started" in it.log.read_text(),
                  2 * PATIENCE, *started)
        use(started[-1])
        assert started[-1].stop()[0] == 0
        for it in started:
            it.kill()
            it.log.unlink()
        count += 1
    return f"{count} sets of containers start without io_uring or root, and serve the scripts within"


network.Network(list(range(1, 7)))
PROCEDURES = {f"as-{user}": functools.partial(cluster_procedures, operator=user) for user in ("root", "millrace")}
main(__doc__, {"debian": debian, "image": image, **PROCEDURES})
