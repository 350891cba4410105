//! Groups of the consumer protocol (KIP-848): the broker assigns, and members reconcile.
//!
//! A group has an epoch, which is bumped when its members or their topics change; a target
//! assignment, which an assignor computes for an epoch; and members, each of which converges to the
//! target independently through heartbeats. Every step reads the group and returns records, which
//! `group` replays.
//!
//! ```text
//! requests                                       finds the group and applies a step
//! heartbeat, fence, resolution, classic_member   request -> records + response
//!      |        subscription, matched            what the group subscribes to
//!      |        target, assignor                 the target assignment
//!      |        reconcile, member                the next step of one member
//! records -> group                               replay: the only thing that changes the state
//! ```
//! Pure: time is a parameter, and deadlines are returned with the records. Only `requests` logs.

pub(crate) mod assignor;
pub(crate) mod classic_member;
pub(crate) mod committer;
mod describe;
pub(crate) mod embedded;
pub(crate) mod fence;
pub(crate) mod group;
mod heartbeat;
pub(crate) mod matched;
mod member;
pub(crate) mod migration;
pub(crate) mod reconcile;
pub(crate) mod records;
pub mod requests;
pub(crate) mod resolution;
mod static_member;
mod step;
pub(crate) mod subscription;
mod target;

#[cfg(test)]
mod tests;
