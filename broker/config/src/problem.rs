//! The origin of a value, and the errors and notices about values. Pure.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;

use thiserror::Error;

/// The origin of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// Lines count from 1.
    File { path: Arc<str>, line: u32 },
    /// An environment variable, by name.
    Environment(String),
    /// A flag, such as `--shards`.
    CommandLine(&'static str),
    /// A default derived from the memory available to the process.
    Memory { bytes: u64 },
    /// Set at run time, kept in the metadata log.
    Dynamic,
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, line } => write!(f, "{path}:{line}"),
            Self::Environment(variable) => write!(f, "environment {variable}"),
            Self::CommandLine(flag) => write!(f, "command line {flag}"),
            Self::Memory { bytes } => write!(f, "default for {} MiB of memory", bytes >> 20),
            Self::Dynamic => f.write_str("dynamic configuration"),
        }
    }
}

/// A configuration error that fails the startup.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// `None` if the value is a default that conflicts with another value.
    pub origin: Option<Origin>,
    pub name: String,
    /// None when the name itself is wrong, or the value must not be shown.
    pub value: Option<String>,
    pub reason: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(origin) = &self.origin {
            write!(f, "{origin}: ")?;
        }
        write!(f, "{}", self.name)?;
        if let Some(value) = &self.value {
            write!(f, " = {value:?}")?;
        }
        write!(f, ": {}", self.reason)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The setting takes effect in a different way.
    Info,
    /// The setting has no effect.
    Warning,
}

/// Accepted values that have no effect, or a different one, for the same reason.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Notice {
    pub severity: Severity,
    pub names: Vec<(String, Origin)>,
    pub reason: String,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, (name, origin)) in self.names.iter().enumerate() {
            let comma = if index == 0 { "" } else { ", " };
            // A variable meant for another program has no setting name, so only the origin is
            // printed.
            if matches!(origin, Origin::Environment(variable) if variable == name) {
                write!(f, "{comma}{origin}")?;
            } else {
                write!(f, "{comma}{name} ({origin})")?;
            }
        }
        write!(f, ": {}", self.reason)
    }
}

/// Why the configuration could not be loaded.
#[derive(Debug, Error)]
pub enum ConfigError {
    #[error("cannot read {}: {source}", path.display())]
    Unreadable {
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("{} is {bytes} bytes long, more than the {bytes_max} that a configuration may have", path.display())]
    TooLong {
        path: PathBuf,
        bytes: u64,
        bytes_max: u64,
    },
    #[error("{}", lines(.0))]
    Invalid(Vec<Problem>),
}

fn lines(problems: &[Problem]) -> String {
    problems
        .iter()
        .map(ToString::to_string)
        .collect::<Vec<_>>()
        .join("\n")
}
