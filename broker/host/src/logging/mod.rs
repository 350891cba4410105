//! Log lines: tracing events as text or JSON, which `writer` takes off the calling thread. Shell.
//!
//! Lines go to standard output, where container tools and test harnesses expect Kafka's log.

mod filter;
pub mod line_limit;
pub mod lists;
pub mod loggers;
pub mod names;
mod repeats;
mod writer;

use std::fmt::{self, Write as _};
use std::io;
use std::sync::OnceLock;
use std::thread;

use thiserror::Error;
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::{FormatTime, SystemTime};
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;
use tracing_subscriber::reload;

pub use self::writer::LogGuard;
use self::writer::writer;
use crate::escape::needs_escape;

/// Testcontainers waits for a line with this text, which is Kafka's.
const RUNNING: &str = "The broker has been unfenced. Transitioning from RECOVERY to RUNNING.";
/// As above, for other Testcontainers modules.
const STARTED: &str = "Kafka Server started";

#[derive(Debug, Error)]
pub enum LoggingError {
    #[error("log filter {filter:?} is not a list of level or target=level: {reason}")]
    Filter { filter: String, reason: String },
    #[error("cannot start the log writer: {0}")]
    Thread(#[from] io::Error),
    #[error("logging is already set up")]
    AlreadySet,
}

/// The format of log lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogFormat {
    Text,
    Json,
}

/// Starts logging to standard output for the whole process. The guard writes what is queued when it
/// is dropped.
///
/// # Errors
/// The filter is invalid, or the writer thread cannot be spawned.
pub fn start(filter: &str, format: LogFormat) -> Result<LogGuard, LoggingError> {
    let env_filter = filter::parse(filter).map_err(|error| LoggingError::Filter {
        filter: filter.to_owned(),
        reason: error.to_string(),
    })?;
    let (queue, guard) = writer(io::stdout())?;
    let builder = tracing_subscriber::fmt()
        .with_env_filter(env_filter)
        .with_writer(queue);
    let (set, reload): (_, Reload) = match format {
        LogFormat::Text => {
            let builder = builder.with_ansi(false).with_filter_reloading();
            let handle = builder.reload_handle();
            let set = tracing::subscriber::set_global_default(builder.finish());
            (set, Box::new(move |filter| handle.reload(filter)))
        }
        LogFormat::Json => {
            let builder = builder.event_format(JsonLines).with_filter_reloading();
            let handle = builder.reload_handle();
            let set = tracing::subscriber::set_global_default(builder.finish());
            (set, Box::new(move |filter| handle.reload(filter)))
        }
    };
    set.map_err(|_| LoggingError::AlreadySet)?;
    RELOAD.set(reload).map_err(|_| LoggingError::AlreadySet)?;
    Ok(guard)
}

type Reload = Box<dyn Fn(EnvFilter) -> Result<(), reload::Error> + Send + Sync>;

/// Replaces the filter of the running process. Set once at startup.
static RELOAD: OnceLock<Reload> = OnceLock::new();

/// Applies a new log filter.
pub fn set_filter(filter: &str) {
    let applied = match (filter::parse(filter), RELOAD.get()) {
        (Ok(filter), Some(reload)) => reload(filter).map_err(|error| error.to_string()),
        (Err(error), _) => Err(error.to_string()),
        (Ok(_), None) => Err("logging is not set up".to_owned()),
    };
    if let Err(error) = applied {
        tracing::error!("cannot apply the log filter {filter:?}: {error}");
    }
}

/// Logs that the broker is ready, with the lines that Testcontainers waits for.
pub fn ready(node_id: i32) {
    tracing::info!(target: "millrace", "[BrokerLifecycleManager id={node_id}] {RUNNING}");
    tracing::info!(target: "millrace", "[KafkaRaftServer nodeId={node_id}] {STARTED}");
}

/// One object a line: `ts`, `level`, `target`, `thread`, `msg`, then the event's fields.
#[derive(Debug)]
struct JsonLines;

impl<S, N> FormatEvent<S, N> for JsonLines
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(
        &self,
        _context: &FmtContext<'_, S, N>,
        mut writer: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let metadata = event.metadata();
        writer.write_str("{\"ts\":\"")?;
        SystemTime.format_time(&mut writer)?;
        write!(writer, "\",\"level\":\"{}\",\"target\":", metadata.level())?;
        write_json_text(&mut writer, metadata.target())?;
        writer.write_str(",\"thread\":")?;
        write_json_text(&mut writer, thread::current().name().unwrap_or_default())?;
        let mut fields = JsonFields {
            text: String::new(),
        };
        event.record(&mut fields);
        writeln!(writer, "{}}}", fields.text)
    }
}

struct JsonFields {
    text: String,
}

