//! Encodes a response that is one long list in pieces. Neither building nor encoding the list blocks the shard for
//! long, and only the encoded pieces are kept in memory. Shell.
//!
//! It supports responses that consist of a throttle time and the list (and tagged fields in flexible versions).

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Writer};
use protocol::frame::RequestHeader;

use crate::net::response::{Part, Response};

/// A partly encoded response.
pub(crate) struct ChunkedListResponse {
    version: i16,
    flexible: bool,
    prefix: Writer,
    chunks: Vec<Bytes>,
}

impl ChunkedListResponse {
    /// Starts a response whose list will have `entries` entries.
    pub(crate) fn begin(
        key: ApiKey,
        request: &RequestHeader,
        entries: usize,
        throttle_time_ms: i32,
    ) -> Self {
        let version = request.api_version;
        let flexible = key.is_flexible(version);
        let mut prefix = Response::begin(key, request);
        write_prefix(&mut prefix, flexible, entries, throttle_time_ms);
        Self {
            version,
            flexible,
            prefix,
            chunks: Vec::new(),
        }
    }

    /// Appends the entries of `partial`, a response that contains only those entries.
    pub(crate) fn add<M: Message>(&mut self, partial: &M, entries: usize) {
        let mut prefix = Writer::new();
        write_prefix(&mut prefix, self.flexible, entries, 0);
        let mut whole = Writer::new();
        partial.encode(&mut whole, self.version);
        let end = whole.len() - usize::from(self.flexible);
        self.chunks.push(whole.freeze().slice(prefix.len()..end));
    }

    pub(crate) fn finish(self) -> Response {
        let Self {
            prefix,
            mut chunks,
            flexible,
            ..
        } = self;
        if flexible {
            let mut end = Writer::new();
            end.empty_tagged_fields();
            chunks.push(end.freeze());
        }
        let bytes = chunks.iter().map(Bytes::len).sum::<usize>() + prefix.len() - size_of::<i32>();
        let mut response = Response::finish(prefix, bytes);
        response.parts.extend(chunks.into_iter().map(Part::Bytes));
        response
    }
}

fn write_prefix(writer: &mut Writer, flexible: bool, entries: usize, throttle_time_ms: i32) {
    writer.i32(throttle_time_ms);
    writer.array_count(flexible, Some(entries));
}

#[cfg(test)]
mod tests {
    use protocol::messages::describe_configs_response::{
        DescribeConfigsResponse, DescribeConfigsResult,
    };

    use super::*;

    #[test]
    fn chunked_encoding_equals_encoding_the_whole_response() {
        let results = (0..300).map(|number| DescribeConfigsResult {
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
            let mut chunks = ChunkedListResponse::begin(key, &header, results.len(), 0);
            for some in results.chunks(128) {
                chunks.add(&partial(some), some.len());
            }
            let bytes = |response: Response| -> Vec<u8> {
                let parts = response.parts.into_iter().map(|part| match part {
                    Part::Bytes(bytes) => bytes,
                    Part::Records(_) => panic!("not from memory"),
                });
                parts.flatten().collect()
            };
            let whole = Response::of(key, &header, &partial(&results));
            assert_eq!(
                bytes(chunks.finish()),
                bytes(whole),
                "version {api_version}"
            );
        }
    }
}
