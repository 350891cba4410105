//! Turns a record into the bytes that `consume` prints. Shell: decoding may fetch a schema.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io::Write as _;

use admin::cluster::limits::MemoryLimit;
use admin::records::isolation::Uncommitted;
use admin::records::reader::Consumed;
use admin::text::time;
use anyhow::Result;
use schemas::{DecodeError, Decoded, Decoder, Decoding, Subject};
use serde_json::json;

use super::template::{Part, Template};
use crate::output::warn;

/// The maximum size of a header as a JSON value, apart from its text. On the wire, a header can be as small as two
/// bytes.
const JSON_HEADER_BYTES: usize = 2048;

#[derive(Debug)]
pub(super) enum Layout {
    Text(Template),
    Json,
}

#[derive(Debug)]
pub(super) struct Printer {
    layout: Layout,
    decoder: Decoder,
    key_decoding: Option<Decoding>,
    value_decoding: Option<Decoding>,
    memory: MemoryLimit,
    undecodable: Cell<u64>,
    /// The ids of the schemas for which a note has been printed.
    noted: RefCell<BTreeSet<i32>>,
}

impl Printer {
    pub(super) fn new(
        layout: Layout,
        decoder: Decoder,
        key_decoding: Option<Decoding>,
        value_decoding: Option<Decoding>,
        memory: MemoryLimit,
    ) -> Self {
        Self {
            layout,
            decoder,
            key_decoding,
            value_decoding,
            memory,
            undecodable: Cell::new(0),
            noted: RefCell::default(),
        }
    }

    /// How many keys and values could not be decoded so far.
    pub(super) fn undecodable(&self) -> u64 {
        self.undecodable.get()
    }

    pub(super) fn line(&self, consumed: &Consumed<'_>) -> Result<Vec<u8>> {
        match &self.layout {
            Layout::Text(template) => self.text(template, consumed),
            Layout::Json => self.json(consumed),
        }
    }

    fn decode(
        &self,
        decoding: Decoding,
        subject: Subject<'_>,
        bytes: &[u8],
    ) -> Result<Decoded, DecodeError> {
        let decoded = self.decoder.decode(decoding, subject, bytes);
        decoded.inspect_err(|_| self.undecodable.set(self.undecodable.get() + 1))
    }

    fn text(&self, template: &Template, consumed: &Consumed<'_>) -> Result<Vec<u8>> {
        let record = &consumed.record;
        let topic = &consumed.topic_partition.0;
        let size = |bytes: Option<&[u8]>| {
            bytes.map_or_else(|| "-1".to_owned(), |bytes| bytes.len().to_string())
        };
        let mut line = Vec::new();
        for part in &template.0 {
            match part {
                Part::Character(character) => {
                    line.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes())
                }
                Part::Topic => write!(line, "{topic}")?,
                Part::Partition => write!(line, "{}", consumed.topic_partition.1)?,
                Part::Offset => write!(line, "{}", consumed.offset)?,
                Part::Time => write!(line, "{}", time(consumed.timestamp))?,
                Part::Timestamp => write!(line, "{}", consumed.timestamp)?,
                Part::Key => self.write_field(
                    &mut line,
                    self.key_decoding,
                    Subject::Key(topic),
                    record.key,
                )?,
                Part::Value => self.write_field(
                    &mut line,
                    self.value_decoding,
                    Subject::Value(topic),
                    record.value,
                )?,
                Part::KeySize => write!(line, "{}", size(record.key))?,
                Part::ValueSize => write!(line, "{}", size(record.value))?,
                Part::Transaction => {
                    write!(
                        line,
                        "{}",
                        consumed.uncommitted.map_or("", Uncommitted::name)
                    )?;
                }
                Part::Headers => {
                    for (index, header) in record.headers.into_iter().enumerate() {
                        line.extend((index > 0).then_some(b','));
                        line.extend_from_slice(header.key);
                        line.extend(header.value.map(|_| b'='));
                        line.extend_from_slice(header.value.unwrap_or_default());
                    }
                }
            }
        }
        Ok(line)
    }

    /// A null key or value prints nothing.
    fn write_field(
        &self,
        line: &mut Vec<u8>,
        decoding: Option<Decoding>,
        subject: Subject<'_>,
        bytes: Option<&[u8]>,
    ) -> Result<()> {
        let Some((decoding, bytes)) = decoding.zip(bytes) else {
            line.extend_from_slice(bytes.unwrap_or_default());
            return Ok(());
        };
        match self.decode(decoding, subject, bytes) {
            Ok(decoded) => {
                line.extend_from_slice(decoded.text.as_bytes());
                if let Some((note, id)) = decoded.note.zip(decoded.schema_id)
                    && self.noted.borrow_mut().insert(id)
                {
                    warn(&format!("{note}; --json has such a note for each record"));
                }
            }
            Err(reason) => {
                let hex = self.decoder.decode(Decoding::Hex, subject, bytes)?.text;
                write!(line, "{hex} (cannot be decoded: {reason})")?;
            }
        }
        Ok(())
    }

    /// `key` and `value` are always the bytes, so that `produce --json` can write them again.
    fn json(&self, consumed: &Consumed<'_>) -> Result<Vec<u8>> {
        let record = &consumed.record;
        self.memory.check(
            "the headers of a record",
            record.headers.len() * JSON_HEADER_BYTES,
        )?;
        let mut line = consumed.json(usize::MAX).to_string().into_bytes();
        // The decoded JSON is appended as text: parsing it would reorder its fields and round its numbers.
        let closing_brace = line.pop();
        let topic = &consumed.topic_partition.0;
        for (name, decoding, subject, bytes) in [
            ("key", self.key_decoding, Subject::Key(topic), record.key),
            (
                "value",
                self.value_decoding,
                Subject::Value(topic),
                record.value,
            ),
        ] {
            let Some((decoding, bytes)) = decoding.zip(bytes) else {
                continue;
            };
            match self.decode(decoding, subject, bytes) {
                Ok(Decoded {
                    text,
                    is_json,
                    schema_id,
                    note,
                    ..
                }) => {
                    let value = if is_json {
                        text
                    } else {
                        json!(text).to_string()
                    };
                    write!(line, r#","{name}_decoded":{value}"#)?;
                    if let Some(id) = schema_id {
                        write!(line, r#","{name}_schema_id":{id}"#)?;
                    }
                    if let Some(note) = note {
                        write!(line, r#","{name}_note":{}"#, json!(note))?;
                    }
                }
                Err(reason) => write!(line, r#","{name}_error":{}"#, json!(reason.to_string()))?,
            }
        }
        line.extend(closing_brace);
        line.push(b'\n');
        Ok(line)
    }
}