impl JsonFields {
    fn name(&mut self, field: &Field) {
        let name = if field.name() == "message" {
            "msg"
        } else {
            field.name()
        };
        self.text.push(',');
        // Writing to a String cannot fail.
        let _ = write_json_text(&mut self.text, name);
        self.text.push(':');
    }
}

impl Visit for JsonFields {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.name(field);
        let _ = write_json_text(&mut self.text, &format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.name(field);
        let _ = write_json_text(&mut self.text, value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.name(field);
        let _ = write!(self.text, "{value}");
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.name(field);
        let _ = write!(self.text, "{value}");
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.name(field);
        let _ = write!(self.text, "{value}");
    }
}

/// Writes a JSON string, with its quotes. Unlike `serde_json`, it also escapes the C1 controls, the line separators and
/// the characters that change the direction of text.
fn write_json_text(writer: &mut dyn fmt::Write, text: &str) -> fmt::Result {
    writer.write_char('"')?;
    for c in text.chars() {
        match c {
            '"' => writer.write_str("\\\"")?,
            '\\' => writer.write_str("\\\\")?,
            '\n' => writer.write_str("\\n")?,
            '\r' => writer.write_str("\\r")?,
            '\t' => writer.write_str("\\t")?,
            c if needs_escape(c) => write!(writer, "\\u{:04x}", u32::from(c))?,
            c => writer.write_char(c)?,
        }
    }
    writer.write_char('"')
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::sync::mpsc::{self, Receiver};

    use tracing_subscriber::fmt::MakeWriter as _;

    use super::writer::QUEUED_LINES_MAX;
    use super::*;

    /// Forwards every write to a channel. With a gate, each write first waits for a message.
    struct Tap {
        written: mpsc::Sender<String>,
        gate: Option<Receiver<()>>,
    }

    impl Write for Tap {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            if let Some(gate) = &self.gate {
                let _ = gate.recv();
            }
            drop(
                self.written
                    .send(String::from_utf8_lossy(bytes).into_owned()),
            );
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn lines_come_out_as_text_and_as_json() {
        let (written, lines) = mpsc::channel();
        let (queue, guard) = writer(Tap {
            written,
            gate: None,
        })
        .unwrap();
        let json = tracing_subscriber::fmt()
            .with_writer(queue)
            .event_format(JsonLines)
            .finish();
        tracing::subscriber::with_default(json, || {
            tracing::info!(
                partitions = 3,
                name = "a\"b",
                up = true,
                "created {}",
                "topic"
            );
            ready(7);
        });
        drop(guard);
        let line = lines.recv().unwrap();
        assert!(line.starts_with("{\"ts\":\"2"), "{line}");
        let rest = "\"msg\":\"created topic\",\"partitions\":3,\"name\":\"a\\\"b\",\"up\":true}\n";
        assert!(line.ends_with(rest), "{line}");
        assert!(line.contains("\"level\":\"INFO\""), "{line}");
        let ready = [lines.recv().unwrap(), lines.recv().unwrap()].concat();
        assert!(
            ready.contains("Transitioning from RECOVERY to RUNNING"),
            "{ready}"
        );
        assert!(ready.contains("Kafka Server started"), "{ready}");
    }

    #[test]
    fn a_stuck_output_drops_lines_and_logs_how_many() {
        let (written, lines) = mpsc::channel();
        let (open, gate) = mpsc::channel();
        let (queue, guard) = writer(Tap {
            written,
            gate: Some(gate),
        })
        .unwrap();
        for _ in 0..QUEUED_LINES_MAX + 100 {
            drop(queue.make_writer().write_all(b"line\n"));
        }
        drop(open);
        drop(queue);
        drop(guard);
        let all: Vec<String> = lines.iter().collect();
        let count = all.iter().filter(|line| *line == "line\n").count();
        assert!(
            (QUEUED_LINES_MAX..QUEUED_LINES_MAX + 100).contains(&count),
            "{count}"
        );
        assert!(all.concat().contains("log lines were dropped"));
    }

    #[test]
    fn every_statement_is_rate_limited_unless_it_has_its_own_limit() {
        let (written, lines) = mpsc::channel();
        let gate = None;
        let (queue, guard) = writer(Tap { written, gate }).unwrap();
        let text = tracing_subscriber::fmt().with_writer(queue).finish();
        tracing::subscriber::with_default(text, || {
            for _ in 0..100 {
                tracing::warn!("repeated");
                tracing::warn!(suppressed_lines = None::<u64>, "limited elsewhere");
            }
        });
        drop(guard);
        let all = lines.iter().collect::<String>();
        assert_eq!(all.matches("repeated").count(), 5);
        assert_eq!(all.matches("limited elsewhere").count(), 100);
    }

    #[test]
    fn a_filter_that_does_not_parse_is_rejected() {
        let error = start("millrace=loud", LogFormat::Text).unwrap_err();
        assert!(
            error
                .to_string()
                .starts_with("log filter \"millrace=loud\""),
            "{error}"
        );
    }
}
