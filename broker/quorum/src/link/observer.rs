//! The Raft observer of a broker-only node: builds the next fetch of the metadata log and processes its response.
//! Pure.
//!
//! Only committed batches are applied. Uncommitted ones wait in a bounded tail, which can be truncated. Applied
//! records are never rolled back: a response that contradicts them, or breaks any other rule, is rejected with
//! an error and leaves the image unchanged.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use metadata::image::{LogPosition, METADATA_TOPIC, METADATA_TOPIC_ID};
use protocol::error_code::ErrorCode;
use protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use protocol::messages::fetch_response::PartitionData;
use protocol::messages::fetch_snapshot_request::{PartitionSnapshot, SnapshotId, TopicSnapshot};
use protocol::messages::fetch_snapshot_response::PartitionSnapshot as SnapshotChunk;
use protocol::messages::{
    FetchRequest, FetchResponse, FetchSnapshotRequest, FetchSnapshotResponse,
};
use protocol::types::Uuid;
use raft::Position;

use crate::log::batches::{self, Batch, MetadataBatchError};
use crate::log::loader::{ImageUpdate, LoadError, Loader, batches_per_image};

const WAIT_MS: i32 = 500;
const RESPONSE_BYTES: i32 = 1 << 20;
/// The limit on uncommitted batches. The last response may exceed it.
const TAIL_BYTES_MAX: usize = 32 << 20;
/// Enough for a few million partitions.
const SNAPSHOT_BYTES_MAX: usize = 1 << 30;

