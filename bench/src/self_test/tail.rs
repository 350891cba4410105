//! The most recent batches, for consumers of the floor. Each is copied once on append and never on
//! fetch. Pure.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use foldhash::HashMap;
use protocol::addressing::TopicRef;
use protocol::codec::Reader;
use protocol::error_code::ErrorCode;
use protocol::fetch::{FetchOutcome, FetchPartition, FetchPiece, FetchRequest, FetchResponse};
use protocol::frame::RequestHeader;
use protocol::records::{BatchHeader, patch_base_offset};

/// What is kept of a partition that is read.
const READ_BYTES_MAX: usize = 16 << 20;
/// The bytes kept over all partitions before the first fetch, for consumers that start a little
/// after the producers.
const UNREAD_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Default)]
pub(crate) struct Tail {
    logs: HashMap<(TopicRef, i32), Log>,
    is_read: bool,
    unread_bytes: usize,
}

/// The last batches of one partition.
#[derive(Debug, Default)]
struct Log {
    /// Each batch with the offset that follows it.
    batches: VecDeque<(i64, Bytes)>,
    /// Where the first of them begins.
    start: i64,
    end: i64,
    bytes: usize,
}

/// A Fetch request, which waits until there are records for it.
#[derive(Debug)]
pub(crate) struct Fetch {
    correlation_id: i32,
    version: i16,
    request: FetchRequest,
    /// How long it may wait.
    pub(crate) max_wait: Duration,
}

impl Tail {
    /// Returns the offset of the first record.
    pub(crate) fn append(
        &mut self,
        topic: &TopicRef,
        partition: i32,
        header: &BatchHeader,
        batch: &[u8],
    ) -> i64 {
        let log = self.logs.entry((topic.clone(), partition)).or_default();
        let base_offset = log.end;
        log.end += i64::from(header.records_count);
        if self.is_read || self.unread_bytes < UNREAD_BYTES_MAX {
            self.unread_bytes += batch.len();
            log.keep(base_offset, batch);
        }
        base_offset
    }

    /// The pieces of the response, or `None` if the fetch should keep waiting.
    pub(crate) fn try_complete(&mut self, fetch: &Fetch, has_expired: bool) -> Option<Vec<Bytes>> {
        self.is_read = true;
        let mut response = FetchResponse::new(ErrorCode::None, 0);
        let mut records = Vec::new();
        for topic in &fetch.request.topics {
            response.begin_topic(topic.topic.clone());
            for wanted in &fetch.request.partitions[topic.partitions()] {
                let log = self.logs.get(&(topic.topic.clone(), wanted.partition));
                if let Some((outcome, batches)) = log.and_then(|log| log.read(wanted)) {
                    response.push(outcome);
                    records.push(batches);
                }
            }
        }
        if records.is_empty() && !has_expired {
            return None;
        }
        let frame = response.to_frame(fetch.correlation_id, fetch.version);
        let pieces = frame.pieces.into_iter().flat_map(|piece| match piece {
            FetchPiece::Bytes(bytes) => vec![bytes],
            FetchPiece::Records(index) => std::mem::take(&mut records[index]),
        });
        Some(pieces.collect())
    }
}

impl Log {
    fn keep(&mut self, base_offset: i64, batch: &[u8]) {
        let mut batch = batch.to_vec();
        patch_base_offset(&mut batch, base_offset, 0);
        self.bytes += batch.len();
        if self.batches.is_empty() {
            self.start = base_offset;
        }
        self.batches.push_back((self.end, Bytes::from(batch)));
        while self.bytes > READ_BYTES_MAX
            && let Some((end, batch)) = self.batches.pop_front()
        {
            self.start = end;
            self.bytes -= batch.len();
        }
    }

    /// Everything from an offset on.
    fn read(&self, wanted: &FetchPartition) -> Option<(FetchOutcome, Vec<Bytes>)> {
        let offset = wanted.fetch_offset;
        if offset >= self.end {
            return None;
        }
        let first = self.batches.partition_point(|(end, _)| *end <= offset);
        let batches: Vec<Bytes> = self
            .batches
            .range(first..)
            .map(|(_, batch)| batch.clone())
            .collect();
        if offset < self.start || batches.is_empty() {
            let outcome = FetchOutcome::failed(wanted.partition, ErrorCode::OffsetOutOfRange);
            return Some((outcome, Vec::new()));
        }
        let outcome = FetchOutcome {
            high_watermark: self.end,
            last_stable_offset: self.end,
            log_start_offset: self.start,
            records_bytes: batches.iter().map(Bytes::len).sum(),
            ..FetchOutcome::failed(wanted.partition, ErrorCode::None)
        };
        Some((outcome, batches))
    }
}

impl Fetch {
    /// Reads a request without its length.
    pub(crate) fn parse(frame: Bytes) -> Option<Self> {
        let mut reader = Reader::new(frame);
        let header = RequestHeader::decode(&mut reader).ok()?;
        let request = FetchRequest::parse(reader.rest(), header.api_version).ok()?;
        let millis = u64::try_from(request.max_wait_ms).unwrap_or(0);
        Some(Self {
            correlation_id: header.correlation_id,
            version: header.api_version,
            request,
            max_wait: Duration::from_millis(millis),
        })
    }
}
