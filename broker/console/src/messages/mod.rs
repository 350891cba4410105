//! Returns one page of a message search in a topic, or one whole record. The browser keeps the offsets at which a
//! search continues. Shell.

mod download;
mod merge;
mod newest_first;
mod oldest_first;
mod reading;
mod rendering;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use admin::cluster::offsets::{Offsets, Position};
use admin::cluster::{Cluster, TopicPartition};
use anyhow::{Result, ensure};
use schemas::{Decoder, Decoding};
use serde::Deserialize;
use serde_json::{Value, json};

pub(crate) use self::download::Download;
use self::rendering::Renderer;
use crate::api::Name;

const RECORDS_MAX: usize = 100;
/// No further fetch starts after this time.
const SEARCH_TIME: Duration = Duration::from_secs(1);
/// The additional time for searching data that was already fetched, which may decompress to
/// gigabytes.
const GRACE_TIME: Duration = Duration::from_secs(2);

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Search {
    topic: Name,
    partition: Option<i32>,
    from: String,
    /// The text to find in a key, a value or a header, ignoring case.
    text: String,
    /// The offsets to continue from, as the previous page returned them.
    next: Option<BTreeMap<i32, i64>>,
    /// Whether this is a live view, which skips to the log end when it falls behind. Only for `Order::Oldest`.
    live: bool,
    /// Whether the records of aborted and open transactions are included, with a mark.
    #[serde(default)]
    uncommitted: bool,
    #[serde(default)]
    order: Order,
    key_decoding: Option<DecodingName>,
    value_decoding: Option<DecodingName>,
}

/// Which records come first.
#[derive(Deserialize, Default, Clone, Copy)]
#[serde(rename_all = "lowercase")]
enum Order {
    #[default]
    Oldest,
    Newest,
}

#[derive(Deserialize, Clone, Copy)]
#[serde(try_from = "String")]
struct DecodingName(Decoding);

impl TryFrom<String> for DecodingName {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        name.parse().map(Self)
    }
}

impl Search {
    pub(crate) fn run(self, cluster: &mut Cluster, decoder: &Decoder) -> Result<Value> {
        let mut partitions = cluster.partitions_of(&self.topic.0)?;
        partitions.retain(|partition| self.partition.is_none_or(|wanted| wanted == partition.1));
        let mut offline: BTreeSet<_> = partitions.iter().map(|(_, index)| *index).collect();
        let online = cluster.with_leader(partitions)?;
        ensure!(!online.is_empty(), "no such partition is online");
        for (_, index) in &online {
            offline.remove(index);
        }
        if !self.uncommitted {
            cluster.set_property("isolation.level", Some("read_committed"));
        }
        let readable = cluster.resolve_end(&online, Position::Offset(i64::MAX))?;
        let ends = indexed(readable.offsets);
        let mut renderer = Renderer::new(&self, decoder);
        let mut page = match self.order {
            Order::Oldest => oldest_first::page(&self, cluster, &online, ends, &mut renderer)?,
            Order::Newest => newest_first::page(&self, cluster, &online, &ends, &mut renderer)?,
        };
        page["openTransactions"] = json!(indexed(readable.open_transactions));
        page["offline"] = offline.into_iter().collect();
        page["undecoded"] = renderer.has_searched_undecoded.into();
        Ok(page)
    }

    /// Where this page continues. A partition that no earlier page has read, for example because it was offline, begins
    /// at the position of the search.
    fn next_offsets(
        &self,
        partitions: &[TopicPartition],
        resolve: impl FnOnce(&[TopicPartition], Position) -> Result<BTreeMap<i32, i64>>,
    ) -> Result<BTreeMap<i32, i64>> {
        let mut next = self.next.clone().unwrap_or_default();
        let mut unread = partitions.to_vec();
        unread.retain(|(_, index)| !next.contains_key(index));
        if !unread.is_empty() {
            next.extend(resolve(&unread, self.from.parse()?)?);
        }
        Ok(next)
    }
}

fn indexed(offsets: Offsets) -> BTreeMap<i32, i64> {
    offsets
        .into_iter()
        .map(|(topic_partition, offset)| (topic_partition.1, offset))
        .collect()
}
