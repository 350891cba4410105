//! Decodes records, matches them against the text of a search, and turns them into JSON. Shell: a decoder may wait for
//! the schema registry.

use std::time::Duration;

use admin::records::reader::Consumed;
use anyhow::{Result, ensure};
use runtime::clock;
use schemas::{Decoded, Decoder, Decoding, Subject};
use serde_json::{Value, json};

use super::Search;

/// The limit on the displayed bytes of a key, of a value, and of all headers together.
const SHOWN_BYTES_MAX: usize = 16 << 10;
/// What a header adds to a page, apart from its name and value.
const HEADER_BYTES: usize = 128;
/// Data that is decoded with a schema may take sixty times its size in memory.
const SCHEMA_DATA_BYTES_MAX: usize = 512 << 10;
/// A decoding that takes longer than this counts as a wait for the registry.
const DECODING_TIME: Duration = Duration::from_millis(50);
/// After this much waiting, a call decodes nothing more with a schema.
const WAIT_MAX: Duration = Duration::from_secs(4);

pub(super) struct Renderer<'a> {
    decoder: &'a Decoder,
    key_decoding: Option<Decoding>,
    value_decoding: Option<Decoding>,
    /// In lower case.
    text: String,
    waited: Duration,
    /// The text was looked for in a record that could not be decoded, so the search may have missed it.
    pub(super) has_searched_undecoded: bool,
}

impl<'a> Renderer<'a> {
    pub(super) fn new(search: &Search, decoder: &'a Decoder) -> Self {
        Self {
            decoder,
            key_decoding: search.key_decoding.map(|name| name.0),
            value_decoding: search.value_decoding.map(|name| name.0),
            text: search.text.to_lowercase(),
            waited: Duration::ZERO,
            has_searched_undecoded: false,
        }
    }

    /// The clock of a search. It stops during waits for the registry, so that one that hangs still leaves a page.
    pub(super) fn now(&self) -> Duration {
        clock::monotonic().saturating_sub(self.waited)
    }

    /// Whether the text is in the record's bytes, or in its decoded key or value.
    pub(super) fn matches(&mut self, consumed: &Consumed<'_>) -> bool {
        if self.text.is_empty() {
            return true;
        }
        let record = &consumed.record;
        let topic = &consumed.topic_partition.0;
        let parts = record.key.into_iter().chain(record.value);
        let mut chunks = parts
            .chain(header_parts(consumed))
            .flat_map(<[u8]>::utf8_chunks);
        chunks.any(|chunk| chunk.valid().to_lowercase().contains(&self.text))
            || self.matches_decoded(self.key_decoding, Subject::Key(topic), record.key)
            || self.matches_decoded(self.value_decoding, Subject::Value(topic), record.value)
    }

    fn matches_decoded(
        &mut self,
        decoding: Option<Decoding>,
        subject: Subject<'_>,
        bytes: Option<&[u8]>,
    ) -> bool {
        let Some((decoding, bytes)) = decoding.zip(bytes) else {
            return false;
        };
        let decoded = self.decode(decoding, subject, self.part_to_decode(decoding, bytes));
        self.has_searched_undecoded |= decoded.is_err();
        decoded.is_ok_and(|decoded| decoded.text.to_lowercase().contains(&self.text))
    }

    pub(super) fn render(&mut self, consumed: &Consumed<'_>) -> Value {
        let record = &consumed.record;
        let mut rendered = consumed.json(SHOWN_BYTES_MAX);
        rendered["bytes"] = record.bytes.len().into();
        let are_headers_whole = has_all_headers(consumed, &rendered)
            && header_parts(consumed).all(|part| part.len() <= SHOWN_BYTES_MAX);
        rendered["headersTruncated"] = (!are_headers_whole).into();
        let topic = &consumed.topic_partition.0;
        let parts = [
            ("key", self.key_decoding, Subject::Key(topic), record.key),
            (
                "value",
                self.value_decoding,
                Subject::Value(topic),
                record.value,
            ),
        ];
        for (name, decoding, subject, bytes) in parts {
            if let Some(decoding) = decoding {
                let decoded = bytes.map(|bytes| self.render_decoded(decoding, subject, bytes));
                rendered["decoded"][name] = decoded.into();
            }
        }
        rendered
    }

