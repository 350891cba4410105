//! Record values from a file, which is read once and shared by all threads and workers. Shell.

use std::fmt;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Result, bail};
use serde::{Deserialize, Serialize};

use super::client_config::ProducerConfig;
use super::{Workload, hex, lines};

/// The size of the stamp that precedes each line in a record's value.
pub(crate) const LINE_PREFIX_BYTES: usize = 28;
const FILE_MIB_MAX: usize = 64;
const FILE_BYTES_MAX: usize = FILE_MIB_MAX << 20;
/// How long reading may take before the user is told what the command is waiting for.
const SILENT_WAIT: Duration = Duration::from_secs(3);

/// The contents of a workload's payload file.
#[derive(Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Serialized", into = "Serialized")]
pub(crate) enum Payloads {
    /// There is no file, or it has not been read.
    #[default]
    None,
    /// The value of every record.
    Value(Arc<[u8]>),
    /// One or more lines, each followed by LF.
    Lines(Arc<str>),
    /// Why the file cannot be used. The error is kept because a pipe cannot be read again.
    Invalid(String),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Serialized {
    None,
    Hex(String),
    Lines(String),
    Invalid(String),
}

/// Reads the workload's payload file, if it has one that has not been read.
///
/// # Errors
/// One line with the file, and why it cannot be used.
pub(crate) fn load(workload: &mut Workload) -> Result<()> {
    read_once(workload);
    if let Payloads::Invalid(why) = &workload.payloads {
        bail!("{why}");
    }
    Ok(())
}

/// Like [`load`], but leaves an error for `load` to return.
pub(crate) fn read_once(workload: &mut Workload) {
    if workload.payloads != Payloads::None {
        return;
    }
    let (path, read) = match (&workload.payload_lines, &workload.payload_file) {
        (Some(path), _) => (path, read_lines(path, workload)),
        (None, Some(path)) => (path, read_value(path)),
        (None, None) => return,
    };
    workload.payloads = read.unwrap_or_else(|why| Payloads::Invalid(about(path, &why.to_string())));
}

fn read_value(path: &Path) -> Result<Payloads> {
    let bytes = read_start(path)?;
    if bytes.len() > FILE_BYTES_MAX {
        bail!("larger than {FILE_MIB_MAX} MiB, the limit for one value");
    }
    Ok(Payloads::Value(bytes.into()))
}

fn read_lines(path: &Path, workload: &Workload) -> Result<Payloads> {
    let request_max = ProducerConfig::new(&workload.producer_config)?.max_request_size;
    let line_max = request_max.saturating_sub(LINE_PREFIX_BYTES as u64);
    let mut bytes = read_start(path)?;
    let is_cut = bytes.len() > FILE_BYTES_MAX;
    if is_cut && !path.is_file() {
        bail!("the stream does not end within {FILE_MIB_MAX} MiB; limit it or use a regular file");
    }
    bytes.truncate(FILE_BYTES_MAX);
    let records = lines::parse(&bytes, is_cut, line_max)?;
    drop(bytes);
    if is_cut {
        let count = records.lines().count();
        let used = format!("using the first {FILE_MIB_MAX} MiB ({count} records)");
        note(path, &used);
    }
    Ok(Payloads::Lines(records.into()))
}

/// Reads up to one byte more than the limit.
fn read_start(path: &Path) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let read = thread::scope(|scope| {
        let (_reading, finished) = mpsc::channel::<()>();
        scope.spawn(move || {
            if finished.recv_timeout(SILENT_WAIT) == Err(RecvTimeoutError::Timeout) {
                note(path, "waiting for the end of the file");
            }
        });
        let file = File::open(path)?;
        file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes)
    });
    if read? == 0 {
        bail!("the file is empty");
    }
    Ok(bytes)
}

fn about(path: &Path, what: &str) -> String {
    format!("payload file {}: {what}", path.display())
}

fn note(path: &Path, what: &str) {
    drop(writeln!(io::stderr(), "{}", about(path, what)));
}

impl fmt::Debug for Payloads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::None => write!(f, "None"),
            Self::Value(value) => write!(f, "Value({} bytes)", value.len()),
            Self::Lines(lines) => write!(f, "Lines({} bytes)", lines.len()),
            Self::Invalid(why) => write!(f, "Invalid({why})"),
        }
    }
}

impl From<Payloads> for Serialized {
    fn from(payloads: Payloads) -> Self {
        match payloads {
            Payloads::None => Self::None,
            Payloads::Value(value) => {
                let mut digits = vec![0; 2 * value.len()];
                hex::encode(&value, &mut digits);
                Self::Hex(String::from_utf8(digits).unwrap_or_default())
            }
            Payloads::Lines(lines) => Self::Lines(lines.as_ref().to_owned()),
            Payloads::Invalid(why) => Self::Invalid(why),
        }
    }
}

impl TryFrom<Serialized> for Payloads {
    type Error = &'static str;

    fn try_from(serialized: Serialized) -> Result<Self, Self::Error> {
        match serialized {
            Serialized::None => Ok(Self::None),
            Serialized::Hex(digits) => {
                let mut value = vec![0; (digits.len() / 2).min(FILE_BYTES_MAX)];
                if !hex::decode(digits.as_bytes(), &mut value) {
                    return Err("the payload is too large or not hexadecimal");
                }
                Ok(Self::Value(value.into()))
            }
            Serialized::Lines(lines) => match lines.strip_suffix('\n') {
                Some(text) if text.len() <= FILE_BYTES_MAX => Ok(Self::Lines(lines.into())),
                Some(_) | None => Err("the payload lines are too large or not terminated"),
            },
            Serialized::Invalid(why) => Ok(Self::Invalid(why)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payloads_round_trip_through_json_and_invalid_ones_are_rejected() {
        for (payloads, json) in [
            (Payloads::None, r#""none""#),
            (Payloads::Value([0, 255].into()), r#"{"hex":"00ff"}"#),
            (Payloads::Lines("a\né\n".into()), r#"{"lines":"a\né\n"}"#),
        ] {
            assert_eq!(serde_json::to_string(&payloads).unwrap(), json);
            assert_eq!(serde_json::from_str::<Payloads>(json).unwrap(), payloads);
        }
        for json in [r#"{"hex":"0"}"#, r#"{"hex":"zz"}"#, r#"{"lines":""}"#] {
            assert!(serde_json::from_str::<Payloads>(json).is_err(), "{json}");
        }
    }

    #[test]
    fn a_file_is_read_only_once() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("lines");
        let unread = Workload {
            payload_lines: Some(path.clone()),
            ..Workload::default()
        };
        let (mut early, mut late) = (unread.clone(), unread);
        let error = load(&mut early).unwrap_err().to_string();
        std::fs::write(&path, "one\r\ntwo").unwrap();
        assert_eq!(load(&mut early).unwrap_err().to_string(), error);
        load(&mut late).unwrap();
        std::fs::remove_file(&path).unwrap();
        load(&mut late).unwrap();
        assert_eq!(late.payloads, Payloads::Lines("one\ntwo\n".into()));
    }

    #[test]
    fn a_larger_file_is_cut_after_a_whole_line() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "one\ntwo\n").unwrap();
        file.as_file().set_len(1 << 30).unwrap();
        let lines = read_lines(file.path(), &Workload::default());
        assert_eq!(lines.unwrap(), Payloads::Lines("one\ntwo\n".into()));
        assert!(
            read_value(file.path())
                .unwrap_err()
                .to_string()
                .contains("64 MiB")
        );
    }
}
