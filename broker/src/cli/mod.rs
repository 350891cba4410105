//! The broker's part of the command line: the banner. All commands are in `tools::cli`. Shell.

pub(crate) mod banner;

pub(crate) use tools::cli::run;
