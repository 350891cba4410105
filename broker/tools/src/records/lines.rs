//! Writes each line of standard input as a record. Shell.

use std::io::{self, BufRead as _};
use std::iter;
use std::mem;
use std::thread;

use admin::cluster::Cluster;
use admin::records::producer::Producer;
use anyhow::{Context as _, Result, ensure};
use protocol::records::Header;

const BUFFERED_LINES_MAX: usize = 4096;

/// The format of an input line: what precedes the value.
#[derive(Debug, Default)]
pub(crate) struct LineFormat {
    /// The separators after all headers, between two headers, and between a header's name and value.
    pub(crate) header_separators: Option<[String; 3]>,
    pub(crate) key_separator: Option<String>,
    pub(crate) null_marker: Option<String>,
    pub(crate) is_empty_value_null: bool,
    /// If set, a missing separator means that the part is absent, instead of being an error.
    pub(crate) is_lenient: bool,
    /// Headers that are added to every record.
    pub(crate) headers: Vec<(String, String)>,
}

/// Produces what `add` makes of each line of standard input. If it fails, the lines before are still produced.
pub(crate) fn produce_lines(
    cluster: &mut Cluster,
    producer: &mut Producer,
    mut add: impl FnMut(&mut Producer, &[u8]) -> Result<()>,
) -> Result<()> {
    let (sender, lines) = async_channel::bounded(BUFFERED_LINES_MAX);
    thread::spawn(move || {
        io::stdin()
            .lock()
            .split(b'\n')
            .try_for_each(|line| sender.send_blocking(line))
    });
    for (line, number) in iter::from_fn(|| lines.recv_blocking().ok()).zip(1_u64..) {
        let line = line?;
        let added = add(producer, line.strip_suffix(b"\r").unwrap_or(&line));
        if added.is_err() || producer.is_full() || lines.is_empty() {
            producer.flush(cluster)?;
        }
        added.with_context(|| match number {
            1 => "line 1".to_owned(),
            _ => format!("line {number} (the lines before it were produced)"),
        })?;
    }
    Ok(())
}

impl LineFormat {
    pub(crate) fn produce(&self, cluster: &mut Cluster, topic: &str) -> Result<()> {
        let mut producer = Producer::new(cluster, topic)?;
        produce_lines(cluster, &mut producer, |producer, line| {
            self.add(producer, line)
        })
    }

    pub(crate) fn add(&self, producer: &mut Producer, mut line: &[u8]) -> Result<()> {
        let mut headers: Vec<_> = self
            .headers
            .iter()
            .map(|(name, value)| Header {
                key: name.as_bytes(),
                value: Some(value.as_bytes()),
            })
            .collect();
        if let Some([after_headers, between_headers, within_header]) = &self.header_separators {
            let mut all = self.take(&mut line, after_headers)?.unwrap_or_default();
            while !all.is_empty() {
                let mut header_text =
                    split_off(&mut all, between_headers).unwrap_or_else(|| mem::take(&mut all));
                let key = self.take(&mut header_text, within_header)?;
                headers.push(Header {
                    key: key.unwrap_or(header_text),
                    value: key.and_then(|_| self.unless_null(header_text)),
                });
            }
        }
        let key = self
            .key_separator
            .as_ref()
            .map_or(Ok(None), |separator| self.take(&mut line, separator))?;
        let is_tombstone = self.is_empty_value_null && line.is_empty();
        let value = self.unless_null(line).filter(|_| !is_tombstone);
        producer.add(key, value, &headers);
        Ok(())
    }

    fn take<'a>(&self, line: &mut &'a [u8], separator: &str) -> Result<Option<&'a [u8]>> {
        let part = split_off(line, separator);
        ensure!(
            part.is_some() || self.is_lenient,
            "the separator {separator:?} is missing"
        );
        Ok(part.and_then(|part| self.unless_null(part)))
    }

    fn unless_null<'a>(&self, part: &'a [u8]) -> Option<&'a [u8]> {
        (self.null_marker.as_ref().map(String::as_bytes) != Some(part)).then_some(part)
    }
}

/// Removes the text up to and including the separator from `line`, and returns the part before the separator.
fn split_off<'a>(line: &mut &'a [u8], separator: &str) -> Option<&'a [u8]> {
    let at = line
        .windows(separator.len().max(1))
        .position(|window| window == separator.as_bytes())?;
    let (part, rest) = line.split_at(at);
    *line = &rest[separator.len()..];
    Some(part)
}
