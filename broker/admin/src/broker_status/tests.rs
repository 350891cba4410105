//! The diagnosis of staged loads.

use std::assert_matches;

use super::*;

const KIB: f64 = 1024.0;

fn batches(per_second: f64, batch_bytes: f64) -> Traffic {
    Traffic {
        batches: per_second,
        records: per_second,
        bytes_in: per_second * batch_bytes,
        ..Traffic::default()
    }
}

/// Client `app`, on shard 0, writes `by_shard[n]` to partition `t-n` on shard `n`. Every shard has room.
fn load_of(by_shard: &[Traffic]) -> Load {
    let mut load = Load {
        seconds: 10.0,
        disks: vec![DiskLoad {
            directory: "/data".into(),
            ..DiskLoad::default()
        }],
        ..Load::default()
    };
    let mut all = Traffic::default();
    for (shard, traffic) in by_shard.iter().enumerate() {
        all += *traffic;
        load.shards.push(ShardLoad {
            busy: 0.3,
            cpu: 0.3,
            appended_per_second: *traffic,
            ..ShardLoad::default()
        });
        load.partitions.push(PartitionLoad {
            topic: "t".into(),
            partition: shard.try_into().unwrap(),
            shard,
            is_leader: true,
            per_second: *traffic,
        });
    }
    let weight = |it: &PartitionLoad| it.per_second.weight();
    (load.partitions).sort_by(|one, other| weight(other).total_cmp(&weight(one)));
    load.shards[0].clients_per_second = all;
    load.clients.push(ClientLoad {
        client_id: "app".into(),
        shards: vec![0],
        per_second: all,
        ..ClientLoad::default()
    });
    load
}

fn even() -> Load {
    load_of(&[batches(1000.0, 16.0 * KIB); 3])
}

fn tiny() -> Load {
    load_of(&[batches(50_000.0, 100.0); 3])
}

fn hot() -> Load {
    load_of(&[10.0, 20_000.0, 10.0].map(|rate| batches(rate, 16.0 * KIB)))
}

fn with(mut load: Load, change: impl FnOnce(&mut Load)) -> Load {
    change(&mut load);
    load
}

fn busy(mut load: Load, shards: &[usize], cpu: f64) -> Load {
    for shard in shards {
        (load.shards[*shard].busy, load.shards[*shard].cpu) = (0.98, cpu);
    }
    load
}

fn short_of(load: Load, bandwidth: f64, operations: f64) -> Load {
    with(load, |load| {
        load.disks[0].short_of_bandwidth = bandwidth;
        load.disks[0].short_of_operations = operations;
    })
}

fn with_quota(load: Load, cores: f64, exhausted: f64) -> Load {
    with(load, |load| {
        load.cpu_quota = Some(CpuQuota { cores, exhausted });
    })
}

#[track_caller]
fn assert_limit(load: &Load, kind: LimitKind, description: &str, advice: &str) {
    let limits = diagnose(load);
    assert_matches!(&limits[..], [limit] if limit.kind == kind
            && limit.description.contains(description)
            && limit.advice.contains(advice), "expected {kind:?}, {description:?}, {advice:?}");
}

#[test]
fn a_broker_with_room_has_no_limit() {
    let quiet = || load_of(&[batches(5.0, 100.0); 2]);
    for (case, load) in [
        ("before the first sample", Load::default()),
        ("even", even()),
        ("tiny batches", tiny()),
        ("a hot key", hot()),
        ("a crowded machine", busy(even(), &[0, 1, 2], 0.05)),
        ("opening logs", busy(quiet(), &[0, 1], 0.98)),
        (
            "just started",
            with(busy(even(), &[0], 0.98), |load| load.seconds = 5.0),
        ),
        ("a pause of the disk", short_of(even(), 0.2, 0.1)),
        ("a slow, idle disk", short_of(quiet(), 0.0, 1.0)),
        (
            "late completions",
            short_of(busy(even(), &[0], 0.05), 1.0, 0.0),
        ),
        ("bursts under a quota", with_quota(even(), 1.0, 0.2)),
        ("a quota that others use", with_quota(even(), 8.0, 1.0)),
    ] {
        assert_eq!(diagnose(&load), [], "{case}");
    }
}

#[test]
fn a_saturated_shard_is_named_with_its_cause() {
    let requests = with(even(), |load| {
        load.clients[0].per_second = Traffic::of_request().per_second(1e-5);
    });
    let many_clients = with(tiny(), |load| {
        load.clients[0].per_second = batches(100.0, 100.0);
    });
    let one_shard = load_of(&[batches(9000.0, 16.0 * KIB)]);
    for (load, description, advice) in [
        (busy(hot(), &[1], 0.98), "t-1 (shard 1", "records of t-1"),
        (busy(hot(), &[0, 1], 0.98), "Shard 1 is 98 %", "keys"),
        (busy(hot(), &[0], 0.98), "Shard 0", "more instances"),
        (busy(tiny(), &[0], 0.98), "of 100 B", "\"app\" send larger"),
        (busy(many_clients, &[1], 0.98), "", "the producers send"),
        (busy(requests, &[0], 0.98), "100000 requests/s", "fewer"),
        (busy(even(), &[2], 0.24), "gets 24 % of a core", "own"),
        (busy(even(), &[0, 1, 2], 0.98), "3 of 3", "Add cores"),
        (busy(one_shard, &[0], 0.98), "Shard 0", "Add cores"),
        (busy(even(), &[2], 0.98), "t-2", "Add partitions"),
    ] {
        assert_limit(&load, LimitKind::Shard, description, advice);
    }
}

