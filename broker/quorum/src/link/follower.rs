//! Follows the metadata log of a remote controller: builds the next request and processes its response. Pure.
//!
//! Only committed batches are applied. Uncommitted ones wait in a bounded tail, which can be truncated. Applied
//! records are never rolled back: a response that contradicts them, or breaks any other rule, is rejected with
//! an error and leaves the image unchanged.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use metadata::image::{LogPosition, METADATA_TOPIC, METADATA_TOPIC_ID};
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchRequest, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::{FetchResponse, PartitionData};
use protocol::messages::fetch_snapshot_request::{
    FetchSnapshotRequest, PartitionSnapshot, SnapshotId, TopicSnapshot,
};
use protocol::messages::fetch_snapshot_response::{
    FetchSnapshotResponse, PartitionSnapshot as SnapshotPart,
};
use protocol::types::Uuid;

use crate::log::batches::{self, Batch, BatchFault};
use crate::log::loader::{ImageUpdate, LoadFault, Loader};

const WAIT_MS: i32 = 500;
const RESPONSE_BYTES: i32 = 1 << 20;
/// The limit on uncommitted batches. The last response may exceed it.
const TAIL_BYTES_MAX: usize = 32 << 20;
/// Enough for a few million partitions.
const SNAPSHOT_BYTES_MAX: usize = 1 << 30;

/// Why a response is rejected.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error("the request failed: {}", .0.map_or("an unknown error", ErrorCode::name))]
    Refused(Option<ErrorCode>),
    #[error("the response has no metadata partition")]
    Nothing,
    #[error("its leader epoch {theirs} is older than the current epoch {ours}")]
    Behind { theirs: i32, ours: i32 },
    #[error("it names {other} as leader of epoch {epoch}, which {leader} leads")]
    TwoLeaders { epoch: i32, leader: i32, other: i32 },
    #[error(
        "its metadata log ends before offset {applied}, which was committed: it has lost records, or is that of another \
         cluster. This broker keeps its current metadata; restart it if the controllers are correct"
    )]
    Denied { applied: i64 },
    #[error("received records at offset {found}, expected offset {expected}")]
    Gap { found: i64, expected: i64 },
    #[error(transparent)]
    Batch(#[from] BatchFault),
    #[error(transparent)]
    Load(#[from] LoadFault),
    #[error("received an unexpected chunk of a metadata snapshot, or the snapshot is too large")]
    Snapshot,
}

impl Fault {
    /// Whether the log's content is invalid or unavailable, so that neither a retry nor another leader will
    /// help.
    pub(super) fn is_content_error(&self) -> bool {
        match self {
            Self::Refused(_) | Self::Nothing | Self::Behind { .. } | Self::Snapshot => false,
            Self::TwoLeaders { .. }
            | Self::Denied { .. }
            | Self::Gap { .. }
            | Self::Batch(_)
            | Self::Load(_) => true,
        }
    }
}

/// The identity with which this broker fetches.
#[derive(Debug, Clone)]
pub(super) struct Replica {
    pub(super) cluster_id: Arc<str>,
    pub(super) node_id: i32,
    pub(super) directory_id: Uuid,
}

/// The next request to the leader.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum OutboundRequest {
    Records(FetchRequest),
    Snapshot(FetchSnapshotRequest),
}

/// Where a leader is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LeaderAddress {
    pub(super) id: i32,
    /// Controllers send it since Kafka 3.9.
    pub(super) address: Option<(String, u16)>,
}

#[derive(Debug)]
pub(super) enum Step {
    /// The leader responded.
    Took {
        news: Vec<ImageUpdate>,
        /// More data may be available immediately.
        has_more: bool,
    },
    /// The node is not the leader. Holds the leader, if known.
    Elsewhere(Option<LeaderAddress>),
}

/// A snapshot that is being fetched.
#[derive(Debug)]
struct Download {
    id: SnapshotId,
    bytes: BytesMut,
}

