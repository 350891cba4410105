//! Log compaction: keeps only the latest record of each key. Offsets never change.
//!
//! A round (`clean`) reads the dirty part of a log once to find the last offset of each key, then
//! copies the log, segment by segment, without the superseded records. Rules and I/O are separate:
//! `plan`, `retain`, `key_map`, `remains` and `cleaned_transactions` decide, `clean` reads and
//! writes, and the log swaps in the result (`log::cleanup::swap`).
//!
//! A round runs on its own thread, because decompressing and rebuilding a batch takes milliseconds,
//! which would delay produce requests on the shard. It only reads sealed segments, which are
//! immutable, and writes its own files. It hands the results to the shard one group at a time.

pub mod clean;
pub mod cleaned_transactions;
pub mod key_map;
pub(crate) mod output;
pub mod plan;
pub mod remains;
pub mod retain;
