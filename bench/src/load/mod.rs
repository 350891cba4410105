//! The load itself: producers and consumers, as tasks of a few threads.

mod accumulator;
mod batch;
pub(crate) mod consumer;
pub(crate) mod context;
pub(crate) mod fetcher;
pub(crate) mod generator;
mod idle;
pub(crate) mod ledger;
mod link;
pub(crate) mod plan;
mod pool;
pub(crate) mod position;
pub(crate) mod prepared;
mod prepared_check;
pub(crate) mod producer;
pub(crate) mod results;
mod signal;
pub(crate) mod stamp;
pub(crate) mod thread;
mod transaction;

use std::io::{self, Write};

use protocol::records::{Compression, compress};

use crate::workload::Workload;

/// Properties of a workload's record values.
#[derive(Debug)]
pub(crate) struct Sample {
    /// Some are too short for a stamp.
    pub(crate) has_unstamped: bool,
    /// Their size after zstd compression, as a fraction of the original.
    pub(crate) compressibility: f64,
    pub(crate) mean_bytes: f64,
}

pub(crate) fn sample(workload: &Workload) -> Sample {
    let pool = pool::Pool::new(workload);
    let plain = pool.sample();
    let mut packed = Vec::new();
    let compressed = compress(Compression::Zstd, None, &plain, &mut packed);
    let compressibility = match compressed {
        Ok(()) if !plain.is_empty() => packed.len() as f64 / plain.len() as f64,
        Ok(()) | Err(_) => 1.0,
    };
    Sample {
        has_unstamped: !pool.all_stamped(),
        compressibility,
        mean_bytes: pool.mean_bytes(),
    }
}

/// Writes the workload's values without stamps, one a line, for other clients to send. Like the
/// load, it starts over after the last value.
///
/// # Errors
/// The values are not lines of text, or writing fails.
pub(crate) fn write_payloads(
    workload: &Workload,
    count: u64,
    out: &mut impl Write,
) -> io::Result<()> {
    let pool = pool::Pool::new(workload);
    let is_line =
        |value: &[u8]| str::from_utf8(value).is_ok_and(|text| !text.contains(['\0', '\n', '\r']));
    if !pool.values().all(is_line) {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "the values are not lines of text: use --content json, --content text or \
             --payload-lines",
        ));
    }
    let mut out = io::BufWriter::new(out);
    let values = std::iter::repeat_with(|| pool.values()).flatten();
    for (_, value) in (0..count).zip(values) {
        out.write_all(value)?;
        out.write_all(b"\n")?;
    }
    out.flush()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::payloads::Payloads;

    fn written(workload: &Workload, count: u64) -> io::Result<String> {
        let mut out = Vec::new();
        write_payloads(workload, count, &mut out)?;
        Ok(String::from_utf8(out).unwrap())
    }

    #[test]
    fn text_values_are_written_one_a_line_and_binary_ones_are_rejected() {
        let lines = Workload {
            payloads: Payloads::Lines("a\nb\n".into()),
            ..Workload::default()
        };
        assert_eq!(written(&lines, 3).unwrap(), "a\nb\na\n");
        for content in ["json", "text"] {
            let workload = Workload::parse(&format!("content: {content}")).unwrap();
            let text = written(&workload, 2).unwrap();
            assert_eq!(Vec::from_iter(text.lines().map(str::len)), [1024, 1024]);
        }
        for content in ["random", "zeros", "ratio 0.5"] {
            let workload = Workload::parse(&format!("content: {content}")).unwrap();
            let error = written(&workload, 1).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput);
        }
    }
}
