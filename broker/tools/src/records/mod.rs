//! Writing and reading records.

pub(crate) mod consumer;
pub(crate) mod lines;
mod membership;
pub mod producer;
pub mod reader;
