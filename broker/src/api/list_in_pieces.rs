//! An answer that is one long list, encoded a piece at a time: neither the whole list nor its encoding
//! takes the core in one go, and only the encoded pieces are held. Shell.
//!
//! For answers of a throttle time, the list, and nothing else (but tags in flexible versions).

use bytes::Bytes;
use protocol::api_key::ApiKey;
use protocol::codec::{Message, Writer};
use protocol::frame::RequestHeader;

use crate::net::response::{Part, Response};

/// See the module.
pub(super) struct ListInPieces {
    version: i16,
    flexible: bool,
    front: Writer,
    pieces: Vec<Bytes>,
}

impl ListInPieces {
    /// Begins the answer to a request, with so many entries.
    pub(super) fn begin(
        key: ApiKey,
        request: &RequestHeader,
        entries: usize,
        throttle_time_ms: i32,
    ) -> Self {
        let version = request.api_version;
        let flexible = key.is_flexible(version);
        let mut front = Response::begin(key, request);
        write_front(&mut front, flexible, entries, throttle_time_ms);
        Self {
            version,
            flexible,
            front,
            pieces: Vec::new(),
        }
    }

    /// Adds the entries of an answer that has only these.
    pub(super) fn add<M: Message>(&mut self, answer: &M, entries: usize) {
        let mut front = Writer::new();
        write_front(&mut front, self.flexible, entries, 0);
        let mut whole = Writer::new();
        answer.encode(&mut whole, self.version);
        let end = whole.len() - usize::from(self.flexible);
        self.pieces.push(whole.freeze().slice(front.len()..end));
    }

    pub(super) fn finish(self) -> Response {
        let Self {
            front,
            mut pieces,
            flexible,
            ..
        } = self;
        if flexible {
            let mut end = Writer::new();
            end.empty_tagged_fields();
            pieces.push(end.freeze());
        }
        let bytes = pieces.iter().map(Bytes::len).sum::<usize>() + front.len() - size_of::<i32>();
        let mut response = Response::finish(front, bytes);
        response.parts.extend(pieces.into_iter().map(Part::Bytes));
        response
    }
}

fn write_front(writer: &mut Writer, flexible: bool, entries: usize, throttle_time_ms: i32) {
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
    fn pieces_make_the_answer_that_one_encoding_makes() {
        let results = (0..300).map(|number| DescribeConfigsResult {
            resource_name: format!("topic-{number}"),
            ..Default::default()
        });
        let answer = |results: &[DescribeConfigsResult]| DescribeConfigsResponse {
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
            let mut pieces = ListInPieces::begin(key, &header, results.len(), 0);
            for some in results.chunks(128) {
                pieces.add(&answer(some), some.len());
            }
            let bytes = |response: Response| -> Vec<u8> {
                let parts = response.parts.into_iter().map(|part| match part {
                    Part::Bytes(bytes) => bytes,
                    Part::Memory(_) | Part::File(_) => panic!("not from memory"),
                });
                parts.flatten().collect()
            };
            let whole = Response::of(key, &header, &answer(&results));
            assert_eq!(
                bytes(pieces.finish()),
                bytes(whole),
                "version {api_version}"
            );
        }
    }
}
