"""The old clients, how to start each, and what each can do without a Fetch below version 4."""

import dataclasses

import paths

DRIVERS = paths.SCRIPTS / "clients/old"
INSTALLED = paths.CACHE / "old-clients"
ALL_CODECS = ("none", "gzip", "snappy", "lz4")
ADMINISTRATION = ("create", "configs", "delete")
WITHOUT_FETCH = ("offsets", "commit")
WITH_FETCH = ("offsets", "consume")


@dataclasses.dataclass
class Client:
    # It takes `BOOTSTRAP ACTION TOPIC [CODEC]`.
    command: list[str]
    codecs: tuple[str, ...]
    actions: tuple[str, ...]


def python(package, library):
    interpreter = ["env", f"PYTHONPATH={INSTALLED / package}", f"{INSTALLED}/python/bin/python"]
    return [*interpreter, f"{DRIVERS}/python/driver.py", library]


def java(version):
    class_path = f"{INSTALLED}/java-{version}/*:{INSTALLED}/classes"
    return ["java", "-Xmx128M", "-XX:TieredStopAtLevel=1", "-cp", class_path, "OldDriver"]


def node(library):
    return ["env", f"NODE_PATH={INSTALLED}/node/node_modules", "node", f"{DRIVERS}/node/driver.js", library]


def sarama(release, kafka_version):
    return [f"{INSTALLED}/sarama-{release}", kafka_version]


CLIENTS = {
    **{
        f"librdkafka-{version}": Client(
            python(f"confluent-kafka-{version}", "librdkafka"), ALL_CODECS, WITH_FETCH + ADMINISTRATION
        )
        for version in ("0.11.6", "1.0.1", "1.7.0")
    },
    "kafka-python-1.3.5": Client(python("kafka-python-1.3.5", "kafka-python"), ALL_CODECS[:3], WITHOUT_FETCH),
    **{
        f"kafka-python-2.0.2@{version}": Client(
            python("kafka-python-2.0.2", f"kafka-python@{version}"), ALL_CODECS[:3], WITHOUT_FETCH
        )
        for version in ("0.9", "0.10.1")
    },
    "pykafka-2.8.0": Client(python("pykafka-2.8.0", "pykafka"), ALL_CODECS[:3], WITHOUT_FETCH),
    "java-0.10.0.1": Client(java("0.10.0.1"), ALL_CODECS, WITHOUT_FETCH),
    "java-0.10.2.2": Client(java("0.10.2.2"), ALL_CODECS, WITHOUT_FETCH),
    "java-0.11.0.3": Client(java("0.11.0.3"), ALL_CODECS[:1], WITH_FETCH + ADMINISTRATION),
    # Outside a consumer group these two commit with OffsetCommit 0, which needs ZooKeeper.
    "kafka-node-5.0.0": Client(node("kafka-node"), ALL_CODECS[:2], ("offsets", "create", "configs")),
    "no-kafka-3.4.3": Client(node("no-kafka"), ALL_CODECS[:2], ("offsets",)),
    "kafka-go-0.4.25": Client([f"{INSTALLED}/kafka-go"], ALL_CODECS, (*WITH_FETCH, "create", "delete")),
    "sarama-1.26.4": Client(sarama("1.26.4", "default"), ALL_CODECS[:3], WITHOUT_FETCH),
    "sarama-1.38.1@0.10.2": Client(sarama("1.38.1", "0.10.2.0"), ALL_CODECS, (*WITHOUT_FETCH, "create", "delete")),
    "sarama-1.38.1@0.11": Client(sarama("1.38.1", "0.11.0.0"), ALL_CODECS, WITH_FETCH + ADMINISTRATION),
    "sarama-1.38.1": Client(sarama("1.38.1", "default"), ALL_CODECS, WITH_FETCH + ADMINISTRATION),
    "sarama-1.38.1@3.3.1": Client(sarama("1.38.1", "3.3.1"), ALL_CODECS, WITH_FETCH + ADMINISTRATION),
}
