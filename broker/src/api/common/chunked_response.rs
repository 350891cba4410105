//! Encodes a response that is one long list in pieces. Neither building nor encoding the list blocks the shard for
//! long, and only the encoded pieces are kept in memory. Shell.
//!
//! It supports responses that consist of a throttle time and the list (and tagged fields in flexible versions).

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Writer};
use protocol::frame::RequestHeader;

use crate::api::common::error_codes::ErrorCodes;
use crate::api::common::response_size::ResponseSize;
use crate::api::{Call, CloseReason, Outcome};
use crate::net::response::{Part, Response};

/// Entries are collected into chunks of about this size.
const CHUNK_BYTES: usize = 60 << 10;

/// A partly encoded response, within the size limit of a response.
pub(crate) struct ChunkedListResponse<'a> {
    call: &'a Call,
    size: ResponseSize<'a>,
    list: EncodedList,
}

impl<'a> ChunkedListResponse<'a> {
    pub(crate) fn begin(call: &'a Call) -> Self {
        Self::within(call, ResponseSize::new(call))
    }

    /// For a response of which `size` has counted a part already.
    pub(crate) fn within(call: &'a Call, size: ResponseSize<'a>) -> Self {
        let list = EncodedList::new(call.key, call.header.api_version);
        Self { call, size, list }
    }

    /// Appends the entries of `partial`, a response that contains only those entries.
    ///
    /// # Errors
    /// The response exceeds the limit.
    pub(crate) async fn add<M: ErrorCodes>(
        &mut self,
        partial: M,
        entries: usize,
    ) -> Result<(), CloseReason> {
        self.call.count_errors(&partial);
        let bytes = self.list.add(&partial, entries);
        drop(partial);
        self.size.grow(bytes).await
    }

    pub(crate) fn finish(self) -> Outcome {
        self.size.finish();
        let throttle_time_ms = self.call.throttle_time_ms();
        Outcome::Respond(self.list.finish(&self.call.header, throttle_time_ms))
    }
}

struct EncodedList {
    key: ApiKey,
    version: i16,
    entries: usize,
    chunks: Vec<Bytes>,
    last: Writer,
}

impl EncodedList {
    fn new(key: ApiKey, version: i16) -> Self {
        Self {
            key,
            version,
            entries: 0,
            chunks: Vec::new(),
            last: Writer::new(),
        }
    }

    /// Returns the encoded size of the entries.
    fn add<M: Message>(&mut self, partial: &M, entries: usize) -> usize {
        let mut prefix = Writer::new();
        self.write_prefix(&mut prefix, entries, 0);
        let mut whole = Writer::new();
        partial.encode(&mut whole, self.version);
        let end = whole.len() - usize::from(self.key.is_flexible(self.version));
        if self.last.len() >= CHUNK_BYTES {
            self.chunks.push(std::mem::take(&mut self.last).freeze());
        }
        self.last.raw(&whole.as_slice()[prefix.len()..end]);
        self.entries += entries;
        end - prefix.len()
    }

    fn finish(mut self, request: &RequestHeader, throttle_time_ms: i32) -> Response {
        let mut prefix = Response::begin(self.key, request);
        self.write_prefix(&mut prefix, self.entries, throttle_time_ms);
        if self.key.is_flexible(self.version) {
            self.last.empty_tagged_fields();
        }
        let mut chunks = self.chunks;
        if !self.last.is_empty() {
            chunks.push(self.last.freeze());
        }
        let bytes = chunks.iter().map(Bytes::len).sum::<usize>() + prefix.len() - size_of::<i32>();
        let mut response = Response::finish(prefix, bytes);
        response.parts.extend(chunks.into_iter().map(Part::Bytes));
        response
    }

    fn write_prefix(&self, writer: &mut Writer, entries: usize, throttle_time_ms: i32) {
        let has_throttle_time = (self.key, self.version) != (ApiKey::DescribeGroups, 0);
        if has_throttle_time {
            writer.i32(throttle_time_ms);
        }
        writer.array_count(self.key.is_flexible(self.version), Some(entries));
    }
}

#[cfg(test)]
mod tests {
    use protocol::messages::{DescribeConfigsResponse, DescribeConfigsResult};

    use super::*;

    #[test]
    fn chunked_encoding_equals_encoding_the_whole_response() {
        let results = (0..10_000).map(|number| DescribeConfigsResult {
            resource_name: format!("topic-{number}"),
            ..Default::default()
        });
        let partial = |results: &[DescribeConfigsResult]| DescribeConfigsResponse {
            results: results.to_vec(),
            ..Default::default()
        };
        let results: Vec<_> = results.collect();
        for api_version in [1, 4] {
            let key = ApiKey::DescribeConfigs;
            let header = RequestHeader {
                api_key: key.code(),
                api_version,
                correlation_id: 7,
                client_id: None,
            };
            let mut chunks = EncodedList::new(key, api_version);
            for some in results.chunks(128) {
                chunks.add(&partial(some), some.len());
            }
            let bytes = |response: Response| -> Vec<u8> {
                let parts = response.into_parts().into_iter().map(|part| match part {
                    Part::Bytes(bytes) => bytes,
                    Part::Records(_) => panic!("not from memory"),
                });
                parts.flatten().collect()
            };
            let whole = Response::of(key, &header, &partial(&results));
            assert_eq!(
                bytes(chunks.finish(&header, 0)),
                bytes(whole),
                "version {api_version}"
            );
        }
    }
}
