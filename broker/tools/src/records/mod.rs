//! Writing and reading records.

pub(crate) mod acquired;
pub(crate) mod consumer;
pub(crate) mod lines;
mod membership;
pub mod producer;
mod producer_config;
pub mod reader;
pub(crate) mod share_consumer;
mod transaction;
