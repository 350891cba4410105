//! Writing and reading records.

pub mod acquired;
pub mod isolation;
pub mod membership;
pub mod producer;
mod producer_config;
pub mod reader;
mod transaction;
