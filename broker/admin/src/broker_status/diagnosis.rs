//! Names what limits a broker, who causes it and what to change. Pure.

use super::phrases::{self, bytes, percent};
use super::{ClientLoad, DiskLoad, Limit, LimitKind, Load, PartitionLoad, ShardLoad, Traffic};

/// A shorter load says nothing about CPU and disks: it may be that of startup, or a burst.
const SECONDS_MIN: f64 = 9.0;
/// With less traffic, by its weight, it is not traffic that keeps a broker busy. It is about 100 requests a second.
const WEIGHT_MIN: f64 = 200_000.0;
/// Requests queue at a shard that has work for this part of the time.
const SHARD_SATURATED: f64 = 0.9;
/// On a crowded machine, even a shard with little work waits for a core most of the time.
const SHARD_CPU_MIN: f64 = 0.15;
/// A shard that waits this much for a core shares it. It then sees its writes complete late, whatever the disk does.
const CORE_WAIT_MAX: f64 = 0.3;
/// A quota that runs out in a smaller part of its periods only cuts off bursts.
const QUOTA_EXHAUSTED: f64 = 0.5;
/// If the shards use less of the quota, other threads or processes exhaust it.
const QUOTA_USED_MIN: f64 = 0.5;
/// A disk that is saturated for a smaller part of the time may only have paused.
const DISK_SATURATED: f64 = 0.6;
/// With writes of this mean size a disk lacks bandwidth. The scheduler cannot tell, because it varies only smaller writes.
const LARGE_WRITE_BYTES: f64 = 65_536.0;
/// Writes below this mean size are mostly commits that fewer shards would combine.
const SMALL_WRITE_BYTES: f64 = 16_384.0;
/// A busy shard commits about this often in a second, if a write takes a millisecond or two.
pub const WRITES_PER_SHARD: u32 = 500;
/// Advice on the number of shards keeps each of them below this part of a core.
const SHARD_CPU_TARGET: f64 = 0.5;
/// A partition is hot if it has this part of its shard's traffic, and `HOT_FACTOR` times that of an average other shard.
const HOT_SHARE: f64 = 0.5;
const HOT_FACTOR: f64 = 2.0;
/// A client is the cause if it has this part of the traffic.
const CAUSE_SHARE: f64 = 0.25;
const TINY_BATCH_BYTES: f64 = 1024.0;
/// A client that sends fewer has nothing to gather by lingering.
const TINY_BATCHES_PER_SECOND_MIN: f64 = 50.0;
/// An idempotent producer may have no more requests in flight.
const IDEMPOTENT_IN_FLIGHT_MAX: u32 = 5;
/// With fewer batches in a request, a producer mostly writes to one partition at a time.
const SEVERAL_BATCHES: f64 = 2.0;

/// The most important first.
pub fn diagnose(load: &Load) -> Vec<Limit> {
    let mut limits = Vec::from_iter(memory(load));
    let traffic = |shard: &ShardLoad| {
        (shard.clients_per_second.weight()).max(shard.appended_per_second.weight())
    };
    if load.seconds >= SECONDS_MIN && load.shards.iter().map(traffic).sum::<f64>() >= WEIGHT_MIN {
        if let Some(limit) = cpu_quota(load) {
            limits.push(limit);
        } else {
            limits.extend(shard(load));
            if !load.shards.iter().any(shares_core) {
                limits.extend(load.disks.iter().filter_map(|it| disk(load, it)));
            }
        }
    }
    limits.extend(slow_followers(load));
    limits.extend(client_quota(load));
    // Any other limit makes producers wait too, and is then the cause.
    if limits.is_empty() && load.seconds >= SECONDS_MIN {
        limits.extend(requests_in_flight(load));
    }
    limits
}

fn memory(load: &Load) -> Option<Limit> {
    let effect = match load.memory_pressure {
        0 => return None,
        1 => "caches and responses are reduced",
        _ => "new partitions, groups and transactional ids are refused",
    };
    Some(Limit {
        kind: LimitKind::Memory,
        description: format!("Memory is short: {effect}."),
        advice: "Give the broker more memory, or delete unused topics and groups; the metric millrace_memory_bytes shows the use.".to_owned(),
    })
}

