//! Writes each line of standard input as a record. Shell.

use std::io::{self, BufRead as _};
use std::iter;
use std::mem;
use std::thread;

use anyhow::{Context as _, Result, ensure};
use protocol::records::Header;

use crate::cluster::Cluster;
use crate::records::producer::Producer;

const LINES_AHEAD_MAX: usize = 4096;

/// What a line has before its value.
#[derive(Debug, Default)]
pub(crate) struct LineForm {
    /// What stands behind all headers, between two, and between a name and its value.
    pub(crate) header_separators: Option<[String; 3]>,
    pub(crate) key_separator: Option<String>,
    pub(crate) null_marker: Option<String>,
    /// A line that lacks a separator lacks that part, and is no error.
    pub(crate) is_lenient: bool,
    /// Of every record.
    pub(crate) headers: Vec<(String, String)>,
}

impl LineForm {
    pub(crate) fn produce(&self, cluster: &mut Cluster, topic: &str) -> Result<()> {
        let mut producer = Producer::new(cluster, topic)?;
        let (read, lines) = async_channel::bounded(LINES_AHEAD_MAX);
        thread::spawn(move || {
            io::stdin()
                .lock()
                .split(b'\n')
                .try_for_each(|line| read.send_blocking(line))
        });
        for (line, number) in iter::from_fn(|| lines.recv_blocking().ok()).zip(1_u64..) {
            let line = line?;
            let added = self.add(&mut producer, line.strip_suffix(b"\r").unwrap_or(&line));
            if added.is_err() || producer.is_full() || lines.is_empty() {
                producer.flush(cluster)?;
            }
            added.with_context(|| format!("line {number}"))?;
        }
        Ok(())
    }

    fn add(&self, producer: &mut Producer, mut line: &[u8]) -> Result<()> {
        let mut headers: Vec<_> = self
            .headers
            .iter()
            .map(|it| Header {
                key: it.0.as_bytes(),
                value: Some(it.1.as_bytes()),
            })
            .collect();
        if let Some([behind, between, within]) = &self.header_separators {
            let mut all = self.take(&mut line, behind)?.unwrap_or_default();
            while !all.is_empty() {
                let mut one = cut(&mut all, between).unwrap_or_else(|| mem::take(&mut all));
                let key = self.take(&mut one, within)?;
                headers.push(Header {
                    key: key.unwrap_or(one),
                    value: key.and_then(|_| self.unless_null(one)),
                });
            }
        }
        let key = self
            .key_separator
            .as_ref()
            .map_or(Ok(None), |it| self.take(&mut line, it))?;
        producer.add(key, self.unless_null(line), &headers);
        Ok(())
    }

    fn take<'a>(&self, line: &mut &'a [u8], separator: &str) -> Result<Option<&'a [u8]>> {
        let part = cut(line, separator);
        ensure!(
            part.is_some() || self.is_lenient,
            "the separator {separator:?} is missing"
        );
        Ok(part.and_then(|it| self.unless_null(it)))
    }

    fn unless_null<'a>(&self, part: &'a [u8]) -> Option<&'a [u8]> {
        (self.null_marker.as_ref().map(String::as_bytes) != Some(part)).then_some(part)
    }
}

/// Takes off what stands before the separator, and that.
fn cut<'a>(line: &mut &'a [u8], separator: &str) -> Option<&'a [u8]> {
    let at = line
        .windows(separator.len().max(1))
        .position(|it| it == separator.as_bytes())?;
    let (part, rest) = line.split_at(at);
    *line = &rest[separator.len()..];
    Some(part)
}