#[derive(Debug)]
pub(super) struct Follower {
    replica: Replica,
    loader: Loader,
    /// The highest leader epoch seen.
    epoch: i32,
    leader: Option<i32>,
    /// The base offset of the next batch to apply, and the epoch of the last applied batch.
    applied: (i64, i32),
    tail: VecDeque<Batch>,
    high_watermark: i64,
    /// The leader's latest high watermark, which may be beyond the fetched log.
    leader_watermark: i64,
    download: Option<Download>,
}

/// The error code, leader and epoch of a response.
struct Standing {
    error: i16,
    leader_id: i32,
    epoch: i32,
}

impl Follower {
    pub(super) fn new(replica: Replica) -> Self {
        Self {
            loader: Loader::new(Arc::clone(&replica.cluster_id)),
            replica,
            epoch: 0,
            leader: None,
            applied: (0, 0),
            tail: VecDeque::new(),
            high_watermark: -1,
            leader_watermark: -1,
            download: None,
        }
    }

    pub(super) fn loader(&self) -> &Loader {
        &self.loader
    }

    /// As [`Loader::take_deleted_topics`].
    pub(super) fn take_deleted_topics(&mut self) -> BTreeSet<Uuid> {
        self.loader.take_deleted_topics()
    }

    /// The offset of the last record that is applied.
    pub(super) fn applied_offset(&self) -> i64 {
        self.applied.0 - 1
    }

    /// Whether the log is applied up to the high watermark of the leader's last response.
    pub(super) fn is_caught_up(&self) -> bool {
        self.leader_watermark > 0
            && self.applied.0 >= self.leader_watermark
            && !self.loader.image().features.is_empty()
    }

    fn end(&self) -> (i64, i32) {
        let last = self.tail.back();
        last.map_or(self.applied, |batch| (batch.next_offset, batch.epoch))
    }

    pub(super) fn question(&self) -> OutboundRequest {
        match &self.download {
            Some(download) => OutboundRequest::Snapshot(self.fetch_snapshot_request(download)),
            None => OutboundRequest::Records(self.fetch_request()),
        }
    }

    fn fetch_request(&self) -> FetchRequest {
        let (fetch_offset, last_fetched_epoch) = self.end();
        let partition = FetchPartition {
            partition: 0,
            current_leader_epoch: self.epoch,
            fetch_offset,
            last_fetched_epoch,
            replica_directory_id: self.replica.directory_id,
            high_watermark: self.high_watermark,
            ..FetchPartition::default()
        };
        FetchRequest {
            cluster_id: Some(self.replica.cluster_id.to_string()),
            replica_id: self.replica.node_id,
            replica_state: ReplicaState {
                replica_id: self.replica.node_id,
                replica_epoch: -1,
            },
            max_wait_ms: WAIT_MS,
            max_bytes: RESPONSE_BYTES,
            topics: vec![FetchTopic {
                topic: METADATA_TOPIC.to_owned(),
                topic_id: METADATA_TOPIC_ID,
                partitions: vec![partition],
            }],
            ..FetchRequest::default()
        }
    }

    fn fetch_snapshot_request(&self, download: &Download) -> FetchSnapshotRequest {
        let partition = PartitionSnapshot {
            partition: 0,
            current_leader_epoch: self.epoch,
            snapshot_id: download.id.clone(),
            position: i64::try_from(download.bytes.len()).unwrap_or(i64::MAX),
            replica_directory_id: self.replica.directory_id,
        };
        FetchSnapshotRequest {
            cluster_id: Some(self.replica.cluster_id.to_string()),
            replica_id: self.replica.node_id,
            max_bytes: RESPONSE_BYTES,
            topics: vec![TopicSnapshot {
                name: METADATA_TOPIC.to_owned(),
                partitions: vec![partition],
            }],
        }
    }

    pub(super) fn process_fetch_response(
        &mut self,
        response: FetchResponse,
    ) -> Result<Step, Fault> {
        accept(response.error_code)?;
        let topic = response.responses.into_iter().next();
        let data = topic.and_then(|topic| topic.partitions.into_iter().next());
        let data = data.ok_or(Fault::Nothing)?;
        let standing = Standing {
            error: data.error_code,
            leader_id: data.current_leader.leader_id,
            epoch: data.current_leader.leader_epoch,
        };
        let address = |leader| {
            let mut all = response.node_endpoints.iter();
            let found = all.find(|node| node.node_id == leader)?;
            Some((found.host.clone(), u16::try_from(found.port).ok()?))
        };
        if let Some(elsewhere) = self.follow(&standing, address)? {
            return Ok(elsewhere);
        }
        let taken = self.take_data(&data);
        if taken.is_err() {
            self.rewind();
        }
        taken
    }

