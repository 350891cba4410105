//! The conditions that decide what a run's figures mean, for the head of every report. Pure.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::run::outcome::Outcome;
use crate::workload::Workload;
use crate::workload::client_config::ProducerConfig;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Conditions {
    pub(crate) replication_factor: usize,
    pub(crate) acks: String,
    pub(crate) compression: String,
    pub(crate) security: String,
    /// The shards of each broker, if that is known and the same for all.
    pub(crate) shards: Option<usize>,
    /// The shard count in words, which also says why it is not known.
    pub(crate) shards_text: String,
}

impl Conditions {
    pub(crate) fn of(outcome: &Outcome) -> Self {
        let target = &outcome.target;
        let producer = ProducerConfig::new(&outcome.workload.producer_config).ok();
        let acks = match producer.map(|config| config.acks) {
            Some(-1) | None => "all".to_owned(),
            Some(acks) => acks.to_string(),
        };
        let compression = outcome.workload.producer_config.get("compression.type");
        let configured = target.broker_config.get("millrace.shards");
        let (shards, shards_text) = shards(&target.shards, configured.map(String::as_str));
        Self {
            replication_factor: target.replication_factor,
            acks,
            compression: compression.map_or("none", |codec| codec.trim()).to_owned(),
            security: target.security.clone(),
            shards,
            shards_text,
        }
    }

    pub(crate) fn to_line(&self) -> String {
        format!(
            "replication factor {}, acks={}, compression {}, security {}, {}",
            self.replication_factor, self.acks, self.compression, self.security, self.shards_text
        )
    }
}

/// The sizes of the values: as the workload gives them, or their mean if they come from a file.
pub(super) fn value_sizes(workload: &Workload, mean_bytes: f64) -> String {
    if workload.payload_file.is_some() || workload.payload_lines.is_some() {
        format!("{mean_bytes:.0}")
    } else {
        workload.sizes().to_string()
    }
}

/// `counted` are the shards of the brokers whose cost is measured, and `configured` is one broker's
/// `millrace.shards`.
fn shards(counted: &[usize], configured: Option<&str>) -> (Option<usize>, String) {
    let mut counts: BTreeSet<usize> = counted.iter().copied().collect();
    if counts.is_empty() {
        match configured.and_then(|value| value.parse().ok()) {
            Some(0) => return (None, "one shard per core".to_owned()),
            Some(count) => counts.insert(count),
            None => return (None, "no shard count reported".to_owned()),
        };
    }
    match Vec::from_iter(counts).as_slice() {
        [1] => (Some(1), "1 shard per broker".to_owned()),
        [count] => (Some(*count), format!("{count} shards per broker")),
        counts => {
            let counts: Vec<String> = counts.iter().map(usize::to_string).collect();
            (None, format!("{} shards per broker", counts.join(" or ")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counted_shards_take_precedence_over_the_setting() {
        for (counted, configured, count, text) in [
            (&[8, 8][..], Some("0"), Some(8), "8 shards per broker"),
            (&[8, 4], Some("8"), None, "4 or 8 shards per broker"),
            (&[], Some("1"), Some(1), "1 shard per broker"),
            (&[], Some("0"), None, "one shard per core"),
            (&[], None, None, "no shard count reported"),
        ] {
            assert_eq!(shards(counted, configured), (count, text.to_owned()));
        }
    }
}