#[test]
fn a_saturated_disk_is_named_with_what_it_lacks() {
    use LimitKind::{DiskBandwidth, DiskIops};
    let budget = with(even(), |load| load.disks[0].budget_wait = 0.9);
    let large_writes = with(short_of(even(), 0.3, 0.6), |load| {
        load.disks[0].bytes_per_second = 6e6;
        load.disks[0].writes_per_second = 23.0;
    });
    for (load, kind, description, advice) in [
        (large_writes, DiskBandwidth, "23 writes/s", "bandwidth"),
        (short_of(hot(), 0.6, 0.3), DiskBandwidth, "t-1", "bandwidth"),
        (short_of(even(), 0.3, 0.4), DiskIops, "/data", "IOPS"),
        (short_of(tiny(), 0.0, 1.0), DiskIops, "\"app\"", "linger.ms"),
        (budget, DiskIops, "write budget", "writes.per.second"),
    ] {
        assert_limit(&load, kind, description, advice);
    }
}

#[test]
fn shards_that_are_too_many_for_the_iops_are_named_with_a_setting() {
    let advice = |shards: usize, cpu: f64, write_bytes: f64| {
        let mut load = short_of(even(), 0.0, 1.0);
        let shard = ShardLoad {
            busy: cpu,
            cpu,
            ..load.shards[0].clone()
        };
        load.shards = vec![shard; shards];
        load.disks[0].writes_per_second = 3000.0;
        load.disks[0].bytes_per_second = 3000.0 * write_bytes;
        diagnose(&load).remove(0).advice
    };
    assert!(advice(32, 0.05, 5000.0).contains("set millrace.shards=6."));
    assert!(advice(32, 0.25, 5000.0).contains("set millrace.shards=16."));
    assert!(!advice(6, 0.05, 5000.0).contains("millrace.shards"));
    assert!(!advice(32, 0.05, 30_000.0).contains("millrace.shards"));
}

fn with_limited_producer(load: Load, in_flight: u32, batches_per_request: f64) -> Load {
    with(load, |load| {
        load.limited_producers.push(LimitedProducer {
            client_id: "app".into(),
            requests_in_flight: in_flight,
            response_seconds: 0.0045,
            per_second: Traffic {
                requests: 1000.0 / batches_per_request,
                ..batches(1000.0, 16.0 * KIB)
            },
            ..LimitedProducer::default()
        });
    })
}

#[test]
fn a_producer_is_named_with_the_settings_that_put_more_in_flight() {
    for (in_flight, batches_per_request, description, advice) in [
        (
            5,
            1.0,
            "sends 5 at a time",
            "linger.ms, write to more partitions",
        ),
        (
            5,
            8.0,
            "waits 4.5 ms",
            "batch.size and linger.ms, or run more",
        ),
        (
            1,
            1.0,
            "client \"app\"",
            "max.in.flight.requests.per.connection=5",
        ),
    ] {
        let load = with_limited_producer(even(), in_flight, batches_per_request);
        assert_limit(&load, LimitKind::RequestsInFlight, description, advice);
    }
}

#[test]
fn a_producer_that_waits_for_a_saturated_disk_is_not_the_limit() {
    let load = with_limited_producer(short_of(even(), 1.0, 0.0), 5, 1.0);
    assert_limit(&load, LimitKind::DiskBandwidth, "/data", "bandwidth");
}

#[test]
fn a_cpu_quota_explains_busy_shards_and_slow_writes() {
    let load = with_quota(short_of(busy(even(), &[0, 1], 0.3), 1.0, 0.0), 1.0, 0.9);
    assert_limit(&load, LimitKind::CpuQuota, "1.00 cores", "CPU limit");
}

#[test]
fn memory_followers_and_quotas_limit_a_broker_without_traffic() {
    let memory = with(Load::default(), |load| load.memory_pressure = 2);
    assert_limit(&memory, LimitKind::Memory, "refused", "more memory");
    let follower = with(Load::default(), |load| {
        load.slow_followers.push(SlowFollower {
            broker: 3,
            partitions: 2,
            topic: "t".into(),
            partition: 7,
            lag_seconds: 2.5,
        });
    });
    let description = "Broker 3 is 2.5 s behind as a follower of t-7";
    assert_limit(&follower, LimitKind::SlowFollower, description, "broker 3");
    let throttled = with(Load::default(), |load| {
        load.throttled_clients.push(ClientLoad {
            client_id: "a\x1b[2J\n".into(),
            ..ClientLoad::default()
        });
    });
    let escaped = r#""a\u{1b}[2J\n""#;
    assert_limit(&throttled, LimitKind::ClientQuota, escaped, "quota set");
}
