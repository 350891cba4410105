//! The writer thread, and the bounded queue through which all other threads hand it their lines. Shell.
//!
//! A slow terminal or a full pipe must never block a shard. When the queue is full the line is dropped and counted,
//! and the count is logged when there is room again.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::Duration;

use runtime::clock;
use tracing::callsite::Identifier;
use tracing::field::display;
use tracing::{Level, Metadata};
use tracing_subscriber::fmt::MakeWriter;

use super::repeats::{Quota, REPORTS, Repeats, Suppressed};
use crate::escape::escaped;

/// The capacity of the writer's queue, in lines.
pub(super) const QUEUED_LINES_MAX: usize = 4096;
/// How long the process waits at exit for queued lines to be written.
const FLUSH_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug, Default)]
struct Line {
    bytes: Vec<u8>,
    /// The statement that logged it, if that is rate-limited.
    limit: Option<(Identifier, Quota)>,
}

#[derive(Debug)]
enum Message {
    Line(Line),
    End(SyncSender<()>),
}

/// Creates writers that put whole lines into the queue.
#[derive(Clone, Debug)]
pub(super) struct LogQueue {
    sender: SyncSender<Message>,
    dropped: Arc<AtomicU64>,
}

/// Flushes the queue when it is dropped, so drop it last.
#[derive(Debug)]
pub struct LogGuard {
    sender: SyncSender<Message>,
}

/// Creates the queue and spawns the writer thread.
pub(super) fn writer(output: impl Write + Send + 'static) -> io::Result<(LogQueue, LogGuard)> {
    let (sender, receiver) = sync_channel(QUEUED_LINES_MAX);
    let dropped = Arc::new(AtomicU64::new(0));
    let queue = LogQueue {
        sender: sender.clone(),
        dropped: Arc::clone(&dropped),
    };
    let writer = Writer {
        output,
        dropped,
        repeats: Repeats::new(),
    };
    thread::Builder::new()
        .name("log-writer".to_owned())
        .spawn(move || writer.run(&receiver))?;
    Ok((queue, LogGuard { sender }))
}

struct Writer<Output> {
    output: Output,
    dropped: Arc<AtomicU64>,
    repeats: Repeats<Identifier>,
}

impl<Output: Write> Writer<Output> {
    /// Runs until every sender is dropped.
    fn run(mut self, receiver: &Receiver<Message>) {
        loop {
            let received = match self.repeats.next_report() {
                Some(due) => receiver.recv_timeout(due.saturating_sub(clock::monotonic())),
                None => receiver.recv().map_err(RecvTimeoutError::from),
            };
            self.report_suppressed(clock::monotonic());
            match received {
                Ok(Message::Line(line)) => self.write(line),
                Ok(Message::End(done)) => {
                    self.report_suppressed(Duration::MAX);
                    while let Ok(Message::Line(line)) = receiver.try_recv() {
                        self.write(line);
                    }
                    let _ = done.try_send(());
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    }

    /// A failed write cannot be reported anywhere, so the line is lost.
    fn write(&mut self, line: Line) {
        let text = String::from_utf8_lossy(&line.bytes);
        let is_admitted = line.limit.is_none_or(|(statement, quota)| {
            self.repeats
                .admit(statement, quota, &text, clock::monotonic())
        });
        if !is_admitted {
            return;
        }
        // An event stays one line, whatever client-supplied text it contains. A JSON line is already escaped.
        let escaped = escaped(text.trim_end_matches('\n')) + "\n";
        drop(self.output.write_all(escaped.as_bytes()));
        let lost = self.dropped.swap(0, Ordering::Relaxed);
        if lost > 0 {
            drop(writeln!(
                self.output,
                "{lost} log lines were dropped: they came faster than they could be written"
            ));
        }
        drop(self.output.flush());
    }

    /// The reports come back through the queue.
    fn report_suppressed(&mut self, now: Duration) {
        for suppressed in self.repeats.end_periods(now) {
            let mut lists = suppressed.partitions.lists().into_iter();
            log_report(
                &suppressed,
                Some(suppressed.count),
                lists.next().map(|list| list.text),
            );
            for list in lists {
                log_report(&suppressed, None, Some(list.text));
            }
        }
    }
}

/// A line that continues the list of partitions has no count.
fn log_report(suppressed: &Suppressed, count: Option<u64>, partitions: Option<String>) {
    let partitions = partitions.map(display);
    let last = suppressed.last_line.as_str();
    macro_rules! report {
        ($level:expr) => {
            tracing::event!(target: REPORTS, $level, count, partitions, last, "suppressed repeated log lines")
        };
    }
    match suppressed.level {
        Level::ERROR => report!(Level::ERROR),
        Level::WARN => report!(Level::WARN),
        _ => report!(Level::INFO),
    }
}

impl Drop for LogGuard {
    fn drop(&mut self) {
        let (done, wait) = sync_channel(1);
        // A full queue means that the output is stuck, so the queued lines are abandoned.
        if self.sender.try_send(Message::End(done)).is_ok() {
            let _ = wait.recv_timeout(FLUSH_WAIT);
        }
    }
}

impl<'a> MakeWriter<'a> for LogQueue {
    type Writer = LineWriter<'a>;

    fn make_writer(&'a self) -> Self::Writer {
        LineWriter {
            queue: self,
            line: Line::default(),
        }
    }

    fn make_writer_for(&'a self, statement: &Metadata<'_>) -> Self::Writer {
        let mut writer = self.make_writer();
        writer.line.limit = Quota::of(statement).map(|quota| (statement.callsite(), quota));
        writer
    }
}

/// Gathers one event's line and queues it when dropped.
#[derive(Debug)]
pub(super) struct LineWriter<'a> {
    queue: &'a LogQueue,
    line: Line,
}

impl Write for LineWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.line.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for LineWriter<'_> {
    fn drop(&mut self) {
        let line = std::mem::take(&mut self.line);
        if !line.bytes.is_empty() && self.queue.sender.try_send(Message::Line(line)).is_err() {
            self.queue.dropped.fetch_add(1, Ordering::Relaxed);
        }
    }
}
