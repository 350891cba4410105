"""The form of a case of the authorization matrix, and the requests and preparations that cases are made of.

A permission is an operation and a resource: the topics `one` and `two`, the groups `club` and `team`, the transactional
ids `deal` and `sale`, each as a prefix, or the `cluster`. A request has the fields of all versions, and each version
uses its own."""

import dataclasses
from collections.abc import Callable

from harness import Fields, acls, error_codes, wait_until
from side import Ref
from tests.authorization.pair import Pair
from values import UNKNOWN_ID, batch

TOPICS, GROUPS, TRANSACTIONS = ["one", "two"], ["club", "team"], ["deal", "sale"]
WITH_MISSING = [*TOPICS, "one-missing"]
TOPIC, BROKER, LOGGER, METRICS, GROUP = 2, 4, 8, 16, 32  # resources with configs
GROUP_KEY, TRANSACTION_KEY, SHARE_KEY = range(3)


@dataclasses.dataclass
class Case:
    """A request that is a function gets a unique number, and so does `prepare`, which the super user runs before it.

    `effect` is a request of the super user afterwards, which shows that both brokers have changed the same."""

    api: str
    permissions: str
    request: Fields | Callable[[int], Fields]
    versions: range = range(100)
    prepare: Callable[[Pair, int], None] | None = None
    effect: tuple[str, int, Fields] | None = None
    begin: Callable[[Pair, int], None] | None = None  # like `prepare`, but by the user, on the same connection
    label: str = ""  # for known differences


def since(version):
    return range(version, 100)


def topic_id(name):
    return UNKNOWN_ID if name.endswith("missing") else Ref(f"topic {name}")


def topics(names=WITH_MISSING, **fields):
    return [{"name": name, "topic": name, "topic_name": name, "topic_id": topic_id(name), **fields} for name in names]


def produce(records, transactional_id=None):
    return {
        "transactional_id": transactional_id,
        "acks": -1,
        "timeout_ms": 30_000,
        "topic_data": topics(partition_data=[{"records": records}]),
    }


def fetch(replica):
    return {
        "replica_id": replica,
        "replica_state": {"replica_id": replica},
        "topics": topics(partitions=[{"partition_max_bytes": 1000}]),
    }


def metadata(named, auto_create=False):
    return {
        "topics": named,
        "allow_auto_topic_creation": auto_create,
        "include_cluster_authorized_operations": True,
        "include_topic_authorized_operations": True,
    }


def commit(group, offset):
    return {"group_id": group, "topics": topics(partitions=[{"committed_offset": offset}])}


def offsets(named):
    return {"group_id": "club", "topics": named, "groups": [{"group_id": group, "topics": named} for group in GROUPS]}


def coordinators(key_type, keys):
    return {"key_type": key_type, "key": keys[0], "coordinator_keys": keys}


def subscription(group, names):
    return {
        "group_id": group,
        "member_id": "m" * 21 + "g",
        "rebalance_timeout_ms": 600_000,
        "subscribed_topic_names": names,
        "topic_partitions": [],
    }


def producer(transactional_id):
    return {"transactional_id": transactional_id, "transaction_timeout_ms": 900_000}


def in_transaction(number):
    return {"transactional_id": f"deal-{number}", "producer_id": Ref(f"producer {number}"), "producer_epoch": 0}


def add_partitions(number, names):
    transaction = {**in_transaction(number), "topics": topics(names, partitions=[0])}
    return {"transactions": [transaction], **{f"v3_and_below_{name}": value for name, value in transaction.items()}}


def configs(types, number=0):
    """Changes one config of each resource of these types, or describes it."""
    known = [
        *((TOPIC, name, "max.message.bytes") for name in WITH_MISSING),
        (GROUP, "club", "consumer.heartbeat.interval.ms"),
        (BROKER, "", "max.connections"),
        (BROKER, "1", "max.connections"),
        (METRICS, "metrics", "interval.ms"),
        (LOGGER, "1", "none"),
    ]
    return {
        "resources": [
            {
                "resource_type": resource_type,
                "resource_name": name,
                "configuration_keys": [key],
                "configs": [{"name": key, "value": str(5000 + number)}],
            }
            for resource_type, name, key in known
            if resource_type in types
        ]
    }


def stray_acl(number):
    return acls.Acl("User:stray", acls.Operation.READ, acls.ResourceType.TOPIC, f"stray-{number}")


def wait_for_coordinators(pair):
    requests = [
        ("FindCoordinator", 4, coordinators(GROUP_KEY, GROUPS)),
        ("FindCoordinator", 4, coordinators(TRANSACTION_KEY, TRANSACTIONS)),
        ("ListGroups", 4, {}),
        ("ListTransactions", 0, {}),
        ("InitProducerId", 4, producer(None)),
    ]
    wait_until(
        lambda: not error_codes([admin.call(*request) for admin in pair.admins for request in requests]),
        "the coordinators are loaded",
    )


def new_producer(pair, number):
    pair.note(f"producer {number}", pair.ask("InitProducerId", 4, producer(f"deal-{number}")), "producer_id")


def open_transaction(pair, number):
    new_producer(pair, number)
    pair.ask("AddPartitionsToTxn", 3, add_partitions(number, TOPICS))


def open_transaction_with_offsets(pair, number):
    new_producer(pair, number)
    pair.ask("AddOffsetsToTxn", 3, {**in_transaction(number), "group_id": "club-dealing"})


def new_topic(pair, number):
    pair.create_topic(f"one-{number}")


def commit_all(pair, number):
    for group in GROUPS:
        pair.ask("OffsetCommit", 8, commit(group, number))


def write_all(pair, _number):
    pair.ask("Produce", 9, produce(batch()))


def new_acl(pair, number):
    pair.ask("CreateAcls", 3, acls.creation(stray_acl(number)))