    fn render_decoded(&mut self, decoding: Decoding, subject: Subject<'_>, bytes: &[u8]) -> Value {
        let input = self.part_to_decode(decoding, bytes);
        match self.decode(decoding, subject, input) {
            Ok(decoded) => {
                let shown = &decoded.text[..decoded.text.floor_char_boundary(SHOWN_BYTES_MAX)];
                json!({
                    "bytes": bytes.len(), "text": shown, "format": decoded.format, "schemaId": decoded.schema_id,
                    "truncated": input.len() < bytes.len() || shown.len() < decoded.text.len(), "note": decoded.note,
                })
            }
            Err(error) => json!({
                "bytes": bytes.len(), "error": error.to_string(), "truncated": bytes.len() > SHOWN_BYTES_MAX,
            }),
        }
    }

    /// Only the displayed bytes, if the decoding can do with them.
    fn part_to_decode<'b>(&self, decoding: Decoding, bytes: &'b [u8]) -> &'b [u8] {
        let is_bytewise = matches!(
            decoding,
            Decoding::Auto | Decoding::Text | Decoding::Hex | Decoding::Base64
        );
        if bytes.len() <= SHOWN_BYTES_MAX
            || !is_bytewise
            || needs_schema(self.decoder, decoding, bytes)
        {
            return bytes;
        }
        let length = str::from_utf8(bytes).map_or(SHOWN_BYTES_MAX, |text| {
            text.floor_char_boundary(SHOWN_BYTES_MAX)
        });
        &bytes[..length]
    }

    fn decode(
        &mut self,
        decoding: Decoding,
        subject: Subject<'_>,
        bytes: &[u8],
    ) -> Result<Decoded> {
        if !needs_schema(self.decoder, decoding, bytes) {
            return Ok(self.decoder.decode(decoding, subject, bytes)?);
        }
        ensure!(
            self.waited < WAIT_MAX,
            "this page has waited more than {} s for schemas; load it again",
            WAIT_MAX.as_secs()
        );
        let began = clock::monotonic();
        let decoded = decode_with_schema(self.decoder, subject, bytes);
        let elapsed = clock::monotonic().saturating_sub(began);
        if elapsed > DECODING_TIME {
            self.waited += elapsed;
        }
        decoded
    }
}

/// Data with a schema begins with a zero byte and the four bytes of its id.
fn needs_schema(decoder: &Decoder, decoding: Decoding, bytes: &[u8]) -> bool {
    decoder.has_registry()
        && matches!(decoding, Decoding::Auto | Decoding::Registry)
        && matches!(bytes, [0, _, _, _, _, ..])
}

pub(super) fn decode_with_schema(
    decoder: &Decoder,
    subject: Subject<'_>,
    bytes: &[u8],
) -> Result<Decoded> {
    ensure!(
        bytes.len() <= SCHEMA_DATA_BYTES_MAX,
        "the console decodes at most {} KiB with a schema; use millrace consume",
        SCHEMA_DATA_BYTES_MAX >> 10
    );
    Ok(decoder.decode(Decoding::Registry, subject, bytes)?)
}

/// The approximate size of the displayed part of a record.
pub(super) fn shown_bytes(consumed: &Consumed<'_>) -> usize {
    let record = &consumed.record;
    let headers = record
        .headers
        .into_iter()
        .take(SHOWN_BYTES_MAX / HEADER_BYTES);
    let headers =
        headers.map(|header| HEADER_BYTES + header.key.len() + header.value.map_or(0, <[u8]>::len));
    let sizes = [
        record.key.map_or(0, <[u8]>::len),
        record.value.map_or(0, <[u8]>::len),
        headers.sum(),
    ];
    sizes.iter().map(|size| SHOWN_BYTES_MAX.min(*size)).sum()
}

/// Whether `rendered`, which `Consumed::json` returned, has an entry for each header.
pub(super) fn has_all_headers(consumed: &Consumed<'_>, rendered: &Value) -> bool {
    let shown = rendered["headers"].as_array().map_or(0, Vec::len);
    consumed.record.headers.into_iter().nth(shown).is_none()
}

fn header_parts<'a>(consumed: &Consumed<'a>) -> impl Iterator<Item = &'a [u8]> {
    consumed
        .record
        .headers
        .into_iter()
        .flat_map(|header| [header.key, header.value.unwrap_or_default()])
}