fn cpu_quota(load: &Load) -> Option<Limit> {
    let used: f64 = load.shards.iter().map(|shard| shard.cpu).sum();
    let quota = load.cpu_quota.filter(|quota| {
        quota.exhausted >= QUOTA_EXHAUSTED && used >= QUOTA_USED_MIN * quota.cores
    })?;
    let advice = match tiny_batches(load) {
        Some(batching) => format!("{batching}, or raise the broker's CPU limit."),
        None => "Raise the broker's CPU limit, or add brokers.".to_owned(),
    };
    Some(Limit {
        kind: LimitKind::CpuQuota,
        description: format!(
            "The CPU quota of {:.2} cores runs out in {} of its periods{}.",
            quota.cores,
            percent(quota.exhausted),
            busiest(load.partitions.first(), load.clients.first())
        ),
        advice,
    })
}

fn shares_core(shard: &ShardLoad) -> bool {
    shard.busy - shard.cpu >= CORE_WAIT_MAX
}

fn shard(load: &Load) -> Option<Limit> {
    let is_saturated =
        |shard: &ShardLoad| shard.busy >= SHARD_SATURATED && shard.cpu >= SHARD_CPU_MIN;
    let saturated = || (load.shards.iter().enumerate()).filter(|(_, shard)| is_saturated(shard));
    let hot = saturated().find(|(index, _)| hot_partition(load, *index).is_some());
    let (index, shard) =
        hot.or_else(|| saturated().max_by(|(_, one), (_, other)| one.cpu.total_cmp(&other.cpu)))?;
    let count = saturated().count();
    let mut state = format!("Shard {index} is {} busy", percent(shard.busy));
    if shares_core(shard) {
        state += &format!(" and gets {} of a core", percent(shard.cpu));
    }
    if count > 1 {
        state += &format!(" ({count} of {} are saturated)", load.shards.len());
    }
    let connected = load.clients.iter().find(|it| it.shards.contains(&index));
    let partition = partitions_on(load, index).next();
    // A hot partition's clients may be connected to any shard.
    let client = connected.filter(|_| hot.is_none());
    let causes = busiest(
        partition.or_else(|| load.partitions.first()),
        client.or_else(|| load.clients.first()),
    );
    Some(Limit {
        kind: LimitKind::Shard,
        description: format!("{state}{causes}."),
        advice: shard_advice(load, index, connected, count == load.shards.len()),
    })
}

fn shard_advice(
    load: &Load,
    index: usize,
    connected: Option<&ClientLoad>,
    are_all_saturated: bool,
) -> String {
    let shard = &load.shards[index];
    let connected = connected.filter(|client| is_cause(load, client));
    if let Some(batching) = tiny_batches(load) {
        format!("{batching}.")
    } else if let Some(hot) = hot_partition(load, index) {
        format!(
            "Spread the records of {} over more partitions: use more distinct keys, or add partitions.",
            phrases::partition(hot)
        )
    } else if let Some(client) = connected.filter(|client| is_mostly_requests(&client.per_second)) {
        format!(
            "Have {} send fewer requests (a consumer: raise fetch.min.bytes), or give it a request_percentage quota.",
            phrases::client(client)
        )
    } else if shares_core(shard) {
        "Give each shard a core of its own: move other processes away, or lower millrace.shards."
            .to_owned()
    } else if are_all_saturated {
        "Add cores or brokers.".to_owned()
    } else if let Some(client) = connected.filter(|_| is_mostly_connections(shard)) {
        format!(
            "Run more instances of {}: one shard serves all requests of a connection.",
            phrases::client(client)
        )
    } else {
        "Add partitions to the busiest topics, so that the other shards take a part of their traffic."
            .to_owned()
    }
}

fn is_mostly_requests(traffic: &Traffic) -> bool {
    let requests = Traffic {
        requests: traffic.requests,
        ..Traffic::default()
    };
    traffic.batch_bytes().is_none() && requests.weight() > traffic.bytes_out
}

