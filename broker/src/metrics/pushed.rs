//! The metrics that clients push (KIP-714), in OpenTelemetry's format: shards queue them, a scrape reads them. Shell.

use std::collections::BTreeMap;
use std::iter;
use std::sync::LazyLock;
use std::time::Duration;

use crossbeam_queue::ArrayQueue;
use prost::Message;
use protocol::types::Uuid;
use runtime::clock;

use crate::metrics::exposition::{Exposition, label_text};
use crate::metrics::meters::truncate_name;

/// Larger pushes are not exported, because decoding multiplies their size.
const PUSH_BYTES_MAX: usize = 128 << 10;
const LABELS_MAX: usize = 8;
/// Covers two default push intervals.
const RETENTION: Duration = Duration::from_mins(11);
const DELTA: i32 = 1;

/// Pushed payloads, each with its client id and client instance id.
static QUEUE: LazyLock<ArrayQueue<([String; 2], Vec<u8>)>> = LazyLock::new(|| ArrayQueue::new(128));

#[derive(Message)]
struct MetricsData {
    #[prost(message, repeated, tag = "1")]
    resources: Vec<ResourceMetrics>,
}

#[derive(Message)]
struct ResourceMetrics {
    #[prost(message, repeated, tag = "2")]
    scopes: Vec<ScopeMetrics>,
}

#[derive(Message)]
struct ScopeMetrics {
    #[prost(message, repeated, tag = "2")]
    metrics: Vec<Metric>,
}

#[derive(Message)]
struct Metric {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(message, optional, tag = "5")]
    gauge: Option<Points>,
    #[prost(message, optional, tag = "7")]
    sum: Option<Points>,
}

#[derive(Message)]
struct Points {
    #[prost(message, repeated, tag = "1")]
    points: Vec<Point>,
    #[prost(int32, tag = "2")]
    temporality: i32,
}

#[derive(Message)]
struct Point {
    #[prost(double, tag = "4")]
    as_double: f64,
    #[prost(sfixed64, tag = "6")]
    as_int: i64,
    #[prost(message, repeated, tag = "7")]
    attributes: Vec<Attribute>,
}

#[derive(Message)]
struct Attribute {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<AnyValue>,
}

#[derive(Message)]
struct AnyValue {
    #[prost(string, optional, tag = "1")]
    text: Option<String>,
    #[prost(int64, tag = "3")]
    number: i64,
}

pub(crate) fn offer(client_id: &str, instance: Uuid, payload: &[u8]) {
    if payload.len() <= PUSH_BYTES_MAX {
        QUEUE.force_push((
            [truncate_name(client_id).to_owned(), instance.to_string()],
            payload.to_vec(),
        ));
    }
}

/// The value and arrival time of each series, keyed by name and labels.
#[derive(Debug, Default)]
pub(super) struct Pushed(BTreeMap<(String, String), (f64, Duration)>);

impl Pushed {
    pub(super) fn take_queued(&mut self, series_max: usize) {
        let now = clock::monotonic();
        self.0.retain(|_, (_, arrived)| now < *arrived + RETENTION);
        for (client, payload) in iter::from_fn(|| QUEUE.pop()).take(QUEUE.capacity()) {
            let resources = MetricsData::decode(&*payload).unwrap_or_default().resources;
            for metric in resources
                .into_iter()
                .flat_map(|resource| resource.scopes)
                .flat_map(|scope| scope.metrics)
            {
                // The prefix keeps a client from forging a broker metric.
                let name = format!(
                    "kafka_client_{}",
                    identifier(metric.name.trim_start_matches("org.apache.kafka."))
                );
                let Points {
                    points,
                    temporality,
                } = metric.gauge.or(metric.sum).unwrap_or_default();
                for point in points {
                    let key = (name.clone(), labels(&client, point.attributes));
                    let mut value = point.as_double + point.as_int as f64;
                    let previous = self.0.get(&key).map(|(value, _)| *value);
                    if value.is_finite() && (previous.is_some() || self.0.len() < series_max) {
                        value += previous.filter(|_| temporality == DELTA).unwrap_or(0.0);
                        self.0.insert(key, (value, now));
                    }
                }
            }
        }
    }

    pub(super) fn write(&self, out: &mut Exposition) {
        let mut last = None;
        for ((name, labels), (value, _)) in &self.0 {
            if last.replace(name) != Some(name) {
                out.head(name, "Metric pushed by a client (KIP-714).", "untyped");
            }
            out.line(name, labels, *value);
        }
    }
}

fn labels(client: &[String; 2], attributes: Vec<Attribute>) -> String {
    let given = attributes.into_iter().take(LABELS_MAX).filter(|attribute| {
        attribute
            .key
            .starts_with(|first: char| first.is_ascii_alphabetic())
    });
    let text = |value: AnyValue| value.text.unwrap_or_else(|| value.number.to_string());
    let mut all: BTreeMap<_, _> = given
        .filter_map(|attribute| Some((identifier(&attribute.key), text(attribute.value?))))
        .collect();
    all.extend(
        ["client_id", "client_instance_id"]
            .map(str::to_owned)
            .into_iter()
            .zip(client.clone()),
    );
    label_text(
        all.iter()
            .map(|(name, value)| (name.as_str(), truncate_name(value))),
    )
}

fn identifier(text: &str) -> String {
    truncate_name(text)
        .to_ascii_lowercase()
        .replace(|character: char| !character.is_ascii_alphanumeric(), "_")
}
