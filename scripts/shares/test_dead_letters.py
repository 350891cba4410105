"""The dead-letter topics of share groups. `records` expects the same records, headers and errors of Apache Kafka and of Millrace; the
other parts test Millrace. `failover` has three nodes, and `mixed` a broker of Apache Kafka in a Millrace cluster."""
import functools
from collections.abc import Callable, Mapping, Sequence

from dead_letter_cases import LIMITS, RECORDS
from dead_letter_failover import failover, mixed
from node_access import HTTP
from queues import QUICK
from servers import Servers, main
from test_share_groups import passes

from broker import Broker


def run_cases(servers: Servers, cases: Sequence[Callable[[Broker], None]], settings: Mapping[str, object]) -> str:
    broker = servers.broker(settings={**QUICK, **settings})
    failed = [case.__name__ for case in cases if not passes(case.__name__, functools.partial(case, broker))]
    assert not failed, ", ".join(failed)
    return f"{len(cases)} cases"


def records(servers: Servers) -> str:
    return run_cases(servers, RECORDS, {"num.partitions": 2})


def limits(servers: Servers) -> str:
    store = servers.directory / "store"
    store.mkdir()
    tiering = {"remote.log.storage.system.enable": "true", "rsm.config.storage.backend.class": "FileSystemStorage",
               "rsm.config.storage.root": store, "remote.log.manager.task.interval.ms": 200, "log.initial.task.delay.ms": 0,
               "log.retention.check.interval.ms": 200, "rlmm.config.remote.log.metadata.topic.replication.factor": 1,
               "rlmm.config.remote.log.metadata.topic.num.partitions": 1}
    return run_cases(servers, LIMITS, {**tiering, "millrace.http.listener": HTTP})


if __name__ == "__main__":
    main(__doc__, {"records": records, "limits": limits, "failover": failover, "mixed": mixed})
