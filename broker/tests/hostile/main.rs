//! Hostile clients against the built binary, over real sockets.
//!
//! Each test sends invalid or abusive input and checks four things: that the broker reacts as Kafka
//! does (an error code or a closed connection), that another connection can still produce and fetch,
//! that memory stays bounded, and that no socket leaks.

#![expect(clippy::unwrap_used, reason = "a failed step is a failed test")]

mod admin;
mod batches;
mod body;
mod broker;
mod client;
mod cluster;
mod controller;
mod fetch;
mod framing;
mod groups;
mod handover;
mod header;
mod memory;
mod overload;
mod produce;
mod requests;
mod samples;
mod secured;
mod share_samples;
mod transactions;
