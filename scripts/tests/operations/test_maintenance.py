"""`millrace cluster maintenance` keeps leadership off a broker, except where a partition would be offline."""

import json
import os
import shutil
import subprocess
import time

import pytest

import error_lines
import paths
from harness import BROKER, CONTROLLER, GIB, MIB, TIMEOUT, Disk, KafkaNode, Limits, VerifiedLoad, wait_until
from harness.admin import PREFERRED_LEADER_NOT_AVAILABLE, TIMEOUT_MS

STILL_LEADS = 3
RESERVE = 64 * MIB
# What a command waits for a response, unless it skips a broker that hangs.
REQUEST_SECONDS = 30
REBALANCING = {"auto.leader.rebalance.enable": True, "leader.imbalance.check.interval.seconds": 1}


def cluster_command(node, *words, status=0):
    command = [paths.MILLRACE, "cluster", *map(str, words), "--json", "-b", node.address]
    result = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT)
    assert result.returncode == status, result
    return result


def maintenance(node, *words, status=0):
    return cluster_command(node, "maintenance", *words, status=status)


def rows(result, kind):
    return [row for row in map(json.loads, result.stdout.splitlines()) if row["kind"] == kind]


def leaders(cluster, topic):
    return [partition["leader_id"] for _, partition in sorted(cluster.admin.partitions(topic).items())]


def wait_for_isr(cluster, topic, isr):
    wait_until(lambda: cluster.admin.isr(topic) == isr, f"the ISR of {topic} is {isr}")


@pytest.mark.long
def test_leadership_stays_off_a_broker_until_its_maintenance_ends(cluster):
    controller = cluster.add(CONTROLLER)
    first, drained, _ = cluster.add(BROKER), cluster.add(BROKER), cluster.add(BROKER)
    cluster.start(shards=1, settings=REBALANCING)
    admin = cluster.admin
    admin.create_topic("old", assignment=[[3, 2, 4], [3, 4, 2], [2, 3, 4]])
    with VerifiedLoad(cluster, "old") as load:
        load.wait_for_progress()
        [broker] = rows(maintenance(first, "start", drained.id), "broker")
        assert (broker["maintenance"], broker["leads"]) == (True, 0)
        assert leaders(cluster, "old") == [2, 4, 2]
        load.wait_for_progress()

        controller.restart()
        drained.restart()
        wait_for_isr(cluster, "old", {2, 3, 4})
        election = {"topic_partitions": [{"topic": "old", "partitions": [0]}], "timeout_ms": TIMEOUT_MS}
        [result] = admin.call("ElectLeaders", 2, election)["replica_election_results"][0]["partition_result"]
        assert result["error_code"] == PREFERRED_LEADER_NOT_AVAILABLE
        admin.create_topic("new", assignment=[[3, 2]])
        assert leaders(cluster, "new") == [2]
        admin.reassign("new", [3, 4])
        wait_for_isr(cluster, "new", {3, 4})
        assert leaders(cluster, "new") == [4]
        assert drained.id not in leaders(cluster, "old")
        assert [row["id"] for row in rows(maintenance(first, "list"), "broker")] == [drained.id]

        maintenance(first, "end", drained.id)
        assert leaders(cluster, "old")[:2] + leaders(cluster, "new") == [drained.id] * 3
        assert maintenance(first, "list").stdout == ""
        load.wait_for_progress()


def test_a_broker_in_maintenance_leads_what_no_other_can(cluster):
    cluster.add()
    cluster.add(BROKER)
    drained, other = cluster.start(shards=1)
    cluster.admin.create_topic("single", assignment=[[1]])
    cluster.admin.create_topic("pair", assignment=[[1, 2]])
    other.stop()
    wait_for_isr(cluster, "pair", {1})
    remaining = rows(maintenance(drained, "start", 1, status=STILL_LEADS), "partition")
    reasons = {row["name"]: row["reason"] for row in remaining}
    assert reasons == {"pair-0": "no other in-sync replica", "single-0": "no other replica"}
    other.start()
    wait_until(lambda: leaders(cluster, "pair") == [2], "the replica that has caught up leads")
    other.stop()
    wait_until(lambda: leaders(cluster, "pair") == [1], "the broker in maintenance takes over")
    cluster.fill("pair", 1)

    maintenance(drained, "start", other.id)
    assert [row["id"] for row in rows(maintenance(drained, "list"), "broker")] == [1, 2]
    assert "no broker 9; there are 1, 2" in maintenance(drained, "start", 9, status=1).stderr


def test_a_replica_on_a_full_disk_is_not_waited_for(cluster):
    drained = cluster.add()
    full = cluster.add(BROKER, limits=Limits(disk=Disk(size=GIB)), settings={"millrace.disk.reserve.bytes": RESERVE})
    cluster.start(shards=1)
    full.expect_errors(*error_lines.FULL_DISK)
    cluster.admin.create_topic("pair", assignment=[[2, 1]])
    cluster.fill("pair", 1)
    with full.data.with_name("filler").open("wb") as file:
        os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(full.data).free - RESERVE // 2)
    wait_until(lambda: leaders(cluster, "pair") == [drained.id], "the full broker gives up its leadership")
    wait_for_isr(cluster, "pair", {1, 2})
    [remaining] = rows(maintenance(drained, "start", drained.id, status=STILL_LEADS), "partition")
    assert "on full or failed disks" in remaining["reason"]
    maintenance(drained, "end", full.id)


@pytest.mark.long
def test_a_hung_broker_is_skipped_as_a_server_and_named_as_a_successor(cluster):
    drained, hung = cluster.add(), cluster.add(BROKER)
    cluster.start(shards=1, settings={"broker.session.timeout.ms": 120_000, "replica.lag.time.max.ms": 120_000})
    cluster.admin.create_topic("pair", assignment=[[1, 2]])
    with hung.paused():
        command = [paths.MILLRACE, "cluster", "maintenance", "list", "-b", f"{hung.address},{drained.address}"]
        began = time.monotonic()
        subprocess.run(command, capture_output=True, timeout=TIMEOUT, check=True)
        assert time.monotonic() - began < REQUEST_SECONDS
        warnings = maintenance(drained, "start", drained.id).stderr
        assert "broker 2 has taken over partitions, but does not respond" in warnings


def test_the_status_shows_maintenance_and_balancing_respects_it(cluster):
    cluster.add()
    cluster.add(BROKER)
    first, drained = cluster.start(shards=1)
    cluster.admin.create_topic("pair", assignment=[[1, 2], [2, 1]])
    maintenance(first, "start", drained.id)
    brokers = rows(cluster_command(first, "status", "--wait"), "broker")
    assert [row["maintenance"] for row in brokers] == [False, True]
    balanced = cluster_command(first, "balance", "--execute", "--disk-limit", 100)
    assert rows(balanced, "plan")[0]["elections"] == 0
    assert "not elected" not in balanced.stdout + balanced.stderr
    assert leaders(cluster, "pair") == [1, 1]


@pytest.mark.long
def test_kafkas_controller_is_named_as_the_obstacle(cluster):
    cluster.add(node_type=KafkaNode)
    [kafka] = cluster.start()
    assert "cannot work in this cluster" in maintenance(kafka, "start", kafka.id, status=1).stderr
    [millrace] = cluster.start(1, roles=BROKER)
    assert "cannot work in this cluster" in maintenance(millrace, "start", millrace.id, status=1).stderr
    assert maintenance(millrace, "list").stdout == ""
