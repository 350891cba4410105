//! Every metric, under the names that dashboards query: Strimzi's and Confluent's for Kafka's JMX, those of `kafka_exporter`,
//! Redpanda's where Kafka has none, and our own. Pure.

mod cleaner;
mod dead_letters;
mod disks;
mod groups;
mod health;
mod memory;
mod node;
mod partitions;
mod requests;
mod shards;
mod sickness;
mod stalls;
mod tiering;

use std::fmt::Display;
use std::path::Path;

use config::Settings;
use foldhash::HashMap;
use host::process_metrics::ProcessMetric;
use host::usage::ProcessUsage;
use metadata::image::ClusterImage;
use protocol::partition_id::PartitionId;
use security::Security;

use crate::metrics::exposition::Exposition;
use crate::metrics::gather::{LogStats, ShardSnapshot};
use crate::metrics::monitor::BrokerState;
use crate::metrics::totals::Window;
use crate::watchdog::BrokerCondition;

/// The inputs of one scrape.
pub(super) struct Scrape<'a> {
    pub(super) settings: &'a Settings,
    pub(super) image: &'a ClusterImage,
    pub(super) security: &'a Security,
    /// Covers at least the last 30 seconds.
    pub(super) window: Window<'a>,
    pub(super) shards: &'a [ShardSnapshot],
    pub(super) logs: HashMap<PartitionId, LogStats>,
    pub(super) process: ProcessUsage,
    /// In the order of `log.dirs`.
    pub(super) volumes: Vec<(&'a Path, Option<host::directory::Volume>)>,
    pub(super) condition: &'a BrokerCondition,
    pub(super) state: BrokerState,
    pub(super) io: &'a str,
}

impl Scrape<'_> {
    pub(super) fn write(&self, out: &mut Exposition) {
        node::write(self, out);
        memory::write(self, out);
        shards::write(self, out);
        requests::write(self, out);
        health::write(self, out);
        if self.settings.cluster.has_broker {
            disks::write(self, out);
            sickness::write(self, out);
            cleaner::write(self, out);
            partitions::write(self, out);
            stalls::write(self, out);
            tiering::write(self, out);
            groups::write(self, out);
            dead_letters::write(self, out);
            groups::transactions(self, out);
        }
    }

    fn sum(&self, of: impl Fn(&ShardSnapshot) -> f64) -> f64 {
        self.shards.iter().map(of).sum()
    }

    fn tally(&self, which: ProcessMetric) -> f64 {
        self.window.now.tally(which)
    }
}

/// Returns the `partition` label, which is `all` if a topic's partitions are summed to stay within
/// the series limit.
fn partition_label(index: &i32, is_summed: bool) -> &dyn Display {
    if is_summed { &"all" } else { index }
}
