//! The output of `kafka-dump-log`: its lines, and the inconsistencies that it lists at the end. Shell.

use std::collections::BTreeMap;
use std::io::{self, BufWriter, IsTerminal as _, StdoutLock, Write as _};
use std::path::{self, Path, PathBuf};

use crate::text::escape_for_terminal;

/// A compacted segment can have an offset gap after every record.
const DETAILS_MAX: usize = 100_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Problem {
    IndexMismatch,
    TimestampMismatch,
    TimestampOutOfOrder,
    OffsetNotFound,
    OffsetGap,
}

impl Problem {
    fn heading(self) -> &'static str {
        match self {
            Self::IndexMismatch => "Mismatches in :",
            Self::TimestampMismatch => "Found timestamp mismatch in :",
            Self::TimestampOutOfOrder => "Found out of order timestamp in :",
            Self::OffsetNotFound => "The following indexed offsets are not found in :",
            Self::OffsetGap => "Non-consecutive offsets in ",
        }
    }
}

#[derive(Debug, Default)]
struct Details {
    lines: Vec<String>,
    omitted: u64,
}

#[derive(Debug)]
pub(super) struct Report {
    out: BufWriter<StdoutLock<'static>>,
    is_terminal: bool,
    problems: BTreeMap<(Problem, PathBuf), Details>,
}

impl Report {
    pub(super) fn new() -> Self {
        Self {
            out: BufWriter::new(io::stdout().lock()),
            is_terminal: io::stdout().is_terminal(),
            problems: BTreeMap::new(),
        }
    }

    pub(super) fn line(&mut self, text: &str) -> io::Result<()> {
        if self.is_terminal {
            writeln!(self.out, "{}", escape_for_terminal(text))
        } else {
            writeln!(self.out, "{text}")
        }
    }

    /// Prints to standard error, after the lines so far.
    pub(super) fn error(&mut self, text: &str) -> io::Result<()> {
        self.out.flush()?;
        errln!("{text}");
        Ok(())
    }

    pub(super) fn problem(&mut self, problem: Problem, file: &Path, detail: String) {
        let details = self.problems.entry((problem, file.to_owned())).or_default();
        if details.lines.len() < DETAILS_MAX {
            details.lines.push(detail);
        } else {
            details.omitted += 1;
        }
    }

    pub(super) fn finish(mut self) -> io::Result<()> {
        self.out.flush()?;
        for ((problem, file), details) in self.problems {
            errln!("{}{}", problem.heading(), path::absolute(file)?.display());
            for line in details.lines {
                errln!("{line}");
            }
            if details.omitted > 0 {
                errln!("  and {} more", details.omitted);
            }
        }
        Ok(())
    }
}