    /// Updates the epoch and leader from a response. Returns `Some` if the responding node is not the leader.
    fn follow(
        &mut self,
        standing: &Standing,
        address: impl Fn(i32) -> Option<(String, u16)>,
    ) -> Result<Option<Step>, Fault> {
        let Standing {
            error,
            leader_id,
            epoch,
        } = *standing;
        let error = ErrorCode::from_code(error);
        let is_about_leader = matches!(
            error,
            Some(
                ErrorCode::None
                    | ErrorCode::NotLeaderOrFollower
                    | ErrorCode::FencedLeaderEpoch
                    | ErrorCode::UnknownLeaderEpoch
            )
        );
        if !is_about_leader {
            return Err(Fault::Refused(error));
        }
        if epoch < self.epoch {
            let (theirs, ours) = (epoch, self.epoch);
            return Err(Fault::Behind { theirs, ours });
        }
        let told = (leader_id >= 0).then_some(leader_id);
        if epoch > self.epoch {
            (self.epoch, self.leader) = (epoch, told);
        } else if let (Some(leader), Some(other)) = (self.leader, told)
            && leader != other
        {
            return Err(Fault::TwoLeaders {
                epoch,
                leader,
                other,
            });
        }
        self.leader = self.leader.or(told);
        if error == Some(ErrorCode::None) {
            return Ok(None);
        }
        let leader = self.leader.map(|id| LeaderAddress {
            id,
            address: address(id),
        });
        Ok(Some(Step::Elsewhere(leader)))
    }

    fn take_data(&mut self, data: &PartitionData) -> Result<Step, Fault> {
        self.leader_watermark = data.high_watermark;
        let (diverging, snapshot) = (&data.diverging_epoch, &data.snapshot_id);
        if diverging.epoch >= 0 {
            self.truncate(diverging.epoch, diverging.end_offset)?;
            return Ok(nothing_yet());
        }
        if snapshot.end_offset >= 0 && snapshot.epoch >= 0 {
            if snapshot.end_offset <= self.applied.0 {
                return Err(self.denied());
            }
            self.tail.clear();
            let (end_offset, epoch) = (snapshot.end_offset, snapshot.epoch);
            self.download = Some(Download {
                id: SnapshotId { end_offset, epoch },
                bytes: BytesMut::new(),
            });
            let news = Vec::new();
            return Ok(Step::Took {
                news,
                has_more: true,
            });
        }
        let before = self.end();
        if let Some(records) = &data.records {
            self.append(records)?;
        }
        let end = self.end();
        self.high_watermark = self.high_watermark.max(data.high_watermark.min(end.0));
        let news = self.apply_committed()?;
        let has_more = end != before;
        Ok(Step::Took { news, has_more })
    }

    /// Truncates the uncommitted batches that diverge from the leader's log.
    fn truncate(&mut self, epoch: i32, end_offset: i64) -> Result<(), Fault> {
        let (applied, applied_epoch) = self.applied;
        if end_offset < applied || epoch < applied_epoch {
            return Err(self.denied());
        }
        let is_theirs = |batch: &Batch| batch.epoch <= epoch && batch.next_offset <= end_offset;
        let kept = self
            .tail
            .iter()
            .take_while(|batch| is_theirs(batch))
            .count();
        self.tail.truncate(kept);
        Ok(())
    }

    fn denied(&self) -> Fault {
        let applied = self.applied_offset();
        Fault::Denied { applied }
    }

