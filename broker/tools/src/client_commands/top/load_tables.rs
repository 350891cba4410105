//! The load of the brokers, as `millrace top` prints it. Pure.

use admin::broker_status::phrases::{bytes, percent};
use admin::broker_status::{BrokerStatus, ClientLoad, Load, PartitionLoad, Traffic};
use admin::views::Table;
use host::escape::escaped;
use serde_json::{Value, json};

/// The rows of partitions and of clients.
const BUSIEST: usize = 10;

type Statuses<'a> = &'a [(i32, BrokerStatus)];

/// The busiest partitions and clients of the cluster, and the load of each broker.
pub(super) fn tables(statuses: Statuses<'_>) -> [Table; 3] {
    [partitions(statuses), clients(statuses), brokers(statuses)]
}

/// Two lines for each limit, and one for each broker's longest stall.
pub(super) fn limit_lines(statuses: Statuses<'_>) -> Vec<String> {
    let mut lines = Vec::new();
    for (broker, status) in statuses {
        for limit in &status.limits {
            lines.push(escaped(&format!("Broker {broker}: {}", limit.description)));
            lines.push(escaped(&format!("  {}", limit.advice)));
        }
        let shards = status.load.shards.iter().enumerate();
        let stalls =
            shards.filter_map(|(index, shard)| Some((index, shard.longest_stall.as_ref()?)));
        if let Some((index, stall)) =
            stalls.max_by(|(_, one), (_, other)| one.seconds.total_cmp(&other.seconds))
        {
            let (millis, kind, task) = (stall.seconds * 1e3, &stall.kind, &stall.task);
            lines.push(escaped(&format!(
                "Shard {index} of broker {broker} stalled for {millis:.0} ms ({kind}) in: {task}"
            )));
        }
    }
    lines
}

fn busiest<'a, T>(
    statuses: Statuses<'a>,
    list: fn(&Load) -> &[T],
    traffic: fn(&T) -> Traffic,
) -> Vec<(i32, &'a T)> {
    let mut all = Vec::new();
    for (broker, status) in statuses {
        all.extend(list(&status.load).iter().map(|entry| (*broker, entry)));
    }
    all.sort_by(|(_, one), (_, other)| traffic(other).weight().total_cmp(&traffic(one).weight()));
    all.truncate(BUSIEST);
    all
}

fn partitions(statuses: Statuses<'_>) -> Table {
    let all = busiest::<PartitionLoad>(statuses, |load| &load.partitions, |it| it.per_second);
    let rows = all.into_iter().map(|(broker, it)| {
        let role = if it.is_leader { "leader" } else { "follower" };
        let names = [
            json!(it.topic),
            json!(it.partition),
            json!(broker),
            json!(it.shard),
            json!(role),
        ];
        names.into_iter().chain(rates(&it.per_second)).collect()
    });
    let columns = &[
        "topic",
        "partition",
        "broker",
        "shard",
        "role",
        "in/s",
        "out/s",
        "batches/s",
        "batch_size",
    ];
    Table::new(columns, rows)
}

fn clients(statuses: Statuses<'_>) -> Table {
    let all = busiest::<ClientLoad>(statuses, |load| &load.clients, |it| it.per_second);
    let rows = all.into_iter().map(|(broker, it)| {
        let names = [
            json!(it.client_id),
            json!(it.user),
            json!(broker),
            whole(it.per_second.requests),
        ];
        names.into_iter().chain(rates(&it.per_second)).collect()
    });
    let columns = &[
        "client",
        "user",
        "broker",
        "requests/s",
        "in/s",
        "out/s",
        "batches/s",
        "batch_size",
    ];
    Table::new(columns, rows)
}

fn whole(rate: f64) -> Value {
    json!(format!("{rate:.0}"))
}

fn rates(traffic: &Traffic) -> [Value; 4] {
    [
        json!(bytes(traffic.bytes_in)),
        json!(bytes(traffic.bytes_out)),
        whole(traffic.batches),
        json!(traffic.batch_bytes().map(bytes)),
    ]
}

fn brokers(statuses: Statuses<'_>) -> Table {
    let rows = statuses.iter().map(|(broker, status)| {
        let Load { shards, disks, .. } = &status.load;
        let indexed = shards.iter().enumerate();
        let busiest = indexed.max_by(|(_, one), (_, other)| one.busy.total_cmp(&other.busy));
        let busy: f64 = shards.iter().map(|shard| shard.busy).sum();
        let kinds: Vec<_> = status.limits.iter().map(|limit| limit.kind).collect();
        json!([
            broker,
            busiest.map(|_| percent(busy / shards.len() as f64)),
            busiest.map(|(index, shard)| format!("{index} ({})", percent(shard.busy))),
            bytes(disks.iter().map(|disk| disk.bytes_per_second).sum()),
            whole(
                disks
                    .iter()
                    .fold(0.0, |sum, disk| sum + disk.writes_per_second)
            ),
            if kinds.is_empty() {
                json!("none")
            } else {
                json!(kinds)
            }
        ])
    });
    let columns = &[
        "broker",
        "busy",
        "busiest_shard",
        "written/s",
        "writes/s",
        "limit",
    ];
    Table::new(columns, rows)
}