fn is_mostly_connections(shard: &ShardLoad) -> bool {
    shard.clients_per_second.weight() > HOT_FACTOR * shard.appended_per_second.weight()
}

fn partitions_on(load: &Load, shard: usize) -> impl Iterator<Item = &PartitionLoad> {
    load.partitions.iter().filter(move |it| it.shard == shard)
}

fn hot_partition(load: &Load, index: usize) -> Option<&PartitionLoad> {
    let weight_of = |index: usize| {
        let fetched = partitions_on(load, index).map(|it| it.per_second.bytes_out);
        load.shards[index].appended_per_second.weight() + fetched.sum::<f64>()
    };
    let others = (0..load.shards.len()).filter(|other| *other != index);
    let mean =
        others.map(weight_of).reduce(|sum, weight| sum + weight)? / (load.shards.len() - 1) as f64;
    let least = (HOT_SHARE * weight_of(index)).max(HOT_FACTOR * mean);
    let busiest = partitions_on(load, index).next();
    busiest.filter(|it| it.per_second.weight() >= least.max(WEIGHT_MIN))
}

fn disk(load: &Load, disk: &DiskLoad) -> Option<Limit> {
    let has_large_writes = disk.bytes_per_second > LARGE_WRITE_BYTES * disk.writes_per_second;
    let (kind, state, remedy) = if disk.budget_wait >= DISK_SATURATED {
        let remedy = "millrace.disk.writes.per.second, if the disk allows";
        (LimitKind::DiskIops, "has used up its write budget", remedy)
    } else if disk.short_of_bandwidth + disk.short_of_operations < DISK_SATURATED {
        return None;
    } else if disk.short_of_operations > disk.short_of_bandwidth && !has_large_writes {
        let remedy = "the disk's IOPS, or add disks or brokers";
        (LimitKind::DiskIops, "is short of IOPS", remedy)
    } else {
        let remedy =
            "the disk's bandwidth, add disks or brokers, or set compression.type on the producers";
        (LimitKind::DiskBandwidth, "is short of bandwidth", remedy)
    };
    let mut advice = match tiny_batches(load) {
        Some(batching) => format!("{batching}, or raise {remedy}."),
        None => format!("Raise {remedy}."),
    };
    if let Some(shards) = fewer_shards(load, disk).filter(|_| kind == LimitKind::DiskIops) {
        advice = format!(
            "Each of the {} shards commits to its own journal, which is too many for this disk: set millrace.shards={shards}. {advice}",
            load.shards.len()
        );
    }
    let partition = load.partitions.iter().find(|it| writes(&it.per_second));
    let client = load.clients.iter().find(|it| writes(&it.per_second));
    Some(Limit {
        kind,
        description: format!(
            "The disk of {} {state} at {}/s in {:.0} writes/s{}.",
            disk.directory,
            bytes(disk.bytes_per_second),
            disk.writes_per_second,
            busiest(partition, client)
        ),
        advice,
    })
}

/// The number of shards that suits a disk without spare IOPS, if the broker has more and their CPU time allows it.
fn fewer_shards(load: &Load, disk: &DiskLoad) -> Option<f64> {
    let has_small_writes = disk.bytes_per_second < SMALL_WRITE_BYTES * disk.writes_per_second;
    let cpu: f64 = load.shards.iter().map(|shard| shard.cpu).sum();
    let for_cpu = (cpu / SHARD_CPU_TARGET).ceil();
    let for_disk = (disk.writes_per_second / f64::from(WRITES_PER_SHARD)).floor();
    let shards = for_disk.max(for_cpu).max(1.0);
    (has_small_writes && shards < load.shards.len() as f64).then_some(shards)
}

fn writes(traffic: &Traffic) -> bool {
    traffic.batches > 0.0
}

