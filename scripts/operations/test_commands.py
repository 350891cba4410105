"""`millrace topic` and its siblings."""
import json
import subprocess

import confluent_kafka
import paths
from caller import soon
from node_access import millrace, output
from servers import Servers, main
from skips import mount_namespace

SETTINGS = {"group.initial.rebalance.delay.ms": 0, "super.users": "User:ANONYMOUS", "offsets.topic.num.partitions": 2,
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer"}
KEYED = "".join(f"{number}:value {number}\n" for number in range(60))


def own(servers: Servers) -> str:
    at = servers.broker(settings=SETTINGS).bootstrap
    millrace(at, "topic create t -p 2 -c retention.ms=7000000")
    millrace(at, "topic grow t 3")
    soon("it has grown", lambda: [it["partitions"] for it in millrace(at, "topic list")] == [3])
    millrace(at, "produce t -k : -H h=v -z zstd", data=KEYED)
    read = millrace(at, "consume t -g g -n 45") + millrace(at, "consume t -g g -n 15")
    assert sorted(f"{it['key']}:{it['value']}" for it in read) == sorted(KEYED.splitlines()) and read[0]["headers"] == [["h", "v"]]
    millrace(at, "group reset g --to start")
    assert millrace(at, "group list")[0]["lag"] == 0
    millrace(at, "group reset g --to -2 --execute")
    assert [it["lag"] for it in millrace(at, "group describe g")] == [2, 2, 2]
    assert {"topic": "t", "records": 60, "records_per_second": 0} in millrace(at, "top -n 1 --interval 1")
    millrace(at, "config set topic t segment.ms=9000000 --unset retention.ms")
    soon("it is set", lambda: [it["value"] for it in millrace(at, "config get topic t") if it["source"] == "dynamic topic"] == ["9000000"])
    millrace(at, "acl add User:a read,write topic t --prefixed")
    millrace(at, "acl remove User:a write topic t --prefixed")
    soon("one rule is left", lambda: [it["operation"] for it in millrace(at, "acl list")] == ["READ"])
    producer = confluent_kafka.Producer({"bootstrap.servers": at, "transactional.id": "x", "log_level": 0})
    producer.init_transactions()
    for value, end in (("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)):
        producer.begin_transaction()
        producer.produce("decided", value)
        producer.flush()
        end()
    assert millrace(at, "consume decided -n 1 --command-property isolation.level=read_committed")[0]["value"] == "committed"
    millrace(at, "group delete g")
    millrace(at, "topic delete t")
    assert "no topic" in output(paths.MILLRACE, "consume", "absent", "-b", at, status=1)
    return "topics, records, groups, settings and ACLs"


def host(servers: Servers) -> str:
    blocked = [paths.SCRIPTS / "without-io-uring", paths.MILLRACE]
    checked = subprocess.run([*blocked, "check", "--json"], capture_output=True, text=True)
    assert checked.returncode == 3 and "seccomp" in json.loads(checked.stdout.splitlines()[0])["advice"], checked
    strict = ["start", "--listen", "0", "--data", servers.directory / "data", "--override", "millrace.io=io_uring"]
    assert "seccomp" in output(*blocked, *strict, status=1)
    # on files that stand in for the kernel's
    tuning = """mount -t tmpfs none /sys && mount -t tmpfs none /proc/sys && mkdir /proc/sys/vm && cd /proc/sys/vm && echo 60 >swappiness &&
                "$0" tune >&2 && cat swappiness && "$0" tune --apply >&2 && cat swappiness"""
    assert output(*mount_namespace(), "sh", "-c", tuning, paths.MILLRACE).split() == ["60", "1"]
    return "check names what forbids io_uring; tune sets only with --apply"


main(__doc__, {"own": own, "host": host})
