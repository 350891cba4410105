//! `kafka-verifiable-producer` and `kafka-verifiable-consumer`, which print each event as a line of JSON. Shell.

use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

use admin::cluster::Cluster;
use admin::cluster::offsets::{Offsets, Position};
use admin::records::producer::Producer;
use anyhow::Result;
use clap::Args;
use runtime::clock;
use serde_json::{Value, json};

use super::console::reset_position;
use super::performance::until_due;
use crate::kafka_scripts::Script;
use crate::output::Interruption;
use crate::records::consumer::{Consumer, Event, Source};

#[derive(Args, Debug)]
pub(super) struct VerifiableProducer {
    /// The topic that receives the records
    #[arg(long)]
    topic: String,
    /// Exit after this many records; -1 means no limit
    #[arg(long, default_value_t = -1)]
    max_messages: i64,
    /// Records per second; -1 means no limit
    #[arg(long, default_value_t = -1)]
    throughput: i32,
    /// Sets acks: 0, 1, or all (also -1)
    #[arg(long)]
    acks: Option<String>,
    /// Put this number and a period before the counter in each value
    #[arg(long)]
    value_prefix: Option<i32>,
    /// Give the records keys that count from 0, and start again at this number
    #[arg(long)]
    repeating_keys: Option<u64>,
    /// The timestamp of the first record; -1 means the current time
    #[arg(long, default_value_t = -1)]
    message_create_time: i64,
}

#[derive(Args, Debug)]
pub(super) struct VerifiableConsumer {
    /// The topic to read
    #[arg(long)]
    topic: String,
    /// The consumer group to join
    #[arg(long)]
    group_id: String,
    /// Sets group.protocol: classic or consumer
    #[arg(long)]
    group_protocol: Option<String>,
    /// Exit after this many records; -1 means no limit
    #[arg(long, default_value_t = -1)]
    max_messages: i64,
    /// Sets session.timeout.ms
    #[arg(long)]
    session_timeout: Option<String>,
    /// Sets group.instance.id, for static membership
    #[arg(long)]
    group_instance_id: Option<String>,
    /// Sets group.remote.assignor
    #[arg(long)]
    group_remote_assignor: Option<String>,
    /// Sets partition.assignment.strategy
    #[arg(long, value_name = "CLASS")]
    assignment_strategy: Option<String>,
    /// Commit offsets without printing an event
    #[arg(long)]
    enable_autocommit: bool,
    /// How long the consumer may take to close
    #[arg(long, default_value_t = 30_000, value_name = "MS")]
    close_timeout: u64,
    /// Where to start if the group has committed no offset
    #[arg(long, default_value = "earliest", value_parser = reset_position)]
    reset_policy: Position,
    /// Print an event for each record
    #[arg(long)]
    verbose: bool,
}

fn print_event(name: &str, mut event: Value) -> Result<()> {
    event["name"] = name.into();
    event["timestamp"] = clock::now_ms().into();
    outln!("{event}");
    Ok(())
}

impl Script for VerifiableProducer {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("acks", self.acks.as_deref());
        let mut producer = Producer::new(cluster, &self.topic)?;
        let interruption = Interruption::catch()?;
        let started = clock::monotonic();
        let timestamp_shift = match self.message_create_time {
            ..0 => 0,
            first => first - clock::now_ms(),
        };
        print_event("startup_complete", json!({}))?;
        let mut sent = 0;
        while u64::try_from(self.max_messages) != Ok(sent) && !interruption.has_arrived() {
            let key = self
                .repeating_keys
                .and_then(|count| sent.checked_rem(count))
                .map(|key| key.to_string());
            let value = self
                .value_prefix
                .map_or_else(|| sent.to_string(), |prefix| format!("{prefix}.{sent}"));
            producer.add_with_timestamp(
                clock::now_ms().saturating_add(timestamp_shift),
                key.as_ref().map(String::as_bytes),
                Some(value.as_bytes()),
                &[],
            );
            let (partition, offset) = producer.flush(cluster)?.unzip();
            print_event(
                "producer_send_success",
                json!({"key": key, "value": value, "topic": self.topic, "partition": partition, "offset": offset}),
            )?;
            sent += 1;
            cluster.pause(until_due(started, sent, self.throughput.into()));
        }
        print_event("shutdown_complete", json!({}))?;
        let rate = sent as f64 / (clock::monotonic() - started).as_secs_f64();
        print_event(
            "tool_data",
            json!({"sent": sent, "acked": sent, "target_throughput": self.throughput, "avg_throughput": rate}),
        )
    }
}

impl Script for VerifiableConsumer {
    fn run(self, cluster: &mut Cluster) -> Result<()> {
        cluster.set_property("group.id", Some(&self.group_id));
        for (name, value) in [
            ("group.protocol", &self.group_protocol),
            ("group.instance.id", &self.group_instance_id),
            ("group.remote.assignor", &self.group_remote_assignor),
            ("partition.assignment.strategy", &self.assignment_strategy),
            ("session.timeout.ms", &self.session_timeout),
        ] {
            cluster.set_property(name, value.as_deref());
        }
        let mut consumer =
            Consumer::new(Source::Topics(vec![self.topic.clone()]), self.reset_policy);
        consumer.count_max = self.max_messages.try_into().ok();
        consumer.close_timeout = Some(Duration::from_millis(self.close_timeout));
        let listed = |all: &Offsets| {
            all.iter()
                .map(|((topic, index), offset)| json!({"topic": topic, "partition": index, "offset": offset}))
                .collect::<Value>()
        };
        let summed = |(index, offsets): (i32, Vec<i64>)| {
            let first = offsets.first();
            let last = offsets.last();
            json!({"topic": self.topic, "partition": index, "count": offsets.len(), "minOffset": first, "maxOffset": last})
        };
        let mut fetched: BTreeMap<i32, Vec<i64>> = BTreeMap::new();
        print_event("startup_complete", json!({}))?;
        consumer.run(cluster, &mut |event| match event {
            Event::Assigned(all) => {
                print_event("partitions_assigned", json!({"partitions": listed(all)}))
            }
            Event::Revoked(all) => {
                print_event("partitions_revoked", json!({"partitions": listed(all)}))
            }
            Event::Committed(_) if self.enable_autocommit => Ok(()),
            Event::Committed(all) => print_event(
                "offsets_committed",
                json!({"offsets": listed(all), "success": true}),
            ),
            Event::Record(consumed) => {
                fetched
                    .entry(consumed.topic_partition.1)
                    .or_default()
                    .push(consumed.offset);
                if self.verbose {
                    print_event("record_data", consumed.json(usize::MAX))
                } else {
                    Ok(())
                }
            }
            Event::Fetched => {
                let count: usize = fetched.values().map(Vec::len).sum();
                let partitions: Value = mem::take(&mut fetched).into_iter().map(summed).collect();
                print_event(
                    "records_consumed",
                    json!({"count": count, "partitions": partitions}),
                )
            }
        })?;
        print_event("shutdown_complete", json!({}))
    }
}