fn slow_followers(load: &Load) -> impl Iterator<Item = Limit> {
    load.slow_followers.iter().map(|follower| {
        let others = match follower.partitions {
            0 | 1 => String::new(),
            count => format!(" (it lags on {count} partitions)"),
        };
        Limit {
            kind: LimitKind::SlowFollower,
            description: format!(
                "Broker {} is {:.1} s behind as a follower of {}-{}{others}, which delays consumers and acks=all.",
                follower.broker, follower.lag_seconds, follower.topic, follower.partition
            ),
            advice: format!(
                "Remove the limit of broker {}; if it has none, check the network to it.",
                follower.broker
            ),
        }
    })
}

fn client_quota(load: &Load) -> Option<Limit> {
    let (client, others) = load.throttled_clients.split_first()?;
    let others = if others.is_empty() {
        ""
    } else {
        ", and other clients"
    };
    Some(Limit {
        kind: LimitKind::ClientQuota,
        description: format!(
            "A quota throttles {}{others}.",
            phrases::client_with_rate(client)
        ),
        advice: "If that is not intended, raise the quota with `millrace quota set`.".to_owned(),
    })
}

fn requests_in_flight(load: &Load) -> Option<Limit> {
    let producer = load.limited_producers.first()?;
    let rate = &producer.per_second;
    if rate.weight() < WEIGHT_MIN {
        return None;
    }
    let name = phrases::client_id(&producer.client_id);
    let mut remedies = vec!["raise batch.size and linger.ms"];
    if producer.requests_in_flight < IDEMPOTENT_IN_FLIGHT_MAX {
        remedies.push("send asynchronously with max.in.flight.requests.per.connection=5");
    }
    if rate.batches < SEVERAL_BATCHES * rate.requests {
        remedies.push("write to more partitions");
    }
    Some(Limit {
        kind: LimitKind::RequestsInFlight,
        description: format!(
            "A connection of {name} is limited to {}/s by its requests in flight: it sends {} at a time, with batches of {}, and each waits {:.1} ms for its response.",
            bytes(rate.bytes_in),
            producer.requests_in_flight,
            bytes(rate.batch_bytes()?),
            producer.response_seconds * 1e3
        ),
        advice: format!(
            "Have {name} {}, or run more producers.",
            remedies.join(", ")
        ),
    })
}

fn is_cause(load: &Load, client: &ClientLoad) -> bool {
    let all = load.shards.iter().map(|it| it.clients_per_second.weight());
    client.per_second.weight() >= CAUSE_SHARE * all.sum::<f64>()
}

fn has_tiny_batches(traffic: &Traffic) -> bool {
    traffic.batches >= TINY_BATCHES_PER_SECOND_MIN
        && traffic
            .batch_bytes()
            .is_some_and(|size| size < TINY_BATCH_BYTES)
}

/// The advice, without a full stop, if one client or all together send tiny batches.
fn tiny_batches(load: &Load) -> Option<String> {
    let mut all = Traffic::default();
    for shard in &load.shards {
        all += shard.clients_per_second;
    }
    let mut causes = load.clients.iter().filter(|client| is_cause(load, client));
    let who = match causes.find(|client| has_tiny_batches(&client.per_second)) {
        Some(client) => phrases::client(client),
        None if has_tiny_batches(&all) && all.batches >= CAUSE_SHARE * all.requests => {
            "the producers".to_owned()
        }
        None => return None,
    };
    Some(format!(
        "Have {who} send larger batches: raise linger.ms and batch.size"
    ))
}

/// The end of a description.
fn busiest(partition: Option<&PartitionLoad>, client: Option<&ClientLoad>) -> String {
    let partition = partition.map(|it| {
        let rate = bytes(it.per_second.bytes_in + it.per_second.bytes_out);
        let name = phrases::partition(it);
        format!("partition {name} (shard {}, {rate}/s)", it.shard)
    });
    match (partition, client.map(phrases::client_with_rate)) {
        (Some(partition), Some(client)) => format!("; the busiest are {partition} and {client}"),
        (Some(one), None) | (None, Some(one)) => format!("; the busiest is {one}"),
        (None, None) => String::new(),
    }
}
