//! A consumer that reads until it reaches a limit or is interrupted, standalone or in the group named by `group.id`.
//! Shell.

use std::collections::BTreeSet;
use std::time::Duration;

use admin::cluster::error::UnknownTopic;
use admin::cluster::offsets::{Offsets, Position};
use admin::cluster::{Cluster, TopicPartition};
use admin::records::membership::{Membership, is_rebalance};
use admin::records::reader::{Consumed, Reader};
use admin::text::some_of;
use anyhow::Result;
use runtime::clock;

use crate::name_pattern::NamePattern;
use crate::output::Interruption;
use crate::records::open_transactions::{TransactionWaits, describe};

/// The interval of heartbeats, commits and checks for new partitions.
const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// A consumer that is to stop at a position says why it waits, if it still has no partition after this long.
const ASSIGNMENT_NOTICE_DELAY: Duration = Duration::from_secs(10);
const WAIT_MS: u16 = 200;

#[derive(Debug)]
pub(crate) enum Source {
    /// Some partitions, without a group.
    Partitions(Vec<TopicPartition>),
    Topics(Vec<String>),
    Matching(NamePattern),
    Partition(TopicPartition),
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Event<'a> {
    Record(&'a Consumed<'a>),
    /// The records of a fetch have been delivered, and are about to be committed.
    Fetched,
    Revoked(&'a Offsets),
    Assigned(&'a Offsets),
    Committed(&'a Offsets),
}

/// A listener's error for a record, after it has finished with the earlier ones. Those are committed.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(crate) struct RefusedRecord(pub(crate) anyhow::Error);

type Listener<'a> = &'a mut dyn FnMut(Event<'_>) -> Result<()>;

#[derive(Debug)]
pub(crate) struct Consumer {
    source: Source,
    /// Where to start if the group has no committed offset.
    from: Position,
    /// Where to stop. It is resolved in each partition when that is assigned.
    pub(crate) until: Option<Position>,
    pub(crate) count_max: Option<u64>,
    pub(crate) idle_timeout: Option<Duration>,
    /// The limit for the last commit and for leaving the group.
    pub(crate) close_timeout: Option<Duration>,
    pub(crate) count: u64,
    /// If set, uncommitted records are marked, and a wait for an open transaction is reported. Kafka's scripts do neither.
    pub(crate) explains_transactions: bool,
    /// The offsets of the open transactions that it has stopped at, instead of reaching `until` or the last record.
    pub(crate) open_transactions: Offsets,
    reader: Reader,
    /// Assigned partitions without a leader. One that was offline when it was assigned has no position yet.
    offline: Vec<TopicPartition>,
    committed: Offsets,
    membership: Option<Membership>,
}

impl Consumer {
    pub(crate) fn new(source: Source, from: Position) -> Self {
        Self {
            source,
            from,
            until: None,
            count_max: None,
            idle_timeout: None,
            close_timeout: None,
            count: 0,
            explains_transactions: false,
            open_transactions: Offsets::new(),
            reader: Reader::new(Offsets::new()),
            offline: Vec::new(),
            committed: Offsets::new(),
            membership: None,
        }
    }

    pub(crate) fn run(&mut self, cluster: &mut Cluster, listener: Listener<'_>) -> Result<()> {
        let group = cluster
            .property("group.id")
            .filter(|_| !matches!(self.source, Source::Partition(_)));
        self.membership = group
            .map(|group| Membership::new(group, cluster))
            .transpose()?;
        self.reader.waits_for_leaders = self.until.is_none();
        self.reader.marks_uncommitted = self.explains_transactions;
        let read = self.read(cluster, listener);
        if let Some(timeout) = self.close_timeout {
            cluster.deadline = Some(clock::monotonic() + timeout);
        }
        let read = match read {
            Err(error) if !error.is::<RefusedRecord>() => Err(error),
            read => {
                let committed = self.commit(cluster, listener);
                read.and(committed)
            }
        };
        read.and(
            self.membership
                .as_ref()
                .map_or(Ok(()), |member| member.leave(cluster)),
        )
    }

    fn read(&mut self, cluster: &mut Cluster, listener: Listener<'_>) -> Result<()> {
        let interruption = Interruption::catch()?;
        let mut next_heartbeat_at = Duration::ZERO;
        let mut last_record_at = clock::monotonic();
        let mut notice_at = self.until.map(|_| last_record_at + ASSIGNMENT_NOTICE_DELAY);
        let mut waits = TransactionWaits::default();
        while self.count_max != Some(self.count) && !interruption.has_arrived() {
            if clock::monotonic() >= next_heartbeat_at || self.reader.positions.is_empty() {
                let polled = self.poll_membership(cluster, listener);
                self.skip_deleted_topic(polled)?;
                next_heartbeat_at = clock::monotonic() + HEARTBEAT_INTERVAL;
            }
            let is_unassigned = self.reader.positions.is_empty() && self.offline.is_empty();
            let is_due = |time: &mut Duration| is_unassigned && clock::monotonic() >= *time;
            if notice_at.take_if(is_due).is_some() {
                errln!("Waiting for partitions: the group has assigned none to this member");
            }
            if !self.reader.ends.is_empty()
                && self.reader.unfinished().next().is_none()
                && !self.reader.positions.is_empty()
                && (self.offline.iter()).all(|offline| self.reader.positions.contains_key(offline))
            {
                break;
            }
            let before = self.count;
            let polled = self.reader.poll(cluster, WAIT_MS, &mut |record| {
                listener(Event::Record(record))?;
                self.count += 1;
                Ok(self.count_max != Some(self.count))
            });
            self.skip_deleted_topic(polled.map(drop))?;
            let overdue = waits.overdue(&self.reader.open_transactions, clock::monotonic());
            if self.explains_transactions && !overdue.is_empty() {
                errln!("Waiting for {}", describe(&overdue));
            }
            if self.count > before {
                listener(Event::Fetched)?;
                last_record_at = clock::monotonic();
            } else if self
                .idle_timeout
                .is_some_and(|limit| clock::monotonic() > last_record_at + limit)
            {
                self.open_transactions
                    .append(&mut self.reader.open_transactions);
                break;
            }
        }
        Ok(())
    }

    /// A consumer of a pattern continues with the other topics when one is deleted.
    fn skip_deleted_topic(&mut self, polled: Result<()>) -> Result<()> {
        let Source::Matching(_) = self.source else {
            return polled;
        };
        let Err(error) = polled else {
            return Ok(());
        };
        let UnknownTopic(deleted) = error.downcast()?;
        errln!("Topic {deleted:?} has been deleted");
        self.reader.forget_topic(&deleted);
        self.offline.retain(|(topic, _)| *topic != deleted);
        Ok(())
    }

    fn poll_membership(&mut self, cluster: &mut Cluster, listener: Listener<'_>) -> Result<()> {
        self.commit(cluster, listener)?;
        let all = cluster.retrying(|cluster| self.source.partitions(cluster))?;
        let positions = &mut self.reader.positions;
        let owned: BTreeSet<_> = positions.keys().chain(&self.offline).cloned().collect();
        let assigned = match &mut self.membership {
            Some(member) => member.poll_membership(cluster, &all, &owned)?,
            None => Some(all),
        };
        let mut assigned = assigned.unwrap_or_else(|| owned.into_iter().collect());
        assigned.sort_unstable();
        let revoked: Offsets = positions
            .extract_if(.., |partition, _| {
                assigned.binary_search(partition).is_err()
            })
            .collect();
        if !revoked.is_empty() {
            listener(Event::Revoked(&revoked))?;
        }
        let offline = assigned.extract_if(.., |partition| cluster.is_offline(partition));
        let offline: Vec<_> = offline.collect();
        assigned.retain(|partition| !positions.contains_key(partition));
        if !offline.is_empty() && offline != self.offline {
            let names = offline
                .iter()
                .map(|(topic, index)| format!("{topic}-{index}"));
            errln!("Waiting for a leader of {}", some_of(names));
        }
        self.offline = offline;
        if assigned.is_empty() {
            return Ok(());
        }
        let mut added = cluster.resolve_start(&assigned, self.from)?;
        if let Some(member) = &self.membership {
            added.extend(
                cluster
                    .committed(&member.group)?
                    .into_iter()
                    .filter(|(partition, _)| assigned.binary_search(partition).is_ok()),
            );
        }
        if let Some(until) = self.until {
            let ends = cluster.resolve_end(&assigned, until)?;
            self.open_transactions.extend(ends.open_transactions);
            for (partition, end) in ends.offsets {
                self.reader.ends.entry(partition).or_insert(end);
            }
        }
        listener(Event::Assigned(&added))?;
        positions.append(&mut added);
        Ok(())
    }

    fn commit(&mut self, cluster: &mut Cluster, listener: Listener<'_>) -> Result<()> {
        while let Err(error) = self.commit_positions(cluster, listener) {
            self.skip_deleted_topic(Err(error))?;
        }
        Ok(())
    }

    fn commit_positions(&mut self, cluster: &mut Cluster, listener: Listener<'_>) -> Result<()> {
        let positions = &self.reader.positions;
        let is_wanted = !positions.is_empty()
            && *positions != self.committed
            && cluster.property("enable.auto.commit") != Some("false");
        let Some(member) = self.membership.as_ref().filter(|_| is_wanted) else {
            return Ok(());
        };
        let committer = (member.id.as_str(), member.epoch, &mut self.reader.topic_ids);
        match cluster.commit(&member.group, Some(committer), positions) {
            Err(error) if is_rebalance(&error) => return Ok(()), // the next owner reads them again
            committed => committed?,
        }
        self.committed.clone_from(positions);
        listener(Event::Committed(positions))
    }
}

impl Source {
    fn partitions(&self, cluster: &mut Cluster) -> Result<Vec<TopicPartition>> {
        match self {
            Self::Partition(topic_partition) => {
                cluster.metadata(Some(&[&topic_partition.0]), false)?;
                Ok(vec![topic_partition.clone()])
            }
            Self::Topics(names) => {
                let names: Vec<_> = names.iter().map(String::as_str).collect();
                cluster.metadata(Some(&names), false)?;
                let mut partitions = Vec::new();
                for name in names {
                    partitions.extend(cluster.partitions_of(name)?);
                }
                Ok(partitions)
            }
            Self::Partitions(topic_partitions) => {
                let names = topic_partitions.iter().map(|(name, _)| name.as_str());
                let names: BTreeSet<_> = names.collect();
                cluster.metadata(Some(&Vec::from_iter(names)), false)?;
                Ok(topic_partitions.clone())
            }
            Self::Matching(pattern) => {
                let reads_internal = cluster.property("exclude.internal.topics") == Some("false");
                let topics = cluster.all_topics()?.into_iter().filter(|(name, topic)| {
                    (reads_internal || !topic.is_internal) && pattern.is_match(name)
                });
                cluster.expand_partitions(&topics.map(|(name, _)| name).collect::<Vec<_>>())
            }
        }
    }
}