/// Why a response is rejected.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("the request failed: {}", .0.map_or("an unknown error", ErrorCode::name))]
    Rejected(Option<ErrorCode>),
    #[error(
        "it has another cluster id than this broker's directory (INCONSISTENT_CLUSTER_ID): set the addresses of the broker's \
         own controllers, or empty its directories and format them with their cluster id"
    )]
    OtherCluster,
    #[error("the response has no metadata partition")]
    MissingPartition,
    #[error("its leader epoch {received} is older than the current epoch {current}")]
    StaleEpoch { received: i32, current: i32 },
    #[error("it names {other} as leader of epoch {epoch}, which {leader} leads")]
    TwoLeaders { epoch: i32, leader: i32, other: i32 },
    #[error(
        "its metadata log ends before offset {applied}, which was committed: it has lost records, or is that of another \
         cluster. This broker keeps its current metadata; restart it if the controllers are correct"
    )]
    CommittedRecordsMissing { applied: i64 },
    #[error("received records at offset {found}, expected offset {expected}")]
    Gap { found: i64, expected: i64 },
    #[error(transparent)]
    Batch(#[from] MetadataBatchError),
    #[error(transparent)]
    Load(#[from] LoadError),
    #[error("received an unexpected chunk of a metadata snapshot, or the snapshot is too large")]
    Snapshot,
}

impl FetchError {
    /// Whether the log's content is invalid or unavailable, so that neither a retry nor another leader will
    /// help.
    pub(super) fn is_content_error(&self) -> bool {
        match self {
            Self::Rejected(_)
            | Self::OtherCluster
            | Self::MissingPartition
            | Self::StaleEpoch { .. }
            | Self::Snapshot => false,
            Self::TwoLeaders { .. }
            | Self::CommittedRecordsMissing { .. }
            | Self::Gap { .. }
            | Self::Batch(_)
            | Self::Load(_) => true,
        }
    }
}

/// The identity with which this broker fetches.
#[derive(Debug, Clone)]
pub(super) struct ReplicaIdentity {
    /// Empty while it is not known.
    pub(super) cluster_id: Arc<str>,
    pub(super) node_id: i32,
    pub(super) directory_id: Uuid,
}

impl ReplicaIdentity {
    /// The cluster id for a request. A controller does not check an absent one.
    fn known_cluster_id(&self) -> Option<String> {
        (!self.cluster_id.is_empty()).then(|| self.cluster_id.to_string())
    }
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
    Fetched {
        updates: Vec<ImageUpdate>,
        /// More data may be available immediately.
        has_more: bool,
    },
    /// The node is not the leader. Holds the leader, if known.
    NotLeader(Option<LeaderAddress>),
}

/// A snapshot that is being fetched.
#[derive(Debug)]
struct Download {
    id: SnapshotId,
    bytes: BytesMut,
}

#[derive(Debug)]
pub(super) struct MetadataObserver {
    replica: ReplicaIdentity,
    loader: Loader,
    /// The highest leader epoch seen.
    epoch: i32,
    leader: Option<i32>,
    /// The base offset of the next batch to apply, and the epoch of the last applied batch.
    applied: Position,
    tail: VecDeque<Batch>,
    high_watermark: i64,
    /// The leader's latest high watermark, which may be beyond the fetched log.
    leader_watermark: i64,
    download: Option<Download>,
}

/// The error code, leader and epoch of a response.
struct ResponseStatus {
    error: i16,
    leader_id: i32,
    epoch: i32,
}

impl MetadataObserver {
    pub(super) fn new(replica: ReplicaIdentity) -> Self {
        Self {
            loader: Loader::new(Arc::clone(&replica.cluster_id)),
            replica,
            epoch: 0,
            leader: None,
            applied: Position::default(),
            tail: VecDeque::new(),
            high_watermark: -1,
            leader_watermark: -1,
            download: None,
        }
    }

    pub(super) fn loader(&self) -> &Loader {
        &self.loader
    }

    /// The leader of the highest epoch seen, if known.
    pub(super) fn leader(&self) -> Option<i32> {
        self.leader
    }

    /// As [`Loader::take_deleted_topics`].
    pub(super) fn take_deleted_topics(&mut self) -> BTreeSet<Uuid> {
        self.loader.take_deleted_topics()
    }

    /// The offset of the last record that is applied.
    pub(super) fn applied_offset(&self) -> i64 {
        self.applied.offset - 1
    }

    /// Whether the log is applied up to the high watermark of the leader's last response.
    pub(super) fn is_caught_up(&self) -> bool {
        self.leader_watermark > 0
            && self.applied.offset >= self.leader_watermark
            && !self.loader.image().features.is_empty()
    }

    fn end(&self) -> Position {
        let last = self.tail.back();
        last.map_or(self.applied, end_of)
    }

    pub(super) fn next_request(&self) -> OutboundRequest {
        match &self.download {
            Some(download) => OutboundRequest::Snapshot(self.fetch_snapshot_request(download)),
            None => OutboundRequest::Records(self.fetch_request()),
        }
    }

    fn fetch_request(&self) -> FetchRequest {
        let end = self.end();
        let partition = FetchPartition {
            partition: 0,
            current_leader_epoch: self.epoch,
            fetch_offset: end.offset,
            last_fetched_epoch: end.epoch,
            replica_directory_id: self.replica.directory_id,
            high_watermark: self.high_watermark,
            ..FetchPartition::default()
        };
        FetchRequest {
            cluster_id: self.replica.known_cluster_id(),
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
            cluster_id: self.replica.known_cluster_id(),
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
    ) -> Result<Step, FetchError> {
        check_top_level_error(response.error_code)?;
        let topic = response.responses.into_iter().next();
        let data = topic.and_then(|topic| topic.partitions.into_iter().next());
        let data = data.ok_or(FetchError::MissingPartition)?;
        let status = ResponseStatus {
            error: data.error_code,
            leader_id: data.current_leader.leader_id,
            epoch: data.current_leader.leader_epoch,
        };
        let address = |leader| {
            let mut all = response.node_endpoints.iter();
            let found = all.find(|node| node.node_id == leader)?;
            Some((found.host.clone(), u16::try_from(found.port).ok()?))
        };
        if let Some(not_leader) = self.update_leader(&status, address)? {
            return Ok(not_leader);
        }
        let result = self.process_partition(&data);
        if result.is_err() {
            self.rewind();
        }
        result
    }

    /// Updates the epoch and leader from a response. Returns `Some` if the responding node is not the leader.
    fn update_leader(
        &mut self,
        status: &ResponseStatus,
        address: impl Fn(i32) -> Option<(String, u16)>,
    ) -> Result<Option<Step>, FetchError> {
        let ResponseStatus {
            error,
            leader_id,
            epoch,
        } = *status;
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
            return Err(FetchError::Rejected(error));
        }
        if epoch < self.epoch {
            let (received, current) = (epoch, self.epoch);
            return Err(FetchError::StaleEpoch { received, current });
        }
        let named_leader = (leader_id >= 0).then_some(leader_id);
        if epoch > self.epoch {
            (self.epoch, self.leader) = (epoch, named_leader);
        } else if let (Some(leader), Some(other)) = (self.leader, named_leader)
            && leader != other
        {
            return Err(FetchError::TwoLeaders {
                epoch,
                leader,
                other,
            });
        }
        self.leader = self.leader.or(named_leader);
        if error == Some(ErrorCode::None) {
            return Ok(None);
        }
        let leader = self.leader.map(|id| LeaderAddress {
            id,
            address: address(id),
        });
        Ok(Some(Step::NotLeader(leader)))
    }

    fn process_partition(&mut self, data: &PartitionData) -> Result<Step, FetchError> {
        self.leader_watermark = data.high_watermark;
        let (diverging, snapshot) = (&data.diverging_epoch, &data.snapshot_id);
        if diverging.epoch >= 0 {
            self.truncate(diverging.epoch, diverging.end_offset)?;
            return Ok(empty_fetch());
        }
        if snapshot.end_offset >= 0 && snapshot.epoch >= 0 {
            if snapshot.end_offset <= self.applied.offset {
                return Err(self.committed_records_missing());
            }
            self.tail.clear();
            let (end_offset, epoch) = (snapshot.end_offset, snapshot.epoch);
            self.download = Some(Download {
                id: SnapshotId { end_offset, epoch },
                bytes: BytesMut::new(),
            });
            let updates = Vec::new();
            return Ok(Step::Fetched {
                updates,
                has_more: true,
            });
        }
        let before = self.end();
        if let Some(records) = &data.records {
            self.append(records)?;
        }
        let end = self.end();
        self.high_watermark = self.high_watermark.max(data.high_watermark.min(end.offset));
        let updates = self.apply_committed()?;
        let has_more = end != before;
        Ok(Step::Fetched { updates, has_more })
    }

    /// Truncates the uncommitted batches that diverge from the leader's log.
    fn truncate(&mut self, epoch: i32, end_offset: i64) -> Result<(), FetchError> {
        if end_offset < self.applied.offset || epoch < self.applied.epoch {
            return Err(self.committed_records_missing());
        }
        let matches_leader =
            |batch: &Batch| batch.epoch <= epoch && batch.next_offset <= end_offset;
        let kept = self
            .tail
            .iter()
            .take_while(|batch| matches_leader(batch))
            .count();
        self.tail.truncate(kept);
        Ok(())
    }

    fn committed_records_missing(&self) -> FetchError {
        let applied = self.applied_offset();
        FetchError::CommittedRecordsMissing { applied }
    }

    fn append(&mut self, records: &Bytes) -> Result<(), FetchError> {
        let tail_bytes: usize = self.tail.iter().map(Batch::bytes).sum();
        if tail_bytes >= TAIL_BYTES_MAX {
            return Ok(()); // Drop the records until more of the tail is committed.
        }
        let (batches, _) = batches::split(records)?;
        for batch in batches {
            let Position {
                offset: expected,
                epoch: last_epoch,
            } = self.end();
            let found = batch.base_offset;
            if found != expected || batch.epoch < last_epoch {
                return Err(FetchError::Gap { found, expected });
            }
            if batch.epoch > self.epoch {
                break; // The batch is from an epoch later than this leader's.
            }
            self.tail.push_back(batch);
        }
        Ok(())
    }

    fn apply_committed(&mut self) -> Result<Vec<ImageUpdate>, FetchError> {
        let mut updates = Vec::new();
        let count = self
            .tail
            .partition_point(|batch| batch.next_offset <= self.high_watermark);
        let committed: Vec<Batch> = self.tail.drain(..count).collect();
        for batches in committed.chunks(batches_per_image(count)) {
            match self.loader.apply(batches) {
                Ok(more) => updates.extend(more),
                // Publish the batches before the bad one. The next fetch starts with it and reports the error.
                Err(_) if !updates.is_empty() => {
                    self.rewind();
                    return Ok(updates);
                }
                Err(cause) => return Err(cause.into()),
            }
            self.applied = batches.last().map_or(self.applied, end_of);
        }
        Ok(updates)
    }

    /// Rewinds to the image's position, so that everything after it is fetched again.
    fn rewind(&mut self) {
        self.loader.rewind();
        let LogPosition { offset, epoch } = self.loader.image().applied;
        self.applied = Position {
            offset: offset + 1,
            epoch: epoch.max(0),
        };
        self.tail.clear();
        self.download = None;
    }

    pub(super) fn process_snapshot_response(
        &mut self,
        response: FetchSnapshotResponse,
    ) -> Result<Step, FetchError> {
        let result = self.process_chunk(response);
        if result.is_err() {
            self.download = None;
        }
        result
    }

    fn process_chunk(&mut self, response: FetchSnapshotResponse) -> Result<Step, FetchError> {
        check_top_level_error(response.error_code)?;
        let topic = response.topics.into_iter().next();
        let chunk = topic.and_then(|topic| topic.partitions.into_iter().next());
        let chunk = chunk.ok_or(FetchError::MissingPartition)?;
        let status = ResponseStatus {
            error: chunk.error_code,
            leader_id: chunk.current_leader.leader_id,
            epoch: chunk.current_leader.leader_epoch,
        };
        let address = |leader| {
            let mut all = response.node_endpoints.iter();
            let found = all.find(|node| node.node_id == leader)?;
            Some((found.host.clone(), found.port))
        };
        if let Some(not_leader) = self.update_leader(&status, address)? {
            self.download = None;
            return Ok(not_leader);
        }
        self.append_chunk(&chunk)
    }

    fn append_chunk(&mut self, chunk: &SnapshotChunk) -> Result<Step, FetchError> {
        let download = self.download.as_mut().ok_or(FetchError::Snapshot)?;
        let size = usize::try_from(chunk.size).ok();
        let size = size.filter(|size| *size <= SNAPSHOT_BYTES_MAX);
        let size = size.ok_or(FetchError::Snapshot)?;
        let id = (chunk.snapshot_id.end_offset, chunk.snapshot_id.epoch);
        let bytes = &chunk.unaligned_records;
        let is_next = id == (download.id.end_offset, download.id.epoch)
            && usize::try_from(chunk.position) == Ok(download.bytes.len())
            && !bytes.is_empty()
            && bytes.len() <= size.saturating_sub(download.bytes.len());
        if !is_next {
            return Err(FetchError::Snapshot);
        }
        download.bytes.extend_from_slice(bytes);
        let mut updates = Vec::new();
        if download.bytes.len() == size {
            let (end_offset, epoch) = id;
            let position = LogPosition {
                offset: end_offset - 1,
                epoch,
            };
            let whole = std::mem::take(&mut download.bytes).freeze();
            self.download = None;
            updates.push(self.loader.load(position, &whole, self.replica.node_id)?);
            self.applied = Position {
                offset: end_offset,
                epoch,
            };
            self.high_watermark = self.high_watermark.max(end_offset);
        }
        Ok(Step::Fetched {
            updates,
            has_more: true,
        })
    }
}

fn end_of(batch: &Batch) -> Position {
    Position {
        offset: batch.next_offset,
        epoch: batch.epoch,
    }
}

fn check_top_level_error(error: i16) -> Result<(), FetchError> {
    match ErrorCode::from_code(error) {
        Some(ErrorCode::None) => Ok(()),
        Some(ErrorCode::InconsistentClusterId) => Err(FetchError::OtherCluster),
        code => Err(FetchError::Rejected(code)),
    }
}

fn empty_fetch() -> Step {
    Step::Fetched {
        updates: Vec::new(),
        has_more: false,
    }
}