    fn append(&mut self, records: &Bytes) -> Result<(), Fault> {
        let waiting: usize = self.tail.iter().map(Batch::bytes).sum();
        if waiting >= TAIL_BYTES_MAX {
            return Ok(()); // Drop the records until more of the tail is committed.
        }
        let (batches, _) = batches::split(records)?;
        for batch in batches {
            let (expected, last_epoch) = self.end();
            let found = batch.base_offset;
            if found != expected || batch.epoch < last_epoch {
                return Err(Fault::Gap { found, expected });
            }
            if batch.epoch > self.epoch {
                break; // The batch is from an epoch later than this leader's.
            }
            self.tail.push_back(batch);
        }
        Ok(())
    }

    fn apply_committed(&mut self) -> Result<Vec<ImageUpdate>, Fault> {
        let mut news = Vec::new();
        while let Some(batch) = self.tail.front()
            && batch.next_offset <= self.high_watermark
        {
            match self.loader.apply(batch) {
                Ok(more) => news.extend(more),
                // Publish the batches before the bad one. The next fetch starts with it and reports the error.
                Err(_) if !news.is_empty() => {
                    self.rewind();
                    return Ok(news);
                }
                Err(fault) => return Err(fault.into()),
            }
            self.applied = (batch.next_offset, batch.epoch);
            self.tail.pop_front();
        }
        Ok(news)
    }

    /// Rewinds to the image's position, so that everything after it is fetched again.
    fn rewind(&mut self) {
        self.loader.rewind();
        let LogPosition { offset, epoch } = self.loader.image().applied;
        self.applied = (offset + 1, epoch.max(0));
        self.tail.clear();
        self.download = None;
    }

    pub(super) fn take_snapshot(&mut self, response: FetchSnapshotResponse) -> Result<Step, Fault> {
        let taken = self.take_part(response);
        if taken.is_err() {
            self.download = None;
        }
        taken
    }

    fn take_part(&mut self, response: FetchSnapshotResponse) -> Result<Step, Fault> {
        accept(response.error_code)?;
        let topic = response.topics.into_iter().next();
        let part = topic.and_then(|topic| topic.partitions.into_iter().next());
        let part = part.ok_or(Fault::Nothing)?;
        let standing = Standing {
            error: part.error_code,
            leader_id: part.current_leader.leader_id,
            epoch: part.current_leader.leader_epoch,
        };
        let address = |leader| {
            let mut all = response.node_endpoints.iter();
            let found = all.find(|node| node.node_id == leader)?;
            Some((found.host.clone(), found.port))
        };
        if let Some(elsewhere) = self.follow(&standing, address)? {
            self.download = None;
            return Ok(elsewhere);
        }
        self.add_part(&part)
    }

    fn add_part(&mut self, part: &SnapshotPart) -> Result<Step, Fault> {
        let download = self.download.as_mut().ok_or(Fault::Snapshot)?;
        let size = usize::try_from(part.size).ok();
        let size = size.filter(|size| *size <= SNAPSHOT_BYTES_MAX);
        let size = size.ok_or(Fault::Snapshot)?;
        let id = (part.snapshot_id.end_offset, part.snapshot_id.epoch);
        let bytes = &part.unaligned_records;
        let is_next = id == (download.id.end_offset, download.id.epoch)
            && usize::try_from(part.position) == Ok(download.bytes.len())
            && !bytes.is_empty()
            && bytes.len() <= size.saturating_sub(download.bytes.len());
        if !is_next {
            return Err(Fault::Snapshot);
        }
        download.bytes.extend_from_slice(bytes);
        let mut news = Vec::new();
        if download.bytes.len() == size {
            let (end_offset, epoch) = id;
            let position = LogPosition {
                offset: end_offset - 1,
                epoch,
            };
            let whole = std::mem::take(&mut download.bytes).freeze();
            self.download = None;
            news.push(self.loader.load(position, &whole, self.replica.node_id)?);
            self.applied = (end_offset, epoch);
            self.high_watermark = self.high_watermark.max(end_offset);
        }
        Ok(Step::Took {
            news,
            has_more: true,
        })
    }
}

fn accept(error: i16) -> Result<(), Fault> {
    match ErrorCode::from_code(error) {
        Some(ErrorCode::None) => Ok(()),
        refused => Err(Fault::Refused(refused)),
    }
}

fn nothing_yet() -> Step {
    Step::Took {
        news: Vec::new(),
        has_more: false,
    }
}
